import { createHash } from 'node:crypto'
import { messageOf } from '../../base/errors.ts'
import { firstIndexAsync } from '../../base/first-index.ts'
import type { Disk, Logger } from '../../base/host.ts'
import { StoreFile } from '../../base/store-file.ts'
import { STEPS_PER_CLOCK_READ, type WorkSlices } from '../../base/work-slices.ts'
import { isSystemTopic } from '../../protocol/model/names.ts'
import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import { bulkCrc } from '../files/bulk-crc.ts'
import { writeAll } from '../files/file-sequence.ts'
import { IndexedSpan, QueueTimes, RECORD_WEIGHT } from './queue-times.ts'

export const TIME_INDEX_FOLDER = new StoreFile('ternmq/time-index/', {
  about: 'for each queue, the latest time of each 2 MiB of its records',
  detectedBy: 'log',
  repairedFrom: 'log',
  backup: 'leftOut',
  removedBy: 'logReset',
})

/** A row has these fields as float64, followed by their CRC-32, which is seeded with a hash of the file name. */
const FIELDS = ['from', 'end', 'latestMs', 'lastStoredMs', 'lastOffset'] as const
const CRC_AT = FIELDS.length * 8
const ROW_BYTES = CRC_AT + 4
const FILE_BYTES_MIN = 4096

export interface IndexedQueue extends TopicQueue {
  readonly isDeleted: boolean
  times: QueueTimes | undefined
}

interface Parts<Queue> {
  readonly disk: Disk
  readonly rootDir: string
  readonly logger: Logger
  readonly slices: WorkSlices
  storedMsAt(queue: Queue, queueOffset: number): Promise<number | undefined>
  /** Whether a time index entry is still needed: false once its records are deleted or a segment has their times. */
  isNeeded(queue: Queue, span: IndexedSpan): boolean
}

/**
 * Sparse time index for the records that no segment covers (src/store/README.md#times-of-records). A search reads
 * and adds the offsets that have no span. So a lost or damaged file only costs time, and is not synced.
 */
export class TimeIndex<Queue extends IndexedQueue> {
  readonly #parts: Parts<Queue>
  readonly #dir: string
  readonly #unsavedQueues = new Set<Queue>()
  #saving: Promise<void> | undefined
  #hasLoggedFailure = false
  #isClosed = false

  constructor(parts: Parts<Queue>) {
    this.#parts = parts
    this.#dir = TIME_INDEX_FOLDER.pathIn(parts.rootDir)
  }

  /** Adds the record at the end of a queue. */
  add(queue: Queue, from: number, count: number, bytes: number, latestMs: number, storedMs: number): void {
    queue.times ??= new QueueTimes()
    let span = queue.times.growing
    if (!span || span.end !== from || span.isComplete) {
      if (span && !isSystemTopic(queue.topic)) this.keep(queue, span)
      span = new IndexedSpan(from)
      queue.times.growing = span
    }
    span.add(from + count, bytes + RECORD_WEIGHT, latestMs, storedMs)
  }

  /** Adds a time index entry that a search has built by reading records, so that it is saved. */
  keep(queue: Queue, span: IndexedSpan): void {
    queue.times ??= new QueueTimes()
    const { unsaved } = queue.times
    const last = unsaved.at(-1)
    if (last?.end === span.from && !last.isComplete) {
      if (span.lastOffset >= 0) last.add(span.lastOffset + 1, span.weight, span.latestMs, span.lastStoredMs)
      last.end = span.end
    } else if (span.lastOffset >= 0) unsaved.push(span)
    this.#unsavedQueues.add(queue)
  }

  /**
   * A queue's known spans, sorted by first offset. They can overlap.
   * @throws the disk's error; MqError busy
   */
  async spansOf(queue: Queue): Promise<IndexedSpan[]> {
    const { growing, unsaved } = await this.#validatedTimesOf(queue)
    return [...this.#read(queue), ...unsaved, ...(growing ? [growing] : [])].sort(byFrom)
  }

  /** Appends the complete spans to their files. Never rejects. */
  save(): Promise<void> {
    if (this.#unsavedQueues.size > 0)
      this.#saving ??= this.#saveAll().finally(() => {
        this.#saving = undefined
      })
    return this.#saving ?? Promise.resolve()
  }

  /** Deletes the time index file of a queue. @throws the disk's error */
  delete(queue: TopicQueue): void {
    const path = this.#pathOf(queue)
    if (this.#parts.disk.statSync(path)) this.#parts.disk.unlinkSync(path)
  }

  /** Stops all further writes to the time index files. */
  close(): void {
    this.#isClosed = true
  }

  async #saveAll(): Promise<void> {
    const { slices } = this.#parts
    for (const queue of this.#unsavedQueues) {
      if (slices.isDue(STEPS_PER_CLOCK_READ)) await slices.pause()
      if (this.#isClosed) return
      try {
        const times = await this.#validatedTimesOf(queue)
        this.#append(queue, times.unsaved.splice(0))
        if (this.#sizeOf(queue) > times.fileBytesMax) this.#replace(queue, this.#neededSpansOf(queue))
      } catch (error) {
        queue.times?.unsaved.splice(0)
        this.#logFailure(error)
      }
      this.#unsavedQueues.delete(queue)
    }
  }

  #logFailure(error: unknown): void {
    const text = 'could not save the times of records; a search by time reads these records instead'
    if (!this.#hasLoggedFailure) this.#parts.logger.warn({ error: messageOf(error) }, text)
    this.#hasLoggedFailure = true
  }

  async #validatedTimesOf(queue: Queue): Promise<QueueTimes> {
    queue.times ??= new QueueTimes()
    const { times } = queue
    times.checked ??= this.#dropStaleSpans(queue).catch((error) => {
      times.checked = undefined
      throw error
    })
    await times.checked
    return times === queue.times ? times : this.#validatedTimesOf(queue)
  }

  /**
   * Removes the time index entries whose records were replaced by a log truncation or a recreated topic. Both change
   * only a queue's end, so an entry whose last record still exists confirms all earlier entries.
   */
  async #dropStaleSpans(queue: Queue): Promise<void> {
    const { times } = queue
    const spans = this.#neededSpansOf(queue).sort((one, other) => one.lastOffset - other.lastOffset)
    const isStale = async (index: number): Promise<boolean> => {
      const { lastOffset, lastStoredMs } = spans[index] as IndexedSpan
      return (await this.#parts.storedMsAt(queue, lastOffset)) !== lastStoredMs
    }
    if (spans.length > 0 && (await isStale(spans.length - 1)))
      spans.length = await firstIndexAsync(0, spans.length - 1, isStale)
    if (times === queue.times) this.#replace(queue, spans)
  }

  #neededSpansOf(queue: Queue): IndexedSpan[] {
    return this.#read(queue).filter((span) => this.#parts.isNeeded(queue, span))
  }

  /** Rewrites a queue's file with only `spans`, which must be a subset of the spans in the file. */
  #replace(queue: Queue, spans: readonly IndexedSpan[]): void {
    const bytes = spans.length * ROW_BYTES
    if (queue.times) queue.times.fileBytesMax = Math.max(2 * bytes, FILE_BYTES_MIN)
    if (this.#isClosed || queue.isDeleted || this.#sizeOf(queue) === bytes) return
    this.delete(queue)
    this.#append(queue, spans)
  }

  #read(queue: Queue): IndexedSpan[] {
    const content = Buffer.alloc(this.#sizeOf(queue))
    if (content.length === 0) return []
    const path = this.#pathOf(queue)
    const file = this.#parts.disk.openSync(path, 'read')
    try {
      file.readSync(content, 0)
    } finally {
      file.closeSync()
    }
    return spansIn(content, seedOf(queue))
  }

  /** Appends spans to a queue's file. Never throws, so that a search also works on a full disk. */
  #append(queue: Queue, spans: readonly IndexedSpan[]): void {
    const { disk } = this.#parts
    if (this.#isClosed || queue.isDeleted || spans.length === 0) return
    try {
      if (!disk.statSync(this.#dir)) disk.mkdirSync(this.#dir)
      const file = disk.openSync(this.#pathOf(queue), 'create')
      try {
        writeAll(file, rowsOf(spans, seedOf(queue)), this.#sizeOf(queue))
      } finally {
        file.closeSync()
      }
      this.#hasLoggedFailure = false
    } catch (error) {
      this.#logFailure(error)
    }
  }

  /** Size of a queue's time index file, not counting an incomplete last row. */
  #sizeOf(queue: Queue): number {
    const bytes = this.#parts.disk.statSync(this.#pathOf(queue))?.sizeBytes ?? 0
    return bytes - (bytes % ROW_BYTES)
  }

  #pathOf(queue: TopicQueue): string {
    return `${this.#dir}/${nameOf(queue)}`
  }
}

function nameOf({ queueId, topic }: TopicQueue): string {
  return createHash('sha256').update(`${queueId} ${topic}`).digest('hex').slice(0, 32)
}

function seedOf(queue: TopicQueue): number {
  return Number.parseInt(nameOf(queue).slice(0, 7), 16)
}

function rowsOf(spans: readonly IndexedSpan[], seed: number): Buffer {
  const rows = Buffer.alloc(spans.length * ROW_BYTES)
  for (const [row, span] of spans.entries()) {
    const at = row * ROW_BYTES
    for (const [index, field] of FIELDS.entries()) rows.writeDoubleBE(span[field], at + 8 * index)
    rows.writeInt32BE(bulkCrc(rows, at, at + CRC_AT, seed), at + CRC_AT)
  }
  return rows
}

/** Decodes the spans in a file's rows, and leaves out damaged rows. */
function spansIn(rows: Buffer, seed: number): IndexedSpan[] {
  const spans: IndexedSpan[] = []
  for (let at = 0; at < rows.length; at += ROW_BYTES) {
    if (rows.readInt32BE(at + CRC_AT) !== bulkCrc(rows, at, at + CRC_AT, seed)) continue
    const span = new IndexedSpan(0)
    for (const [index, field] of FIELDS.entries()) span[field] = rows.readDoubleBE(at + 8 * index)
    spans.push(span)
  }
  return spans
}

function byFrom(one: IndexedSpan, other: IndexedSpan): number {
  return one.from - other.from
}
