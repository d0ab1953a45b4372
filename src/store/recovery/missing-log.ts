import type { Disk } from '../../base/host.ts'
import { BLANK_BYTES } from '../../protocol/message/record-draft.ts'
import { withReadFunction } from '../checksums/block-check.ts'
import { CHECKSUMS_FOLDER } from '../checksums/checksum-table.ts'
import type { LogDamage } from '../commit-log/log-damage.ts'
import type { LogHoles } from '../commit-log/log-holes.ts'
import {
  endOfValidRecordBefore,
  lastValidRecord,
  nextValidRecordOffset,
} from '../commit-log/whole-records.ts'
import { filesIn } from '../files/file-folders.ts'
import { type FileSequence, writeAll } from '../files/file-sequence.ts'
import type { Range } from '../files/range-set.ts'
import { LOG_FOLDER } from '../files/store-layout.ts'
import { logSpaceOf, usedRatioOf } from '../retention/retention-plan.ts'
import { allLogDirs, type StoreSettings } from '../store-settings.ts'
import { LOG_FOLDERS_FILE } from './log-folders.ts'
import type { Positions } from './recovery-positions.ts'

interface Parts {
  readonly disk: Disk
  readonly settings: StoreSettings
  readonly files: FileSequence
  readonly holes: LogHoles
  readonly damage: LogDamage
  /** End offset of missing log files that only the queue entries reveal; otherwise 0. */
  readonly missingEnd: number
  readonly deletesForSpace: boolean
}

/**
 * Whether a replica may treat absent log files as deleted and fetch them. It must not if they may be in another folder
 * or on an unmounted disk. An empty `commitlog/` in the store counts as deleted.
 */
export function mayFetchFiles(disk: Disk, settings: StoreSettings): boolean {
  const { acceptsLostLog, rootDir } = settings
  const [dirs, usual] = [allLogDirs(settings), LOG_FOLDER.pathIn(rootDir)]
  const noted = LOG_FOLDERS_FILE.in(disk, rootDir).read() ?? [{ dir: usual, oldest: undefined }]
  const isUsed = (dir: string): boolean => filesIn(disk, dir).length > 0
  const isSame = noted.every(({ dir, oldest }) => dirs.includes(dir) && (oldest === undefined || isUsed(dir)))
  const hadFiles = (): boolean => dirs.includes(usual) && isUsed(CHECKSUMS_FOLDER.pathIn(rootDir))
  return !acceptsLostLog && isSame && (dirs.some(isUsed) || hadFiles())
}

/**
 * Loads the log files of a replica. What they lack is filled with zeros, and waits for a repair. Each range is saved
 * before the files change, because they no longer show the loss afterwards.
 * @param repairsFrom offset from which on files shortened or lost by a crash are filled with zeros
 * @throws the disk's error; MqError storeUnreadable
 */
export function loadReplicaLog(
  parts: Parts,
  noted: Positions | undefined,
  repairsFrom: number | undefined,
): void {
  const { damage, disk, files, holes, missingEnd, settings } = parts
  const { fileBytes } = files
  const savedEnd = Math.max(noted?.dispatched ?? 0, settings.committedEnd ?? 0, missingEnd)
  if (missingEnd > 0) damage.isEndOpen = true
  const sizes = new Map(
    allLogDirs(settings).flatMap((dir) =>
      filesIn(disk, dir).map(
        (name) => [Number(name), disk.statSync(`${dir}/${name}`)?.sizeBytes ?? 0] as const,
      ),
    ),
  )
  // Files of another size indicate a wrong file size setting, not damage.
  const isSized = [...sizes].every(([start, bytes]) => start % fileBytes === 0 && bytes <= fileBytes)
  const found = [...sizes.keys()].sort((one, other) => one - other)[0]
  const first = isSized ? expectedLogStart(parts, found, noted) : savedEnd
  // If the first files are lost, the missing range extends to the first file found, even past the checkpoint.
  const foundFrom = isSized && found !== undefined && first < found ? found : 0
  const knownEnd = Math.max(savedEnd, foundFrom)
  for (let start = first; start < knownEnd; start += fileBytes)
    damage.add({ from: start + (sizes.get(start) ?? 0), end: Math.min(start + fileBytes, knownEnd) })
  damage.save()
  markFilesLost(parts, sizes, { from: first, end: Math.max(savedEnd - fileBytes, foundFrom) })
  if (isSized && noted && repairsFrom === undefined)
    markLaterFilesLost(parts, sizes, Math.max(first, knownEnd))
  holes.load(repairsFrom, settings.acceptsHole, { from: first, end: knownEnd })
  for (const start of files.starts) if (holes.has(start)) damage.add({ from: start, end: start + fileBytes })
  for (const [start, bytes] of sizes) invalidateCutRecord(parts, start + bytes)
  if (noted) checkLastRecord(parts, noted)
  damage.save()
}

/** Marks the files missing after the saved positions as lost too, because a clean stop leaves no gap between files. */
function markLaterFilesLost(parts: Parts, sizes: ReadonlyMap<number, number>, from: number): void {
  const { files } = parts
  const last = [...sizes.keys()].reduce((one, other) => Math.max(one, other), 0)
  markFilesLost(parts, sizes, { from: files.startOf(from + files.fileBytes - 1), end: last })
}

function markFilesLost({ files, holes }: Parts, sizes: ReadonlyMap<number, number>, starts: Range): void {
  for (let start = starts.from; start < starts.end; start += files.fileBytes)
    if (!sizes.has(start)) holes.markFileLost(start)
}

/**
 * Start offset that the log should have. Checksums are deleted before their log file, so they reveal missing first
 * files. These count as expired if an older release has used the store since, or if they would be deleted for space.
 */
function expectedLogStart(parts: Parts, found: number | undefined, noted: Positions | undefined): number {
  const { disk, files, settings } = parts
  const summed = filesIn(disk, CHECKSUMS_FOLDER.pathIn(settings.rootDir)).map(Number)
  let first = found ?? summed.at(-1) ?? 0
  while (summed.includes(first - files.fileBytes)) first -= files.fileBytes
  if (found === undefined || first === found) return first
  if (noted && noted.dispatched > 0) first = Math.min(Math.max(first, noted.logStart ?? found), found)
  if (!parts.deletesForSpace) return first
  const space = logSpaceOf(disk, settings)
  const usedRatio = usedRatioOf({ ...space, freeBytes: space.freeBytes - (found - first) })
  return usedRatio > settings.retention.cleanForciblyRatio ? found : first
}

/** Invalidates the partial record at the end of a shortened file, which could look valid once padded with zeros. */
function invalidateCutRecord({ damage, files }: Parts, cut: number): void {
  if (cut === files.startOf(cut) || !files.has(cut) || !damage.overlaps(cut, cut + 1)) return
  const raw = withReadFunction(files, (target, offset) => files.readRawSync(target, offset))
  const { at: from, bytes } = lastValidRecord(raw, cut, Number.POSITIVE_INFINITY) ?? { at: cut, bytes: 0 }
  if (from + bytes <= cut) return
  damage.add({ from, end: cut })
  damage.save()
  const start = files.startOf(from)
  writeAll(files.fileAt(start), Buffer.alloc(BLANK_BYTES), from - start)
  files.datasyncSync(start)
}

/** Detects a zeroed or outdated last log file, in which the checkpoint's last record is missing. */
function checkLastRecord({ damage, files }: Parts, { dispatched, lastRecordAt }: Positions): void {
  if (!files.has(lastRecordAt) || damage.overlaps(dispatched - 1, dispatched)) return
  const raw = withReadFunction(files, (target, offset) => files.readRawSync(target, offset))
  if (nextValidRecordOffset(raw, lastRecordAt, dispatched) < dispatched) return
  const from = endOfValidRecordBefore(raw, lastRecordAt)
  if (from <= lastRecordAt) damage.add({ from, end: dispatched })
}
