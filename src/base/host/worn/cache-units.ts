// Newer kernels hold several pages of a file as one unit of the page cache. If the device has lost one of them, each
// call for the unit waits for that page, and fails. A unit's size is a power of two, and it begins at a multiple of it.
import { PAGE_BYTES } from '../../host.ts'

const UNIT_BYTES_MAX = 2 * 1024 * 1024

/** All pages that can be in one unit with this one. */
export function pagesNear(page: number): number[] {
  const start = page - (page % UNIT_BYTES_MAX)
  return Array.from({ length: UNIT_BYTES_MAX / PAGE_BYTES }, (_, index) => start + index * PAGE_BYTES)
}

/** Saves one read from asking the page cache for each page of a unit that fails. */
export class FailingUnit {
  /** Whether the page cache has failed for the last page that it was asked for. The device is then asked first. */
  isFailing = false
  /** The first page that has failed although the device has it. */
  #first: number | undefined
  #end = 0

  noteSuccess(): void {
    this.isFailing = false
    this.#first = undefined
  }

  /** Two healthy pages that fail count as one unit, which then reaches at least to the end of a block that has both. */
  noteFailure(page: number, isOnDevice: boolean): void {
    this.isFailing = true
    if (!isOnDevice) return
    if (this.#first === undefined || this.#first < page - (page % UNIT_BYTES_MAX)) this.#first = page
    let bytes = PAGE_BYTES
    while (page - (page % bytes) > this.#first) bytes *= 2
    this.#end = page - (page % bytes) + bytes
  }

  /**
   * Whether the page cache need not be asked for a page of the device. After a failed sync, only the cache has what was
   * appended, and the device's page ends early or with zeros. A failed change in the middle of a page is not noticed.
   */
  isCurrent(page: number, onDevice: Buffer): boolean {
    return page < this.#end || (onDevice[PAGE_BYTES - 1] ?? 0) !== 0
  }
}
