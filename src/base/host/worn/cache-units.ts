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
  /** The end of the smallest block with all such pages. A device that fails only for a moment does not move it far. */
  #likelyEnd = 0
  /** A block that begins with such a page. Its unit has a lost page, so it has all of the block until one is met. */
  #block = { start: 0, bytes: 0 }

  noteSuccess(): void {
    this.isFailing = false
    this.#first = undefined
    this.#block = { start: 0, bytes: 0 }
  }

  noteFailure(page: number, isOnDevice: boolean): void {
    this.isFailing = true
    if (!isOnDevice) {
      this.noteLost(page)
      return
    }
    if (this.#first === undefined || this.#first < page - (page % UNIT_BYTES_MAX)) this.#first = page
    let bytes = PAGE_BYTES
    while (page - (page % bytes) > this.#first) bytes *= 2
    this.#likelyEnd = page - (page % bytes) + bytes
    if (this.#isInBlock(page)) return
    this.#block = { start: page, bytes: UNIT_BYTES_MAX }
    while (page % this.#block.bytes !== 0) this.#block.bytes /= 2
  }

  /** The unit may end with the smallest block that has this page. */
  noteLost(page: number): void {
    while (page < this.#block.start + this.#block.bytes / 2) this.#block.bytes /= 2
  }

  /**
   * Whether the page cache need not be asked for a page of the device. After a failed sync, only the cache has what was
   * appended, and the device's page ends early or with zeros. A failed change in the middle of a page is not noticed.
   */
  isCurrent(page: number, onDevice: Buffer): boolean {
    return (page < this.#likelyEnd && this.#isInBlock(page)) || (onDevice[PAGE_BYTES - 1] ?? 0) !== 0
  }

  #isInBlock(page: number): boolean {
    return page < this.#block.start + this.#block.bytes
  }
}
