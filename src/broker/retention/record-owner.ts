import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import type { Keeper } from '../../store/retention/keeper.ts'
import type { LiveOffsets } from '../../store/sizes/live-offsets.ts'

/** Which records of an owner were alive at one moment. No crash and no change of the leader revives the others. */
export interface Census {
  /** Undefined for the queues of other topics. */
  liveOf(queue: TopicQueue): LiveOffsets | undefined
}

/** A feature that decides about each record of its system topic. None of them is deleted for age or space. */
export interface RecordOwner extends Pick<Keeper, 'completed' | 'findDead'> {
  readonly topic: string
  /** True from before its first record on. */
  readonly isUsed: boolean
  /** The last result of `findDead`. Without one, all records are alive. */
  readonly census: Census | undefined
}
