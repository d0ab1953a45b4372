import { crc32OfAll } from '../protocol/bytes/crc32.ts'
import { BLANK_BYTES } from '../protocol/message/record-draft.ts'
import type { RecordScan } from '../protocol/message/record-scan.ts'
import { LogWalk } from '../store/commit-log/log-walk.ts'
import type { BackupFolder, NewFile } from './backup-folder.ts'
import { CHUNK_BYTES, type Job } from './job.ts'
import { type LiveLog, StoreMoved } from './live-log.ts'
import type { Damage, LogMark, Piece } from './manifest.ts'

/** A piece ends after this size. An interrupted backup has to copy no more than that again. */
const PIECE_BYTES = 256 * 1024 * 1024

interface Parts {
  readonly log: LiveLog
  readonly folder: BackupFolder
  readonly job: Job
}

/** Copies one piece of a log. It writes the very bytes that it has checked, record by record. */
export class PieceCopy {
  readonly #parts: Parts
  readonly #from: number
  readonly #damage: Damage[] = []
  /** Bytes that are not written yet. */
  readonly #chunk: Buffer
  #chunkBytes = 0
  /** Offset after the bytes that were taken. */
  #at: number
  #records = 0
  #batchedMessages: number | undefined
  #lastRecordAt = -1
  #head: LogMark | undefined
  #tail: LogMark | undefined
  /** Bytes that the log must still have, or else it was cut, and what was read since does not follow them. */
  #guard: LogMark | undefined

  /** @param before the tail of the piece that this one continues */
  constructor(parts: Parts, from: number, before: LogMark | undefined) {
    this.#parts = parts
    this.#from = from
    this.#at = from
    this.#guard = before
    this.#chunk = Buffer.allocUnsafe(Math.min(CHUNK_BYTES, parts.log.fileBytes))
  }

  /**
   * @param limit offset in the same file, or its end, up to which the log is known to be written
   * @throws StoreMoved; the disk's error
   */
  async run(limit: number): Promise<Piece> {
    const { folder } = this.#parts
    const file = folder.create()
    try {
      const end = await this.#walk(file, limit)
      await this.#write(file)
      return await file.keep((stored) => ({
        ...{ from: this.#from, end, ...stored, records: this.#records, damage: this.#damage },
        ...{ head: this.#head, tail: this.#tail },
        ...(this.#batchedMessages !== undefined && { batchedMessages: this.#batchedMessages }),
      }))
    } finally {
      file.close()
    }
  }

  /** @returns the end of the piece */
  async #walk(file: NewFile, limit: number): Promise<number> {
    const bytes = this.#parts.log.fileAt(this.#from)
    const gaps: Damage[] = []
    const passes = ({ end, from, reason }: Damage): boolean =>
      gaps.push({ from, end: Math.min(end, limit), reason }) > 0
    const walk = new LogWalk(bytes, this.#from, { end: limit, knownEnd: limit, passes }, CHUNK_BYTES)
    const { record } = walk
    while (this.#at < limit && this.#at - this.#from < PIECE_BYTES) {
      const isRecord = walk.next() && record.physicalOffset < limit
      if (gaps.length > 0) for (const gap of gaps.splice(0)) await this.#takeGap(file, gap)
      if (!isRecord) {
        // the blank at the end of the file: what follows its head has no meaning
        await this.#takeRaw(file, Math.min(this.#at + BLANK_BYTES, limit))
        return limit
      }
      if (this.#chunkBytes + record.bytes > this.#chunk.length) await this.#write(file)
      const whole = record.buffer.subarray(record.at, record.at + record.bytes)
      this.#head ??= { from: this.#at, end: walk.end, crc: crc32OfAll([whole]) }
      this.#lastRecordAt = this.#at
      this.#at = walk.end
      this.#count(record)
      if (whole.length > this.#chunk.length) await this.#write(file, whole)
      else this.#chunkBytes += whole.copy(this.#chunk, this.#chunkBytes)
    }
    return this.#at
  }

  #count({ count, isBatch }: RecordScan): void {
    this.#records++
    if (isBatch) this.#batchedMessages = (this.#batchedMessages ?? 0) + count - 1
  }

  /** Damaged bytes are copied too: the records after them keep their offsets, and a restore sets them aside. */
  async #takeGap(file: NewFile, gap: Damage): Promise<void> {
    this.#parts.log.reloadChecksums()
    const again = new LogWalk(this.#parts.log.fileAt(gap.from), gap.from, undefined, CHUNK_BYTES)
    if (again.next() || again.end > gap.from) throw new StoreMoved('the log was written again')
    this.#damage.push(gap)
    await this.#takeRaw(file, gap.end)
  }

  async #takeRaw(file: NewFile, end: number): Promise<void> {
    await this.#write(file)
    for (const chunk of this.#parts.log.chunksOf(this.#at, end)) {
      this.#at += chunk.length
      await this.#write(file, chunk)
    }
  }

  /** @param bytes those that end at `#at` */
  async #write(file: NewFile, bytes: Buffer = this.#chunk.subarray(0, this.#chunkBytes)): Promise<void> {
    if (bytes.length === 0) return
    const { job, log } = this.#parts
    if (this.#guard && !log.holds(this.#guard)) throw new StoreMoved('the log was cut')
    const [from, end, tail] = [this.#lastRecordAt, this.#at, this.#tail]
    const skipped = from - (end - bytes.length)
    if (from >= 0 && skipped >= 0) {
      this.#tail = { from, end, crc: crc32OfAll([bytes.subarray(skipped)]) }
      this.#guard = this.#tail
    } else if (tail) this.#tail = { from, end, crc: crc32OfAll([bytes], tail.crc) }
    file.add(bytes)
    this.#chunkBytes = 0
    // a deleted file must not keep its space during a wait
    log.close()
    await job.advance(bytes.length)
  }
}
