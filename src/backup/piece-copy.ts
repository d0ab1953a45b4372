import { crc32OfAll } from '../protocol/bytes/crc32.ts'
import { BLANK_BYTES } from '../protocol/message/record-draft.ts'
import type { RecordScan } from '../protocol/message/record-scan.ts'
import { LogWalk } from '../store/commit-log/log-walk.ts'
import type { BackupFileWriter, BackupFolder } from './backup-folder.ts'
import { CHUNK_BYTES, type Job } from './job.ts'
import { type LiveLog, StoreChangedError } from './live-log.ts'
import type { BackupLogPiece, DamagedRange, LogMark } from './manifest.ts'

/** Target size of a log piece. An interrupted backup has to copy at most this much again. */
const PIECE_BYTES = 256 * 1024 * 1024

interface PieceCopyParts {
  readonly log: LiveLog
  readonly folder: BackupFolder
  readonly job: Job
}

/** Copies one log piece. It checks each record and writes exactly the bytes that it has checked. */
export class PieceCopy {
  readonly #parts: PieceCopyParts
  readonly #from: number
  readonly #damage: DamagedRange[] = []
  /** Buffer for bytes that are not written yet. */
  readonly #chunk: Buffer
  #chunkBytes = 0
  /** Log offset after the last byte that was copied. */
  #logOffset: number
  #records = 0
  #batchedMessages: number | undefined
  #lastRecordAt = -1
  #firstRecord: LogMark | undefined
  #lastRecord: LogMark | undefined
  /** Bytes read earlier, with their CRC. If the log no longer has them, it was truncated and the copy is invalid. */
  #truncationGuard: LogMark | undefined

  /** @param before the last record of the previous piece */
  constructor(parts: PieceCopyParts, from: number, before: LogMark | undefined) {
    this.#parts = parts
    this.#from = from
    this.#logOffset = from
    this.#truncationGuard = before
    this.#chunk = Buffer.allocUnsafe(Math.min(CHUNK_BYTES, parts.log.fileBytes))
  }

  /**
   * @param limit end of the data known to be written, within the same log file
   * @throws StoreChangedError; the disk's error
   */
  async run(limit: number): Promise<BackupLogPiece> {
    const { folder } = this.#parts
    const file = folder.create()
    try {
      const end = await this.#copyRecords(file, limit)
      await this.#write(file)
      return await file.keep((stored) => ({
        ...{ from: this.#from, end, ...stored, records: this.#records, damage: this.#damage },
        ...{ head: this.#firstRecord, tail: this.#lastRecord },
        ...(this.#batchedMessages !== undefined && { batchedMessages: this.#batchedMessages }),
      }))
    } finally {
      file.close()
    }
  }

  /** @returns the end of the piece */
  async #copyRecords(file: BackupFileWriter, limit: number): Promise<number> {
    const bytes = this.#parts.log.fileAt(this.#from)
    const gaps: DamagedRange[] = []
    const passes = ({ end, from, reason }: DamagedRange): boolean =>
      gaps.push({ from, end: Math.min(end, limit), reason }) > 0
    const walk = new LogWalk(bytes, this.#from, { end: limit, knownEnd: limit, passes }, CHUNK_BYTES)
    const { record } = walk
    while (this.#logOffset < limit && this.#logOffset - this.#from < PIECE_BYTES) {
      const isRecord = walk.next() && record.physicalOffset < limit
      if (gaps.length > 0) for (const gap of gaps.splice(0)) await this.#copyDamagedRange(file, gap)
      if (!isRecord) {
        // The rest of the file is padding, so copy only the padding's header.
        await this.#copyRaw(file, Math.min(this.#logOffset + BLANK_BYTES, limit))
        return limit
      }
      if (this.#chunkBytes + record.bytes > this.#chunk.length) await this.#write(file)
      const whole = record.buffer.subarray(record.at, record.at + record.bytes)
      this.#firstRecord ??= { from: this.#logOffset, end: walk.end, crc: crc32OfAll([whole]) }
      this.#lastRecordAt = this.#logOffset
      this.#logOffset = walk.end
      this.#countRecord(record)
      if (whole.length > this.#chunk.length) await this.#write(file, whole)
      else this.#chunkBytes += whole.copy(this.#chunk, this.#chunkBytes)
    }
    return this.#logOffset
  }

  #countRecord({ count, isBatch }: RecordScan): void {
    this.#records++
    if (isBatch) this.#batchedMessages = (this.#batchedMessages ?? 0) + count - 1
  }

  /** Copies a damaged log range as it is, so that later records keep their offsets. A restore cuts it out. */
  async #copyDamagedRange(file: BackupFileWriter, gap: DamagedRange): Promise<void> {
    this.#parts.log.reloadChecksums()
    const again = new LogWalk(this.#parts.log.fileAt(gap.from), gap.from, undefined, CHUNK_BYTES)
    if (again.next() || again.end > gap.from) throw new StoreChangedError('the log was written again')
    this.#damage.push(gap)
    await this.#copyRaw(file, gap.end)
  }

  async #copyRaw(file: BackupFileWriter, end: number): Promise<void> {
    await this.#write(file)
    for (const chunk of this.#parts.log.chunksOf(this.#logOffset, end)) {
      this.#logOffset += chunk.length
      await this.#write(file, chunk)
    }
  }

  /** @param bytes the bytes to write, which end at log offset `#logOffset` */
  async #write(
    file: BackupFileWriter,
    bytes: Buffer = this.#chunk.subarray(0, this.#chunkBytes),
  ): Promise<void> {
    if (bytes.length === 0) return
    const { job, log } = this.#parts
    if (this.#truncationGuard && !log.matchesMark(this.#truncationGuard))
      throw new StoreChangedError('the log was cut')
    const [from, end, tail] = [this.#lastRecordAt, this.#logOffset, this.#lastRecord]
    const skipped = from - (end - bytes.length)
    if (from >= 0 && skipped >= 0) {
      this.#lastRecord = { from, end, crc: crc32OfAll([bytes.subarray(skipped)]) }
      this.#truncationGuard = this.#lastRecord
    } else if (tail) this.#lastRecord = { from, end, crc: crc32OfAll([bytes], tail.crc) }
    file.add(bytes)
    this.#chunkBytes = 0
    // Close the log before waiting, so that a deleted file does not keep its disk space.
    log.close()
    await job.advance(bytes.length)
  }
}
