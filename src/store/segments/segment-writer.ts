import { MqError } from '../../base/errors.ts'
import type { Host } from '../../base/host.ts'
import { STEPS_PER_CLOCK_READ, type WorkSlices } from '../../base/work-slices.ts'
import type { RecordScan } from '../../protocol/message/record-scan.ts'
import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import type { Segment } from './run.ts'
import { type GrowingRun, type KeysOf, SegmentBuilder } from './segment-builder.ts'
import { type IsDeleted, SegmentFromDirectory } from './segment-directory.ts'
import type { SegmentFolder } from './segment-folder.ts'

export interface WriterOptions {
  /** The new segments are derived from the log before this offset. */
  readonly logEnd: number
  readonly label?: string
  /** Size of the records that are sorted in memory. */
  readonly bufferBytes?: number
  /** Maximum record bytes per file and per block, unless one record is larger. Many queues raise the file limit. */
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
 * With more queues than this, segment files grow in proportion, up to a limit. That means fewer runs, each of which
 * needs memory for as long as it exists.
 */
const QUEUES_PER_BASE_FILE = 64
const FILE_GROWTH_FACTOR_MAX = 16

interface Parts {
  readonly folder: Pick<SegmentFolder, 'create' | 'discard' | 'throwIfClosed' | 'saveDirectory' | 'syncNames'>
  readonly random: Host['random']
  readonly slices: WorkSlices
  readonly keysOf: KeysOf | undefined
  readonly isDeleted: IsDeleted
  /** Called before a file is created. */
  readonly prepare: () => void
}

/** A range of a queue that is being written. It becomes one run in each file that gets some of its records. */
interface PendingRange extends TopicQueue {
  readonly note: string
  /** The queue offsets `[from, end)` that are not yet covered by a written run. */
  from: number
  end: number
  hasRecords: boolean
  /** Byte position and size of each of this range's records in the sort buffer, as pairs. */
  places: number[]
  /** This range's run in the segment file that is being written. */
  run: GrowingRun | undefined
}

/** Sorts records of any number of queues into new segments. After an error, only `abort` may be called. */
export class SegmentWriter {
  readonly #parts: Parts
  readonly #options: Required<WriterOptions>
  readonly #pendingRanges: PendingRange[] = []
  /** The range that is currently being written for each queue, by topic and queue id. */
  readonly #topics = new Map<string, Map<number, PendingRange>>()
  readonly #names: string[] = []
  readonly #finishedSegments: Segment[] = []
  #buffer = Buffer.alloc(0)
  #bufferedBytes = 0
  #builder: SegmentBuilder | undefined

  constructor(parts: Parts, options: WriterOptions) {
    this.#parts = parts
    this.#options = { ...DEFAULTS, ...options }
  }

  /** Number of runs that were begun. */
  get runCount(): number {
    return this.#pendingRanges.length
  }

  get writtenBytes(): number {
    return this.#finishedSegments.reduce((sum, { bytes }) => sum + bytes, this.#builder?.bytes ?? 0)
  }

  /** Begins a run at an offset. Without this call, a queue's run begins at its first record. */
  beginRun(queue: TopicQueue, from: number, note = ''): void {
    if (from < (this.#pendingRangeOf(queue)?.end ?? 0)) throw outOfOrderError(queue, from)
    this.#beginRange(queue, from, note)
  }

  /** Extends a queue's run beyond its last record. */
  endRun(queue: TopicQueue, end: number): void {
    const stream = this.#pendingRangeOf(queue)
    if (stream) stream.end = Math.max(stream.end, end)
  }

  /**
   * Copies a valid record. The offsets of a queue must ascend.
   * @returns whether `flush` must be awaited before the next record
   */
  add(record: RecordScan): boolean {
    const { at, bytes, count, queueOffset } = record
    const stream = this.#pendingRangeOf(record) ?? this.#beginRange(record, queueOffset, '')
    // A run can begin in the middle of its first batch, so check only that batch's last offset.
    if ((stream.hasRecords ? queueOffset : queueOffset + count - 1) < stream.end)
      throw outOfOrderError(record, queueOffset)
    if (this.#bufferedBytes + bytes > this.#buffer.length) this.#growBuffer(this.#bufferedBytes + bytes)
    stream.places.push(this.#bufferedBytes, bytes)
    stream.end = queueOffset + count
    stream.hasRecords = true
    this.#bufferedBytes += record.buffer.copy(this.#buffer, this.#bufferedBytes, at, at + bytes)
    return this.#bufferedBytes >= this.#options.bufferBytes
  }

  /** Writes the buffered records to segment files. */
  async flush(): Promise<void> {
    const buffered = this.#pendingRanges.filter(({ places }) => places.length > 0)
    const factor = Math.min(Math.ceil(buffered.length / QUEUES_PER_BASE_FILE), FILE_GROWTH_FACTOR_MAX)
    for (const stream of buffered) await this.#writeBlocks(stream, factor * this.#options.fileBytes)
    this.#bufferedBytes = 0
  }

  /** Returns the new segments, which are durable. Readers see them only after `Segments.commit`. */
  async finish(): Promise<Segment[]> {
    await this.flush()
    for (const stream of this.#pendingRanges)
      if (stream.from < stream.end) this.#runOf(stream).end = stream.end
    await this.#finishFile()
    if (this.#finishedSegments.length > 0) await this.#parts.folder.syncNames()
    return this.#finishedSegments
  }

  /** Deletes the files that were not passed to a commit. Never throws. */
  async abort(): Promise<void> {
    const file = this.#builder?.file
    this.#builder = undefined
    await this.#parts.folder.discard(this.#names.splice(0), file)
  }

  #pendingRangeOf({ queueId, topic }: TopicQueue): PendingRange | undefined {
    return this.#topics.get(topic)?.get(queueId)
  }

  #beginRange({ queueId, topic }: TopicQueue, from: number, note: string): PendingRange {
    const stream: PendingRange = {
      topic,
      queueId,
      note,
      from,
      end: from,
      hasRecords: false,
      places: [],
      run: undefined,
    }
    this.#topics.set(topic, (this.#topics.get(topic) ?? new Map<number, PendingRange>()).set(queueId, stream))
    this.#pendingRanges.push(stream)
    return stream
  }

  #growBuffer(bytes: number): void {
    const { blockBytes, bufferBytes } = this.#options
    const grown = Buffer.allocUnsafe(Math.max(bytes, Math.min(4 * bytes, bufferBytes + blockBytes)))
    this.#buffer.copy(grown, 0, 0, this.#bufferedBytes)
    this.#buffer = grown
  }

  async #writeBlocks(stream: PendingRange, fileBytes: number): Promise<void> {
    const { folder, slices } = this.#parts
    for (const { bytes, end, first } of blocksOf(stream.places, this.#options.blockBytes)) {
      folder.throwIfClosed()
      const open = this.#builder
      if (open && (open.areTablesFull || open.bytes + bytes > fileBytes)) await this.#finishFile()
      const [builder, run] = [this.#openSegmentFile(), this.#runOf(stream)]
      builder.addBlock(run, fillBlock(builder.reserve(bytes), this.#buffer, stream.places.slice(first, end)))
      stream.from = run.end
      if (builder.isWriteDue) await builder.write()
      else if (slices.isDue(STEPS_PER_CLOCK_READ)) await slices.pause()
    }
    stream.places = []
  }

  #runOf(stream: PendingRange): GrowingRun {
    stream.run ??= this.#openSegmentFile().addRun(stream, stream.note)
    return stream.run
  }

  #openSegmentFile(): SegmentBuilder {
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
    const segment = new SegmentFromDirectory(directory, sealed.length, this.#parts.isDeleted)
    segment.writtenCrc = builder.crc
    this.#finishedSegments.push(segment)
    for (const stream of this.#pendingRanges) stream.run = undefined
  }
}

/** Divides records, given as pairs of position and size, into blocks of at most `bytesMax`. */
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

/** Copies the records at these pairs of position and size into a block. Adjacent records take one copy. */
function fillBlock(block: Buffer, buffer: Buffer, places: readonly number[]): Buffer {
  for (let index = 0, at = 0; index < places.length; ) {
    const from = places[index] as number
    let end = from
    for (; index < places.length && places[index] === end; index += 2) end += places[index + 1] as number
    at += buffer.copy(block, at, from, end)
  }
  return block
}

function outOfOrderError({ queueId, topic }: TopicQueue, offset: number): MqError {
  return new MqError('internal', `offset ${offset} of ${topic}/${queueId} is before the end of its run`)
}
