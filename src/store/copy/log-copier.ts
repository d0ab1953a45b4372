import { MqError } from '../../base/errors.ts'
import { int32At } from '../../protocol/bytes/big-endian.ts'
import { RECORD_BYTES_MAX, RecordScan } from '../../protocol/message/record-scan.ts'
import type { AppendPipeline } from '../append/append-pipeline.ts'
import type { LogChecksums } from '../checksums/log-checksums.ts'
import type { CommitLog } from '../commit-log/commit-log.ts'
import type { LogDamage } from '../commit-log/log-damage.ts'
import type { Redispatch } from '../dispatch/redispatch.ts'

/** Size of a record's first two fields: length and magic number. */
const HEAD_BYTES = 8

interface Parts {
  readonly log: CommitLog
  readonly damage: LogDamage
  readonly checksums: LogChecksums
  readonly pipeline: AppendPipeline
  readonly redispatch: Redispatch
  /** Whether the master has deleted the record's topic after storing the record. */
  readonly isDeleted: (record: RecordScan) => boolean
  /** Runs `append` with permission to use a full disk's reserve, if replication may currently use it. */
  readonly admit: (append: () => void) => void
  /** Called for a damaged record that no replica can repair. */
  readonly onDamaged: (record: RecordScan) => void
}

/**
 * Continues this log with the bytes of another machine's log. The bytes can arrive in pieces of any
 * size: a record is appended, and gets its queue entry, when it is complete.
 */
export class LogCopier {
  readonly #parts: Parts
  readonly #record = new RecordScan()
  /** Buffer for a record, or end-of-file padding, that has only partly arrived. */
  #partial: Buffer = Buffer.alloc(0)
  #partialBytes = 0

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Log offset of the next byte that is expected from the master. */
  get nextOffset(): number {
    return this.#parts.log.end + this.#partialBytes
  }

  /**
   * Checks that the master's next bytes continue at this log's expected offset. They do not after a failed local write.
   * @throws MqError badFrame
   */
  checkNext(offset: number): void {
    if (offset === this.nextOffset) return
    throw new MqError(
      'badFrame',
      `this log ends at ${this.nextOffset}, but the master continues at ${offset}`,
    )
  }

  /** Forgets an incomplete record: the bytes continue at the end of the log. */
  restart(): void {
    this.#partialBytes = 0
  }

  /**
   * Appends the next bytes of the other log.
   * @throws MqError storeUnreadable when they are no records; notWritable or busy when the disk is
   *   full or slow. Call `restart` then
   */
  append(bytes: Buffer): void {
    this.#parts.admit(() => this.#appendBytes(bytes))
  }

  #appendBytes(bytes: Buffer): void {
    let at = this.#partialBytes > 0 ? this.#continuePartial(bytes) : 0
    while (at < bytes.length) {
      const taken = this.#appendIfComplete(bytes, at, bytes.length)
      if (taken === 0) {
        this.#beginPartial(bytes, at)
        return
      }
      at += taken
    }
  }

  /**
   * Skips records that the master has lost: appends zeros, and requests a repair of the range from all replicas.
   * @throws MqError badFrame; as `append`
   */
  skipTo(end: number): void {
    const { damage, log, pipeline } = this.#parts
    const from = log.end
    if (end <= from || end > log.files.startOf(from) + log.files.fileBytes)
      throw new MqError('badFrame', `this log ends at ${from}, and cannot continue at ${end}`)
    this.restart()
    pipeline.appendFiller(Buffer.alloc(end - from), 0, end - from)
    this.#markDamagedFrom(from)
    damage.requireRepair()
  }

  /** Marks the log from `from` to its end as damaged. */
  #markDamagedFrom(from: number): void {
    const { checksums, damage, log } = this.#parts
    checksums.forget(from, log.end)
    damage.add({ from, end: log.end })
  }

  /**
   * Appends what begins at `at`, if it is complete.
   * @returns the number of bytes; 0 if more are needed
   */
  #appendIfComplete(bytes: Buffer, at: number, end: number): number {
    const { log } = this.#parts
    if (end - at < HEAD_BYTES) return 0
    const record = this.#record
    const kind = record.read(bytes, at, end, log.end)
    if (kind === 'cut') return 0
    if (kind === 'blank') return this.#endFile(bytes, at, end)
    if (kind === 'message' || record.hasValidLayout) {
      this.#appendRecord(record)
      if (kind !== 'message') {
        this.#markDamagedFrom(record.physicalOffset)
        if (!this.#parts.damage.hasReplicas()) this.#parts.onDamaged(record)
      }
      return record.bytes
    }
    const reason = kind === 'empty' ? 'zeros' : record.reason
    throw new MqError('storeUnreadable', `the master sent no record for log offset ${log.end}: ${reason}`)
  }

  /**
   * Appends the padding at the end of a file in one piece: a log that ended inside it could not be continued.
   * @returns the number of bytes; 0 if more are needed
   */
  #endFile(bytes: Buffer, at: number, end: number): number {
    const { log, pipeline } = this.#parts
    const left = log.files.startOf(log.end) + log.files.fileBytes - log.end
    if (this.#record.bytes !== left) {
      throw new MqError(
        'badSetting',
        `the master's file ends ${this.#record.bytes} bytes after log offset ${log.end}, here ${left}: ` +
          'set mappedFileSizeCommitLog as on the master',
      )
    }
    if (end - at < left) return 0
    pipeline.appendFiller(bytes, at, at + left)
    return left
  }

  #appendRecord(record: RecordScan): void {
    const { isDeleted, pipeline, redispatch } = this.#parts
    pipeline.appendCopy(record, redispatch.copied(record, isDeleted(record)))
  }

  /**
   * Adds bytes to the incomplete record, and appends it when it is complete.
   * @returns the number of bytes that belonged to it
   */
  #continuePartial(bytes: Buffer): number {
    const before = this.#partialBytes
    const wanted = before < HEAD_BYTES ? HEAD_BYTES : this.#expectedSizeOf(this.#partial)
    const count = Math.min(wanted - before, bytes.length)
    this.#addToPartial(bytes, 0, count, wanted)
    if (this.#partialBytes < wanted) return count
    if (wanted === HEAD_BYTES && this.#expectedSizeOf(this.#partial) > HEAD_BYTES)
      return count + (count < bytes.length ? this.#continuePartial(bytes.subarray(count)) : 0)
    this.#partialBytes = 0
    this.#appendIfComplete(this.#partial, 0, wanted)
    return count
  }

  /** Total size of the record, or end-of-file padding, that begins with these bytes. */
  #expectedSizeOf(head: Buffer): number {
    return Math.max(HEAD_BYTES, Math.min(int32At(head, 0), RECORD_BYTES_MAX))
  }

  #beginPartial(bytes: Buffer, at: number): void {
    const isHead = bytes.length - at < HEAD_BYTES
    this.#addToPartial(
      bytes,
      at,
      bytes.length,
      isHead ? HEAD_BYTES : this.#expectedSizeOf(bytes.subarray(at, at + HEAD_BYTES)),
    )
  }

  #addToPartial(bytes: Buffer, at: number, end: number, capacity: number): void {
    if (this.#partial.length < capacity) {
      const grown = Buffer.allocUnsafeSlow(capacity)
      this.#partial.copy(grown, 0, 0, this.#partialBytes)
      this.#partial = grown
    }
    this.#partialBytes += bytes.copy(this.#partial, this.#partialBytes, at, end)
  }
}
