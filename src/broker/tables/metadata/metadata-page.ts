import type { Clock } from '../../../base/host.ts'
import { WorkSlices } from '../../../base/work-slices.ts'
import { type DataVersion, decodeDataVersion, isSameVersion } from '../../../protocol/model/data-version.ts'

/** Maximum number of entries per page (splitMetadataSize). */
const PAGE_ENTRIES_MAX = 2000

/** The merge sort sorts ranges of up to this many entries without a pause. */
const RUN_LENGTH = 1024

/** Page of a table that a tool or slave requests (RocketMQ 5.3.4 and later). */
export interface PageRequest {
  /** Index of the first entry, sorted by name. */
  readonly seq: number
  readonly countMax: number
  /** Table version of the previous page, as JSON; '' for the first page. */
  readonly dataVersion: string
}

/** A table with a version. */
export interface PagedTable<Entry> {
  readonly dataVersion: DataVersion
  readonly count: number
  /** Returns a snapshot of the table's entries. */
  configs(): readonly Entry[]
}

/** One page of a table. */
export interface Page<Entry> {
  readonly entries: readonly Entry[]
  /** Version and size of the whole table. */
  readonly dataVersion: DataVersion
  readonly count: number
}

/** Cuts a table into pages, sorted by name. It sorts once for all pages of a version. */
export class TablePages<Entry> {
  readonly #table: PagedTable<Entry>
  readonly #nameOf: (entry: Entry) => string
  readonly #clock: Clock
  #sorted: Page<Entry> | undefined
  #sorting: Promise<Page<Entry>> | undefined

  constructor(table: PagedTable<Entry>, nameOf: (entry: Entry) => string, clock: Clock) {
    this.#table = table
    this.#nameOf = nameOf
    this.#clock = clock
  }

  /**
   * Returns a page. If the table has changed since the previous page, returns the first page again;
   * the client notices the new version.
   * @param wanted undefined: all entries
   * @throws MqError badBody if the version is invalid
   */
  async page(wanted: PageRequest | undefined): Promise<Page<Entry>> {
    if (!wanted) return this.#all()
    const { seq, countMax, dataVersion } = wanted
    const known = dataVersion === '' ? undefined : decodeDataVersion(Buffer.from(dataVersion))
    const all = await this.#all()
    const begin = known && isSameVersion(known, all.dataVersion) ? Math.max(seq, 0) : 0
    const end = begin + Math.max(1, Math.min(countMax, PAGE_ENTRIES_MAX))
    // Put a lone last entry on this page: RocketMQ slaves 5.3.4 to 5.5.0 would not fetch it, and then delete it.
    const isLast = end + 1 >= all.count
    if (isLast) this.#sorted = undefined
    return { ...all, entries: all.entries.slice(begin, isLast ? all.count : end) }
  }

  async #all(): Promise<Page<Entry>> {
    // Wait for a running sort instead of sharing it, because it may lack recent changes.
    await this.#sorting
    const { count, dataVersion } = this.#table
    if (this.#sorted?.dataVersion === dataVersion && this.#sorted.count === count) return this.#sorted
    this.#sorting ??= sortedInSlices(this.#table.configs(), this.#nameOf, this.#clock).then((entries) => {
      this.#sorting = undefined
      this.#sorted = { entries, dataVersion, count }
      return this.#sorted
    })
    return this.#sorting
  }
}

/** A merge sort that lets other work run. */
export async function sortedInSlices<Entry>(
  entries: readonly Entry[],
  nameOf: (entry: Entry) => string,
  clock: Clock,
): Promise<Entry[]> {
  const slices = new WorkSlices(clock, 16 * RUN_LENGTH)
  const compare = (one: Entry, other: Entry): number => (nameOf(one) < nameOf(other) ? -1 : 1)
  const sorted = async (from: number, end: number): Promise<Entry[]> => {
    if (end - from <= RUN_LENGTH) {
      if (from > 0 && slices.isDue(4 * RUN_LENGTH)) await slices.pause()
      return entries.slice(from, end).sort(compare)
    }
    const middle = (from + end) >>> 1
    const [left, right] = [await sorted(from, middle), await sorted(middle, end)]
    const merged: Entry[] = []
    let [leftAt, rightAt] = [0, 0]
    while (leftAt < left.length && rightAt < right.length) {
      const isLeft = compare(left[leftAt] as Entry, right[rightAt] as Entry) < 0
      merged.push((isLeft ? left[leftAt++] : right[rightAt++]) as Entry)
      if (slices.isDue()) await slices.pause()
    }
    return merged.concat(left.slice(leftAt), right.slice(rightAt))
  }
  return sorted(0, entries.length)
}
