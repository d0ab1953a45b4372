import { topicAccess } from '../../../../auth/accesses.ts'
import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import type { KafkaCaller } from '../call.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { topicOf } from '../kafka-topic.ts'

/** A stamp also changes after this time, for starts that move without the log or the table of starts. */
const STAMP_MS_MAX = 30_000

/** Values to compare by identity. While they stay the same, so does the response for a partition without arrivals. */
export type TopicStamp = readonly unknown[]

/** Its cost does not depend on the number of partitions. */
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
