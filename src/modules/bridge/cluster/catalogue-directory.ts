import type { Broker } from '../../../broker/broker.ts'
import { idOf } from '../../../broker/tables/metadata/topic-ids.ts'
import type { Topic } from '../../../broker/tables/metadata/topic-table.ts'
import { DISPUTES } from '../../../protocol/catalogue/disputes.ts'
import { CLOSED_GROUPS } from '../../../protocol/catalogue/drains.ts'
import { idOfShare, TOPICS, type TopicEntry } from '../../../protocol/catalogue/topics.ts'
import { DEFAULT_VHOST_DISPUTE } from '../../../protocol/catalogue/vhosts.ts'
import { groupOfTopic, PUBLIC_STREAM_PREFIX } from '../../../protocol/model/names.ts'
import { isWritable } from '../../../protocol/model/permission.ts'
import type { CatalogueTopic, OutboxTarget, TopicDirectory } from '../model/groups/group-parts.ts'
import { bridgeModel } from '../model/topic-bridge.ts'

/** Describes topics to the bridge, from this broker's copy of the catalogue. */
export class CatalogueDirectory implements TopicDirectory {
  readonly #broker: Broker
  #topics = new WeakMap<TopicEntry, CatalogueTopic | undefined>()

  constructor(broker: Broker) {
    this.#broker = broker
  }

  get isJoined(): boolean {
    return this.#broker.catalogue.isJoined
  }

  /** If groups dispute the default virtual host, each has its own version, with its own bindings and MQTT sessions. */
  get mayHaveSubscribers(): boolean {
    return this.#broker.catalogue.get(DISPUTES, DEFAULT_VHOST_DISPUTE) !== undefined
  }

  names(): string[] {
    return Array.from(this.#broker.catalogue.table.log.entriesOf(TOPICS.name), ({ key }) => key)
  }

  find(name: string): CatalogueTopic | undefined {
    const entry = this.#broker.catalogue.get(TOPICS, name)
    if (entry && !this.#topics.has(entry)) this.#topics.set(entry, this.#describe(name, entry))
    return entry && this.#topics.get(entry)
  }

  local(name: string, id: string): Topic | undefined {
    const topic = this.#broker.feature(bridgeModel).access.ordinaryTopic(name)
    return topic && idOf(topic) === id && !this.#broker.mappings.get(name) ? topic : undefined
  }

  isDeleted({ group, id, localId, topic }: OutboxTarget): boolean {
    const { catalogue } = this.#broker
    const shared = this.find(topic)
    if (shared) return shared.id !== id && shared.ids.get(group) !== localId
    return catalogue.table.log.entry(TOPICS.name, topic) !== undefined && !catalogue.get(TOPICS, topic)
  }

  /** Clears the cache. Called when the catalogue's disputes or closed groups change. */
  clearCache(): void {
    this.#topics = new WeakMap()
  }

  #describe(name: string, entry: TopicEntry): CatalogueTopic | undefined {
    const { catalogue, topics } = this.#broker
    const isOrdinary =
      !topics.isSystem(name) && !name.startsWith(PUBLIC_STREAM_PREFIX) && groupOfTopic(name) === undefined
    if (!isOrdinary || catalogue.isDisputedHere(TOPICS.name, name)) return undefined
    const { configs = {}, id, shares } = entry
    return {
      name,
      id,
      ids: new Map(shares.map((share) => [share.group, idOfShare(entry, share)])),
      others: shares.flatMap(({ group }) => (group === catalogue.group ? [] : group)),
      writable: shares.flatMap(({ group, perm, write }) =>
        write > 0 && isWritable(perm) && !catalogue.get(CLOSED_GROUPS, group) ? { group, count: write } : [],
      ),
      configs: new Map(Object.entries(configs)),
    }
  }
}
