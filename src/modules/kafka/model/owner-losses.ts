// Members may have read records that this log has lost, and their offsets would skip the new ones.
import type { Broker } from '../../../broker/broker.ts'
import { isAfterLoss } from '../../../broker/topics/offsets/log-epochs.ts'

/**
 * Returns the epoch of a loss for which a coordinator must still remove members, or 0.
 * @param handled notes that it has done so for this epoch
 */
export function unhandledLoss({ history, store }: Broker, coordinator: string, handled?: number): number {
  const loss = history.epochs.list.findLast(isAfterLoss)
  if (!loss || loss.start < store.expiredEnd) return 0
  const reader = `coordinator ${coordinator}`
  if (handled === loss.number) history.epochs.noteChecked(reader, loss)
  return history.epochs.checkedOf(reader) < loss.number ? loss.number : 0
}
