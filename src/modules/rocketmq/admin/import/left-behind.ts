import { mapConcurrently } from '../../../../admin/cluster/many-requests.ts'
import { decodeConsumerConnection } from '../../../../protocol/body/consumer-connection.ts'
import { decodePendingTransactions, PENDING_COUNT_MAX } from '../../../../protocol/body/pending-messages.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { LMQ_PREFIX } from '../../../../protocol/model/lite-names.ts'
import { SystemGroup, SystemTopic } from '../../../../protocol/model/names.ts'
import { type ImportJob, undefinedIfMissing } from './import-job.ts'
import type { ImportSelection } from './selection.ts'
import { rangeOf, type SourceBroker } from './source-broker.ts'

const PARKED_REASON = 'These are parked transactions. Resume them at the source, and run the import again.'

/**
 * Reports broadcasting groups, whose offsets cannot be imported.
 * @returns the groups that have consumers at the source
 */
export async function inspectSourceGroups(
  { report }: ImportJob,
  source: SourceBroker,
  groups: ReadonlySet<string>,
): Promise<string[]> {
  const found = await mapConcurrently([...groups], async (consumerGroup) => {
    const code = RequestCode.GET_CONSUMER_CONNECTION_LIST
    const response = await undefinedIfMissing(source.servers.broker(source.address, code, { consumerGroup }))
    const members = response && decodeConsumerConnection(response.body)
    if (!members || members.connections.length === 0) return []
    if (members.messageModel === 'BROADCASTING')
      report.addSkipped({
        what: 'offset',
        name: consumerGroup,
        reason:
          'The group broadcasts, so its clients keep the offsets, which are wrong at the target. Delete their offset files, and let them start at a time.',
      })
    return [consumerGroup]
  })
  return found.flat()
}

/** Reports a source broker's data that is not imported: transactions, traces and lite topic offsets. */
export async function reportUnimportedData(
  { options, report }: ImportJob,
  source: SourceBroker,
  selection: ImportSelection,
): Promise<void> {
  const { brokerName, held } = source
  const leaveSystem = (topic: string, count: number, reason: string): void => {
    if (count > 0)
      report.addSkipped({ what: 'messages', name: `${topic} (${count} on ${brokerName})`, reason })
  }
  const parked = held.isTernmq
    ? PARKED_REASON
    : `${PARKED_REASON} RocketMQ also counts those that were resumed.`
  leaveSystem(SystemTopic.TRANS_CHECK_MAX_TIME, await parkedTransactionsOf(source), parked)
  const traces = await messageCountOf(source, SystemTopic.TRACE)
  leaveSystem(SystemTopic.TRACE, traces, 'These are message traces. Read them at the source.')
  // With --follow, skip this: running producers always have open transactions, and later rounds copy them.
  const open = options.follow ? 0 : await openTransactionsOf(source, selection)
  if (open > 0)
    report.addSkipped({
      what: 'transactions',
      name: `up to ${open} on ${brokerName}`,
      reason:
        'They are open, or not checked yet. Keep their producers connected to the source until they are committed, and run the import again.',
    })
  for (const { topic } of source.offsets.filter(({ topic }) => topic.startsWith(LMQ_PREFIX)))
    report.addSkipped({
      what: 'topic',
      name: topic,
      reason:
        'The offsets of groups in lite topics and LMQs are not imported. Their messages are, with the topic that they were sent to.',
    })
}

async function parkedTransactionsOf(source: SourceBroker): Promise<number> {
  const { address, held, servers } = source
  if (!held.isTernmq) return messageCountOf(source, SystemTopic.TRANS_CHECK_MAX_TIME)
  return Number((await servers.broker(address, RequestCode.TERN_COUNT_PARKED)).extFields.count)
}

async function messageCountOf(source: SourceBroker, topic: string): Promise<number> {
  const range = await undefinedIfMissing(rangeOf(source, { topic, queueId: 0 }))
  return range ? range.maxOffset - range.minOffset : 0
}

/** Estimates the open transactions. RocketMQ does not list them; it only shows how far it has checked them. */
async function openTransactionsOf(source: SourceBroker, selection: ImportSelection): Promise<number> {
  const { address, held, offsets, servers } = source
  if (held.isTernmq) {
    const { body } = await servers.broker(address, RequestCode.TERN_LIST_TRANSACTIONS, {
      maxNum: PENDING_COUNT_MAX,
    })
    const { entries, isPartial } = decodePendingTransactions(body)
    const isAll = !isPartial && entries.length < PENDING_COUNT_MAX
    return entries.filter(({ topic }) => !isAll || selection.hasTopic(topic)).length
  }
  const topic = SystemTopic.TRANS_HALF
  const checked = offsets
    .find((each) => each.topic === topic && each.group === SystemGroup.TRANS)
    ?.queues.get(0)
  const range = await undefinedIfMissing(rangeOf(source, { topic, queueId: 0 }))
  return range ? range.maxOffset - Math.max(checked ?? 0, range.minOffset) : 0
}
