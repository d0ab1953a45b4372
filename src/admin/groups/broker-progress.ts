import { type BrokerConsumeStats, decodeBrokerConsumeStats } from '../../protocol/body/consume-stats.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { PROGRESS_PAGES } from '../../protocol/frame/table-pages.ts'
import type { Servers } from '../cluster/servers.ts'

/**
 * Yields the offsets of all consumer groups of a broker in pages. A group can span several pages.
 * @param isOrder whether to include only ordered topics
 * @throws ClientError
 */
export async function* progressPagesAt(
  servers: Servers,
  address: string,
  isOrder: boolean,
): AsyncGenerator<BrokerConsumeStats> {
  const names = PROGRESS_PAGES
  for (let [group, topic] = ['', '']; ; ) {
    const fields = { isOrder, [names.isPaged]: true, [names.group]: group, [names.topic]: topic }
    const { body, extFields } = await servers.broker(address, RequestCode.GET_BROKER_CONSUME_STATS, fields)
    yield decodeBrokerConsumeStats(body)
    const [nextGroup, nextTopic] = [extFields[names.group] ?? '', extFields[names.topic] ?? '']
    if (nextGroup === group ? nextTopic <= topic : nextGroup < group) return
    group = nextGroup
    topic = nextTopic
  }
}
