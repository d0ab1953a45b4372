import { MqError } from '../../base/errors.ts'
import type { Disk } from '../../base/host.ts'
import { RecordScan } from '../../protocol/message/record-scan.ts'
import { entryInSlot } from '../consume-queue/entry-slots.ts'
import { CQ_ENTRY_BYTES, FILLER_SIZE, type QueueEntry } from '../consume-queue/queue-entry.ts'
import { filesIn } from '../files/file-folders.ts'
import type { FileSequence } from '../files/file-sequence.ts'
import { QUEUES_FOLDER } from '../files/store-layout.ts'
import { allLogDirs, type StoreDirs } from '../store-settings.ts'
import { bytesAt } from './lost-log.ts'
import { fitsLog, mayLackEnd, type Positions } from './recovery-positions.ts'

/** Number of queues sampled to check that a log belongs to this store. `ENTRIES_MAX` entries are read from each. */
const SAMPLED_QUEUES_MAX = 16
const ENTRIES_MAX = 8

/**
 * Rejects a log that was in use if the root folder has no data about it: its broker had another
 * root folder.
 * @param isKnown whether there are topics, groups or offsets
 * @throws MqError badSetting
 */
export function refuseForeignLog(disk: Disk, place: StoreDirs, isKnown: () => boolean): void {
  const used = allLogDirs(place).find((dir) => {
    const [first] = filesIn(disk, dir)
    return first !== undefined && !bytesAt(disk, `${dir}/${first}`, 0, 8).equals(Buffer.alloc(8))
  })
  if (used === undefined || isKnown()) return
  throw new MqError(
    'badSetting',
    `the log in ${used} was in use, but ${place.rootDir} has no topics, groups and offsets. Set storePathRootDir to the folder that its broker ` +
      'used (~/store by default with RocketMQ). Nothing was changed. To start without them, add --accept-lost-log true; delayed messages ' +
      'and retries are then delivered again',
  )
}

/** Whether a store's queues point to messages of this log; undefined if no sampled entry points into its files. */
function queuesMatchLog(disk: Disk, { rootDir }: StoreDirs, files: FileSequence): boolean | undefined {
  let isOther = false
  for (const dir of sampleQueueDirs(disk, QUEUES_FOLDER.pathIn(rootDir))) {
    for (const { queueOffset, bytes, physicalOffset } of sampleEntries(disk, dir)) {
      if (!files.has(physicalOffset) || !files.has(physicalOffset + bytes - 1)) continue
      if (hasRecord(files, { physicalOffset, bytes, queueOffset })) return true
      isOther = true
    }
  }
  return isOther ? false : undefined
}

/**
 * Returns the last checkpoint's positions if they belong to this log. That includes a log that has lost its end, as
 * long as queues point to the rest: the queues keep the offsets of the lost messages.
 */
export function positionsMatchingLog(
  store: { readonly disk: Disk; readonly place: StoreDirs; readonly files: FileSequence },
  noted: Positions | undefined,
): Positions | undefined {
  const { disk, files, place } = store
  if (!noted || fitsLog(noted, files)) return noted
  return mayLackEnd(noted, files) && queuesMatchLog(disk, place, files) ? noted : undefined
}

/**
 * Rejects the log of another store: the queues would be emptied, because the log has none of their
 * messages. A log that another program has cut, or that was restored, still has some.
 * @throws MqError badSetting
 */
export function refuseOtherLog(disk: Disk, place: StoreDirs, files: FileSequence): void {
  const { rootDir } = place
  if (queuesMatchLog(disk, place, files) !== false) return
  throw new MqError(
    'badSetting',
    `the log in ${allLogDirs(place).join(', ')} has none of the messages of the queues in ${rootDir}: it is empty or belongs to another store. ` +
      'Set storePathCommitLog and storePathRootDir to the same store. Nothing was changed. To continue with this log, add --accept-lost-log true',
  )
}

function hasRecord(
  files: FileSequence,
  { bytes, physicalOffset, queueOffset }: { physicalOffset: number; bytes: number; queueOffset: number },
): boolean {
  const record = Buffer.alloc(bytes)
  files.readSync(record, physicalOffset)
  const scan = new RecordScan()
  return scan.read(record, 0, bytes, physicalOffset) === 'message' && scan.queueOffset === queueOffset
}

/** Returns a sample of queue folders, from as many different topics as possible. */
function sampleQueueDirs(disk: Disk, root: string): string[] {
  const queues: string[] = []
  for (const topic of disk.listSync(root)) {
    const isTopic = disk.statSync(`${root}/${topic}`)?.isDirectory
    const queueId = isTopic ? disk.listSync(`${root}/${topic}`).find((name) => /^\d+$/.test(name)) : undefined
    if (queueId !== undefined) queues.push(`${root}/${topic}/${queueId}`)
    if (queues.length === SAMPLED_QUEUES_MAX) break
  }
  return queues
}

/** Returns entries spread over the newest non-empty file of a queue. */
function* sampleEntries(disk: Disk, dir: string): Generator<QueueEntry> {
  for (const name of filesIn(disk, dir).toReversed()) {
    const count = Math.ceil(disk.dataEndSync(`${dir}/${name}`, 0) / CQ_ENTRY_BYTES)
    const first = Number(name) / CQ_ENTRY_BYTES
    const step = Math.max(Math.floor(count / ENTRIES_MAX), 1)
    for (let at = count - 1; at >= 0; at -= step) {
      const entry = entryInSlot(
        bytesAt(disk, `${dir}/${name}`, at * CQ_ENTRY_BYTES, CQ_ENTRY_BYTES),
        0,
        first + at,
        first,
      )
      if (entry.bytes > 0 && entry.bytes !== FILLER_SIZE) yield entry
    }
    if (count > 0) return
  }
}
