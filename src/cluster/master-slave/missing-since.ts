import { MqError } from '../../base/errors.ts'
import { RECORD_BYTES_MIN } from '../../protocol/message/record-draft.ts'
import type { MessageStore } from '../../store/message-store.ts'

/**
 * Returns the age of the oldest message that a slave with the log up to `end` lacks. It is read from the log, so
 * storing messages needs no bookkeeping.
 * @throws the disk's error
 */
export function missingSinceMs(store: MessageStore, end: number): number {
  if (end >= store.storedEnd) return 0
  // If the slave has part of a message, the search finds the next one. The last record has none, so start at it.
  const from = end < store.confirmedEnd ? Math.min(end, store.lastRecordAt) : end
  const physicalOffset = Math.max(from, store.log.minOffset)
  try {
    const storedMs = store.storedMsOf({ physicalOffset, bytes: RECORD_BYTES_MIN, tagsCode: 0 })
    return storedMs === undefined ? 0 : Math.max(Math.round(store.time.ageMs(storedMs)), 0)
  } catch (error) {
    // No record begins at that offset, and the range is too new to be read from its file.
    if (error instanceof MqError && error.kind === 'notFound') return 0
    throw error
  }
}
