// Newer kernels cache several pages of a file as one unit (a folio). If the device has lost one page, each call for the
// unit waits for it and fails. A unit's size is a power of two, and its start is a multiple of its size.
import { PAGE_BYTES } from '../../host.ts'

const UNIT_BYTES_MAX = 2 * 1024 * 1024

/** Returns all pages that can share a page cache unit (folio) with this page. */
export function pagesNear(page: number): number[] {
  const start = page - (page % UNIT_BYTES_MAX)
  return Array.from({ length: UNIT_BYTES_MAX / PAGE_BYTES }, (_, index) => start + index * PAGE_BYTES)
}

/** Tracks a failing page cache unit (folio) during one read, to avoid a slow failure for each of its pages. */
export class FailingUnit {
  /** Whether the last read from the page cache failed. The next page is then read from the device first. */
  isFailing = false
  /** The first page whose cached read has failed although the device can read it. */
  #firstFailedPage: number | undefined
  /** Likely end of the failing cache unit (folio): of the smallest aligned block with all failed, intact pages. */
  #likelyEnd = 0
  /** Aligned range from a failed, intact page on. Assumed to be in the failing folio until a lost page is found. */
  #block = { start: 0, bytes: 0 }

  recordSuccess(): void {
    this.isFailing = false
    this.#firstFailedPage = undefined
    this.#block = { start: 0, bytes: 0 }
  }

  recordFailure(page: number, isOnDevice: boolean): void {
    this.isFailing = true
    if (!isOnDevice) {
      this.recordLostPage(page)
      return
    }
    if (this.#firstFailedPage === undefined || this.#firstFailedPage < page - (page % UNIT_BYTES_MAX))
      this.#firstFailedPage = page
    let bytes = PAGE_BYTES
    while (page - (page % bytes) > this.#firstFailedPage) bytes *= 2
    this.#likelyEnd = page - (page % bytes) + bytes
    if (this.#isInBlock(page)) return
    this.#block = { start: page, bytes: UNIT_BYTES_MAX }
    while (page % this.#block.bytes !== 0) this.#block.bytes /= 2
  }

  /** Records a lost page, which shrinks the range that is assumed to be in the failing cache unit (folio). */
  recordLostPage(page: number): void {
    while (page < this.#block.start + this.#block.bytes / 2) this.#block.bytes /= 2
  }

  /**
   * Whether a page read from the device is as current as the page cache's. After a failed sync, only the cache has
   * appended data, which shows as a short or zero-ended page on the device. A lost mid-page change is not detected.
   */
  isCurrent(page: number, onDevice: Buffer): boolean {
    return (page < this.#likelyEnd && this.#isInBlock(page)) || (onDevice[PAGE_BYTES - 1] ?? 0) !== 0
  }

  #isInBlock(page: number): boolean {
    return page < this.#block.start + this.#block.bytes
  }
}
