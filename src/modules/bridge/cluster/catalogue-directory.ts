import type { Broker } from '../../../broker/broker.ts'
import { idOf } from '../../../broker/tables/metadata/topic-ids.ts'
import type { Topic } from '../../../broker/tables/metadata/topic-table.ts'
import { DISPUTES } from '../../../protocol/catalogue/disputes.ts'
import { CLOSED_GROUPS } from '../../../protocol/catalogue/drains.ts'
import { DEFAULT_HOST_DISPUTE } from '../../../protocol/catalogue/hosts.ts'
import { idOfShare, TOPICS, type TopicEntry } from '../../../protocol/catalogue/topics.ts'
import { groupOfTopic, PUBLIC_STREAM_PREFIX } from '../../../protocol/model/names.ts'
import { isWritable } from '../../../protocol/model/permission.ts'
import type { Directory, OutboxTarget, SharedTopic } from '../model/groups/group-parts.ts'
import { bridgeModel } from '../model/topic-bridge.ts'

/** The groups in this dispute have a default host, and sessions, of their own. */

/** Describes the topics of a broker's copy for the bridge. */
export class CatalogueDirectory implements Directory {
  readonly #broker: Broker
  #topics = new WeakMap<TopicEntry, SharedTopic | undefined>()

  constructor(broker: Broker) {
    this.#broker = broker
  }

  get isJoined(): boolean {
    return this.#broker.catalogue.isJoined
  }

  get haveAudiences(): boolean {
    return this.#broker.catalogue.get(DISPUTES, DEFAULT_HOST_DISPUTE) !== undefined
  }

  names(): string[] {
    return Array.from(this.#broker.catalogue.table.log.entriesOf(TOPICS.name), ({ key }) => key)
  }

  find(name: string): SharedTopic | undefined {
    const entry = this.#broker.catalogue.get(TOPICS, name)
    if (entry && !this.#topics.has(entry)) this.#topics.set(entry, this.#describe(name, entry))
    return entry && this.#topics.get(entry)
  }

  local(name: string, id: string): Topic | undefined {
    const topic = this.#broker.feature(bridgeModel).access.ordinary(name)
    return topic && idOf(topic) === id && !this.#broker.mappings.get(name) ? topic : undefined
  }

  isDeleted({ group, id, localId, topic }: OutboxTarget): boolean {
    const { catalogue } = this.#broker
    const shared = this.find(topic)
    if (shared) return shared.id !== id && shared.ids.get(group) !== localId
    return catalogue.table.log.entry(TOPICS.name, topic) !== undefined && !catalogue.get(TOPICS, topic)
  }

  /** Called after a change of disputes or closed groups. */
  renew(): void {
    this.#topics = new WeakMap()
  }

  #describe(name: string, entry: TopicEntry): SharedTopic | undefined {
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
