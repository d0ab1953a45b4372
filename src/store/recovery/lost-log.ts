import { MqError } from '../../base/errors.ts'
import type { Disk } from '../../base/host.ts'
import { highestOf } from '../../base/lists.ts'
import { int64At } from '../../protocol/bytes/big-endian.ts'
import { CQ_ENTRY_BYTES, EXPIRED_SIZE, entryAt, FILLER_SIZE } from '../consume-queue/queue-entry.ts'
import { filesIn } from '../files/file-folders.ts'
import { INDEX_FOLDER, LOG_FOLDER, QUEUES_FOLDER } from '../files/store-layout.ts'
import { logEndOf, segmentNamesIn } from '../segments/segment-files.ts'
import { allLogDirs, type StoreDirs } from '../store-settings.ts'
import { LOG_FOLDERS_FILE, type SavedLogFolder } from './log-folders.ts'

/** Position of the last message's offset in the header of an index file (docs/protocol/storage.md#key-index). */
const INDEX_END_AT = 24

/** Describes a log that is missing. */
export interface LostLog {
  /** Text for the operator: the evidence that the missing log once existed. */
  readonly sign: string
  /** A log offset after everything that is known of the lost log. */
  readonly end: number
  /** Whether only a part of the log is missing. */
  readonly isPart: boolean
}

/** Folders to search, and what else is known of the log. */
interface KnownLog {
  readonly rootDir: string
  readonly logDirs: readonly string[]
  readonly noted: readonly SavedLogFolder[]
  /** End of the log according to the store's saved positions; undefined if only RocketMQ has used the store. */
  readonly savedEnd: number | undefined
}

/**
 * Searches for signs of missing log files if there are none, or too few. Only a new store has an empty log: retention
 * always keeps the newest file. So a missing log was moved, is not mounted, or is in a folder that another setting
 * names.
 * @param disks `worn`: the disk wrapper for queue and index files, which tolerates data lost by the device
 * @param savedEnd end of the log according to the store's saved positions; undefined if only RocketMQ has used the
 * store
 * @returns undefined when nothing is missing
 */
export function findLostLog(
  { disk, worn }: { readonly disk: Disk; readonly worn: Disk },
  place: StoreDirs,
  savedEnd: number | undefined,
): LostLog | undefined {
  const { rootDir } = place
  const logDirs = allLogDirs(place)
  const known: KnownLog = {
    rootDir,
    logDirs,
    noted: LOG_FOLDERS_FILE.in(disk, rootDir).read() ?? [],
    savedEnd,
  }
  const foundEnd = highestOf(logDirs.map((dir) => endOfLog(disk, dir)))
  return foundEnd > 0 ? findLostPart(worn, known, foundEnd) : findWhollyLostLog(worn, place, known)
}

function findWhollyLostLog(
  disk: Disk,
  place: StoreDirs,
  { rootDir, logDirs, noted, savedEnd }: KnownLog,
): LostLog | undefined {
  const queues = queuesIn(disk, QUEUES_FOLDER.pathIn(rootDir))
  const others = [LOG_FOLDER.pathIn(rootDir), ...noted.map(({ dir }) => dir)]
  const found = [...new Set(others)]
    .filter((dir) => !logDirs.includes(dir))
    .map((dir) => ({ dir, end: endOfLog(disk, dir) }))
    .filter((each) => each.end > 0)
  const indexedEnd = indexEnd(disk, INDEX_FOLDER.pathIn(rootDir))
  const sortedEnd = highestOf([...segmentNamesIn(disk, place)].map(logEndOf), 0)
  const end = Math.max(
    savedEnd ?? 0,
    queues.end,
    indexedEnd,
    sortedEnd,
    highestOf(found.map((each) => each.end)),
  )
  if (end === 0) return undefined
  const signs = [
    ...(queues.count > 0 ? [`${rootDir}/consumequeue has ${queues.count} queues with messages`] : []),
    ...(sortedEnd > 0 ? [`${rootDir} has sorted messages`] : []),
    ...(found.length > 0 ? [`there is a log in ${found.map(({ dir }) => dir).join(',')}`] : []),
  ]
  const sign = signs.join(', and ') || `${rootDir} is the store of a log that ended at offset ${end}`
  return { end, sign, isPart: false }
}

/** Searches for signs that the log has more files than those that were found. */
function findLostPart(disk: Disk, known: KnownLog, foundEnd: number): LostLog | undefined {
  const { rootDir, logDirs, noted, savedEnd } = known
  const names = new Set(logDirs.flatMap((dir) => disk.listSync(dir)))
  for (const { dir, oldest } of noted) {
    const files = filesIn(disk, dir)
    // A missing file after the log end is no loss. A recovery deleted it, and was interrupted before it could save
    // that.
    const isEmptied =
      files.length === 0 && oldest !== undefined && !names.has(oldest) && Number(oldest) < foundEnd
    // A folder that is no longer configured is no loss if all its files also exist in a current one: it was copied.
    const isMissing = (name: string): boolean => !names.has(name) && Number(name) < (savedEnd ?? 0)
    const hasMore = !logDirs.includes(dir) && files.some(isMissing)
    if (!isEmptied && !hasMore) continue
    const sign = `${dir} ${hasMore ? 'has' : 'had'} more of its files`
    return { sign, end: Math.max(foundEnd, savedEnd ?? 0, endOfLog(disk, dir)), isPart: true }
  }
  if (savedEnd !== undefined && savedEnd <= foundEnd) return undefined
  // Check the queues too: after a deliberate truncation by another program, none points beyond the log's end.
  const queuesEnd = queuesIn(disk, QUEUES_FOLDER.pathIn(rootDir)).end
  if (queuesEnd <= foundEnd) return undefined
  const end = Math.max(savedEnd ?? 0, queuesEnd)
  return { sign: `it ended at offset ${end}, and these files end before that`, end, isPart: true }
}

/** Returns the error for a start that would create an empty log although another one existed. */
export function lostLogError(logDirs: readonly string[], { sign, isPart }: LostLog): MqError {
  const dirs = logDirs.join(', ')
  const what = isPart ? `a part of the log is missing in ${dirs}: ` : `the log is not in ${dirs}, but `
  return new MqError(
    'badSetting',
    `${what}${sign}. Set storePathCommitLog to all folders of the log, separated by commas, and check that their disks are mounted. ` +
      'Nothing was changed. If these messages are lost, add --accept-lost-log true to start without them',
  )
}

/** End offset of the last file of a log; 0 if there is none. */
function endOfLog(disk: Disk, dir: string): number {
  const last = filesIn(disk, dir).at(-1)
  // An empty file counts as one byte, so that it still shows that the log exists.
  return last === undefined ? 0 : Number(last) + Math.max(disk.statSync(`${dir}/${last}`)?.sizeBytes ?? 0, 1)
}

/** Returns the number of queues with entries, and the end offset of the last record to which they point. */
function queuesIn(disk: Disk, root: string): { count: number; end: number } {
  let [count, end] = [0, 0]
  for (const topic of disk.listSync(root)) {
    if (!disk.statSync(`${root}/${topic}`)?.isDirectory) continue
    for (const queueId of disk.listSync(`${root}/${topic}`)) {
      const queueEnd = endOfQueue(disk, `${root}/${topic}/${queueId}`)
      if (queueEnd > 0) count++
      end = Math.max(end, queueEnd)
    }
  }
  return { count, end }
}

/** End offset of the record of a queue's last entry; 0 if there is none. */
function endOfQueue(disk: Disk, dir: string): number {
  if (!disk.statSync(dir)?.isDirectory) return 0
  const names = filesIn(disk, dir)
  // Search backwards, because the newest file may have been created for an entry that was never written.
  for (const name of names.toReversed()) {
    const dataEnd = disk.dataEndSync(`${dir}/${name}`, 0)
    if (dataEnd === 0) continue
    const at = Math.floor((dataEnd - 1) / CQ_ENTRY_BYTES) * CQ_ENTRY_BYTES
    const { physicalOffset, bytes } = entryAt(bytesAt(disk, `${dir}/${name}`, at, CQ_ENTRY_BYTES), 0)
    // Ignore placeholders for expired records, because a new replica gets them without ever having had a log.
    if (bytes === EXPIRED_SIZE && physicalOffset === 0) return 0
    return physicalOffset + (bytes === FILLER_SIZE ? 1 : bytes)
  }
  return 0
}

/** Offset of the last message in the key index; 0 if there is none. */
function indexEnd(disk: Disk, dir: string): number {
  const name = disk.listSync(dir).findLast((each) => /^\d{17}$/.test(each))
  return name === undefined ? 0 : int64At(bytesAt(disk, `${dir}/${name}`, INDEX_END_AT, 8), 0)
}

export function bytesAt(disk: Disk, path: string, position: number, length: number): Buffer {
  const bytes = Buffer.alloc(length)
  const file = disk.openSync(path, 'read')
  try {
    file.readSync(bytes, position)
  } finally {
    file.closeSync()
  }
  return bytes
}
