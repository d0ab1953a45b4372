import { MqError } from '../../../base/errors.ts'
import type { LoggedSpec } from '../../../broker/metadata/logged-table.ts'
import type { Logged } from '../../../broker/metadata/state-log.ts'
import type { SlaveQuorum } from '../../../broker/replication/confirmations.ts'
import type { FastJsonObject } from '../../../protocol/json/fastjson.ts'
import type { JsonFields } from '../../../protocol/json/json-fields.ts'
import { PRODUCER_TRANSACTION_TOPIC } from '../../../protocol/model/names.ts'
import type { TopicQueue } from '../../../protocol/model/topic-queue.ts'

/** No producer gets this epoch. So the one before it can still be fenced. */
export const EPOCH_MAX = 32_767

const STATUSES = ['empty', 'open', 'committed', 'aborted'] as const

/** Status of the producer's last transaction; `empty` if it has had none. */
export type TransactionStatus = (typeof STATUSES)[number]

export interface ProducerEpoch {
  readonly producerId: number
  readonly epoch: number
}

/** An offset that a group gets when the transaction is committed. */
export interface PendingOffset extends TopicQueue {
  readonly group: string
  readonly offset: number
  readonly metadata: string
  /** See `KafkaCommit`. */
  readonly leaderEpoch?: number
  /** `ProducerTransactions.position` at its arrival. It orders the offsets of different transactions. */
  readonly sentAt: number
}

/** All that is known of one transactional id. Times are those of `ProducerTransactions.nowMs`. */
export interface TransactionState extends ProducerEpoch {
  readonly id: string
  /** The producer that may take over this epoch: it has asked for it, or its transaction has timed out. */
  readonly heir: ProducerEpoch | undefined
  readonly timeoutMs: number
  readonly status: TransactionStatus
  /** Only an open transaction has queues and groups. */
  readonly queues: readonly TopicQueue[]
  readonly groups: readonly string[]
  /** Of an open transaction, and in the record of its commit. */
  readonly offsets: readonly PendingOffset[]
  /** See `minCopiesOf`. Default: 1. */
  readonly minCopies?: number
  /** See `CopyPromises`. */
  readonly promise?: SlaveQuorum | undefined
  readonly beganMs: number
  readonly changedMs: number
}

export type LoggedState = Logged<TransactionState>

export const NOTHING_OPEN = { queues: [], groups: [], offsets: [] } as const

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
  // an open transaction holds up consumers, and the records that would free a full disk
  isEnding: ({ status }) => status === 'committed' || status === 'aborted',
  checkSize: ({ status }, bytes) => {
    if (status === 'open' && bytes > STATE_BYTES_MAX)
      throw new MqError(
        'messageIllegal',
        'the transaction has too many partitions and offsets: commit it earlier',
      )
  },
}

export function offsetKeyOf({ group, queueId, topic }: TopicQueue & { readonly group: string }): string {
  return `${topic}@${group}/${queueId}`
}

function stateJson({ heir, offsets, promise, queues, ...state }: TransactionState): FastJsonObject {
  return {
    ...state,
    heir: heir && { producerId: heir.producerId, epoch: heir.epoch },
    promise: promise && { ...promise },
    queues: queues.map((queue) => ({ ...queue })),
    offsets: offsets.map((offset) => ({ ...offset })),
  }
}

/** @throws MqError badBody */
function readState(fields: JsonFields): TransactionState {
  const heir = fields.optionalObject('heir')
  const promise = fields.optionalObject('promise')
  return {
    id: fields.text('id'),
    ...readProducer(fields),
    heir: heir && readProducer(heir),
    timeoutMs: fields.integer('timeoutMs'),
    status: fields.word('status', STATUSES),
    queues: fields.objects('queues', readQueue),
    groups: fields.texts('groups'),
    offsets: fields.objects('offsets', (each) => ({
      ...readQueue(each),
      group: each.text('group'),
      offset: each.integer('offset'),
      metadata: each.text('metadata'),
      leaderEpoch: each.integer('leaderEpoch', -1),
      sentAt: each.integer('sentAt', 0),
    })),
    minCopies: fields.integer('minCopies', 1),
    promise: promise && {
      replicaIds: promise.texts('replicaIds'),
      missingMax: promise.integer('missingMax', 0),
    },
    beganMs: fields.integer('beganMs'),
    changedMs: fields.integer('changedMs'),
  }
}

function readProducer(fields: JsonFields): ProducerEpoch {
  return { producerId: fields.integer('producerId'), epoch: fields.integer('epoch') }
}

function readQueue(fields: JsonFields): TopicQueue {
  return { topic: fields.text('topic'), queueId: fields.integer('queueId') }
}
