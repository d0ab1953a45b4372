import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { benchDir } from '../measure/paths.ts'
import { cpuS, jitCpuS, machineBusyS, memoryMiB } from '../measure/process-stats.ts'
import { interrupted } from '../peer/interruption.ts'

/** Options of the load program, named as on its command line. load/main.go describes them. */
export interface LoadOptions {
  readonly kind: 'send' | 'receive' | 'wait'
  readonly endpoint: string
  readonly topic: string
  readonly group: string
  readonly connections: number
  readonly before?: number
  readonly calls?: number
  readonly batch: number
  readonly warm?: number
  readonly seconds: number
  readonly count?: number
}

/** What the load program counts in its window. */
interface Counted {
  readonly messages: number
  /** Also those before and after the window. */
  readonly allMessages: number
  readonly seconds: number
  readonly loadCpuS: number
  readonly p50Us: number
  readonly p99Us: number
  /** Calls that have failed. */
  readonly refused: number
  /** Reason of the first call that has failed, also outside the window. Empty if none has. */
  readonly firstRefusal: string
}

/** Use of the machine by the server's processes, and by all. */
interface Usage {
  readonly serverCpuS: number
  readonly jitCpuS: number
  readonly machineCpuS: number
  readonly residentMiB: number
}

/** Figures of one window. Those of `Usage` are the growth within it. */
export interface WindowFigures extends Counted, Usage {}

const LOAD_MS_MAX = 900_000
const program = join(benchDir, 'peer/bin/grpc-load')

/** Compiles the load program if necessary. */
export function buildLoad(): void {
  execFileSync('go', ['build', '-buildvcs=false', '-o', program, '.'], {
    cwd: join(benchDir, 'grpc/load'),
    stdio: ['ignore', 2, 2],
  })
}

/**
 * Runs the load program once.
 * @param pids processes of the server
 * @throws Error if the program fails
 */
export async function runLoad(options: LoadOptions, pids: readonly number[]): Promise<WindowFigures> {
  const argv = Object.entries(options).map(([name, value]) => `--${name}=${value}`)
  const child = spawn(program, argv, {
    stdio: ['pipe', 'pipe', 'inherit'],
    timeout: LOAD_MS_MAX,
    signal: interrupted,
  })
  const readings: Usage[] = []
  let lastLine = ''
  createInterface(child.stdout).on('line', (line) => {
    if (line === 'begin' || line === 'end') readings.push(usageOf(pids))
    if (line === 'end') child.stdin.end()
    lastLine = line
  })
  await once(child, 'close')
  const [before, after] = readings
  const counted: unknown = child.exitCode === 0 ? JSON.parse(lastLine) : undefined
  if (!before || !after || !isCounted(counted))
    throw new Error(`the load ${options.kind} ended with ${child.exitCode ?? child.signalCode}`)
  return {
    ...counted,
    serverCpuS: after.serverCpuS - before.serverCpuS,
    jitCpuS: after.jitCpuS - before.jitCpuS,
    machineCpuS: after.machineCpuS - before.machineCpuS,
    residentMiB: after.residentMiB - before.residentMiB,
  }
}

function usageOf(pids: readonly number[]): Usage {
  return {
    serverCpuS: cpuS(pids),
    machineCpuS: machineBusyS(),
    residentMiB: memoryMiB(pids, 'VmRSS'),
    jitCpuS: jitCpuS(pids),
  }
}

function isCounted(value: unknown): value is Counted {
  return typeof value === 'object' && value !== null && 'allMessages' in value && 'refused' in value
}
