import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { benchDir } from '../measure/paths.ts'
import { cpuS, jitCpuS, machineBusyS, memoryMiB } from '../measure/process-stats.ts'
import { interrupted } from '../peer/interruption.ts'
import { kafkaClasspath } from '../peer/kafka.ts'

/** The server under a load. */
export interface LoadedServer {
  readonly port: number
  readonly pids: readonly number[]
  /** Contains its store. */
  readonly dir: string
}

/** Figures of one window. */
export interface WindowFigures {
  readonly messagesPerS: number
  /** Without the compiler threads of a JVM, which are idle in a server that has run for hours. */
  readonly cpuUsPerMessage: number
  readonly clientCpuUsPerMessage: number
  /** CPU time of each process of the server, in seconds. */
  readonly processesS: readonly number[]
  /** CPU time that neither client nor server has used, in seconds. */
  readonly otherCpuS: number
  /** Growth of the store with all its indexes, per record. 0 unless the load has asked for it. */
  readonly diskBytes: number
  /** Of the server, at the end of the window. */
  readonly rssMiB: number
}

/** A line that a load prints. */
interface Line {
  readonly begin?: string
  readonly end?: string
  readonly result?: string
  /** Whether the load continues only after a byte on its input. */
  readonly waits?: boolean
  readonly isOfDisk?: boolean
  readonly count: number
  readonly seconds: number
}

interface Reading {
  readonly processesS: readonly number[]
  readonly jitS: number
  readonly clientS: number
  readonly machineS: number
  readonly diskBytes: number
  readonly rssMiB: number
}

/**
 * Runs a Java program of this folder, and reads the CPU times at the ends of its windows.
 * @param words its arguments after the server's address
 * @returns a function that returns a window by its name, with the fields `Own` of its result line
 * @throws Error if the program fails
 */
export async function javaLoad<Own>(
  file: string,
  { dir, pids, port }: LoadedServer,
  words: readonly (string | number)[],
): Promise<(window: string) => WindowFigures & Own> {
  const jvm = ['-Xms512m', '-Xmx512m', '-XX:+UseParallelGC', '-cp', kafkaClasspath()]
  const child = spawn(
    'java',
    [...jvm, join(benchDir, 'kafka', file), `127.0.0.1:${port}`, ...words.map(String)],
    {
      stdio: ['pipe', 'pipe', 'inherit'],
      signal: interrupted,
      timeout: 1_800_000,
    },
  )
  const read = ({ isOfDisk }: Line): Reading => ({
    diskBytes: isOfDisk ? allocatedBytes(dir) : 0,
    processesS: pids.map((pid) => cpuS([pid])),
    clientS: cpuS([child.pid ?? 0]),
    machineS: machineBusyS(),
    jitS: jitCpuS(pids),
    rssMiB: memoryMiB(pids, 'VmRSS'),
  })
  const windows = new Map<string, WindowFigures & Own>()
  // windows can contain others
  const readings: Reading[] = []
  createInterface(child.stdout).on('line', (text) => {
    const line = JSON.parse(text) as Line & Own
    if (line.result) {
      const [first, last] = readings.splice(-2) as [Reading, Reading]
      windows.set(line.result, { ...line, ...figuresOf(line, first, last) })
    } else readings.push(read(line))
    if (line.waits) child.stdin.write('\n')
  })
  const [code] = await once(child, 'close')
  if (code !== 0) throw new Error(`${file} has ended with the code ${code}`)
  return (name) => windows.get(name) ?? assert.fail(`${file} has not measured ${name}`)
}

function figuresOf({ count, seconds }: Line, first: Reading, last: Reading): WindowFigures {
  const processesS = last.processesS.map((usedS, at) => usedS - (first.processesS[at] ?? 0))
  const serverS = processesS.reduce((sum, usedS) => sum + usedS, 0)
  const clientS = last.clientS - first.clientS
  return {
    processesS,
    messagesPerS: count / seconds,
    cpuUsPerMessage: ((serverS - (last.jitS - first.jitS)) / count) * 1e6,
    clientCpuUsPerMessage: (clientS / count) * 1e6,
    otherCpuS: last.machineS - first.machineS - serverS - clientS,
    diskBytes: (last.diskBytes - first.diskBytes) / count,
    rssMiB: last.rssMiB,
  }
}

/** Counts blocks, because both servers have sparse files. */
function allocatedBytes(dir: string): number {
  const names = readdirSync(dir, { recursive: true, encoding: 'utf8' })
  return names.reduce(
    (sum, name) => sum + 512 * (statSync(join(dir, name), { throwIfNoEntry: false })?.blocks ?? 0),
    0,
  )
}
