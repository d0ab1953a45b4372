import { WorkSlices } from '../../../../base/work-slices.ts'
import { PendingRecords } from '../../../../broker/admin/pending-records.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { DeletionMarks, type MarkScope } from '../../../../broker/tables/metadata/deletion-marks.ts'
import type { PendingCounts } from '../../../../protocol/body/pending-counts.ts'
import { PropertyName } from '../../../../protocol/message/message-properties.ts'
import type { PropertyScan } from '../../../../protocol/message/property-scan.ts'
import { isRetryTopic, retryTopicOf, SystemTopic } from '../../../../protocol/model/names.ts'
import type { ConsumeQueue } from '../../../../store/consume-queue/consume-queue.ts'
import { rocketmqModel } from '../rocketmq-model.ts'
import { pendingLevelsOf } from './pending-delays.ts'

/** Read limits for counting delayed and parked messages, so that a request ends before admin tools time out. */
const READS_MAX = 100_000
const READ_MS_MAX = 1000

/** Counts the pending messages that would be lost by deleting a topic, a group, or a group's retries of a topic. */
export async function countPending(broker: Broker, scope: MarkScope): Promise<PendingCounts> {
  const { role, store, timers } = broker
  const { pops, transactions } = broker.feature(rocketmqModel)
  const counts = { delayed: 0, half: 0, ...(await pops.retries.count(scope)) }
  const search = new PendingRecordScan(broker)
  for (const { queue, next } of await pendingLevelsOf(broker))
    await search.forEachRecord(queue, next, (properties) => {
      const kind = pendingKindOf(scope, properties)
      if (kind) counts[kind]++
    })
  const { group, topic } = scope
  // A slave tracks no timers, transactions or popped messages.
  if (group === undefined && topic !== undefined && !role.isSlave) {
    counts.delayed += timers.counts().of(topic)
    counts.half = await countOpenTransactions(broker, topic)
    const parked = store.queues.existing(SystemTopic.TRANS_CHECK_MAX_TIME, 0)
    if (parked)
      await search.forEachRecord(parked, broker.views.of(parked).start, (properties, at) => {
        if (properties.optionalText(PropertyName.REAL_TOPIC) === topic && !transactions.resumed.has(at))
          counts.half++
      })
  }
  return { ...counts, isPartial: counts.isPartial || search.isPartial || role.isSlave }
}

/** Classifies a delay-level message for the deletion of `scope`. Undefined if the deletion does not affect it. */
function pendingKindOf(
  { group, topic }: MarkScope,
  properties: PropertyScan,
): 'delayed' | 'retries' | undefined {
  const destination = properties.optionalText(PropertyName.REAL_TOPIC) ?? ''
  if (group === undefined && destination === topic) return 'delayed'
  const isOfTopic = topic === undefined || properties.optionalText(PropertyName.RETRY_TOPIC) === topic
  const isDropped =
    group === undefined
      ? isRetryTopic(destination) && properties.find(PropertyName.TERN_RETRY_DETACHED) < 0
      : destination === retryTopicOf(group)
  return isOfTopic && isDropped ? 'retries' : undefined
}

async function countOpenTransactions(broker: Broker, topic: string): Promise<number> {
  const { host, store } = broker
  const { transactions } = broker.feature(rocketmqModel)
  const slices = new WorkSlices(host.clock, 8192)
  const deletedEnd = new DeletionMarks(store).ofDestination(topic)
  const { end } = store.log
  let count = 0
  for (const half of transactions.open()) {
    // Ignore records after `end`: a transaction check during the count appends a second copy.
    if (half.topic === topic && half.physicalOffset >= deletedEnd && half.physicalOffset < end) count++
    if (slices.isDue()) await slices.pause()
  }
  return count
}

class PendingRecordScan {
  isPartial = false
  readonly #broker: Broker
  readonly #records: PendingRecords
  readonly #endMs: number

  constructor(broker: Broker) {
    this.#broker = broker
    this.#records = new PendingRecords(broker, READS_MAX)
    this.#endMs = broker.host.clock.monoMs() + READ_MS_MAX
  }

  /** Calls `take` with each pending record of a queue and its log offset, until a read limit is reached. */
  async forEachRecord(
    queue: ConsumeQueue,
    from: number,
    take: (properties: PropertyScan, at: number) => void,
  ): Promise<void> {
    const { host, store } = this.#broker
    const records = this.#records
    for (let offset = from, end = queue.maxOffset; offset < end; offset++) {
      this.isPartial = records.isBudgetUsedUp || host.clock.monoMs() > this.#endMs
      if (this.isPartial) return
      const entry = await store.search.entry(queue, offset)
      if (entry && (await records.read(entry.physicalOffset))) take(records.properties, entry.physicalOffset)
    }
  }
}
