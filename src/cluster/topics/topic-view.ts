import { WorkSlices } from '../../base/work-slices.ts'
import type { SharedPartitions } from '../../broker/admin/shared-definitions.ts'
import type { Broker } from '../../broker/broker.ts'
import type { TopicState } from '../../broker/retention/topic-retention.ts'
import type { PagedTable } from '../../broker/tables/metadata/metadata-page.ts'
import { idOf } from '../../broker/tables/metadata/topic-ids.ts'
import { GROUPS } from '../../protocol/catalogue/groups.ts'
import { partitionRangesOf } from '../../protocol/catalogue/partition-map.ts'
import { hasFixedNumbersAt, pinOf } from '../../protocol/catalogue/pins.ts'
import {
  DELETED_SHARES,
  type Share,
  shareKey,
  TOPICS,
  type TopicEntry,
} from '../../protocol/catalogue/topics.ts'
import { DOCTOR_TOPIC } from '../../protocol/model/change-scope.ts'
import { groupOfTopic, isPrivateTopic, PUBLIC_STREAM_PREFIX } from '../../protocol/model/names.ts'
import type { TopicConfig } from '../../protocol/model/topic-config.ts'
import { withPartitionNumbers } from './numbering.ts'
import { settingsOf, shareFor, topicAt } from './topic-entries.ts'

/** How long a built topic table is cached for the requests for its further pages. */
const TABLE_MS = 30_000

/** Reads topics from this broker's copy of the catalogue, and from its tables. */
export class TopicView {
  readonly #broker: Broker
  #cachedTable: { readonly counter: number; readonly built: Promise<PagedTable<TopicConfig>> } | undefined

  constructor(broker: Broker) {
    this.#broker = broker
  }

  /**
   * Whether the catalogue manages a topic. It excludes stream topics, which follow their virtual host, and static
   * topics, whose tools change each broker in a fixed order.
   */
  covers(name: string): boolean {
    const { mappings, settings, topics } = this.#broker
    if (topics.isSystem(name) || name === DOCTOR_TOPIC || groupOfTopic(name) !== undefined) return false
    if (settings.traceTopicEnable && name === settings.msgTraceTopicName) return false
    return !isPrivateTopic(name) && !name.startsWith(PUBLIC_STREAM_PREFIX) && !mappings.get(name)
  }

  /** Returns this group's local topic as a catalogue entry. Undefined if its deletion is recorded. */
  local(name: string): TopicEntry | undefined {
    const { catalogue, policies, topics } = this.#broker
    const topic = topics.get(name)
    if (!topic || !this.covers(name) || this.isDeleted(name, idOf(topic))) return undefined
    const { config } = topic
    const settings = settingsOf({ config, configs: policies.of(name).configs })
    return { id: idOf(topic), shares: [shareFor(catalogue.group, config)], ...settings }
  }

  isDeleted(name: string, id: string): boolean {
    const { group, table } = this.#broker.catalogue
    return table.log.entry(DELETED_SHARES.name, shareKey(name, id, group)) !== undefined
  }

  stateOf(name: string): TopicState | undefined {
    const { catalogue } = this.#broker
    const entry = catalogue.isDisputedHere(TOPICS.name, name) ? undefined : this.#entryOf(name)
    return entry && this.stateIn(name, entry)
  }

  stateIn(name: string, entry: TopicEntry | undefined): TopicState {
    const topic = entry && topicAt(this.#broker.catalogue.group, name, entry)
    return { config: topic?.config, configs: topic?.configs ?? new Map(), isAdopted: true }
  }

  sharesOf(name: string): readonly Share[] | undefined {
    return this.#entryOf(name)?.shares
  }

  partitionsOf(name: string): SharedPartitions | undefined {
    const { catalogue, definitions } = this.#broker
    const [entry, groups] = [this.#entryOf(name), definitions.pinningGroups()]
    if (!entry) return undefined
    const isPinned = pinOf(catalogue, name, entry) !== undefined
    return {
      runs: partitionRangesOf(withPartitionNumbers(entry, entry, hasFixedNumbersAt(catalogue, name, entry))),
      groups,
      isPinned,
    }
  }

  isNew(name: string, withinMs: number): boolean {
    const createdMs = this.#entryOf(name)?.autoCreatedMs
    return createdMs !== undefined && Math.abs(this.#broker.host.clock.nowMs() - createdMs) < withinMs
  }

  groupNames(): string[] {
    return Array.from(this.#broker.catalogue.all(GROUPS), ([name]) => name)
  }

  table(): Promise<PagedTable<TopicConfig>> {
    const { catalogue, scope, topics } = this.#broker
    const counter = topics.dataVersion.counter + catalogue.position.revision
    if (!this.#cachedTable)
      scope.after(TABLE_MS, () => {
        this.#cachedTable = undefined
      })
    if (this.#cachedTable?.counter !== counter) this.#cachedTable = { counter, built: this.#build(counter) }
    return this.#cachedTable.built
  }

  async #build(counter: number): Promise<PagedTable<TopicConfig>> {
    const { catalogue, host, topics } = this.#broker
    const [configs, dataVersion] = [topics.configs(), { ...topics.dataVersion, counter }]
    const slices = new WorkSlices(host.clock)
    for (const [name, entry] of catalogue.all(TOPICS)) {
      if (!topics.get(name)) configs.push(topicAt(catalogue.group, name, entry).config)
      if (slices.isDue()) await slices.pause()
    }
    return { dataVersion, count: configs.length, configs: () => configs }
  }

  #entryOf(name: string): TopicEntry | undefined {
    const { catalogue, mappings } = this.#broker
    return mappings.get(name) ? undefined : catalogue.get(TOPICS, name)
  }
}
