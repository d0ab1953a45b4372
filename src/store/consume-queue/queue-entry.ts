import { int32At, int64At } from '../../protocol/bytes/big-endian.ts'
import { setInt64, viewOf } from '../../protocol/bytes/byte-view.ts'

/** Bytes of a ConsumeQueue entry: int64 CommitLog offset, int32 record size, int64 tags code. */
export const CQ_ENTRY_BYTES = 20

/** Size in entries that only fill the space before the first offset of a queue (RocketMQ's ConsumeQueue pre-fill). */
export const FILLER_SIZE = 0x7fffffff

/** The tags code in a batch's queue entry, as its messages have different tags. No real tags code has this value. */
export const ANY_TAG = -(2 ** 32)

/** The fields of an entry in RocketMQ's format. */
export interface EntryFields {
  readonly physicalOffset: number
  readonly bytes: number
  readonly tagsCode: number
}

/** Position of a record of a queue in the CommitLog, and the queue offsets that it covers. */
export interface QueueEntry extends EntryFields {
  /** The first queue offset that the entry covers. */
  readonly queueOffset: number
  readonly count: number
}

/** Queue offset after an entry or a record. */
export function endOf({ count, queueOffset }: Pick<QueueEntry, 'count' | 'queueOffset'>): number {
  return queueOffset + count
}

/** Log offset of one message of an entry. The messages of a batch have consecutive log offsets. */
export function positionOf(entry: QueueEntry, queueOffset: number): number {
  return entry.physicalOffset + queueOffset - entry.queueOffset
}

export function covers(entry: QueueEntry, queueOffset: number): boolean {
  return queueOffset >= entry.queueOffset && queueOffset < endOf(entry)
}

export function entryFor(record: Omit<QueueEntry, 'tagsCode'>, tagsCode: number): QueueEntry {
  const { bytes, count, physicalOffset, queueOffset } = record
  return { physicalOffset, bytes, tagsCode, queueOffset, count }
}

/** Returns a placeholder for an entry that the disk has lost. */
export function lostEntry(queueOffset: number): QueueEntry {
  return { physicalOffset: 0, bytes: 0, tagsCode: 0, queueOffset, count: 1 }
}

/** Decodes an entry in RocketMQ's format. Use `entryInSlot` instead if the file can have batch entries. */
export function entryAt(buffer: Buffer, at: number): EntryFields {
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

/** Record size that marks the placeholder for an expired record. It points to offset 0, before the log start. */
export const EXPIRED_SIZE = 1

/** Where a record is in the log, and in its queue. */
export type EntryPlace = Pick<QueueEntry, 'physicalOffset' | 'queueOffset'>
