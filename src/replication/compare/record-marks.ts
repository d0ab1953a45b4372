import { int32At } from '../../protocol/bytes/big-endian.ts'
import { crc32Of } from '../../protocol/bytes/crc32.ts'
import { BLANK_BYTES } from '../../protocol/message/record-draft.ts'
import { RecordScan } from '../../protocol/message/record-scan.ts'
import { endsWithText } from '../../store/checksums/record-survey.ts'
import { lastWhole, nextWhole, wholeBytesAt } from '../../store/commit-log/whole-records.ts'
import type { MessageStore } from '../../store/message-store.ts'

/** More than the largest record. It limits the search for a record's start in a long damaged range. */
export const SEARCH_BYTES_MAX = 16 * 1024 * 1024

export interface Span {
  readonly from: number
  readonly end: number
}

/** An intact record, or the unused end of a file. */
export interface Mark extends Span {
  readonly crc: number
}

/**
 * Returns the marks that overlap a short part of the log. Damaged records have none.
 * @throws the disk's error
 */
export function marksIn(store: MessageStore, { end, from }: Span): Mark[] {
  const { files } = store.log
  const marks: Mark[] = []
  if (from >= end) return marks
  // includes a record that begins at `from`, which saves reading the one before it
  const limit = Math.min(from + 1, files.startOf(from) + files.fileBytes - 1)
  const before = files.has(from) && lastWhole(files, limit, Number.POSITIVE_INFINITY, from - SEARCH_BYTES_MAX)
  let at = before ? before.at : from
  while (at < end) {
    const mark = markAt(store, at)
    if (mark && mark.end > from && !files.isDamaged(at, mark.end)) marks.push(mark)
    at = mark?.end ?? nextWhole(files, Math.max(at + 1, from), end)
  }
  return marks
}

/** Offset of the first own record in whose place the other log has another intact one; undefined if there is none. */
export function firstConflict(own: readonly Mark[], other: readonly Mark[]): number | undefined {
  return own.find(({ crc, end, from }) =>
    other.some(
      (each) =>
        each.from < end && from < each.end && (each.from !== from || each.end !== end || each.crc !== crc),
    ),
  )?.from
}

function markAt(store: MessageStore, from: number): Mark | undefined {
  const { files } = store.log
  const size = wholeBytesAt(files, from)
  const bytes = Buffer.alloc(size || BLANK_BYTES)
  files.readSync(bytes, from)
  if (size > 0)
    return isDoubted(store, bytes, from) ? undefined : { from, end: from + size, crc: crc32Of(bytes) }
  // a file that is one blank stands for a lost one
  if (from === files.startOf(from)) return undefined
  const end = files.startOf(from) + files.fileBytes
  const isBlank =
    int32At(bytes, 0) === end - from && new RecordScan().read(bytes, 0, bytes.length, from) === 'blank'
  return isBlank ? { from, end, crc: 0 } : undefined
}

/** A record's own check passes old bytes, and damage at the end of its properties. Only a checksum rules these out. */
function isDoubted({ checksums, damage }: MessageStore, bytes: Buffer, from: number): boolean {
  const record = new RecordScan()
  record.readChecked(bytes, 0)
  const mayBeTorn = !endsWithText(record)
  return (
    (mayBeTorn || damage.overlaps(from, from + bytes.length)) && checksums.judge(bytes, from) !== 'intact'
  )
}
