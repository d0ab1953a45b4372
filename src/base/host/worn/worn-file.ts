import { errnoOf } from '../../errors.ts'
import { type File, PAGE_BYTES } from '../../host.ts'
import type { LostPages } from './lost-pages.ts'

const ZEROS = Buffer.alloc(PAGE_BYTES)

/** The most that the page cache holds as one unit. Units begin at multiples of their size. */
const UNIT_BYTES_MAX = 2 * 1024 * 1024

/** The part of a read that is on one page. */
interface Part {
  readonly target: Buffer
  readonly position: number
}

/** What a read has learned from its earlier pages. */
interface Reading {
  /** The device is then asked first, as each further attempt in the page cache could wait for the lost page again. */
  isCacheFailing: boolean
}

/**
 * A file on a disk that may lose pages. Lost pages read as zeros, which readers treat like any
 * other damage, and are readable again after they are written. If the whole device is unavailable,
 * nothing is lost, and its error is thrown.
 */
export class WornFile implements File {
  readonly #file: File
  readonly #path: string
  readonly #lost: LostPages
  readonly #mayWait: () => boolean

  /**
   * @param mayAsk whether a synchronous read may wait for the device to find out which pages are
   *   lost
   */
  constructor(file: File, path: string, lost: LostPages, mayWait: () => boolean) {
    this.#file = file
    this.#path = path
    this.#lost = lost
    this.#mayWait = mayWait
  }

  readSync(target: Buffer, position: number): number {
    if (!this.#lost.has(this.#path, position, position + target.length)) {
      try {
        return this.#file.readSync(target, position)
      } catch (error) {
        if (errnoOf(error) !== 'EIO' || !this.#mayWait()) throw error
      }
    }
    const parts = this.#parts(target, position)
    const reading = { isCacheFailing: false }
    let part = parts.next()
    while (!part.done) part = parts.next(this.#readPartSync(part.value, reading))
    return part.value
  }

  async read(target: Buffer, position: number): Promise<number> {
    if (!this.#lost.has(this.#path, position, position + target.length)) {
      try {
        return await this.#file.read(target, position)
      } catch (error) {
        if (errnoOf(error) !== 'EIO') throw error
      }
    }
    const parts = this.#parts(target, position)
    const reading = { isCacheFailing: false }
    let part = parts.next()
    while (!part.done) part = parts.next(await this.#readPart(part.value, reading))
    return part.value
  }

  writeSync(buffers: readonly Buffer[], position: number): number {
    let written: number
    try {
      written = this.#file.writeSync(buffers, position)
    } catch (error) {
      if (errnoOf(error) !== 'EIO') throw error
      const lost = this.#edges(buffers, position)
        .flatMap((edge) => suspectsOf(edge, this.#file.readPageSync?.(edge)))
        .filter((page) => this.#lost.isLostSync(this.#path, page))
      if (lost.length === 0) throw error
      this.#renew(lost)
      written = this.#file.writeSync(buffers, position)
    }
    this.#lost.forget(this.#path, position, position + written)
    return written
  }

  async write(buffers: readonly Buffer[], position: number): Promise<number> {
    let written: number
    try {
      written = await this.#file.write(buffers, position)
    } catch (error) {
      if (errnoOf(error) !== 'EIO') throw error
      const lost: number[] = []
      for (const edge of this.#edges(buffers, position))
        for (const page of suspectsOf(edge, await this.#file.readPage?.(edge)))
          if (await this.#lost.isLost(this.#path, page)) lost.push(page)
      if (lost.length === 0) throw error
      this.#renew(lost)
      written = await this.#file.write(buffers, position)
    }
    this.#lost.forget(this.#path, position, position + written)
    return written
  }

  datasync(isUrgent?: boolean): Promise<void> {
    return this.#file.datasync(isUrgent)
  }

  datasyncSync(): void {
    this.#file.datasyncSync()
  }

  truncateSync(sizeBytes: number): void {
    try {
      this.#file.truncateSync(sizeBytes)
    } catch (error) {
      // the kernel fills the rest of the last page with zeros and must read that page first
      if (errnoOf(error) !== 'EIO' || !this.#lost.isLostSync(this.#path, sizeBytes)) throw error
      this.#file.truncateSync(sizeBytes - (sizeBytes % PAGE_BYTES))
      this.#file.truncateSync(sizeBytes)
    }
    this.#lost.forget(this.#path, sizeBytes)
  }

  sizeSync(): number {
    return this.#file.sizeSync()
  }

  closeSync(): void {
    this.#file.closeSync()
  }

  /**
   * Splits a read into pages and yields those that are not known to be lost.
   * @returns bytes read; fewer than requested only at the end of the file
   */
  *#parts(target: Buffer, position: number): Generator<Part, number, number> {
    for (let done = 0; done < target.length; ) {
      const at = position + done
      const part = target.subarray(done, done + PAGE_BYTES - (at % PAGE_BYTES))
      const bytes = this.#lost.isKnown(this.#path, at)
        ? this.#zeros(part, at)
        : yield { target: part, position: at }
      done += bytes
      if (bytes < part.length) return done
    }
    return target.length
  }

  #readPartSync({ target, position }: Part, reading: Reading): number {
    const within = position % PAGE_BYTES
    const readPage = (): Buffer | undefined => this.#file.readPageSync?.(position - within)
    let page = reading.isCacheFailing ? readPage() : undefined
    if (page && isFilled(page)) return page.subarray(within).copy(target)
    try {
      reading.isCacheFailing = false
      return this.#file.readSync(target, position)
    } catch (error) {
      if (errnoOf(error) !== 'EIO' || !this.#mayWait()) throw error
      reading.isCacheFailing = true
      page ??= readPage()
      if (!page && !this.#lost.isLostSync(this.#path, position)) throw error
      return page?.subarray(within).copy(target) ?? this.#zeros(target, position)
    }
  }

  async #readPart({ target, position }: Part, reading: Reading): Promise<number> {
    const within = position % PAGE_BYTES
    const readPage = async (): Promise<Buffer | undefined> => this.#file.readPage?.(position - within)
    let page = reading.isCacheFailing ? await readPage() : undefined
    if (page && isFilled(page)) return page.subarray(within).copy(target)
    try {
      reading.isCacheFailing = false
      return await this.#file.read(target, position)
    } catch (error) {
      if (errnoOf(error) !== 'EIO') throw error
      reading.isCacheFailing = true
      page ??= await readPage()
      if (!page && !(await this.#lost.isLost(this.#path, position))) throw error
      return page?.subarray(within).copy(target) ?? this.#zeros(target, position)
    }
  }

  #zeros(target: Buffer, position: number): number {
    const bytes = Math.min(target.length, Math.max(this.#file.sizeSync() - position, 0))
    target.fill(0, 0, bytes)
    return bytes
  }

  /** The first and last page if the write covers only a part of them: the kernel must read such pages first. */
  #edges(buffers: readonly Buffer[], position: number): number[] {
    let end = position
    for (const { length } of buffers) end += length
    const inside = [position, end].filter((at) => at % PAGE_BYTES !== 0)
    return [...new Set(inside.map((at) => at - (at % PAGE_BYTES)))]
  }

  /**
   * Overwrites lost pages completely, which makes them readable again, unless that has already
   * happened.
   */
  #renew(pages: readonly number[]): void {
    for (const start of pages) {
      if (!this.#lost.isKnown(this.#path, start)) continue
      const sizeBytes = this.#file.sizeSync()
      if (start + PAGE_BYTES <= sizeBytes) this.#file.writeSync([ZEROS], start)
      else {
        // the last page of the file: it must not grow
        this.#file.truncateSync(start)
        this.#file.truncateSync(sizeBytes)
      }
      this.#lost.forget(this.#path, start, start + PAGE_BYTES)
    }
  }
}

/** After a failed sync, only the page cache has what was appended. The device's page then ends early, or with zeros. */
function isFilled(page: Buffer): boolean {
  return (page[PAGE_BYTES - 1] ?? 0) !== 0
}

/** The pages whose loss can fail a write to a part of this one: all of its unit, if the device has the page itself. */
function suspectsOf(page: number, onDevice: Buffer | undefined): number[] {
  if (!onDevice) return [page]
  const start = page - (page % UNIT_BYTES_MAX)
  return Array.from({ length: UNIT_BYTES_MAX / PAGE_BYTES }, (_, index) => start + index * PAGE_BYTES)
}
