import { int32At, int64At } from '../../protocol/bytes/big-endian.ts'
import {
  BLANK_BYTES,
  MAGIC_AT,
  MAGIC_BEGIN,
  RECORD_BYTES_MIN,
  RecordMagic,
} from '../../protocol/message/record-draft.ts'
import { RecordScan } from '../../protocol/message/record-scan.ts'
import type { FileSequence } from '../files/file-sequence.ts'

const READ_BYTES = 4 * 1024 * 1024

const OWN_OFFSET_AT = 28

/** Read access to the bytes of a log: its files, or a copy of a part of them. */
export type LogBytes = Pick<FileSequence, 'fileBytes' | 'has' | 'readSync' | 'startOf'> &
  Partial<Pick<FileSequence, 'isDamaged'>>

/** Size of the first step of a backward search: the previous record is usually near. */
const STEP_BYTES = 64 * 1024

/**
 * Finds the first valid record between `from` and `end`, trying every byte position. A valid record contains its own
 * log offset and has a matching CRC.
 * @returns its offset, or `end` when there is none
 */
export function nextValidRecordOffset(files: LogBytes, from: number, end: number): number {
  const buffer = Buffer.allocUnsafe(
    Math.min(READ_BYTES, Math.max(end - from, 0) + MAGIC_AT + MAGIC_BEGIN.length),
  )
  const step = buffer.length - MAGIC_AT - MAGIC_BEGIN.length + 1
  for (let at = from; at < end; at += step) {
    const part = buffer.subarray(0, files.readSync(buffer, at))
    let found = part.indexOf(MAGIC_BEGIN, MAGIC_AT)
    for (; found >= 0; found = part.indexOf(MAGIC_BEGIN, found + 1)) {
      const start = at + found - MAGIC_AT
      if (start < end && validRecordSizeAt(files, start) > 0) return start
    }
  }
  return end
}

/**
 * Finds the end of the last whole record that begins before an offset, in the same file. The end is
 * after `offset` if that is within the record, and before it if the log is damaged in between.
 * @returns the start of the file when there is none
 */
export function endOfValidRecordBefore(files: LogBytes, offset: number): number {
  const last = lastValidRecord(files, offset, Number.POSITIVE_INFINITY)
  return last ? last.at + last.bytes : files.startOf(offset)
}

/**
 * Finds the last whole record that begins before `offset` and ends at `end` or before it, in the
 * file of `offset`, and not before `fromMin`.
 */
export function lastValidRecord(
  files: LogBytes,
  offset: number,
  endMax: number,
  fromMin = 0,
): { readonly at: number; readonly bytes: number } | undefined {
  const first = Math.max(files.startOf(offset), fromMin)
  let end = offset
  for (let step = STEP_BYTES; end > first; step = Math.min(step * 2, READ_BYTES)) {
    const from = Math.max(end - step, first)
    const part = Buffer.alloc(end - from + MAGIC_AT + MAGIC_BEGIN.length - 1)
    files.readSync(part, from)
    let found = part.lastIndexOf(MAGIC_BEGIN)
    for (; found >= MAGIC_AT; found = part.lastIndexOf(MAGIC_BEGIN, found - 1)) {
      const start = from + found - MAGIC_AT
      const bytes = start < offset ? validRecordSizeAt(files, start) : 0
      if (bytes > 0 && start + bytes <= endMax) return { at: start, bytes }
    }
    end = from
  }
  return undefined
}

/** Whether this offset's log file is the placeholder for a lost file: it has only an end-of-file marker. */
export function isBlankFile(files: LogBytes, offset: number): boolean {
  return isBlankAt(files, files.startOf(offset))
}

/** Whether an end-of-file marker (blank) begins at this log offset. */
export function isBlankAt(files: LogBytes, start: number): boolean {
  const head = Buffer.alloc(BLANK_BYTES)
  files.readSync(head, start)
  const restBytes = files.startOf(start) + files.fileBytes - start
  return int32At(head, 0) === restBytes && int32At(head, MAGIC_AT) === RecordMagic.BLANK
}

/** Size of the valid record that begins at this log offset; 0 if there is none. */
export function validRecordSizeAt(files: LogBytes, start: number): number {
  const fileEnd = files.startOf(start) + files.fileBytes
  const head = Buffer.alloc(OWN_OFFSET_AT + 8)
  if (start + RECORD_BYTES_MIN > fileEnd || files.readSync(head, start) < head.length) return 0
  const bytes = int32At(head, 0)
  if (bytes < RECORD_BYTES_MIN || start + bytes > fileEnd) return 0
  // A body can contain the magic number by chance, after a huge size. Check the offset before reading so much.
  if (int64At(head, OWN_OFFSET_AT) !== start) return 0
  const record = Buffer.allocUnsafe(bytes)
  record.fill(0, files.readSync(record, start))
  if (files.isDamaged?.(start, start + bytes)) return 0
  return new RecordScan().read(record, 0, bytes, start) === 'message' ? bytes : 0
}
