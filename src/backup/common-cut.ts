import { SLOTS } from '../protocol/catalogue/slots.ts'
import { TOPICS } from '../protocol/catalogue/topics.ts'
import { commonEndsOf } from './late-commits.ts'
import { type LiveLog, StoreMoved } from './live-log.ts'
import type { SavedCut, StoreBackup } from './store-backup.ts'

/** In the order in which they were taken. */
export type Cuts = ReadonlyMap<StoreBackup, SavedCut>

/** If not, all stores have their commits across groups as they were at the last cut. */
export async function maySplitCommit(cuts: Cuts): Promise<boolean> {
  const logs = [...cuts].flatMap(([backup, { store }]) => (store.log ? { backup, end: store.log.end } : []))
  for (const { backup, end } of logs.slice(0, -1)) if (await backup.mayHaveCommittedAfter(end)) return true
  return false
}

/** Sums of revisions in the catalogues of all stores. */
interface Revisions {
  /** A group that gets coordinator slots after its cut would own them without their state. */
  slots: number
  /** An extended log could have commits in queues that the tables lack. */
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
 * Extends the saved logs to one moment.
 * @returns undefined if the stores need new cuts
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
    if (error instanceof StoreMoved) return undefined
    throw error
  } finally {
    for (const log of logs) log.close()
  }
}
