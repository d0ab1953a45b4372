import { messageOf } from '../../../base/errors.ts'
import type { Clock, Logger, Timer } from '../../../base/host.ts'
import type { Scope } from '../../../base/scope.ts'
import { WorkSlices } from '../../../base/work-slices.ts'
import { isSystemGroup } from '../../../protocol/model/names.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { BrokerFeature } from '../../tables/lifecycle/broker-feature.ts'
import type { SubscriptionGroupTable } from '../../tables/metadata/subscription-group-table.ts'
import type { TopicTable } from '../../tables/metadata/topic-table.ts'
import type { ClientRegistry } from '../../topics/clients/client-registry.ts'
import type { ConsumerOffsets } from '../../topics/offsets/consumer-offsets.ts'
import type { BrokerStats } from '../../topics/stats/broker-stats.ts'

const INTERVAL_MS = 60_000

/** Delay from a deletion to the next memory sweep, so that one sweep covers several deletions. */
const AFTER_DELETION_MS = 1000

const ENTRIES_PER_SLICE = 4096

interface LeftoverSweeperParts {
  readonly clock: Clock
  readonly scope: Scope
  readonly log: Logger
  readonly store: MessageStore
  readonly clients: ClientRegistry
  readonly topics: TopicTable
  readonly groups: SubscriptionGroupTable
  readonly offsets: ConsumerOffsets
  readonly features: readonly BrokerFeature[]
  readonly stats: BrokerStats
}

/**
 * Frees what the broker still has in memory for topics and groups that do not exist
 * (src/broker/admin/leftovers/README.md). It deletes no message and no offset.
 */
export class LeftoverSweeper implements BrokerFeature {
  readonly #parts: LeftoverSweeperParts
  #timer: Timer | undefined
  #isEarlySweepScheduled = false

  constructor(parts: LeftoverSweeperParts) {
    this.#parts = parts
    parts.topics.followRemovals(() => this.#sweepSoon())
  }

  follow(): void {
    this.start()
  }

  start(): void {
    this.#scheduleSweep(INTERVAL_MS)
  }

  groupDeleted(): void {
    this.#sweepSoon()
  }

  #sweepSoon(): void {
    if (this.#timer && !this.#isEarlySweepScheduled) this.#scheduleSweep(AFTER_DELETION_MS)
  }

  #scheduleSweep(delayMs: number): void {
    const { log, scope } = this.#parts
    this.#isEarlySweepScheduled = delayMs === AFTER_DELETION_MS
    this.#timer?.cancel()
    this.#timer = scope.after(delayMs, () => {
      this.#scheduleSweep(INTERVAL_MS)
      this.#sweep().catch((error) =>
        log.warn({ error: messageOf(error) }, 'could not free the memory of deleted topics; retrying'),
      )
    })
  }

  async #sweep(): Promise<void> {
    const { clients, clock, features, groups, offsets, stats, store, topics } = this.#parts
    const slices = new WorkSlices(clock, ENTRIES_PER_SLICE)
    for (const state of offsets.all()) {
      if (
        state.offsets.length === 0 &&
        !isSystemGroup(state.group) &&
        !this.#groupAndTopicExist(state.group, state.topic)
      )
        offsets.release(state)
      if (slices.isDue()) await slices.pause()
    }
    for (const name of store.queues.namesInMemory()) {
      if (!topics.get(name) && !topics.isSystem(name)) store.queues.release(name)
      if (slices.isDue()) await slices.pause()
    }
    if (this.#parts.scope.isClosed) return
    stats.dropDeleted()
    clients.lastSubscriptions.forgetDeleted((group) => groups.get(group) !== undefined)
    // A replica gets these changes from its master.
    if (topics.isCopy) return
    for (const feature of features) feature.forgetDeleted?.()
  }

  readonly #groupAndTopicExist = (group: string, topic: string): boolean =>
    this.#parts.groups.get(group) !== undefined && this.#parts.topics.get(topic) !== undefined
}
