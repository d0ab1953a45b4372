import { MqError } from '../../../../base/errors.ts'
import { highestOf } from '../../../../base/lists.ts'
import type { AppendOutcome } from '../../../../broker/send/message-sender.ts'
import type { TransactionState } from '../../model/transaction-state.ts'
import type { GatewayParts, LeaderParts } from '../kafka-parts.ts'
import { minInsyncOf } from '../min-insync.ts'

/** How long a transaction call waits for replicas. These calls have no timeout field, and clients retry them. */
const WAIT_MS_MAX = 3000

/**
 * Which replicas a transaction call waits for, besides those of any message (see `CopyPromises`):
 * - `setup`: the promised slaves, if they are connected. Losing this record harms no transaction.
 * - `content`: the promised slaves. One that lacks offsets, a branch or an abort would commit another transaction.
 * - `commit`: as `setup`, and `min.insync.replicas`. The decision is stored in any case, so that it cannot time out.
 */
export type CallKind = 'setup' | 'content' | 'commit'

/** The highest `min.insync.replicas` in the open or last transaction. Offsets use the broker's default. */
export function minCopiesOf(
  parts: LeaderParts,
  { groups, minCopies = 1, offsets, queues, status }: TransactionState,
): number {
  if (status !== 'open') return minCopies
  const ofGroups = groups.length + offsets.length > 0 ? parts.settings.kafkaMinInsyncReplicas : 1
  return highestOf(
    queues.map(({ topic }) => minInsyncOf(parts, topic)),
    ofGroups,
  )
}

/** Whether a producer is blocked only by missing slaves that its epoch requires, but the settings no longer do. */
export function awaitsOnlyPromisedSlaves(parts: GatewayParts, state: TransactionState): boolean {
  const { confirmations } = parts.broker
  const { promises } = parts.state.producerTransactions
  if (confirmations.reaches(promises.quorumOf(state))) return false
  return confirmations.copiesFor(minCopiesOf(parts, state)) <= confirmations.connectedCount
}

/**
 * Waits until enough replicas have what a call has stored.
 * @param before the id's state before the call
 * @throws MqError replicaTimeout
 */
export async function whenCopied(
  parts: GatewayParts,
  isWanted: () => boolean,
  { before, id, kind }: { id: string; before: TransactionState | undefined; kind: CallKind },
): Promise<void> {
  const { confirmations, host, store } = parts.broker
  const { all, promises } = parts.state.producerTransactions
  const state = all.get(id)
  if (!state) return
  const promised =
    promises.quorumOf(state) ?? (kind === 'setup' && before ? promises.quorumOf(before) : undefined)
  const isContent =
    kind === 'content' || state.participants.some((each) => !before?.participants.includes(each))
  const quorum = isContent || confirmations.reaches(promised) ? promised : undefined
  const copies = confirmations.copiesFor(kind === 'commit' ? minCopiesOf(parts, state) : 1)
  if (copies === 1 && !quorum) return
  const [end, dueMs] = [store.confirmedEnd, host.clock.monoMs() + WAIT_MS_MAX]
  const outcome = await new Promise<AppendOutcome>((ended) =>
    confirmations.wait({
      end,
      copies,
      quorum,
      needsSync: false,
      dueMs,
      isWanted,
      ended,
    }),
  )
  if (outcome !== 'stored') throw new MqError(outcome, 'too few replicas have the state of the transaction')
}
