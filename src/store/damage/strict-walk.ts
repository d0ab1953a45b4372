import type { RecordScan } from '../../protocol/message/record-scan.ts'
import type { CommitLog } from '../commit-log/commit-log.ts'
import type { LogDamage } from '../commit-log/log-damage.ts'
import { type GapRule, type LogGap, skipAllGaps } from '../commit-log/log-gap.ts'
import { LogWalk } from '../commit-log/log-walk.ts'
import type { Range } from '../files/range-set.ts'
import type { Segments } from '../segments/segments.ts'
import { tracedRecordsIn } from './record-traces.ts'

/**
 * Returns a log walk for rebuilding state. It skips only damage that no replica can repair.
 * @throws AwaitsRepair, as does the walk
 */
export function strictWalk(
  { damage, log }: { damage: LogDamage; log: CommitLog },
  from: number,
  end: number,
): LogWalk {
  const first = Math.max(from, log.minOffset)
  return new LogWalk(
    log.files,
    first,
    damage.hasReplicas() ? skipOnlyLostGaps(damage, { from: first, end }) : skipAllGaps(end),
  )
}

/**
 * Yields the records of `strictWalk`, preceded by the traces of sorted records. Each is valid until the next.
 * @throws AwaitsRepair
 */
export function* recordsAndTraces(
  store: { damage: LogDamage; log: CommitLog; segments: Segments },
  from: number,
  end: number,
): Generator<RecordScan, void, void> {
  yield* tracedRecordsIn(store.segments, { from, end: Math.min(end, store.log.minOffset) })
  const walk = strictWalk(store, from, end)
  // Traces in segments from other replicas can replace records in a damaged part of a log file that still exists.
  const traces = tracedRecordsIn(store.segments, { from: Math.max(from, store.log.minOffset), end })
  let trace = traces.next()
  while (walk.end < end && walk.next()) {
    const { physicalOffset } = walk.record
    for (; !trace.done && trace.value.physicalOffset <= physicalOffset; trace = traces.next())
      if (trace.value.physicalOffset < physicalOffset) yield trace.value
    yield walk.record
  }
  for (; !trace.done; trace = traces.next()) yield trace.value
}

/**
 * Returns a gap rule for a range that the log must have. It reports damage, and skips what no replica can repair.
 * @throws AwaitsRepair, as does the rule
 */
export function skipOnlyLostGaps(
  damage: LogDamage,
  { end, from }: Range,
  onLost?: (gap: LogGap) => void,
): GapRule {
  damage.throwIfAwaitingRepair(from, end)
  const rule = skipAllGaps(end, (gap) => {
    if (!damage.overlaps(gap.from, gap.end)) damage.add(gap)
    damage.throwIfAwaitingRepair(gap.from, gap.end)
    onLost?.(gap)
  })
  return { ...rule, knownEnd: end }
}
