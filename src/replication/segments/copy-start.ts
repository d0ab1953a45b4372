import type { MessageStore } from '../../store/message-store.ts'
import { usesSegments } from '../../store/segments/segment-files.ts'

/** Size of the log and the segments. */
export function storeBytesOf({ log, segments }: MessageStore): number {
  return log.end - log.minOffset + segments.bytes
}

/**
 * Starts an empty log at the source's offset, and durably records that older records must still be copied.
 * @throws the disk's error
 */
export function beginCopyAt(store: MessageStore, offset: number): void {
  if (offset > 0 && usesSegments(store)) {
    store.damage.sorted.isIncomplete = true
    store.damage.save()
    store.segments.damage.onWaiting()
  }
  store.beginAt(offset)
}
