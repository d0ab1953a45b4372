import { ClientError } from '../../client/client-error.ts'
import { decodeTopicEnds } from '../../protocol/body/topic-ends.ts'
import { decodeTopicStats } from '../../protocol/body/topic-stats.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { topicsOf } from '../cluster/broker-tables.ts'
import { mapConcurrently } from '../cluster/many-requests.ts'
import type { Servers } from '../cluster/servers.ts'

/**
 * Fetches, for each topic of a broker, the sum of its queues' end offsets.
 * @param emptyMax empty topics beyond this number may be omitted
 */
export async function topicEndsAt(
  servers: Servers,
  address: string,
  emptyMax: number,
): Promise<ReadonlyMap<string, number>> {
  try {
    return await fetchEndOffsetPages(servers, address, emptyMax)
  } catch (error) {
    // RocketMQ lacks the bulk request, so fall back to one request per topic.
    if (!(error instanceof ClientError) || error.responseCode === undefined) throw error
    const topics = [...(await topicsOf(servers, address)).keys()]
    return new Map(
      await mapConcurrently(topics, async (topic) => [topic, await endOffsetSumOf(servers, address, topic)]),
    )
  }
}

async function fetchEndOffsetPages(
  servers: Servers,
  address: string,
  emptyMax: number,
): Promise<Map<string, number>> {
  const ends = new Map<string, number>()
  for (let seq = 0; ; ) {
    const fields = { seq, emptyMax: ends.size < emptyMax ? emptyMax : 0 }
    const { body, extFields } = await servers.broker(address, RequestCode.TERN_GET_TOPIC_ENDS, fields)
    for (const [topic, end] of decodeTopicEnds(body)) ends.set(topic, end)
    const next = Number(extFields.nextSeq)
    if (!(next > seq)) return ends
    seq = next
  }
}

async function endOffsetSumOf(servers: Servers, address: string, topic: string): Promise<number> {
  try {
    const { body } = await servers.broker(address, RequestCode.GET_TOPIC_STATS_INFO, { topic })
    return [...decodeTopicStats(body).offsetTable.values()].reduce((sum, { maxOffset }) => sum + maxOffset, 0)
  } catch (error) {
    // The topic was deleted in the meantime.
    if (error instanceof ClientError && error.code === 'topicNotExist') return 0
    throw error
  }
}
