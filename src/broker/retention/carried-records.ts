import type { Steps } from '../../base/steps.ts'
import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import type { ConsumeQueue } from '../../store/consume-queue/consume-queue.ts'
import type { StartOffsets } from './start-offsets.ts'

/** What retention needs of the records that were carried below level 5. See `RetainedRecords`. */
export interface CarriedRecords {
  readonly starts: StartOffsets
  readonly parts: {
    readonly topics: Iterable<string>
    /** The queue that has their blocks. */
    readonly blockQueue: TopicQueue
    queueIdsOf(topic: string): Iterable<number>
    of(queue: TopicQueue): readonly { readonly end: number; readonly endPiece: number }[]
    updating(): Steps
  }
  firstSince(queue: ConsumeQueue, timeMs: number): Promise<{ offset: number; storedMs: number } | undefined>
  endBefore(queue: ConsumeQueue, timeMs: number): Promise<number>
}
