import { CATALOGUE_FEATURE } from '../../../base/release.ts'
import { STEPS_PER_CLOCK_READ, WorkSlices } from '../../../base/work-slices.ts'
import type { Broker } from '../../../broker/broker.ts'
import { usedQueuesOf } from '../../../broker/retention/retained-queues.ts'
import { shuttingDown } from '../../../broker/shutting-down.ts'
import { KeyedTable } from '../../../broker/tables/metadata/keyed-table.ts'
import { jsonEntries } from '../../../broker/tables/metadata/table-codec.ts'
import type { KafkaGroups } from './kafka-groups.ts'
import type { TopicBatchFormats } from './topic-batch-formats.ts'

/** The topics that Kafka clients have used here, which must be pinned. Stored locally, as the keeper may be down. */
export class UsedTopics {
  readonly table = new KeyedTable<true>({
    fileName: 'kafkaUsedTopics.json',
    about: 'topics that Kafka clients have used since the broker joined a catalogue',
    journalKind: 'J',
    syncsAtOnce: true,
    topicOf: 'key',
    requires: CATALOGUE_FEATURE,
    codec: jsonEntries({ read: () => true, write: () => ({}) }),
  })
  readonly #broker: Broker
  readonly #groups: KafkaGroups
  readonly #batchFormats: TopicBatchFormats
  /** Topics used before joining a catalogue. Kept in memory, so that older releases can still read the store. */
  readonly #unsaved = new Set<string>()
  /** Topics that this process has already pinned in the catalogue. */
  readonly #pinned = new Set<string>()

  constructor(broker: Broker, groups: KafkaGroups, forms: TopicBatchFormats) {
    this.#broker = broker
    this.#groups = groups
    this.#batchFormats = forms
    broker.topics.followRemovals(({ name }) => {
      this.#unsaved.delete(name)
      this.#pinned.delete(name)
    })
    broker.catalogue.listen(() => {
      if (!broker.catalogue.isJoined) return
      for (const topic of this.#unsaved) this.markUsed(topic)
      this.#unsaved.clear()
    })
  }

  /** Called when a Kafka client creates a topic, produces to it, or fetches from it. */
  markUsed(topic: string): void {
    const { catalogue, role } = this.#broker
    if (!catalogue.isJoined) this.#unsaved.add(topic)
    if (!catalogue.isJoined || role.isSlave || this.#pinned.has(topic)) return
    if (!this.table.get(topic)) this.table.set(topic, true)
    if (this.pin(topic)) this.#pinned.add(topic)
  }

  /** Pins a topic's partition numbers. @returns false if the catalogue does not have the topic yet */
  pin(topic: string): boolean {
    const { shared } = this.#broker.definitions
    if (!shared?.view.sharesOf(topic)) return false
    shared.pins.pin(topic, this.#batchFormats.wasCreatedWhole(topic))
    return true
  }

  /** Lists the topics that Kafka clients have used, also those inferred from batches, offsets or producers. */
  async list(): Promise<string[]> {
    const { host, producers, scope, topics } = this.#broker
    const slices = new WorkSlices(host.clock)
    const used: string[] = []
    await producers.whenKnown()
    for (const { isSystem, name } of topics.all()) {
      if (slices.isDue(STEPS_PER_CLOCK_READ)) await slices.pause()
      if (scope.isClosed) throw shuttingDown()
      if (!isSystem && this.#isUsed(name)) used.push(name)
    }
    return used
  }

  #isUsed(topic: string): boolean {
    const { definitions, offsets, producers } = this.#broker
    if (definitions.shared?.pins.of(topic) || this.table.get(topic) || this.#batchFormats.table.get(topic))
      return true
    if (offsets.groupsOf(topic).some((group) => this.#groups.hasEntry(group))) return true
    if (producers.isUnused) return false
    for (const queue of usedQueuesOf(this.#broker, topic))
      if (producers.producersOf(queue).length > 0) return true
    return false
  }
}
