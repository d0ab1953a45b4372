import { sizeText } from '../../base/written/amounts.ts'
import type { TopicReport } from '../../protocol/body/reports.ts'
import type { BrokerAddress, Cluster } from '../cluster/cluster.ts'
import { retentionText } from '../output/retention-text.ts'
import type { Row, Value } from '../verb.ts'
import { topicSizesAt } from './broker-reports.ts'
import { byName, type FromBroker, sumOf } from './merge.ts'
import type { ReportingCluster, ReportScope } from './reporting-cluster.ts'

const formatSize = (bytes: Value): string => sizeText(Number(bytes))

/** The column formats for a topic's size and retention. */
export const STORAGE_COLUMNS = {
  sizeBytes: { heading: 'size', text: formatSize },
  localBytes: { heading: 'local', text: formatSize },
  remoteBytes: { heading: 'remote', text: formatSize },
}

/** Builds the cells for a topic's total size and its retention. The retention is omitted if the brokers differ. */
export function storageCells(parts: readonly FromBroker<TopicReport>[]): Row {
  const retentions = parts.flatMap(({ report }) => report.retention ?? [])
  const texts = new Set(parts.flatMap(({ report }) => markedRetention(report) ?? []))
  const common = texts.size === 1 ? retentions[0] : undefined
  const sizeBytes = sumOf(parts.map(({ report }) => report.sizeBytes))
  const remoteBytes = sumOf(parts.flatMap(({ report }) => report.remoteBytes ?? []))
  return {
    sizeBytes,
    ...(sizeBytes !== undefined &&
      remoteBytes !== undefined && { localBytes: sizeBytes - remoteBytes, remoteBytes }),
    deadBytes: sumOf(parts.map(({ report }) => report.deadBytes)),
    retention: [...texts].join('; ') || undefined,
    retentionMs: common?.ms,
    retentionBytes: common?.bytes,
    isCompacted: common?.isCompacted,
    hasOwnRetention: common?.isOwn,
  }
}

/** Formats a topic's retention, and names any stored setting that still has the effect of an older release. */
function markedRetention({ retention, unadopted }: TopicReport): string | undefined {
  return retention && `${retentionText(retention)}${unadopted ? `, with older setting ${unadopted}` : ''}`
}

/** Returns the size and retention cells of each topic. */
export async function storageOfAll(survey: ReportingCluster, scope: ReportScope): Promise<Map<string, Row>> {
  const parts = await survey.collect(scope, (broker) => topicSizesAt(survey, broker))
  return new Map(byName(parts, ({ topic }) => topic).map(([topic, each]) => [topic, storageCells(each)]))
}

/** Builds the storage rows of `topic describe`. Empty if the broker does not report them. */
export async function storageRows(
  cluster: Cluster,
  broker: Pick<BrokerAddress, 'address'>,
  topic: string,
): Promise<Row[]> {
  const [report] = await topicSizesAt(cluster, broker, topic)
  if (!report?.retention) return []
  const { deadBytes, remoteBytes, retention, sizeBytes = 0, unadopted } = report
  const note = `${unadopted}: no full effect until set again, or until ternmq cluster upgrade`
  return [
    { setting: 'retention', value: retentionText(retention), ...(unadopted !== undefined && { note }) },
    {
      setting: 'size',
      value: `${sizeText(sizeBytes)}${deadBytes ? `, and ${sizeText(deadBytes)} to be freed` : ''}`,
    },
    ...(remoteBytes === undefined
      ? []
      : [
          { setting: 'local size', value: sizeText(sizeBytes - remoteBytes) },
          { setting: 'remote size', value: sizeText(remoteBytes) },
        ]),
  ]
}
