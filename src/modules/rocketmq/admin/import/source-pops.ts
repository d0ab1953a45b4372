import { counted } from '../../../../admin/output/rows.ts'
import { groupReportsAt } from '../../../../admin/reports/broker-reports.ts'
import { Survey } from '../../../../admin/reports/survey.ts'
import { decodePopCheckPoint, PopTag } from '../../../../protocol/body/pop-check-point.ts'
import type { MessageExt } from '../../../../protocol/message/message-codec.ts'
import { PropertyName } from '../../../../protocol/message/message-properties.ts'
import { reviveTopicOf, SystemGroup } from '../../../../protocol/model/names.ts'
import type { ImportJob } from './import-job.ts'
import { rangeOf, readerOf, type SourceBroker, settingsOf } from './source-broker.ts'

const READ_COUNT = 1024

const WAIT =
  'Those that are not acknowledged reach their retry topic at the source when their invisible time is over. Stop the consumers, wait for that, and run the import again.'

/** The group of a record of the revive log, or of a timer for it. Undefined if it is no check point. */
export function poppingGroupOf({ body, properties }: MessageExt): string | undefined {
  return properties.get(PropertyName.TAGS) === PopTag.CHECK_POINT
    ? decodePopCheckPoint(body).group
    : undefined
}

/**
 * Reports the groups that may have popped messages without acknowledging them. RocketMQ moves a check point from
 * its timers to the revive log, and its messages from there to a retry topic. So they are read in this order.
 * @param groups the chosen ones
 * @param inTimers those with check points among the timers
 * @throws ClientError
 */
export async function surveyPops(
  job: ImportJob,
  source: SourceBroker,
  { groups, inTimers }: Record<'groups' | 'inTimers', ReadonlySet<string>>,
): Promise<void> {
  const { brokerName, held } = source
  const counts = held.isTernmq ? await inFlightAt(job, source) : new Map<string, number>()
  const unrevived = held.isTernmq ? [] : await unrevivedAt(job, source)
  for (const group of new Set([...counts.keys(), ...inTimers, ...unrevived])) {
    if (!groups.has(group)) continue
    const count = counts.get(group)
    const number = count === undefined ? '' : ` (${counted(count, 'message')})`
    job.report.leave({ what: 'messages', name: `popped by ${group} on ${brokerName}${number}`, reason: WAIT })
  }
}

/** The number of messages in flight, for the groups that have some. */
async function inFlightAt({ context }: ImportJob, source: SourceBroker): Promise<Map<string, number>> {
  const { clock, notify, warn } = context
  const survey = new Survey({ clock, notify, warn, cluster: source.servers })
  const reports = await groupReportsAt(
    survey,
    source,
    { group: undefined, topic: undefined, needsAll: true },
    'lags',
  )
  return new Map(reports.flatMap(({ group, inFlight }) => (inFlight ? [[group, inFlight] as const] : [])))
}

/** The groups of the check points that RocketMQ's reviver has not handled yet. */
async function unrevivedAt({ context, report }: ImportJob, source: SourceBroker): Promise<Set<string>> {
  if ((await settingsOf(source)).get('popConsumerKVServiceEnable') === 'true')
    report.leave({
      what: 'messages',
      name: `popped on ${source.brokerName}`,
      reason: `The source keeps them in RocksDB, so each run reports this. ${WAIT}`,
    })
  const topic = reviveTopicOf(source.cluster)
  const revived = source.offsets.find((each) => each.topic === topic && each.group === SystemGroup.REVIVE)
  const groups = new Set<string>()
  for (let queueId = 0; queueId < (source.held.configs.get(topic)?.readQueueNums ?? 0); queueId++) {
    const { minOffset, maxOffset } = await rangeOf(source, { topic, queueId })
    // the reviver commits the offset of the last one that it has handled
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
