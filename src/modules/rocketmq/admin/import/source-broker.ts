import type { BrokerAddress, Cluster } from '../../../../admin/cluster/cluster.ts'
import { type BrokerContents, fetchBrokerContents } from '../../../../admin/cluster-file/broker-contents.ts'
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

/** A queue's offset range. Only a broker with Kafka support returns more than `minOffset` and `maxOffset`. */
export type QueueRange = CommittedRange

/** A master of the source cluster, with a snapshot of its topics, groups and offsets. */
export interface SourceBroker extends BrokerAddress {
  readonly servers: Cluster
  readonly held: BrokerContents
  readonly offsets: readonly SourceOffsets[]
}

/** Reads a source broker's topics, groups and offsets. @throws ClientError */
export async function readSource(servers: Cluster, broker: BrokerAddress): Promise<SourceBroker> {
  // Read the offsets first, so that the tables read next contain all their topics and groups.
  const { body } = await servers.broker(broker.address, RequestCode.GET_ALL_CONSUMER_OFFSET)
  const offsets = [...decodeConsumerOffsets(body).offsetTable].map(([key, queues]) => {
    const at = key.indexOf('@')
    return { topic: key.slice(0, at), group: key.slice(at + 1), queues }
  })
  return { ...broker, servers, offsets, held: await fetchBrokerContents(servers, broker.address) }
}

/** The settings of a broker, as texts. */
export async function settingsOf({
  servers,
  address,
}: Pick<SourceBroker, 'servers' | 'address'>): Promise<ReadonlyMap<string, string>> {
  return parseJavaProperties((await servers.broker(address, RequestCode.GET_BROKER_CONFIG)).body.toString())
}

/** Returns the offset ranges of a topic's first `count` queues, by queue id. */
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
  // Query missing queues one by one, because some RocketMQ releases list only writable queues.
  for (let queueId = 0; queueId < count; queueId++)
    ranges.push(known.get(queueId) ?? (await rangeOf(source, { topic, queueId })))
  return ranges
}

/** Returns a queue's offset range. Its topic need not exist. */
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
