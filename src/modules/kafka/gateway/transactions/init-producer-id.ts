import { MqError } from '../../../../base/errors.ts'
import { EPOCH_MAX, NOTHING_OPEN, type TransactionState } from '../../model/transaction-state.ts'
import { type AnyHandler, defineHandler } from '../call.ts'
import { defineApi } from '../codec/api.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { int16, int32, int64, nullable, since, string, struct, withDefault } from '../codec/schema.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { errorFieldsOf, Refusal } from '../refusal.ts'
import { type Coordinator, fenced, fencedByVersion, isSame, type ProducerRequest } from './coordinator.ts'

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

interface Init extends ProducerRequest {
  readonly transactionTimeoutMs: number
}

export function initProducerId(parts: GatewayParts, coordinator: Coordinator): AnyHandler {
  const { cluster } = parts
  return defineHandler({
    api: InitProducerId,
    // an idempotent producer asks any broker, and does not look for another one
    role: 'any',
    permissions: 'perItem',
    audit: 'none',
    handle: (request, call) => {
      const { transactionalId } = request
      const ids = parts.state.producerIds
      if (transactionalId === null)
        return {
          producerId: cluster.isLeader ? ids.take(parts.state.peers) : ids.takeUnnoted(),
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
 * Fences all earlier producers of the id. A producer that names its present epoch wants to recover from an error
 * (KIP-360), and must not fence its successor.
 */
async function nextEpoch(
  parts: GatewayParts,
  coordinator: Coordinator,
  known: TransactionState | undefined,
  init: Init,
): Promise<TransactionState> {
  checkInit(init, parts.settings.kafkaTransactionTimeoutMsMax)
  const { peers, producerIds, producerTransactions } = parts.state
  const { producerEpoch, producerId, transactionalId: id, transactionTimeoutMs: timeoutMs } = init
  // no producer has the id 0. @platformatic/kafka sends it for none, and two of its producers must not share an epoch
  const heir = producerId <= 0 ? undefined : { producerId, epoch: producerEpoch }
  if (known) {
    const isHeir = isSame(known.heir, init)
    if (heir && !isHeir && !isSame(known, init) && !coordinator.isRetired(known, init)) throw fenced()
    const isOld = producerIds.isOld(known)
    const { participants } = coordinator
    // first, so that repeated requests use up no epochs while a group is down
    const last = await participants.completeFence(known)
    // stored again, because the first record may not be confirmed
    if (isHeir && !isOld && known.epoch < EPOCH_MAX) return producerTransactions.change(last)
    const state = await participants.completeFence(
      await producerTransactions.fence({ ...last, timeoutMs }, heir),
    )
    if (!isOld && state.epoch < EPOCH_MAX) return state
  }
  const begin = (): Promise<TransactionState> => {
    const newId = producerIds.take(peers, known?.producerId)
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

/** @throws Refusal */
function checkInit(init: Init, timeoutMsMax: number): void {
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
