import { SLOTS } from '../protocol/catalogue/slots.ts'
import { TOPICS } from '../protocol/catalogue/topics.ts'
import { commonEndsOf } from './late-commits.ts'
import { type LiveLog, StoreChangedError } from './live-log.ts'
import type { SavedCut, StoreBackup } from './store-backup.ts'

/** The saved state of each store, in the order in which the stores were backed up. */
export type Cuts = ReadonlyMap<StoreBackup, SavedCut>

/** Whether the backup may contain only part of a Kafka transaction that was committed across broker groups. */
export async function maySplitCommit(cuts: Cuts): Promise<boolean> {
  const logs = [...cuts].flatMap(([backup, { store }]) => (store.log ? { backup, end: store.log.end } : []))
  for (const { backup, end } of logs.slice(0, -1)) if (await backup.mayHaveCommittedAfter(end)) return true
  return false
}

/** Sums of catalogue revisions over all stores, to detect changes during a backup. */
interface Revisions {
  /** The revision of Kafka's coordinator slots. A slot that moves during the backup would be restored without state. */
  slots: number
  /** The revision of the topics. If they change during the backup, a saved log could refer to unknown queues. */
  topics: number
}

export async function revisionsOf(backups: readonly StoreBackup[]): Promise<Revisions> {
  const sums = { slots: 0, topics: 0 }
  if (backups.length === 1) return sums
  for (const backup of backups) {
    const catalogue = await backup.readCatalogue()
    sums.slots += catalogue?.entry(SLOTS.name, '')?.revision ?? 0
    for (const { revision } of catalogue?.entriesOf(TOPICS.name) ?? []) sums.topics += revision
  }
  return sums
}

/**
 * Extends the saved logs of all stores to the same point in time.
 * @returns undefined if the stores must be backed up again
 */
export async function alignCuts(cuts: Cuts): Promise<Cuts | undefined> {
  const brokers = [...cuts].flatMap(([backup, { extend }]) => (extend ? { backup, extend } : []))
  const logs: LiveLog[] = []
  try {
    for (const { backup } of brokers) logs.push(backup.openLog())
    const ends = commonEndsOf(logs)
    if (!ends) return undefined
    const aligned = new Map(cuts)
    for (const [at, { backup, extend }] of brokers.entries())
      aligned.set(backup, { store: await extend(logs[at] as LiveLog, ends[at]) })
    return aligned
  } catch (error) {
    if (error instanceof StoreChangedError) return undefined
    throw error
  } finally {
    for (const log of logs) log.close()
  }
}
