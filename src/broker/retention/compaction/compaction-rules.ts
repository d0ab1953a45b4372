import type { DiskSpace } from '../../../base/host.ts'
import type { Urgency } from '../../../store/retention/retention-rules.ts'
import type { TopicPolicy } from '../topic-policies.ts'

/** Kafka's default of `segment.bytes`. */
const SEGMENT_BYTES = 1024 * 1024 * 1024

/** Minimum of uncompacted bytes for an early compaction while the disk is `filling`, which can last for months. */
const FILLING_BYTES_MIN = 1024 * 1024

/** The dirty ratio that triggers compaction on a full disk, unless the topic has a lower one. */
const FULL_DISK_DIRTY_RATIO = 1 / 16

/** Memory for one queue's keys during compaction: this fraction of the machine's memory, up to a limit. */
const KEY_MEMORY_RATIO = 1 / 32
const KEY_BYTES_MAX = 64 * 1024 * 1024

/** Disk space that a compaction or carry job leaves free: this fraction of the disk, up to a limit. */
const SPARE_DISK_RATIO = 1 / 50
const SPARE_BYTES_MAX = 256 * 1024 * 1024

/** A queue's dirty records: not yet compacted, in no open transaction, and older than `min.compaction.lag.ms`. */
export interface DirtyRecords {
  readonly bytes: number
  /** Size of the compacted records before the dirty ones. */
  readonly cleanBytes: number
  /** Age of the first dirty record. */
  readonly ageMs: number
  readonly hasLeftLog: boolean
}

/** Why a queue is compacted: `due` by its settings, or early for `space` because the disk is filling. */
export type CompactionReason = 'due' | 'space'

/** Returns why a queue should be compacted now, if it should. The rules are those of Kafka's LogCleanerManager. */
export function compactionReasonOf(
  dirt: DirtyRecords,
  policy: TopicPolicy,
  urgency: Urgency,
): CompactionReason | undefined {
  const { ageMs, bytes, cleanBytes, hasLeftLog } = dirt
  if (urgency === 'asked' || ageMs >= policy.compactionLagMsMax) return 'due'
  const ratio = bytes / Math.max(bytes + cleanBytes, 1)
  const isDirty = ratio >= policy.dirtyRatioMin
  const segmentBytes = Number.isFinite(policy.segmentBytes) ? policy.segmentBytes : SEGMENT_BYTES
  // Imitate Kafka, which compacts neither its active segment nor a segment with a record that is too young.
  const isRolled = hasLeftLog || bytes >= segmentBytes || ageMs >= policy.segmentMs + policy.compactionLagMs
  if (isDirty && isRolled) return 'due'
  if (urgency === 'full') return isDirty || ratio >= FULL_DISK_DIRTY_RATIO ? 'space' : undefined
  return urgency === 'filling' && isDirty && bytes >= FILLING_BYTES_MIN ? 'space' : undefined
}

/**
 * Whether tombstones can be dropped. A consumer that has read an older value needs time to reach its tombstone.
 * @param aloneMs the store time since which no reader could get such a value
 */
export function haveTombstonesExpired(
  store: { expiryTime(ageMs: number): number },
  aloneMs: number | undefined,
  policy: TopicPolicy,
): boolean {
  return aloneMs !== undefined && aloneMs <= store.expiryTime(policy.tombstoneMs)
}

/** Whether a compaction done under the policy `before` is still valid under the policy `now`. */
export function isCompactionStillValid(before: TopicPolicy, now: TopicPolicy): boolean {
  return (
    now.isCompacted && now.tombstoneMs <= before.tombstoneMs && now.compactionLagMs <= before.compactionLagMs
  )
}

/** Size of the `KeyTable` on a machine with this much memory. */
export function keyMemoryOf(memoryBytes: number): number {
  return Math.floor(Math.min(KEY_BYTES_MAX, memoryBytes * KEY_MEMORY_RATIO))
}

/** Bytes that a compaction or carry job may write to a disk. */
export function writableBytesOf({ freeBytes, totalBytes }: DiskSpace): number {
  return freeBytes - Math.min(totalBytes * SPARE_DISK_RATIO, SPARE_BYTES_MAX)
}
