import { MqError } from '../../../../base/errors.ts'
import { idFrom } from '../../../../broker/tables/metadata/topic-ids.ts'
import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import { VHOST_TOPIC_PREFIX } from '../../../../protocol/model/names.ts'
import { LOCAL_MARK } from '../../../../protocol/model/remote-storage.ts'
import { UNLIMITED_RETENTION } from '../topics/vhost-topics.ts'
import type { RemoteTopic } from '../types/other-groups.ts'
import type { CatalogueTopic, GroupParts, OutboxTarget } from './group-parts.ts'
import { Outbox } from './outbox.ts'

const OUTBOX_PREFIX = `${VHOST_TOPIC_PREFIX}out_`

/** The topic settings that its outboxes inherit: when a publish is confirmed, and whether data is uploaded. */
const DURABILITY_SETTINGS = /^(min\.insync\.replicas|flush\..*|ternmq\.local)$/

/** Manages the outboxes, which buffer publishes for topics that have no writable queue on this broker group. */
export class Outboxes {
  readonly #parts: GroupParts
  readonly #byTopic = new Map<Topic, Outbox>()
  #remotes = new WeakMap<CatalogueTopic, RemoteTopic | undefined>()

  constructor(parts: GroupParts) {
    this.#parts = parts
  }

  get all(): Outbox[] {
    return [...this.#byTopic.values()]
  }

  /** Returns the topic if publishes to it need an outbox, or else undefined. */
  remoteTopic(name: string): RemoteTopic | undefined {
    const shared = this.#parts.directory.find(name)
    if (shared && !this.#remotes.has(shared)) this.#remotes.set(shared, this.#remoteOf(shared))
    return shared && this.#remotes.get(shared)
  }

  serving(): void {
    for (const topic of this.#parts.topics.all())
      if (topic.name.startsWith(OUTBOX_PREFIX)) this.#outboxOf(topic)
  }

  /** Deletes the outboxes of deleted topics. */
  deleteOrphans(): void {
    const { access, directory } = this.#parts
    for (const [topic, outbox] of this.#byTopic) {
      if (!directory.isDeleted(outbox.target)) continue
      outbox.stop()
      this.#byTopic.delete(topic)
      void access.vhostTopics.delete(topic.name)
    }
  }

  reset(): void {
    for (const outbox of this.#byTopic.values()) outbox.stop()
    this.#byTopic.clear()
    this.#remotes = new WeakMap()
  }

  #remoteOf(shared: CatalogueTopic): RemoteTopic | undefined {
    const { configs, name, others, writable } = shared
    if (others.length === 0 || writable.some(({ group }) => !others.includes(group))) return undefined
    const total = writable.reduce((sum, { count }) => sum + count, 0)
    const outboxes: Outbox[] = []
    return {
      name,
      isWritable: total > 0,
      isLocal: configs.has(LOCAL_MARK),
      bodyBytesMax: Number(configs.get('max.message.bytes') ?? Number.POSITIVE_INFINITY),
      placementFor: (hash) => {
        let queueId = hash % total
        for (const [index, { count, group }] of writable.entries()) {
          if (queueId < count) {
            outboxes[index] ??= this.#ensureOutbox(shared, group)
            return outboxes[index].placementFor(queueId)
          }
          queueId -= count
        }
        throw new MqError('noPermission', `topic ${name} has no writable queue`)
      },
    }
  }

  #ensureOutbox({ configs, id, ids, name }: CatalogueTopic, group: string): Outbox {
    const { access, policies } = this.#parts
    const target: OutboxTarget = { topic: name, id, group, localId: ids.get(group) ?? id }
    const topic = access.vhostTopics.put(
      OUTBOX_PREFIX + idFrom(`${id} ${group}`),
      UNLIMITED_RETENTION,
      new Map(Object.entries(target)),
    )
    const own = [...policies.of(topic.name).configs].filter(([key]) => !DURABILITY_SETTINGS.test(key))
    policies.set(
      topic.name,
      new Map([...own, ...[...configs].filter(([key]) => DURABILITY_SETTINGS.test(key))]),
    )
    return this.#outboxOf(topic)
  }

  #outboxOf(topic: Topic): Outbox {
    const outbox = this.#byTopic.get(topic) ?? new Outbox(this.#parts, topic)
    this.#byTopic.set(topic, outbox)
    return outbox
  }
}
