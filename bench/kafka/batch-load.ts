import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { TOPIC } from '../alternatives/kafka-publisher.ts'
import { javaLoad, type WindowFigures } from './java-load.ts'
import type { LoadOptions } from './producer-load.ts'

export interface BatchFigures {
  readonly compressed: WindowFigures
  readonly backlog: WindowFigures
  readonly compressedBacklog: WindowFigures
  /** Growth of the store with all its indexes, per compressed record. */
  readonly diskBytes: number
}

/**
 * Runs BatchLoad.java, after `producerLoad`.
 * @param dir folder that contains the server's store
 * @throws Error if a record is refused, or the consumer does not get what was sent
 */
export async function batchLoad(options: LoadOptions, dir: string): Promise<BatchFigures> {
  // TernMQ writes its indexes every 10 s. The paced loads before this reading, and the reads before the next, take longer
  const bytesBefore = allocatedBytes(dir)
  const words = [TOPIC, options.laterWarmS, options.windowS]
  const window = await javaLoad<{ readonly sentCount: number }>('BatchLoad.java', options, words)
  const compressed = window('compressed')
  const diskBytes = (allocatedBytes(dir) - bytesBefore) / compressed.sentCount
  return { compressed, diskBytes, backlog: window('backlog'), compressedBacklog: window('compressedBacklog') }
}

/** Counts blocks, because both servers have sparse files. */
function allocatedBytes(dir: string): number {
  const names = readdirSync(dir, { recursive: true, encoding: 'utf8' })
  return names.reduce(
    (sum, name) => sum + 512 * (statSync(join(dir, name), { throwIfNoEntry: false })?.blocks ?? 0),
    0,
  )
}
