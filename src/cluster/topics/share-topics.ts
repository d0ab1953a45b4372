import type { Broker } from '../../broker/broker.ts'
import { AutoCreation } from './auto-creation.ts'
import type { Masters } from './changes.ts'
import { ConsumerGroups } from './consumer-groups.ts'
import { TopicChanges } from './topic-changes.ts'
import { deletionSection, topicSection } from './topic-sections.ts'
import { TopicView } from './topic-view.ts'

/** Connects a broker's topics and consumer groups with the catalogue. It has no effect until the broker joins one. */
export function shareTopics(broker: Broker, { placements }: { readonly placements: Masters }): void {
  const view = new TopicView(broker)
  const topics = new TopicChanges(broker, view, placements)
  const groups = new ConsumerGroups(broker, placements)
  broker.catalogue.add(topicSection(broker, view))
  broker.catalogue.add(deletionSection(broker))
  groups.addSections()
  broker.definitions.shareWith({ view, topics, groups })
  broker.topics.share = new AutoCreation(broker, view, topics).create
}
