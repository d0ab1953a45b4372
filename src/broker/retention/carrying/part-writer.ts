import { isBusy, MqError } from '../../../base/errors.ts'
import { PropertyName } from '../../../protocol/message/message-properties.ts'
import type { RecordScan } from '../../../protocol/message/record-scan.ts'
import { RETAINED_TOPIC } from '../../../protocol/model/names.ts'
import { MessageDraft } from '../../../store/append/message-draft.ts'
import type { AppendOutcome, AppendWaiter } from '../../../store/append/pending-appends.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import { encodePiece, encodeSeal, type PartSeal, RetainedQueue } from './retained-format.ts'

/** Target size of a block of carried records. A fetch reads whole blocks. */
const BLOCK_BYTES = 64 * 1024

/** Most bytes per log record of a carried block. Also capped at a fraction of a log file, to waste little space. */
const PIECE_BYTES_MAX = 1024 * 1024
const PIECES_PER_FILE = 8

/** The writer pauses at this many unconfirmed bytes, so that producers do not get busy errors. */
const UNCONFIRMED_BYTES_MAX = 1024 * 1024

/** What a `PartWriter` needs from its carry job. */
export interface PartWriterParts {
  readonly store: MessageStore
  readonly storeHost: Buffer
  /**
   * Waits until `isDone` returns true, which can depend on the end of a turn, the disk or other brokers.
   * @throws MqError if the job must end
   */
  until(isDone: () => boolean): Promise<void>
  /** Makes a waiting `until` call check its condition again. */
  wake(): void
}

/** Appends the blocks of one carried part, then the seal record that commits it. Only one writer may be active. */
export class PartWriter implements AppendWaiter {
  /** Size of the part's pieces in the log so far. */
  logBytes = 0
  readonly #parts: PartWriterParts
  readonly #queue: ConsumeQueue
  readonly #blocks: ConsumeQueue
  readonly #draft = new MessageDraft()
  readonly #pieceBytes: number
  readonly #firstPiece: number
  readonly #lastRecordEnd = { end: 0, storedMs: 0 }
  #logAt: number | undefined
  #records: Buffer[] = []
  #blockBytes = 0
  #count = 0
  #unconfirmedBytes = 0
  #hasFailed = false

  /** @param queue the queue whose records are carried */
  constructor(parts: PartWriterParts, queue: ConsumeQueue) {
    const { store, storeHost } = parts
    const topic = store.topic(RETAINED_TOPIC)
    this.#parts = parts
    this.#queue = queue
    this.#blocks = store.queues.queue(topic, RetainedQueue.BLOCKS)
    this.#firstPiece = this.#blocks.nextOffset
    this.#pieceBytes = Math.min(PIECE_BYTES_MAX, Math.floor(store.log.files.fileBytes / PIECES_PER_FILE))
    const draft = this.#draft
    draft.topic = topic.topicBytes
    draft.bornHost = storeHost
    draft.storeHost = storeHost
    // Name the real topic, so that a query for this message by id requires the permission for that topic.
    draft.properties = Buffer.from(`${PropertyName.REAL_TOPIC}\u0001${queue.topic}\u0002`)
    draft.propertiesEnd = draft.properties.length
  }

  /** Whether the block must be flushed before a record of this size is added. */
  isFullFor(bytes: number): boolean {
    return this.#blockBytes > 0 && this.#blockBytes + bytes > Math.min(BLOCK_BYTES, this.#pieceBytes)
  }

  /** @param bytes the record as it is to be stored. It is copied, so that the whole read buffer is not retained */
  add(record: RecordScan, bytes: Buffer): void {
    this.#records.push(Buffer.from(bytes))
    this.#blockBytes += bytes.length
    this.#lastRecordEnd.end = record.queueOffset + 1
    this.#lastRecordEnd.storedMs = record.storeTimestampMs
  }

  /** @throws MqError if the store refuses the block, or the job must end */
  async flush(): Promise<void> {
    const block = Buffer.concat(this.#records)
    const head = { ...this.#lastRecordEnd, firstIndex: this.#count }
    const pieceCount = Math.ceil(block.length / this.#pieceBytes)
    this.#count += this.#records.length
    this.#records = []
    this.#blockBytes = 0
    for (let piece = 0; piece < pieceCount; piece++) {
      const bytes = block.subarray(piece * this.#pieceBytes, (piece + 1) * this.#pieceBytes)
      await this.#append(this.#blocks, encodePiece({ ...head, piece, pieceCount, bytes }))
      this.logBytes += this.#draft.bytes
      await this.#awaitConfirmation(UNCONFIRMED_BYTES_MAX)
    }
  }

  /**
   * Appends the seal record that commits the part. Resolves when readers can see the part.
   * @throws as `flush`
   */
  async seal(given: Pick<PartSeal, 'from' | 'end' | 'aloneEnd' | 'aloneSinceMs'>): Promise<void> {
    const { store, until } = this.#parts
    await this.flush()
    await this.#awaitConfirmation(0)
    const { queueId, topic } = this.#queue
    const seals = store.queues.queue(store.topic(RETAINED_TOPIC), RetainedQueue.SEALS)
    const pieces = { firstPiece: this.#firstPiece, endPiece: this.#blocks.nextOffset }
    const place = { logAt: this.#logAt ?? store.log.end, logBytes: this.logBytes }
    const seal = { topic, queueId, ...this.#lastRecordEnd, ...given, ...pieces, ...place, count: this.#count }
    await this.#append(seals, encodeSeal(seal))
    await this.#awaitConfirmation(0)
    // After a flush or slave timeout, the append returns before the record is in its queue, so wait for that too.
    await until(() => seals.maxOffset === seals.nextOffset)
  }

  appended(outcome: AppendOutcome, bytes: number): void {
    if (outcome === 'notWritable') this.#hasFailed = true
    this.#unconfirmedBytes -= bytes
    this.#parts.wake()
  }

  async #awaitConfirmation(bytesMax: number): Promise<void> {
    await this.#parts.until(() => this.#unconfirmedBytes <= bytesMax)
    if (this.#hasFailed) throw new MqError('notWritable', 'writing the log has failed')
  }

  async #append(target: ConsumeQueue, body: Buffer): Promise<void> {
    const draft = this.#draft
    draft.queue = target
    draft.body = body
    draft.bodyEnd = body.length
    await this.#parts.until(() => this.#tryAppend(body.length))
  }

  /** @returns false while the store is busy */
  #tryAppend(bytes: number): boolean {
    const { store } = this.#parts
    // Stop if the topic was deleted: a later seal record would apply to the next topic of this name.
    if (this.#queue.isDeleted) throw new MqError('topicNotExist', `topic ${this.#queue.topic} was deleted`)
    this.#draft.bornTimestampMs = store.time.nowMs()
    try {
      const logAt = store.append(this.#draft, this, bytes, 'reclaiming')
      this.#logAt ??= logAt
    } catch (error) {
      if (isBusy(error)) return false
      throw error
    }
    this.#unconfirmedBytes += bytes
    return true
  }
}
