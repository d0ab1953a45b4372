import { groupAccess } from '../../../auth/accesses.ts'
import type { Action } from '../../../auth/policy.ts'
import { MqError, messageOf } from '../../../base/errors.ts'
import { setNewest } from '../../../base/newest.ts'
import type { KafkaCaller } from '../call.ts'
import { isStreams } from '../client-kinds.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { int16, int64, string } from '../codec/schema.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { storedGroupOf } from '../names.ts'
import { Refusal } from '../refusal.ts'
import { EPOCH_MAX, type ProducerEpoch, type TransactionState } from '../state/transaction-state.ts'
import { IdLimit } from './id-limit.ts'
import { type CallKind, isOverpromised, whenCopied } from './transaction-copies.ts'

/** Producers whose last connections are remembered. */
const REMEMBERED_MAX = 20_000

/** The fields with which most requests of a transaction begin. */
export const producerFields = { transactionalId: string, producerId: int64, producerEpoch: int16 }

export interface ProducerRequest {
  readonly transactionalId: string
  readonly producerId: number
  readonly producerEpoch: number
}

/** Versions of a call before `since` have no code of their own for a fenced producer. */
export function fencedByVersion(errorCode: number, { version }: KafkaCaller, since: number): number {
  return errorCode === ErrorCode.PRODUCER_FENCED && version < since
    ? ErrorCode.INVALID_PRODUCER_EPOCH
    : errorCode
}

export function fenced(): Refusal {
  return new Refusal(
    ErrorCode.PRODUCER_FENCED,
    'another producer has taken over the transactional id, or the transaction has timed out',
  )
}

export function isSame(
  one: ProducerEpoch | undefined,
  { producerEpoch, producerId }: ProducerRequest,
): boolean {
  return one?.producerId === producerId && one.epoch === producerEpoch
}

/** Returns the state with an open transaction: its present one, or one that begins now. */
export function opened(state: TransactionState, nowMs: number): TransactionState {
  return state.status === 'open' ? state : { ...state, status: 'open', beganMs: nowMs }
}

/** Whether the user has a permission for a transactional id. RocketMQ's policies have no such resource, so it counts as a group. */
export function mayUseId(
  { access }: GatewayParts,
  caller: KafkaCaller,
  {
    anyOf,
    id,
    isQuiet,
  }: { readonly id: string; readonly anyOf: readonly Action[]; readonly isQuiet?: boolean },
): boolean {
  return !access.authority || caller.mayDo(groupAccess(storedGroupOf(id) ?? id, anyOf), isQuiet)
}

/** What all calls of transactional producers have in common. */
export class Coordinator {
  readonly limit: IdLimit
  readonly #parts: GatewayParts
  /** The newest connection over which a producer has sent a kind of request. The oldest entry comes first. */
  readonly #connections = new Map<string, number>()

  constructor(parts: GatewayParts) {
    this.#parts = parts
    this.limit = new IdLimit(parts)
  }

  /**
   * Runs `work` after all earlier requests for the id. So no client gets CONCURRENT_TRANSACTIONS.
   * @throws Refusal, MqError
   */
  async withId<Result>(
    id: string,
    caller: KafkaCaller,
    work: (state: TransactionState | undefined) => Promise<Result>,
    kind: CallKind = 'setup',
  ): Promise<Result> {
    const { log } = this.#parts
    if (!mayUseId(this.#parts, caller, { id, anyOf: ['Pub'] }))
      throw new Refusal(ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED, 'no permission')
    try {
      let before: TransactionState | undefined
      const result = await this.#parts.state.producerTransactions.exclusive(id, (state) => {
        if (caller.connection.isClosed) throw new MqError('closed', 'the client has given up')
        this.limit.used(id, caller.connection)
        before = state
        return work(state)
      })
      await whenCopied(this.#parts, caller, { id, before, kind })
      return result
    } catch (error) {
      // the responses of these calls have no text
      const fields = {
        transactionalId: id.slice(0, 200),
        peer: caller.connection.address,
        reason: messageOf(error),
      }
      if (!caller.connection.isClosed) log.warn(fields, 'refused a request of a Kafka transaction')
      throw error
    }
  }

  /** Like `withId`, if the request comes from the present producer of the id. */
  withProducer<Result>(
    request: ProducerRequest,
    caller: KafkaCaller,
    work: (state: TransactionState) => Promise<Result>,
    kind: CallKind = 'setup',
  ): Promise<Result> {
    return this.withId(
      request.transactionalId,
      caller,
      (state) => work(this.present(state, request, caller)),
      kind,
    )
  }

  /** @throws Refusal if a call of the kind `content` would wait for replicas that the settings no longer require */
  checkPromise(state: TransactionState): void {
    if (!isOverpromised(this.#parts, state)) return
    this.#parts.state.producerTransactions.revoke(state)
    throw fenced()
  }

  /** @throws Refusal unless the request comes from the present producer of the id */
  present(
    state: TransactionState | undefined,
    request: ProducerRequest,
    caller: KafkaCaller,
  ): TransactionState {
    // clients abort then, and ask for a new id
    if (state && this.isRetired(state, request))
      throw new Refusal(
        isStreams(caller) ? ErrorCode.PRODUCER_FENCED : ErrorCode.UNKNOWN_PRODUCER_ID,
        'the broker may have lost a part of the transaction',
      )
    if (state?.producerId !== request.producerId)
      throw new Refusal(
        ErrorCode.INVALID_PRODUCER_ID_MAPPING,
        'the transactional id has expired, or has another producer',
      )
    if (state.epoch !== request.producerEpoch || state.epoch === EPOCH_MAX) throw fenced()
    return state
  }

  /** Whether this was the producer of the id before the broker may have lost data. Its last epochs can be lost too. */
  isRetired(state: TransactionState, request: ProducerRequest): boolean {
    const { producerIds } = this.#parts.state
    if (!producerIds.isOld(state.producerId)) return false
    const newer = request.producerId - state.producerId || request.producerEpoch - state.epoch
    if (!producerIds.isRetired(state)) return newer > 0
    // a spared producer whose transaction has timed out has lost nothing, although the next epoch is retired
    const { heir } = state
    return newer >= 0 || (heir !== undefined && isSame(heir, request) && producerIds.isRetired(heir))
  }

  /**
   * Requests do not name their transaction. One that the client has given up and repeated over a new connection
   * can still arrive, and would then end or change the next transaction. A client that does use the older
   * connection repeats its request when that is closed.
   * @throws MqError closed
   */
  refuseOvertaken(
    kind: string,
    { producerEpoch, producerId }: ProducerRequest,
    { connection }: KafkaCaller,
  ): void {
    const key = `${kind} ${producerId} ${producerEpoch}`
    const connections = this.#connections
    if (connection.id < (connections.get(key) ?? 0)) {
      connection.destroy()
      throw new MqError('closed', 'the client has sent a later request over another connection')
    }
    setNewest(connections, key, connection.id, REMEMBERED_MAX)
  }
}
