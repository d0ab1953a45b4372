import { firstIndexAsync } from '../../base/first-index.ts'
import { int32At, int64At } from '../../protocol/bytes/big-endian.ts'

export const ENTRY_BYTES = 20

/** Position of the log offset in an entry. */
export const LOG_OFFSET_AT = 4

/** After this many single-entry reads, a search reads entries in bulk. A tag can have millions in one slot. */
const SINGLE_READS_MAX = 64
const BULK_READ_ENTRIES = 4096

/** Position of a message that may have the requested key. */
export interface IndexHit {
  readonly physicalOffset: number
  readonly storedMs: number
}

/** The range of store times to search, both ends inclusive. */
export interface IndexPeriod {
  readonly beginMs: number
  readonly endMs: number
  /**
   * Returns the exact store time of a record. Entries have only seconds, so that without it the whole
   * last second counts as part of the period.
   */
  readonly storedMsAt?: (physicalOffset: number) => Promise<number | undefined>
}

/** An index file, as a search reads it. */
export interface IndexEntries {
  readonly beginMs: number
  readonly endMs: number
  readonly nextEntry: number
  readonly slotCount: number
  /** Returns an entry and at most `countMax - 1` entries before it. */
  upTo(number: number, countMax: number): Promise<Buffer>
}

/** Number of the last entry that points before a log offset. The first entry always counts as such. */
export async function lastEntryBefore(
  file: { readonly nextEntry: number; entries(first: number, count: number): Promise<Buffer> },
  offset: number,
): Promise<number> {
  const isLater = async (number: number): Promise<boolean> =>
    int64At(await file.entries(number, 1), LOG_OFFSET_AT) >= offset
  return (await firstIndexAsync(2, file.nextEntry, isLater)) - 1
}

/**
 * One search for a key hash in one index file. Entries are in the order of time, and those of a slot
 * form a chain from the newest to the oldest.
 */
export class IndexSearch {
  readonly #file: IndexEntries
  readonly #keyHash: number
  readonly #period: IndexPeriod
  /** The index entries that were read last while following the hash chain. `#firstLoaded` is the first one's number. */
  #loadedEntries: Buffer = Buffer.alloc(0)
  #firstLoaded = Number.POSITIVE_INFINITY
  #readCount = 0

  constructor(file: IndexEntries, keyHash: number, period: IndexPeriod) {
    this.#file = file
    this.#keyHash = keyHash
    this.#period = period
  }

  /**
   * Returns the entries of the period, newest first.
   * @param newest number of the newest entry of the slot
   */
  async select(newest: number, countMax: number): Promise<IndexHit[]> {
    const hits: IndexHit[] = []
    if (newest <= 0 || newest >= this.#file.nextEntry) return hits
    let number = this.#period.endMs < this.#file.endMs ? await this.#skipLater(newest) : newest
    while (number > 0 && hits.length < countMax) {
      if (number < this.#firstLoaded) await this.#load(number)
      const at = (number - this.#firstLoaded) * ENTRY_BYTES
      const storedMs = this.#storedMs(number, this.#loadedEntries, at)
      if (this.#isEarlier(storedMs)) break
      if (int32At(this.#loadedEntries, at) === this.#keyHash && storedMs <= this.#period.endMs)
        hits.push({ physicalOffset: int64At(this.#loadedEntries, at + 4), storedMs })
      number = this.#previousInChain(number)
    }
    return hits
  }

  /**
   * Returns the hash slot's newest entry that is not after the searched period; 0 if there is none. Alternates between
   * following the hash chain (fast if the key is rare after the period) and scanning back from the period's end (fast
   * if the key is frequent in it, or the period is short).
   */
  async #skipLater(newest: number): Promise<number> {
    const last = (await firstIndexAsync(1, newest + 1, (number) => this.#isLater(number))) - 1
    let [number, scanAt] = [newest, last]
    while (number > last && scanAt > 0) {
      await this.#load(number)
      while (number > last && number >= this.#firstLoaded) number = this.#previousInChain(number)
      if (number <= last || this.#readCount < SINGLE_READS_MAX) continue
      const run = await this.#file.upTo(scanAt, BULK_READ_ENTRIES)
      const found = this.#newestIn(run, scanAt)
      if (found !== undefined) return found
      scanAt -= run.length / ENTRY_BYTES
    }
    return number > last ? 0 : number
  }

  /** Newest entry of the searched hash slot in `run`; 0 if the search has left the period; undefined to go on. */
  #newestIn(run: Buffer, last: number): number | undefined {
    for (let at = run.length - ENTRY_BYTES, number = last; at >= 0; at -= ENTRY_BYTES, number--) {
      if (this.#isEarlier(this.#storedMs(number, run, at))) return 0
      if ((int32At(run, at) - this.#keyHash) % this.#file.slotCount === 0) return number
    }
    return undefined
  }

  async #isLater(number: number): Promise<boolean> {
    const { endMs, storedMsAt } = this.#period
    const entry = await this.#file.upTo(number, 1)
    const storedMs = this.#storedMs(number, entry, 0)
    if (storedMs > endMs || storedMs + 999 <= endMs) return storedMs > endMs
    return ((await storedMsAt?.(int64At(entry, 4))) ?? storedMs) > endMs
  }

  /** Whether an entry is before the period. Entry times are rounded down, so the whole first second is included. */
  #isEarlier(storedMs: number): boolean {
    return storedMs + 999 < this.#period.beginMs
  }

  /** Store time of an entry. Ignores the first entry's seconds, which RocketMQ counts from the previous file's end. */
  #storedMs(number: number, entries: Buffer, at: number): number {
    return this.#file.beginMs + (number === 1 ? 0 : int32At(entries, at + 12) * 1000)
  }

  /** Number of the previous entry in the hash chain of a loaded entry; 0 if the link is damaged. */
  #previousInChain(number: number): number {
    const before = int32At(this.#loadedEntries, (number - this.#firstLoaded) * ENTRY_BYTES + 16)
    return before < number ? before : 0
  }

  async #load(number: number): Promise<void> {
    this.#loadedEntries = await this.#file.upTo(
      number,
      this.#readCount++ < SINGLE_READS_MAX ? 1 : BULK_READ_ENTRIES,
    )
    this.#firstLoaded = number + 1 - this.#loadedEntries.length / ENTRY_BYTES
  }
}
