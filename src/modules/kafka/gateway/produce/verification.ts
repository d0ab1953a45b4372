import type { SlaveQuorum } from '../../../../broker/topics/replication/confirmations.ts'
import type { TransactionState } from '../../model/transaction-state.ts'
import type { KafkaCaller } from '../call.ts'
import { isStreams } from '../client-kinds.ts'
import { ErrorCode } from '../codec/error-code.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { Refusal } from '../refusal.ts'
import { mayUseTransactionalId } from '../transactions/coordinator.ts'
import { awaitsOnlyPromisedSlaves } from '../transactions/transaction-copies.ts'
import type { AdmittedBatch } from './sent-batch.ts'

/**
 * Checks that a batch belongs to an open transaction that includes its partition. Nothing would end any other
 * transaction, which would block the partition forever. Append the batch before anything else runs.
 * @returns the slaves that must have its records
 * @throws Refusal
 */
export function verifyTransactional(
  parts: GatewayParts,
  { header, queueId, sent, topic }: AdmittedBatch,
): SlaveQuorum | undefined {
  const { peers, producerTransactions, slots } = parts.state
  const { epoch, producerId } = header
  const { call: caller, request } = sent.owner
  const id = request.transactionalId
  if (id === null || !mayUseTransactionalId(parts, caller, { id, anyOf: ['Pub'] }))
    throw new Refusal(
      ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
      'no permission for the transactional id',
    )
  const state = producerTransactions.all.get(id)
  if (state?.producerId !== producerId) {
    if (slots.ownerOf(id) !== peers.own) throw lostBranchRefusal(caller)
    throw new Refusal(
      ErrorCode.INVALID_PRODUCER_ID_MAPPING,
      'the transactional id has expired, or has another producer',
    )
  }
  if (mayHaveLostRecords(parts, state, epoch)) throw lostBranchRefusal(caller)
  // Check the epoch before the partition: Kafka Streams recovers only from the epoch error.
  if (producerTransactions.newestEpochOf(state) !== epoch)
    throw new Refusal(
      ErrorCode.INVALID_PRODUCER_EPOCH,
      'another producer has taken over the transactional id, or the transaction has timed out',
    )
  if (!producerTransactions.accepts(id, { topic: topic.name, queueId }))
    throw state.branch
      ? lostBranchRefusal(caller)
      : new Refusal(ErrorCode.INVALID_TXN_STATE, 'the partition was not added to an open transaction')
  if (!awaitsOnlyPromisedSlaves(parts, state)) return producerTransactions.promises.quorumOf(state)
  producerTransactions.revoke(state)
  throw new Refusal(
    ErrorCode.INVALID_PRODUCER_EPOCH,
    'records no longer reach the same slaves: initialize again',
  )
}

function mayHaveLostRecords(
  { state: { producerIds } }: GatewayParts,
  state: TransactionState,
  epoch: number,
): boolean {
  if (state.branch && epoch > state.epoch) return true
  return (
    producerIds.predatesRetirement(state) &&
    producerIds.isRetired({ ...state, epoch }) &&
    (epoch > state.epoch || producerIds.isRetired(state))
  )
}

/** The refusal if this broker group lacks its part of a transaction, whether that was lost or never begun. */
function lostBranchRefusal(caller: KafkaCaller): Refusal {
  return new Refusal(
    isStreams(caller) ? ErrorCode.INVALID_PRODUCER_EPOCH : ErrorCode.INVALID_TXN_STATE,
    'the partition is in no open transaction, or the broker may have lost a part of the transaction: abort it',
  )
}
