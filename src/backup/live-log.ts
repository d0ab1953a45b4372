import { errnoOf, MqError } from '../base/errors.ts'
import type { Disk, File, Logger } from '../base/host.ts'
import { highestOf } from '../base/lists.ts'
import { crc32OfAll } from '../protocol/bytes/crc32.ts'
import { MAGIC_AT } from '../protocol/message/record-draft.ts'
import type { BlockCheck } from '../store/checksums/block-check.ts'
import { savedChecksums } from '../store/checksums/saved-checksums.ts'
import { LogWalk } from '../store/commit-log/log-walk.ts'
import { type LogBytes, lastValidRecord } from '../store/commit-log/whole-records.ts'
import { filesIn } from '../store/files/file-folders.ts'
import { positionsWithChecksums } from '../store/recovery/recovery-positions.ts'
import type { HeldFiles } from './held-files.ts'
import { CHUNK_BYTES } from './job.ts'
import type { LogMark, SavedLog } from './manifest.ts'

/** Thrown when the broker has changed the files being read, so that the backup step must be retried. */
export class StoreChangedError extends Error {}

/** Runs a read of files that the broker may delete. @throws StoreChangedError if a file is gone */
export function readUnlessDeleted<Result>(read: () => Result): Result {
  try {
    return read()
  } catch (cause) {
    if (errnoOf(cause) !== 'ENOENT') throw cause
    throw new StoreChangedError('a file was deleted', { cause })
  }
}

interface Store {
  readonly rootDir: string
  readonly logger: Logger
  readonly held: HeldFiles
}

/**
 * A log's files at one moment, read without a lock while the broker may write, truncate and delete them. Apart from
 * `HeldFiles`, only one is open at a time: an open file's space is not freed, so the broker would delete more messages.
 * All methods throw `StoreChangedError` if a file is gone.
 */
export class LiveLog implements LogBytes {
  readonly files: SavedLog['files']
  /** Size of each log file. 0 if there are no files. */
  readonly fileBytes: number
  readonly #disk: Disk
  readonly #store: Store
  #blockChecksums: BlockCheck | undefined
  readonly #paths = new Map<number, string>()
  #openFile: { readonly start: number; readonly file: File } | undefined

  /** @throws MqError storeUnreadable */
  constructor(disk: Disk, dirs: readonly string[], store: Store) {
    this.#store = store
    this.#disk = disk
    const list = (): string[] => dirs.flatMap((dir) => filesIn(disk, dir).map((name) => `${dir}/${name}`))
    const paths = list()
    const found = paths.map((path) => {
      const stat = disk.statSync(path)
      if (!stat) throw new StoreChangedError('a file of the log was deleted')
      return { ...stat, path, start: Number(path.slice(path.lastIndexOf('/') + 1)) }
    })
    // List the files again: one could seem missing only because the log's folders were read at different times.
    if (list().join() !== paths.join()) throw new StoreChangedError('the log has other files')
    found.sort((one, other) => one.start - other.start)
    // Ignore an empty last file: the broker creates a file before it sets the size.
    if (found.at(-1)?.sizeBytes === 0) found.pop()
    this.fileBytes = highestOf(
      found.map(({ sizeBytes }) => sizeBytes),
      0,
    )
    for (const { path, start } of found) {
      const other = this.#paths.get(start)
      if (other !== undefined)
        throw unreadableStoreError(`${path} and ${other} have the same name: move the copy away`)
      if (start % this.fileBytes !== 0)
        throw unreadableStoreError(
          `${path} does not begin at a multiple of the file size (${this.fileBytes} bytes)`,
        )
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

  /** Reads within one file. Bytes beyond the end of a short file read as zeros. */
  readSync(target: Buffer, offset: number): number {
    const bytes = this.readRawSync(target, offset)
    if (bytes === 0) return 0
    this.#blockChecksums ??= savedChecksums(this, {
      disk: this.#disk,
      ...this.#store,
      summedEnd: () => positionsWithChecksums(this.#disk, this.#store.rootDir, this.#store.logger),
    })
    this.#blockChecksums.verify(target.subarray(0, bytes), offset)
    return bytes
  }

  isDamaged(from: number, end: number): boolean {
    return this.#blockChecksums?.isDamaged(from, end) ?? false
  }

  /** Reads the checksums again, because the broker may have truncated the log since. */
  reloadChecksums(): void {
    this.#blockChecksums = undefined
  }

  /** Reads bytes from one log file without verifying checksums. */
  readRawSync(target: Buffer, offset: number): number {
    if (!this.has(offset)) return 0
    const start = this.startOf(offset)
    const file = this.#store.held.get(this.pathOf(start)) ?? this.#openFileAt(start)
    const part = target.subarray(0, Math.min(target.length, start + this.fileBytes - offset))
    part.fill(0, file.readSync(part, offset - start))
    return part.length
  }

  /** Returns a view of only the log file that contains this offset, so that a scan stops at its end. */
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

  /** Offset before which all log files are complete: the start of the last file that has data. */
  get completeEnd(): number {
    const head = Buffer.alloc(8)
    const begun = this.files.findLast(({ start }) => this.readSync(head, start) > 0 && head.some(Boolean))
    return begun?.start ?? this.firstOffset
  }

  /**
   * Searches backwards for the last intact record, so that earlier damage cannot hide it.
   * @returns its offset, or the start of the log if there is no record
   */
  findLastRecord(): number {
    for (const { start } of this.files.toReversed()) {
      const dataEnd = readUnlessDeleted(() => this.#disk.dataEndSync(this.pathOf(start), 0))
      const before = start + Math.min(dataEnd, this.fileBytes - 1)
      let last = lastValidRecord(this, before, Number.POSITIVE_INFINITY)
      // Verify the record with a `LogWalk`, which also detects torn records.
      while (last && !new LogWalk(this, last.at, undefined, last.bytes).next())
        last = lastValidRecord(this, last.at, Number.POSITIVE_INFINITY)
      if (last) return last.at
    }
    return this.firstOffset
  }

  /**
   * Scans the log from a known record to its current end.
   * @returns the last record; undefined if there is no record at this offset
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

  /** Returns the last record of each log file before an offset, by which a later truncation can be detected. */
  fileTailsBefore(offset: number): LogMark[] {
    return this.files.flatMap(({ start }) => {
      const fileEnd = start + this.fileBytes
      const last = fileEnd <= offset && lastValidRecord(this, fileEnd - 1, Number.POSITIVE_INFINITY)
      return last ? this.markOf(last.at, last.at + last.bytes) : []
    })
  }

  /** Whether a byte range of the log still has the CRC that was recorded for it. */
  matchesMark({ crc, end, from }: LogMark): boolean {
    return this.has(from) && this.startOf(end - 1) === this.startOf(from) && this.#crcOf(from, end) === crc
  }

  /**
   * Reads a range of one file in chunks, each valid until the next. Backups omit the log's block checksums, so a record
   * that fails only those has its magic number erased, which marks it as damaged.
   */
  *chunksOf(from: number, end: number): Generator<Buffer> {
    const buffer = Buffer.allocUnsafe(Math.min(end - from, CHUNK_BYTES))
    for (let at = from; at < end; at += buffer.length) {
      const chunk = buffer.subarray(0, Math.min(buffer.length, end - at))
      this.readSync(chunk, at)
      for (const record of this.#blockChecksums?.damagedRecords(at, end) ?? []) {
        const magicAt = record.from + MAGIC_AT - at
        if (magicAt >= 0 && magicAt < chunk.length) chunk[magicAt] = 0
      }
      yield chunk
    }
  }

  /** Closes the open file. The next read opens one again. */
  close(): void {
    this.#openFile?.file.closeSync()
    this.#openFile = undefined
  }

  #openFileAt(start: number): File {
    if (this.#openFile?.start !== start) {
      this.close()
      this.#openFile = {
        start,
        file: readUnlessDeleted(() => this.#disk.openSync(this.pathOf(start), 'read')),
      }
    }
    return this.#openFile.file
  }

  #crcOf(from: number, end: number): number {
    let crc = 0
    for (const chunk of this.chunksOf(from, end)) crc = crc32OfAll([chunk], crc)
    return crc
  }
}

function unreadableStoreError(message: string): MqError {
  return new MqError('storeUnreadable', message)
}
