import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { RELEASE } from '#ternmq/base/release.ts'
import { MAIN } from '../harness/server-process.ts'

/** The setting that opens the port of each protocol. All releases also serve RocketMQ's remoting. */
export const PORTS = {
  grpc: 'grpcServerPort',
  kafka: 'kafkaListenPort',
  amqp: 'amqpListenPort',
  management: 'amqpManagementPort',
  mqtt: 'mqttListenPort',
  stomp: 'stompListenPort',
  openwire: 'openwireListenPort',
} as const

export type Protocol = keyof typeof PORTS

/** A program that the tests run. */
export interface Build {
  readonly version: string
  /** Its `dist/program/main.js`. */
  readonly main: string
  /** The highest feature level and store format. */
  readonly level: number
  readonly protocols: readonly Protocol[]
}

export interface Release extends Build {
  readonly commit: string
  /** The built checkout. */
  readonly dir: string
}

const CACHE = join(process.env.XDG_CACHE_HOME ?? join(homedir(), '.cache'), 'ternmq-ci/releases')
const ALL = Object.keys(PORTS) as Protocol[]

export const V0_1 = release({ version: '0.1.0', commit: '57d6243', level: 1, protocols: [] })
export const V0_2 = release({ version: '0.2.0', commit: '01cccabd', level: 1, protocols: ['grpc', 'kafka'] })
export const V0_12 = release({ version: '0.12.0', commit: '113ddd40', level: 11, protocols: ALL })

/** Oldest first. */
export const RELEASES = [V0_1, V0_2, V0_12]

export const THIS_BUILD: Build = {
  version: RELEASE.version,
  main: MAIN,
  level: RELEASE.level,
  protocols: ALL,
}

/**
 * Builds a release from the history of this repository, unless the cache has it. The result serves each version of
 * Node.js: its native modules use Node-API, and V8 ignores the code cache of another version.
 */
export function install({ commit, dir, main }: Release): void {
  if (existsSync(main)) return
  mkdirSync(CACHE, { recursive: true })
  const draft = mkdtempSync(`${dir}-`)
  try {
    execFileSync('tar', ['-x', '-C', draft], { input: archive(commit) })
    for (const command of ['ci --prefer-offline --no-audit --no-fund', 'run build'])
      execFileSync('npm', command.split(' '), { cwd: draft, stdio: 'inherit' })
    // another run may have been faster
    if (!existsSync(main)) renameSync(draft, dir)
  } finally {
    rmSync(draft, { recursive: true, force: true })
  }
}

function release(facts: Omit<Release, 'dir' | 'main'>): Release {
  const dir = join(CACHE, facts.commit)
  return { ...facts, dir, main: join(dir, 'dist/program/main.js') }
}

function archive(commit: string): Buffer {
  const cwd = fileURLToPath(new URL('.', import.meta.resolve('ternmq/package.json')))
  try {
    return execFileSync('git', ['archive', commit], { cwd, maxBuffer: 1024 ** 3 })
  } catch (cause) {
    throw new Error(`this clone lacks commit ${commit}. If it is shallow, run: git fetch --unshallow`, {
      cause,
    })
  }
}
