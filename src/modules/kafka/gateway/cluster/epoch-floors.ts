import { highestOf } from '../../../../base/lists.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { CLOSED_GROUPS } from '../../../../protocol/catalogue/drains.ts'
import { ANNOUNCED_TOPICS, DELETED_SHARES, TOPICS } from '../../../../protocol/catalogue/topics.ts'
import { kafkaState } from '../../model/kafka-state.ts'
import type { KafkaCluster } from '../kafka-parts.ts'
import { topicOf } from '../kafka-topic.ts'

/** The most topics for which a minimum leader epoch is kept. Beyond it, the group starts a new epoch instead. */
const NAMES_MAX = 10_000

/** How long Metadata waits for another broker group, which may run an older release, to raise its epoch. */
const WAIT_MS_MAX = 1000
const POLL_MS = 20

interface EpochFloor {
  /** A leader epoch derived from the clock. No broker group has had a higher one, unless its clock is ahead. */
  readonly byClock: number
  /** The highest leader epoch among the broker groups that have responded. */
  known: number
}

/**
 * Keeps a partition's leader epoch from falling, because clients would then ignore the partition. Each broker group has
 * its own epoch, so a group starts a new one when it gets a topic whose name lost queues during the current epoch.
 * Nothing is stored: each later leader starts a new epoch anyway.
 */
export class EpochFloors {
  /** Stops watching the catalogue. */
  readonly close: () => void
  readonly #broker: Broker
  readonly #cluster: Pick<KafkaCluster, 'refresh' | 'viewOf'>
  readonly #floors = new Map<string, EpochFloor>()

  /** Watches the catalogue for removed queues and groups. Only a master or leader creates an instance. */
  constructor(broker: Broker, cluster: Pick<KafkaCluster, 'refresh' | 'viewOf'>) {
    const { catalogue } = broker
    this.#broker = broker
    this.#cluster = cluster
    const stops = [
      catalogue.watch(DELETED_SHARES, (key) => this.#onQueuesRemoved(key.slice(0, key.indexOf(' ')))),
      catalogue.watch(TOPICS, (name) => this.#raiseIfTopicIsHere(name)),
      catalogue.watch(ANNOUNCED_TOPICS, (name) =>
        catalogue.get(ANNOUNCED_TOPICS, name) ? this.#raiseIfTopicIsHere(name) : this.#onQueuesRemoved(name),
      ),
      // Raise the epoch, because the partitions of a removed broker group are recreated at the other groups.
      catalogue.watch(CLOSED_GROUPS, () => this.#raiseEpoch(this.#currentFloor())),
    ]
    this.close = () => {
      for (const stop of stops) stop()
    }
  }

  /** Resolves when the broker groups of these topics report their raised leader epochs, or after a short time. */
  async whenReached(names: Iterable<string>): Promise<void> {
    const { host, scope } = this.#broker
    const untilMs = host.clock.monoMs() + WAIT_MS_MAX
    for (const name of this.#floors.size > 0 ? names : []) {
      const floor = this.#floors.get(name)
      while (floor && !scope.isClosed && this.#isEpochBelowFloor(name, floor)) {
        if (host.clock.monoMs() >= untilMs) floor.known = -1
        await scope.sleep(POLL_MS)
        await this.#cluster.refresh?.()
      }
    }
  }

  #isEpochBelowFloor(name: string, { known }: EpochFloor): boolean {
    const views = topicOf(this.#broker, name)?.groups.map((group) => this.#cluster.viewOf(group))
    return views?.some(({ leaderEpoch, leaderId }) => leaderId >= 0 && leaderEpoch < known) ?? false
  }

  #onQueuesRemoved(name: string): void {
    const floor = this.#currentFloor()
    if (this.#floors.size >= NAMES_MAX) {
      this.#raiseEpoch(floor)
      this.#floors.clear()
    }
    this.#floors.set(name, floor)
    this.#raiseIfTopicIsHere(name)
  }

  #currentFloor(): EpochFloor {
    const { history, scope } = this.#broker
    const { peers } = this.#broker.feature(kafkaState)
    const floor = { byClock: history.epochs.numberFromClock, known: -1 }
    const learn = (): void => {
      const epochs = peers.groups.map((group) => this.#cluster.viewOf(group).leaderEpoch)
      floor.known = Math.max(floor.known, highestOf(epochs))
      // Raise the epoch now if another group's is ahead of the clock, because a later leader would not know that.
      if (floor.known > floor.byClock && !scope.isClosed) this.#raiseEpoch(floor)
    }
    learn()
    void this.#cluster.refresh?.()?.then(learn)
    return floor
  }

  #raiseIfTopicIsHere(name: string): void {
    const floor = this.#floors.get(name)
    const { groups, own } = this.#broker.feature(kafkaState).peers
    if (floor && groups.length > 1 && topicOf(this.#broker, name)?.groups.includes(own))
      this.#raiseEpoch(floor)
  }

  #raiseEpoch({ byClock, known }: EpochFloor): void {
    this.#broker.history.raiseEpoch(Math.max(byClock, known))
  }
}
