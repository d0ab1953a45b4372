import { lengthOfData } from '../zero-tail.ts'

/** Unit of allocation on simulated disks, as on most real file systems. */
export const PAGE_BYTES = 4096

interface Page {
  readonly bytes: Buffer
  /** The image that may write to the page. Undefined once a clone shares the page (copy on write). */
  owner: PageImage | undefined
}

/** Shared by all pages that are filled with zeros, such as those of a store's reserve files. */
const ZERO_PAGE: Page = { bytes: Buffer.alloc(PAGE_BYTES), owner: undefined }

/**
 * Content of a file in memory. Ranges that were never written take no space. Clones share pages
 * until one of them is written.
 */
export class PageImage {
  readonly #pages = new Map<number, Page>()
  /** Indexes of pages that the device has lost. They have no content until they are written. */
  readonly #lost = new Set<number>()
  #sizeBytes = 0

  get sizeBytes(): number {
    return this.#sizeBytes
  }

  /** Number of allocated pages. */
  get pageCount(): number {
    return this.#pages.size
  }

  /** Whether this page is allocated. */
  hasPage(index: number): boolean {
    return this.#pages.has(index)
  }

  /** Copies a page and its state from another image. */
  copyPage(index: number, from: PageImage): void {
    const page = from.#pages.get(index)
    if (page) {
      page.owner = undefined
      this.#pages.set(index, page)
    } else this.#pages.delete(index)
    if (from.#lost.has(index)) this.#lost.add(index)
    else this.#lost.delete(index)
  }

  /** Marks a page as lost and removes its content. */
  lose(index: number): void {
    this.#pages.delete(index)
    this.#lost.add(index)
  }

  isLost(index: number): boolean {
    return this.#lost.has(index)
  }

  /** Whether any of these bytes is on a lost page. */
  hasLost(position: number, length: number): boolean {
    for (const index of this.#lost) {
      if (index * PAGE_BYTES < position + length && (index + 1) * PAGE_BYTES > position) return true
    }
    return false
  }

  /** Indexes of the allocated pages. */
  get pageIndexes(): number[] {
    return [...this.#pages.keys()]
  }

  clone(): PageImage {
    const clone = new PageImage()
    clone.#sizeBytes = this.#sizeBytes
    for (const [index, page] of this.#pages) {
      page.owner = undefined
      clone.#pages.set(index, page)
    }
    for (const index of this.#lost) clone.#lost.add(index)
    return clone
  }

  /**
   * Fills `target` with the bytes from `position` on.
   * @returns bytes read; fewer than requested only at the end of the file
   */
  read(target: Buffer, position: number): number {
    const length = Math.max(0, Math.min(target.length, this.#sizeBytes - position))
    for (let done = 0; done < length; ) {
      const { index, within, count } = firstPagePart(position + done, length - done)
      const page = this.#pages.get(index)
      if (page) page.bytes.copy(target, done, within, within + count)
      else target.fill(0, done, done + count)
      done += count
    }
    return length
  }

  /** Offset after the last non-zero byte at or after `position`; `position` if there is none. */
  dataEnd(position: number): number {
    let end = position
    for (const [index, { bytes }] of this.#pages) {
      const start = index * PAGE_BYTES
      const length = start + PAGE_BYTES > end && bytes !== ZERO_PAGE.bytes ? lengthOfData(bytes) : 0
      if (length > 0) end = Math.max(end, start + length)
    }
    return end
  }

  /**
   * Writes `bytes` at `position`, and allocates at most `newPagesMax` pages.
   * @returns bytes written, up to the first page that could not be allocated
   */
  write(bytes: Buffer, position: number, newPagesMax = Number.POSITIVE_INFINITY): number {
    const pageCountMax = this.#pages.size + newPagesMax
    let done = 0
    while (done < bytes.length) {
      const { index, within, count } = firstPagePart(position + done, bytes.length - done)
      if (this.#pages.size >= pageCountMax && !this.#pages.has(index)) break
      if (count === PAGE_BYTES && ZERO_PAGE.bytes.compare(bytes, done, done + count) === 0) {
        this.#lost.delete(index)
        this.#pages.set(index, ZERO_PAGE)
      } else bytes.copy(this.#pageToWrite(index), within, done, done + count)
      done += count
    }
    if (done > 0) this.#sizeBytes = Math.max(this.#sizeBytes, position + done)
    return done
  }

  /** Truncates to this size, or extends with zeros that take no space. */
  truncate(sizeBytes: number): void {
    if (sizeBytes < this.#sizeBytes) {
      const pagesKept = Math.ceil(sizeBytes / PAGE_BYTES)
      for (const index of this.#pages.keys()) if (index >= pagesKept) this.#pages.delete(index)
      for (const index of this.#lost) if (index >= pagesKept) this.#lost.delete(index)
      const lastBytes = sizeBytes % PAGE_BYTES
      if (lastBytes > 0 && this.#pages.has(pagesKept - 1)) this.#pageToWrite(pagesKept - 1).fill(0, lastBytes)
    }
    this.#sizeBytes = sizeBytes
  }

  #pageToWrite(index: number): Buffer {
    this.#lost.delete(index)
    const page = this.#pages.get(index)
    if (page?.owner === this) return page.bytes
    const bytes = Buffer.from((page ?? ZERO_PAGE).bytes)
    this.#pages.set(index, { bytes, owner: this })
    return bytes
  }
}

/** Returns the part of a range that is in its first page. */
function firstPagePart(position: number, length: number): { index: number; within: number; count: number } {
  const within = position % PAGE_BYTES
  return { index: (position - within) / PAGE_BYTES, within, count: Math.min(length, PAGE_BYTES - within) }
}
