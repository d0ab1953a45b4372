import type { Broker } from '../../broker/broker.ts'
import type { CatalogueSection } from '../../broker/tables/catalogue/section.ts'
import { idOf } from '../../broker/tables/metadata/topic-ids.ts'
import {
  DELETED_SHARES,
  shareKey,
  shareOf,
  TOPICS,
  type TopicEntry,
  type TopicSettings,
} from '../../protocol/catalogue/topics.ts'
import { idAt, topicAt, withLocalTopic } from './topic-entries.ts'
import type { TopicView } from './topic-view.ts'

/** Returns the catalogue section that writes this group's queues of each topic into the broker's tables. */
export function topicSection(broker: Broker, view: TopicView): CatalogueSection<TopicEntry> {
  const { catalogue, definitions, deletions, host, topics } = broker
  const { group } = catalogue
  return {
    kind: TOPICS,
    *keys() {
      for (const { name } of topics.all()) if (view.covers(name)) yield name
    },
    local: (name) => view.local(name),
    compared: settingsIn,
    placement: {
      isHere: (entry) => shareOf(entry, group) !== undefined,
      merge: (recorded, local, prevails) => ({
        ...withLocalTopic(recorded, local),
        ...(prevails && settingsIn(local)),
      }),
    },
    apply(name, entry) {
      const [id, known] = [idAt(group, entry), topics.get(name)]
      if (!entry) topics.removedFromCatalogue(name)
      if (!entry || id === undefined || !view.covers(name)) return undefined
      const skip = (reason: string): void =>
        host.log.warn({ topic: name, reason }, 'left out a topic of the catalogue')
      const write = (): void => definitions.writeTopics([topicAt(group, name, entry)], id)
      const tooLong = topics.lengthProblemOf(name)
      if (tooLong !== undefined) return skip(tooLong)
      if (!known || idOf(known) === id) return write()
      // Skip a different local topic of this name: even applying the settings could delete its messages.
      if (!view.isDeleted(name, idOf(known)))
        return skip(
          `${group} has its own topic of that name. To merge them: ternmq topic create ${name} --broker ${group}`,
        )
      return deletions.deleteTopicSafely(name)?.then(write) ?? write()
    },
  }
}

/** Returns the catalogue section that deletes the topics whose id has a tombstone for this group. */
export function deletionSection({ catalogue, deletions, topics }: Broker): CatalogueSection<object> {
  const { group } = catalogue
  function* deletedBy(keys: readonly string[]): Generator<string> {
    for (const key of keys) {
      const topic = topics.get(key.slice(0, key.indexOf(' ')))
      if (!topic || key !== shareKey(topic.name, idOf(topic), group)) continue
      const isAdoptedAgain = idAt(group, catalogue.get(TOPICS, topic.name)) === idOf(topic)
      if (!isAdoptedAgain) yield topic.name
    }
  }
  return {
    kind: DELETED_SHARES,
    keys: () => [],
    local: () => undefined,
    applyTogether: (keys) => deletions.deleteTopics(deletedBy(keys)),
    apply(key) {
      const [name] = deletedBy([key])
      return name === undefined ? undefined : deletions.deleteTopicSafely(name)
    },
  }
}

function settingsIn({ attributes, configs, isMultiTag, isOrdered, sysFlag }: TopicEntry): TopicSettings {
  return { attributes, configs, isOrdered, isMultiTag, sysFlag }
}
