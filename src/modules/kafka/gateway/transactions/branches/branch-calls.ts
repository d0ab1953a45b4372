import { jsonCall } from '../../../../../protocol/catalogue/calls.ts'
import type { JsonFields } from '../../../../../protocol/json/json-fields.ts'
import type { TopicQueue } from '../../../../../protocol/model/topic-queue.ts'
import { CallCode } from '../../../model/call-code.ts'
import {
  type BranchName,
  type PendingOffset,
  type ProducerEpoch,
  readBranchName,
  readOffset,
  readProducer,
  readQueue,
} from '../../../model/transaction-state.ts'
import type { LeaderParts } from '../../kafka-parts.ts'

/** Timeout of a transaction call to another broker group. Clients retry their requests. */
export const CALL_TIMEOUT_MS = 5000

/** An item with the name of the broker group that owns it. */
export type Owned<Item> = Item & { readonly owner: string }

/** What one request adds to a transaction in one broker group. */
export interface TransactionAddition {
  readonly queues: TopicQueue[]
  readonly offsets: PendingOffset[]
}

/** Groups a request's queues and offsets by their broker group. */
export function additionsOf(
  queues: readonly Owned<TopicQueue>[],
  offsets: readonly Owned<PendingOffset>[],
): Map<string, TransactionAddition> {
  const additions = new Map<string, TransactionAddition>()
  const at = (owner: string): TransactionAddition => {
    const addition = additions.get(owner) ?? { queues: [], offsets: [] }
    additions.set(owner, addition)
    return addition
  }
  for (const { owner, ...queue } of queues) at(owner).queues.push(queue)
  for (const { owner, ...offset } of offsets) at(owner).offsets.push(offset)
  return additions
}

/** The fencing token of a transaction coordinator: its slot's epoch, then its log's leader epoch (31 bits). */
export function termOf({ broker, state }: LeaderParts, id: string): number {
  return state.slots.epochOf(id) * 2 ** 31 + Math.max(broker.history.epoch, 0)
}

interface FromCoordinator {
  readonly id: string
  /** The coordinator's fencing token, from `termOf`. */
  readonly term: number
}

export interface ExtendBranchRequest extends FromCoordinator, ProducerEpoch, TransactionAddition {
  /** The unique id of the branch (a broker group's part of the transaction). Undefined to begin a new branch. */
  readonly stamp: number | undefined
  readonly sequence: number
  readonly timeoutMs: number
  /** Time since the transaction began. It is relative, because the clocks of broker groups can differ. */
  readonly ageMs: number
  /** Whether the producer has, in this epoch, aborted a transaction that spanned broker groups. */
  readonly hasAborted: boolean
}

const BRANCH_FAILURES = ['lost', 'aborted'] as const

/** Why a branch cannot commit. `lost`: data loss. `aborted`: its broker group ended it, as after a timeout. */
export type BranchFailure = (typeof BRANCH_FAILURES)[number]

export function isBranchFailure(result: unknown): result is BranchFailure {
  return BRANCH_FAILURES.some((each) => each === result)
}

const EXTENSION_RESULTS = ['stored', 'occupied', 'overtaken', ...BRANCH_FAILURES] as const

export interface ExtendBranchResult {
  /** The outcome. `occupied` means that an older branch, identified by `stamp`, must end before a new one begins. */
  readonly result: (typeof EXTENSION_RESULTS)[number]
  readonly stamp: number
  /** Set if the call was refused as out of order (`overtaken`): the highest sequence number that a call has used. */
  readonly sequence?: number
}

export interface PrepareRequest extends FromCoordinator {
  readonly stamp: number
  readonly sequence: number
}

const VOTES = ['durable', 'stored', ...BRANCH_FAILURES] as const

export interface Vote {
  /** The branch's vote. `stored` is only as durable as an ordinary message, so a power loss can still undo it. */
  readonly result: (typeof VOTES)[number]
}

const OUTCOMES = ['open', 'committed', 'aborted'] as const

/** The coordinator's durable decision on a branch, with the current producer of the transactional id. */
export interface BranchOutcome extends FromCoordinator, ProducerEpoch {
  readonly stamp: number
  readonly status: (typeof OUTCOMES)[number]
}

export const EXTEND = jsonCall<ExtendBranchRequest, ExtendBranchResult>(
  CallCode.EXTEND,
  (fields) => ({
    ...readOrigin(fields),
    ...readProducer(fields),
    stamp: fields.optionalInteger('stamp'),
    sequence: fields.integer('sequence'),
    timeoutMs: fields.integer('timeoutMs'),
    ageMs: fields.integer('ageMs'),
    hasAborted: fields.flag('hasAborted', false),
    queues: fields.objects('queues', readQueue),
    offsets: fields.objects('offsets', readOffset),
  }),
  (fields) => ({
    result: fields.word('result', EXTENSION_RESULTS),
    stamp: fields.integer('stamp'),
    sequence: fields.integer('sequence', 0),
  }),
)

export const PREPARE = jsonCall<PrepareRequest, Vote>(CallCode.PREPARE, readPreparation, readVote)

/** The two-phase commit's prepare call, in the variant that responds only when the branch's vote is durable. */
export const PREPARE_DURABLY = jsonCall<PrepareRequest, Vote>(CallCode.SECURE, readPreparation, readVote)

export const END = jsonCall<BranchOutcome, object>(CallCode.END, readOutcome, () => ({}))

export const ASK_OUTCOME = jsonCall<BranchName & { readonly id: string }, BranchOutcome>(
  CallCode.ASK,
  (fields) => ({ ...readBranchName(fields), id: fields.text('id') }),
  readOutcome,
)

/** The call that commits or aborts a branch, in the variant that responds only when that is durable. */
export const END_DURABLY = jsonCall<BranchOutcome, object>(CallCode.SETTLE, readOutcome, () => ({}))

function readOrigin(fields: JsonFields): FromCoordinator {
  return { id: fields.text('id'), term: fields.integer('term') }
}

function readPreparation(fields: JsonFields): PrepareRequest {
  return { ...readOrigin(fields), stamp: fields.integer('stamp'), sequence: fields.integer('sequence') }
}

function readVote(fields: JsonFields): Vote {
  return { result: fields.word('result', VOTES) }
}

function readOutcome(fields: JsonFields): BranchOutcome {
  return {
    ...readOrigin(fields),
    ...readProducer(fields),
    stamp: fields.integer('stamp'),
    status: fields.word('status', OUTCOMES),
  }
}
