import { highestOf } from '../../../../base/lists.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { CLOSED_GROUPS } from '../../../../protocol/catalogue/drains.ts'
import { ANNOUNCED_TOPICS, DELETED_SHARES, TOPICS } from '../../../../protocol/catalogue/topics.ts'
import { kafkaState } from '../../model/kafka-state.ts'
import type { KafkaCluster } from '../kafka-parts.ts'
import { topicOf } from '../kafka-topic.ts'

/** Beyond this, one new epoch replaces all floors. */
const NAMES_MAX = 10_000

/** How long Metadata waits for the epoch of another group, which may run an older release. */
const WAIT_MS_MAX = 1000
const POLL_MS = 20

interface Floor {
  /** No group has had a higher epoch, unless its clock is ahead. */
  readonly byClock: number
  /** The highest epoch of the groups that have responded. */
  known: number
}

/**
 * Clients ignore a partition whose leader epoch has fallen, and each group has its own. So a group begins an epoch when
 * it gets a topic whose name has lost queues during the present one. No table is needed: each later leader begins one too.
 */
export class EpochFloors {
  /** Ends its work. */
  readonly close: () => void
  readonly #broker: Broker
  readonly #cluster: Pick<KafkaCluster, 'refresh' | 'viewOf'>
  readonly #floors = new Map<string, Floor>()

  /** Only for a master or leader. */
  constructor(broker: Broker, cluster: Pick<KafkaCluster, 'refresh' | 'viewOf'>) {
    const { catalogue } = broker
    this.#broker = broker
    this.#cluster = cluster
    const stops = [
      catalogue.watch(DELETED_SHARES, (key) => this.#left(key.slice(0, key.indexOf(' ')))),
      catalogue.watch(TOPICS, (name) => this.#check(name)),
      catalogue.watch(ANNOUNCED_TOPICS, (name) =>
        catalogue.get(ANNOUNCED_TOPICS, name) ? this.#check(name) : this.#left(name),
      ),
      // the partitions of a removed group begin again at the others
      catalogue.watch(CLOSED_GROUPS, () => this.#raise(this.#floorNow())),
    ]
    this.close = () => {
      for (const stop of stops) stop()
    }
  }

  /** Resolves when the groups of these topics show their new epochs, or after a short time. */
  async whenReached(names: Iterable<string>): Promise<void> {
    const { host, scope } = this.#broker
    const untilMs = host.clock.monoMs() + WAIT_MS_MAX
    for (const name of this.#floors.size > 0 ? names : []) {
      const floor = this.#floors.get(name)
      while (floor && !scope.isClosed && this.#isBelow(name, floor)) {
        if (host.clock.monoMs() >= untilMs) floor.known = -1
        await scope.sleep(POLL_MS)
        await this.#cluster.refresh?.()
      }
    }
  }

  #isBelow(name: string, { known }: Floor): boolean {
    const views = topicOf(this.#broker, name)?.groups.map((group) => this.#cluster.viewOf(group))
    return views?.some(({ leaderEpoch, leaderId }) => leaderId >= 0 && leaderEpoch < known) ?? false
  }

  #left(name: string): void {
    const floor = this.#floorNow()
    if (this.#floors.size >= NAMES_MAX) {
      this.#raise(floor)
      this.#floors.clear()
    }
    this.#floors.set(name, floor)
    this.#check(name)
  }

  #floorNow(): Floor {
    const { history, scope } = this.#broker
    const { peers } = this.#broker.feature(kafkaState)
    const floor = { byClock: history.epochs.byClock, known: -1 }
    const learn = (): void => {
      const epochs = peers.groups.map((group) => this.#cluster.viewOf(group).leaderEpoch)
      floor.known = Math.max(floor.known, highestOf(epochs))
      // a later leader would lack this floor, and its clock would not reach it
      if (floor.known > floor.byClock && !scope.isClosed) this.#raise(floor)
    }
    learn()
    void this.#cluster.refresh?.()?.then(learn)
    return floor
  }

  #check(name: string): void {
    const floor = this.#floors.get(name)
    const { groups, own } = this.#broker.feature(kafkaState).peers
    if (floor && groups.length > 1 && topicOf(this.#broker, name)?.groups.includes(own)) this.#raise(floor)
  }

  #raise({ byClock, known }: Floor): void {
    this.#broker.history.raiseEpoch(Math.max(byClock, known))
  }
}
