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

/** Timeout of a call to another group. Clients repeat their requests. */
export const CALL_MS = 5000

/** With the broker group that has it. */
export type Owned<Item> = Item & { readonly owner: string }

/** What one request adds to a transaction in one broker group. */
export interface Addition {
  readonly queues: TopicQueue[]
  readonly offsets: PendingOffset[]
}

/** By broker group. */
export function additionsOf(
  queues: readonly Owned<TopicQueue>[],
  offsets: readonly Owned<PendingOffset>[],
): Map<string, Addition> {
  const additions = new Map<string, Addition>()
  const at = (owner: string): Addition => {
    const addition = additions.get(owner) ?? { queues: [], offsets: [] }
    additions.set(owner, addition)
    return addition
  }
  for (const { owner, ...queue } of queues) at(owner).queues.push(queue)
  for (const { owner, ...offset } of offsets) at(owner).offsets.push(offset)
  return additions
}

/** Orders the coordinators of an id: by the epoch of its slot, then by that of their log, which has 31 bits. */
export function termOf({ broker, state }: LeaderParts, id: string): number {
  return state.slots.epochOf(id) * 2 ** 31 + Math.max(broker.history.epoch, 0)
}

interface FromCoordinator {
  readonly id: string
  /** See `termOf`. */
  readonly term: number
}

export interface Extension extends FromCoordinator, ProducerEpoch, Addition {
  /** Undefined to begin a branch. */
  readonly stamp: number | undefined
  readonly sequence: number
  readonly timeoutMs: number
  /** Since the transaction began. The clocks of groups can differ. */
  readonly ageMs: number
  /** Whether the producer has aborted branches in this epoch. */
  readonly hasAborted: boolean
}

const BREAKS = ['lost', 'aborted'] as const

/** Why a branch cannot commit. `aborted`: its group has ended it, as after a timeout, and has lost nothing. */
export type Break = (typeof BREAKS)[number]

export function isBreak(result: unknown): result is Break {
  return BREAKS.some((each) => each === result)
}

const EXTENSION_RESULTS = ['stored', 'occupied', 'overtaken', ...BREAKS] as const

export interface Extended {
  /** `occupied`: the branch with this stamp must end before another begins. */
  readonly result: (typeof EXTENSION_RESULTS)[number]
  readonly stamp: number
  /** For `overtaken`: the last number that a call has used. */
  readonly sequence?: number
}

export interface Preparation extends FromCoordinator {
  readonly stamp: number
  readonly sequence: number
}

const VOTES = ['durable', 'stored', ...BREAKS] as const

export interface Vote {
  /** `stored`: as durable as a message of the group, so a power loss can still undo it. */
  readonly result: (typeof VOTES)[number]
}

const OUTCOMES = ['open', 'committed', 'aborted'] as const

/** What has durably become of a branch, with the present producer of its id. */
export interface Outcome extends FromCoordinator, ProducerEpoch {
  readonly stamp: number
  readonly status: (typeof OUTCOMES)[number]
}

export const EXTEND = jsonCall<Extension, Extended>(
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

export const PREPARE = jsonCall<Preparation, Vote>(CallCode.PREPARE, readPreparation, readVote)

/** Like `PREPARE`, but never responds with `stored`. */
export const SECURE = jsonCall<Preparation, Vote>(CallCode.SECURE, readPreparation, readVote)

export const END = jsonCall<Outcome, object>(CallCode.END, readOutcome, () => ({}))

export const ASK = jsonCall<BranchName & { readonly id: string }, Outcome>(
  CallCode.ASK,
  (fields) => ({ ...readBranchName(fields), id: fields.text('id') }),
  readOutcome,
)

/** Like `END`, but responds when the end is durable. */
export const SETTLE = jsonCall<Outcome, object>(CallCode.SETTLE, readOutcome, () => ({}))

function readOrigin(fields: JsonFields): FromCoordinator {
  return { id: fields.text('id'), term: fields.integer('term') }
}

function readPreparation(fields: JsonFields): Preparation {
  return { ...readOrigin(fields), stamp: fields.integer('stamp'), sequence: fields.integer('sequence') }
}

function readVote(fields: JsonFields): Vote {
  return { result: fields.word('result', VOTES) }
}

function readOutcome(fields: JsonFields): Outcome {
  return {
    ...readOrigin(fields),
    ...readProducer(fields),
    stamp: fields.integer('stamp'),
    status: fields.word('status', OUTCOMES),
  }
}
