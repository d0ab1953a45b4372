import { MqError } from '../../base/errors.ts'
import { firstIndexAsync } from '../../base/first-index.ts'
import type { Logger } from '../../base/host.ts'
import { recordsIn } from '../../protocol/message/record-scan.ts'
import { RETAINED_TOPIC } from '../../protocol/model/names.ts'
import type { ConsumeQueue } from '../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { MessageReader, ReadRequest } from '../../store/read/message-reader.ts'
import { shuttingDown } from '../shutting-down.ts'
import {
  type BlockHead,
  decodePiece,
  type Part,
  type Piece,
  type Reach,
  RetainedQueue,
} from './retained-format.ts'

/** Limits of one read of a queue. */
const READ_COUNT_MAX = 512
const READ_BYTES_MAX = 128 * 1024

export interface Block extends BlockHead {
  readonly records: Buffer
  /** Where the next block begins. */
  readonly nextPiece: number
  readonly pieceCount: number
}

/** Reads the blocks of parts, and the records of queues. The store counts and logs damaged ones, which are skipped. */
export class BlockReader {
  readonly #store: MessageStore
  readonly #log: Logger
  #reader: MessageReader | undefined

  constructor(parts: { store: MessageStore; log: Logger }) {
    this.#store = parts.store
    this.#log = parts.log
  }

  /**
   * Returns the first records from an offset on, and the offset of the next read.
   * @throws MqError notFound if their file was deleted; the disk's error
   */
  async records(
    queue: ConsumeQueue,
    queueOffset: number,
    queueEnd: number,
  ): Promise<{ records: Buffer; next: number }> {
    this.#reader ??= this.#store.makeReader(READ_COUNT_MAX, true)
    const reader = this.#reader
    const request: ReadRequest = {
      queueOffset,
      countMax: READ_COUNT_MAX,
      bytesMax: READ_BYTES_MAX,
      filter: undefined,
    }
    for (;;) {
      if (!this.#store.isOpen) throw shuttingDown()
      if (reader.read(queue, request, queueEnd) !== 'loading') break
      await reader.load()
    }
    if (reader.status !== 'FOUND' && reader.status !== 'NO_MATCHED_MESSAGE')
      throw new MqError('notFound', `the log has no offset ${queueOffset} of ${queue.topic}/${queue.queueId}`)
    const records = Buffer.allocUnsafe(reader.slices.bytes)
    reader.slices.copyTo(records, 0)
    reader.slices.clear()
    return { records, next: reader.nextBeginOffset }
  }

  /**
   * Returns the first whole block of a part that begins at or after a piece.
   * @throws the disk's error
   */
  async next(part: Part, fromPiece: number): Promise<Block | undefined> {
    let pieces: Buffer[] = []
    for (let at = fromPiece; at < part.endPiece; at++) {
      const piece = await this.#piece(part, at)
      if (piece?.piece === 0) pieces = []
      if (piece?.piece !== pieces.length) continue
      if (pieces.push(piece.bytes) < piece.pieceCount) continue
      return {
        ...piece,
        records: pieces.length === 1 ? piece.bytes : Buffer.concat(pieces),
        nextPiece: at + 1,
      }
    }
    return undefined
  }

  /**
   * Returns the first block of a part that fulfils a condition, which all later ones fulfil too.
   * @throws the disk's error
   */
  async find(part: Part, fulfils: (reach: Reach) => boolean): Promise<Block | undefined> {
    const first = await firstIndexAsync(part.firstPiece, part.endPiece, async (from) => {
      for (let at = from; at < part.endPiece; at++) {
        const piece = await this.#piece(part, at)
        if (piece) return fulfils(piece)
      }
      return true
    })
    return this.next(part, first)
  }

  /**
   * Looks for damaged blocks between an offset and the next whole block, which `find` passes in silence.
   * @returns the offset after them, or the given one; undefined if the part has nothing more
   * @throws the disk's error
   */
  async afterDamage(part: Part, from: number): Promise<number | undefined> {
    const block = await this.find(part, ({ end }) => end > from)
    const beforeAt = (block ? block.nextPiece - block.pieceCount : part.endPiece) - 1
    const before = beforeAt < part.firstPiece ? { end: from } : await this.#piece(part, beforeAt)
    if (before && before.end <= from) return block && from
    const [first] = block ? recordsIn(block.records) : []
    return Math.max(first?.queueOffset ?? part.end, from)
  }

  async #piece({ queueId, topic }: Part, at: number): Promise<Piece | undefined> {
    const blocks = this.#store.queues.queue(this.#store.topic(RETAINED_TOPIC), RetainedQueue.BLOCKS)
    if (at >= blocks.localStart && at < blocks.maxOffset)
      for (const record of recordsIn((await this.records(blocks, at, at + 1)).records))
        return decodePiece(record)
    this.#log.error(
      { topic, queueId },
      'skipped retained records that are damaged, or whose log file is gone',
    )
    return undefined
  }
}
