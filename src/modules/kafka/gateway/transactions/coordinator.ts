import { groupAccess } from '../../../../auth/accesses.ts'
import type { Action } from '../../../../auth/policy.ts'
import { MqError } from '../../../../base/errors.ts'
import { setNewest } from '../../../../base/newest.ts'
import { storedGroupOf } from '../../model/names.ts'
import {
  EPOCH_MAX,
  type ProducerEpoch,
  type TransactionState,
  withOffsets,
} from '../../model/transaction-state.ts'
import type { KafkaCaller } from '../call.ts'
import { isStreams } from '../client-kinds.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { int16, int64, string } from '../codec/schema.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { errorFieldsOf, Refusal } from '../refusal.ts'
import { type Addition, type Break, isBreak } from './branches/branch-calls.ts'
import { type Participants, participantsOf } from './branches/participants.ts'
import { noteStep } from './branches/steps.ts'
import { IdLimit } from './id-limit.ts'
import { type CallKind, isOverpromised, minCopiesOf, whenCopied } from './transaction-copies.ts'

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

type Client = Pick<KafkaCaller, 'clientId'>

/** Clients abort then, and ask for a new id. */
function retired(client: Client): Refusal {
  return new Refusal(
    isStreams(client) ? ErrorCode.PRODUCER_FENCED : ErrorCode.UNKNOWN_PRODUCER_ID,
    'the broker may have lost a part of the transaction',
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

/** @throws Refusal unless the user may produce with a transactional id */
export function requireId(parts: GatewayParts, caller: KafkaCaller, id: string): void {
  if (!mayUseId(parts, caller, { id, anyOf: ['Pub'] }))
    throw new Refusal(ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED, 'no permission')
}

/** What all calls of transactional producers have in common. */
export class Coordinator {
  readonly limit: IdLimit
  readonly participants: Participants
  readonly #parts: GatewayParts
  /** The newest connection over which a producer has sent a kind of request. The oldest entry comes first. */
  readonly #connections = new Map<string, number>()

  constructor(parts: GatewayParts) {
    this.#parts = parts
    this.participants = participantsOf(parts)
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
    requireId(this.#parts, caller, id)
    try {
      const isWanted = (): boolean => !caller.connection.isClosed
      return await this.inTurn(id, { isWanted, kind }, (state) => {
        this.limit.used(id, caller.connection)
        return work(state)
      })
    } catch (error) {
      const { errorCode, errorMessage } = errorFieldsOf(error, 'coordinator')
      // routine after a slot move or a leader change: the client looks for the coordinator again
      if (errorCode === ErrorCode.NOT_COORDINATOR) throw error
      // the responses of these calls have no text
      const fields = {
        transactionalId: id.slice(0, 200),
        peer: caller.connection.address,
        reason: errorMessage,
      }
      if (!caller.connection.isClosed) log.warn(fields, 'refused a request of a Kafka transaction')
      throw error
    }
  }

  /** Like `withId`, without a client. */
  async inTurn<Result>(
    id: string,
    { isWanted, kind }: { readonly isWanted: () => boolean; readonly kind: CallKind },
    work: (state: TransactionState | undefined) => Promise<Result>,
  ): Promise<Result> {
    let before: TransactionState | undefined
    const result = await this.participants.coordinate(id, (state) => {
      if (!isWanted()) throw new MqError('closed', 'the client has given up')
      before = state
      return work(state)
    })
    await whenCopied(this.#parts, isWanted, { id, before, kind })
    return result
  }

  /**
   * Stores an open transaction with more queues or offsets, here and in its branches.
   * @param additions by broker group
   * @throws Refusal, MqError
   */
  async add(
    state: TransactionState,
    additions: ReadonlyMap<string, Addition>,
    client: Client,
  ): Promise<void> {
    const { peers, producerTransactions: transactions } = this.#parts.state
    const own = additions.get(peers.own)
    const isLocal = additions.size === (own ? 1 : 0)
    if (!isLocal) this.checkPromise(state)
    const { failure, participants } = isLocal
      ? { ...state, failure: undefined }
      : await this.participants.extend(state, additions)
    if (isBreak(failure)) return this.abort(state, failure, client)
    const next = {
      ...state,
      participants,
      queues: [...state.queues, ...(own?.queues ?? [])],
      offsets: [...additions.values()].some(({ offsets }) => offsets.length > 0)
        ? withOffsets(state.offsets, own?.offsets ?? [], transactions.position)
        : state.offsets,
    }
    // also after a failure: the producer may abort, and that must not meet its last commit
    await transactions.change({ ...next, minCopies: minCopiesOf(this.#parts, next) })
    if (!isLocal) noteStep(this.#parts, state.id, 'recorded')
    if (failure) throw failure
  }

  /**
   * See `Participants.abort`.
   * @throws Refusal, MqError
   */
  async abort(state: TransactionState, cause: Break, client: Client): Promise<never> {
    await this.participants.abort(state, cause)
    throw cause === 'lost' ? retired(client) : fenced()
  }

  /** Like `withId`, if the request comes from the present producer of the id. */
  withProducer<Result>(
    request: ProducerRequest,
    caller: KafkaCaller,
    work: (state: TransactionState) => Promise<Result>,
  ): Promise<Result> {
    return this.withId(request.transactionalId, caller, (state) => work(this.present(state, request, caller)))
  }

  /** @throws Refusal if a call of the kind `content` would wait for replicas that the settings no longer require */
  checkPromise(state: TransactionState): void {
    if (!isOverpromised(this.#parts, state)) return
    this.#parts.state.producerTransactions.revoke(state)
    throw fenced()
  }

  /** @throws Refusal unless the request comes from the present producer of the id */
  present(state: TransactionState | undefined, request: ProducerRequest, client: Client): TransactionState {
    if (state && this.isRetired(state, request)) throw retired(client)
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
    if (!producerIds.isOld(state)) return false
    const newer = request.producerId - state.producerId || request.producerEpoch - state.epoch
    if (!producerIds.isRetired(state)) return newer > 0
    // a spared producer whose transaction has timed out has lost nothing, although the next epoch is retired
    const { heir } = state
    return (
      newer >= 0 ||
      (heir !== undefined && isSame(heir, request) && producerIds.isRetired({ ...heir, stamp: state.stamp }))
    )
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
