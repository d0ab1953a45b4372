import type { FormatFeature } from '../../../../base/release.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { TopicPolicy } from '../../../../broker/retention/topic-policies.ts'
import type { KafkaRecordCursor } from '../../../../protocol/batch/kafka-record-cursor.ts'
import { storedSizeUpperBound } from '../../../../protocol/batch/stored-form.ts'
import { STORED_BODY_BYTES_MAX } from '../../../../protocol/model/body-limits.ts'
import { ErrorCode } from '../codec/error-code.ts'
import { NO_TIME, TIME_MS_MAX, TIME_MS_MIN } from '../records/record-time.ts'
import { Refusal } from '../refusal.ts'
import { type AdmittedBatch, RECORD_ERRORS_MAX, type RecordError } from './sent-batch.ts'

/** The format feature for record times before 1970. Older releases return such times as `NO_TIME`. */
export const EARLY_TIMES: FormatFeature = { name: 'early-times', level: 4 }

/** The refusal of a batch because some of its records are invalid. */
export class InvalidRecords extends Refusal {
  readonly errors: readonly RecordError[]

  constructor(code: number, errors: readonly RecordError[]) {
    super(code, errors[0]?.message ?? '')
    this.errors = errors
  }
}

/** Validates a batch's records against their topic's settings, and measures them. One instance is reused. */
export class RecordCheck {
  /** Upper bound for the stored size (body and properties) of all records. `largestBytesMax` bounds the largest one. */
  bytesMax = 0
  largestBytesMax = 0
  /** The latest record timestamp. Not set for a topic with LogAppendTime. */
  latestMs = 0
  hasEarlyTime = false
  readonly #broker: Broker
  #nowMs = 0
  #errors: RecordError[] | undefined
  #hasTimeError = false

  constructor(broker: Broker) {
    this.#broker = broker
  }

  begin(): void {
    this.bytesMax = 0
    this.largestBytesMax = 0
    this.latestMs = TIME_MS_MIN
    this.hasEarlyTime = false
    this.#errors = undefined
    this.#hasTimeError = false
    this.#nowMs = this.#broker.host.clock.nowMs()
  }

  /** Checks one record. @throws Refusal MESSAGE_TOO_LARGE, after which Java's client splits the batch; as `end` */
  add(record: KafkaRecordCursor, { header, policy }: AdmittedBatch): void {
    const { bytes, index } = record
    if (record.keyBytes < 0 && policy.isCompacted)
      this.#addError(index, 'has no key, but the topic is compacted')
    else if (!policy.hasAppendTime) this.#addTime(index, header.baseTimeMs + record.timeDelta, policy)
    const storedBytes = storedSizeUpperBound(record)
    if (storedBytes > STORED_BODY_BYTES_MAX && bytes > this.#broker.settings.maxMessageSize)
      throw new Refusal(
        ErrorCode.MESSAGE_TOO_LARGE,
        `record ${index} may take ${storedBytes} bytes of the log, more than ${STORED_BODY_BYTES_MAX}`,
      )
    this.bytesMax += storedBytes
    if (storedBytes > this.largestBytesMax) this.largestBytesMax = storedBytes
  }

  /** @throws InvalidRecords if any record was invalid. As in Kafka, an invalid time decides the error code */
  end(): void {
    const errors = this.#errors
    this.#errors = undefined
    if (errors)
      throw new InvalidRecords(ErrorCode[this.#hasTimeError ? 'INVALID_TIMESTAMP' : 'INVALID_RECORD'], errors)
  }

  #addTime(index: number, timeMs: number, policy: TopicPolicy): void {
    if (timeMs > this.latestMs) this.latestMs = timeMs
    let problem = timeProblemOf(timeMs, policy, this.#nowMs)
    if (timeMs < NO_TIME) {
      this.hasEarlyTime = true
      if (!this.#broker.store.features.allows(EARLY_TIMES))
        problem ??= `has a time before 1970, which needs feature level ${EARLY_TIMES.level}. Run: ternmq cluster upgrade`
    }
    if (problem === undefined) return
    this.#hasTimeError = true
    this.#addError(index, problem)
  }

  #addError(batchIndex: number, problem: string): void {
    this.#errors ??= []
    if (this.#errors.push({ batchIndex, message: `record ${batchIndex} ${problem}` }) === RECORD_ERRORS_MAX)
      this.end()
  }
}

function timeProblemOf(timeMs: number, policy: TopicPolicy, nowMs: number): string | undefined {
  if (timeMs < TIME_MS_MIN || timeMs > TIME_MS_MAX)
    return `has the time ${timeMs}. Give it milliseconds since 1970`
  const isOutside = nowMs - timeMs > policy.pastMsMax || timeMs - nowMs > policy.futureMsMax
  if (!isOutside || timeMs === NO_TIME) return undefined
  return `has the time ${timeMs}, further from ${nowMs} than message.timestamp.${timeMs < nowMs ? 'before' : 'after'}.max.ms allows`
}
