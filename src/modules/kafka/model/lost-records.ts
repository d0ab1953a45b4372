import type { Broker } from '../../../broker/broker.ts'
import type { AddedQueue } from './transaction-state.ts'

export type LostRecordsParts = Pick<Broker, 'policies' | 'producers' | 'retained' | 'store' | 'views'>

/** Records a queue's end offset when a transaction adds the queue, so that later leaders find it in the log. */
export function withStartOffset(store: Broker['store'], added: AddedQueue): AddedQueue {
  const { from, queueId, topic } = added
  return from === undefined
    ? { topic, queueId, from: store.queues.existing(topic, queueId)?.nextOffset ?? 0 }
    : added
}

/** Whether this replica deleted records of an open transaction, on request or for space. Retention never does. */
export function hasLostRecords(parts: LostRecordsParts, producerId: number, added: AddedQueue): boolean {
  const { policies, producers, retained, views } = parts
  const { from = Number.POSITIVE_INFINITY, topic } = added
  const view = views.at(added, 'log')
  if (!view) return false
  const deletedEnd = retained.starts.of(added)
  if (deletedEnd > from && producers.isKnown(view.queue)) {
    // Compare with the transaction's first record, because the records before it can be from other producers.
    const open = producers.producersOf(view.queue).find((each) => each.producerId === producerId)?.open
    if (deletedEnd > (open?.firstOffset ?? 0)) return true
  }
  const { isProtected, ownsExpiry } = policies.of(topic)
  // Unless the topic has its own expiry, deleting log files also advances its start offset, which is no loss here.
  return !isProtected && view.start > Math.max(from, ownsExpiry ? 0 : deletedEnd)
}
