import type { Steps } from '../../base/steps.ts'
import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import type { ConsumeQueue } from '../../store/consume-queue/consume-queue.ts'
import type { StartOffsets } from './start-offsets.ts'

/** What retention needs to know about carried records, which are written below feature level 5 (`RetainedRecords`). */
export interface CarriedRecords {
  readonly starts: StartOffsets
  readonly parts: {
    readonly topics: Iterable<string>
    /** The system queue that stores the blocks of carried records. */
    readonly blockQueue: TopicQueue
    queueIdsOf(topic: string): Iterable<number>
    of(queue: TopicQueue): readonly { readonly end: number; readonly endPiece: number }[]
    updating(): Steps
  }
  firstSince(queue: ConsumeQueue, timeMs: number): Promise<{ offset: number; storedMs: number } | undefined>
  endBefore(queue: ConsumeQueue, timeMs: number): Promise<number>
}
