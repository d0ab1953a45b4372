import { int32At } from '../../protocol/bytes/big-endian.ts'
import { crc32Of } from '../../protocol/bytes/crc32.ts'
import { BLANK_BYTES } from '../../protocol/message/record-draft.ts'
import { RecordScan } from '../../protocol/message/record-scan.ts'
import { endsWithText } from '../../store/checksums/record-survey.ts'
import {
  lastValidRecord,
  nextValidRecordOffset,
  validRecordSizeAt,
} from '../../store/commit-log/whole-records.ts'
import type { MessageStore } from '../../store/message-store.ts'

/** Limits the search for a record's start in a long damaged range. It exceeds the largest record. */
export const SEARCH_BYTES_MAX = 16 * 1024 * 1024

export interface Span {
  readonly from: number
  readonly end: number
}

/** The span and CRC of an intact record, or of the unused end of a log file. */
export interface RecordChecksum extends Span {
  readonly crc: number
}

/**
 * Returns the checksums of the intact records that overlap a short log span.
 * @throws the disk's error
 */
export function recordChecksumsIn(store: MessageStore, { end, from }: Span): RecordChecksum[] {
  const { files } = store.log
  const marks: RecordChecksum[] = []
  if (from >= end) return marks
  // Include a record that begins at `from`, which saves reading the previous one.
  const limit = Math.min(from + 1, files.startOf(from) + files.fileBytes - 1)
  const before =
    files.has(from) && lastValidRecord(files, limit, Number.POSITIVE_INFINITY, from - SEARCH_BYTES_MAX)
  let at = before ? before.at : from
  while (at < end) {
    const mark = recordChecksumAt(store, at)
    if (mark && mark.end > from && !files.isDamaged(at, mark.end)) marks.push(mark)
    at = mark?.end ?? nextValidRecordOffset(files, Math.max(at + 1, from), end)
  }
  return marks
}

/** Offset of the first local record that overlaps a different intact record in the other log, if any. */
export function firstConflict(
  own: readonly RecordChecksum[],
  other: readonly RecordChecksum[],
): number | undefined {
  return own.find(({ crc, end, from }) =>
    other.some(
      (each) =>
        each.from < end && from < each.end && (each.from !== from || each.end !== end || each.crc !== crc),
    ),
  )?.from
}

function recordChecksumAt(store: MessageStore, from: number): RecordChecksum | undefined {
  const { files } = store.log
  const size = validRecordSizeAt(files, from)
  const bytes = Buffer.alloc(size || BLANK_BYTES)
  files.readSync(bytes, from)
  if (size > 0)
    return mayBeDamaged(store, bytes, from) ? undefined : { from, end: from + size, crc: crc32Of(bytes) }
  // A file with only an end-of-file marker is a placeholder for a lost file.
  if (from === files.startOf(from)) return undefined
  const end = files.startOf(from) + files.fileBytes
  const isBlank =
    int32At(bytes, 0) === end - from && new RecordScan().read(bytes, 0, bytes.length, from) === 'blank'
  return isBlank ? { from, end, crc: 0 } : undefined
}

/** Whether a record may be stale or have damaged properties, which only the log's checksums detect, not its own CRC. */
function mayBeDamaged({ checksums, damage }: MessageStore, bytes: Buffer, from: number): boolean {
  const record = new RecordScan()
  record.readChecked(bytes, 0)
  const mayBeTorn = !endsWithText(record)
  return (
    (mayBeTorn || damage.overlaps(from, from + bytes.length)) && checksums.judge(bytes, from) !== 'intact'
  )
}
