import type { GroupClaim } from '../../broker/tables/tier/tier-state.ts'
import { highestLogEndOf } from '../../store/segments/segment-files.ts'
import type { LoadedManifest } from '../format/tier-manifest.ts'

/** The state of a master or leader that asks to become the bucket's owner. */
export interface BucketClaimant {
  readonly claim: GroupClaim
  readonly isCopy: boolean
  readonly wasSlave: boolean
  readonly isElected: boolean
  /** The log offset up to which the store's segments in the bucket were sorted; 0 if there are none. */
  readonly remoteEnd: number
  /** Whether the broker's log has the last bytes of the archived log. Undefined if the log begins after them. */
  readonly hasTail: boolean | undefined
}

export type Refusal = keyof typeof CLAIM_REFUSALS

const TAKE_OVER_ADVICE = 'stop this broker and run: ternmq tier take-over'

/** Error texts for a refused claim. Each follows the bucket's URL in the message. */
export const CLAIM_REFUSALS = {
  empty: 'has no manifest, but this store has its old messages in a bucket. Set tieredStoreUrl as before',
  foreign:
    'belongs to another store with this broker name. Use another prefix. To replace that store, stop this broker and run ternmq tier restore with an empty folder',
  replaced: 'was taken over by another store, which has replaced this one',
  copied: `belongs to the store of which this one is a copy. If the original is gone, ${TAKE_OVER_ADVICE}`,
  superseded: `was claimed by a later master of this group. If that one is gone, ${TAKE_OVER_ADVICE}`,
  behind: `has messages that this store lacks. To get them, run ternmq tier restore with an empty folder. To give them up, ${TAKE_OVER_ADVICE}`,
} as const

/**
 * Decides whether a broker may become the owner (src/tiering/README.md#owners).
 * @returns the log offset up to which the content of the bucket stays valid
 */
export function evaluateClaim(
  published: LoadedManifest | undefined,
  claimant: BucketClaimant,
): Refusal | number {
  if (!published) return claimant.remoteEnd > 0 ? 'empty' : 0
  const { formerIds, storeId } = published.manifest
  const { claim, isCopy, isElected, remoteEnd, wasSlave } = claimant
  if (storeId !== claim.storeId && !formerIds.includes(claim.storeId)) return 'foreign'
  const sharedEnd = sharedEndOf(published, claimant)
  if (claim.grant === storeId) return sharedEnd ?? remoteEnd
  if (storeId !== claim.storeId) return 'replaced'
  if (isCopy) return 'copied'
  if (sharedEnd === undefined) return 'superseded'
  // After a failover, the log need only reach the uploaded segments: a failover may lose the archived log's end.
  const neededEnd = Math.max(
    highestLogEndOf(published.history),
    wasSlave || isElected ? 0 : archiveEndOf(published),
  )
  return neededEnd > sharedEnd ? 'behind' : sharedEnd
}

/** Returns the offset up to which the claimant's log equals the last owner's. Undefined if that is unproven. */
function sharedEndOf(
  { manifest }: LoadedManifest,
  { claim, hasTail, wasSlave }: BucketClaimant,
): number | undefined {
  const known = claim.owners.find(({ id }) => id === manifest.owner)
  if (known) return known.until ?? Number.POSITIVE_INFINITY
  // An unknown owner is accepted after a restore or a slave's promotion: both can miss the master's last start.
  const continues = claim.grant === manifest.storeId ? hasTail : wasSlave && hasTail !== false
  return continues ? claim.owners[0]?.until : undefined
}

/** Returns the end offset of the archived log; 0 if there is no snapshot, or it is outdated. */
export function archiveEndOf({ manifest: { snapshot } }: LoadedManifest): number {
  return snapshot && !snapshot.isOutdated ? snapshot.log.end : 0
}
