import { MqError } from '../../../../base/errors.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { ConsumeQueueData, ConsumeQueueRange } from '../../../../protocol/body/consume-queue-data.ts'
import { javaHashCode } from '../../../../protocol/bytes/java-hash.ts'
import { decodeMessage } from '../../../../protocol/message/message-codec.ts'
import { PropertyName } from '../../../../protocol/message/message-properties.ts'
import type { TopicQueue } from '../../../../protocol/model/topic-queue.ts'
import { STEPS_MAX } from '../../../../protocol/sql/sql-evaluation.ts'
import type { ConsumeQueue } from '../../../../store/consume-queue/consume-queue.ts'
import {
  ANY_TAG,
  type EntryFields,
  positionOf,
  type QueueEntry,
} from '../../../../store/consume-queue/queue-entry.ts'
import type { MessageFilter } from '../../../../store/read/read-request.ts'
import { subscriptionOf } from '../pull/implicit-subscription.ts'
import { rocketmqModel } from '../rocketmq-model.ts'

/** Maximum number of entries per response. */
const ENTRIES_MAX = 4096

/**
 * Limits the records that are read for SQL92 filters, as this blocks the event loop. The response
 * then has fewer entries. Each record counts with its size and the cost of one read.
 */
const RECORD_BYTES_MAX = 8 * 1024 * 1024
const READ_COST_BYTES = 32 * 1024

/** The requested entries of a queue. */
interface RangeRequest {
  readonly first: number
  readonly count: number
  /** Group whose subscription is returned, and whose filter is applied to each entry (`eval`). */
  readonly group: string | undefined
}

const MATCH_ALL: MessageFilter = { mayMatch: () => true }

/** Returns raw entries of a ConsumeQueue (QUERY_CONSUME_QUEUE). */
export class ConsumeQueueQuery {
  readonly #broker: Broker

  constructor(broker: Broker) {
    this.#broker = broker
  }

  /** @returns undefined if the queue has never had a message on this broker */
  read({ topic, queueId }: TopicQueue, { count, first, group }: RangeRequest): ConsumeQueueRange | undefined {
    const queue = this.#broker.views.at({ topic, queueId })?.queue
    if (!queue) return undefined
    const queueData: ConsumeQueueData[] = []
    const end = Math.min(first + Math.min(count, ENTRIES_MAX), queue.maxOffset)
    const accepts = group === undefined ? undefined : this.#filterOf(group, topic)
    const remoteEnd = this.#broker.store.sealed.remoteEnd(queue)
    let [readBytes, steps] = [0, 0]
    for (let offset = Math.max(first, queue.localStart); offset < end; offset++) {
      const stored = queue.entrySync(offset)
      const isBatch = stored?.tagsCode === ANY_TAG
      const entry = this.#entryOfMessage(stored, offset)
      if (!entry) continue
      if (isBatch || accepts?.matchesRecord || offset < remoteEnd) readBytes += entry.bytes + READ_COST_BYTES
      if ((readBytes > RECORD_BYTES_MAX || steps > STEPS_MAX) && queueData.length > 0) break
      const { bytes, physicalOffset, tagsCode } = entry
      queueData.push({
        physicOffset: physicalOffset,
        physicSize: bytes,
        tagsCode: BigInt(tagsCode),
        eval: accepts !== undefined && this.#isAccepted(accepts, queue, offset, tagsCode),
      })
      steps += accepts?.steps ?? 0
    }
    return {
      queueData,
      minQueueIndex: queue.localStart,
      maxQueueIndex: queue.maxOffset,
      ...(group !== undefined && this.#subscription(group, topic)),
    }
  }

  /** Returns a message's queue entry. For a message in a batch, builds the entry that it would have alone. */
  #entryOfMessage(stored: QueueEntry | undefined, offset: number): EntryFields | undefined {
    if (!stored || stored.tagsCode !== ANY_TAG) return stored
    const physicalOffset = positionOf(stored, offset)
    const record = this.#broker.store.recordAt(physicalOffset)
    if (!record) return undefined
    const tag = decodeMessage(record).properties.get(PropertyName.TAGS) ?? ''
    return { physicalOffset, bytes: record.length, tagsCode: javaHashCode(tag) }
  }

  /** Returns the filter of a group. Undefined if the group gets no messages of the topic. */
  #filterOf(group: string, topic: string): MessageFilter | undefined {
    const { clients } = this.#broker
    const { filters } = this.#broker.feature(rocketmqModel)
    const subscription = subscriptionOf(this.#broker, group, topic)
    if (!subscription) return undefined
    try {
      // Only filters from heartbeats are stored for the group; compile the others here.
      const isStored = clients.consumerGroup(group)?.subscription(topic) !== undefined
      const filter = isStored
        ? filters.ofSubscription(group, subscription, 0)
        : filters.ofRequest(subscription.expressionType, subscription.subString)
      return filter ?? MATCH_ALL
    } catch (error) {
      // With an unusable filter the group gets no messages, because its pulls fail too.
      if (error instanceof MqError) return undefined
      throw error
    }
  }

  #isAccepted(filter: MessageFilter, queue: ConsumeQueue, offset: number, tagsCode: number): boolean {
    if (!filter.mayMatch(tagsCode)) return false
    if (!filter.matchesRecord) return true
    const record = this.#broker.store.recordOf(queue, offset)
    return record !== undefined && filter.matchesRecord(record, 0, record.length)
  }

  #subscription(group: string, topic: string): Pick<ConsumeQueueRange, 'filterData' | 'subscriptionData'> {
    const subscriptionData = subscriptionOf(this.#broker, group, topic)
    // RocketMQ returns the text `null` for tag filters.
    if (subscriptionData) return { subscriptionData, filterData: 'null' }
    return { filterData: `${group}@${topic} is not online!` }
  }
}
