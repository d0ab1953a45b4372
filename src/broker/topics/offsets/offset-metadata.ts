import type { TopicQueue } from '../../../protocol/model/topic-queue.ts'

/** The metadata strings that clients commit with their offsets. An import copies them to another cluster. */
export interface OffsetMetadata {
  readonly isEmpty: boolean
  committed(group: string, queue: TopicQueue): { readonly metadata: string } | undefined
  commit(
    group: string,
    queue: TopicQueue,
    commit: { readonly offset: number; readonly metadata: string },
  ): void
}
