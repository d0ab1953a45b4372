import { MqError, messageOf } from '../../../base/errors.ts'
import type { TopicQueue } from '../../../protocol/model/topic-queue.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import type { RecordBlock } from '../../../store/read/read-request.ts'

/**
 * Which retention applies to a reader (docs/operations/retention.md).
 * - `log`: that of the log, until the topic's settings are adopted. From then on, the same as `topic`.
 * - `topic`: the topic's own, which can end sooner or later.
 */
export type RetentionScope = 'log' | 'topic'

/** Offsets of a queue, without `end`. */
export interface OffsetRange {
  readonly from: number
  readonly end: number
}

/**
 * Has records that the local log no longer has. A source serves the offsets from its start to that of the next
 * source. A method that cannot answer now must reject: an empty result means that the records are gone for good.
 */
export interface QueueSource {
  /** `topic`: readers with the scope `log` do not get its records. */
  readonly scope: RetentionScope
  /** Undefined if it has nothing of the queue. Each read calls this, and an outage must not change the result. */
  startOf(queue: ConsumeQueue): number | undefined
  /**
   * Loads the first records of a range: valid and committed ones, without the marks of their producers.
   * `next` of the result is after `from`, and at most `end`.
   */
  load(queue: ConsumeQueue, range: OffsetRange): Promise<RecordBlock>
  /** Offset of its first record that was stored at this time or later; undefined if it has none. */
  offsetAt(queue: ConsumeQueue, timeMs: number): Promise<number | undefined>
  /** For a source that skips damaged records: the offset after those at the start of a range, else `from`. */
  afterDamage?(queue: ConsumeQueue, range: OffsetRange): Promise<number>
}

/** The offsets that a source serves. */
export interface SourceRange extends OffsetRange {
  readonly source: QueueSource
}

/**
 * Calls a source. Its own errors must not reach clients, which take `notFound` for an answer.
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

/** @throws MqError busy */
export function loadBlock(queue: ConsumeQueue, { end, from, source }: SourceRange): Promise<RecordBlock> {
  return askSource(queue, async () => {
    const block = await source.load(queue, { from, end })
    if (block.next > from && block.next <= end) return block
    throw new RangeError(`the block must end at an offset from ${from + 1} to ${end}, got ${block.next}`)
  })
}
