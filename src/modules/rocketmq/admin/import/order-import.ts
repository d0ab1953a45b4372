import { ensureQueueLists, ORDER_NAMESPACE, type OrderedTopic } from '../../../../admin/topics/queue-lists.ts'
import { decodeKvTable } from '../../../../protocol/body/kv-table.ts'
import { RequestCode } from '../../../../protocol/frame/request-code.ts'
import { type ImportJob, undefinedIfMissing } from './import-job.ts'
import type { TopicCopy } from './topic-copy.ts'

/** A topic on a broker of the target. */
interface PlacedTopic {
  readonly brokerName: string
  readonly copy: TopicCopy
}

/**
 * Recreates the source's fixed queue lists of ordered topics, with the target's brokers.
 * @param placed sorted by broker
 */
export async function importQueueLists(
  { context, options, report, source }: ImportJob,
  placed: readonly PlacedTopic[],
): Promise<void> {
  const response = await undefinedIfMissing(
    source.namesrv(RequestCode.GET_KVLIST_BY_NAMESPACE, { namespace: ORDER_NAMESPACE }),
  )
  const lists = response ? decodeKvTable(response.body) : new Map<string, string>()
  const items = new Map<string, string[]>()
  const ordered: OrderedTopic[] = []
  for (const { brokerName, copy } of placed.filter(({ copy }) => lists.has(copy.topic))) {
    const { topic, parts } = copy
    const own = parts.map(({ source: broker, config }) => `${broker.brokerName}:${config.writeQueueNums}`)
    items.set(topic, [...(items.get(topic) ?? []), ...own])
    ordered.push({ topic, brokerName, queues: copy.config.writeQueueNums, wasOrdered: false })
  }
  for (const [name, all] of items)
    if (lists.get(name)?.replace(/;$/, '') !== all.join(';'))
      report.addSkipped({
        what: 'topic',
        name,
        reason:
          'Its fixed queue list does not have all queues in the order of their brokers, so keys move to other queues. Let the consumers finish before producers send to the target.',
      })
  for (const reason of options.dryRun ? [] : await ensureQueueLists(context.cluster, ordered))
    report.addSkipped({ what: 'topic', name: 'with a fixed queue list', reason })
}
