import type { DiskSpace } from '../../../base/host.ts'
import type { Urgency } from '../../../store/retention/keeper.ts'
import type { TopicPolicy } from '../topic-policies.ts'

/** Kafka's default of `segment.bytes`. */
const SEGMENT_BYTES = 1024 * 1024 * 1024

/** A disk can be `filling` for months. Less than this is not worth an early compaction then. */
const FILLING_BYTES_MIN = 1024 * 1024

/** The dirty ratio of a full disk, unless the topic has a lower one. */
const FULL_RATIO = 1 / 16

/** Memory for the keys of one queue: a share of the machine's, up to a limit. */
const KEY_MEMORY_PART = 1 / 32
const KEY_BYTES_MAX = 64 * 1024 * 1024

/** Space that a job leaves free: a share of the disk, up to a limit. */
const SPARE_PART = 1 / 50
const SPARE_BYTES_MAX = 256 * 1024 * 1024

/** The stable records of a queue that were not compacted yet, and are older than `min.compaction.lag.ms`. */
export interface Dirt {
  readonly bytes: number
  /** Size of the compacted records before them. */
  readonly cleanBytes: number
  /** Age of the first one. */
  readonly ageMs: number
  readonly hasLeftLog: boolean
}

/** `space`: only because the disk fills. */
export type Reason = 'due' | 'space'

/** Whether to compact a queue now. The rules are those of Kafka's LogCleanerManager. */
export function reasonOf(dirt: Dirt, policy: TopicPolicy, urgency: Urgency): Reason | undefined {
  const { ageMs, bytes, cleanBytes, hasLeftLog } = dirt
  if (urgency === 'asked' || ageMs >= policy.compactionLagMsMax) return 'due'
  const ratio = bytes / Math.max(bytes + cleanBytes, 1)
  const isDirty = ratio >= policy.dirtyRatioMin
  const segmentBytes = Number.isFinite(policy.segmentBytes) ? policy.segmentBytes : SEGMENT_BYTES
  // Kafka leaves out its active segment, and each segment with a record that is too young
  const isRolled = hasLeftLog || bytes >= segmentBytes || ageMs >= policy.segmentMs + policy.compactionLagMs
  if (isDirty && isRolled) return 'due'
  if (urgency === 'full') return isDirty || ratio >= FULL_RATIO ? 'space' : undefined
  return urgency === 'filling' && isDirty && bytes >= FILLING_BYTES_MIN ? 'space' : undefined
}

/**
 * Whether tombstones can go. A consumer that has read an older value needs time to reach its tombstone.
 * @param aloneMs store time from which on no reader could get such a value
 */
export function haveTombstonesExpired(
  store: { expiryTime(ageMs: number): number },
  aloneMs: number | undefined,
  policy: TopicPolicy,
): boolean {
  return aloneMs !== undefined && aloneMs <= store.expiryTime(policy.tombstoneMs)
}

/** Whether a result by the first policy is also valid by the second. */
export function isStillAllowed(before: TopicPolicy, now: TopicPolicy): boolean {
  return (
    now.isCompacted && now.tombstoneMs <= before.tombstoneMs && now.compactionLagMs <= before.compactionLagMs
  )
}

/** Size of the `KeyTable` on a machine with this much memory. */
export function keyMemoryOf(memoryBytes: number): number {
  return Math.floor(Math.min(KEY_BYTES_MAX, memoryBytes * KEY_MEMORY_PART))
}

/** Bytes that a job may write to a disk. */
export function roomOf({ freeBytes, totalBytes }: DiskSpace): number {
  return freeBytes - Math.min(totalBytes * SPARE_PART, SPARE_BYTES_MAX)
}
