// After this log loses records, members that read them must be evicted, or their offsets would skip new ones.
import type { Broker } from '../../../broker/broker.ts'
import { isAfterLoss } from '../../../broker/topics/offsets/log-epochs.ts'

/**
 * Returns the leader epoch of a data loss for which a coordinator must still evict members, or 0.
 * @param handled the epoch of a loss that the coordinator has now handled
 */
export function unhandledLoss({ history, store }: Broker, coordinator: string, handled?: number): number {
  const loss = history.epochs.list.findLast(isAfterLoss)
  if (!loss || loss.start < store.expiredEnd) return 0
  const reader = `coordinator ${coordinator}`
  if (handled === loss.number) history.epochs.markChecked(reader, loss)
  return history.epochs.lastCheckedEpoch(reader) < loss.number ? loss.number : 0
}
