import assert from 'node:assert/strict'
import { execFile, spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import type { TestEnd } from '../../test/harness/test-end.ts'
import { cpuS } from '../measure/process-stats.ts'
import { loadProgram } from '../parts/bench.ts'
import { interrupted } from '../peer/interruption.ts'
import type { Server } from './servers.ts'

const LOAD_MS_MAX = 900_000

/** The flags of load/main.go. */
export interface Load {
  readonly load: 'flow' | 'stay' | 'leave' | 'resume' | 'fill' | 'read'
  readonly count?: number
  readonly seconds?: number
  readonly qos?: 0 | 1
  readonly publishers?: number
  readonly subscribers?: number
  readonly burst?: number
  readonly topics?: number
  readonly retains?: boolean
}

interface LoadFigures {
  readonly perS: number
  /** Of the server, per message or device. */
  readonly cpuUs: number
}

/** Starts a load, and returns its first result. `flow` and `stay` run until the end of `t`, and have further ones. */
export async function runLoad(
  t: TestEnd,
  server: Server,
  load: Load,
): Promise<LoadFigures & { next(): Promise<LoadFigures> }> {
  const args = Object.entries({ ...load, ...server.flags }).map(([name, value]) => `-${name}=${value}`)
  const child = spawn(loadProgram('mqtt'), args, {
    stdio: ['pipe', 'pipe', 'inherit'],
    env: { GOMAXPROCS: '1' },
    signal: interrupted,
    timeout: LOAD_MS_MAX,
  })
  let failure = new Error(`the load ${load.load} has ended without a result`)
  child.on('error', (error) => {
    failure = error
  })
  t.after(() => child.kill('SIGKILL'))
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]()
  const result = async (): Promise<LoadFigures> => {
    const beforeS = cpuS(server.pids())
    const line: string = (await lines.next()).value ?? assert.fail(failure)
    const { count, seconds }: { count: number; seconds: number } = JSON.parse(line)
    return { perS: count / seconds, cpuUs: ((cpuS(server.pids()) - beforeS) * 1e6) / count }
  }
  const next = (): Promise<LoadFigures> => {
    child.stdin.write('\n')
    return result()
  }
  return { ...(await result()), next }
}

/** Runs a program that uses simulated-broker.ts, and returns its output. */
export async function runSimulated(
  name: 'devices' | 'sessions',
  dir: string,
  count: number,
): Promise<string> {
  const main = fileURLToPath(new URL(`simulated-${name}.js`, import.meta.url))
  const args = ['--expose-gc', '--max-old-space-size=4096', main, dir, String(count)]
  return (await promisify(execFile)(process.execPath, args, { signal: interrupted, timeout: LOAD_MS_MAX }))
    .stdout
}
