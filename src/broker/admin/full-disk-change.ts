import { FIRST_LEVEL } from '../../protocol/model/group-features.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { deletesForSpace, reservedMsOf } from '../../store/retention/retention-plan.ts'

/** Returns the warning fields for an upgrade's dry run, if the new level stops a full disk from deleting messages. */
export function fullDiskChange(store: MessageStore, level: number): Record<string, string> {
  const changes =
    store.deletesForSpace && !deletesForSpace(store.settings.retention, { ...FIRST_LEVEL, level })
  return changes && !store.isTiered ? { hasDeletedEarly: String(hasDeletedEarly(store)) } : {}
}

/**
 * Whether the store seems to have deleted unexpired messages to free space. Older releases did not record that. But a
 * log file ends when the next begins, so the oldest kept record shows the age of the last deleted file.
 * @throws the disk's error
 */
function hasDeletedEarly(store: MessageStore): boolean {
  const { expiredEnd, log, segments, settings } = store
  if (expiredEnd === 0) return false
  const isSorted = expiredEnd < log.minOffset
  // With segments, the oldest kept record can look too young, so trust the estimate only on a full disk.
  if (isSorted && store.diskUsedRatio() <= settings.retention.maxUsedRatio) return false
  let firstMs = store.storedMsAt(log.minOffset) ?? store.lastStoreTimestampMs
  for (const { named } of isSorted ? segments.all : [])
    for (const { bytes, firstPosition, firstStoredMs } of named)
      if (bytes > 0 && firstPosition >= expiredEnd) firstMs = Math.min(firstMs, firstStoredMs)
  return firstMs > store.expiryTime(reservedMsOf(settings.retention))
}
