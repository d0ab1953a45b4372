import { recordsIn } from '../../protocol/message/record-scan.ts'
import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import { AwaitsRepair } from '../commit-log/log-damage.ts'
import type { Range } from '../files/range-set.ts'
import type { Segments } from '../segments/segments.ts'

/**
 * Yields the offsets of a range, except those in the gaps between the records of local segments.
 * @throws the disk's error
 */
export function* storedOffsets(
  segments: Segments,
  { queueId, topic }: TopicQueue,
  range: Range,
): Generator<number> {
  let next = range.from
  function* upTo(end: number): Generator<number> {
    while (next < Math.min(end, range.end)) yield next++
  }
  for (const run of segments.runsOf({ topic, queueId })) {
    yield* upTo(run.from)
    const end = Math.min(run.end, range.end)
    if (next >= end || run.segment.isRemote) continue
    try {
      for (const record of spansIn(segments.reads.recordsSync({ topic, queueId, from: next, end }))) {
        next = Math.max(next, record.from)
        yield* upTo(Math.min(record.end, end))
      }
      next = end
    } catch (error) {
      // The block awaits repair, so assume that each remaining offset of the run has a record.
      if (!(error instanceof AwaitsRepair)) throw error
    }
  }
  yield* upTo(range.end)
}

function* spansIn(blocks: Iterable<Buffer>): Generator<Range> {
  for (const block of blocks)
    for (const { count, queueOffset } of recordsIn(block))
      yield { from: queueOffset, end: queueOffset + count }
}
