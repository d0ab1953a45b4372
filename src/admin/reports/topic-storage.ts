import { sizeText } from '../../base/written/amounts.ts'
import type { TopicReport } from '../../protocol/body/reports.ts'
import type { BrokerAddress, Cluster } from '../cluster/cluster.ts'
import { retentionText } from '../output/retention-text.ts'
import type { Row, Value } from '../verb.ts'
import { topicSizesAt } from './broker-reports.ts'
import { byName, type Placed, sumOf } from './merge.ts'
import type { Scope, Survey } from './survey.ts'

const text = (bytes: Value): string => sizeText(Number(bytes))

/** How tables show `storageCells`. */
export const STORAGE_SHOWN = {
  sizeBytes: { heading: 'size', text },
  localBytes: { heading: 'local', text },
  remoteBytes: { heading: 'remote', text },
}

/** Size and retention of a topic on all its brokers. The limits are left out if the brokers differ. */
export function storageCells(parts: readonly Placed<TopicReport>[]): Row {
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

/** A setting of an older release keeps its old effect, so the broker's time alone would mislead. */
function markedRetention({ retention, unadopted }: TopicReport): string | undefined {
  return retention && `${retentionText(retention)}${unadopted ? `, with older setting ${unadopted}` : ''}`
}

/** `storageCells` by topic. */
export async function storageOfAll(survey: Survey, scope: Scope): Promise<Map<string, Row>> {
  const parts = await survey.collect(scope, (broker) => topicSizesAt(survey, broker))
  return new Map(byName(parts, ({ topic }) => topic).map(([topic, each]) => [topic, storageCells(each)]))
}

/** The rows of `topic describe`. None if the broker does not report them. */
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
