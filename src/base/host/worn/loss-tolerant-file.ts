import { errnoOf } from '../../errors.ts'
import { type File, PAGE_BYTES } from '../../host.ts'
import { type IoSteps, runAsync, runBlocking, syncOrAsync } from '../io-steps.ts'
import { FailingUnit, pagesNear } from './cache-units.ts'
import type { LostPages } from './lost-pages.ts'

const ZEROS = Buffer.alloc(PAGE_BYTES)

/**
 * A file on a disk that may lose pages. Lost pages read as zeros, which readers treat like any
 * other damage, and are readable again after they are written. If the whole device is unavailable,
 * nothing is lost, and its error is thrown.
 */
export class LossTolerantFile implements File {
  readonly #file: File
  readonly #path: string
  readonly #lost: LostPages
  readonly #mayWait: () => boolean

  /** @param mayWait whether a synchronous read may wait for the device to find out which pages are lost */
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
    return runBlocking(this.#readPages(target, position, this.#mayWait))
  }

  async read(target: Buffer, position: number): Promise<number> {
    if (!this.#lost.has(this.#path, position, position + target.length)) {
      try {
        return await this.#file.read(target, position)
      } catch (error) {
        if (errnoOf(error) !== 'EIO') throw error
      }
    }
    return runAsync(this.#readPages(target, position, () => true))
  }

  writeSync(buffers: readonly Buffer[], position: number): number {
    let written: number
    try {
      written = this.#file.writeSync(buffers, position)
    } catch (error) {
      runBlocking(this.#repairAfterWriteError(error, partialPagesOf(position, endOf(buffers, position))))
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
      await runAsync(this.#repairAfterWriteError(error, partialPagesOf(position, endOf(buffers, position))))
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
      // Truncating zeroes the rest of the last page, which fails if that page is lost. Rewrite it and retry.
      runBlocking(
        this.#repairAfterWriteError(error, partialPagesOf(Math.min(sizeBytes, this.#file.sizeSync()))),
      )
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

  /** @returns bytes read; fewer than requested only at the end of the file */
  *#readPages(target: Buffer, position: number, mayWait: () => boolean): IoSteps<number> {
    const unit = new FailingUnit()
    for (let done = 0; done < target.length; ) {
      const at = position + done
      const part = target.subarray(done, done + PAGE_BYTES - (at % PAGE_BYTES))
      const bytes = yield* this.#readPart(part, at, unit, mayWait)
      done += bytes
      if (bytes < part.length) return done
    }
    return target.length
  }

  /** Reads within one page. */
  *#readPart(target: Buffer, position: number, unit: FailingUnit, mayWait: () => boolean): IoSteps<number> {
    const page = pageOf(position)
    if (this.#lost.isKnownLost(this.#path, page)) {
      unit.recordLostPage(page)
      return this.#fillWithZeros(target, position)
    }
    let onDevice = unit.isFailing ? yield* this.#readDevice(page) : undefined
    if (onDevice && unit.isCurrent(page, onDevice)) return onDevice.subarray(position - page).copy(target)
    try {
      const bytes = yield* this.#readCache(target, position)
      unit.recordSuccess()
      return bytes
    } catch (error) {
      if (errnoOf(error) !== 'EIO' || !mayWait()) throw error
      onDevice ??= yield* this.#readDevice(page)
      unit.recordFailure(page, onDevice !== undefined)
      if (!onDevice && !(yield* this.#isLost(page))) throw error
      return onDevice?.subarray(position - page).copy(target) ?? this.#fillWithZeros(target, position)
    }
  }

  #fillWithZeros(target: Buffer, position: number): number {
    const bytes = Math.min(target.length, Math.max(this.#file.sizeSync() - position, 0))
    target.fill(0, 0, bytes)
    return bytes
  }

  /** Rewrites the lost pages that can have failed a write or truncation. Throws `error` if there are none. */
  *#repairAfterWriteError(error: unknown, edges: readonly number[]): IoSteps<void> {
    if (errnoOf(error) !== 'EIO') throw error
    const lost: number[] = []
    for (const edge of edges)
      for (const page of yield* this.#suspectPages(edge)) if (yield* this.#isLost(page)) lost.push(page)
    if (lost.length === 0) throw error
    this.#rewriteLostPages(lost)
  }

  /** Returns the pages that can have failed a partial write of page `edge`: itself, or its folio's uncached pages. */
  *#suspectPages(edge: number): IoSteps<number[]> {
    if (!(yield* this.#readDevice(edge))) return (yield* this.#isCached(edge)) ? [] : [edge]
    const pages: number[] = []
    for (const page of pagesNear(edge))
      if (!(yield* this.#readDevice(page)) && !(yield* this.#isCached(page))) pages.push(page)
    return pages
  }

  *#isCached(page: number): IoSteps<boolean> {
    if (this.#lost.isKnownLost(this.#path, page)) return false
    try {
      yield* this.#readCache(Buffer.alloc(1), page)
      return true
    } catch (error) {
      if (errnoOf(error) !== 'EIO') throw error
      return false
    }
  }

  #readCache(target: Buffer, position: number): IoSteps<number> {
    return syncOrAsync(
      () => this.#file.readSync(target, position),
      () => this.#file.read(target, position),
    )
  }

  #readDevice(page: number): IoSteps<Buffer | undefined> {
    return syncOrAsync(
      () => this.#file.readPageSync?.(page),
      () => this.#file.readPage?.(page),
    )
  }

  #isLost(page: number): IoSteps<boolean> {
    return syncOrAsync(
      () => this.#lost.isLostSync(this.#path, page),
      () => this.#lost.isLost(this.#path, page),
    )
  }

  /** Overwrites lost pages completely, which makes them readable again, unless that has already happened. */
  #rewriteLostPages(pages: readonly number[]): void {
    for (const start of pages) {
      if (!this.#lost.isKnownLost(this.#path, start)) continue
      const sizeBytes = this.#file.sizeSync()
      if (start + PAGE_BYTES <= sizeBytes) this.#file.writeSync([ZEROS], start)
      else {
        // The last page of the file is reset by truncation, because a whole page would grow the file.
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

/** Returns the pages that a write with these boundaries covers only in part. The kernel must read them first. */
function partialPagesOf(...ends: number[]): number[] {
  return [...new Set(ends.filter((at) => at % PAGE_BYTES !== 0).map(pageOf))]
}
