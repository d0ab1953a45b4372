import { errnoOf } from '../../base/errors.ts'
import { firstIndex } from '../../base/first-index.ts'
import { int32At } from '../../protocol/bytes/big-endian.ts'
import { viewOf } from '../../protocol/bytes/byte-view.ts'
import type { Block, BlockCache } from '../files/block-cache.ts'
import { GROUP_ENTRIES, groupEnd, groupStart } from '../files/entry-checksums.ts'
import type { SyncReadPolicy } from '../files/sync-read-policy.ts'
import type { ConsumeQueue, QueueLog } from './consume-queue.ts'
import { countPlainEntries, isNumbered } from './entry-slots.ts'
import {
  CQ_ENTRY_BYTES,
  covers,
  endOf,
  entryAt,
  lostEntry,
  putEntry,
  type QueueEntry,
} from './queue-entry.ts'

/** Entries of a queue read at once from its files: those of one checksum. */
const BLOCK_ENTRIES = GROUP_ENTRIES

/** First cache key of queue blocks. Smaller keys belong to blocks of the log. */
const QUEUE_KEY_BASE = 2 ** 32

export interface QueueReadParts {
  readonly log: QueueLog
  readonly cache: BlockCache
  readonly quick: SyncReadPolicy
}

/** Consecutive slots of a cached block whose entries cover the queue offsets from `from` to `end`. */
interface SlotRange {
  readonly key: number
  /** First slot of the block. */
  readonly start: number
  readonly from: number
  readonly end: number
  /** Log offset of the first record. */
  readonly physicalOffset: number
  readonly firstSlot: number
  readonly endSlot: number
  /** The slot that a sequential reader needs next, and its first queue offset. */
  nextSlot: number
  nextOffset: number
}

type FoundEntries = Pick<QueueReads, 'foundAt' | 'foundBuffer' | 'foundCount'>

/** Maximum number of recently read slot ranges that are cached per queue, to save its readers a search. */
const SLOT_RANGES_MAX = 64

const NO_SLOT_RANGES: readonly SlotRange[] = []

/** Finds the entries of queues in memory, and loads blocks of older ones into the cache. */
export class QueueReads {
  /** Result of `find`: the buffer that holds the found entries, at byte `foundAt`. */
  foundBuffer: Buffer = Buffer.alloc(0)
  foundAt = 0
  foundCount = 0
  /** The entry that `find` has found, if it needed decoding because it is a batch or follows one in its file. */
  foundSpan: QueueEntry | undefined
  readonly #foundEntryBuffer = Buffer.alloc(CQ_ENTRY_BYTES)
  readonly #foundEntryView = viewOf(this.#foundEntryBuffer)
  readonly #followingEntries: FoundEntries = {
    foundBuffer: this.#foundEntryBuffer,
    foundAt: 0,
    foundCount: 0,
  }
  readonly #slotRanges = new WeakMap<ConsumeQueue, readonly SlotRange[]>()
  #foundBlock: Block | undefined
  readonly #log: QueueLog
  readonly #cache: BlockCache
  readonly #syncReadPolicy: SyncReadPolicy
  readonly #onLost: (queue: ConsumeQueue) => void

  /** @param onLost called when the files of a queue lack entries that were written, but not synced */
  constructor(parts: QueueReadParts, onLost: (queue: ConsumeQueue) => void) {
    this.#log = parts.log
    this.#cache = parts.cache
    this.#syncReadPolicy = parts.quick
    this.#onLost = onLost
  }

  /** The found entry and the following ones in memory, as read-ahead hints. Only log offsets and sizes are valid. */
  get following(): FoundEntries {
    return this.foundSpan ? this.#followingEntries : this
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
      // An unsynced entry is missing: the disk has lost data without reporting an error yet.
      else if (queueOffset >= queue.syncedOffset) this.#onLost(queue)
      else await this.#loadBlock(queue, entries.slotOf(queueOffset), queueOffset)
    } catch (error) {
      // Ignore the error if the file has expired or the queue was deleted meanwhile; the next read reports that.
      const isGone = queue.isDeleted || queueOffset < queue.logStart
      if (errnoOf(error) !== 'ENOENT' || !isGone) throw error
    }
  }

  /** Finds an entry, and reads it synchronously if it is probably in the page cache, that is, near the log's end. */
  findQuickly(queue: ConsumeQueue, queueOffset: number): boolean {
    const hasPrevious = queueOffset > 0 && this.find(queue, queueOffset - 1)
    const earlier = hasPrevious
      ? entryAt(this.foundBuffer, this.foundAt)
      : this.#slotRangeAt(queue, queueOffset)
    if (!earlier || !this.#syncReadPolicy.allows(this.#log.confirmedEnd - earlier.physicalOffset))
      return false
    const { entries, files } = queue
    try {
      this.#syncReadPolicy.run(() => {
        const near = this.#slotNear(queue, queueOffset)
        const slot = entries.hasNumbered ? entries.searchSync(queueOffset, near).slot : queueOffset
        const { key, start, bytes, flushedEnd } = this.#blockOf(queue, slot)
        const block = this.#cache.loadSync(key, bytes, (target) =>
          Math.min(files.readSync(target, start), flushedEnd - start),
        )
        entries.hasNumbered ||= hasNumbered(block.buffer, block.bytes)
        this.#rememberSlotRange(queue, block, slot, queue.tail.from)
        return block.bytes
      })
    } catch {
      // Ignore the read error: the asynchronous `load` that follows hits it again and reports it.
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
        !tail.hasBatches ||
        this.#setFoundEntry(tail.entry(queueOffset), tail.buffer, this.foundAt, this.foundCount)
      )
    }
    if (entries.hasNumbered && this.#findInSlotRanges(queue, queueOffset)) return true
    const first = blockStart(queue, queueOffset)
    const cached = this.#cache.find(this.#keyOf(queue, first))
    const at = (queueOffset - first) * CQ_ENTRY_BYTES
    if (!cached || cached.bytes < at + CQ_ENTRY_BYTES) return false
    if (isNumbered(cached.buffer, at) || int32At(cached.buffer, at + 8) <= 0) {
      const entry = entries.decode(cached.buffer, at, queueOffset)
      if (entry.bytes > 0 && covers(entry, queueOffset)) return this.#setFoundEntry(entry)
      return entries.isSpread(queueOffset) && this.#setFoundEntry(lostEntry(queueOffset))
    }
    this.#foundBlock = cached
    this.foundBuffer = cached.buffer
    this.foundAt = at
    this.foundCount = entries.hasNumbered
      ? countPlainEntries(cached.buffer, at, cached.bytes)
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
    if (block.checked !== 0) return true
    const entries = block.buffer.subarray(0, this.foundAt + this.foundCount * CQ_ENTRY_BYTES)
    if (!this.#log.entryChecksums.has({ entries, first, offsetAt: 0 })) return false
    block.checked = 1
    return true
  }

  /** Tags code of the entry `index` places after the one found last. */
  foundTagsCode(index: number): number {
    return entryAt(this.foundBuffer, this.foundAt + index * CQ_ENTRY_BYTES).tagsCode
  }

  /** Drops the cached entries between two offsets, so that the next read loads them from disk again. */
  forgetRead(queue: ConsumeQueue, from: number, end = from + 1): void {
    const { fileSlots } = queue.entries
    this.#slotRanges.delete(queue)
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

  /** Loads the block of a slot into the cache. @returns whether that slot has the entry of `queueOffset` */
  async #loadBlock(queue: ConsumeQueue, slot: number, queueOffset: number): Promise<boolean> {
    const { key, start, bytes, flushedEnd } = this.#blockOf(queue, slot)
    const block = await this.#cache.load(key, bytes, async (target) => {
      const read = Math.min(await queue.files.read(target, start), flushedEnd - start)
      // Record now that the queue has batch entries, before another reader can find this block in the cache.
      queue.entries.hasNumbered ||= hasNumbered(target, read)
      return read
    })
    this.#rememberSlotRange(queue, block, slot, flushedEnd / CQ_ENTRY_BYTES)
    const entry = entryIn(queue, block, blockStart(queue, slot), slot)
    return entry !== undefined && covers(entry, queueOffset)
  }

  /** Remembers which queue offsets a loaded block covers. Only needed if batches have moved entries to other slots. */
  #rememberSlotRange(queue: ConsumeQueue, block: Block, firstSlot: number, endMax: number): void {
    const start = blockStart(queue, firstSlot)
    const first = entryIn(queue, block, start, firstSlot)
    if (!first || !isNumbered(block.buffer, (firstSlot - start) * CQ_ENTRY_BYTES)) return
    const from = first.queueOffset
    let [end, endSlot] = [from, firstSlot]
    for (; end < endMax; endSlot++) {
      const entry = entryIn(queue, block, start, endSlot)
      if (entry?.queueOffset !== end) break
      end = endOf(entry)
    }
    const others = (this.#slotRanges.get(queue) ?? NO_SLOT_RANGES).filter(
      (other) => this.#cache.has(other.key) && (other.from < from || other.end > end),
    )
    const key = this.#keyOf(queue, start)
    const added = {
      key,
      start,
      from,
      end,
      physicalOffset: first.physicalOffset,
      firstSlot,
      endSlot,
      nextSlot: firstSlot,
      nextOffset: from,
    }
    this.#slotRanges.set(queue, [added, ...others.slice(0, SLOT_RANGES_MAX - 1)])
  }

  #findInSlotRanges(queue: ConsumeQueue, queueOffset: number): boolean {
    for (const stretch of this.#slotRanges.get(queue) ?? NO_SLOT_RANGES) {
      const block = queueOffset >= stretch.from && queueOffset < stretch.end && this.#cache.find(stretch.key)
      const entry = block && entryInSlotRange(queue, block, stretch, queueOffset)
      if (!block || !entry) continue
      const slot = stretch.nextSlot - 1
      return this.#setFoundEntry(
        entry,
        block.buffer,
        (slot - stretch.start) * CQ_ENTRY_BYTES,
        stretch.endSlot - slot,
      )
    }
    return false
  }

  /** The slot at which a sequential reader continues. */
  #slotNear(queue: ConsumeQueue, queueOffset: number): number | undefined {
    const stretch = this.#slotRangeAt(queue, queueOffset)
    // Try the last found entry first: it usually did not fit into the previous read, and is needed again.
    return stretch && (stretch.end === queueOffset ? stretch.endSlot : stretch.nextSlot - 1)
  }

  /** The slot range that covers this queue offset or ends at it. The cache may have dropped its block. */
  #slotRangeAt(queue: ConsumeQueue, queueOffset: number): SlotRange | undefined {
    return this.#slotRanges.get(queue)?.find(({ end, from }) => from <= queueOffset && queueOffset <= end)
  }

  /** Makes one decoded entry the result of `find`. The other parameters locate the following entries for read-ahead. */
  #setFoundEntry(entry: QueueEntry, buffer: Buffer = this.#foundEntryBuffer, at = 0, count = 1): true {
    this.#followingEntries.foundBuffer = buffer
    this.#followingEntries.foundAt = at
    this.#followingEntries.foundCount = count
    putEntry(this.#foundEntryView, 0, entry.physicalOffset, entry.bytes, entry.tagsCode)
    this.foundSpan = entry
    this.#foundBlock = undefined
    this.foundBuffer = this.#foundEntryBuffer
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
  return countPlainEntries(buffer, 0, bytes) < Math.floor(bytes / CQ_ENTRY_BYTES)
}

/** Decodes the entry in a slot of the block that begins at `start`; undefined if the slot is empty or behind it. */
function entryIn(
  queue: ConsumeQueue,
  { buffer, bytes }: Block,
  start: number,
  slot: number,
): QueueEntry | undefined {
  const at = (slot - start) * CQ_ENTRY_BYTES
  const isThere = at + CQ_ENTRY_BYTES <= bytes && int32At(buffer, at + 8) > 0
  return isThere ? queue.entries.decode(buffer, at, slot) : undefined
}

/** Finds an offset's entry in a slot range. Undefined if the block was reloaded with other entries. */
function entryInSlotRange(
  queue: ConsumeQueue,
  block: Block,
  stretch: SlotRange,
  queueOffset: number,
): QueueEntry | undefined {
  const { endSlot, nextOffset, nextSlot, start } = stretch
  // The entry that was found last is needed again if its record did not fit into a read.
  let slot = queueOffset < nextOffset ? nextSlot - 1 : Math.min(nextSlot, endSlot - 1)
  let entry = entryIn(queue, block, start, slot)
  if (!entry || !covers(entry, queueOffset)) {
    slot = searchSlot(queue, block, stretch, queueOffset)
    entry = entryIn(queue, block, start, slot)
  }
  if (!entry || !covers(entry, queueOffset)) return undefined
  stretch.nextSlot = slot + 1
  stretch.nextOffset = endOf(entry)
  return entry
}

function searchSlot(queue: ConsumeQueue, block: Block, stretch: SlotRange, queueOffset: number): number {
  return firstIndex(stretch.firstSlot, stretch.endSlot - 1, (slot) => {
    const entry = entryIn(queue, block, stretch.start, slot)
    return !entry || endOf(entry) > queueOffset
  })
}
