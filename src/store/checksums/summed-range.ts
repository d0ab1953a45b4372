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
 * @param isUnproven whether no saved checksums show that a record is intact
 */
export function suspectsIn(
  range: SummedRange,
  crc: number,
  surveys: readonly Survey[],
  isUnproven: (record: Span) => boolean,
): Span[] {
  if (surveys.some(({ gaps }) => gaps.length > 0))
    return surveys.flatMap(({ frayed }) => frayed).filter(isUnproven)
  const records = surveys.flatMap(({ whole }) => whole)
  const bit = changedBytes(crc ^ range.crc, range.end - range.from).find(({ isOneBit }) => isOneBit)
  if (!bit) return records.filter(isUnproven)
  const at = range.from + bit.at
  const changed = records.filter((record) => overlaps(record, at, at + 1))
  // a larger change can look like one bit elsewhere
  return changed.every(isUnproven) ? changed : records.filter(isUnproven)
}
