import { dirname } from 'node:path'
import { errnoOf } from '../../base/errors.ts'
import type { Disk, File } from '../../base/host.ts'
import { StoreFile } from '../../base/store-file.ts'
import { int32At, int64At, putInt32, putInt64 } from '../../protocol/bytes/big-endian.ts'
import { crc32Of } from '../../protocol/bytes/crc32.ts'
import { type FileSequence, writeAll } from '../files/file-sequence.ts'
import { endOfData } from './cut-tail.ts'

/** Maximum number of log bytes in one part of the copy file. */
const PART_BYTES = 4 * 1024 * 1024

/** Size of a part's header: CRC-32 of the rest of the part, data length, and log offset. */
const HEAD_BYTES = 16

/** Consecutive bytes of the log. */
export interface LogPart {
  readonly offset: number
  readonly bytes: Buffer
}

export const UNSAVED_FILE = new StoreFile('ternmq/unsaved', {
  about:
    'copy of the end of the log after a [failed sync](../decisions/0020-after-a-failed-datasync-the-log-is-cut-first.md)',
  detectedBy: 'checksums',
  repairedFrom: 'replica',
  backup: 'leftOut',
  removedBy: 'logReset',
})

/**
 * Copy of the end of the log, in `<store>/ternmq/unsaved`, made after a failed datasync. The copy
 * is durable before the log's own files are cut and written again. If the process is killed in
 * between, the next start restores the log from it. The file is a list of parts:
 *
 *     crc32   length   log offset   bytes          the last part has no bytes
 *     int32   int32    int64        `length`
 */
export class UnsavedCopy {
  readonly #disk: Disk
  readonly #path: string

  constructor(disk: Disk, rootDir: string) {
    this.#disk = disk
    this.#path = UNSAVED_FILE.pathIn(rootDir)
  }

  /**
   * Makes a durable copy and replaces an existing one.
   * @param parts in the order of the log
   * @throws the disk's error
   */
  async save(parts: Iterable<LogPart>): Promise<void> {
    const file = this.#create()
    try {
      let at = 0
      for (const part of withTerminator(parts)) {
        const bytes = encode(part)
        for (let done = 0; done < bytes.length; ) done += await file.write([bytes.subarray(done)], at + done)
        at += bytes.length
      }
      await file.datasync()
    } finally {
      file.closeSync()
    }
    this.#putInPlace()
  }

  /** Like `save`, but synchronous, for recovery at start-up. */
  saveSync(parts: Iterable<LogPart>): void {
    const file = this.#create()
    try {
      let at = 0
      for (const part of withTerminator(parts)) {
        const bytes = encode(part)
        writeAll(file, bytes, at)
        at += bytes.length
      }
      file.datasyncSync()
    } finally {
      file.closeSync()
    }
    this.#putInPlace()
  }

  /**
   * Removes the copy once the log is durable. Must be done before new records are written after the
   * copied bytes.
   * @throws the disk's error
   */
  remove(): void {
    const paths = [this.#path, this.#temporaryPath].filter((path) => this.#disk.statSync(path))
    for (const path of paths) this.#disk.unlinkSync(path)
    if (paths.length > 0) this.#disk.syncDirSync(dirname(this.#path))
  }

  /**
   * Reads the parts of the copy. Ends early when there is none, or when it is incomplete: the log
   * was not changed then.
   */
  *read(): Generator<LogPart, void> {
    const file = this.#open()
    if (!file) return
    try {
      for (let at = 0; ; ) {
        const part = readPart(file, at)
        if (!part || part.bytes.length === 0) return
        yield part
        at += HEAD_BYTES + part.bytes.length
      }
    } finally {
      file.closeSync()
    }
  }

  /** Whether a copy of the unsynced log bytes exists and is complete. */
  get isWhole(): boolean {
    const file = this.#open()
    if (!file) return false
    try {
      for (let at = 0; ; ) {
        const part = readPart(file, at)
        if (!part) return false
        if (part.bytes.length === 0) return at > 0
        at += HEAD_BYTES + part.bytes.length
      }
    } finally {
      file.closeSync()
    }
  }

  /**
   * Whether the process died while it wrote the log again from this copy: the log then differs from
   * the copy only by zeros, and has nothing after it. Otherwise the log has been continued since,
   * and the copy is outdated.
   */
  fits(files: FileSequence): boolean {
    let end = 0
    for (const { offset, bytes } of this.read()) {
      if (end === 0 && offset > files.endOffset) return false
      const found = Buffer.alloc(bytes.length)
      files.readSync(found, offset)
      if (!found.equals(bytes) && found.some((byte, index) => byte !== 0 && byte !== bytes[index]))
        return false
      end = offset + bytes.length
    }
    return endOfData(files, end, true) === end
  }

  #open(): File | undefined {
    try {
      return this.#disk.openSync(this.#path, 'read')
    } catch (error) {
      if (errnoOf(error) === 'ENOENT') return undefined
      throw error
    }
  }

  /** Truncates an existing file first: after a failed sync, the file system does not save new data otherwise. */
  #create(): File {
    const file = this.#disk.openSync(this.#temporaryPath, 'create')
    file.truncateSync(0)
    return file
  }

  #putInPlace(): void {
    this.#disk.renameSync(this.#temporaryPath, this.#path)
    this.#disk.syncDirSync(dirname(this.#path))
  }

  get #temporaryPath(): string {
    return `${this.#path}.tmp`
  }
}

/** Truncates the log at the first part, then rewrites all parts. After a failed datasync, ext4 needs the truncation. */
export function writeAgain(files: FileSequence, parts: Iterable<LogPart>): void {
  let isCut = false
  for (const { offset, bytes } of parts) {
    if (!isCut) files.wipeAfter(offset)
    isCut = true
    files.writeSync(bytes, offset)
  }
}

/** Reads the log between two offsets, as the page cache has it. */
export function* partsOf(files: FileSequence, from: number, end: number): Generator<LogPart, void> {
  for (let offset = from; offset < end; ) {
    const bytes = Buffer.allocUnsafe(Math.min(end - offset, PART_BYTES))
    files.readSync(bytes, offset)
    yield { offset, bytes }
    offset += bytes.length
  }
}

function* withTerminator(parts: Iterable<LogPart>): Generator<LogPart, void> {
  yield* parts
  yield { offset: 0, bytes: Buffer.alloc(0) }
}

function encode({ offset, bytes }: LogPart): Buffer {
  const part = Buffer.allocUnsafe(HEAD_BYTES + bytes.length)
  putInt32(part, 4, bytes.length)
  putInt64(part, 8, offset)
  bytes.copy(part, HEAD_BYTES)
  putInt32(part, 0, crc32Of(part, 4) | 0)
  return part
}

/** Returns undefined if there is no complete part at this position. */
function readPart(file: File, at: number): LogPart | undefined {
  const head = Buffer.alloc(HEAD_BYTES)
  if (file.readSync(head, at) < HEAD_BYTES) return undefined
  const length = int32At(head, 4)
  if (length < 0 || at + HEAD_BYTES + length > file.sizeSync()) return undefined
  const part = Buffer.allocUnsafe(HEAD_BYTES + length)
  if (file.readSync(part, at) < part.length || int32At(part, 0) !== (crc32Of(part, 4) | 0)) return undefined
  return { offset: int64At(part, 8), bytes: part.subarray(HEAD_BYTES) }
}
