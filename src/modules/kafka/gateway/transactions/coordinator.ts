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
import { type BranchFailure, isBranchFailure, type TransactionAddition } from './branches/branch-calls.ts'
import { type Participants, participantsOf } from './branches/participants.ts'
import { logTransactionStep } from './branches/steps.ts'
import { TransactionalIdLimit } from './id-limit.ts'
import { awaitsOnlyPromisedSlaves, type CallKind, minCopiesOf, whenCopied } from './transaction-copies.ts'

/** Maximum number of producers whose newest connection is remembered. */
const REMEMBERED_PRODUCERS_MAX = 20_000

/** The fields with which most transactional requests begin. */
export const producerFields = { transactionalId: string, producerId: int64, producerEpoch: int16 }

export interface ProducerRequest {
  readonly transactionalId: string
  readonly producerId: number
  readonly producerEpoch: number
}

/** Maps PRODUCER_FENCED to INVALID_PRODUCER_EPOCH for request versions before `since`, which lack that code. */
export function fencedByVersion(errorCode: number, { version }: KafkaCaller, since: number): number {
  return errorCode === ErrorCode.PRODUCER_FENCED && version < since
    ? ErrorCode.INVALID_PRODUCER_EPOCH
    : errorCode
}

export function fencedProducerRefusal(): Refusal {
  return new Refusal(
    ErrorCode.PRODUCER_FENCED,
    'another producer has taken over the transactional id, or the transaction has timed out',
  )
}

type Client = Pick<KafkaCaller, 'clientId'>

/** The refusal for a producer whose transaction may have lost data. Clients then abort, and ask for a new id. */
function retiredProducerRefusal(client: Client): Refusal {
  return new Refusal(
    isStreams(client) ? ErrorCode.PRODUCER_FENCED : ErrorCode.UNKNOWN_PRODUCER_ID,
    'the broker may have lost a part of the transaction',
  )
}

export function isSameProducer(
  one: ProducerEpoch | undefined,
  { producerEpoch, producerId }: ProducerRequest,
): boolean {
  return one?.producerId === producerId && one.epoch === producerEpoch
}

/** Returns the state with an open transaction: the current one, or one that begins now. */
export function withOpenTransaction(state: TransactionState, nowMs: number): TransactionState {
  return state.status === 'open' ? state : { ...state, status: 'open', beganMs: nowMs }
}

/**
 * Whether the user has a permission for a transactional id. RocketMQ's policies have no such resource type, so the id
 * counts as a group.
 */
export function mayUseTransactionalId(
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
  if (!mayUseTransactionalId(parts, caller, { id, anyOf: ['Pub'] }))
    throw new Refusal(ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED, 'no permission')
}

/** The transaction coordinator: the checks and locking that all calls of transactional producers share. */
export class TransactionCoordinator {
  readonly limit: TransactionalIdLimit
  readonly participants: Participants
  readonly #parts: GatewayParts
  /** The newest connection id per producer and request kind, oldest entry first. */
  readonly #connections = new Map<string, number>()

  constructor(parts: GatewayParts) {
    this.#parts = parts
    this.participants = participantsOf(parts)
    this.limit = new TransactionalIdLimit(parts)
  }

  /**
   * Runs `work` after all earlier requests for the id, so no client gets CONCURRENT_TRANSACTIONS.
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
      return await this.runExclusively(id, { isWanted, kind }, (state) => {
        this.limit.markUsed(id, caller.connection)
        return work(state)
      })
    } catch (error) {
      const { errorCode, errorMessage } = errorFieldsOf(error, 'coordinator')
      // Do not log this: it is routine after a slot move or leader change, and the client finds the coordinator.
      if (errorCode === ErrorCode.NOT_COORDINATOR) throw error
      // Log the reason, because the responses of these calls have no error text.
      const fields = {
        transactionalId: id.slice(0, 200),
        peer: caller.connection.address,
        reason: errorMessage,
      }
      if (!caller.connection.isClosed) log.warn(fields, 'refused a request of a Kafka transaction')
      throw error
    }
  }

  /** Runs `work` after all earlier requests for a transactional id, without a permission check. */
  async runExclusively<Result>(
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
    additions: ReadonlyMap<string, TransactionAddition>,
    client: Client,
  ): Promise<void> {
    const { peers, producerTransactions: transactions } = this.#parts.state
    const own = additions.get(peers.own)
    const isLocal = additions.size === (own ? 1 : 0)
    if (!isLocal) this.checkPromisedSlaves(state)
    const { failure, participants } = isLocal
      ? { ...state, failure: undefined }
      : await this.participants.extend(state, additions)
    if (isBranchFailure(failure)) return this.abort(state, failure, client)
    const next = {
      ...state,
      participants,
      queues: [...state.queues, ...(own?.queues ?? [])],
      offsets: [...additions.values()].some(({ offsets }) => offsets.length > 0)
        ? withOffsets(state.offsets, own?.offsets ?? [], transactions.position)
        : state.offsets,
    }
    // Store the transaction as open even after a failure, or the producer's abort would hit its previous commit.
    await transactions.change({ ...next, minCopies: minCopiesOf(this.#parts, next) })
    if (!isLocal) logTransactionStep(this.#parts, state.id, 'recorded')
    if (failure) throw failure
  }

  /**
   * Aborts a transaction whose branch failed, and throws the error for its producer.
   * @throws Refusal, MqError
   */
  async abort(state: TransactionState, cause: BranchFailure, client: Client): Promise<never> {
    await this.participants.abort(state, cause)
    throw cause === 'lost' ? retiredProducerRefusal(client) : fencedProducerRefusal()
  }

  /** Runs `work` after earlier requests for the id, if the request comes from the id's current producer. */
  withProducer<Result>(
    request: ProducerRequest,
    caller: KafkaCaller,
    work: (state: TransactionState) => Promise<Result>,
  ): Promise<Result> {
    return this.withId(request.transactionalId, caller, (state) =>
      work(this.requireCurrentProducer(state, request, caller)),
    )
  }

  /** Fences a producer that waits only for missing slaves which the settings no longer require. @throws Refusal */
  checkPromisedSlaves(state: TransactionState): void {
    if (!awaitsOnlyPromisedSlaves(this.#parts, state)) return
    this.#parts.state.producerTransactions.revoke(state)
    throw fencedProducerRefusal()
  }

  /** Returns the id's state. @throws Refusal unless the request comes from the id's current producer */
  requireCurrentProducer(
    state: TransactionState | undefined,
    request: ProducerRequest,
    client: Client,
  ): TransactionState {
    if (state && this.isRetired(state, request)) throw retiredProducerRefusal(client)
    if (state?.producerId !== request.producerId)
      throw new Refusal(
        ErrorCode.INVALID_PRODUCER_ID_MAPPING,
        'the transactional id has expired, or has another producer',
      )
    if (state.epoch !== request.producerEpoch || state.epoch === EPOCH_MAX) throw fencedProducerRefusal()
    return state
  }

  /** Whether a possible data loss has invalidated the sender's producer id and epoch, so that it needs a new id. */
  isRetired(state: TransactionState, request: ProducerRequest): boolean {
    const { producerIds } = this.#parts.state
    if (!producerIds.predatesRetirement(state)) return false
    const newer = request.producerId - state.producerId || request.producerEpoch - state.epoch
    if (!producerIds.isRetired(state)) return newer > 0
    // A producer that survived the failover and then timed out has lost nothing, although its next epoch is invalid.
    const { heir } = state
    return (
      newer >= 0 ||
      (heir !== undefined &&
        isSameProducer(heir, request) &&
        producerIds.isRetired({ ...heir, stamp: state.stamp }))
    )
  }

  /**
   * Refuses a request on an older connection than the producer's last one. Requests do not name their transaction, so
   * an abandoned one could arrive late and change the next transaction. A client that still uses the older connection
   * retries when that is closed.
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
    setNewest(connections, key, connection.id, REMEMBERED_PRODUCERS_MAX)
  }
}
