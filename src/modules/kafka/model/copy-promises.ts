import type { Confirmations, SlaveQuorum } from '../../../broker/topics/replication/confirmations.ts'
import type { TransactionState } from './transaction-state.ts'

interface CopyPromisesParts {
  readonly confirmations: Confirmations
  readonly settings: { readonly isRaftMember?: boolean }
}

/**
 * Tracks which slaves must have each acknowledged record of a transactional producer (its "promise"), so that a
 * promoted slave knows whether it has them all. A promise is never weakened within a producer epoch, because an absent
 * slave would not learn of that.
 */
export class CopyPromises {
  /** The slave quorums that are being written, by transactional id. They count already, as a slave may have them. */
  readonly pending = new Map<string, SlaveQuorum | undefined>()
  readonly #parts: CopyPromisesParts

  constructor(parts: CopyPromisesParts) {
    this.#parts = parts
  }

  /** The slaves that must have the next record of a producer. */
  quorumOf({ id, promise }: TransactionState): SlaveQuorum | undefined {
    return this.#parts.settings.isRaftMember ? undefined : (this.pending.get(id) ?? promise)
  }

  /** The slave quorum for a producer's next record: what the settings guarantee, but never weaker than before. */
  next({ minCopies = 1, promise }: Pick<TransactionState, 'minCopies' | 'promise'>): SlaveQuorum | undefined {
    const { confirmations, settings } = this.#parts
    if (settings.isRaftMember) return undefined
    const { caughtUpIds, ownId, replicaCount } = confirmations
    const kept =
      promise &&
      promiseOf(
        promise.replicaIds.filter((id) => id !== ownId),
        promise.missingMax,
      )
    const ids = [...new Set([...(kept?.replicaIds ?? []), ...caughtUpIds])]
    const copies = confirmations.copiesFor(minCopies)
    const missingMax = Math.max(replicaCount, ids.length + 1, copies) - copies
    return kept && missingMax > kept.missingMax ? kept : promiseOf(ids, missingMax)
  }

  /** Whether a producer's stored slave quorum differs from the one that its next record would get. */
  isOutdated(state: TransactionState): boolean {
    const [known, next] = [state.promise, this.next(state)]
    return known?.missingMax !== next?.missingMax || known?.replicaIds.join() !== next?.replicaIds.join()
  }
}

/** Whether each acknowledged record of a producer is on at least one of these slaves. */
export function isCoveredBy(slaves: readonly string[], { promise }: TransactionState): boolean {
  return (
    promise !== undefined &&
    promise.replicaIds.filter((id) => slaves.includes(id)).length > promise.missingMax
  )
}

/** Builds a slave quorum. Undefined if all its slaves may be missing, so that it guarantees nothing. */
function promiseOf(replicaIds: readonly string[], missingMax: number): SlaveQuorum | undefined {
  return replicaIds.length > missingMax ? { replicaIds, missingMax } : undefined
}
