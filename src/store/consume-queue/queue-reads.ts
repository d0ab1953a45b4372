import { errnoOf } from '../../base/errors.ts'
import { firstIndex } from '../../base/first-index.ts'
import { int32At } from '../../protocol/bytes/big-endian.ts'
import { viewOf } from '../../protocol/bytes/byte-view.ts'
import type { Block, BlockCache } from '../files/block-cache.ts'
import { GROUP_ENTRIES, groupEnd, groupStart } from '../files/entry-checksums.ts'
import type { QuickReads } from '../files/quick-reads.ts'
import type { ConsumeQueue, QueueLog } from './consume-queue.ts'
import { isNumbered, plainCount } from './entry-slots.ts'
import {
  CQ_ENTRY_BYTES,
  covers,
  endOf,
  entryAt,
  lostEntry,
  putEntry,
  type QueueEntry,
} from './queue-entry.ts'

/** Entries of a queue read at once from its files. */
const BLOCK_ENTRIES = 4 * GROUP_ENTRIES

/** First cache key of queue blocks. Smaller keys belong to blocks of the log. */
const QUEUE_KEY_BASE = 2 ** 32

export interface QueueReadParts {
  readonly log: QueueLog
  readonly cache: BlockCache
  readonly quick: QuickReads
}

/** Consecutive slots of a cached block whose entries cover the queue offsets from `from` to `end`. */
interface Stretch {
  readonly key: number
  readonly from: number
  readonly end: number
  /** Log offset of the first record. */
  readonly physicalOffset: number
  readonly firstSlot: number
  readonly endSlot: number
  /** The slot that a sequential reader needs next. */
  nextSlot: number
}

type FoundEntries = Pick<QueueReads, 'foundAt' | 'foundBuffer' | 'foundCount'>

/** Per queue. Readers at more places search more often. */
const STRETCHES_MAX = 64

const NO_STRETCHES: readonly Stretch[] = []

/** Finds the entries of queues in memory, and loads blocks of older ones into the cache. */
export class QueueReads {
  /** Results of `find`. */
  foundBuffer: Buffer = Buffer.alloc(0)
  foundAt = 0
  foundCount = 0
  /** The found entry, if it is a batch or follows one. `foundCount` is then 1. */
  foundSpan: QueueEntry | undefined
  readonly #span = Buffer.alloc(CQ_ENTRY_BYTES)
  readonly #spanView = viewOf(this.#span)
  readonly #spans: FoundEntries = { foundBuffer: this.#span, foundAt: 0, foundCount: 0 }
  readonly #stretches = new WeakMap<ConsumeQueue, readonly Stretch[]>()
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

  /** The found entry and those after it in memory, of which only the positions and sizes may be used. */
  get following(): FoundEntries {
    return this.foundSpan ? this.#spans : this
  }

  /**
   * Reads entries from `queueOffset` on into the cache.
   * @throws the disk's error
   */
  async load(queue: ConsumeQueue, queueOffset: number): Promise<void> {
    const { entries, files } = queue
    const read = async (position: number): Promise<Buffer> => {
      const content = Buffer.alloc(CQ_ENTRY_BYTES)
      await files.read(content, position)
      return content
    }
    try {
      if (!entries.hasNumbered && (await this.#loadBlock(queue, queueOffset, queueOffset))) return
      const { found, slot } = await entries.search(queueOffset, read, this.#slotNear(queue, queueOffset))
      if (found) await this.#loadBlock(queue, slot, queueOffset)
      // the disk has lost data without reporting an error yet
      else if (queueOffset >= queue.syncedOffset) this.#onLost(queue)
      else await this.#loadBlock(queue, entries.slotOf(queueOffset), queueOffset)
    } catch (error) {
      // the file has expired, or the queue was deleted, in the meantime: the next read reports that
      const isGone = queue.isDeleted || queueOffset < queue.logStart
      if (errnoOf(error) !== 'ENOENT' || !isGone) throw error
    }
  }

  /**
   * Like `find`, but reads the entry synchronously if that is fast: when the record of an earlier
   * entry is near the end of the log.
   */
  findQuickly(queue: ConsumeQueue, queueOffset: number): boolean {
    const hasPrevious = queueOffset > 0 && this.find(queue, queueOffset - 1)
    const earlier = hasPrevious
      ? entryAt(this.foundBuffer, this.foundAt)
      : this.#stretchAt(queue, queueOffset)
    if (!earlier || !this.#quick.allows(this.#log.confirmedEnd - earlier.physicalOffset)) return false
    const { entries, files } = queue
    try {
      this.#quick.run(() => {
        const near = this.#slotNear(queue, queueOffset)
        const slot = entries.hasNumbered ? entries.searchSync(queueOffset, near).slot : queueOffset
        const { key, start, bytes, flushedEnd } = this.#blockOf(queue, slot)
        const block = this.#cache.loadSync(key, bytes, (target) =>
          Math.min(files.readSync(target, start), flushedEnd - start),
        )
        entries.hasNumbered ||= hasNumbered(block.buffer, block.bytes)
        this.#noteBlock(queue, block, slot, queue.tail.from)
        return block.bytes
      })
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
    const { entries, tail } = queue
    this.foundSpan = undefined
    if (queueOffset >= tail.from) {
      this.foundBuffer = tail.buffer
      this.foundAt = tail.byteOf(queueOffset)
      const toRingEnd = (tail.buffer.length - this.foundAt) / CQ_ENTRY_BYTES
      this.foundCount = Math.min(toRingEnd, tail.countFrom(queueOffset))
      return (
        !tail.hasBatches || this.#setSpan(tail.entry(queueOffset), tail.buffer, this.foundAt, this.foundCount)
      )
    }
    if (entries.hasNumbered && this.#findInStretches(queue, queueOffset)) return true
    const first = blockStart(queue, queueOffset)
    const cached = this.#cache.find(this.#keyOf(queue, first))
    const at = (queueOffset - first) * CQ_ENTRY_BYTES
    if (!cached || cached.bytes < at + CQ_ENTRY_BYTES) return false
    if (isNumbered(cached.buffer, at) || int32At(cached.buffer, at + 8) <= 0) {
      const entry = entries.decode(cached.buffer, at, queueOffset)
      if (entry.bytes > 0 && covers(entry, queueOffset)) return this.#setSpan(entry)
      return entries.isSpread(queueOffset) && this.#setSpan(lostEntry(queueOffset))
    }
    this.#foundBlock = cached
    this.foundBuffer = cached.buffer
    this.foundAt = at
    this.foundCount = entries.hasNumbered
      ? plainCount(cached.buffer, at, cached.bytes)
      : Math.floor((cached.bytes - at) / CQ_ENTRY_BYTES)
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

  /** Drops the cached entries between two offsets, so that the next read loads them from disk again. */
  forgetRead(queue: ConsumeQueue, from: number, end = from + 1): void {
    const { fileSlots } = queue.entries
    this.#stretches.delete(queue)
    for (
      let at = blockStart(queue, from);
      at < end;
      at += Math.min(BLOCK_ENTRIES, fileSlots - (at % fileSlots))
    )
      this.#cache.drop(this.#keyOf(queue, at))
  }

  /** Drops the cached blocks with entries that no datasync has confirmed. */
  forgetUnsynced(queue: ConsumeQueue): void {
    this.forgetRead(queue, queue.syncedOffset, queue.tail.from)
  }

  /** @returns whether that slot has the entry of the offset */
  async #loadBlock(queue: ConsumeQueue, slot: number, queueOffset: number): Promise<boolean> {
    const { key, start, bytes, flushedEnd } = this.#blockOf(queue, slot)
    const block = await this.#cache.load(key, bytes, async (target) => {
      const read = Math.min(await queue.files.read(target, start), flushedEnd - start)
      // before a reader can find the block
      queue.entries.hasNumbered ||= hasNumbered(target, read)
      return read
    })
    this.#noteBlock(queue, block, slot, flushedEnd / CQ_ENTRY_BYTES)
    const entry = entryIn(queue, block, slot)
    return entry !== undefined && covers(entry, queueOffset)
  }

  /** Notes which offsets before `endMax` a loaded block has from a slot on, unless that slot has a plain entry. */
  #noteBlock(queue: ConsumeQueue, block: Block, firstSlot: number, endMax: number): void {
    const start = blockStart(queue, firstSlot)
    const first = entryIn(queue, block, firstSlot)
    if (!first || !isNumbered(block.buffer, (firstSlot - start) * CQ_ENTRY_BYTES)) return
    const from = first.queueOffset
    let [end, endSlot] = [from, firstSlot]
    for (; end < endMax && blockStart(queue, endSlot) === start; endSlot++) {
      const entry = entryIn(queue, block, endSlot)
      if (entry?.queueOffset !== end) break
      end = endOf(entry)
    }
    const others = (this.#stretches.get(queue) ?? NO_STRETCHES).filter(
      (other) => this.#cache.has(other.key) && (other.from < from || other.end > end),
    )
    const key = this.#keyOf(queue, start)
    const added = {
      key,
      from,
      end,
      physicalOffset: first.physicalOffset,
      firstSlot,
      endSlot,
      nextSlot: firstSlot,
    }
    this.#stretches.set(queue, [added, ...others.slice(0, STRETCHES_MAX - 1)])
  }

  #findInStretches(queue: ConsumeQueue, queueOffset: number): boolean {
    for (const stretch of this.#stretches.get(queue) ?? NO_STRETCHES) {
      const block = queueOffset >= stretch.from && queueOffset < stretch.end && this.#cache.find(stretch.key)
      const entry = block && takeFrom(queue, block, stretch, queueOffset)
      if (!block || !entry) continue
      const slot = stretch.nextSlot - 1
      return this.#setSpan(
        entry,
        block.buffer,
        (slot - blockStart(queue, slot)) * CQ_ENTRY_BYTES,
        stretch.endSlot - slot,
      )
    }
    return false
  }

  /** The slot at which a sequential reader continues. */
  #slotNear(queue: ConsumeQueue, queueOffset: number): number | undefined {
    const stretch = this.#stretchAt(queue, queueOffset)
    // the last entry that a read has found is usually the one that did not fit
    return stretch && (stretch.end === queueOffset ? stretch.endSlot : stretch.nextSlot - 1)
  }

  /** A stretch that has this offset, or ends there. The cache may have dropped its block. */
  #stretchAt(queue: ConsumeQueue, queueOffset: number): Stretch | undefined {
    return this.#stretches.get(queue)?.find(({ end, from }) => from <= queueOffset && queueOffset <= end)
  }

  /** The other parameters are for `following`. */
  #setSpan(entry: QueueEntry, buffer: Buffer = this.#span, at = 0, count = 1): true {
    this.#spans.foundBuffer = buffer
    this.#spans.foundAt = at
    this.#spans.foundCount = count
    putEntry(this.#spanView, 0, entry.physicalOffset, entry.bytes, entry.tagsCode)
    this.foundSpan = entry
    this.#foundBlock = undefined
    this.foundBuffer = this.#span
    this.foundAt = 0
    this.foundCount = 1
    return true
  }

  /**
   * Position of the block of an entry, in the cache and in the queue's files. Entries after
   * `flushedEnd` are in memory.
   */
  #blockOf(
    queue: ConsumeQueue,
    slot: number,
  ): { key: number; start: number; bytes: number; flushedEnd: number } {
    const first = blockStart(queue, slot)
    const start = first * CQ_ENTRY_BYTES
    const toFileEnd = queue.files.startOf(start) + queue.files.fileBytes - start
    const bytes = Math.min(BLOCK_ENTRIES * CQ_ENTRY_BYTES, toFileEnd)
    return { key: this.#keyOf(queue, first), start, bytes, flushedEnd: queue.tail.from * CQ_ENTRY_BYTES }
  }

  #keyOf(queue: ConsumeQueue, blockStart: number): number {
    return (queue.id + 1) * QUEUE_KEY_BASE + blockStart
  }
}

/** First slot of the block that contains a slot. Each file begins with a new block. */
function blockStart(queue: ConsumeQueue, slot: number): number {
  return slot - ((slot % queue.entries.fileSlots) % BLOCK_ENTRIES)
}

function hasNumbered(buffer: Buffer, bytes: number): boolean {
  return plainCount(buffer, 0, bytes) < Math.floor(bytes / CQ_ENTRY_BYTES)
}

/** @returns undefined for an empty slot */
function entryIn(queue: ConsumeQueue, { buffer, bytes }: Block, slot: number): QueueEntry | undefined {
  const at = (slot - blockStart(queue, slot)) * CQ_ENTRY_BYTES
  const isThere = at + CQ_ENTRY_BYTES <= bytes && int32At(buffer, at + 8) > 0
  return isThere ? queue.entries.decode(buffer, at, slot) : undefined
}

/** @returns undefined if the block was loaded again with other entries */
function takeFrom(
  queue: ConsumeQueue,
  block: Block,
  stretch: Stretch,
  queueOffset: number,
): QueueEntry | undefined {
  let slot = Math.min(stretch.nextSlot, stretch.endSlot - 1)
  let entry = entryIn(queue, block, slot)
  if (!entry || !covers(entry, queueOffset)) {
    slot = firstIndex(stretch.firstSlot, stretch.endSlot - 1, (each) => {
      const other = entryIn(queue, block, each)
      return !other || endOf(other) > queueOffset
    })
    entry = entryIn(queue, block, slot)
  }
  stretch.nextSlot = slot + 1
  return entry && covers(entry, queueOffset) ? entry : undefined
}
