import { int32At, int64At, putInt32, putInt64 } from '../../../../protocol/bytes/big-endian.ts'

/** The action to take when a timer entry is due. The lower bits are those of RocketMQ's timer log. */
export const TimerKind = {
  /** Deliver the message to its topic. */
  DELIVER: 1,
  /** Deliver the message to its topic. It has requested a relative delay, so a clock jump shifts its due time. */
  DELIVER_AFTER: 9,
  /** Store the message again, because it would expire with its log file before it is due. */
  ROLL: 2,
  /** A recall: cancel the delivery of the message whose key this one contains. */
  DELETE: 4,
} as const

/** A position in the order of due times. */
export interface TimerPosition {
  readonly dueMs: number
  /** Offset in the queue of the timer topic. It is unique. */
  readonly queueOffset: number
}

/** Index entry of a timer message. */
export interface TimerEntry extends TimerPosition {
  /** Offset of the record in the log. */
  readonly physicalOffset: number
  readonly bytes: number
  /** One of `TimerKind`. */
  readonly kind: number
}

/** Position before all entries. */
export const TIMER_BEGIN: TimerPosition = { dueMs: 0, queueOffset: 0 }

/** Returns how far an entry's due time moves when the wall clock jumps. Delays move, to keep their duration. */
export function dueTimeShiftOf({ kind }: TimerEntry, byMs: number): number {
  if (kind === TimerKind.DELIVER) return 0
  // On a clock jump, a recall only moves earlier: it must precede its message, whether or not that one moves.
  return kind === TimerKind.DELETE ? Math.min(byMs, 0) : byMs
}

/** Size of an entry in a run: int64 due time, int64 queue offset, int64 log offset, int32 record size, int32 kind. */
export const TIMER_ENTRY_BYTES = 32

/** Returns a negative number if `one` is due before `other`. */
export function compareTimers(one: TimerPosition, other: TimerPosition): number {
  return one.dueMs - other.dueMs || one.queueOffset - other.queueOffset
}

/** Returns the first position after an entry. */
export function positionAfter({ dueMs, queueOffset }: TimerPosition): TimerPosition {
  return { dueMs, queueOffset: queueOffset + 1 }
}

/** Writes an entry of `TIMER_ENTRY_BYTES`. */
export function putTimerEntry(target: Buffer, at: number, entry: TimerEntry): void {
  putInt64(target, at, entry.dueMs)
  putInt64(target, at + 8, entry.queueOffset)
  putInt64(target, at + 16, entry.physicalOffset)
  putInt32(target, at + 24, entry.bytes)
  putInt32(target, at + 28, entry.kind)
}

/** Reads an entry written by `putTimerEntry`. */
export function timerEntryAt(source: Buffer, at: number): TimerEntry {
  return {
    dueMs: int64At(source, at),
    queueOffset: int64At(source, at + 8),
    physicalOffset: int64At(source, at + 16),
    bytes: int32At(source, at + 24),
    kind: int32At(source, at + 28),
  }
}
