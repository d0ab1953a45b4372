import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { fileURLToPath } from 'node:url'
import { Script } from 'node:vm'
import { crc32 } from 'node:zlib'

/** The exports of the command-line bundle (cli.ts). */
interface Cli {
  runCli(argv: readonly string[]): Promise<void>
}

/** A bundle that scripts/bundle.mjs has built: a CommonJS module wrapped in a function. */
type Bundle<Exports> = (
  require: (id: string) => unknown,
  module: { exports: Exports | undefined },
  bundleUrl: string,
) => void

/** A loaded bundle, with the script from which its code cache is created. */
interface LoadedBundle<Exports> {
  readonly exports: Exports
  readonly script: Script
}

/** The loaded CLI, with the V8 scripts of the bundles loaded so far, by name. */
interface Program extends Cli {
  readonly scripts: ReadonlyMap<string, Script>
}

/** The size of a code cache file's header. V8 would copy a code cache that is not 8-byte aligned. */
const CACHE_HEADER_BYTES = 8

/** Node.js modules that few commands use, and that take milliseconds to load. */
const RARE_MODULES = ['node:child_process', 'node:crypto', 'node:readline/promises', 'node:tls']
export const RARE_SERVER_MODULES: readonly string[] = ['node:child_process', 'node:tls']

/** Flags of V8 for a server (docs/decisions/0014-scavenges-on-one-thread.md, 0049-more-inlining.md). */
const SERVER_FLAGS = [
  '--no-parallel-scavenge',
  '--max-inlined-bytecode-size=900',
  '--max-inlined-bytecode-size-cumulative=3000',
]

/**
 * Node.js modules that every server needs (`listen` loads node:cluster, pino two others). They are loaded before V8
 * flags are set, which would invalidate Node.js's code cache.
 */
const SERVER_MODULES = [
  'node:assert',
  'node:cluster',
  'node:crypto',
  'node:dns',
  'node:fs/promises',
  'node:http',
  'node:os',
  'node:perf_hooks',
  'node:tty',
  'node:worker_threads',
]

/**
 * Loads the program that scripts/bundle.mjs has created: `cli.cjs` for each command, `server.cjs`
 * when a server or a store command needs it, `grpc.cjs` for the first 5.x client, `kafka.cjs` for the port
 * for Kafka clients, `dashboard.cjs` for the first request for the dashboard.
 * @param folder folder of the bundles and their code caches
 */
export function loadBundledProgram(folder: URL): Program {
  const scripts = new Map<string, Script>()
  const load = <Exports>(name: string, shared: Readonly<Record<string, unknown>>): Exports => {
    const { exports, script } = loadBundle<Exports>(new URL(`${name}.cjs`, folder), shared)
    scripts.set(name, script)
    return exports
  }
  const require = createRequire(folder)
  const loadServer = (errors: unknown): unknown => {
    for (const id of SERVER_MODULES) require(id)
    // Node.js defines this global as a getter, which each reading of the clock would call.
    Object.defineProperty(globalThis, 'performance', { value: performance, writable: true })
    // Set the V8 flags before the code cache is read, because a cache is only valid for the same flags.
    const { setFlagsFromString } = require('node:v8') as typeof import('node:v8')
    setFlagsFromString(SERVER_FLAGS.join(' '))
    return load('server', {
      ...loadedWhenUsed(RARE_SERVER_MODULES, folder),
      'ternmq:errors': errors,
      'ternmq:bundles': { load },
    })
  }
  const { runCli } = load<Cli>('cli', {
    ...loadedWhenUsed(RARE_MODULES, folder),
    'ternmq:server': { loadServer },
    'ternmq:bundles': { load },
  })
  return { runCli, scripts }
}

/** Returns lazy proxies for modules. Each loads its module when one of its exports is first read. */
export function loadedWhenUsed(ids: readonly string[], from: URL | string): object {
  const require = createRequire(from)
  return Object.fromEntries(ids.map((id) => [id, new Proxy({}, { get: (_, name) => require(id)[name] })]))
}

/**
 * Loads a bundle with its V8 code cache, without which a third of startup would be parsing and compiling. Other V8
 * versions reject the cache and compile (docs/decisions/0013).
 * @param shared modules that the bundle shares with its caller, by name
 */
export function loadBundle<Exports>(
  url: URL,
  shared: Readonly<Record<string, unknown>> = {},
): LoadedBundle<Exports> {
  const source = readFileSync(url)
  const script = new Script(source.toString('latin1'), {
    filename: fileURLToPath(url),
    cachedData: codeCache(new URL(url.href.replace(/cjs$/, 'cache')), source),
  })
  const bundle: Bundle<Exports> = script.runInThisContext()
  const require = createRequire(url)
  const module: { exports: Exports | undefined } = { exports: undefined }
  bundle((id) => shared[id] ?? require(id), module, url.href)
  if (!module.exports) throw new Error(`${url.href} is not a bundle`)
  return { exports: module.exports, script }
}

/**
 * The content of a cache file: a CRC-32 of bundle and cache, then the cache. V8 itself compares only the
 * length of the source, and crashes with a damaged cache.
 */
export function codeCacheOf(bundle: URL, script: Script): Buffer {
  const cache = script.createCachedData()
  const header = Buffer.alloc(CACHE_HEADER_BYTES)
  header.writeUInt32BE(crc32(cache, crc32(readFileSync(bundle))))
  return Buffer.concat([header, cache])
}

/** Reads a bundle's code cache. Undefined while the bundle is being built, or if bundle or cache changed later. */
function codeCache(file: URL, source: Buffer): Buffer | undefined {
  let content: Buffer
  try {
    content = readFileSync(file)
  } catch {
    return undefined
  }
  const cache = content.subarray(CACHE_HEADER_BYTES)
  return cache.length > 0 && content.readUInt32BE() === crc32(cache, crc32(source)) ? cache : undefined
}
