import type { EntryFields, QueueEntry } from './queue-entry.ts'

/** The older part of a queue, which segments serve. See the members of `ConsumeQueue`. */
export interface SealedEntries<Queue> {
  startOf(queue: Queue): number
  endOf(queue: Queue): number
  decidedEndOf(queue: Queue): number
  entrySync(queue: Queue, queueOffset: number): QueueEntry | undefined
  roughEntry(queue: Queue, queueOffset: number): EntryFields | undefined
  firstWhere(queue: Queue, fulfils: (entry: Pick<QueueEntry, 'physicalOffset'>) => boolean): number
}
