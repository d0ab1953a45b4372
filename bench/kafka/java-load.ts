import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { kafkaClasspath } from '../alternatives/alternative.ts'
import { benchDir } from '../measure/paths.ts'
import { cpuS, jitCpuS, machineBusyS, memoryMiB } from '../measure/process-stats.ts'
import { interrupted } from '../peer/interruption.ts'

/** The server under a load. */
export interface LoadedServer {
  readonly port: number
  readonly pids: readonly number[]
}

/** Figures of one window. */
export interface WindowFigures {
  readonly messagesPerS: number
  /** Without the compiler threads of a JVM, which are idle in a server that has run for hours. */
  readonly cpuUsPerMessage: number
  readonly clientCpuUsPerMessage: number
  /** CPU time that neither client nor server has used, in seconds. */
  readonly otherCpuS: number
  /** Of the server, at the end of the window. */
  readonly rssMiB: number
}

/** A line that a load prints. */
interface Line {
  readonly begin?: string
  readonly end?: string
  readonly result?: string
  readonly count: number
  readonly seconds: number
}

interface Reading {
  readonly serverS: number
  readonly jitS: number
  readonly clientS: number
  readonly machineS: number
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
  { pids, port }: LoadedServer,
  words: readonly (string | number)[],
): Promise<(window: string) => WindowFigures & Own> {
  const jvm = ['-Xms512m', '-Xmx512m', '-XX:+UseParallelGC', '-cp', kafkaClasspath()]
  const child = spawn(
    'java',
    [...jvm, join(benchDir, 'kafka', file), `127.0.0.1:${port}`, ...words.map(String)],
    {
      stdio: ['ignore', 'pipe', 'inherit'],
      signal: interrupted,
      timeout: 600_000,
    },
  )
  const read = (): Reading => ({
    serverS: cpuS(pids),
    clientS: cpuS([child.pid ?? 0]),
    machineS: machineBusyS(),
    jitS: jitCpuS(pids),
    rssMiB: memoryMiB(pids, 'VmRSS'),
  })
  const windows = new Map<string, WindowFigures & Own>()
  let [first, last] = [read(), read()]
  createInterface(child.stdout).on('line', (text) => {
    const line = JSON.parse(text) as Line & Own
    if (line.begin) first = read()
    else if (line.end) last = read()
    else if (line.result) windows.set(line.result, { ...line, ...figuresOf(line, first, last) })
  })
  const [code] = await once(child, 'close')
  if (code !== 0) throw new Error(`${file} has ended with the code ${code}`)
  return (name) => windows.get(name) ?? assert.fail(`${file} has not measured ${name}`)
}

function figuresOf({ count, seconds }: Line, first: Reading, last: Reading): WindowFigures {
  const [serverS, clientS] = [last.serverS - first.serverS, last.clientS - first.clientS]
  return {
    messagesPerS: count / seconds,
    cpuUsPerMessage: ((serverS - (last.jitS - first.jitS)) / count) * 1e6,
    clientCpuUsPerMessage: (clientS / count) * 1e6,
    otherCpuS: last.machineS - first.machineS - serverS - clientS,
    rssMiB: last.rssMiB,
  }
}
