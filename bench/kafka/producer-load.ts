import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { kafkaClasspath } from '../alternatives/alternative.ts'
import { TOPIC } from '../alternatives/kafka-publisher.ts'
import { benchDir } from '../measure/paths.ts'
import { cpuS, machineBusyS, memoryMiB } from '../measure/process-stats.ts'
import { interrupted } from '../peer/interruption.ts'

/** Records per second of the load whose latency counts. */
export const PACED_PER_S = 1000

export interface LoadOptions {
  readonly port: number
  readonly pids: readonly number[]
  readonly sizeBytes: number
  readonly warmS: number
  readonly pacedWarmS: number
  readonly windowS: number
}

/** Figures of one window. */
export interface WindowFigures {
  readonly messagesPerS: number
  readonly cpuUsPerMessage: number
  readonly clientCpuUsPerMessage: number
  /** CPU time that neither client nor server has used, in seconds. */
  readonly otherCpuS: number
  readonly latencyP50Ms: number
  readonly latencyP99Ms: number
  /** Of the server, at the end of the window. */
  readonly rssMiB: number
}

/** A line of ProducerLoad.java. */
interface Line {
  readonly begin?: string
  readonly end?: string
  readonly result?: string
  readonly count: number
  readonly seconds: number
  readonly p50Us: number
  readonly p99Us: number
}

interface Reading {
  readonly serverS: number
  readonly clientS: number
  readonly machineS: number
  readonly rssMiB: number
}

/**
 * Runs ProducerLoad.java, and reads the CPU times at the ends of its windows.
 * @throws Error if a record is refused, or the server has stored another number than it has confirmed
 */
export async function producerLoad(
  options: LoadOptions,
): Promise<Record<'full' | 'paced' | 'flushed', WindowFigures>> {
  const { pacedWarmS, pids, port, sizeBytes, warmS, windowS } = options
  const jvm = ['-Xms512m', '-Xmx512m', '-XX:+UseParallelGC', '-cp', kafkaClasspath()]
  const words = [`127.0.0.1:${port}`, TOPIC, sizeBytes, PACED_PER_S, warmS, pacedWarmS, windowS].map(String)
  const child = spawn('java', [...jvm, join(benchDir, 'kafka/ProducerLoad.java'), ...words], {
    stdio: ['ignore', 'pipe', 'inherit'],
    signal: interrupted,
    timeout: 600_000,
  })
  const read = (): Reading => ({
    serverS: cpuS(pids),
    clientS: cpuS([child.pid ?? 0]),
    machineS: machineBusyS(),
    rssMiB: memoryMiB(pids, 'VmRSS'),
  })
  const windows = new Map<string, WindowFigures>()
  let [first, last] = [read(), read()]
  createInterface(child.stdout).on('line', (text) => {
    const line = JSON.parse(text) as Line
    if (line.begin) first = read()
    else if (line.end) last = read()
    else if (line.result) windows.set(line.result, figuresOf(line, first, last))
  })
  const [code] = await once(child, 'close')
  const { flushed, full, paced } = Object.fromEntries(windows)
  if (code !== 0 || !full || !paced || !flushed)
    throw new Error(`the producer has ended with the code ${code}`)
  return { full, paced, flushed }
}

function figuresOf({ count, p50Us, p99Us, seconds }: Line, first: Reading, last: Reading): WindowFigures {
  const [serverS, clientS] = [last.serverS - first.serverS, last.clientS - first.clientS]
  return {
    messagesPerS: count / seconds,
    cpuUsPerMessage: (serverS / count) * 1e6,
    clientCpuUsPerMessage: (clientS / count) * 1e6,
    otherCpuS: last.machineS - first.machineS - serverS - clientS,
    latencyP50Ms: p50Us / 1000,
    latencyP99Ms: p99Us / 1000,
    rssMiB: last.rssMiB,
  }
}
