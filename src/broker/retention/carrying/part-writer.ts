import { isBusy, MqError } from '../../../base/errors.ts'
import { PropertyName } from '../../../protocol/message/message-properties.ts'
import type { RecordScan } from '../../../protocol/message/record-scan.ts'
import { RETAINED_TOPIC } from '../../../protocol/model/names.ts'
import { MessageDraft } from '../../../store/append/message-draft.ts'
import type { AppendOutcome, AppendWaiter } from '../../../store/append/pending-appends.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import { encodePiece, encodeSeal, RetainedQueue, type Seal } from './retained-format.ts'

/** A block ends when it has this size. A fetch reads whole blocks. */
const BLOCK_BYTES = 64 * 1024

/** Maximum size of a piece, and its maximum share of a log file, whose end it could leave unused. */
const PIECE_BYTES_MAX = 1024 * 1024
const PIECES_PER_FILE = 8

/** The writer waits when so much is not confirmed, so that producers are not told that the broker is busy. */
const UNCONFIRMED_BYTES_MAX = 1024 * 1024

/** What a writer needs of its job. */
export interface WriterParts {
  readonly store: MessageStore
  readonly storeHost: Buffer
  /**
   * Waits for a condition that the end of a turn, the disk or other brokers fulfil.
   * @throws MqError if the job must end
   */
  until(isDone: () => boolean): Promise<void>
  /** Lets `until` check its condition. */
  wake(): void
}

/** Appends the blocks of one part, and then its seal. Only one writer may be active. */
export class PartWriter implements AppendWaiter {
  /** Size of the pieces in the log. */
  logBytes = 0
  readonly #parts: WriterParts
  readonly #queue: ConsumeQueue
  readonly #blocks: ConsumeQueue
  readonly #draft = new MessageDraft()
  readonly #pieceBytes: number
  readonly #firstPiece: number
  readonly #reach = { end: 0, storedMs: 0 }
  #logAt: number | undefined
  #records: Buffer[] = []
  #blockBytes = 0
  #count = 0
  #unconfirmedBytes = 0
  #hasFailed = false

  /** @param queue whose records it gets */
  constructor(parts: WriterParts, queue: ConsumeQueue) {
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
    // a query for such a message by its id requires the permission for that topic
    draft.properties = Buffer.from(`${PropertyName.REAL_TOPIC}\u0001${queue.topic}\u0002`)
    draft.propertiesEnd = draft.properties.length
  }

  /** Whether `flush` is due before a record of this size. */
  isFullFor(bytes: number): boolean {
    return this.#blockBytes > 0 && this.#blockBytes + bytes > Math.min(BLOCK_BYTES, this.#pieceBytes)
  }

  /** @param bytes what is stored of the record. Copied, so that it does not keep all of a read in memory */
  add(record: RecordScan, bytes: Buffer): void {
    this.#records.push(Buffer.from(bytes))
    this.#blockBytes += bytes.length
    this.#reach.end = record.queueOffset + 1
    this.#reach.storedMs = record.storeTimestampMs
  }

  /** @throws MqError if the store refuses the block, or the job must end */
  async flush(): Promise<void> {
    const block = Buffer.concat(this.#records)
    const head = { ...this.#reach, firstIndex: this.#count }
    const pieceCount = Math.ceil(block.length / this.#pieceBytes)
    this.#count += this.#records.length
    this.#records = []
    this.#blockBytes = 0
    for (let piece = 0; piece < pieceCount; piece++) {
      const bytes = block.subarray(piece * this.#pieceBytes, (piece + 1) * this.#pieceBytes)
      await this.#append(this.#blocks, encodePiece({ ...head, piece, pieceCount, bytes }))
      this.logBytes += this.#draft.bytes
      await this.#confirmed(UNCONFIRMED_BYTES_MAX)
    }
  }

  /**
   * Resolves when readers get the part.
   * @throws as `flush`
   */
  async seal(given: Pick<Seal, 'from' | 'end' | 'aloneEnd' | 'aloneSinceMs'>): Promise<void> {
    const { store, until } = this.#parts
    await this.flush()
    await this.#confirmed(0)
    const { queueId, topic } = this.#queue
    const seals = store.queues.queue(store.topic(RETAINED_TOPIC), RetainedQueue.SEALS)
    const pieces = { firstPiece: this.#firstPiece, endPiece: this.#blocks.nextOffset }
    const place = { logAt: this.#logAt ?? store.log.end, logBytes: this.logBytes }
    const seal = { topic, queueId, ...this.#reach, ...given, ...pieces, ...place, count: this.#count }
    await this.#append(seals, encodeSeal(seal))
    await this.#confirmed(0)
    // after a timeout of the disk or of a slave, a message is answered before it is in its queue
    await until(() => seals.maxOffset === seals.nextOffset)
  }

  appended(outcome: AppendOutcome, bytes: number): void {
    if (outcome === 'notWritable') this.#hasFailed = true
    this.#unconfirmedBytes -= bytes
    this.#parts.wake()
  }

  async #confirmed(bytesMax: number): Promise<void> {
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
    // a seal after the deletion would count for the next topic of this name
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
