import type { Logger } from '../../../base/host.ts'
import { highestOf } from '../../../base/lists.ts'
import { isCoveredBy } from './copy-promises.ts'
import type { ProducerIds } from './producer-ids.ts'
import { stampOf, type TransactionState } from './transaction-state.ts'

interface RetirementParts {
  readonly addWork: (callback: () => void) => void
  readonly ids: ProducerIds
  readonly log: Logger
}

/**
 * Invalidates producer ids when the log may have lost its end. Otherwise a producer would continue a transaction that
 * has lost some of its messages, or even its beginning.
 * @param slaves see `LogEnd.coveredSlaves`
 */
export function retireProducers(
  { addWork, ids, log }: RetirementParts,
  all: ReadonlyMap<string, TransactionState>,
  slaves: readonly string[],
): void {
  const spared = [...all.values()].filter((state) => isCoveredBy(slaves, state) && !ids.isRetired(state))
  ids.retire(highestOf(Array.from(all.values(), stampOf), 0), spared)
  // Sync the tables now: new records reuse the log positions of lost ones, so a crash must not restore the old tables.
  addWork(() => ids.sync())
  if (spared.length > 0)
    log.info(
      { producers: spared.length },
      'Kafka transactions continue: this broker has all their acknowledged records',
    )
  if (spared.length > 0 && spared.length === all.size) return
  log.warn(
    { producers: all.size - spared.length },
    'the end of the log may be lost: open Kafka transactions are aborted, and their producers must initialize again',
  )
}
