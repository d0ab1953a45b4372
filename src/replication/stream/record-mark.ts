import { int32At } from '../../protocol/bytes/big-endian.ts'
import { crc32Of } from '../../protocol/bytes/crc32.ts'
import { BLANK_BYTES } from '../../protocol/message/record-draft.ts'
import { RecordScan } from '../../protocol/message/record-scan.ts'
import type { CommitLog } from '../../store/commit-log/commit-log.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { RecordMark } from './handshake.ts'

/**
 * The CRC of the record at a log offset, confirmed or not; -1 if no record begins there or it is damaged.
 * @param end the end of the compared log. If that is after the record, the CRC also covers the next 8 bytes, to detect
 * that only one of the two logs has an end-of-file marker there
 */
export function crcOfRecord({ damage, log }: MessageStore, at: number, end: number): number {
  if (at < log.minOffset || at + 8 > log.end) return -1
  const bytes = int32At(readLog(log, at, 8), 0)
  const compared = bytes + (end > at + bytes ? BLANK_BYTES : 0)
  if (bytes < 8 || at + compared > log.end) return -1
  const record = readLog(log, at, compared)
  if (damage.overlaps(at, at + compared)) return -1
  return new RecordScan().read(record, 0, bytes, at) === 'message' ? crc32Of(record) : -1
}

/** The last record of the log; undefined if there is none. */
export function lastRecordOf(store: MessageStore): RecordMark | undefined {
  const at = store.lastRecordAt
  const crc = crcOfRecord(store, at, store.log.end)
  return crc < 0 ? undefined : { at, crc }
}

/** Reads bytes of the log synchronously, from memory and files. */
export function readLog(log: CommitLog, offset: number, bytes: number): Buffer {
  const target = Buffer.alloc(bytes)
  const end = offset + bytes
  for (let at = offset; at < end; ) {
    const copied = log.copyRecent(target, at - offset, at, end)
    if (copied > 0) {
      at += copied
      continue
    }
    const tailAt = log.tail.between(at, end)[0]?.base ?? end
    const read = log.files.readSync(target.subarray(at - offset, Math.max(tailAt, at + 1) - offset), at)
    if (read === 0) break
    at += read
  }
  return target
}
