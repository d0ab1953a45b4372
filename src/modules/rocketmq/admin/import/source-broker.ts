import type { BrokerAddress, Cluster } from '../../../../admin/cluster/cluster.ts'
import { type Held, heldAt } from '../../../../admin/cluster-file/held-state.ts'
import { QueueReader } from '../../../../admin/groups/queue-reader.ts'
import { decodeConsumerOffsets } from '../../../../protocol/body/consumer-offsets-body.ts'
import { type CommittedRange, decodeCommittedRanges } from '../../../../protocol/body/import-bodies.ts'
import { decodeTopicStats } from '../../../../protocol/body/topic-stats.ts'
import { parseJavaProperties } from '../../../../protocol/bytes/java-properties.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import type { TopicQueue } from '../../../../protocol/model/topic-queue.ts'

/** The offsets of a group in a topic, by queue. */
interface SourceOffsets {
  readonly group: string
  readonly topic: string
  readonly queues: ReadonlyMap<number, number>
}

/** The offsets that a queue has. Only a broker that knows Kafka's topics has more than the first two fields. */
export type QueueRange = CommittedRange

/** A master of the source, with its tables at one time. */
export interface SourceBroker extends BrokerAddress {
  readonly servers: Cluster
  readonly held: Held
  readonly offsets: readonly SourceOffsets[]
}

/** @throws ClientError */
export async function readSource(servers: Cluster, broker: BrokerAddress): Promise<SourceBroker> {
  // first, so that the tables have the topics and groups of all offsets
  const { body } = await servers.broker(broker.address, RequestCode.GET_ALL_CONSUMER_OFFSET)
  const offsets = [...decodeConsumerOffsets(body).offsetTable].map(([key, queues]) => {
    const at = key.indexOf('@')
    return { topic: key.slice(0, at), group: key.slice(at + 1), queues }
  })
  return { ...broker, servers, offsets, held: await heldAt(servers, broker.address) }
}

/** The settings of a broker, as texts. */
export async function settingsOf({
  servers,
  address,
}: Pick<SourceBroker, 'servers' | 'address'>): Promise<ReadonlyMap<string, string>> {
  return parseJavaProperties((await servers.broker(address, RequestCode.GET_BROKER_CONFIG)).body.toString())
}

/** The ranges of the first queues of a topic, by queue id. */
export async function rangesOf(source: SourceBroker, topic: string, count: number): Promise<QueueRange[]> {
  const { address, held, servers } = source
  if (held.knowsKafka) {
    const { body } = await servers.broker(address, RequestCode.TERN_GET_COMMITTED_RANGES, { topic })
    return decodeCommittedRanges(body).slice(0, count)
  }
  const { body } = await servers.broker(address, RequestCode.GET_TOPIC_STATS_INFO, { topic })
  const known = new Map(
    [...decodeTopicStats(body).offsetTable].map(([{ queueId }, range]) => [queueId, range]),
  )
  const ranges: QueueRange[] = []
  // some RocketMQ releases list only the queues that can be written
  for (let queueId = 0; queueId < count; queueId++)
    ranges.push(known.get(queueId) ?? (await rangeOf(source, { topic, queueId })))
  return ranges
}

/** The range of one queue. Its topic need not exist. */
export async function rangeOf({ servers, address }: SourceBroker, queue: TopicQueue): Promise<QueueRange> {
  const offsetOf = async (code: number): Promise<number> =>
    Math.max(Number((await servers.broker(address, code, { ...queue })).extFields.offset), 0)
  const minOffset = await offsetOf(RequestCode.GET_MIN_OFFSET)
  return { minOffset, maxOffset: await offsetOf(RequestCode.GET_MAX_OFFSET) }
}

export function readerOf(
  { servers, address, brokerName }: SourceBroker,
  queue: TopicQueue,
  offset: number,
): QueueReader {
  return new QueueReader(servers, address, { queue: { ...queue, brokerName }, offset })
}
