import { changedBytes } from './changed-byte.ts'
import { overlaps, type RecordSurveyResult, type Span } from './record-survey.ts'

/** A log range of complete records, with a CRC-32 that was saved outside the checksum files. */
export interface ChecksummedRange extends Span {
  readonly crc: number
}

/**
 * Returns the records of a range with a wrong CRC that pass their own checks, but must not be used.
 * @param crc CRC of the range's current bytes
 * @param surveys validation results for the parts of the range
 * @param isUnproven whether no saved checksums show that a record is intact
 */
export function suspectsIn(
  range: ChecksummedRange,
  crc: number,
  surveys: readonly RecordSurveyResult[],
  isUnproven: (record: Span) => boolean,
): Span[] {
  if (surveys.some(({ gaps }) => gaps.length > 0))
    return surveys.flatMap(({ frayed }) => frayed).filter(isUnproven)
  const records = surveys.flatMap(({ whole }) => whole)
  const bit = changedBytes(crc ^ range.crc, range.end - range.from).find(({ isOneBit }) => isOneBit)
  if (!bit) return records.filter(isUnproven)
  const at = range.from + bit.at
  const changed = records.filter((record) => overlaps(record, at, at + 1))
  // Distrust all unproven records if the flipped bit seems to be in a proven one: the damage must be larger.
  return changed.every(isUnproven) ? changed : records.filter(isUnproven)
}
