import { MqError } from '../base/errors.ts'
import type { Disk } from '../base/host.ts'
import type { RecordScan } from '../protocol/message/record-scan.ts'
import { DAMAGE_FILE } from './commit-log/damage-file.ts'
import { deletedTopicsIn } from './consume-queue/queue-inventory.ts'
import { OfflineSegments } from './segments/offline-segments.ts'
import { SEGMENTS } from './segments/segment-files.ts'
import { checkStoreFormat } from './store-format.ts'
import type { StoreDirs } from './store-settings.ts'

/** Result of inspecting the segments in a store's folder. */
export interface SortedInspection {
  readonly files: number
  /** Whether there are further segments that only the bucket has. */
  readonly hasRemote: boolean
  /** Number of messages that are only in segments, because the log no longer has them. */
  readonly messages: number
  readonly problems: readonly string[]
}

/**
 * Verifies all segments.
 * @param visit gets their messages before `logStart`, queue by queue
 * @throws MqError storeUnreadable if the manifest is lost
 */
export function inspectSorted(
  disk: Disk,
  place: StoreDirs,
  logStart: number,
  visit: (message: RecordScan) => void,
): SortedInspection {
  const segments = new OfflineSegments(disk, place, { deletedTopics: deletedTopicsIn(disk, place.rootDir) })
  try {
    const problems = [...segments.unreadable.values()]
    if (lacksSorted(disk, place.rootDir))
      problems.push('this replica has not copied all segments of its group yet. Start it to continue')
    for (const segment of segments.all) {
      const fault = segments.faultOf(segment)
      if (fault !== undefined)
        problems.push(
          `the segment ${segment.name} is damaged or missing: ${fault}. Check the disk. A replica gets lost messages from its group after its start`,
        )
    }
    let messages = 0
    for (const queue of segments.messagesByQueue(0, logStart))
      for (const message of queue) {
        messages++
        visit(message)
      }
    return { files: segments.all.length, hasRemote: segments.remote.length > 0, messages, problems }
  } finally {
    segments.close()
  }
}

/**
 * Yields the messages in local segments between two log offsets, in the order of the log.
 * @param onRemote first gets the topics with messages that are left out, because only the bucket has them
 */
export function* sortedMessages(
  disk: Disk,
  place: StoreDirs,
  from: number,
  end: number,
  onRemote?: (topics: ReadonlySet<string>) => void,
): Generator<RecordScan> {
  const segments = new OfflineSegments(disk, place, { deletedTopics: deletedTopicsIn(disk, place.rootDir) })
  try {
    const remote = segments.remote
      .flatMap(({ runs }) => runs)
      .filter(({ bytes, lastPosition }) => bytes > 0 && lastPosition >= from)
    if (remote.length > 0) onRemote?.(new Set(remote.map(({ topic }) => topic)))
    yield* segments.messages(from, end)
  } finally {
    segments.close()
  }
}

/**
 * Whether a replica still has to copy the segments of its group.
 * @throws MqError storeUnreadable if the store's files do not show the answer
 */
export function lacksSorted(disk: Disk, rootDir: string): boolean {
  try {
    return DAMAGE_FILE.in(disk, rootDir).read()?.lacksSorted ?? false
  } catch (error) {
    if (error instanceof MqError && !checkStoreFormat({ disk }, rootDir)?.used.includes(SEGMENTS.name))
      return false
    throw error
  }
}
