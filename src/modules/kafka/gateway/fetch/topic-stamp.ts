import { topicAccess } from '../../../../auth/accesses.ts'
import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import type { KafkaCaller } from '../call.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { topicOf } from '../kafka-topic.ts'

/** Fetch sessions recheck idle partitions this often, because a start offset can move without any event. */
const STAMP_MS_MAX = 30_000

/** A fingerprint of a topic's state, compared by identity. Fetch sessions skip idle partitions until it changes. */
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
