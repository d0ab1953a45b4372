import { errnoOf, isOutOfFiles } from '../../base/errors.ts'
import type { Disk, File, OpenMode } from '../../base/host.ts'

/** Purpose of an open file. On a read-only file system, files are opened with 'read' only. */
export type HandleUse = 'read' | 'write'

/** A file that stays open until `release`, even if the pool closes it. */
export interface PinnedFile {
  readonly file: File
  release(): void
}

interface Handle {
  readonly file: File
  readonly isWritable: boolean
  pins: number
  /** Whether the handle was removed from the pool. The file is closed when its last pin is released. */
  isClosed: boolean
}

/**
 * Pool of at most `handlesMax` open files: with 50,000 queues, not every file can stay open. Closes
 * the least recently used file first.
 */
export class HandlePool {
  readonly #disk: Disk
  readonly #handlesMax: number
  /** The open files by path, least recently used first. */
  readonly #handles = new Map<string, Handle>()
  #newest: Handle | undefined

  constructor(disk: Disk, handlesMax = 512) {
    this.#disk = disk
    this.#handlesMax = handlesMax
  }

  get openCount(): number {
    return this.#handles.size
  }

  /**
   * Returns the file, opened for reading and writing. Valid until the next call of this pool.
   * @throws ENOENT when it is missing
   */
  use(path: string, use: HandleUse = 'write'): File {
    return this.#touch(path, use).file
  }

  /** Like `use`, but creates a missing file. */
  create(path: string): File {
    this.close(path)
    return this.#add(path, this.#openFile(path, 'create'), true).file
  }

  /**
   * Keeps the file open during an asynchronous call. Otherwise its handle could be closed and its
   * number reused for another file.
   */
  pin(path: string, use: HandleUse = 'write'): PinnedFile {
    const handle = this.#touch(path, use)
    handle.pins++
    const release = (): void => {
      handle.pins--
      if (handle.isClosed && handle.pins === 0) handle.file.closeSync()
    }
    return { file: handle.file, release }
  }

  /** Closes the file if it is open: before it is deleted, or after its handle has failed. */
  close(path: string): void {
    const handle = this.#handles.get(path)
    if (!handle) return
    this.#handles.delete(path)
    handle.isClosed = true
    if (handle.pins === 0) handle.file.closeSync()
  }

  closeAll(): void {
    for (const path of [...this.#handles.keys()]) this.close(path)
  }

  #touch(path: string, use: HandleUse): Handle {
    const known = this.#handles.get(path)
    if (!known || (use === 'write' && !known.isWritable)) return this.#open(path, use)
    if (known === this.#newest) return known
    this.#handles.delete(path)
    this.#handles.set(path, known)
    this.#newest = known
    return known
  }

  #open(path: string, use: HandleUse): Handle {
    this.close(path)
    try {
      return this.#add(path, this.#openFile(path, 'write'), true)
    } catch (error) {
      if (use === 'write' || errnoOf(error) !== 'EROFS') throw error
      return this.#add(path, this.#openFile(path, 'read'), false)
    }
  }

  /** If the process has too many open files, gives up half of those of the pool and tries again. */
  #openFile(path: string, mode: OpenMode, isRepeated = false): File {
    try {
      return this.#disk.openSync(path, mode)
    } catch (error) {
      if (isRepeated || !isOutOfFiles(error) || this.#handles.size === 0) throw error
      const paths = [...this.#handles.keys()]
      for (const old of paths.slice(0, Math.ceil(paths.length / 2))) this.close(old)
      return this.#openFile(path, mode, true)
    }
  }

  #add(path: string, file: File, isWritable: boolean): Handle {
    const oldest = this.#handles.size >= this.#handlesMax ? this.#handles.keys().next().value : undefined
    if (oldest !== undefined) this.close(oldest)
    const handle = { file, isWritable, pins: 0, isClosed: false }
    this.#handles.set(path, handle)
    this.#newest = handle
    return handle
  }
}
