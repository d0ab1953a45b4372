// Bundles the compiled files: loading some 300 modules one by one took more than half of a start
// (docs/decisions/0013).
// - `dist/program`: the program. `cli.cjs` is loaded by each command, `server.cjs` by servers and
//   store commands, `grpc.cjs` for the first 5.x client, `kafka.cjs` if the port for Kafka clients is set,
//   `dashboard.cjs` for the first request for the dashboard, `api-worker.js` by the thread that runs its verbs.
// - `dist/entry-points`: what package.json publishes, as ES modules that share their common parts
//   (docs/decisions/0015), and as CommonJS.
// - `dist/types`: the types of the entry points.
//
// The program and the test broker have V8's code cache beside them. A new folder replaces the old
// one when it is complete, so that a command that runs during a build finds its files.
import { execFileSync } from 'node:child_process'
import {
  chmodSync,
  copyFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { build } from 'esbuild'
import { bundleAwsSdk } from './bundle-aws.mjs'
import { COMMANDS, commandsWhenNeeded, withoutServices, withoutValidator } from './bundle-commands.mjs'
import { copyAsCommonJs } from './bundle-commonjs.mjs'
import { splitParts } from './bundle-parts.mjs'
import { licencesOf } from './licences.mjs'
import { copyTypes } from './types.mjs'

const { dependencies, exports: published } = JSON.parse(readFileSync('package.json', 'utf8'))
/** Packages that most commands need are in the program; the others are loaded from node_modules. */
const packages = ['commander', 'pino']

const common = {
  bundle: true,
  platform: 'node',
  target: 'node20.19',
  legalComments: 'none',
  logLevel: 'warning',
}

/**
 * Options for files that `loadBundle` of src/server/bundled-program.ts reads: a function around a
 * CommonJS module.
 */
const cached = {
  ...common,
  format: 'cjs',
  // V8 keeps the source in memory. Names stay, for stack traces
  minifyWhitespace: true,
  lineLimit: 160,
  // code from V8's cache cannot use import()
  supported: { 'dynamic-import': false },
  banner: { js: "(function (require, module, bundleUrl) { 'use strict';" },
  footer: { js: '})' },
  define: { 'import.meta.url': 'bundleUrl' },
}

copyEngine('dist/base/host/real')
await Promise.all([
  replaceFolder('dist/program', bundleProgram),
  replaceFolder('dist/entry-points', bundleEntryPoints),
])

async function bundleProgram(folder) {
  const serverParts = 'dist/server/cli/server-parts.js'
  const external = Object.keys(dependencies).filter((name) => !packages.includes(name))
  const split = splitParts(serverParts, ['raft'])
  const bundles = await Promise.all([
    build({
      ...cached,
      entryPoints: ['dist/server/cli/cli.js'],
      outfile: `${folder}/cli.cjs`,
      // the global `performance` takes milliseconds to load
      banner: { js: `${cached.banner.js} const uptimeClock = { now: () => process.uptime() * 1000 };` },
      define: { ...cached.define, performance: 'uptimeClock' },
      external,
      plugins: [
        { name: 'server-when-needed', setup: loadServer },
        { name: 'classes-when-used', setup: loadClasses },
        commandsWhenNeeded,
        withoutServices(),
      ],
      metafile: true,
    }),
    build({
      ...cached,
      entryPoints: [serverParts],
      outfile: `${folder}/server.cjs`,
      external,
      plugins: [{ name: 'shared-errors', setup: shareErrors }, split.inServer],
      metafile: true,
    }),
    ...bundleParts(folder, split),
    bundleWorker(folder, external),
    bundleAwsSdk(folder, common),
    ...COMMANDS.map(({ entry, name }) =>
      build({
        ...cached,
        entryPoints: [entry],
        outfile: `${folder}/${name}.cjs`,
        external,
        plugins: [
          { name: 'shared-errors', setup: shareErrors },
          withoutValidator,
          withoutServices(name === 'backup'),
        ],
        metafile: true,
      }),
    ),
  ])
  for (const name of ['cli', 'server', ...COMMANDS.map((each) => each.name)])
    tuneLoading(`${folder}/${name}.cjs`)
  // as CommonJS, which Node.js loads faster; in old syntax, so that an old Node.js can print that it
  // is too old
  await build({
    ...common,
    format: 'cjs',
    target: 'node12',
    entryPoints: ['dist/server/main.js'],
    outfile: `${folder}/main.js`,
    banner: { js: "const mainUrl = require('url').pathToFileURL(__filename).href" },
    define: { 'import.meta.url': 'mainUrl' },
  })
  writeFileSync(`${folder}/package.json`, '{ "type": "commonjs" }\n')
  chmodSync(`${folder}/main.js`, 0o755)
  const inputs = bundles.flatMap(({ metafile }) => Object.keys(metafile.inputs))
  writeFileSync(`${folder}/LICENSES.txt`, licences(inputs))
  cpSync('dist/page', `${folder}/dashboard`, { recursive: true })
  copyEngine(folder)
  keepCode('program', folder)
}

/** A thread shares no modules with the server. */
function bundleWorker(folder, external) {
  return build({
    ...common,
    format: 'cjs',
    entryPoints: ['dist/server/dashboard/api-worker.js'],
    outfile: `${folder}/api-worker.js`,
    banner: { js: "const workerUrl = require('url').pathToFileURL(__filename).href" },
    define: { 'import.meta.url': 'workerUrl' },
    external,
    plugins: [withoutServices()],
    metafile: true,
  })
}

/** Returns a promise for each part of `splitParts`. */
function bundleParts(folder, { parts, inPart }) {
  return parts.map(async ({ name, entry }) => {
    const outfile = `${folder}/${name}.cjs`
    const options = { entryPoints: [entry], outfile, plugins: [inPart], metafile: true }
    // OpenTelemetry's packages are not installed with TernMQ. Of their ES modules, only the used code is taken
    const ofPackages = name === 'otlp' ? { mainFields: ['module', 'main'] } : { packages: 'external' }
    const result = await build({ ...cached, ...options, ...ofPackages })
    tuneLoading(outfile)
    return result
  })
}

/** Replaces the server's parts by a module that loads their bundle. */
function loadServer(build) {
  build.onResolve({ filter: /^ternmq:server$/ }, ({ path }) => ({ path, external: true }))
  build.onLoad({ filter: /cli[\\/]server-parts\.js$/ }, ({ path }) => ({
    contents: `
      import * as errors from '../../base/errors.js'
      import { loadServer } from 'ternmq:server'
      export const { shutdown, start, storeTool } = loadServer(errors)`,
    resolveDir: join(path, '..'),
  }))
}

async function bundleEntryPoints(folder) {
  const parts = 'dist/testing/broker-parts.js'
  const split = splitParts(parts)
  await Promise.all(bundleParts(folder, split))
  await build({
    ...cached,
    entryPoints: [parts],
    outfile: `${folder}/broker.cjs`,
    packages: 'external',
    plugins: [{ name: 'shared-errors', setup: shareErrors }, split.inServer],
  })
  tuneLoading(`${folder}/broker.cjs`)
  const names = Object.keys(published).flatMap((path) => /^\.\/(\w+)$/.exec(path)?.[1] ?? [])
  copyTypes(names)
  const { metafile } = await build({
    ...common,
    format: 'esm',
    splitting: true,
    entryPoints: {
      ...Object.fromEntries(names.map((name) => [name, `dist/${name}/index.js`])),
      'broker-parts': parts,
    },
    outdir: folder,
    packages: 'external',
    plugins: [{ name: 'cached-broker', setup: loadBroker }],
    metafile: true,
  })
  await copyAsCommonJs(Object.keys(metafile.outputs), { ...common, outdir: folder })
  copyEngine(folder)
  keepCode('broker', folder)
}

/**
 * Evaluates the modules of producers and consumers when the client creates the first one, because
 * most commands need none.
 */
function loadClasses(build) {
  build.onLoad({ filter: /dist[\\/]client[\\/]client\.js$/ }, ({ path }) => {
    const modules = new Map()
    const contents = readFileSync(path, 'utf8')
      .replace(/^import \{ (\w+) \} from '(\.\/(?:consumer|producer)\/[^']+)';$/gm, (_, name, module) => {
        modules.set(name, module)
        return ''
      })
      .replace(/\bnew (\w+)\(/g, (text, name) =>
        modules.has(name) ? `new (require('${modules.get(name)}').${name})(` : text,
      )
    if (modules.size === 0) throw new Error(`${path} imports no producers and consumers`)
    return { contents, resolveDir: join(path, '..') }
  })
}

/**
 * Excludes the error classes: broker and client check errors by class, so both must have the same.
 */
function shareErrors(build) {
  build.onResolve({ filter: /(^|\/)errors\.js$/ }, ({ path, resolveDir }) =>
    join(resolveDir, path) === join(process.cwd(), 'dist/base/errors.js')
      ? { path: 'ternmq:errors', external: true }
      : undefined,
  )
}

/**
 * Replaces the broker's parts by a module that loads their bundle. V8 sets the limit for its first full collection by
 * how much survives the first scavenges. Without `ballast`, that collection often falls into the start of the broker.
 */
function loadBroker(build) {
  build.onLoad({ filter: /testing[\\/]broker-parts\.js$/ }, ({ path }) => {
    const names = [...readFileSync(path, 'utf8').matchAll(/^export \{ (\w+) \}/gm)].map(([, name]) => name)
    const contents = `
      import * as errors from '../base/errors.js'
      import { loadBundle, loadedWhenUsed, RARE_SERVER_MODULES } from '../server/bundled-program.js'
      const open = (name, shared) => loadBundle(new URL(name + '.cjs', import.meta.url), shared)
      const load = (name, shared) => open(name, shared).exports
      const rare = loadedWhenUsed(RARE_SERVER_MODULES, import.meta.url)
      const ballast = new Array(2 ** 16)
      const bundle = open('broker', { ...rare, 'ternmq:errors': errors, 'ternmq:bundles': { load } })
      ballast.length = 0
      export const { script } = bundle
      export const { ${names.join(', ')} } = bundle.exports`
    return { contents, resolveDir: join(path, '..') }
  })
}

/** Puts the WebAssembly modules where engine-files.ts looks for them. */
function copyEngine(folder) {
  for (const name of ['raft.wasm', 'lz4.wasm', 'http2.wasm'])
    copyFileSync(`engine/${name}`, `${folder}/${name}`)
}

/**
 * Rewrites a bundle so that it loads faster:
 * - Other characters than ASCII are escaped, so that it can be read as Latin-1.
 * - esbuild wraps each lazy module in an object with the module's path as its key. They get one key, because V8 would
 *   create a hidden class for each.
 */
function tuneLoading(file) {
  const escaped = (letter) => `\\u${letter.charCodeAt(0).toString(16).padStart(4, '0')}`
  const code = readFileSync(file, 'utf8')
    .replace(/[^\0-\x7f]/g, escaped)
    .replace(/\b__esm\(\{\s*"[^"]+"\(/g, '__esm({init(')
  writeFileSync(file, code)
}

/** Fills a new folder, and puts it in the place of the old one. */
async function replaceFolder(folder, fill) {
  const [next, old] = [`${folder}.new`, `${folder}.old`]
  for (const each of [next, old]) rmSync(each, { recursive: true, force: true })
  mkdirSync(next, { recursive: true })
  await fill(next)
  if (existsSync(folder)) renameSync(folder, old)
  renameSync(next, folder)
  rmSync(old, { recursive: true, force: true })
}

/** Runs what was bundled, and keeps the code that V8 compiled. */
function keepCode(what, folder) {
  execFileSync(process.execPath, ['scripts/code-cache.mjs', what, folder], {
    stdio: ['ignore', 'ignore', 'inherit'],
    timeout: 60_000,
  })
}

/** Returns the licences of the bundled packages. */
function licences(files) {
  const roots = files.flatMap((file) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(file) ?? [])
  return licencesOf(roots)
}
