import type { Broker } from '../../../broker/broker.ts'
import type { AddedQueue } from './transaction-state.ts'

export type LostRecordsParts = Pick<Broker, 'policies' | 'retained' | 'store' | 'views'>

/** Notes the end of a queue that a transaction has just added. Each later leader finds it in the log. */
export function withFrom(store: Broker['store'], added: AddedQueue): AddedQueue {
  const { from, queueId, topic } = added
  return from === undefined
    ? { topic, queueId, from: store.queues.existing(topic, queueId)?.nextOffset ?? 0 }
    : added
}

/**
 * Whether this replica has deleted offsets that a transaction may have written. As in Kafka, a setting of the topic
 * and a request to delete records do not count: they would delete committed records too.
 */
export function hasLostRecords({ policies, retained, views }: LostRecordsParts, added: AddedQueue): boolean {
  const { from, topic } = added
  const { isProtected, ownsExpiry } = policies.of(topic)
  if (from === undefined || isProtected) return false
  // the start offsets of a topic with an older setting also follow deleted files
  const deletedEnd = ownsExpiry ? 0 : retained.starts.of(added)
  return (views.at(added, 'log')?.start ?? 0) > Math.max(from, deletedEnd)
}
