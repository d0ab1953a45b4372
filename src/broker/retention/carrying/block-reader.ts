import { firstIndexAsync } from '../../../base/first-index.ts'
import type { Logger } from '../../../base/host.ts'
import { recordsIn } from '../../../protocol/message/record-scan.ts'
import { RETAINED_TOPIC } from '../../../protocol/model/names.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import { QueueReads } from '../compaction/queue-reads.ts'
import {
  type BlockEnd,
  type BlockHead,
  type BlockPiece,
  type CarriedPart,
  decodePiece,
  RetainedQueue,
} from './retained-format.ts'

export interface Block extends BlockHead {
  readonly records: Buffer
  /** The offset of the next block's first piece in the block queue. */
  readonly nextPiece: number
  readonly pieceCount: number
}

/** Reads the blocks of carried records. Damaged blocks are skipped; the store counts and logs them. */
export class BlockReader {
  readonly reads: QueueReads
  readonly #store: MessageStore
  readonly #log: Logger

  /** @param options whether reads wait for repairs; see `QueueReads` */
  constructor(parts: { store: MessageStore; log: Logger }, options = { awaitsRepairs: true }) {
    this.reads = new QueueReads(parts.store, options)
    this.#store = parts.store
    this.#log = parts.log
  }

  /**
   * Returns the first complete block of a carried part that begins at or after a piece offset.
   * @throws the disk's error
   */
  async next(part: CarriedPart, fromPiece: number): Promise<Block | undefined> {
    let pieces: Buffer[] = []
    for (let at = fromPiece; at < part.endPiece; at++) {
      const piece = await this.#readPiece(part, at)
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
   * Binary search for a carried part's first block that fulfils a condition. All later blocks must fulfil it too.
   * @throws the disk's error
   */
  async find(part: CarriedPart, fulfils: (reach: BlockEnd) => boolean): Promise<Block | undefined> {
    const first = await firstIndexAsync(part.firstPiece, part.endPiece, async (from) => {
      for (let at = from; at < part.endPiece; at++) {
        const piece = await this.#readPiece(part, at)
        if (piece) return fulfils(piece)
      }
      return true
    })
    return this.next(part, first)
  }

  /**
   * Looks for damaged blocks between an offset and the next complete block, which `find` skips silently.
   * @returns the offset after them, or the given one if there are none; undefined if the part has no more records
   * @throws the disk's error
   */
  async afterDamage(part: CarriedPart, from: number): Promise<number | undefined> {
    const block = await this.find(part, ({ end }) => end > from)
    const beforeAt = (block ? block.nextPiece - block.pieceCount : part.endPiece) - 1
    const before = beforeAt < part.firstPiece ? { end: from } : await this.#readPiece(part, beforeAt)
    if (before && before.end <= from) return block && from
    const [first] = block ? recordsIn(block.records) : []
    return Math.max(first?.queueOffset ?? part.end, from)
  }

  async #readPiece({ queueId, topic }: CarriedPart, at: number): Promise<BlockPiece | undefined> {
    const blocks = this.#store.queues.queue(this.#store.topic(RETAINED_TOPIC), RetainedQueue.BLOCKS)
    if (at >= blocks.localStart && at < blocks.maxOffset)
      for (const record of recordsIn((await this.reads.first(blocks, { from: at, end: at + 1 })).records))
        return decodePiece(record)
    this.#log.error(
      { topic, queueId },
      'skipped retained records that are damaged, or whose log file is gone',
    )
    return undefined
  }
}
