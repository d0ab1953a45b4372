import type { RecordScan } from '../../protocol/message/record-scan.ts'
import type { CommitLog } from '../commit-log/commit-log.ts'
import type { LogDamage } from '../commit-log/log-damage.ts'
import { type GapRule, type LogGap, passAll } from '../commit-log/log-gap.ts'
import { LogWalk } from '../commit-log/log-walk.ts'
import type { Range } from '../files/range-set.ts'
import type { Segments } from '../segments/segments.ts'
import { tracedIn } from './record-traces.ts'

/**
 * Returns a walk for state that is built from the log. It passes only damage that no replica can repair.
 * @throws AwaitsRepair, as does the walk
 */
export function neededWalk(
  { damage, log }: { damage: LogDamage; log: CommitLog },
  from: number,
  end: number,
): LogWalk {
  const first = Math.max(from, log.minOffset)
  return new LogWalk(
    log.files,
    first,
    damage.hasReplicas() ? passLost(damage, { from: first, end }) : passAll(end),
  )
}

/**
 * Yields the records of `neededWalk`, and before them the traces of those that were sorted. Each is valid until the next.
 * @throws AwaitsRepair
 */
export function* neededRecords(
  store: { damage: LogDamage; log: CommitLog; segments: Segments },
  from: number,
  end: number,
): Generator<RecordScan, void, void> {
  yield* tracedIn(store.segments, { from, end: Math.min(end, store.log.minOffset) })
  const walk = neededWalk(store, from, end)
  // segments of other replicas can stand for a damaged part of a file that the log still has
  const traces = tracedIn(store.segments, { from: Math.max(from, store.log.minOffset), end })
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
 * Returns a rule for a range that the log is known to have. It reports damage, and passes what no replica can repair.
 * @throws AwaitsRepair, as does the rule
 */
export function passLost(damage: LogDamage, { end, from }: Range, onLost?: (gap: LogGap) => void): GapRule {
  damage.refuseWaiting(from, end)
  const rule = passAll(end, (gap) => {
    if (!damage.overlaps(gap.from, gap.end)) damage.add(gap)
    damage.refuseWaiting(gap.from, gap.end)
    onLost?.(gap)
  })
  return { ...rule, knownEnd: end }
}
