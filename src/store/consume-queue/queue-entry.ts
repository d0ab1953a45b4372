import { int32At, int64At } from '../../protocol/bytes/big-endian.ts'
import { setInt64, viewOf } from '../../protocol/bytes/byte-view.ts'

/** Bytes of a ConsumeQueue entry: int64 CommitLog offset, int32 record size, int64 tags code. */
export const CQ_ENTRY_BYTES = 20

/**
 * Size in entries that only fill the space before the first offset of a queue (RocketMQ's
 * ConsumeQueue pre-fill).
 */
export const FILLER_SIZE = 0x7fffffff

/** Position of a message of a queue in the CommitLog. */
export interface QueueEntry {
  readonly physicalOffset: number
  readonly bytes: number
  readonly tagsCode: number
}

export function entryAt(buffer: Buffer, at: number): QueueEntry {
  return {
    physicalOffset: int64At(buffer, at),
    bytes: int32At(buffer, at + 8),
    tagsCode: int64At(buffer, at + 12),
  }
}

export function putEntry(
  view: DataView,
  at: number,
  physicalOffset: number,
  bytes: number,
  tagsCode: number,
): void {
  setInt64(view, at, physicalOffset)
  view.setInt32(at + 8, bytes)
  setInt64(view, at + 12, tagsCode)
}

export function fillerEntries(bytes: number): Buffer {
  const filler = Buffer.alloc(bytes)
  const view = viewOf(filler)
  for (let at = 0; at < bytes; at += CQ_ENTRY_BYTES) putEntry(view, at, 0, FILLER_SIZE, 0)
  return filler
}

/** Size in an entry that stands for an expired record. It points to offset 0, before the start of the log. */
export const EXPIRED_SIZE = 1
