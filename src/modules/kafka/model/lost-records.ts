import type { Broker } from '../../../broker/broker.ts'
import type { AddedQueue } from './transaction-state.ts'

export type LostRecordsParts = Pick<Broker, 'policies' | 'producers' | 'retained' | 'store' | 'views'>

/** Notes the end of a queue that a transaction has just added. Each later leader finds it in the log. */
export function withFrom(store: Broker['store'], added: AddedQueue): AddedQueue {
  const { from, queueId, topic } = added
  return from === undefined
    ? { topic, queueId, from: store.queues.existing(topic, queueId)?.nextOffset ?? 0 }
    : added
}

/** Whether this replica has deleted records of an open transaction, at a request or for space. No retention does that. */
export function hasLostRecords(parts: LostRecordsParts, producerId: number, added: AddedQueue): boolean {
  const { policies, producers, retained, views } = parts
  const { from = Number.POSITIVE_INFINITY, topic } = added
  const view = views.at(added, 'log')
  if (!view) return false
  const deletedEnd = retained.starts.of(added)
  if (deletedEnd > from && producers.isKnown(view.queue)) {
    // other producers can have written between `from` and the first record
    const open = producers.producersOf(view.queue).find((each) => each.producerId === producerId)?.open
    if (deletedEnd > (open?.firstOffset ?? 0)) return true
  }
  const { isProtected, ownsExpiry } = policies.of(topic)
  // the start offsets of a topic with an older setting also follow deleted files
  return !isProtected && view.start > Math.max(from, ownsExpiry ? 0 : deletedEnd)
}
