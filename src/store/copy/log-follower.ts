import { MqError } from '../../base/errors.ts'
import { int32At } from '../../protocol/bytes/big-endian.ts'
import { BLANK_BYTES } from '../../protocol/message/record-draft.ts'
import { RecordScan } from '../../protocol/message/record-scan.ts'
import type { AppendAdmission } from '../append/append-admission.ts'
import type { AppendPipeline } from '../append/append-pipeline.ts'
import type { StoreClock } from '../append/store-clock.ts'
import type { CommitLog } from '../commit-log/commit-log.ts'
import type { SyncFailureMark } from '../commit-log/sync-failure-mark.ts'
import type { Redispatch } from '../dispatch/redispatch.ts'
import { writeAll } from '../files/file-sequence.ts'
import { COPY_STEP_BYTES, type CopySlices } from './copy-slices.ts'

/** Number of bytes rewritten at once when a Raft member keeps its uncommitted log after a start. */
const REWRITE_CHUNK_BYTES = 4 * 1024 * 1024

interface Parts {
  readonly log: CommitLog
  readonly time: StoreClock
  readonly pipeline: AppendPipeline
  readonly redispatch: Redispatch
  readonly admission: AppendAdmission
  readonly mark: SyncFailureMark
}

/**
 * Manages the log end of a Raft member, which can have uncommitted bytes. Records are dispatched only after the group
 * has committed them, so queues and index never need a rollback.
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

  /** Maximum number of unsynced bytes, derived from this machine's memory size. */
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
   * Called once after the start. Keeps the log from the confirmed end up to `end`, and removes the rest. The kept bytes
   * are rewritten, because after a failed datasync they may be only in the page cache.
   * @throws the disk's error
   */
  adopt(end: number): void {
    const { log } = this.#parts
    const { files } = log
    for (let at = log.end; at < end; ) {
      const start = files.startOf(at)
      const bytes = this.#readFile(at, Math.min(end, start + files.fileBytes, at + REWRITE_CHUNK_BYTES))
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
   * @returns false if the time slice is used up; the next call then adds the rest
   * @throws MqError storeUnreadable if the bytes are not records
   */
  confirm(end: number, slices?: Pick<CopySlices, 'isDue'>): boolean {
    const { pipeline } = this.#parts
    for (let at = pipeline.confirmedEnd; at < end; ) {
      const from = at
      at = this.#addNextRecords(from, end)
      pipeline.confirm(at)
      // Do not pause after end-of-file padding, because it is confirmed only together with the next record.
      if (pipeline.confirmedEnd === at && slices?.isDue(at - from)) return false
    }
    return true
  }

  /** Switches to leading: this machine now appends its own messages. All earlier ones must be confirmed. */
  lead(): void {
    const { pipeline, time } = this.#parts
    time.open(Math.max(pipeline.confirmedMs, pipeline.resumeMs))
    pipeline.isCopy = false
  }

  /** Stops all appends and drops the unconfirmed messages. The store must be closed next. */
  abandon(): void {
    const { admission, log, mark, pipeline } = this.#parts
    if (log.hasFailedSync) mark.set(log.durableEnd)
    admission.close()
    pipeline.dropUnconfirmed()
  }

  /**
   * Passes the records of one step to the pipeline: at least one.
   * @returns the offset after them
   */
  #addNextRecords(from: number, end: number): number {
    const { pipeline, redispatch } = this.#parts
    const record = this.#record
    let bytes = this.#readContiguous(from, Math.min(end, from + COPY_STEP_BYTES))
    if (bytes.length >= BLANK_BYTES && int32At(bytes, 0) > bytes.length)
      bytes = this.#readContiguous(from, Math.min(end, from + int32At(bytes, 0)))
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

  #readContiguous(from: number, end: number): Buffer {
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
