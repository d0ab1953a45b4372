import { RecordScan } from '../../protocol/message/record-scan.ts'
import type { FileSequence } from '../files/file-sequence.ts'

/** Unit that a disk writes completely or not at all. */
export const SECTOR_BYTES = 512

/** This many consecutive zeros indicate a torn write: the numbers in a valid record header never have so many. */
const TORN_ZEROS = 24

/** Maximum number of zero bytes at the start of a valid record, which are the high bytes of its length field. */
const LENGTH_ZEROS = 3

/** A record length below this value has zero as its first byte. */
const LENGTH_MAX = 2 ** 24

const READ_BYTES = 1024 * 1024

/** A damaged log range: it has no valid record, but valid records follow it. */
export interface LogGap {
  readonly from: number
  /** Offset at which the log continues. */
  readonly end: number
  readonly reason: string
  /** The damaged record, if its queue and queue offset are reliable. Valid only during the callback. */
  readonly record: RecordScan | undefined
}

/** Controls how a `LogWalk` handles damaged ranges (gaps). */
export interface GapRule {
  /** Log offset up to which the walk looks for valid records after damage. Read only once damage is found. */
  readonly end: number
  /** Known minimum length of the log: invalid data before it is damage, not the log's end. Default: unknown. */
  readonly knownEnd?: number
  /** Called when the walk finds bytes that are neither a valid record nor zeros, before it looks for later records. */
  onBad?(offset: number): void
  /** Whether the walk skips this damaged range and continues after it. */
  passes(gap: LogGap): boolean
}

/** Returns a rule that skips all gaps up to `end`. */
export function skipAllGaps(end: number, onGap: (gap: LogGap) => void = () => undefined): GapRule {
  return {
    end,
    passes: (gap) => {
      onGap(gap)
      return true
    },
  }
}

/**
 * Whether a gap looks as if a power loss caused it: sectors that were never written, that is zeros
 * up to or from a sector border. Damage that a disk causes later rarely looks like this.
 */
export function isTorn(files: FileSequence, { from, end }: LogGap): boolean {
  const first = from - ((from - files.startOf(from)) % SECTOR_BYTES)
  if (hasTornLengthField(files, from, end, first + SECTOR_BYTES - from)) return true
  const buffer = Buffer.alloc(READ_BYTES + TORN_ZEROS)
  // A lost sector can end within the first bytes of the next record, which are zeros anyway.
  const zerosEnd = end + LENGTH_ZEROS
  for (let at = first; at < end; at += READ_BYTES) {
    const part = buffer.subarray(0, files.readSync(buffer, at))
    const isZeroBetween = (begin: number, until: number): boolean =>
      at + begin >= from && at + until <= zerosEnd && isZero(part, begin, until)
    for (let border = 0; border < part.length; border += SECTOR_BYTES) {
      // A record that begins just before the sector boundary has room for fewer zeros.
      const zerosFrom = Math.max(border + SECTOR_BYTES - TORN_ZEROS, from - at)
      const isEndLost = border + SECTOR_BYTES - zerosFrom > LENGTH_ZEROS
      if (isZeroBetween(border, border + TORN_ZEROS)) return true
      if (isEndLost && isZeroBetween(zerosFrom, border + SECTOR_BYTES)) return true
    }
  }
  return false
}

/**
 * Whether a record is valid except for the first bytes of its length field, which lie in a sector that a power loss
 * left unwritten. They need this separate check, because most valid lengths also begin with zeros.
 */
function hasTornLengthField(files: FileSequence, from: number, end: number, lostBytes: number): boolean {
  if (lostBytes > LENGTH_ZEROS) return false
  const record = Buffer.alloc(Math.min(end - from, LENGTH_MAX))
  const bytes = files.readSync(record, from)
  if (bytes < 4 || !isZero(record, 0, lostBytes)) return false
  const scan = new RecordScan()
  const step = 2 ** (8 * (4 - lostBytes))
  for (let length = record.readUInt32BE(0) + step; length <= bytes; length += step) {
    record.writeUInt32BE(length)
    if (scan.read(record, 0, bytes, from) === 'message') return true
  }
  return false
}

function isZero(buffer: Buffer, at: number, end: number): boolean {
  if (end > buffer.length) return false
  for (let i = at; i < end; i++) if (buffer[i] !== 0) return false
  return true
}
