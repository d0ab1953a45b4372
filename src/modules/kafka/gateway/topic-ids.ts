// The ids of topics, as Kafka clients see them.
import { WorkSlices } from '../../../base/work-slices.ts'
import { type EntryLog, valueIn } from '../../../protocol/catalogue/entry-log.ts'
import { TOPICS } from '../../../protocol/catalogue/topics.ts'
import { kafkaTopicOf } from '../model/names.ts'
import { uuid } from './codec/schema.ts'
import type { GatewayParts } from './kafka-parts.ts'
import { idOfEntry, type KafkaTopic, TOPIC_KINDS, topicOf } from './kafka-topic.ts'
import { isVisible } from './partitions.ts'

type TopicIdParts = Pick<GatewayParts, 'broker'>

/** Returns a topic's id for clients. It is all zeros (no id) while some replica may not know the id yet. */
export function topicIdOf({ broker }: TopicIdParts, topic: KafkaTopic): Buffer {
  return broker.topics.ids.areShared ? Buffer.from(topic.id, 'base64url') : uuid.fallback
}

/** Builds the indexes for `nameWithId` over several turns. Returns undefined if they are complete. */
export function indexingIds({ broker }: TopicIdParts): Promise<void> | undefined {
  const { catalogue, host, topics } = broker
  const shared = catalogueTopicIdsOf(catalogue.table.log)
  if (topics.ids.isComplete && !shared.readPage()) return undefined
  return (async () => {
    const slices = new WorkSlices(host.clock)
    while (shared.readPage()) await slices.pause()
    await topics.ids.buildIndex()
  })()
}

/**
 * Returns the Kafka name for a topic id. Await `indexingIds` first. Use the name in the same turn: later it can belong
 * to another topic.
 */
export function nameWithId({ broker }: TopicIdParts, topicId: Buffer): string | undefined {
  const id = topicId.toString('base64url')
  const stored = broker.topics.ids.find(id)?.name ?? catalogueTopicIdsOf(broker.catalogue.table.log).find(id)
  const topic = stored === undefined ? undefined : topicOf(broker, stored)
  if (!topic || (topic.entry && topic.id !== id)) return undefined
  return isVisible(topic) ? kafkaTopicOf(topic.name) : undefined
}

const CATALOGUE_TOPIC_IDS = new WeakMap<EntryLog, CatalogueTopicIds>()

function catalogueTopicIdsOf(log: EntryLog): CatalogueTopicIds {
  const known = CATALOGUE_TOPIC_IDS.get(log)
  // Reuse the index only within one catalogue epoch, because a new epoch can have different entries.
  if (known?.epoch === log.position.epoch) return known
  const made = new CatalogueTopicIds(log)
  CATALOGUE_TOPIC_IDS.set(log, made)
  return made
}

/** Finds the topics of a catalogue by their ids. */
class CatalogueTopicIds {
  readonly epoch: string
  readonly #log: EntryLog
  readonly #names = new Map<string, string>()
  readonly #ids = new Map<string, string>()
  #revision = 0

  constructor(log: EntryLog) {
    this.#log = log
    this.epoch = log.position.epoch
  }

  find(id: string): string | undefined {
    while (this.readPage());
    return this.#names.get(id)
  }

  /** Indexes the next page of catalogue entries. @returns whether more pages follow */
  readPage(): boolean {
    if (this.#revision >= this.#log.position.revision) return false
    const { entries, position } = this.#log.pageAfter(this.#revision, TOPIC_KINDS)
    for (const written of entries) {
      const [name, entry] = [written.key, valueIn(TOPICS, written)]
      this.#names.delete(this.#ids.get(name) ?? '')
      this.#ids.delete(name)
      if (!entry) continue
      this.#names.set(idOfEntry(entry), name)
      this.#ids.set(name, idOfEntry(entry))
    }
    this.#revision = position.revision
    return position.revision < this.#log.position.revision
  }
}
