import { gauge, singleSample } from '../../../base/metric.ts'
import type { Broker, FeatureFactory } from '../../../broker/broker.ts'
import type { DrainFeature, RemainsKind, RemainsSearch } from '../../../cluster/drain/drain-feature.ts'
import { countSentence } from '../../../cluster/drain/sentences.ts'
import type { MetricsFeature } from '../../../monitoring/metrics-feature.ts'
import { isLiteParent, liteRulesOf } from '../../../protocol/model/lite-attributes.ts'
import { ParkedCount } from '../model/admin/parked-count.ts'
import { pendingLevelsOf } from '../model/admin/pending-delays.ts'
import { rocketmqModel } from '../model/rocketmq-model.ts'

const LITE_BACKLOG: RemainsKind = {
  what: 'backlog of lite topics',
  advice: 'Run the consumers, or wait until the lite topics expire',
}

/** Reports RocketMQ's metrics, and the unfinished work that blocks draining a broker. */
export const rocketmqMonitor: FeatureFactory<MetricsFeature & DrainFeature> = {
  name: 'rocketmq-monitor',
  create: (broker) => ({
    metrics: () => [
      gauge('rocketmq_half_messages', 'Open transactions', [], () =>
        singleSample(broker.feature(rocketmqModel).transactions.count),
      ),
    ],
    isOrdered: (topic) => isConsumedInOrder(broker, topic),
    topicRemains: ({ config, name }, search) =>
      isLiteParent(config) ? countLiteBacklog(broker, name, search) : undefined,
    waitingRemains: () => describePendingMessages(broker),
  }),
}

function isConsumedInOrder(broker: Broker, topic: string): boolean {
  const { locks, pops } = broker.feature(rocketmqModel)
  return [...broker.offsets.statesOf(topic)].some(({ group, offsets }) =>
    offsets.some((_, queueId) => {
      const queue = { group, topic, queueId }
      return locks.holder(group, queue, broker.clock.nowMs()) || pops.order.takenMs(queue) !== undefined
    }),
  )
}

/** Counts a parent topic's unread lite messages, which block a drain. @returns the lite topics' consumer groups */
async function countLiteBacklog(broker: Broker, topic: string, search: RemainsSearch): Promise<string[]> {
  const { lite } = broker.feature(rocketmqModel)
  const bound = broker.groups
    .configs()
    .flatMap((each) => (liteRulesOf(each).parent === topic ? each.groupName : []))
  for (const group of bound)
    search.count(
      LITE_BACKLOG,
      Number((await lite.reports.lags(group, 1)).totalLagCount),
      `${topic} for ${group}`,
    )
  const family = lite.index.familyOf(topic)
  let unread = 0
  // Count lite topics without subscribers separately, because a group's lag omits them.
  for (const { end, first, name } of bound.length > 0 ? family.queues.values() : []) {
    if (bound.every((group) => family.offsetOf(group, name) === undefined)) unread += end - first
    if (search.slices.isDue()) await search.slices.pause()
  }
  search.count(LITE_BACKLOG, unread, topic)
  return bound
}

async function describePendingMessages(broker: Broker): Promise<string[]> {
  const { transactions } = broker.feature(rocketmqModel)
  const delayed = (await pendingLevelsOf(broker)).reduce(
    (sum, { next, queue }) => sum + queue.maxOffset - next,
    0,
  )
  return [
    ...countSentence(
      'half messages',
      transactions.count,
      'Run their producers: see ternmq transaction pending',
    ),
    ...countSentence(
      'parked half messages',
      await new ParkedCount(broker).read(),
      'Use ternmq transaction resume',
    ),
    ...countSentence('retries and messages with a delay level', delayed, 'Wait: see ternmq delay summary'),
  ]
}
