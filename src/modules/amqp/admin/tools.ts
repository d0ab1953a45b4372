import type { BrokerAddress, Cluster } from '../../../admin/cluster/cluster.ts'
import type { Report } from '../../../admin/doctor/report.ts'
import { countText } from '../../../admin/output/rows.ts'
import { masterReportOf } from '../../../admin/reports/master-report.ts'
import type { Problem } from '../../../admin/reports/problem.ts'
import { unlessRefused } from '../../../admin/reports/reporting-cluster.ts'
import type { DeadLetterQueue, ModuleTools } from '../../../admin/verb.ts'
import type { DefinitionEntry } from '../model/types/definition-entry.ts'
import type { QueueReport, VhostPage } from '../model/types/vhost-reports.ts'
import { amqpCalls } from './calls.ts'
import { allPages } from './commands/all-pages.ts'
import { delayedCountsAt } from './delayed-counts.ts'
import { queueProblems } from './queue-problems.ts'

const ROWS_MAX = 10

/** The advice for each serious problem. Others, such as a queue without consumers, are only warnings. */
const REMEDIES: Readonly<Partial<Record<Problem['kind'], string>>> = {
  queuesDown: 'check the disk and the log of the broker, and start the replicas that can repair its store',
  blockedPublishers: 'free disk space, or consume or purge large queues: ternmq queue list --sort bytes',
  lostMessages: 'check the disk and the log of the broker. If the messages are needed, restore a backup',
  recoveredMessages: 'look at them with ternmq queue browse, consume them, and delete the queue',
}

export const amqpTools: ModuleTools = {
  problems: async (cluster, broker) => queueProblems(broker.brokerName, await queueReportOf(cluster, broker)),
  checkMaster: checkQueues,
  fileParts: async () => (await import('./cluster-file/vhost-parts.ts')).vhostParts,
  uncopiedMessages,
  variants: { Queue: async () => (await import('./commands/queue-variants.ts')).queueVariants },
  deadLetterQueues: async (cluster, broker) =>
    (await masterReportOf<{ items: DeadLetterQueue[] }>(cluster, broker, amqpCalls.TERN_COUNT_DEAD_LETTERS))
      ?.items ?? [],
  importFromUrl: async (context, input) =>
    (await import('./rabbitmq/rabbitmq-import.ts')).importRabbitmq(context, input),
}

/** The `ternmq doctor` check of a broker's queues. Reports nothing if there are none. */
async function checkQueues(cluster: Cluster, broker: BrokerAddress, report: Report): Promise<void> {
  const found = await queueReportOf(cluster, broker)
  const what = `queues of ${broker.brokerName}`
  if (found?.queueCount)
    report(
      what,
      `${countText(found.queueCount, 'queue')} with ${countText(found.ready + found.unacked, 'message')} and ${countText(found.consumers, 'consumer')}`,
    )
  for (const { finding, kind } of queueProblems(broker.brokerName, found).slice(0, ROWS_MAX))
    report(what, kind in REMEDIES ? finding : `Warning: ${finding}`, REMEDIES[kind])
}

function queueReportOf(cluster: Cluster, broker: BrokerAddress): Promise<QueueReport | undefined> {
  return masterReportOf(cluster, broker, amqpCalls.TERN_REPORT_QUEUES)
}

async function uncopiedMessages(
  cluster: Cluster,
  broker: BrokerAddress,
  target: { readonly cluster: Cluster; readonly broker: BrokerAddress },
): Promise<{ name: string; reason: string }[]> {
  const { queueCount = 0, ready = 0, unacked = 0 } = (await queueReportOf(cluster, broker)) ?? {}
  const streams = (queueCount > 0 ? await streamsAt(cluster, broker) : []).filter(({ messages }) => messages)
  const atTarget = streams.length > 0 ? await streamsAt(target.cluster, target.broker) : []
  const served = new Set(atTarget.flatMap(({ hasPrivateTopic, name }) => (hasPrivateTopic ? [] : name)))
  const unserved = streams
    .filter(({ hasPrivateTopic, name }) => !hasPrivateTopic && !served.has(name))
    .map(({ name }) => ({
      name: `of stream ${name}`,
      reason: `Its topic goes to ${target.broker.brokerName}, where no stream reads it. Create the stream on that broker, and run the import again.`,
    }))
  const hidden = streams.flatMap(({ hasPrivateTopic, messages = 0 }) => (hasPrivateTopic ? messages : []))
  const delayed = (await delayedCountsAt(cluster, broker.address)).map(({ pending }) => pending)
  const count = [...hidden, ...delayed].reduce((sum, each) => sum + each, ready + unacked)
  const reason =
    'The queues of AMQP, JMS and STOMP are not copied, nor their delayed messages, nor streams that have no topic. Let their consumers finish, or move the whole store with ternmq backup.'
  return count > 0
    ? [{ name: `in queues (${count} on ${broker.brokerName})`, reason }, ...unserved]
    : unserved
}

async function streamsAt(cluster: Cluster, { address }: BrokerAddress): Promise<DefinitionEntry[]> {
  // The import reports a refusal when it compares the definitions.
  const page = await unlessRefused(
    allPages<VhostPage<DefinitionEntry>>(cluster, address, amqpCalls.TERN_LIST_DEFINITIONS),
  )
  return (page?.items ?? []).filter(({ fields, kind }) => kind === 'queue' && fields.type === 'stream')
}
