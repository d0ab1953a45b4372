import { MqError } from '../../../../base/errors.ts'
import { EPOCH_MAX, NOTHING_OPEN, type TransactionState } from '../../model/transaction-state.ts'
import { type AnyHandler, defineHandler } from '../call.ts'
import { defineApi } from '../codec/api.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { int16, int32, int64, nullable, since, string, struct, withDefault } from '../codec/schema.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { errorFieldsOf, Refusal } from '../refusal.ts'
import {
  fencedByVersion,
  fencedProducerRefusal,
  isSameProducer,
  type ProducerRequest,
  type TransactionCoordinator,
} from './coordinator.ts'

const ID_LENGTH_MAX = 1000

export const InitProducerId = defineApi({
  key: 22,
  name: 'InitProducerId',
  versionMin: 0,
  versionMax: 5,
  flexibleSince: 2,
  request: struct({
    transactionalId: nullable(string),
    transactionTimeoutMs: int32,
    producerId: since(3, withDefault(int64, -1)),
    producerEpoch: since(3, withDefault(int16, -1)),
  }),
  response: struct({
    throttleTimeMs: int32,
    errorCode: int16,
    producerId: withDefault(int64, -1),
    producerEpoch: withDefault(int16, -1),
  }),
})

interface InitRequest extends ProducerRequest {
  readonly transactionTimeoutMs: number
}

export function initProducerId(parts: GatewayParts, coordinator: TransactionCoordinator): AnyHandler {
  const { cluster } = parts
  return defineHandler({
    api: InitProducerId,
    // Any broker serves this call, because an idempotent producer asks any broker and does not look for another.
    role: 'any',
    permissions: 'perItem',
    audit: 'none',
    handle: (request, call) => {
      const { transactionalId } = request
      const ids = parts.state.producerIds
      if (transactionalId === null)
        return {
          producerId: cluster.isLeader ? ids.nextProducerId(parts.state.peers) : ids.nextUnreservedId(),
          producerEpoch: 0,
        }
      if (!cluster.isLeader) return { errorCode: ErrorCode.NOT_COORDINATOR }
      const init = { ...request, transactionalId }
      return coordinator
        .withId(transactionalId, call, (state) => nextEpoch(parts, coordinator, state, init))
        .then(
          ({ epoch, producerId }) => ({ producerId, producerEpoch: epoch }),
          (error) => {
            if (!(error instanceof MqError)) throw error
            return { errorCode: errorFieldsOf(error, 'coordinator').errorCode }
          },
        )
    },
    refuse: (_, { errorCode }, caller) => ({ errorCode: fencedByVersion(errorCode, caller, 4) }),
  })
}

/**
 * Bumps the epoch, which fences the id's earlier producers. A producer that names its current epoch is recovering from
 * an error (KIP-360), and must not fence its successor.
 */
async function nextEpoch(
  parts: GatewayParts,
  coordinator: TransactionCoordinator,
  known: TransactionState | undefined,
  init: InitRequest,
): Promise<TransactionState> {
  checkInit(init, parts.settings.kafkaTransactionTimeoutMsMax)
  const { peers, producerIds, producerTransactions } = parts.state
  const { producerEpoch, producerId, transactionalId: id, transactionTimeoutMs: timeoutMs } = init
  // Treat producer id 0 as none: @platformatic/kafka sends 0 for that, and its producers must not share an epoch.
  const heir = producerId <= 0 ? undefined : { producerId, epoch: producerEpoch }
  if (known) {
    const isHeir = isSameProducer(known.heir, init)
    if (heir && !isHeir && !isSameProducer(known, init) && !coordinator.isRetired(known, init))
      throw fencedProducerRefusal()
    const isOld = producerIds.predatesRetirement(known)
    const { participants } = coordinator
    // Finish fencing the previous producer first, so that retries use up no epochs while a broker group is down.
    const last = await participants.completeFence(known)
    // For a retried request, store the same state again, because its first write may not be confirmed.
    if (isHeir && !isOld && known.epoch < EPOCH_MAX) return producerTransactions.change(last)
    const state = await participants.completeFence(
      await producerTransactions.fence({ ...last, timeoutMs }, heir),
    )
    if (!isOld && state.epoch < EPOCH_MAX) return state
  }
  const begin = (): Promise<TransactionState> => {
    const newId = producerIds.nextProducerId(peers, known?.producerId)
    const first = { id, producerId: newId, epoch: 0, heir, timeoutMs, beganMs: 0 }
    return producerTransactions.change({
      ...first,
      ...NOTHING_OPEN,
      status: 'empty',
      ...(known?.commits && { commits: known.commits }),
    })
  }
  return known ? begin() : coordinator.limit.withRoom(begin)
}

/** Validates an InitProducerId request. @throws Refusal */
function checkInit(init: InitRequest, timeoutMsMax: number): void {
  const { producerEpoch, producerId, transactionalId, transactionTimeoutMs } = init
  if (transactionalId === '' || transactionalId.length > ID_LENGTH_MAX)
    throw new Refusal(
      ErrorCode.INVALID_REQUEST,
      `a transactional.id must have 1 to ${ID_LENGTH_MAX} characters`,
    )
  if (producerId < 0 !== producerEpoch < 0 || !Number.isSafeInteger(producerId))
    throw new Refusal(ErrorCode.INVALID_REQUEST, 'the producer id or its epoch is not valid')
  if (transactionTimeoutMs <= 0 || transactionTimeoutMs > timeoutMsMax)
    throw new Refusal(
      ErrorCode.INVALID_TRANSACTION_TIMEOUT,
      `transaction.timeout.ms is ${transactionTimeoutMs}, but must be from 1 to ${timeoutMsMax} (kafkaTransactionTimeoutMsMax)`,
    )
}
