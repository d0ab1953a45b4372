import { MqError } from '../../../../base/errors.ts'
import type { TopicPolicy } from '../../../../broker/retention/topic-policies.ts'
import type { AppendOutcome, AppendWaiter } from '../../../../broker/send/message-sender.ts'
import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import type { SlaveQuorum } from '../../../../broker/topics/replication/confirmations.ts'
import type { Call } from '../call.ts'
import { ErrorCode } from '../codec/error-code.ts'
import type { RecordBatch } from '../records/record-batch.ts'
import { type ErrorFields, errorFieldsOf } from '../refusal.ts'
import type { ProduceRequest, ProduceResponse } from './produce-api.ts'

/** Maximum length of a valid topic name. */
export const NAME_LENGTH_MAX = 255

/** Maximum invalid records named in one response. Beyond that, each batch names only its first. */
export const RECORD_ERRORS_MAX = 10_000

const NO_ERRORS: readonly RecordError[] = []
const NONE: Buffer = Buffer.alloc(0)

const OUTCOME_MESSAGES: Readonly<Record<Exclude<AppendOutcome, 'stored'>, string>> = {
  flushTimeout: 'the batch is written, but the disk has not confirmed it in time',
  replicaTimeout: 'the batch is stored, but too few replicas have copied it in time',
  notWritable: 'the batch could not be written',
}

/** An invalid record of a refused batch (KIP-467), as named in the Produce response. */
export interface RecordError {
  readonly batchIndex: number
  readonly message: string
}

/** The Produce request that a batch belongs to. */
export interface BatchOwner {
  readonly call: Call<ProduceResponse>
  readonly request: ProduceRequest
  /** Called once for each batch, when it has its result. */
  batchEnded(): void
  /** Called when the store has confirmed a batch, or has timed out. The owner must then call `sent.end`. */
  batchWritten(sent: SentBatch, isConfirmed: boolean): void
  /** Called for each batch that fails. @returns the error for its response */
  errorOf(sent: SentBatch, error: ErrorFields): ErrorFields
}

/** One partition's batch in a Produce request. Its public fields hold the result for the response. */
export class SentBatch implements AppendWaiter {
  readonly index: number
  errorCode: number = ErrorCode.NONE
  errorMessage: string | null = null
  recordErrors = NO_ERRORS
  baseOffset = -1
  logAppendTimeMs = -1
  logStartOffset = -1
  /** The topic's Kafka name. */
  readonly topicName: string
  readonly owner: BatchOwner
  /** The batch's bytes: a view of the request, or a copy. Empty after its records are appended. */
  bytes: Buffer
  /** The number of copies that the batch needs before it is acknowledged. */
  copies = 1
  quorum: SlaveQuorum | undefined
  needsSync = false
  /** The log offset after the batch's records. Undefined for a duplicate batch. */
  logEnd: number | undefined

  constructor(owner: BatchOwner, topicName: string, index: number, bytes: Buffer | null) {
    this.owner = owner
    this.topicName = topicName
    this.index = index
    this.bytes = bytes ?? NONE
  }

  /** Drops the reference to the request's memory. */
  forgetBytes(): void {
    this.bytes = NONE
  }

  appended(outcome: AppendOutcome): void {
    if (outcome === 'notWritable') this.end(outcome)
    else this.owner.batchWritten(this, outcome === 'stored')
  }

  end(outcome: AppendOutcome): void {
    if (outcome === 'stored') this.owner.batchEnded()
    else this.refuse(errorFieldsOf(new MqError(outcome, OUTCOME_MESSAGES[outcome]), 'leader'))
  }

  refuse(error: ErrorFields): void {
    const { errorCode, errorMessage } = this.owner.errorOf(this, error)
    this.errorCode = errorCode
    this.errorMessage = errorMessage
    this.baseOffset = -1
    this.logAppendTimeMs = -1
    this.owner.batchEnded()
  }
}

/** A batch that may be stored if its records are valid. */
export interface AdmittedBatch {
  readonly sent: SentBatch
  readonly header: RecordBatch
  readonly topic: Topic
  readonly queueId: number
  readonly policy: TopicPolicy
}
