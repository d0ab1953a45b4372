import type { Logger } from '../../base/host.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { BrokerFeature } from '../tables/lifecycle/broker-feature.ts'
import type { SubscriptionGroupTable } from '../tables/metadata/subscription-group-table.ts'
import type { TopicTable } from '../tables/metadata/topic-table.ts'

interface SystemTopicsParts {
  readonly log: Logger
  readonly store: MessageStore
  readonly topics: TopicTable
  readonly groups: SubscriptionGroupTable
}

/** Creates the system topics and groups, and recreates the topics of a log that has lost its tables. */
export function systemTopicsFeature({ groups, log, store, topics }: SystemTopicsParts): BrokerFeature {
  const add = (): void => {
    topics.addSystemTopics()
    groups.addSystemGroups()
  }
  return {
    follow: (kind) => {
      if (kind === 'slave') add()
    },
    start: () => {
      const adopted = topics.recreateFromQueues(() => store.queues.idEnds())
      if (adopted.length > 0)
        log.warn(
          { topics: adopted.slice(0, 10), count: adopted.length },
          'the store has messages but no topic settings: recreated the topics with their queues; groups and offsets are lost',
        )
      add()
    },
  }
}
