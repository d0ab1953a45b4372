import { decodeConsumerConnection } from '../../protocol/body/consumer-connection.ts'
import { decodePendingTransactions, PENDING_COUNT_MAX } from '../../protocol/body/pending-messages.ts'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { reviveTopicOf, SystemGroup, SystemTopic } from '../../protocol/model/names.ts'
import { mapTogether } from '../cluster/many-requests.ts'
import { type ImportJob, unlessLacking } from './import-job.ts'
import { rangeOf, type SourceBroker } from './source-broker.ts'

/** Default of RocketMQ's `reviveQueueNum`. */
const REVIVE_QUEUES = 8

/** Prefix of RocketMQ's light message queues. */
const LMQ_PREFIX = '%LMQ%'

/** What is reported if a system topic has messages. */
const SYSTEM_MESSAGES = [
  {
    topic: SystemTopic.TRANS_CHECK_MAX_TIME,
    reason: 'These are parked transactions. Resume them at the source, and run the import again.',
  },
  { topic: SystemTopic.TRACE, reason: 'These are message traces. Read them at the source.' },
] as const

/**
 * Reports the groups that broadcast.
 * @returns the groups that have consumers at the source
 */
export async function surveyGroups(
  { report }: ImportJob,
  source: SourceBroker,
  groups: ReadonlySet<string>,
): Promise<string[]> {
  const found = await mapTogether([...groups], async (consumerGroup) => {
    const code = RequestCode.GET_CONSUMER_CONNECTION_LIST
    const response = await unlessLacking(source.servers.broker(source.address, code, { consumerGroup }))
    const members = response && decodeConsumerConnection(response.body)
    if (!members || members.connections.length === 0) return []
    if (members.messageModel === 'BROADCASTING')
      report.leave({
        what: 'offset',
        name: consumerGroup,
        reason:
          'The group broadcasts, so its clients keep the offsets, which are wrong at the target. Delete their offset files, and let them start at a time.',
      })
    return [consumerGroup]
  })
  return found.flat()
}

/** Reports what a broker of the source has beside topics, groups, offsets and delays. */
export async function surveyBroker(job: ImportJob, source: SourceBroker): Promise<void> {
  const { report } = job
  const { brokerName } = source
  for (const { topic, reason } of SYSTEM_MESSAGES) {
    const count = await countOf(source, topic, 0)
    if (count > 0) report.leave({ what: 'messages', name: `${topic} (${count} on ${brokerName})`, reason })
  }
  const open = await openTransactionsOf(source)
  if (open > 0)
    report.leave({
      what: 'transactions',
      name: `up to ${open} on ${brokerName}`,
      reason:
        'They are open, or not checked yet. Keep their producers connected to the source until they are committed, and run the import again.',
    })
  const queueIds = Array.from({ length: REVIVE_QUEUES }, (_, queueId) => queueId)
  const pops = await mapTogether(queueIds, (queueId) =>
    countOf(source, reviveTopicOf(source.cluster), queueId),
  )
  if (pops.some((count) => count > 0)) leavePopped(job, source)
  for (const { topic } of source.offsets.filter(({ topic }) => topic.startsWith(LMQ_PREFIX)))
    report.leave({
      what: 'topic',
      name: topic,
      reason:
        'TernMQ has no light message queues. Its messages are imported with the topic that they were sent to.',
    })
}

/** Reports that a broker has groups that pop. */
export function leavePopped({ report }: ImportJob, { brokerName }: SourceBroker): void {
  report.leave({
    what: 'messages',
    name: `popped on ${brokerName}`,
    reason:
      'Those that are not acknowledged reach their retry topic at the source when their invisible time is over. Stop the consumers, wait for that, and run the import again.',
  })
}

async function countOf(source: SourceBroker, topic: string, queueId: number): Promise<number> {
  const range = await unlessLacking(rangeOf(source, { topic, queueId }))
  return range ? range.maxOffset - range.minOffset : 0
}

/** RocketMQ does not list them. It only shows how far it has checked the half messages. */
async function openTransactionsOf(source: SourceBroker): Promise<number> {
  const { address, held, offsets, servers } = source
  if (held.isTernmq) {
    const { body } = await servers.broker(address, RequestCode.TERN_LIST_TRANSACTIONS, {
      maxNum: PENDING_COUNT_MAX,
    })
    return decodePendingTransactions(body).entries.length
  }
  const topic = SystemTopic.TRANS_HALF
  const checked = offsets
    .find((each) => each.topic === topic && each.group === SystemGroup.TRANS)
    ?.queues.get(0)
  const range = await unlessLacking(rangeOf(source, { topic, queueId: 0 }))
  return range ? range.maxOffset - Math.max(checked ?? 0, range.minOffset) : 0
}
