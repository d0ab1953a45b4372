import { errnoOf } from '../../errors.ts'
import { type File, PAGE_BYTES } from '../../host.ts'
import type { LostPages } from './lost-pages.ts'

const ZEROS = Buffer.alloc(PAGE_BYTES)

/** The part of a read that is on one page. */
interface Part {
  readonly target: Buffer
  readonly position: number
}

/** What a read has learned from its earlier pages. */
interface Reading {
  /** Whether the page cache has failed. Each further attempt there could wait for the lost page again. */
  skipsCache: boolean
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
    const reading = { skipsCache: false }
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
    const reading = { skipsCache: false }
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
      const lost = this.#edges(buffers, position).filter((edge) => this.#lost.isLostSync(this.#path, edge))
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
        if (await this.#lost.isLost(this.#path, edge)) lost.push(edge)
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
    const fromDevice = (): number | undefined =>
      this.#file
        .readPageSync?.(position - within)
        ?.subarray(within)
        .copy(target)
    try {
      return (reading.skipsCache ? fromDevice() : undefined) ?? this.#file.readSync(target, position)
    } catch (error) {
      if (errnoOf(error) !== 'EIO' || !this.#mayWait()) throw error
      const count = fromDevice()
      reading.skipsCache ||= count !== undefined
      if (count === undefined && !this.#lost.isLostSync(this.#path, position)) throw error
      return count ?? this.#zeros(target, position)
    }
  }

  async #readPart({ target, position }: Part, reading: Reading): Promise<number> {
    const within = position % PAGE_BYTES
    const fromDevice = async (): Promise<number | undefined> =>
      (await this.#file.readPage?.(position - within))?.subarray(within).copy(target)
    try {
      return (
        (reading.skipsCache ? await fromDevice() : undefined) ?? (await this.#file.read(target, position))
      )
    } catch (error) {
      if (errnoOf(error) !== 'EIO') throw error
      const count = await fromDevice()
      reading.skipsCache ||= count !== undefined
      if (count === undefined && !(await this.#lost.isLost(this.#path, position))) throw error
      return count ?? this.#zeros(target, position)
    }
  }

  #zeros(target: Buffer, position: number): number {
    const bytes = Math.min(target.length, Math.max(this.#file.sizeSync() - position, 0))
    target.fill(0, 0, bytes)
    return bytes
  }

  /**
   * Positions in the first and last page if the write covers only a part of them: the kernel must
   * read such pages first.
   */
  #edges(buffers: readonly Buffer[], position: number): number[] {
    let end = position
    for (const { length } of buffers) end += length
    const edges = position % PAGE_BYTES === 0 ? [] : [position]
    const isOnePage = Math.floor(end / PAGE_BYTES) === Math.floor(position / PAGE_BYTES)
    return end % PAGE_BYTES === 0 || (isOnePage && edges.length > 0) ? edges : [...edges, end]
  }

  /**
   * Overwrites lost pages completely, which makes them readable again, unless that has already
   * happened.
   */
  #renew(positions: readonly number[]): void {
    for (const position of positions) {
      if (!this.#lost.isKnown(this.#path, position)) continue
      const start = position - (position % PAGE_BYTES)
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
