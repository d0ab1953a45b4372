import { MqError } from '../../../../base/errors.ts'
import { idFrom } from '../../../../broker/tables/metadata/topic-ids.ts'
import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import { HOST_TOPIC_PREFIX } from '../../../../protocol/model/names.ts'
import { LOCAL_MARK } from '../../../../protocol/model/remote-storage.ts'
import { FOR_EVER } from '../topics/host-topics.ts'
import type { RemoteTopic } from '../types/other-groups.ts'
import type { GroupParts, OutboxTarget, SharedTopic } from './group-parts.ts'
import { Outbox } from './outbox.ts'

const OUTBOX_PREFIX = `${HOST_TOPIC_PREFIX}out_`

/** The settings of a topic that decide when a publish is confirmed, and whether it is uploaded. Its outboxes have them too. */
const DURABILITY = /^(min\.insync\.replicas|flush\..*|ternmq\.local)$/

/** Takes the publishes for topics without a writable queue on this group. */
export class Outboxes {
  readonly #parts: GroupParts
  readonly #open = new Map<Topic, Outbox>()
  #remotes = new WeakMap<SharedTopic, RemoteTopic | undefined>()

  constructor(parts: GroupParts) {
    this.#parts = parts
  }

  get all(): Outbox[] {
    return [...this.#open.values()]
  }

  /** See `OtherGroups`. */
  remote(name: string): RemoteTopic | undefined {
    const shared = this.#parts.directory.find(name)
    if (shared && !this.#remotes.has(shared)) this.#remotes.set(shared, this.#remoteOf(shared))
    return shared && this.#remotes.get(shared)
  }

  serving(): void {
    for (const topic of this.#parts.topics.all())
      if (topic.name.startsWith(OUTBOX_PREFIX)) this.#outboxOf(topic)
  }

  /** Deletes the outboxes of deleted topics. */
  tidy(): void {
    const { access, directory } = this.#parts
    for (const [topic, outbox] of this.#open) {
      if (!directory.isDeleted(outbox.target)) continue
      outbox.stop()
      this.#open.delete(topic)
      void access.hostTopics.delete(topic.name)
    }
  }

  reset(): void {
    for (const outbox of this.#open.values()) outbox.stop()
    this.#open.clear()
    this.#remotes = new WeakMap()
  }

  #remoteOf(shared: SharedTopic): RemoteTopic | undefined {
    const { configs, name, others, writable } = shared
    if (others.length === 0 || writable.some(({ group }) => !others.includes(group))) return undefined
    const total = writable.reduce((sum, { count }) => sum + count, 0)
    const outboxes: Outbox[] = []
    return {
      name,
      isWritable: total > 0,
      isLocal: configs.has(LOCAL_MARK),
      bodyBytesMax: Number(configs.get('max.message.bytes') ?? Number.POSITIVE_INFINITY),
      slotFor: (hash) => {
        let queueId = hash % total
        for (const [index, { count, group }] of writable.entries()) {
          if (queueId < count) {
            outboxes[index] ??= this.#put(shared, group)
            return outboxes[index].slotFor(queueId)
          }
          queueId -= count
        }
        throw new MqError('noPermission', `topic ${name} has no writable queue`)
      },
    }
  }

  #put({ configs, id, ids, name }: SharedTopic, group: string): Outbox {
    const { access, policies } = this.#parts
    const target: OutboxTarget = { topic: name, id, group, localId: ids.get(group) ?? id }
    const topic = access.hostTopics.put(
      OUTBOX_PREFIX + idFrom(`${id} ${group}`),
      FOR_EVER,
      new Map(Object.entries(target)),
    )
    const own = [...policies.of(topic.name).configs].filter(([key]) => !DURABILITY.test(key))
    policies.set(topic.name, new Map([...own, ...[...configs].filter(([key]) => DURABILITY.test(key))]))
    return this.#outboxOf(topic)
  }

  #outboxOf(topic: Topic): Outbox {
    const outbox = this.#open.get(topic) ?? new Outbox(this.#parts, topic)
    this.#open.set(topic, outbox)
    return outbox
  }
}
