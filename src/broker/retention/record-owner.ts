import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import type { RetentionRules } from '../../store/retention/retention-rules.ts'
import type { LiveOffsets } from '../../store/sizes/live-offsets.ts'

/** Which records of a `RecordOwner` were live at one moment. No crash or leader change revives the others. */
export interface LiveSnapshot {
  /** Returns the live offsets of a queue; undefined if the queue is not in the owner's topic. */
  liveOf(queue: TopicQueue): LiveOffsets | undefined
}

/** A feature that decides when each record of its system topic can be freed. Age and disk space delete none. */
export interface RecordOwner extends Pick<RetentionRules, 'completed' | 'findDead'> {
  readonly topic: string
  /** Whether the topic is in use. It becomes true before the first record is written. */
  readonly isUsed: boolean
  /** The live records found by the last `findDead`. If undefined, all records are live. */
  readonly census: LiveSnapshot | undefined
}
