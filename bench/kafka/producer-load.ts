import { TOPIC } from '../alternatives/kafka-publisher.ts'
import { javaLoad, type LoadedServer, type WindowFigures } from './java-load.ts'

/** Records per second of the load whose latency counts. */
export const PACED_PER_S = 1000

export interface LoadOptions extends LoadedServer {
  readonly sizeBytes: number
  /** Warm-up of the first load, and of each later one. */
  readonly warmS: number
  readonly laterWarmS: number
  readonly windowS: number
}

interface Latencies {
  readonly p50Us: number
  readonly p99Us: number
}

export type ProducerFigures = Readonly<Record<'full' | 'paced' | 'flushed', WindowFigures & Latencies>>

/**
 * Runs ProducerLoad.java.
 * @throws Error if a record is refused, or the server has stored another number than it has confirmed
 */
export async function producerLoad(options: LoadOptions): Promise<ProducerFigures> {
  const { laterWarmS, sizeBytes, warmS, windowS } = options
  const words = [TOPIC, sizeBytes, PACED_PER_S, warmS, laterWarmS, windowS]
  const window = await javaLoad<Latencies>('ProducerLoad.java', options, words)
  return { full: window('full'), paced: window('paced'), flushed: window('flushed') }
}
