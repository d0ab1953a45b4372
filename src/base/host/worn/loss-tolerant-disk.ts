import { errnoOf } from '../../errors.ts'
import type { Disk, DiskLock, DiskSpace, File, FileStat, Logger, OpenMode } from '../../host.ts'
import { LossTolerantFile } from './loss-tolerant-file.ts'
import { LostPages } from './lost-pages.ts'

const READ_BYTES = 1024 * 1024

/**
 * A disk whose lost pages read as zeros, for commit log, consume queues and index. Only for files whose readers verify
 * the data.
 */
export class LossTolerantDisk implements Disk {
  readonly #disk: Disk
  readonly #lost: LostPages
  readonly #mayWait: () => boolean

  /** @param mayWait whether a synchronous read may wait to find out which pages are lost. Default: always. */
  constructor(disk: Disk, log: Logger, mayWait: () => boolean = () => true) {
    this.#disk = disk
    this.#lost = new LostPages(disk, log)
    this.#mayWait = mayWait
  }

  openSync(path: string, mode: OpenMode): File {
    const file = this.#disk.openSync(path, mode)
    this.#lost.opened(path)
    return new LossTolerantFile(file, path, this.#lost, this.#mayWait)
  }

  /** Whether a page of a file between two positions is known to be lost. */
  hasLost(path: string, from: number, end: number): boolean {
    return this.#lost.has(path, from, end)
  }

  mkdirSync(path: string): void {
    this.#disk.mkdirSync(path)
  }

  listSync(path: string): string[] {
    return this.#disk.listSync(path)
  }

  list(path: string): Promise<string[]> {
    return this.#disk.list(path)
  }

  statSync(path: string): FileStat | undefined {
    return this.#disk.statSync(path)
  }

  dataEndSync(path: string, position: number, isCached?: boolean): number {
    if (!this.#lost.has(path)) {
      try {
        return this.#disk.dataEndSync(path, position, isCached)
      } catch (error) {
        if (errnoOf(error) !== 'EIO') throw error
      }
    }
    const file = this.openSync(path, 'read')
    try {
      return dataEndIn(file, position)
    } finally {
      file.closeSync()
    }
  }

  isOnDeviceSync(path: string, from: number, end: number): boolean {
    return this.#disk.isOnDeviceSync?.(path, from, end) ?? true
  }

  get refusesPipes(): boolean {
    return this.#disk.refusesPipes ?? false
  }

  renameSync(from: string, to: string): void {
    this.#disk.renameSync(from, to)
    for (const path of [from, to]) this.#lost.forget(path)
  }

  unlinkSync(path: string): void {
    this.#disk.unlinkSync(path)
    this.#lost.forget(path)
  }

  async unlink(path: string): Promise<void> {
    await this.#disk.unlink(path)
    this.#lost.forget(path)
  }

  rmdirSync(path: string): void {
    this.#disk.rmdirSync(path)
  }

  syncDirSync(path: string): void {
    this.#disk.syncDirSync(path)
  }

  syncDir(path: string, isUrgent?: boolean): Promise<void> {
    return this.#disk.syncDir(path, isUrgent)
  }

  space(path: string): DiskSpace {
    return this.#disk.space(path)
  }

  deviceReads(): number | undefined {
    return this.#disk.deviceReads()
  }

  lockSync(path: string): DiskLock {
    return this.#disk.lockSync(path)
  }
}

/** Like `Disk.dataEndSync`, but reads through the file. */
function dataEndIn(file: File, position: number): number {
  const buffer = Buffer.allocUnsafeSlow(READ_BYTES)
  const zeros = Buffer.alloc(READ_BYTES)
  let end = position
  for (let at = position; ; ) {
    const bytes = file.readSync(buffer, at)
    if (bytes === 0) return end
    let length = bytes
    if (buffer.compare(zeros, 0, bytes, 0, bytes) === 0) length = 0
    while (length > 0 && buffer[length - 1] === 0) length--
    if (length > 0) end = at + length
    at += bytes
  }
}
