import { changedBytes } from './changed-byte.ts'
import { overlaps, type Span, type Survey } from './record-survey.ts'

/** Whole records of the log, with a CRC-32 that was saved elsewhere. */
export interface SummedRange extends Span {
  readonly crc: number
}

/**
 * Returns the records of a changed range that pass their own checks, but must not be used.
 * @param crc of the bytes that the range has now
 * @param surveys of its parts
 */
export function suspectsIn(range: SummedRange, crc: number, surveys: readonly Survey[]): Span[] {
  if (surveys.some(({ gaps }) => gaps.length > 0)) return surveys.flatMap(({ frayed }) => frayed)
  const records = surveys.flatMap(({ whole }) => whole)
  const bit = changedBytes(crc ^ range.crc, range.end - range.from).find(({ isOneBit }) => isOneBit)
  if (!bit) return records
  const at = range.from + bit.at
  return records.filter((record) => overlaps(record, at, at + 1))
}
