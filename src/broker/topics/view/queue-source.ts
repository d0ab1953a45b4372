import { MqError, messageOf } from '../../../base/errors.ts'
import type { TopicQueue } from '../../../protocol/model/topic-queue.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import type { RecordBlock } from '../../../store/read/read-request.ts'

/**
 * Which retention applies to a reader (docs/operations/retention.md).
 * - `log`: the log's retention, until an operator adopts the topic's settings; then the same as `topic`.
 * - `topic`: the topic's own retention, which can be shorter or longer.
 */
export type RetentionScope = 'log' | 'topic'

/** A range of queue offsets; `end` is exclusive. */
export interface OffsetRange {
  readonly from: number
  readonly end: number
}

/**
 * A store of older records that the local log no longer has. It serves the offsets from its start to the next source's
 * start. A method that cannot answer now must reject: an empty result means that the records are gone for good.
 */
export interface QueueSource {
  /** Which readers get this source's records. `topic` excludes readers to whom the log's retention applies. */
  readonly scope: RetentionScope
  /** Returns a queue's first offset in this source, if any. It must be fast, and must not change during an outage. */
  startOf(queue: ConsumeQueue): number | undefined
  /**
   * Loads the first records of a range: valid and committed ones, without the marks of their producers.
   * `next` of the result is after `from`, and at most `end`.
   */
  load(queue: ConsumeQueue, range: OffsetRange): Promise<RecordBlock>
  /** Offset of the source's first record that was stored at this time or later; undefined if there is none. */
  offsetAt(queue: ConsumeQueue, timeMs: number): Promise<number | undefined>
  /** For a source that skips damaged records: returns the offset after damage at `range.from`, or else `range.from`. */
  afterDamage?(queue: ConsumeQueue, range: OffsetRange): Promise<number>
}

/** The offsets that a source serves. */
export interface SourceRange extends OffsetRange {
  readonly source: QueueSource
}

/**
 * Calls a source, and turns its errors into `busy`, because clients would take `notFound` as final.
 * @throws MqError busy
 */
export async function askSource<Result>(queue: TopicQueue, ask: () => Promise<Result>): Promise<Result> {
  try {
    return await ask()
  } catch (error) {
    throw new MqError(
      'busy',
      `older records of queue ${queue.queueId} of topic ${queue.topic} are unavailable; try again later: ${messageOf(error)}`,
      { cause: error },
    )
  }
}

/** Loads a range's first records from its source. @throws MqError busy */
export function loadBlock(queue: ConsumeQueue, { end, from, source }: SourceRange): Promise<RecordBlock> {
  return askSource(queue, async () => {
    const block = await source.load(queue, { from, end })
    if (block.next > from && block.next <= end) return block
    throw new RangeError(`the block must end at an offset from ${from + 1} to ${end}, got ${block.next}`)
  })
}
