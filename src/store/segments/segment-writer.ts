import { MqError } from '../../base/errors.ts'
import type { Host } from '../../base/host.ts'
import { STEPS_PER_READING, type WorkSlices } from '../../base/work-slices.ts'
import type { RecordScan } from '../../protocol/message/record-scan.ts'
import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import type { Segment } from './run.ts'
import { type GrowingRun, type KeysOf, SegmentBuilder } from './segment-builder.ts'
import { DescribedSegment, type IsDeleted } from './segment-directory.ts'
import type { SegmentFolder } from './segment-folder.ts'

export interface WriterOptions {
  /** See `Segment`. */
  readonly logEnd: number
  readonly label?: string
  /** Size of the records that are sorted in memory. */
  readonly bufferBytes?: number
  /** Maximum size of the records of a file and of a block, unless one record is larger. See `FILE_QUEUES`. */
  readonly fileBytes?: number
  readonly blockBytes?: number
}

const DEFAULTS = {
  label: '',
  bufferBytes: 8 * 1024 * 1024,
  fileBytes: 64 * 1024 * 1024,
  blockBytes: 64 * 1024,
}

/**
 * Each run needs memory as long as it exists. So if the records of more queues than this are mixed, files grow in
 * proportion, up to a factor.
 */
const FILE_QUEUES = 64
const FILE_FACTOR_MAX = 16

interface Parts {
  readonly folder: Pick<SegmentFolder, 'create' | 'discard' | 'refuseClosed' | 'saveDirectory' | 'syncNames'>
  readonly random: Host['random']
  readonly slices: WorkSlices
  readonly keysOf: KeysOf | undefined
  readonly isDeleted: IsDeleted
  /** Called before a file is created. */
  readonly prepare: () => void
}

/** A range of a queue. It becomes one run in each file that gets some of its records. */
interface Stream extends TopicQueue {
  readonly note: string
  /** The offsets that no run covers yet. */
  from: number
  end: number
  hasRecords: boolean
  /** Place and size of each of its records in the buffer. */
  places: number[]
  /** Its run in the open file. */
  run: GrowingRun | undefined
}

/** Sorts records of any number of queues into new segments. After an error, only `abort` may be called. */
export class SegmentWriter {
  readonly #parts: Parts
  readonly #options: Required<WriterOptions>
  readonly #streams: Stream[] = []
  /** The last stream of each queue. */
  readonly #topics = new Map<string, Map<number, Stream>>()
  readonly #names: string[] = []
  readonly #finished: Segment[] = []
  #buffer = Buffer.alloc(0)
  #bufferedBytes = 0
  #builder: SegmentBuilder | undefined

  constructor(parts: Parts, options: WriterOptions) {
    this.#parts = parts
    this.#options = { ...DEFAULTS, ...options }
  }

  /** Number of runs that were begun. */
  get runCount(): number {
    return this.#streams.length
  }

  get writtenBytes(): number {
    return this.#finished.reduce((sum, { bytes }) => sum + bytes, this.#builder?.bytes ?? 0)
  }

  /** Begins a run at an offset. Without this call, a queue's run begins at its first record. */
  beginRun(queue: TopicQueue, from: number, note = ''): void {
    if (from < (this.#streamOf(queue)?.end ?? 0)) throw outOfOrder(queue, from)
    this.#begin(queue, from, note)
  }

  /** Extends a queue's run beyond its last record. */
  endRun(queue: TopicQueue, end: number): void {
    const stream = this.#streamOf(queue)
    if (stream) stream.end = Math.max(stream.end, end)
  }

  /**
   * Copies a valid record. The offsets of a queue must ascend.
   * @returns whether `flush` must be awaited before the next record
   */
  add(record: RecordScan): boolean {
    const { at, bytes, count, queueOffset } = record
    const stream = this.#streamOf(record) ?? this.#begin(record, queueOffset, '')
    // a run can begin within its first batch
    if ((stream.hasRecords ? queueOffset : queueOffset + count - 1) < stream.end)
      throw outOfOrder(record, queueOffset)
    if (this.#bufferedBytes + bytes > this.#buffer.length) this.#grow(this.#bufferedBytes + bytes)
    stream.places.push(this.#bufferedBytes, bytes)
    stream.end = queueOffset + count
    stream.hasRecords = true
    this.#bufferedBytes += record.buffer.copy(this.#buffer, this.#bufferedBytes, at, at + bytes)
    return this.#bufferedBytes >= this.#options.bufferBytes
  }

  /** Empties the buffer. */
  async flush(): Promise<void> {
    const buffered = this.#streams.filter(({ places }) => places.length > 0)
    const factor = Math.min(Math.ceil(buffered.length / FILE_QUEUES), FILE_FACTOR_MAX)
    for (const stream of buffered) await this.#writeBlocks(stream, factor * this.#options.fileBytes)
    this.#bufferedBytes = 0
  }

  /** Returns the segments, which are durable. They count once they are committed. */
  async finish(): Promise<Segment[]> {
    await this.flush()
    for (const stream of this.#streams) if (stream.from < stream.end) this.#runOf(stream).end = stream.end
    await this.#finishFile()
    if (this.#finished.length > 0) await this.#parts.folder.syncNames()
    return this.#finished
  }

  /** Deletes the files that were not passed to a commit. Never throws. */
  async abort(): Promise<void> {
    const file = this.#builder?.file
    this.#builder = undefined
    await this.#parts.folder.discard(this.#names.splice(0), file)
  }

  #streamOf({ queueId, topic }: TopicQueue): Stream | undefined {
    return this.#topics.get(topic)?.get(queueId)
  }

  #begin({ queueId, topic }: TopicQueue, from: number, note: string): Stream {
    const stream: Stream = {
      topic,
      queueId,
      note,
      from,
      end: from,
      hasRecords: false,
      places: [],
      run: undefined,
    }
    this.#topics.set(topic, (this.#topics.get(topic) ?? new Map<number, Stream>()).set(queueId, stream))
    this.#streams.push(stream)
    return stream
  }

  #grow(bytes: number): void {
    const { blockBytes, bufferBytes } = this.#options
    const grown = Buffer.allocUnsafe(Math.max(bytes, Math.min(4 * bytes, bufferBytes + blockBytes)))
    this.#buffer.copy(grown, 0, 0, this.#bufferedBytes)
    this.#buffer = grown
  }

  async #writeBlocks(stream: Stream, fileBytes: number): Promise<void> {
    const { folder, slices } = this.#parts
    for (const { bytes, end, first } of blocksOf(stream.places, this.#options.blockBytes)) {
      folder.refuseClosed()
      const open = this.#builder
      if (open && (open.areTablesFull || open.bytes + bytes > fileBytes)) await this.#finishFile()
      const [builder, run] = [this.#open(), this.#runOf(stream)]
      builder.addBlock(run, joined(builder.reserve(bytes), this.#buffer, stream.places.slice(first, end)))
      stream.from = run.end
      if (builder.isWriteDue) await builder.write()
      else if (slices.isDue(STEPS_PER_READING)) await slices.pause()
    }
    stream.places = []
  }

  #runOf(stream: Stream): GrowingRun {
    stream.run ??= this.#open().addRun(stream, stream.note)
    return stream.run
  }

  #open(): SegmentBuilder {
    if (this.#builder) return this.#builder
    const { label, logEnd } = this.#options
    this.#parts.prepare()
    const { file, name } = this.#parts.folder.create(logEnd, this.#parts.random)
    this.#names.push(name)
    this.#builder = new SegmentBuilder({ ...this.#parts, file, head: { name, logEnd, label } })
    return this.#builder
  }

  async #finishFile(): Promise<void> {
    const builder = this.#builder
    if (!builder) return
    const { directory, sealed } = await builder.finish()
    this.#builder = undefined
    builder.file.closeSync()
    await this.#parts.folder.saveDirectory(directory.name, sealed)
    const segment = new DescribedSegment(directory, sealed.length, this.#parts.isDeleted)
    segment.writtenCrc = builder.crc
    this.#finished.push(segment)
    for (const stream of this.#streams) stream.run = undefined
  }
}

/** Divides pairs of place and size into blocks. */
function* blocksOf(
  places: readonly number[],
  bytesMax: number,
): Generator<{ first: number; end: number; bytes: number }> {
  for (let end = 0; end < places.length; ) {
    const first = end
    let bytes = 0
    do {
      bytes += places[end + 1] as number
      end += 2
    } while (end < places.length && bytes + (places[end + 1] as number) <= bytesMax)
    yield { first, end, bytes }
  }
}

/** Fills a block with the records at these pairs of place and size. Adjacent ones take one copy. */
function joined(block: Buffer, buffer: Buffer, places: readonly number[]): Buffer {
  for (let index = 0, at = 0; index < places.length; ) {
    const from = places[index] as number
    let end = from
    for (; index < places.length && places[index] === end; index += 2) end += places[index + 1] as number
    at += buffer.copy(block, at, from, end)
  }
  return block
}

function outOfOrder({ queueId, topic }: TopicQueue, offset: number): MqError {
  return new MqError('internal', `offset ${offset} of ${topic}/${queueId} is before the end of its run`)
}
