import { countText } from '../../../../admin/output/rows.ts'
import { groupReportsAt } from '../../../../admin/reports/broker-reports.ts'
import { ReportingCluster } from '../../../../admin/reports/reporting-cluster.ts'
import { decodePopCheckPoint, PopTag } from '../../../../protocol/body/pop-check-point.ts'
import type { MessageExt } from '../../../../protocol/message/message-codec.ts'
import { PropertyName } from '../../../../protocol/message/message-properties.ts'
import { reviveTopicOf, SystemGroup } from '../../../../protocol/model/names.ts'
import type { ImportJob } from './import-job.ts'
import { rangeOf, readerOf, type SourceBroker, settingsOf } from './source-broker.ts'

const READ_COUNT = 1024

const UNACKED_POPS_REASON =
  'Those that are not acknowledged reach their retry topic at the source when their invisible time is over. Stop the consumers, wait for that, and run the import again.'

/** Returns the group of a pop checkpoint in the revive log or the timer queue. Undefined for other records. */
export function poppingGroupOf({ body, properties }: MessageExt): string | undefined {
  return properties.get(PropertyName.TAGS) === PopTag.CHECK_POINT
    ? decodePopCheckPoint(body).group
    : undefined
}

/**
 * Reports groups that may have unacknowledged popped messages. RocketMQ moves a checkpoint from its timers to the
 * revive log, and then its messages to a retry topic, so the import reads them in this order.
 * @param groups the chosen groups
 * @param inTimers groups with checkpoints among the timers
 * @throws ClientError
 */
export async function reportUnackedPops(
  job: ImportJob,
  source: SourceBroker,
  { groups, inTimers }: Record<'groups' | 'inTimers', ReadonlySet<string>>,
): Promise<void> {
  const { brokerName, held } = source
  const counts = held.isTernmq ? await inFlightCountsAt(job, source) : new Map<string, number>()
  const unrevived = held.isTernmq ? [] : await groupsAwaitingRevive(job, source)
  for (const group of new Set([...counts.keys(), ...inTimers, ...unrevived])) {
    if (!groups.has(group)) continue
    const count = counts.get(group)
    const number = count === undefined ? '' : ` (${countText(count, 'message')})`
    job.report.addSkipped({
      what: 'messages',
      name: `popped by ${group} on ${brokerName}${number}`,
      reason: UNACKED_POPS_REASON,
    })
  }
}

/** Returns the number of popped, unacknowledged messages for each group that has any. */
async function inFlightCountsAt({ context }: ImportJob, source: SourceBroker): Promise<Map<string, number>> {
  const { clock, notify, warn } = context
  const survey = new ReportingCluster({ clock, notify, warn, cluster: source.servers })
  const reports = await groupReportsAt(
    survey,
    source,
    { group: undefined, topic: undefined, needsAll: true },
    'lags',
  )
  return new Map(reports.flatMap(({ group, inFlight }) => (inFlight ? [[group, inFlight] as const] : [])))
}

/** Returns the groups with pop checkpoints that RocketMQ's revive service has not handled yet. */
async function groupsAwaitingRevive(
  { context, report }: ImportJob,
  source: SourceBroker,
): Promise<Set<string>> {
  if ((await settingsOf(source)).get('popConsumerKVServiceEnable') === 'true')
    report.addSkipped({
      what: 'messages',
      name: `popped on ${source.brokerName}`,
      reason: `The source keeps them in RocksDB, so each run reports this. ${UNACKED_POPS_REASON}`,
    })
  const topic = reviveTopicOf(source.cluster)
  const revived = source.offsets.find((each) => each.topic === topic && each.group === SystemGroup.REVIVE)
  const groups = new Set<string>()
  for (let queueId = 0; queueId < (source.held.configs.get(topic)?.readQueueNums ?? 0); queueId++) {
    const { minOffset, maxOffset } = await rangeOf(source, { topic, queueId })
    // The revive service commits the offset of the last handled record, not of the next one.
    const from = Math.max((revived?.queues.get(queueId) ?? -1) + 1, minOffset)
    const reader = readerOf(source, { topic, queueId }, from)
    while (reader.offset < maxOffset && !context.signal.aborted) {
      const messages = await reader.next(READ_COUNT)
      if (messages.length === 0) break
      for (const group of messages.flatMap((message) => poppingGroupOf(message) ?? [])) groups.add(group)
    }
  }
  return groups
}
