import { MqError } from '../../../../../base/errors.ts'
import type { Broker } from '../../../../../broker/broker.ts'
import type { AppendOutcome } from '../../../../../broker/send/message-sender.ts'
import type { SlaveQuorum } from '../../../../../broker/topics/replication/confirmations.ts'

const WAIT_MS_MAX = 4000

/** How long a durability wait includes connected slaves whose copy no setting requires. */
const SLAVES_MS_MAX = 1000

/**
 * Waits until no power loss or failover can undo what the log has confirmed, whatever the flush mode is. Only then may
 * another broker group rely on a record.
 * @param minCopies for a master, like `min.insync.replicas`
 * @throws MqError flushTimeout, replicaTimeout
 */
export async function whenDurable(broker: Broker, minCopies = 1): Promise<void> {
  const kept = broker.store.copyRule?.whenKept?.()
  const outcome = await (kept ? awaitWithTimeout(broker, kept) : syncedAndCopied(broker, minCopies))
  if (outcome !== 'stored') throw new MqError(outcome, 'the state of a Kafka transaction is not durable yet')
}

/** Whether producers get their ack before a disk sync, and `minCopies` requires no extra replicas. */
export function acksBeforeSync({ confirmations, store }: Broker, minCopies = 1): boolean {
  const isUnsynced = store.copyRule?.isLazy ?? store.settings.flushDiskType === 'ASYNC_FLUSH'
  return isUnsynced && confirmations.copiesFor(minCopies) === confirmations.usualCopies
}

async function awaitWithTimeout({ scope }: Broker, kept: Promise<void>): Promise<AppendOutcome> {
  let outcome: AppendOutcome = 'flushTimeout'
  await scope.sleep(
    WAIT_MS_MAX,
    kept.then(() => {
      outcome = 'stored'
    }),
  )
  return outcome
}

async function syncedAndCopied(
  { confirmations, host, store }: Broker,
  minCopies: number,
): Promise<AppendOutcome> {
  const [end, nowMs] = [store.confirmedEnd, host.clock.monoMs()]
  const wait = (msMax: number, copies: number, quorum?: SlaveQuorum): Promise<AppendOutcome> =>
    new Promise((ended) =>
      confirmations.wait({
        end,
        copies,
        quorum,
        needsSync: true,
        dueMs: nowMs + msMax,
        isWanted: () => true,
        ended,
      }),
    )
  const [outcome] = await Promise.all([
    wait(WAIT_MS_MAX, confirmations.copiesFor(minCopies)),
    ...confirmations.caughtUpIds.map((id) => wait(SLAVES_MS_MAX, 1, { replicaIds: [id], missingMax: 0 })),
  ])
  return outcome
}
