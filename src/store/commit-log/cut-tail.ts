import { dirname } from 'node:path'
import type { Clock, Disk } from '../../base/host.ts'
import { StoreFile } from '../../base/store-file.ts'
import { type FileSequence, offsetName, writeAll } from '../files/file-sequence.ts'
import { skipAllGaps } from './log-gap.ts'
import { LogWalk } from './log-walk.ts'
import { nextValidRecordOffset } from './whole-records.ts'

const READ_BYTES = 4 * 1024 * 1024

interface CopyParts {
  readonly disk: Disk
  readonly clock: Clock
  readonly files: FileSequence
  /** Folder that receives the copies of removed or damaged log bytes. */
  readonly dir: string
}

/** Describes what recovery cut off the end of the log. */
export interface CutReport {
  /** Log offset at which the log was truncated. */
  readonly offset: number
  readonly reason: string
  /** Number of removed bytes, up to the last non-zero one. */
  readonly bytes: number
  /** Number of valid records in the removed bytes, after the first damaged record. */
  readonly recordCount: number
  /** Path of the file that has a copy of the removed bytes. */
  readonly copiedTo: string
}

export const CUT_FOLDER = new StoreFile('ternmq/cut/', {
  about: 'copies of bytes that were removed from the log',
  detectedBy: 'nothing',
  repairedFrom: 'nowhere',
  backup: 'restoredFirst',
})

/**
 * Copies the data after the log's valid end to a durable file and describes it, so that nothing is lost silently. The
 * caller then truncates the log.
 * @returns undefined when there are only zeros
 */
export function copyTail(parts: CopyParts, end: number, reason: string): CutReport | undefined {
  const { files } = parts
  const dataEnd = endOfData(files, end)
  if (dataEnd <= end) return undefined
  const copiedTo = copyRangeToFile(parts, end, dataEnd)
  return {
    offset: end,
    reason,
    bytes: dataEnd - end,
    recordCount: countRecords(files, end, dataEnd),
    copiedTo,
  }
}

/**
 * Copies a damaged part of the log, unless an earlier start has done so.
 * @returns the path of the copy
 */
export function copyDamagedRange(parts: CopyParts, from: number, end: number): string {
  const { disk, dir, files } = parts
  const known =
    disk.statSync(dir) && disk.listSync(dir).find((name) => name.startsWith(`${offsetName(from)}-`))
  if (known) return `${dir}/${known}`
  // The copy leaves out the zeros after the last record of a file.
  return copyRangeToFile(
    parts,
    from,
    Math.min(end, Math.max(files.dataEnd(files.startOf(from), from, false), from + 1)),
  )
}

/** Durably copies a log range to a new file in `dir`, and returns its path. */
function copyRangeToFile({ clock, disk, dir, files }: CopyParts, from: number, end: number): string {
  disk.mkdirSync(dir)
  const copiedTo = `${dir}/${offsetName(from)}-${clock.nowMs()}`
  const copy = disk.openSync(copiedTo, 'create')
  try {
    for (let at = from; at < end; ) {
      const part = Buffer.allocUnsafe(Math.min(READ_BYTES, end - at))
      files.readSync(part, at)
      writeAll(copy, part, at - from)
      at += part.length
    }
    copy.datasyncSync()
  } finally {
    copy.closeSync()
  }
  for (const each of [dir, dirname(dir)]) disk.syncDirSync(each)
  return copiedTo
}

/**
 * Finds the end of the last non-zero byte from `from` on. Returns `from` when there is none.
 * @param isCached whether to include data that only the page cache has after a failed sync
 */
export function endOfData(files: FileSequence, from: number, isCached = false): number {
  for (const start of files.starts.toReversed()) {
    if (start + files.fileBytes <= from) break
    const dataEnd = files.dataEnd(start, Math.max(from, start), isCached)
    if (dataEnd > Math.max(from, start)) return dataEnd
  }
  return from
}

/** Counts the messages of the valid records in a log range, and skips any other data. */
export function countRecords(files: FileSequence, from: number, end: number): number {
  const walk = new LogWalk(files, nextValidRecordOffset(files, from, end), skipAllGaps(end))
  let count = 0
  while (walk.end < end && walk.next()) count += walk.record.count
  return count
}
