import type { RecordScan } from '../../protocol/message/record-scan.ts'
import type { CommitLog } from '../commit-log/commit-log.ts'
import type { LogDamage } from '../commit-log/log-damage.ts'
import { type GapRule, type LogGap, skipAllGaps } from '../commit-log/log-gap.ts'
import { LogWalk } from '../commit-log/log-walk.ts'
import type { Range } from '../files/range-set.ts'
import type { Segments } from '../segments/segments.ts'
import { tracedRecordsIn } from './record-traces.ts'

/**
 * Returns a log iterator for rebuilding state. It skips only damage that no replica can repair.
 * @throws AwaitsRepair for other damage, here or during the iteration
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
 * Yields the bodiless copies (traces) of records that left the log, then the log's records. Each is valid until the
 * next.
 * @throws AwaitsRepair
 */
export function* recordsAndTraces(
  store: { damage: LogDamage; log: CommitLog; segments: Segments },
  from: number,
  end: number,
): Generator<RecordScan, void, void> {
  yield* tracedRecordsIn(store.segments, { from, end: Math.min(end, store.log.minOffset) })
  const walk = strictWalk(store, from, end)
  // Also read traces within the log's range: those copied from other replicas can stand in for damaged records.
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
 * Returns a rule for log walks that reports all damage, but skips only what no replica can repair.
 * @throws AwaitsRepair for other damage, here or when the rule is applied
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
