import { errnoOf } from '../../errors.ts'
import { type File, PAGE_BYTES } from '../../host.ts'
import { FailingUnit, pagesNear } from './cache-units.ts'
import type { LostPages } from './lost-pages.ts'

const ZEROS = Buffer.alloc(PAGE_BYTES)

/** The part of a read that is on one page. */
interface Part {
  readonly target: Buffer
  readonly position: number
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
   * @param mayWait whether a synchronous read may wait for the device to find out which pages are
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
    const unit = new FailingUnit()
    let part = parts.next()
    while (!part.done) part = parts.next(this.#readPartSync(part.value, unit))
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
    const unit = new FailingUnit()
    let part = parts.next()
    while (!part.done) part = parts.next(await this.#readPart(part.value, unit))
    return part.value
  }

  writeSync(buffers: readonly Buffer[], position: number): number {
    let written: number
    try {
      written = this.#file.writeSync(buffers, position)
    } catch (error) {
      this.#renewCausesSync(error, edgesOf(position, endOf(buffers, position)))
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
      await this.#renewCauses(error, edgesOf(position, endOf(buffers, position)))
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
      // the kernel fills the rest of the last page with zeros
      this.#renewCausesSync(error, edgesOf(Math.min(sizeBytes, this.#file.sizeSync())))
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

  #readPartSync({ target, position }: Part, unit: FailingUnit): number {
    const page = pageOf(position)
    let onDevice = unit.isFailing ? this.#file.readPageSync?.(page) : undefined
    if (onDevice && unit.isCurrent(page, onDevice)) return onDevice.subarray(position - page).copy(target)
    try {
      const bytes = this.#file.readSync(target, position)
      unit.noteSuccess()
      return bytes
    } catch (error) {
      if (errnoOf(error) !== 'EIO' || !this.#mayWait()) throw error
      onDevice ??= this.#file.readPageSync?.(page)
      unit.noteFailure(page, onDevice !== undefined)
      if (!onDevice && !this.#lost.isLostSync(this.#path, position)) throw error
      return onDevice?.subarray(position - page).copy(target) ?? this.#zeros(target, position)
    }
  }

  async #readPart({ target, position }: Part, unit: FailingUnit): Promise<number> {
    const page = pageOf(position)
    let onDevice = unit.isFailing ? await this.#file.readPage?.(page) : undefined
    if (onDevice && unit.isCurrent(page, onDevice)) return onDevice.subarray(position - page).copy(target)
    try {
      const bytes = await this.#file.read(target, position)
      unit.noteSuccess()
      return bytes
    } catch (error) {
      if (errnoOf(error) !== 'EIO') throw error
      onDevice ??= await this.#file.readPage?.(page)
      unit.noteFailure(page, onDevice !== undefined)
      if (!onDevice && !(await this.#lost.isLost(this.#path, position))) throw error
      return onDevice?.subarray(position - page).copy(target) ?? this.#zeros(target, position)
    }
  }

  #zeros(target: Buffer, position: number): number {
    const bytes = Math.min(target.length, Math.max(this.#file.sizeSync() - position, 0))
    target.fill(0, 0, bytes)
    return bytes
  }

  /** Renews the lost pages that can have failed a change of these edges. Throws the error if there are none. */
  #renewCausesSync(error: unknown, edges: readonly number[]): void {
    if (errnoOf(error) !== 'EIO') throw error
    const lost = edges
      .flatMap((edge) => this.#suspectsSync(edge))
      .filter((page) => this.#lost.isLostSync(this.#path, page))
    if (lost.length === 0) throw error
    this.#renew(lost)
  }

  async #renewCauses(error: unknown, edges: readonly number[]): Promise<void> {
    if (errnoOf(error) !== 'EIO') throw error
    const lost: number[] = []
    for (const edge of edges)
      for (const page of await this.#suspects(edge))
        if (await this.#lost.isLost(this.#path, page)) lost.push(page)
    if (lost.length === 0) throw error
    this.#renew(lost)
  }

  /** If the device has the edge itself, the cause is in its unit. A page that only the cache has must be kept. */
  #suspectsSync(edge: number): number[] {
    if (!this.#file.readPageSync?.(edge)) return [edge]
    return pagesNear(edge).filter((page) => !this.#file.readPageSync?.(page) && !this.#isCached(page))
  }

  async #suspects(edge: number): Promise<number[]> {
    if (!(await this.#file.readPage?.(edge))) return [edge]
    const pages: number[] = []
    for (const page of pagesNear(edge))
      if (!(await this.#file.readPage?.(page)) && !this.#isCached(page)) pages.push(page)
    return pages
  }

  #isCached(page: number): boolean {
    if (this.#lost.isKnown(this.#path, page)) return false
    try {
      this.#file.readSync(Buffer.alloc(1), page)
      return true
    } catch (error) {
      if (errnoOf(error) !== 'EIO') throw error
      return false
    }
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

function pageOf(position: number): number {
  return position - (position % PAGE_BYTES)
}

function endOf(buffers: readonly Buffer[], position: number): number {
  return buffers.reduce((end, { length }) => end + length, position)
}

/** The pages that a change with these ends covers only in part. The kernel must read them first. */
function edgesOf(...ends: number[]): number[] {
  return [...new Set(ends.filter((at) => at % PAGE_BYTES !== 0).map(pageOf))]
}
