import { SliceList } from '../files/slice-list.ts'
import type { ReadLimits } from './read-limits.ts'
import type { ReadRequest } from './read-request.ts'

/** The messages that a read has selected so far, and the limits for further ones. */
export class ReadSelection {
  count = 0
  readonly slices = new SliceList()
  /** Loads the data that the read did not find in memory. */
  load: (() => Promise<void>) | undefined
  /** Log offset from which on messages count as recent (hot), so that the hot limits apply. */
  hotFrom = 0
  #hotCountMax = 0
  #hotBytesMax = 0
  #coldCountMax = 0
  #coldBytesMax = 0
  #sharedEnd = Number.POSITIVE_INFINITY
  readonly #limits: ReadLimits
  readonly #logEnd: () => number

  constructor(limits: ReadLimits, logEnd: () => number) {
    this.#limits = limits
    this.#logEnd = logEnd
  }

  clear(): void {
    this.count = 0
    this.slices.clear()
    this.load = undefined
  }

  /** Sets the read's count and size limits. They never exclude the first message. */
  setLimits({ bytesMax, countMax, sharedRange }: ReadRequest): void {
    const limits = this.#limits
    this.#sharedEnd = sharedRange?.end ?? Number.POSITIVE_INFINITY
    this.hotFrom = this.#logEnd() - limits.hotDistanceBytes
    this.#hotCountMax = Math.min(countMax, limits.hotCountMax)
    this.#hotBytesMax = Math.min(bytesMax, limits.hotBytesMax)
    this.#coldCountMax = Math.min(countMax, limits.coldCountMax)
    this.#coldBytesMax = Math.min(bytesMax, limits.coldBytesMax)
  }

  /** Maximum message count of a read at this log offset. Old (cold) messages have their own limits. */
  countMaxAt(physicalOffset: number): number {
    if (physicalOffset >= this.#sharedEnd) return 0
    return physicalOffset >= this.hotFrom ? this.#hotCountMax : this.#coldCountMax
  }

  bytesMaxAt(physicalOffset: number): number {
    return physicalOffset >= this.hotFrom ? this.#hotBytesMax : this.#coldBytesMax
  }

  /** Whether another message fits. The first one always does. */
  hasRoom(physicalOffset: number, bytes: number): boolean {
    if (this.count === 0) return true
    return (
      this.count < this.countMaxAt(physicalOffset) &&
      this.slices.bytes + bytes <= this.bytesMaxAt(physicalOffset)
    )
  }

  /** Whether the filter accepts the last record added. */
  lastRecordPassesFilter({ budget, filter }: ReadRequest, bytes: number): boolean {
    if (!filter?.matchesRecord) return true
    const { buffer, at } = this.slices.lastRange(bytes)
    if (budget) return budget.matches(filter, buffer, at, at + bytes)
    return filter.matchesRecord(buffer, at, at + bytes)
  }
}

/** Whether a read has used up its time budget for filtering records. */
export function isOutOfTime({ budget, filter }: ReadRequest): boolean {
  return filter?.matchesRecord !== undefined && budget?.isSpent(filter) === true
}
