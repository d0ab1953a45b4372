import type { GroupClaim } from '../../broker/tables/tier/tier-state.ts'
import { highestLogEndOf } from '../../store/segments/segment-files.ts'
import type { Published } from '../format/tier-manifest.ts'

/** A master or leader that wants to write to the bucket. */
export interface Claimant {
  readonly claim: GroupClaim
  readonly isCopy: boolean
  readonly wasSlave: boolean
  readonly isElected: boolean
  /** The highest `logEnd` of its segments in the bucket; 0 if it has none. */
  readonly remoteEnd: number
  /** Whether its log has the last bytes of the archive. Undefined if it begins after them. */
  readonly hasTail: boolean | undefined
}

export type Refusal = keyof typeof REFUSALS

const TAKE_OVER = 'stop this broker and run: ternmq tier take-over'

/** Each continues the URL. */
export const REFUSALS = {
  empty: 'has no manifest, but this store has its old messages in a bucket. Set tieredStoreUrl as before',
  foreign:
    'belongs to another store with this broker name. Use another prefix. To replace that store, stop this broker and run ternmq tier restore with an empty folder',
  replaced: 'was taken over by another store, which has replaced this one',
  copied: `belongs to the store of which this one is a copy. If the original is gone, ${TAKE_OVER}`,
  superseded: `was claimed by a later master of this group. If that one is gone, ${TAKE_OVER}`,
  behind: `has messages that this store lacks. To get them, run ternmq tier restore with an empty folder. To give them up, ${TAKE_OVER}`,
} as const

/**
 * Decides whether a broker may become the owner (docs/internals/tiering.md#owners).
 * @returns the log offset up to which the content of the bucket stays valid
 */
export function judge(published: Published | undefined, claimant: Claimant): Refusal | number {
  if (!published) return claimant.remoteEnd > 0 ? 'empty' : 0
  const { formerIds, storeId } = published.manifest
  const { claim, isCopy, isElected, remoteEnd, wasSlave } = claimant
  if (storeId !== claim.storeId && !formerIds.includes(claim.storeId)) return 'foreign'
  const sharedEnd = sharedEndOf(published, claimant)
  if (claim.grant === storeId) return sharedEnd ?? remoteEnd
  if (storeId !== claim.storeId) return 'replaced'
  if (isCopy) return 'copied'
  if (sharedEnd === undefined) return 'superseded'
  // a failover may lose the end of the archive, as it may lose that of the log
  const neededEnd = Math.max(
    highestLogEndOf(published.history),
    wasSlave || isElected ? 0 : archiveEndOf(published),
  )
  return neededEnd > sharedEnd ? 'behind' : sharedEnd
}

/** Up to where the log here is that of the last owner. Undefined if nothing shows that. */
function sharedEndOf({ manifest }: Published, { claim, hasTail, wasSlave }: Claimant): number | undefined {
  const known = claim.owners.find(({ id }) => id === manifest.owner)
  if (known) return known.until ?? Number.POSITIVE_INFINITY
  // a slave can miss the last start of its master, and so can a snapshot
  const continues = claim.grant === manifest.storeId ? hasTail : wasSlave && hasTail !== false
  return continues ? claim.owners[0]?.until : undefined
}

/** 0 if the archive is not of the present log. */
export function archiveEndOf({ manifest: { snapshot } }: Published): number {
  return snapshot && !snapshot.isOutdated ? snapshot.log.end : 0
}
