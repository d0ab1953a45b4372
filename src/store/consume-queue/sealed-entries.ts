import type { EntryFields, QueueEntry } from './queue-entry.ts'

/** Access to the older entries of a queue, whose records have moved from the log to segments. */
export interface SealedEntries<Queue> {
  startOf(queue: Queue): number
  endOf(queue: Queue): number
  decidedEndOf(queue: Queue): number
  entrySync(queue: Queue, queueOffset: number): QueueEntry | undefined
  roughEntry(queue: Queue, queueOffset: number): EntryFields | undefined
  firstWhere(queue: Queue, fulfils: (entry: Pick<QueueEntry, 'physicalOffset'>) => boolean): number
}
