import { dirname } from 'node:path'
import { crc32 } from 'node:zlib'
import { freeBytesIn, readFile, writeWhole } from './atomic-file.ts'
import { errnoOf, isDiskFull } from './errors.ts'
import { errnoError } from './host/errno-error.ts'
import type { Disk, File } from './host.ts'

/** Header of a twin: the size and checksums of what this program has written to the main file. */
export interface TwinHead {
  readonly bytes: number
  readonly sum: number
  /** Checksum of the `.bak`; 0 without one. */
  readonly backupSum: number
  /** The twin's modification time when it was written. It differs from the actual time if the twin was copied since. */
  readonly writtenMs: number
  /** Checksums of earlier versions, the newest first. */
  readonly earlier: readonly number[]
}

export interface TwinContent extends TwinHead {
  readonly content: Buffer
}

const HEAD_BYTES = 2048
const EARLIER_SUMS_AT = 28
const EARLIER_SUMS_MAX = (HEAD_BYTES - EARLIER_SUMS_AT) / 4
const CHUNK_BYTES = 256 * 1024

/** Free disk space that writing a twin must leave for the main files. */
const SPARE_BYTES = 1024 * 1024

/**
 * The second copy of a file. It is overwritten in place when the file is durable, so a crash damages at most one of
 * the two. A write that fails deletes it, because an outdated twin would undo changes.
 *
 *     head of 2048 bytes, in uint32: CRC-32 of its rest, bytes, sum, backupSum, count, writtenMs (double), count x earlier
 *     content
 */
export class Twin {
  readonly path: string
  readonly #disk: Disk

  constructor(disk: Disk, path: string) {
    this.#disk = disk
    this.path = path
  }

  /** @returns undefined if the twin is missing or damaged */
  read(): TwinContent | undefined {
    const bytes = readOrEmptyIfDamaged(this.#disk, this.path)
    const head = bytes && decodeHead(bytes)
    if (!bytes || !head) return undefined
    const content = bytes.subarray(HEAD_BYTES, HEAD_BYTES + head.bytes)
    return content.length === head.bytes && checksumOf(content) === head.sum
      ? { ...head, content }
      : undefined
  }

  /** Reads only the twin's header. Undefined if it is missing or damaged. */
  head(): TwinHead | undefined {
    const [bytes] = chunksOf(this.#disk, this.path, 0, HEAD_BYTES)
    return bytes && decodeHead(bytes)
  }

  /** Whether the twin and a file are intact and equal. Yields the sizes of its reads. */
  *matches(path: string): Generator<{ bytes: number }, boolean, void> {
    const head = this.head()
    if (!head) return false
    for (const chunks of [chunksOf(this.#disk, path, 0), chunksOf(this.#disk, this.path, HEAD_BYTES)]) {
      let sum = 0
      for (const chunk of chunks) {
        sum = checksumOf(chunk, sum)
        yield { bytes: chunk.length }
      }
      if (sum !== head.sum) return false
    }
    return true
  }

  /** @throws the disk's error, except for a full disk */
  async write(pieces: readonly Buffer[], backupSum: number): Promise<void> {
    const before = this.head()
    let file: File | undefined
    try {
      file = this.#open(pieces.reduce((sum, { length }) => sum + length, 0))
      // Sync the directory before writing the header, so that a twin with a header has a durable name.
      if (!before) await this.#disk.syncDir(dirname(this.path))
      let [bytes, sum] = [0, 0]
      for (const piece of pieces) {
        if (bytes === 0) writeWhole(file, piece, HEAD_BYTES)
        else
          for (let done = 0; done < piece.length; )
            done += await file.write([piece.subarray(done)], HEAD_BYTES + bytes + done)
        bytes += piece.length
        sum = checksumOf(piece, sum)
      }
      writeHeader(file, { bytes, sum, backupSum, writtenMs: this.#modifiedMs }, before)
      await file.datasync()
    } catch (error) {
      this.#deleteAfterError(error)
    } finally {
      file?.closeSync()
    }
  }

  /**
   * Like `write`, but blocking.
   * @param kept size and checksum of the existing content, to append to it
   */
  writeSync(content: Buffer, backupSum: number, kept = { bytes: 0, sum: 0 }): void {
    const before = this.head()
    let file: File | undefined
    try {
      file = this.#open(kept.bytes + content.length)
      if (!before) this.#disk.syncDirSync(dirname(this.path))
      writeWhole(file, content, HEAD_BYTES + kept.bytes)
      writeHeader(
        file,
        {
          bytes: kept.bytes + content.length,
          sum: checksumOf(content, kept.sum),
          backupSum,
          writtenMs: this.#modifiedMs,
        },
        before,
      )
      file.datasyncSync()
    } catch (error) {
      this.#deleteAfterError(error)
    } finally {
      file?.closeSync()
    }
  }

  /** Deletes the twin durably. */
  delete(): void {
    if (!this.#disk.statSync(this.path)) return
    this.#disk.unlinkSync(this.path)
    this.#disk.syncDirSync(dirname(this.path))
  }

  get #modifiedMs(): number {
    return this.#disk.statSync(this.path)?.modifiedMs ?? 0
  }

  #open(bytes: number): File {
    const dir = dirname(this.path)
    if (!this.#disk.statSync(dir)) {
      this.#disk.mkdirSync(dir)
      this.#disk.syncDirSync(dirname(dir))
    }
    const growth = HEAD_BYTES + bytes - (this.#disk.statSync(this.path)?.sizeBytes ?? 0)
    if (growth > 0 && freeBytesIn(this.#disk, dir) < growth + SPARE_BYTES)
      throw errnoError('ENOSPC', 'write', this.path)
    return this.#disk.openSync(this.path, 'create')
  }

  #deleteAfterError(error: unknown): void {
    this.delete()
    if (!isDiskFull(error)) throw error
  }
}

/** Returns the CRC-32 of a file's content; 0 for a missing or empty file. */
export function checksumOf(content: Buffer | undefined, before = 0): number {
  return content?.length ? crc32(content, before) : before
}

/** Like `readFile`, but a file with an unreadable page counts as empty. */
export function readOrEmptyIfDamaged(disk: Disk, path: string): Buffer | undefined {
  try {
    return readFile(disk, path)
  } catch (error) {
    if (errnoOf(error) === 'EIO') return Buffer.alloc(0)
    throw error
  }
}

/** Reads a file up to its end or to an unreadable page. No handle stays open between two chunks. */
export function* chunksOf(disk: Disk, path: string, from: number, bytes = CHUNK_BYTES): Generator<Buffer> {
  const end = disk.statSync(path)?.sizeBytes ?? 0
  for (let at = from; at < end; at += bytes) {
    let chunk = Buffer.allocUnsafe(Math.min(bytes, end - at))
    let file: File | undefined
    try {
      file = disk.openSync(path, 'read')
      chunk = chunk.subarray(0, file.readSync(chunk, at))
    } catch (error) {
      if (errnoOf(error) === 'EIO' || errnoOf(error) === 'ENOENT') return
      throw error
    } finally {
      file?.closeSync()
    }
    yield chunk
  }
}

function writeHeader(
  file: File,
  { backupSum, bytes, sum, writtenMs }: Omit<TwinHead, 'earlier'>,
  before?: TwinHead,
): void {
  const known = before ? [before.sum, ...before.earlier] : []
  const earlier = known.filter((each) => each !== sum).slice(0, EARLIER_SUMS_MAX)
  const head = Buffer.alloc(HEAD_BYTES)
  let at = 4
  for (const value of [bytes, sum, backupSum, earlier.length]) at = head.writeUInt32BE(value, at)
  at = head.writeDoubleBE(writtenMs, at)
  for (const value of earlier) at = head.writeUInt32BE(value, at)
  head.writeUInt32BE(checksumOf(head.subarray(4)))
  writeWhole(file, head)
  if (file.sizeSync() > HEAD_BYTES + bytes) file.truncateSync(HEAD_BYTES + bytes)
}

function decodeHead(head: Buffer): TwinHead | undefined {
  if (head.length < HEAD_BYTES || head.readUInt32BE(0) !== checksumOf(head.subarray(4, HEAD_BYTES)))
    return undefined
  const length = Math.min(head.readUInt32BE(16), EARLIER_SUMS_MAX)
  const earlier = Array.from({ length }, (_, index) => head.readUInt32BE(EARLIER_SUMS_AT + 4 * index))
  return {
    bytes: head.readUInt32BE(4),
    sum: head.readUInt32BE(8),
    backupSum: head.readUInt32BE(12),
    writtenMs: head.readDoubleBE(20),
    earlier,
  }
}
