import type { Confirmations, SlaveQuorum } from '../../../broker/topics/replication/confirmations.ts'
import type { TransactionState } from './transaction-state.ts'

interface Parts {
  readonly confirmations: Confirmations
  readonly settings: { readonly isRaftMember?: boolean }
}

/**
 * A promoted slave cannot see what its master has acknowledged. So the state of a producer promises which slaves have each
 * acknowledged record. A slave that is away would not learn of a weaker promise, so it holds for the producer's epoch.
 */
export class CopyPromises {
  /** Promises on their way to the table, by transactional id. A slave may have their records already. */
  readonly pending = new Map<string, SlaveQuorum | undefined>()
  readonly #parts: Parts

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** The slaves that must have the next record of a producer. */
  quorumOf({ id, promise }: TransactionState): SlaveQuorum | undefined {
    return this.#parts.settings.isRaftMember ? undefined : (this.pending.get(id) ?? promise)
  }

  /** The promise for the next record of a state: what the settings guarantee, unless that is less than before. */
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

  /** Whether `next` differs from the promise of a state. */
  isOutdated(state: TransactionState): boolean {
    const [known, next] = [state.promise, this.next(state)]
    return known?.missingMax !== next?.missingMax || known?.replicaIds.join() !== next?.replicaIds.join()
  }
}

/** Whether one of these slaves has each acknowledged record of a producer. */
export function isCoveredBy(slaves: readonly string[], { promise }: TransactionState): boolean {
  return (
    promise !== undefined &&
    promise.replicaIds.filter((id) => slaves.includes(id)).length > promise.missingMax
  )
}

/** Undefined if no slave could rely on it. */
function promiseOf(replicaIds: readonly string[], missingMax: number): SlaveQuorum | undefined {
  return replicaIds.length > missingMax ? { replicaIds, missingMax } : undefined
}
