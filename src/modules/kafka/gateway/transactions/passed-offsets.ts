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
import type { Coordinator, ProducerRequest } from './coordinator.ts'

/** Consumer groups whose last request a transactional id remembers. */
const ORDERS_MAX = 8

/** A TxnOffsetCommit whose permissions and partitions the coordinator of its consumer group has checked. */
interface PassedOffsets extends ProducerRequest {
  readonly clientId: string
  readonly group: string
  readonly offsets: readonly Owned<PendingOffset>[]
  /** Undefined at a lone broker. */
  readonly order: OffsetOrder | undefined
}

export const OFFSETS = jsonCall<PassedOffsets, object>(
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

/** @returns stops it */
export function servePassedOffsets({ state }: GatewayParts, coordinator: Coordinator): () => void {
  const handle = async (passed: PassedOffsets): Promise<object> => {
    await coordinator.inTurn(passed.transactionalId, { isWanted: () => true, kind: 'content' }, (known) =>
      addOffsets(coordinator, known, passed),
    )
    return {}
  }
  // a former leader must not fence a producer by its old state
  return state.peers.serve(OFFSETS, handle)
}

/**
 * @param checkMember called in the turn in which offsets become pending, if all are of this broker group
 * @throws Refusal, MqError
 */
export function addOffsets(
  coordinator: Coordinator,
  known: TransactionState | undefined,
  passed: PassedOffsets,
  checkMember?: () => void,
): Promise<void> {
  const { group, offsets, order } = passed
  const state = coordinator.present(known, passed, passed)
  if (!state.groups.includes(group))
    throw new Refusal(ErrorCode.INVALID_TXN_STATE, 'the group was not added to an open transaction')
  checkMember?.()
  coordinator.checkPromise(state)
  return coordinator.add(
    order ? { ...state, orders: ordersAfter(state, order) } : state,
    additionsOf([], offsets),
    passed,
  )
}

/**
 * A request that arrives after its repetition would give old offsets to the next transaction.
 * @throws MqError notLeader
 */
function ordersAfter({ orders = [] }: TransactionState, order: OffsetOrder): OffsetOrder[] {
  const last = orders.find(({ group }) => group === order.group)
  if (last && (order.term - last.term || order.count - last.count) <= 0)
    throw new MqError('notLeader', `later offsets of group ${order.group} have overtaken these`)
  return [...orders.filter((each) => each !== last), order].slice(-ORDERS_MAX)
}
