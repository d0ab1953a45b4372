import type { Broker } from '../../broker/broker.ts'
import type { Cluster } from '../cluster.ts'
import { AutoCreation } from './auto-creation.ts'
import type { Masters } from './changes.ts'
import { ConsumerGroups } from './consumer-groups.ts'
import { RouteWatch } from './route-watch.ts'
import { TopicChanges } from './topic-changes.ts'
import { TopicPins } from './topic-pins.ts'
import { deletionSection, topicSection } from './topic-sections.ts'
import { TopicView } from './topic-view.ts'

/** Connects a broker's topics and consumer groups with the catalogue. It has no effect until the broker joins one. */
export function shareTopics(broker: Broker, cluster: Cluster): void {
  shareDefinitions(broker, cluster.placements, new RouteWatch(broker, cluster))
}

/** Like `shareTopics`, but takes only the parts of the cluster that use the NameServers. */
export function shareDefinitions(broker: Broker, masters: Masters, routes: Pick<RouteWatch, 'start'>): void {
  const view = new TopicView(broker)
  const topics = new TopicChanges(broker, view, routes)
  const groups = new ConsumerGroups(broker, masters)
  broker.catalogue.add(topicSection(broker, view))
  broker.catalogue.add(deletionSection(broker))
  groups.addSections()
  broker.definitions.setSharedDefinitions({ view, topics, groups, pins: new TopicPins(broker) })
  broker.topics.share = new AutoCreation(broker, view, topics).create
}
