import { isUtf8 } from 'node:buffer'
import { BLANK_BYTES } from '../../protocol/message/record-draft.ts'
import type { RecordScan } from '../../protocol/message/record-scan.ts'
import { LogWalk } from '../commit-log/log-walk.ts'
import { type LogBytes, lastValidRecord } from '../commit-log/whole-records.ts'

const READ_BYTES = 64 * 1024

/** A range of log offsets. */
export interface Span {
  readonly from: number
  readonly end: number
}

/** Result of validating the records in a part of one log file. The listed ranges can extend beyond that part. */
export interface RecordSurveyResult {
  readonly whole: readonly Span[]
  readonly gaps: readonly Span[]
  /** Records just before a damaged range that pass their CRC check, but whose properties look damaged. */
  readonly frayed: readonly Span[]
  /** Log offset at which the file's padding begins; at or after the end of the part if the part has no padding. */
  readonly paddingFrom: number
}

/** Validates the records in a log range that need not begin at a record boundary. */
export class RecordRangeValidator {
  readonly #bytes: LogBytes
  /** End of the last examined range if it lies in a damaged area. Avoids repeated backward searches in that area. */
  #gapAt = -1

  constructor(bytes: LogBytes) {
    this.#bytes = bytes
  }

  /** Forgets the cached position of damage. Called when bytes of the log were replaced. */
  reset(): void {
    this.#gapAt = -1
  }

  /** Lists the valid records and the damaged ranges in a part of one log file. @throws the disk's error */
  of({ from, end }: Span): RecordSurveyResult {
    const [whole, gaps, frayed]: [Span[], Span[], Span[]] = [[], [], []]
    let usedEnd = from === this.#gapAt ? from : this.#recordBefore(from)
    let odd: Span | undefined
    const passes = (gap: Span): boolean => {
      usedEnd = gap.end
      if (gap.end > from) gaps.push({ from: gap.from, end: gap.end })
      if (odd?.end === gap.from) frayed.push(odd)
      return true
    }
    const walk = new LogWalk(this.#bytes, usedEnd, { end, knownEnd: end, passes }, READ_BYTES)
    while (walk.end < end && walk.next() && walk.record.physicalOffset < end) {
      usedEnd = walk.end
      if (usedEnd <= from) continue
      const span = { from: walk.record.physicalOffset, end: usedEnd }
      whole.push(span)
      odd = endsWithText(walk.record) ? undefined : span
    }
    this.#gapAt = gaps.at(-1)?.end === end ? end : -1
    return { whole, gaps, frayed, paddingFrom: usedEnd + BLANK_BYTES }
  }

  #recordBefore(offset: number): number {
    return lastValidRecord(this.#bytes, offset, Number.POSITIVE_INFINITY)?.at ?? this.#bytes.startOf(offset)
  }
}

export function overlaps(span: Span, from: number, end: number): boolean {
  return span.from < end && span.end > from
}

/** Whether a record's properties end plausibly: with the separator byte 2, or with the text of the last value. */
export function endsWithText({ buffer, propertiesAt, propertiesEnd }: RecordScan): boolean {
  const last = buffer[propertiesEnd - 1] ?? 0
  if (propertiesAt === propertiesEnd || last === 2) return true
  return (last === 1 || last >= 32) && isUtf8(buffer.subarray(propertiesAt, propertiesEnd))
}
