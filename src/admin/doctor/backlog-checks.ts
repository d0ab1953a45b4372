import { decodeConsumeTimeSpans, OWN_RETENTION } from '../../protocol/body/consume-time-span.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { mapConcurrently } from '../cluster/many-requests.ts'
import { unreadAgeMs } from '../groups/group-progress.ts'
import { countText, spanText } from '../output/rows.ts'
import { ternmqCommand } from '../output/shell-words.ts'
import { pause, type VerbContext } from '../verb.ts'
import { type Backlog, type BrokerWithGroups, backlogsAt } from './broker-groups.ts'
import type { Report } from './report.ts'

const HOUR_MS = 3_600_000

/** A backlog counts as growing if its newest message is younger than this. */
const GROWING_MS = 10 * 60_000

/** Unread messages are reported as expiring once their age reaches this fraction of their retention time. */
const EXPIRING_SHARE = 2 / 3

/** How long to watch if a group's offsets move, which reveals consumers without heartbeats, as behind a proxy. */
const WATCH_MS = 1000

interface AgedBacklog extends Backlog {
  /** Ages of the oldest and the newest unread message. */
  readonly oldestMs: number
  readonly newestMs: number
  /** The topic's own retention time. Undefined if the broker's default applies. */
  readonly retentionMs: number | undefined
}

/** Finds groups without consumers whose backlog grows, and messages that will expire unread. */
export async function checkBacklogs(
  context: VerbContext,
  broker: BrokerWithGroups,
  report: Report,
): Promise<void> {
  const backlogs = await mapConcurrently(broker.backlogs, (backlog) =>
    withMessageAges(context, broker, backlog),
  )
  const deserted = backlogs.filter(
    ({ group, newestMs }) => newestMs < GROWING_MS && !broker.consumers.has(group),
  )
  for (const { group, lag, newestMs, topic } of await stalledBacklogs(context, broker, deserted))
    report(
      `backlog of group ${group}`,
      `grows, and no consumer is connected: ${countText(lag, 'unread message')} of ${topic} on ${broker.brokerName}, the newest from ${spanText(newestMs)} ago`,
      `start its consumers. If the group is no longer needed, run ${ternmqCommand('group', 'delete', group, '--offsets')}`,
    )
  const setting = broker.tier?.isOn ? 'tieredStoreFileReservedTime' : 'fileReservedTime'
  const reservedMs = broker.tier?.keptMs ?? Number(broker.config.get('fileReservedTime')) * HOUR_MS
  for (const { group, lag, oldestMs, retentionMs, topic } of backlogs) {
    const keptMs = retentionMs ?? reservedMs
    if (!(oldestMs >= keptMs * EXPIRING_SHARE)) continue
    const longer =
      retentionMs === undefined
        ? `ternmq broker set ${setting} HOURS`
        : ternmqCommand('topic', 'create', topic, '--retention', 'TIME')
    const when = oldestMs < keptMs ? `in ${spanText(keptMs - oldestMs)}` : 'now'
    report(
      `backlog of group ${group}`,
      `will expire unread: ${countText(lag, 'message')} of ${topic} on ${broker.brokerName}. The oldest is ${spanText(oldestMs)} old, and can be deleted ${when}`,
      `${broker.consumers.has(group) ? 'add' : 'start its'} consumers, or keep messages longer: ${longer}. ` +
        `If they are not needed, run ${ternmqCommand('offset', 'skip', group, topic)}`,
    )
  }
}

async function withMessageAges(
  { clock, cluster }: VerbContext,
  { address }: BrokerWithGroups,
  backlog: Backlog,
): Promise<AgedBacklog> {
  const { group, topic } = backlog
  const { body, extFields } = await cluster.broker(address, RequestCode.QUERY_CONSUME_TIME_SPAN, {
    group,
    topic,
  })
  const aged = { ...backlog, oldestMs: Number.NEGATIVE_INFINITY, newestMs: Number.POSITIVE_INFINITY }
  for (const span of decodeConsumeTimeSpans(body)) {
    const ageMs = unreadAgeMs(span, clock.nowMs())
    if (ageMs === undefined) continue
    aged.oldestMs = Math.max(aged.oldestMs, ageMs)
    aged.newestMs = Math.min(aged.newestMs, Math.max(clock.nowMs() - span.maxTimeStamp, 0))
  }
  const retention = extFields[OWN_RETENTION]
  return { ...aged, retentionMs: retention === undefined ? undefined : Number(retention) }
}

/** Waits briefly, then returns the backlogs whose consumer offsets have not moved. */
async function stalledBacklogs(
  context: VerbContext,
  { address }: BrokerWithGroups,
  backlogs: readonly AgedBacklog[],
): Promise<AgedBacklog[]> {
  if (backlogs.length === 0) return []
  await pause(context, WATCH_MS)
  const keyOf = ({ group, position, topic }: Backlog): string => `${group} ${topic} ${position}`
  const later = new Set((await backlogsAt(context.cluster, address)).backlogs.map(keyOf))
  return backlogs.filter((backlog) => later.has(keyOf(backlog)))
}
