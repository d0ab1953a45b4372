import { ClientError } from '../../client/client-error.ts'
import type { GroupReport, TopicReport } from '../../protocol/body/reports.ts'
import { isDlqTopic, isRetryTopic, isSystemGroup } from '../../protocol/model/names.ts'
import { permissionText } from '../../protocol/model/permission.ts'
import { timeCells } from '../output/rows.ts'
import { JsonOnly, type Row } from '../verb.ts'
import { groupReportsAt, topicReportsAt } from './broker-reports.ts'
import { byName, byTopic, maxOf, type Placed, sumOf } from './merge.ts'
import type { Part, Scope, Survey } from './survey.ts'

/** Lags by topic and group. */
type Lags = Map<string, Map<string, number | undefined>>

/**
 * One row for each topic of a cluster, sorted by name.
 * @throws ClientError topicNotExist if the scope names a topic that no broker has
 */
export async function topicRows(survey: Survey, scope: Scope, withSystem: boolean): Promise<Row[]> {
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

function lagsOf(groups: readonly Part<GroupReport>[], withSystem: boolean): Lags {
  const lags: Lags = new Map()
  for (const [group, parts] of byName(groups, (report) => report.group)) {
    if (!withSystem && isSystemGroup(group)) continue
    const isBroadcasting = parts.some(({ report }) => report.isBroadcasting)
    for (const { lag, topic } of byTopic(parts.flatMap(({ report }) => report.topics)))
      lags.set(topic, (lags.get(topic) ?? new Map()).set(group, isBroadcasting ? undefined : lag))
  }
  return lags
}

function rowOf({ clock }: Survey, topic: string, parts: readonly Placed<TopicReport>[], lags: Lags): Row {
  const reports = parts.map(({ report }) => report)
  const [first] = reports as [TopicReport]
  const groupList = Array.from(lags.get(topic) ?? [], ([group, lag]) => ({ group, lag }))
  return {
    topic,
    type: typeOf(first),
    queues: first.staticQueues ?? sumOf(reports.map(({ readQueues }) => readQueues)),
    readQueues: maxOf(reports.map(({ readQueues }) => readQueues)),
    writeQueues: maxOf(reports.map(({ writeQueues }) => writeQueues)),
    perm: permissionText(reports.reduce((all, { perm }) => all | perm, 0)).replaceAll('-', ''),
    isOrdered: first.isOrdered,
    isStatic: first.staticQueues !== undefined,
    brokers: parts.map(({ broker }) => broker.brokerName).join(', '),
    messages: sumOf(reports.map(({ messages }) => messages)),
    inPerSecond: sumOf(reports.map(({ inPerSecond }) => inPerSecond)),
    groups: groupList.length,
    lag: maxOf(groupList.map(({ lag }) => lag)),
    groupList: new JsonOnly(groupList),
    ...timeCells('lastStored', maxOf(reports.map(({ lastStoredMs }) => lastStoredMs)) ?? 0, clock),
  }
}

function typeOf({ isSystem, topic, type = 'UNSPECIFIED' }: TopicReport): string {
  if (isRetryTopic(topic)) return 'RETRY'
  if (isDlqTopic(topic)) return 'DLQ'
  return isSystem ? 'SYSTEM' : type
}
