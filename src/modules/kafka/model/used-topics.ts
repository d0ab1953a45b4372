import { CATALOGUE } from '../../../base/release.ts'
import { STEPS_PER_READING, WorkSlices } from '../../../base/work-slices.ts'
import type { Broker } from '../../../broker/broker.ts'
import { usedQueuesOf } from '../../../broker/retention/retained-queues.ts'
import { shuttingDown } from '../../../broker/shutting-down.ts'
import { KeyedTable } from '../../../broker/tables/metadata/keyed-table.ts'
import { jsonEntries } from '../../../broker/tables/metadata/table-codec.ts'
import type { KafkaGroups } from './kafka-groups.ts'
import type { TopicForms } from './topic-forms.ts'

/** The topics that Kafka clients have used at this group. Other groups learn it later, because the keeper may be down. */
export class UsedTopics {
  readonly table = new KeyedTable<true>({
    fileName: 'kafkaUsedTopics.json',
    about: 'topics that Kafka clients have used since the broker joined a catalogue',
    journalKind: 'J',
    syncsAtOnce: true,
    topicOf: 'key',
    requires: CATALOGUE,
    codec: jsonEntries({ read: () => true, write: () => ({}) }),
  })
  readonly #broker: Broker
  readonly #groups: KafkaGroups
  readonly #forms: TopicForms
  /** Used outside a catalogue, where the store must stay readable for older releases. */
  readonly #unsaved = new Set<string>()
  /** Noted in a catalogue since the start. */
  readonly #pinned = new Set<string>()

  constructor(broker: Broker, groups: KafkaGroups, forms: TopicForms) {
    this.#broker = broker
    this.#groups = groups
    this.#forms = forms
    broker.topics.followRemovals(({ name }) => {
      this.#unsaved.delete(name)
      this.#pinned.delete(name)
    })
    broker.catalogue.listen(() => {
      if (!broker.catalogue.isJoined) return
      for (const topic of this.#unsaved) this.note(topic)
      this.#unsaved.clear()
    })
  }

  /** Called when a Kafka client creates a topic, produces to it, or fetches from it. */
  note(topic: string): void {
    const { catalogue, role } = this.#broker
    if (!catalogue.isJoined) this.#unsaved.add(topic)
    if (!catalogue.isJoined || role.isSlave || this.#pinned.has(topic)) return
    if (!this.table.get(topic)) this.table.set(topic, true)
    if (this.pin(topic)) this.#pinned.add(topic)
  }

  /** @returns false if the catalogue lacks the topic. An adoption records it after the group has joined */
  pin(topic: string): boolean {
    const { shared } = this.#broker.definitions
    if (!shared?.view.sharesOf(topic)) return false
    shared.pins.pin(topic, this.#forms.isMarked(topic))
    return true
  }

  /** Includes earlier use that has left a trace: whole batches, committed offsets, or idempotent producers. */
  async list(): Promise<string[]> {
    const { host, producers, scope, topics } = this.#broker
    const slices = new WorkSlices(host.clock)
    const used: string[] = []
    await producers.whenKnown()
    for (const { isSystem, name } of topics.all()) {
      if (slices.isDue(STEPS_PER_READING)) await slices.pause()
      if (scope.isClosed) throw shuttingDown()
      if (!isSystem && this.#isUsed(name)) used.push(name)
    }
    return used
  }

  #isUsed(topic: string): boolean {
    const { definitions, offsets, producers } = this.#broker
    if (definitions.shared?.pins.of(topic) || this.table.get(topic) || this.#forms.table.get(topic))
      return true
    if (offsets.groupsOf(topic).some((group) => this.#groups.knows(group))) return true
    if (producers.isUnused) return false
    for (const queue of usedQueuesOf(this.#broker, topic))
      if (producers.producersOf(queue).length > 0) return true
    return false
  }
}
