import { ClientError } from '../../client/client-error.ts'
import type { GroupReport, TopicReport } from '../../protocol/body/reports.ts'
import { isDlqTopic, isRetryTopic, isSystemGroup } from '../../protocol/model/names.ts'
import { isReadable, isWritable } from '../../protocol/model/permission.ts'
import { timeCells } from '../output/rows.ts'
import { JsonOnly, type Row } from '../verb.ts'
import { groupReportsAt, topicReportsAt } from './broker-reports.ts'
import { byName, byTopic, type FromBroker, maxOf, sumOf } from './merge.ts'
import type { BrokerReports, ReportingCluster, ReportScope } from './reporting-cluster.ts'
import { storageCells } from './topic-storage.ts'

/** One consumer group's lag on a topic, as listed in the cell `groupList`. */
export interface GroupLag {
  readonly group: string
  readonly lag: number | undefined
}

/** The lags of the consumer groups, by topic. */
type Lags = Map<string, GroupLag[]>

/**
 * One row for each topic of a cluster, sorted by name.
 * @throws ClientError topicNotExist if the scope names a topic that no broker has
 */
export async function topicRows(
  survey: ReportingCluster,
  scope: ReportScope,
  withSystem: boolean,
): Promise<Row[]> {
  const { topic } = scope
  const [topics, groups] = await Promise.all([
    survey.collect(scope, (broker) => topicReportsAt(survey, broker, { topic, withSystem })),
    survey.collect(scope, (broker) => groupReportsAt(survey, broker, scope, 'lags')),
  ])
  const lags = lagsOf(groups, withSystem)
  const rows = byName(topics, (report) => report.topic).map(([name, parts]) =>
    rowOf(survey, name, parts, lags),
  )
  if (topic !== undefined && rows.length === 0)
    throw new ClientError('topicNotExist', `topic ${topic} does not exist on these brokers`)
  return rows
}

function lagsOf(groups: readonly BrokerReports<GroupReport>[], withSystem: boolean): Lags {
  const lags: Lags = new Map()
  for (const [group, parts] of byName(groups, (report) => report.group)) {
    if (!withSystem && isSystemGroup(group)) continue
    const isBroadcasting = parts.some(({ report }) => report.isBroadcasting)
    for (const { lag, topic } of byTopic(parts.flatMap(({ report }) => report.topics))) {
      const list = lags.get(topic) ?? []
      list.push({ group, lag: isBroadcasting ? undefined : lag })
      lags.set(topic, list)
    }
  }
  return lags
}

function rowOf(
  { clock }: ReportingCluster,
  topic: string,
  parts: readonly FromBroker<TopicReport>[],
  lags: Lags,
): Row {
  const { report: first } = parts[0] as FromBroker<TopicReport>
  let { inPerSecond, lastStoredMs = 0, messages, perm, readQueues, writeQueues } = first
  let queues = readQueues
  for (const { report } of parts.slice(1)) {
    queues += report.readQueues
    readQueues = Math.max(readQueues, report.readQueues)
    writeQueues = Math.max(writeQueues, report.writeQueues)
    perm |= report.perm
    messages = sumOf([messages, report.messages])
    inPerSecond = sumOf([inPerSecond, report.inPerSecond])
    lastStoredMs = Math.max(lastStoredMs, report.lastStoredMs ?? 0)
  }
  const groupList = lags.get(topic) ?? []
  const { lastStored, lastStoredIso, lastStoredMs: ms } = timeCells('lastStored', lastStoredMs, clock)
  return {
    topic,
    type: typeOf(first),
    queues: first.staticQueues ?? queues,
    readQueues,
    writeQueues,
    perm: `${isReadable(perm) ? 'R' : ''}${isWritable(perm) ? 'W' : ''}`,
    isOrdered: first.isOrdered,
    isStatic: first.staticQueues !== undefined,
    brokers: parts.map(({ broker }) => broker.brokerName).join(', '),
    messages,
    ...storageCells(parts),
    inPerSecond,
    groups: groupList.length,
    lag: maxOf(groupList.map(({ lag }) => lag)),
    groupList: new JsonOnly(groupList),
    lastStored,
    lastStoredIso,
    lastStoredMs: ms,
  }
}

function typeOf({ isSystem, topic, type = 'UNSPECIFIED' }: TopicReport): string {
  if (isRetryTopic(topic)) return 'RETRY'
  if (isDlqTopic(topic)) return 'DLQ'
  return isSystem ? 'SYSTEM' : type
}
