import { topicAccess } from '../../../../auth/accesses.ts'
import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import type { KafkaCaller } from '../call.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { topicOf } from '../kafka-topic.ts'

/** A stamp also changes at this interval, to catch start offsets that move without a log or table change. */
const STAMP_MS_MAX = 30_000

/** A topic's state, compared by identity. While it is unchanged, so is the response for an idle partition. */
export type TopicStamp = readonly unknown[]

/** Builds a topic's `TopicStamp`. The cost does not depend on the number of partitions. */
export function stampOf({ broker, cluster }: GatewayParts, caller: KafkaCaller, topic: Topic): TopicStamp {
  const { name } = topic
  return [
    caller.mayDo(topicAccess(name, ['Sub']), true),
    broker.settings.brokerPermission,
    topic.config,
    topic.readQueueNums,
    topicOf(broker, name),
    broker.mappings.get(name),
    cluster.isElsewhere(name),
    broker.history.epoch,
    broker.retained.starts.table.get(name),
    broker.store.log.minOffset,
    Math.floor(broker.host.clock.monoMs() / STAMP_MS_MAX),
  ]
}
