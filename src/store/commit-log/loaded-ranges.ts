import type { BlockCache } from '../files/block-cache.ts'
import { CHECKSUM_BLOCK_BYTES } from '../files/read-check.ts'
import type { CommitLog } from './commit-log.ts'
import type { UpcomingRecords } from './upcoming-records.ts'

/** Limits of one load: number of ranges and total bytes. The first record may exceed the byte limit. */
const LOAD_RANGES_MAX = 64
const LOAD_BYTES_MAX = 1024 * 1024

/** Number of concurrent reads per load. The other threads of the thread pool stay free for writes. */
const CONCURRENT_READS = 2

/** When the loaded log ranges exceed this total size, the oldest are dropped from memory. */
const CACHED_BYTES_MAX = 2 * 1024 * 1024

/** Up to this many loads stay in memory until they are first read, even beyond the size limit. */
const WAITING_LOADS_MAX = 8

/** Loaded ranges are indexed by log offset, in buckets of this size. */
const INDEX_BUCKET_BYTES = 128 * 1024

/** A page-aligned range of one log file, so that verifying it needs no further read. It may end at the log's end. */
export interface PageRange {
  readonly from: number
  end: number
}

interface Load {
  readonly ranges: LoadedRange[]
  readonly memory: Buffer
  readonly bytes: number
  isUsed: boolean
}

interface LoadedRange {
  readonly load: Load
  readonly from: number
  readonly buffer: Buffer
  /** Whether the range matches its checksums; undefined until its first reader has checked it. */
  isVerified: boolean | undefined
}

/** Maximum number and total size of the records that one read can return. */
export interface LoadLimits {
  readonly countMax: number
  readonly bytesMax: number
}

/** End of the durable part of the file that has this offset. */
export function durableEndOfFile({ durableEnd, files }: CommitLog, offset: number): number {
  return Math.min(durableEnd, files.startOf(offset) + files.fileBytes)
}

/** Extends a log range to page boundaries, but not beyond the durable end. */
export function pagesOf(log: CommitLog, offset: number, bytes: number): PageRange {
  const start = log.files.startOf(offset)
  const end = start + Math.ceil((offset + bytes - start) / CHECKSUM_BLOCK_BYTES) * CHECKSUM_BLOCK_BYTES
  return {
    from: offset - ((offset - start) % CHECKSUM_BLOCK_BYTES),
    end: Math.min(end, durableEndOfFile(log, offset)),
  }
}

/**
 * Loads large or scattered records without the rest of their blocks, and keeps them for the next read. They bypass
 * the block cache: concurrent readers of large records would evict each other's blocks before any is complete.
 */
export class LoadedRanges {
  readonly #log: CommitLog
  readonly #cache: Pick<BlockCache, 'clearCount'>
  /** The loads that are in memory, oldest first. */
  readonly #loads = new Set<Load>()
  readonly #rangesByBucket = new Map<number, Set<LoadedRange>>()
  /** Memory of dropped loads, by size. New memory for each load would cause many major garbage collections. */
  readonly #spareBuffers = new Map<number, Buffer>()
  #bytes = 0
  #clearCount = 0

  /** @param cache the block cache; clearing it signals that log bytes have changed */
  constructor(log: CommitLog, cache: Pick<BlockCache, 'clearCount'>) {
    this.#log = log
    this.#cache = cache
  }

  find(offset: number, bytes: number): LoadedRange | undefined {
    if (this.#loads.size === 0) return undefined
    this.#dropAllIfLogChanged()
    const ranges = this.#rangesByBucket.get(indexBucketOf(offset))
    if (!ranges) return undefined
    for (const range of ranges) {
      if (offset < range.from || offset + bytes > range.from + range.buffer.length) continue
      range.load.isUsed = true
      return range
    }
    return undefined
  }

  /** Drops the loaded data around the record at this log offset. */
  forget(offset: number): void {
    for (const { load } of this.#rangesByBucket.get(indexBucketOf(offset)) ?? []) this.#drop(load)
  }

  /** Returns the page ranges to load for a record, and for the following records that the same read can return. */
  plan(offset: number, bytes: number, upcoming: UpcomingRecords, limits: LoadLimits): PageRange[] {
    const log = this.#log
    const end = durableEndOfFile(log, offset)
    const first = upcoming.indexOf(offset)
    let last = pagesOf(log, offset, bytes)
    const planned = [last]
    let [next, bytesLeft] = [offset + bytes, Math.min(limits.bytesMax, LOAD_BYTES_MAX) - bytes]
    for (
      let index = first + 1;
      index < first + limits.countMax && upcoming.isWithin(index, next, end);
      index++
    ) {
      const pages = pagesOf(log, upcoming.offsetOf(index), upcoming.bytesOf(index))
      next = upcoming.offsetOf(index) + upcoming.bytesOf(index)
      bytesLeft -= upcoming.bytesOf(index)
      if (bytesLeft < 0 || planned.length === LOAD_RANGES_MAX) break
      if (pages.from <= last.end && pages.end - last.from <= LOAD_BYTES_MAX) last.end = pages.end
      else {
        last = pages
        planned.push(pages)
      }
    }
    return planned
  }

  /** Reads the planned ranges into memory. @throws the disk's error, only for the first range */
  async load(planned: readonly PageRange[]): Promise<void> {
    const { clearCount } = this.#cache
    const bytes = planned.reduce((sum, { end, from }) => sum + Math.max(end - from, 0), 0)
    const memory = this.#memoryFor(bytes)
    const load: Load = { ranges: [], memory, bytes, isUsed: false }
    const open = planned.values()
    let at = 0
    const readOn = async (): Promise<void> => {
      for (const { end, from } of open) {
        const target = memory.subarray(at, at + Math.max(end - from, 0))
        at += target.length
        const buffer = target.fill(0, await this.#log.files.readRaw(target, from))
        load.ranges.push({ load, from, buffer, isVerified: undefined })
      }
    }
    const [first] = await Promise.allSettled(Array.from({ length: CONCURRENT_READS }, readOn))
    if (first?.status === 'rejected' && !load.ranges.some(({ from }) => from === planned[0]?.from))
      throw first.reason
    if (clearCount === this.#cache.clearCount) this.#addLoad(load)
  }

  #memoryFor(bytes: number): Buffer {
    const size = bytes > LOAD_BYTES_MAX ? bytes : 2 ** Math.ceil(Math.log2(bytes))
    const spare = this.#spareBuffers.get(size)
    this.#spareBuffers.delete(size)
    return spare ?? Buffer.allocUnsafeSlow(size)
  }

  #addLoad(load: Load): void {
    this.#dropAllIfLogChanged()
    this.#loads.add(load)
    this.#bytes += load.bytes
    for (const range of load.ranges)
      for (const part of indexBucketsOf(range))
        this.#rangesByBucket.set(part, (this.#rangesByBucket.get(part) ?? new Set<LoadedRange>()).add(range))
    for (const oldest of this.#loads) {
      if (this.#bytes <= CACHED_BYTES_MAX) break
      if (!oldest.isUsed && this.#loads.size <= WAITING_LOADS_MAX) continue
      this.#drop(oldest)
      if (oldest.bytes <= LOAD_BYTES_MAX) this.#spareBuffers.set(oldest.memory.length, oldest.memory)
    }
  }

  #dropAllIfLogChanged(): void {
    if (this.#clearCount === this.#cache.clearCount) return
    this.#clearCount = this.#cache.clearCount
    for (const load of this.#loads) this.#drop(load)
  }

  #drop(load: Load): void {
    this.#loads.delete(load)
    this.#bytes -= load.bytes
    for (const range of load.ranges)
      for (const part of indexBucketsOf(range)) {
        const ranges = this.#rangesByBucket.get(part)
        if (ranges?.delete(range) && ranges.size === 0) this.#rangesByBucket.delete(part)
      }
  }
}

function indexBucketOf(offset: number): number {
  return Math.floor(offset / INDEX_BUCKET_BYTES)
}

function* indexBucketsOf({ buffer, from }: LoadedRange): Iterable<number> {
  for (let part = indexBucketOf(from); part <= indexBucketOf(from + buffer.length - 1); part++) yield part
}
