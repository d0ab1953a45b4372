import type {
  KafkaTransactionList,
  KindOfRecord,
  OpenKafkaTransaction,
} from '../../../protocol/body/kafka-transactions.ts'
import { RecordScan } from '../../../protocol/message/record-scan.ts'
import { groupAliasOf } from '../../../protocol/model/kafka-aliases.ts'
import type { TopicQueue } from '../../../protocol/model/topic-queue.ts'
import type { Broker } from '../../../broker/broker.ts'
import type { TransactionState } from '../../kafka/state/transaction-state.ts'
import type { OpenTransaction } from '../../../broker/producers/producers.ts'

interface Wanted {
  /** A transactional id, or its alias. */
  readonly id: string | undefined
  readonly isShown: (topic: string) => boolean
}

/** Lists the open transactions of Kafka's producers, once for each of their queues, the oldest first. */
export function listKafkaTransactions(
  broker: Broker,
  { id, isShown }: Wanted,
  countMax: number,
): KafkaTransactionList {
  const { producers, producerTransactions } = broker
  const open = producers.openTransactions().filter(({ topic }) => isShown(topic))
  const states = new Map<number, TransactionState>()
  if (open.length > 0)
    for (const state of producerTransactions.all.values()) {
      if (state.status !== 'open') continue
      if (id === undefined || id === state.id || id === groupAliasOf(state.id))
        states.set(state.producerId, state)
    }
  const entries = open
    .filter(({ producerId }) => id === undefined || states.has(producerId))
    .sort((one, other) => one.beganMs - other.beganMs)
    .slice(0, countMax)
    .map((each) => entryOf(broker, each, states.get(each.producerId)))
  return { entries, isLoading: !producers.isKnown() }
}

/** Lists the oldest open transaction of each queue of a topic. The right to a topic does not cover their ids. */
export function listHoldingTransactions(broker: Broker, topic: string): KafkaTransactionList {
  const { producers } = broker
  const oldest = new Map<number, OpenKafkaTransaction>()
  for (const each of producers.openTransactions())
    if (each.topic === topic && !oldest.has(each.queueId))
      oldest.set(each.queueId, entryOf(broker, each, undefined))
  return { entries: [...oldest.values()], isLoading: !producers.isKnown() }
}

/** Finds what is at an offset of a queue, also if pulls do not return it. */
export async function kindOfRecord(
  { producers, store }: Broker,
  { queueId, topic }: TopicQueue,
  offset: number,
): Promise<KindOfRecord> {
  const queue = store.queues.existing(topic, queueId)
  if (!queue) return {}
  await producers.whenKnown(queue)
  const physicalOffset = queue.entrySync(offset)?.physicalOffset
  const bytes = physicalOffset === undefined ? undefined : await store.search.recordAt(physicalOffset)
  const record = new RecordScan()
  if (!bytes || record.read(bytes, 0, bytes.length, physicalOffset ?? 0) !== 'message') return {}
  // the entry of a damaged or compacted record does not lead to it
  if (record.topic !== topic || record.queueId !== queueId || record.queueOffset !== offset) return {}
  return { kind: producers.kindOf(bytes), physicalOffset }
}

function entryOf(
  { host, store }: Broker,
  { beganMs, firstOffset, queueId, topic }: OpenTransaction,
  state: TransactionState | undefined,
): OpenKafkaTransaction {
  const storedMs = store.time.wallMs(beganMs)
  return {
    topic,
    queueId,
    offset: firstOffset,
    maxOffset: store.queues.existing(topic, queueId)?.maxOffset ?? firstOffset,
    storedMs,
    ageMs: Math.max(Math.round(host.clock.nowMs() - storedMs), 0),
    transactionalId: state?.id,
    timeoutMs: state?.timeoutMs,
  }
}
