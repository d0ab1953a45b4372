import { MqError } from '../../../../base/errors.ts'
import { jsonCall } from '../../../../protocol/catalogue/calls.ts'
import { CallCode } from '../../model/call-code.ts'
import {
  type OffsetOrder,
  type PendingOffset,
  readOffset,
  readOrder,
  type TransactionState,
} from '../../model/transaction-state.ts'
import { ErrorCode } from '../codec/error-code.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { Refusal } from '../refusal.ts'
import { additionsOf, type Owned } from './branches/branch-calls.ts'
import type { ProducerRequest, TransactionCoordinator } from './coordinator.ts'

/** Maximum consumer groups per transactional id for which the sequence of the last offset request is remembered. */
const ORDERS_MAX = 8

/** A TxnOffsetCommit that its consumer group's coordinator has checked, and forwards to the transaction's. */
interface ForwardedOffsets extends ProducerRequest {
  readonly clientId: string
  readonly group: string
  readonly offsets: readonly Owned<PendingOffset>[]
  /** The sequence that orders forwarded offset requests. Undefined in a Kafka cluster of one broker group. */
  readonly order: OffsetOrder | undefined
}

export const FORWARD_OFFSETS = jsonCall<ForwardedOffsets, object>(
  CallCode.OFFSETS,
  (fields) => ({
    transactionalId: fields.text('transactionalId'),
    producerId: fields.number('producerId'),
    producerEpoch: fields.integer('producerEpoch'),
    clientId: fields.text('clientId'),
    group: fields.text('group'),
    offsets: fields.objects('offsets', (each) => ({ ...readOffset(each), owner: each.text('owner') })),
    order: readOrder(fields.object('order')),
  }),
  () => ({}),
)

/** Handles offsets that group coordinators forward. @returns a function that removes the handler */
export function serveForwardedOffsets(
  { state }: GatewayParts,
  coordinator: TransactionCoordinator,
): () => void {
  const handle = async (passed: ForwardedOffsets): Promise<object> => {
    await coordinator.runExclusively(
      passed.transactionalId,
      { isWanted: () => true, kind: 'content' },
      (known) => addOffsets(coordinator, known, passed),
    )
    return {}
  }
  // Respond only after the Raft commit, so that a deposed leader cannot fence a producer based on stale state.
  return state.peers.serve(FORWARD_OFFSETS, handle)
}

/**
 * Adds offsets to a transaction. @param checkMember called in the turn in which local offsets become pending
 * @throws Refusal, MqError
 */
export function addOffsets(
  coordinator: TransactionCoordinator,
  known: TransactionState | undefined,
  passed: ForwardedOffsets,
  checkMember?: () => void,
): Promise<void> {
  const { group, offsets, order } = passed
  const state = coordinator.requireCurrentProducer(known, passed, passed)
  if (!state.groups.includes(group))
    throw new Refusal(ErrorCode.INVALID_TXN_STATE, 'the group was not added to an open transaction')
  checkMember?.()
  coordinator.checkPromisedSlaves(state)
  return coordinator.add(
    order ? { ...state, orders: ordersAfter(state, order) } : state,
    additionsOf([], offsets),
    passed,
  )
}

/**
 * Records a request's order, and refuses one that arrives after its retry: its offsets are stale.
 * @throws MqError notLeader
 */
function ordersAfter({ orders = [] }: TransactionState, order: OffsetOrder): OffsetOrder[] {
  const last = orders.find(({ group }) => group === order.group)
  if (last && (order.term - last.term || order.count - last.count) <= 0)
    throw new MqError('notLeader', `later offsets of group ${order.group} have overtaken these`)
  return [...orders.filter((each) => each !== last), order].slice(-ORDERS_MAX)
}
