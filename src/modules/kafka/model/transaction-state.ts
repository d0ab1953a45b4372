import { MqError } from '../../../base/errors.ts'
import type { LoggedSpec } from '../../../broker/tables/metadata/logged-table.ts'
import type { Logged } from '../../../broker/tables/metadata/state-log.ts'
import type { SlaveQuorum } from '../../../broker/topics/replication/confirmations.ts'
import type { FastJsonObject } from '../../../protocol/json/fastjson.ts'
import type { JsonFields } from '../../../protocol/json/json-fields.ts'
import { PRODUCER_TRANSACTION_TOPIC } from '../../../protocol/model/names.ts'
import type { TopicQueue } from '../../../protocol/model/topic-queue.ts'

/** Kafka's default of transactional.id.expiration.ms. */
export const ID_EXPIRATION_MS = 7 * 24 * 3_600_000

/** The highest producer epoch. No producer gets it, so that one with the epoch before it can still be fenced. */
export const EPOCH_MAX = 32_767

const STATUSES = ['empty', 'open', 'committed', 'aborted'] as const

/** Status of the producer's last transaction; `empty` if it has had none. */
export type TransactionStatus = (typeof STATUSES)[number]

export interface ProducerEpoch {
  readonly producerId: number
  readonly epoch: number
}

/** A consumer group offset that takes effect when the transaction commits. */
export interface PendingOffset extends TopicQueue {
  readonly group: string
  readonly offset: number
  readonly metadata: string
  /** The offset's decimal digits if it has more than 53 bits, which a number cannot hold exactly. */
  readonly wideOffset?: string | undefined
  readonly leaderEpoch?: number
  /** `ProducerTransactions.position` when the offset arrived. Orders the offsets of different transactions. */
  readonly sentAt: number
}

export interface AddedQueue extends TopicQueue {
  /** The transaction has no record before this offset. `ProducerTransactions.change` sets it. */
  readonly from?: number | undefined
}

/** A producer with the data that shows whether this broker group may have lost some of its records. */
export interface StampedProducer extends ProducerEpoch {
  /** A counter value that shows whether the branch or moved id predates a data loss. Default: the producer id. */
  readonly stamp?: number | undefined
  /** Whether an earlier coordinator found that the producer predates a log loss (`predatesRetirement`). */
  readonly wasOld?: boolean | undefined
}

/** The stamp of a producer whose records another broker group may have lost. */
export const LOST_STAMP = -1

/** The placeholder coordinator term of a branch that a slot move has created, until its new coordinator calls. */
export const NO_TERM = -1

/** Identifies a branch: the part of one transaction in a broker group that is not its coordinator. */
export type BranchName = { readonly owner: string; readonly stamp: number }

export type Participant = BranchName & {
  /** The sequence number of the last request that extended the branch, as the branch has confirmed it. */
  readonly sequence: number
  readonly queues: readonly TopicQueue[]
}

export type BranchCommit = BranchName & {
  /** Whether the branch's broker group has confirmed that the commit is durable. */
  readonly isSettled: boolean
}

/** Orders the transactional offset requests that a consumer group's coordinators have forwarded. */
export type OffsetOrder = { readonly group: string; readonly term: number; readonly count: number }

/**
 * This broker group's state of one transactional id, as its coordinator or as a branch. It lists only the local queues
 * and offsets. Times come from `ProducerTransactions.nowMs`.
 */
export interface TransactionState extends StampedProducer {
  readonly id: string
  /** The previous producer id and epoch, which may take over this epoch after an epoch bump request or a timeout. */
  readonly heir: ProducerEpoch | undefined
  readonly timeoutMs: number
  readonly status: TransactionStatus
  /** The queues that the open transaction has added. Empty if no transaction is open. */
  readonly queues: readonly AddedQueue[]
  readonly groups: readonly string[]
  /** The consumer offsets of an open transaction. Its commit record has them too. */
  readonly offsets: readonly PendingOffset[]
  /** The transaction's highest `min.insync.replicas`. Default: 1. */
  readonly minCopies?: number
  /** The slaves that are promised to have each acknowledged record of this producer epoch. */
  readonly promise?: SlaveQuorum | undefined
  readonly beganMs: number
  readonly changedMs: number
  /** The branches of an open transaction. */
  readonly participants: readonly Participant[]
  /** Whether the transaction is certain to commit, and only waits until its branches' votes are durable. */
  readonly isCommitting?: boolean | undefined
  /** Each broker group's last committed branch. A branch in neither this list nor `participants` is aborted. */
  readonly commits?: readonly BranchCommit[] | undefined
  /** Branches that may still accept a fenced producer's records. No new epoch is granted until they end. */
  readonly unfenced?: readonly BranchName[] | undefined
  /** The last producer epoch in which a transaction with branches aborted. Its records may never have been synced. */
  readonly abortedEpoch?: number | undefined
  /** The sequence of the last forwarded offset request per consumer group, to refuse requests that arrive late. */
  readonly orders?: readonly OffsetOrder[] | undefined
  /** Set if another broker group coordinates the id. `term` is the highest coordinator term received. */
  readonly branch?: { readonly term: number; readonly isPrepared: boolean } | undefined
  /** Counts the coordinator's requests that extended this branch. Default: 0. */
  readonly sequence?: number | undefined
}

export type LoggedState = Logged<TransactionState>

export const NOTHING_OPEN = { queues: [], groups: [], offsets: [], participants: [] } as const

/** Maximum size of a state with its queues and offsets. */
const STATE_BYTES_MAX = 1024 * 1024

export const TRANSACTION_TABLE: LoggedSpec<TransactionState> = {
  topic: PRODUCER_TRANSACTION_TOPIC,
  values: {
    fileName: 'transactionalIds.json',
    about: 'state of each Kafka transactional id',
    journalKind: 'T',
  },
  progress: {
    fileName: 'transactionProgress.json',
    about: 'how much of the log `transactionalIds.json` includes',
    journalKind: 'V',
  },
  read: readState,
  write: stateJson,
  keyOf: ({ id }) => id,
  summaryOf: (state) => (state.status === 'open' ? state : { ...state, ...NOTHING_OPEN }),
  // Prioritize records that end a transaction: an open one blocks consumers, so a full disk could not be freed.
  isEnding: (state) => state.status !== 'empty' && !mayGrow(state),
  checkSize: (state, bytes) => {
    if (mayGrow(state) && bytes > STATE_BYTES_MAX)
      throw new MqError(
        'messageIllegal',
        'the transaction has too many partitions and offsets: commit it earlier',
      )
  },
}

export function offsetKeyOf({ group, queueId, topic }: TopicQueue & { readonly group: string }): string {
  return `${topic}@${group}/${queueId}`
}

/** Whether an open transaction waits for its commit. It takes no more messages, and cannot time out. */
export function isAwaitingCommit({ branch, isCommitting }: TransactionState): boolean {
  return isCommitting === true || branch?.isPrepared === true
}

/** Whether this state can enlarge an open transaction. Limits must not refuse other states, or it could never end. */
export function mayGrow(state: TransactionState): boolean {
  return state.status === 'open' && !isAwaitingCommit(state) && state.branch?.term !== NO_TERM
}

/** Whether another broker group may still need to receive a commit or a fence for this transactional id. */
export function hasUnconfirmedBranches({ commits, unfenced = [] }: TransactionState): boolean {
  return unfenced.length > 0 || commits?.some(({ isSettled }) => !isSettled) === true
}

export function stampOf({ producerId, stamp }: StampedProducer): number {
  return stamp ?? producerId
}

/** Returns the offsets of a transaction after a request has added or replaced some. */
export function withOffsets(
  known: readonly PendingOffset[],
  added: readonly PendingOffset[],
  sentAt: number,
): PendingOffset[] {
  const offsets = new Map(known.map((each) => [offsetKeyOf(each), each]))
  for (const each of added) offsets.set(offsetKeyOf(each), { ...each, sentAt })
  return [...offsets.values()]
}

function stateJson({
  heir,
  offsets,
  participants,
  promise,
  queues,
  ...state
}: TransactionState): FastJsonObject {
  return {
    ...state,
    heir: heir && { producerId: heir.producerId, epoch: heir.epoch },
    promise: promise && { ...promise },
    queues: queues.map((queue) => ({ ...queue })),
    offsets: offsets.map((offset) => ({ ...offset })),
    participants:
      participants.length === 0
        ? undefined
        : participants.map((each) => ({ ...each, queues: each.queues.map((queue) => ({ ...queue })) })),
  }
}

/** @throws MqError badBody if the stored state is malformed */
function readState(fields: JsonFields): TransactionState {
  const heir = fields.optionalObject('heir')
  const branch = fields.optionalObject('branch')
  const promise = fields.optionalObject('promise')
  return {
    id: fields.text('id'),
    ...readProducer(fields),
    heir: heir && readProducer(heir),
    timeoutMs: fields.integer('timeoutMs'),
    status: fields.word('status', STATUSES),
    queues: fields.objects('queues', (each) => ({ ...readQueue(each), from: each.optionalInteger('from') })),
    groups: fields.texts('groups'),
    offsets: fields.objects('offsets', readOffset),
    minCopies: fields.integer('minCopies', 1),
    promise: promise && {
      replicaIds: promise.texts('replicaIds'),
      missingMax: promise.integer('missingMax', 0),
    },
    beganMs: fields.integer('beganMs'),
    changedMs: fields.integer('changedMs'),
    participants: fields.objects('participants', (each) => ({
      ...readBranchName(each),
      sequence: each.integer('sequence'),
      queues: each.objects('queues', readQueue),
    })),
    ...(fields.has('stamp') && { stamp: fields.integer('stamp') }),
    ...(fields.has('wasOld') && { wasOld: fields.flag('wasOld') }),
    ...(fields.has('isCommitting') && { isCommitting: fields.flag('isCommitting') }),
    ...(fields.has('commits') && { commits: fields.objects('commits', readCommit) }),
    ...(fields.has('unfenced') && { unfenced: fields.objects('unfenced', readBranchName) }),
    ...(fields.has('abortedEpoch') && { abortedEpoch: fields.integer('abortedEpoch') }),
    ...(fields.has('orders') && { orders: fields.objects('orders', readOrder) }),
    ...(fields.has('sequence') && { sequence: fields.integer('sequence') }),
    ...(branch && { branch: { term: branch.integer('term'), isPrepared: branch.flag('isPrepared') } }),
  }
}

export function readOffset(fields: JsonFields): PendingOffset {
  return {
    ...readQueue(fields),
    group: fields.text('group'),
    offset: fields.integer('offset'),
    ...(fields.has('wideOffset') && { wideOffset: fields.text('wideOffset') }),
    metadata: fields.text('metadata'),
    leaderEpoch: fields.integer('leaderEpoch', -1),
    sentAt: fields.integer('sentAt', 0),
  }
}

export function readBranchName(fields: JsonFields): BranchName {
  return { owner: fields.text('owner'), stamp: fields.integer('stamp') }
}

function readCommit(fields: JsonFields): BranchCommit {
  return { ...readBranchName(fields), isSettled: fields.flag('isSettled') }
}

export function readOrder(fields: JsonFields): OffsetOrder {
  return { group: fields.text('group'), term: fields.integer('term'), count: fields.integer('count') }
}

export function readProducer(fields: JsonFields): ProducerEpoch {
  return { producerId: fields.integer('producerId'), epoch: fields.integer('epoch') }
}

export function readQueue(fields: JsonFields): TopicQueue {
  return { topic: fields.text('topic'), queueId: fields.integer('queueId') }
}
