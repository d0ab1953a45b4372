import { sizeText } from '../../base/written/amounts.ts'
import { firstFew } from '../../base/written/first-few.ts'
import { tierInfoOf } from '../../protocol/body/tier-reports.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { retentionText } from '../output/retention-text.ts'
import { topicSizesAt } from '../reports/broker-reports.ts'
import type { BrokerWithInfo } from './port-checks.ts'
import type { Report } from './report.ts'

/** Lists the largest topics that a full disk does not shorten, and topic settings that keep a legacy behaviour. */
export async function checkRetention(
  cluster: Cluster,
  master: BrokerWithInfo,
  report: Report,
): Promise<void> {
  const topics = await topicSizesAt(cluster, master)
  const own = topics
    .sort((one, other) => (other.sizeBytes ?? 0) - (one.sizeBytes ?? 0))
    .flatMap(({ retention, sizeBytes = 0, topic }) =>
      retention?.isOwn ? `${topic} ${sizeText(sizeBytes)} (${retentionText(retention)})` : [],
    )
  // Skip the list of such topics with tiered storage, where a full disk deletes no topic's messages.
  if (own.length > 0 && !tierInfoOf(master.info)?.isOn)
    report(
      `retention on ${master.brokerName}`,
      `a full disk deletes nothing of these topics: ${firstFew(own).join(', ')}`,
    )
  const older = topics.flatMap(({ topic, unadopted }) => (unadopted ? `${topic} (${unadopted})` : []))
  if (older.length > 0)
    report(
      `older settings on ${master.brokerName}`,
      `these have no full effect until they are set again, or ternmq cluster upgrade adopts them: ${firstFew(older).join(', ')}`,
    )
}
