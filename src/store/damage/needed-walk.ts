import type { CommitLog } from '../commit-log/commit-log.ts'
import type { LogDamage } from '../commit-log/log-damage.ts'
import { passAll } from '../commit-log/log-gap.ts'
import { LogWalk } from '../commit-log/log-walk.ts'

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
  if (!damage.hasReplicas()) return new LogWalk(log.files, first, passAll(end))
  damage.refuseWaiting(first, end)
  const rule = passAll(end, (gap) => {
    if (!damage.overlaps(gap.from, gap.end)) damage.add(gap)
    damage.refuseWaiting(gap.from, gap.end)
  })
  return new LogWalk(log.files, first, { ...rule, knownEnd: end })
}
