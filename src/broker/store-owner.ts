import { lowestOf } from '../base/lists.ts'
import type { Scope } from '../base/scope.ts'
import type { Arrivals } from '../store/consume-queue/arrivals.ts'
import type { StoreOwner } from '../store/store-owner.ts'
import type { Deletions } from './admin/deletions.ts'
import type { RetentionParts } from './retention/retention-parts.ts'
import type { Role } from './role.ts'
import type { TimerSchedule } from './send/timer/timer-schedule.ts'
import type { BrokerFeature } from './tables/lifecycle/broker-feature.ts'
import type { TierState } from './tables/tier/tier-state.ts'
import type { Producers } from './topics/producers/producers.ts'
import type { Replication } from './topics/replication/replication.ts'

/** The parts of a broker that its store calls. */
interface StoreOwnerParts {
  readonly role: Role
  readonly scope: Scope
  readonly features: readonly BrokerFeature[]
  readonly replication: Replication | undefined
  readonly arrivals: Arrivals
  readonly producers: Producers
  readonly tierState: TierState
  readonly timers: TimerSchedule
  readonly retention: RetentionParts
  readonly deletions: Deletions
}

/** Returns the callbacks through which a store calls its broker. */
export function storeOwnerOf(broker: StoreOwnerParts): StoreOwner {
  const { arrivals, deletions, producers, role, tierState } = broker
  const { carryForward, deletedUnread, holders, rules: retentionRules } = broker.retention
  return {
    retentionRules,
    holders,
    arrived: arrivals.arrived,
    marked: (queue, queueOffset) => producers.marks.marked(queue, queueOffset),
    rolledBack: () => producers.marks.rolledBack(),
    hasTieredGroup: () => tierState.hasTieredGroup,
    async waitingFrom(minOffset, isForced) {
      const end = Math.min(minOffset, await (isForced ? neededOnFullDisk : neededFrom)(broker, minOffset))
      return retentionRules.canSort ? end : carryForward.waitingFrom(end, isForced)
    },
    async deleted() {
      // Only a master checks for unread deleted messages, because a slave's consumer offsets lag behind.
      if (role.isSlave) return
      await deletedUnread.check()
      await deletions.abandoned.deleteExpired()
    },
  }
}

/** Returns the log offset of the first record that a feature or a replica still needs. */
async function neededFrom(broker: StoreOwnerParts, minOffset: number): Promise<number> {
  // A slave does not know which messages are waiting, so it keeps as much log as its master.
  if (broker.role.isSlave) return (await broker.replication?.masterLogStart?.()) ?? 0
  const offsets = broker.features.map(async (feature) => feature.retainFrom?.(minOffset) ?? minOffset)
  const retainedFrom = lowestOf(await Promise.all(offsets))
  if (retainedFrom < minOffset && !broker.scope.isClosed)
    broker.retention.startMover.expireAround(retainedFrom)
  return Math.min(broker.replication?.neededFrom ?? minOffset, retainedFrom)
}

/** The first log offset still needed on a full disk. Only timers that must survive a full disk keep their files. */
async function neededOnFullDisk(broker: StoreOwnerParts, minOffset: number): Promise<number> {
  const { role, timers } = broker
  if (!timers.usesDurableTimers) return minOffset
  if (role.isSlave) return neededFrom(broker, minOffset)
  return timers.hasWaitingDurableTimers ? timers.retainFrom(minOffset) : minOffset
}
