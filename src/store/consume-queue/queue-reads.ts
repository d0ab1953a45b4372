import { errnoOf } from '../../base/errors.ts'
import type { Block, BlockCache } from '../files/block-cache.ts'
import { GROUP_ENTRIES, groupEnd, groupStart } from '../files/entry-checksums.ts'
import type { QuickReads } from '../files/quick-reads.ts'
import type { ConsumeQueue, QueueLog } from './consume-queue.ts'
import { CQ_ENTRY_BYTES, entryAt } from './queue-entry.ts'

/** Entries of a queue read at once from its files. */
const BLOCK_ENTRIES = 4 * GROUP_ENTRIES

/** First cache key of queue blocks. Smaller keys belong to blocks of the log. */
const QUEUE_KEY_BASE = 2 ** 32

export interface QueueReadParts {
  readonly log: QueueLog
  readonly cache: BlockCache
  readonly quick: QuickReads
}

/** Finds the entries of queues in memory, and loads blocks of older ones into the cache. */
export class QueueReads {
  /** Results of `find`. */
  foundBuffer: Buffer = Buffer.alloc(0)
  foundAt = 0
  foundCount = 0
  #foundBlock: Block | undefined
  readonly #log: QueueLog
  readonly #cache: BlockCache
  readonly #quick: QuickReads
  readonly #onLost: (queue: ConsumeQueue) => void

  /** @param onLost called when the files of a queue lack entries that were written, but not synced */
  constructor(parts: QueueReadParts, onLost: (queue: ConsumeQueue) => void) {
    this.#log = parts.log
    this.#cache = parts.cache
    this.#quick = parts.quick
    this.#onLost = onLost
  }

  /**
   * Reads entries from `queueOffset` on into the cache.
   * @throws the disk's error
   */
  async load(queue: ConsumeQueue, queueOffset: number): Promise<void> {
    const { key, start, bytes, flushedEnd } = this.#blockOf(queue, queueOffset)
    try {
      const block = await this.#cache.load(key, bytes, async (target) => {
        return Math.min(await queue.files.read(target, start), flushedEnd - start)
      })
      const at = queueOffset * CQ_ENTRY_BYTES - start
      const isLost = at + CQ_ENTRY_BYTES <= block.bytes && entryAt(block.buffer, at).bytes === 0
      // the disk has lost data without reporting an error yet
      if (isLost && queueOffset >= queue.syncedOffset) this.#onLost(queue)
    } catch (error) {
      // the file has expired, or the queue was deleted, in the meantime: the next read reports that
      const isGone = queue.isDeleted || queueOffset < queue.logStart
      if (errnoOf(error) !== 'ENOENT' || !isGone) throw error
    }
  }

  /**
   * Like `find`, but reads the entry synchronously if that is fast: when the record of the entry
   * before is near the end of the log.
   */
  findQuickly(queue: ConsumeQueue, queueOffset: number): boolean {
    if (queueOffset === 0 || !this.find(queue, queueOffset - 1)) return false
    const { physicalOffset } = entryAt(this.foundBuffer, this.foundAt)
    if (!this.#quick.allows(this.#log.confirmedEnd - physicalOffset)) return false
    const { key, start, bytes, flushedEnd } = this.#blockOf(queue, queueOffset)
    try {
      this.#cache.loadSync(key, bytes, (target) =>
        this.#quick.run(() => Math.min(queue.files.readSync(target, start), flushedEnd - start)),
      )
    } catch {
      // `load` meets the same error and reports it
      return false
    }
    return this.find(queue, queueOffset)
  }

  /**
   * Finds an entry in memory. Sets `foundBuffer` and `foundAt` to its position, and `foundCount` to
   * the number of consecutive entries there, including this one.
   * @returns false if the entry must be loaded first
   */
  find(queue: ConsumeQueue, queueOffset: number): boolean {
    const { tail } = queue
    if (queueOffset >= tail.from) {
      this.foundBuffer = tail.buffer
      this.foundAt = tail.byteOf(queueOffset)
      const toRingEnd = (tail.buffer.length - this.foundAt) / CQ_ENTRY_BYTES
      this.foundCount = Math.min(toRingEnd, queue.maxOffset - queueOffset)
      return true
    }
    const first = blockStart(queue, queueOffset)
    const cached = this.#cache.find(this.#keyOf(queue, first))
    const at = (queueOffset - first) * CQ_ENTRY_BYTES
    if (!cached || cached.bytes < at + CQ_ENTRY_BYTES) return false
    this.#foundBlock = cached
    this.foundBuffer = cached.buffer
    this.foundAt = at
    this.foundCount = Math.floor((cached.bytes - at) / CQ_ENTRY_BYTES)
    return true
  }

  /**
   * Whether the entries just found at this offset are known to be right. If not, their tags codes must be taken from
   * their records. May lower `foundCount`.
   */
  verifyFound(queue: ConsumeQueue, queueOffset: number): boolean {
    const block = this.#foundBlock
    if (queueOffset >= queue.tail.from || !block) return queueOffset >= queue.trustedFrom
    const fileEntries = queue.files.fileBytes / CQ_ENTRY_BYTES
    this.foundCount = Math.min(this.foundCount, groupEnd(queueOffset, fileEntries) - queueOffset)
    const first = groupStart(queueOffset, fileEntries)
    const at = this.foundAt - (queueOffset - first) * CQ_ENTRY_BYTES
    const bit = 1 << (at / CQ_ENTRY_BYTES / GROUP_ENTRIES)
    if ((block.checked & bit) !== 0) return true
    const entries = block.buffer.subarray(at, this.foundAt + this.foundCount * CQ_ENTRY_BYTES)
    if (!this.#log.entryChecksums.has({ entries, first, offsetAt: 0 })) return false
    block.checked |= bit
    return true
  }

  /** Tags code of the entry `index` places after the one found last. */
  foundTagsCode(index: number): number {
    return entryAt(this.foundBuffer, this.foundAt + index * CQ_ENTRY_BYTES).tagsCode
  }

  /** Drops the cached block of an entry, so that the next read loads it from disk again. */
  forgetRead(queue: ConsumeQueue, queueOffset: number): void {
    this.#cache.drop(this.#keyOf(queue, blockStart(queue, queueOffset)))
  }

  /** Drops the cached blocks with entries that no datasync has confirmed. */
  forgetUnsynced(queue: ConsumeQueue): void {
    const fileEntries = queue.files.fileBytes / CQ_ENTRY_BYTES
    for (let at = blockStart(queue, queue.syncedOffset); at < queue.tail.from; ) {
      this.#cache.drop(this.#keyOf(queue, at))
      at += Math.min(BLOCK_ENTRIES, fileEntries - (at % fileEntries))
    }
  }

  /**
   * Position of the block of an entry, in the cache and in the queue's files. Entries after
   * `flushedEnd` are in memory.
   */
  #blockOf(
    queue: ConsumeQueue,
    queueOffset: number,
  ): { key: number; start: number; bytes: number; flushedEnd: number } {
    const first = blockStart(queue, queueOffset)
    const start = first * CQ_ENTRY_BYTES
    const toFileEnd = queue.files.startOf(start) + queue.files.fileBytes - start
    const bytes = Math.min(BLOCK_ENTRIES * CQ_ENTRY_BYTES, toFileEnd)
    return { key: this.#keyOf(queue, first), start, bytes, flushedEnd: queue.tail.from * CQ_ENTRY_BYTES }
  }

  #keyOf(queue: ConsumeQueue, blockStart: number): number {
    return (queue.id + 1) * QUEUE_KEY_BASE + blockStart
  }
}

/** First entry of the block that contains an entry. Each file begins with a new block. */
function blockStart(queue: ConsumeQueue, queueOffset: number): number {
  const fileEntries = queue.files.fileBytes / CQ_ENTRY_BYTES
  const within = queueOffset % fileEntries
  return queueOffset - (within % BLOCK_ENTRIES)
}
