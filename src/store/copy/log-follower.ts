import { MqError } from '../../base/errors.ts'
import { int32At } from '../../protocol/bytes/big-endian.ts'
import { BLANK_BYTES } from '../../protocol/message/record-draft.ts'
import { RecordScan } from '../../protocol/message/record-scan.ts'
import type { AppendPipeline } from '../append/append-pipeline.ts'
import type { Intake } from '../append/intake.ts'
import type { StoreClock } from '../append/store-clock.ts'
import type { CommitLog } from '../commit-log/commit-log.ts'
import type { SyncFailureMark } from '../commit-log/sync-failure-mark.ts'
import type { Redispatch } from '../dispatch/redispatch.ts'
import { writeAll } from '../files/file-sequence.ts'
import { COPY_STEP_BYTES, type CopySlices } from './copy-slices.ts'

/** Bytes that `adopt` writes at once. */
const ADOPT_BYTES = 4 * 1024 * 1024

interface Parts {
  readonly log: CommitLog
  readonly time: StoreClock
  readonly pipeline: AppendPipeline
  readonly redispatch: Redispatch
  readonly intake: Intake
  readonly mark: SyncFailureMark
}

/**
 * The end of the log of a member of a Raft group. It can have bytes that the group has not committed.
 * They are read only when it has, so queues and index never have to give anything back.
 */
export class LogFollower {
  readonly #parts: Parts
  readonly #record = new RecordScan()

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Why this machine cannot store messages; undefined if it can. */
  get refusal(): string | undefined {
    return this.#parts.pipeline.refusal
  }

  /** Maximum number of bytes that are not synced, for the memory of this machine. */
  get undurableBytesMax(): number {
    return this.#parts.pipeline.undurableBytesMax
  }

  /**
   * Returns written bytes, from memory as far as it has them. Valid during this turn.
   * @returns fewer bytes if the files end before
   * @throws the disk's error
   */
  read(from: number, end: number): Buffer[] {
    const { files, tail } = this.#parts.log
    const parts: Buffer[] = []
    for (let at = from; at < end; ) {
      const chunk = tail.find(at)
      const part = chunk
        ? chunk.buffer.subarray(at - chunk.base, Math.min(chunk.used, end - chunk.base))
        : this.#readFile(at, Math.min(end, files.startOf(at) + files.fileBytes, this.#nextInMemory(at, end)))
      if (part.length === 0) break
      parts.push(part)
      at += part.length
    }
    return parts
  }

  /**
   * Called once after the start. Keeps what the files have after the confirmed end, up to an offset, and
   * removes the rest. It is written again, because a failed datasync may have left it in the page
   * cache alone.
   * @throws the disk's error
   */
  adopt(end: number): void {
    const { log } = this.#parts
    const { files } = log
    for (let at = log.end; at < end; ) {
      const start = files.startOf(at)
      const bytes = this.#readFile(at, Math.min(end, start + files.fileBytes, at + ADOPT_BYTES))
      writeAll(files.fileAt(start), bytes, at - start)
      files.datasyncSync(start)
      at += bytes.length
    }
    log.open(end, end)
    log.cutAt(end)
  }

  /**
   * Appends bytes of the leader's log. `CommitLog.writeSync` writes them.
   * @throws the disk's error
   */
  append(bytes: Buffer): void {
    const { log } = this.#parts
    for (let at = 0; at < bytes.length; ) {
      const end = Math.min(bytes.length, at + log.files.startOf(log.end) + log.files.fileBytes - log.end)
      log.appendBytes(bytes, at, end)
      at = end
    }
  }

  /**
   * Adds the records before an offset to their queues and to the index.
   * @returns false if the slice is full. Then the next call adds the rest, if there is any
   * @throws MqError storeUnreadable if the bytes are no records
   */
  confirm(end: number, slices?: Pick<CopySlices, 'isDue'>): boolean {
    const { pipeline } = this.#parts
    for (let at = pipeline.confirmedEnd; at < end; ) {
      const from = at
      at = this.#addSome(from, end)
      pipeline.confirm(at)
      // the end of a file is confirmed only with the next record
      if (pipeline.confirmedEnd === at && slices?.isDue(at - from)) return false
    }
    return true
  }

  /** From now on, this machine appends its own messages. All earlier ones must be confirmed. */
  lead(): void {
    const { pipeline, time } = this.#parts
    time.open(Math.max(pipeline.confirmedMs, pipeline.resumeMs))
    pipeline.isCopy = false
  }

  /** Accepts nothing more, and forgets what is not confirmed. The store must be closed next. */
  abandon(): void {
    const { intake, log, mark, pipeline } = this.#parts
    if (log.isSuspect) mark.set(log.durableEnd)
    intake.close()
    pipeline.dropUnconfirmed()
  }

  /**
   * Passes the records of one step to the pipeline: at least one.
   * @returns the offset after them
   */
  #addSome(from: number, end: number): number {
    const { pipeline, redispatch } = this.#parts
    const record = this.#record
    let bytes = this.#joined(from, Math.min(end, from + COPY_STEP_BYTES))
    if (bytes.length >= BLANK_BYTES && int32At(bytes, 0) > bytes.length)
      bytes = this.#joined(from, Math.min(end, from + int32At(bytes, 0)))
    let at = 0
    do {
      const kind = record.read(bytes, at, bytes.length, from + at)
      if (kind === 'message')
        pipeline.addCopy(record, redispatch.copied(record, false), from + at + record.bytes)
      else if (kind !== 'blank')
        throw new MqError('storeUnreadable', `the log has no whole record at offset ${from + at}`)
      at += record.bytes
    } while (at + BLANK_BYTES <= bytes.length && at + int32At(bytes, at) <= bytes.length)
    return Math.min(from + at, end)
  }

  #joined(from: number, end: number): Buffer {
    const parts = this.read(from, end)
    return parts.length === 1 ? (parts[0] as Buffer) : Buffer.concat(parts)
  }

  #nextInMemory(at: number, end: number): number {
    return this.#parts.log.tail.between(at, end).find(({ base }) => base > at)?.base ?? end
  }

  #readFile(from: number, end: number): Buffer {
    const bytes = Buffer.allocUnsafe(end - from)
    return bytes.subarray(0, this.#parts.log.files.readSync(bytes, from))
  }
}
