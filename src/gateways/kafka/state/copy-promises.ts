import type { Confirmations } from '../../../broker/replication/confirmations.ts'
import type { CopyPromise, TransactionState } from './transaction-state.ts'

interface Parts {
  readonly confirmations: Confirmations
  readonly settings: { readonly isRaftMember?: boolean }
  readonly store: { readonly copyRule: { readonly hasHadSlave?: boolean } | undefined }
}

/**
 * A promoted slave cannot see what its master has acknowledged. So the state of a producer promises how many copies each
 * acknowledged record has. A slave that is away would not learn of a weaker promise, so it holds for the producer's epoch.
 */
export class CopyPromises {
  readonly #parts: Parts
  #isPromoted = false

  constructor(parts: Parts) {
    this.#parts = parts
  }

  promoted(): void {
    this.#isPromoted = true
  }

  /** The copies that keep the promise of a state. A replica that has joined since must not replace one that it counts. */
  copiesOf({ promise }: Pick<TransactionState, 'promise'>): number {
    const { confirmations, settings } = this.#parts
    if (!promise || settings.isRaftMember) return 1
    return promise.copies + Math.max(confirmations.replicaCount - promise.replicas, 0)
  }

  /** Whether no slave can rely on the promise of a state, because this broker was the only one. */
  isReleased({ promise }: Pick<TransactionState, 'promise'>): boolean {
    const { confirmations, store } = this.#parts
    return (
      this.#isPromoted &&
      promise?.replicas === 2 &&
      confirmations.replicaCount <= 2 &&
      !store.copyRule?.hasHadSlave
    )
  }

  /** The promise for the next record of a state. */
  next(state: Pick<TransactionState, 'minCopies' | 'promise'>): CopyPromise | undefined {
    const { confirmations, settings } = this.#parts
    if (settings.isRaftMember) return undefined
    const copies = confirmations.copiesFor(state.minCopies ?? 1)
    if (copies <= this.copiesOf(state) && !this.isReleased(state)) return state.promise
    return copies > 1 ? { copies, replicas: Math.max(confirmations.replicaCount, copies) } : undefined
  }
}

/** Whether one of this many slaves has each acknowledged record of a producer. */
export function isCoveredBy(slaveCount: number, { promise }: TransactionState): boolean {
  return promise !== undefined && slaveCount > promise.replicas - promise.copies
}
