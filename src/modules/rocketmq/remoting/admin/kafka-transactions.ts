import type { Broker } from '../../../../broker/broker.ts'
import type { OpenTransaction, TransactionOwner } from '../../../../broker/topics/producers/producers.ts'
import type {
  KafkaTransactionList,
  OpenKafkaTransaction,
} from '../../../../protocol/body/kafka-transactions.ts'
import { groupAliasOf } from '../../../../protocol/model/kafka-aliases.ts'

interface KafkaTransactionFilter {
  /** A transactional id, or its alias. */
  readonly id: string | undefined
  readonly isShown: (topic: string) => boolean
}

/** Lists the open transactions of Kafka's producers, once for each of their queues, the oldest first. */
export function listKafkaTransactions(
  broker: Broker,
  { id, isShown }: KafkaTransactionFilter,
  countMax: number,
): KafkaTransactionList {
  const { producers } = broker
  const open = producers.openTransactions().filter(({ topic }) => isShown(topic))
  const states = new Map<number, TransactionOwner>()
  if (open.length > 0)
    for (const state of producers.transactionOwners()) {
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

/** Lists the oldest open transaction in each queue of a topic, without ids: topic permission does not cover them. */
export function listOldestPerQueue(broker: Broker, topic: string): KafkaTransactionList {
  const { producers } = broker
  const oldest = new Map<number, OpenKafkaTransaction>()
  for (const each of producers.openTransactions())
    if (each.topic === topic && !oldest.has(each.queueId))
      oldest.set(each.queueId, entryOf(broker, each, undefined))
  return { entries: [...oldest.values()], isLoading: !producers.isKnown() }
}

function entryOf(
  { host, store }: Broker,
  { beganMs, firstOffset, queueId, topic }: OpenTransaction,
  state: TransactionOwner | undefined,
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
