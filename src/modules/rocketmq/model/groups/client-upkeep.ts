import type { Clock, Logger } from '../../../../base/host.ts'
import type { Scope } from '../../../../base/scope.ts'
import type { Steps } from '../../../../base/steps.ts'
import type {
  BrokerFeature,
  ReplicaKind,
  Takeover,
} from '../../../../broker/tables/lifecycle/broker-feature.ts'
import type { StoredTable } from '../../../../broker/tables/metadata/metadata.ts'
import type { SubscriptionGroupTable } from '../../../../broker/tables/metadata/subscription-group-table.ts'
import type { ClientRegistry } from '../../../../broker/topics/clients/client-registry.ts'
import { ContradictionWatch } from '../../../../broker/topics/clients/contradiction-watch.ts'
import { RebalanceNotices } from '../../../../broker/topics/clients/rebalance-notices.ts'
import type { ConsumerFilters } from '../filter/consumer-filters.ts'
import type { PreviousLockHolders } from '../locks/previous-lock-holders.ts'
import type { QueueLocks } from '../locks/queue-locks.ts'
import type { Pulls } from '../pull/pulls.ts'

const INTERVAL_MS = 10_000

interface ClientUpkeepParts {
  readonly clock: Clock
  readonly scope: Scope
  readonly log: Logger
  readonly addWork: (callback: () => void) => void
  readonly clients: ClientRegistry
  readonly groups: SubscriptionGroupTable
  readonly locks: QueueLocks
  readonly previousHolders: PreviousLockHolders
  readonly consumerFilters: ConsumerFilters
  readonly pulls: Pulls
}

/** Keeps filters, queue locks and rebalances in step with the connected clients, and removes silent clients. */
export class ClientUpkeep implements BrokerFeature {
  readonly tables: readonly StoredTable[]
  readonly hasOwnTimes = true
  readonly #parts: ClientUpkeepParts
  readonly #contradictions: ContradictionWatch

  constructor(parts: ClientUpkeepParts) {
    const { addWork, clients, consumerFilters, groups, locks, previousHolders, pulls } = parts
    this.tables = [previousHolders]
    this.#parts = parts
    this.#contradictions = new ContradictionWatch(parts.clock, parts.log)
    const notices = new RebalanceNotices(parts.clock, parts.scope)
    clients.onSubscribed = function* (group, subscriptions) {
      yield* consumerFilters.registering(group, subscriptions)
      pulls.subscribed()
    }
    clients.onGroupChanged = (group) => {
      // Defer the notification, so that a joining member is not notified of its own change.
      addWork(() => {
        if (groups.get(group.name)?.notifyConsumerIdsChangedEnable ?? true) notices.changed(group)
      })
    }
    clients.onGroupGone = (group) => consumerFilters.unregister(group)
    // Release all the client's locks: if it stops during a rebalance, it unlocks only those it knows it was granted.
    clients.onUnregister = (group, clientId) => locks.release(group, clientId)
    locks.onTaken = (group, queue, clientId) => previousHolders.taken(group, queue, clientId)
    locks.onReleased = (group, queue) => previousHolders.released(group, queue)
  }

  follow(kind: ReplicaKind): void {
    if (kind === 'slave') this.#expireRegularly()
  }

  /** Starts expiry, and restores the clients' queue locks after a Raft election. */
  start({ beganMs, isElected }: Takeover): void {
    const { locks, previousHolders } = this.#parts
    const holdings = isElected ? previousHolders.holdings : []
    previousHolders.start(beganMs)
    for (const { clientId, group, ...queue } of holdings) locks.lock(group, clientId, [queue], beganMs)
    this.#expireRegularly()
  }

  clockSet(byMs: number): void {
    const { clients, locks, previousHolders } = this.#parts
    for (const each of [clients, locks, previousHolders]) each.clockSet(byMs)
  }

  connectionClosed(connectionId: number): void {
    this.#parts.clients.connectionClosed(connectionId)
  }

  groupDeleted(group: string, isOffsetsToo: boolean): void {
    if (isOffsetsToo) this.#parts.clients.lastSubscriptions.forget(group)
  }

  #expireRegularly(): void {
    const { log, scope } = this.#parts
    const runner = scope.runner()
    scope.every(INTERVAL_MS, () =>
      runner.begin(this.#expire(), (error) =>
        log.error({ err: error }, 'could not remove silent clients and expired locks; retrying'),
      ),
    )
  }

  *#expire(): Steps {
    const { clients, clock, locks, previousHolders } = this.#parts
    const now = (): number => clock.nowMs()
    yield* clients.expire(now)
    this.#contradictions.check(clients.consumerGroups)
    yield* locks.expire(now)
    previousHolders.expire(now())
  }
}
