import type { Cluster } from '../../../admin/cluster/cluster.ts'
import { unlessRefused } from '../../../admin/reports/reporting-cluster.ts'
import { type DelayCount, decodeDelayCounts } from '../../../protocol/body/pending-messages.ts'
import { RequestCode } from '../../../protocol/frame/request-code.ts'
import { isVhostTopic } from '../../../protocol/model/names.ts'

/** Counts the delayed and scheduled messages of a broker's virtual hosts, by exchange. */
export async function delayedCountsAt(cluster: Cluster, address: string): Promise<DelayCount[]> {
  const response = await unlessRefused(cluster.broker(address, RequestCode.TERN_COUNT_DELAYS))
  const entries = response ? decodeDelayCounts(response.body).entries : []
  return entries.filter(({ exchange, topic = '' }) => exchange !== undefined || isVhostTopic(topic))
}
