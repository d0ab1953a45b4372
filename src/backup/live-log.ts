import { errnoOf, MqError } from '../base/errors.ts'
import type { Disk, File, Logger } from '../base/host.ts'
import { highestOf } from '../base/lists.ts'
import { crc32OfAll } from '../protocol/bytes/crc32.ts'
import { MAGIC_AT } from '../protocol/message/record-draft.ts'
import type { BlockCheck } from '../store/checksums/block-check.ts'
import { savedChecksums } from '../store/checksums/saved-checksums.ts'
import { LogWalk } from '../store/commit-log/log-walk.ts'
import { type LogBytes, lastWhole } from '../store/commit-log/whole-records.ts'
import { filesIn } from '../store/files/file-folders.ts'
import { summedPositions } from '../store/recovery/recovery-positions.ts'
import type { HeldFiles } from './held-files.ts'
import { CHUNK_BYTES } from './job.ts'
import type { LogMark, SavedLog } from './manifest.ts'

/** The broker has changed what was being read, so that this step must begin again. */
export class StoreMoved extends Error {}

/** Calls a function that reads files which the broker may delete. @throws StoreMoved */
export function whileThere<Result>(read: () => Result): Result {
  try {
    return read()
  } catch (cause) {
    if (errnoOf(cause) !== 'ENOENT') throw cause
    throw new StoreMoved('a file was deleted', { cause })
  }
}

interface Store {
  readonly rootDir: string
  readonly logger: Logger
  readonly held: HeldFiles
}

/**
 * The files that a log has at one moment, read without a lock while its broker may write, cut and delete
 * them. Besides `HeldFiles`, only one is open at a time, because the disk does not get the space of an open file
 * back: the broker would delete further messages for it. All methods throw `StoreMoved` if a file is gone.
 */
export class LiveLog implements LogBytes {
  readonly files: SavedLog['files']
  /** 0 without files. */
  readonly fileBytes: number
  readonly #disk: Disk
  readonly #store: Store
  #check: BlockCheck | undefined
  readonly #paths = new Map<number, string>()
  #open: { readonly start: number; readonly file: File } | undefined

  /** @throws MqError storeUnreadable */
  constructor(disk: Disk, dirs: readonly string[], store: Store) {
    this.#store = store
    this.#disk = disk
    const list = (): string[] => dirs.flatMap((dir) => filesIn(disk, dir).map((name) => `${dir}/${name}`))
    const paths = list()
    const found = paths.map((path) => {
      const stat = disk.statSync(path)
      if (!stat) throw new StoreMoved('a file of the log was deleted')
      return { ...stat, path, start: Number(path.slice(path.lastIndexOf('/') + 1)) }
    })
    // a file between two others could be missing only because their folders were read at different times
    if (list().join() !== paths.join()) throw new StoreMoved('the log has other files')
    found.sort((one, other) => one.start - other.start)
    // a file gets its size after its name
    if (found.at(-1)?.sizeBytes === 0) found.pop()
    this.fileBytes = highestOf(
      found.map(({ sizeBytes }) => sizeBytes),
      0,
    )
    for (const { path, start } of found) {
      const other = this.#paths.get(start)
      if (other !== undefined) throw unreadable(`${path} and ${other} have the same name: move the copy away`)
      if (start % this.fileBytes !== 0)
        throw unreadable(`${path} does not begin at a multiple of the file size (${this.fileBytes} bytes)`)
      this.#paths.set(start, path)
    }
    this.files = found.map(({ modifiedMs, start }) => ({ start, modifiedMs }))
  }

  get firstOffset(): number {
    return this.files[0]?.start ?? 0
  }

  startOf(offset: number): number {
    return offset - (offset % this.fileBytes)
  }

  has(offset: number): boolean {
    return this.#paths.has(this.startOf(offset))
  }

  pathOf(offset: number): string {
    return this.#paths.get(this.startOf(offset)) ?? ''
  }

  /** Reads within one file. What a file lacks of its size reads as zeros. */
  readSync(target: Buffer, offset: number): number {
    const bytes = this.readRawSync(target, offset)
    if (bytes === 0) return 0
    this.#check ??= savedChecksums(this, {
      disk: this.#disk,
      ...this.#store,
      summedEnd: () => summedPositions(this.#disk, this.#store.rootDir, this.#store.logger),
    })
    this.#check.verify(target.subarray(0, bytes), offset)
    return bytes
  }

  isDamaged(from: number, end: number): boolean {
    return this.#check?.isDamaged(from, end) ?? false
  }

  /** Reads the checksums again, because the broker may have cut the log since. */
  reloadChecksums(): void {
    this.#check = undefined
  }

  /** Like `readSync`, without the checksums. */
  readRawSync(target: Buffer, offset: number): number {
    if (!this.has(offset)) return 0
    const start = this.startOf(offset)
    const file = this.#store.held.get(this.pathOf(start)) ?? this.#opened(start)
    const part = target.subarray(0, Math.min(target.length, start + this.fileBytes - offset))
    part.fill(0, file.readSync(part, offset - start))
    return part.length
  }

  /** The bytes of the file that contains this offset, so that a walk ends with it. */
  fileAt(offset: number): LogBytes {
    const start = this.startOf(offset)
    return {
      fileBytes: this.fileBytes,
      has: (at) => this.startOf(at) === start,
      startOf: (at) => this.startOf(at),
      readSync: (target, at) => this.readSync(target, at),
      isDamaged: (from, end) => this.isDamaged(from, end),
    }
  }

  /** Offset before which all files are complete: the start of the last one that has begun. */
  get completeEnd(): number {
    const head = Buffer.alloc(8)
    const begun = this.files.findLast(({ start }) => this.readSync(head, start) > 0 && head.some(Boolean))
    return begun?.start ?? this.firstOffset
  }

  /**
   * Searches backwards for the last whole record, so that no damage hides it.
   * @returns its offset; the start of the log if it has none
   */
  findLastRecord(): number {
    for (const { start } of this.files.toReversed()) {
      const dataEnd = whileThere(() => this.#disk.dataEndSync(this.pathOf(start), 0))
      const before = start + Math.min(dataEnd, this.fileBytes - 1)
      let last = lastWhole(this, before, Number.POSITIVE_INFINITY)
      // a walk also notices records that are torn
      while (last && !new LogWalk(this, last.at, undefined, last.bytes).next())
        last = lastWhole(this, last.at, Number.POSITIVE_INFINITY)
      if (last) return last.at
    }
    return this.firstOffset
  }

  /**
   * Follows the records that were written since `findLastRecord`.
   * @returns the last one; undefined if there is none at this offset
   */
  lastRecordFrom(offset: number): LogMark | undefined {
    const walk = new LogWalk(this, offset, undefined, CHUNK_BYTES)
    let [from, end] = [0, 0]
    while (walk.next()) [from, end] = [walk.record.physicalOffset, walk.end]
    return end === 0 ? undefined : this.markOf(from, end)
  }

  markOf(from: number, end: number): LogMark {
    return { from, end, crc: this.#crcOf(from, end) }
  }

  /** The last record of each file that ends before an offset. A cut of the log within a file changes it. */
  fileTailsBefore(offset: number): LogMark[] {
    return this.files.flatMap(({ start }) => {
      const fileEnd = start + this.fileBytes
      const last = fileEnd <= offset && lastWhole(this, fileEnd - 1, Number.POSITIVE_INFINITY)
      return last ? this.markOf(last.at, last.at + last.bytes) : []
    })
  }

  /** Whether the log has the bytes of a mark. */
  holds({ crc, end, from }: LogMark): boolean {
    return this.has(from) && this.startOf(end - 1) === this.startOf(from) && this.#crcOf(from, end) === crc
  }

  /**
   * Reads a part of one file. A chunk is valid until the next one. A record that only the checksums show to be damaged
   * loses its magic, because a backup does not have them.
   */
  *chunksOf(from: number, end: number): Generator<Buffer> {
    const buffer = Buffer.allocUnsafe(Math.min(end - from, CHUNK_BYTES))
    for (let at = from; at < end; at += buffer.length) {
      const chunk = buffer.subarray(0, Math.min(buffer.length, end - at))
      this.readSync(chunk, at)
      for (const record of this.#check?.damagedRecords(at, end) ?? []) {
        const magicAt = record.from + MAGIC_AT - at
        if (magicAt >= 0 && magicAt < chunk.length) chunk[magicAt] = 0
      }
      yield chunk
    }
  }

  /** Closes the open file. The next read opens one again. */
  close(): void {
    this.#open?.file.closeSync()
    this.#open = undefined
  }

  #opened(start: number): File {
    if (this.#open?.start !== start) {
      this.close()
      this.#open = { start, file: whileThere(() => this.#disk.openSync(this.pathOf(start), 'read')) }
    }
    return this.#open.file
  }

  #crcOf(from: number, end: number): number {
    let crc = 0
    for (const chunk of this.chunksOf(from, end)) crc = crc32OfAll([chunk], crc)
    return crc
  }
}

function unreadable(message: string): MqError {
  return new MqError('storeUnreadable', message)
}
