import type { Call } from '../call.ts'
import { ErrorCode } from '../codec/error-code.ts'
import type { BatchPart, BodyPart } from '../codec/produce-parts.ts'
import type { Draft } from '../codec/schema.ts'
import type { PartSink } from '../kafka-connection.ts'
import { errorFieldsOf, Refusal } from '../refusal.ts'
import type { ProduceRequest, ProduceResponse } from './produce-api.ts'
import { type ProduceParts, type QuotaAdmission, RunningProduce } from './running-produce.ts'
import { RECORD_ERRORS_MAX } from './sent-batch.ts'

/** Estimated memory of a topic, partition or invalid record of the response. */
const ITEM_BYTES = 128

/** Maximum error messages in one response. Later errors have only their codes. */
const ERROR_TEXTS_MAX = 64

/** A streamed request checks a topic's quotas again after this many bytes, which is Kafka's request size limit. */
const ALLOWED_BYTES_MAX = 100 * 1024 * 1024

const TIMEOUT_ERROR_CODES: ReadonlySet<number> = new Set([
  ErrorCode.REQUEST_TIMED_OUT,
  ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
])

type Result = Draft<ProduceResponse['topics'][number]['partitions'][number]>

interface SentTopic extends QuotaAdmission {
  readonly name: string
  readonly partitions: Result[]
  bytes: number
}

/**
 * A Produce request that is streamed in parts. Each batch runs as its own request, so memory does not depend on the
 * total size. If the request is cut off, its first batches stay stored, as they do if a response is lost.
 */
export class StreamedProduce implements PartSink {
  readonly #parts: ProduceParts
  readonly #request: ProduceRequest
  readonly #call: Call<ProduceResponse>
  readonly #admit: () => void
  readonly #arrivedMs: number
  readonly #topics: SentTopic[] = []
  /** Number of batches without a result, plus one until the last part has arrived. */
  #openCount = 1
  #heldBytes = 0
  #throttleTimeMs = 0
  #errorCount = 0
  #recordErrorCount = 0
  #hasTimedOut = false
  #firstError: Refusal | undefined

  /** @param admit called before each batch. It throws to refuse the batch */
  constructor(parts: ProduceParts, request: ProduceRequest, call: Call<ProduceResponse>, admit: () => void) {
    this.#parts = parts
    this.#request = request
    this.#call = call
    this.#admit = admit
    this.#arrivedMs = parts.broker.host.clock.monoMs()
  }

  handlePart(part: BodyPart): void {
    if (part.kind === 'batch') this.#store(this.#topics.at(-1) as SentTopic, part)
    else if (part.kind === 'end') this.#respondIfAllEnded()
    else if (part.kind === 'topic') {
      const { name } = part
      this.#topics.push({ name, partitions: [], arrivedMs: this.#arrivedMs, isAllowed: false, bytes: 0 })
      this.#countMemory(ITEM_BYTES + name.length)
    }
  }

  #store(topic: SentTopic, { index, records, sentBytes }: BatchPart): void {
    topic.bytes += records.length
    if (topic.bytes > ALLOWED_BYTES_MAX) topic.isAllowed = false
    const request = { ...this.#request, topics: [{ name: topic.name, partitions: [{ index, records }] }] }
    // As in Kafka, the timeout excludes transfer time, until one batch times out: batch timeouts must not add up.
    const receivedMs = this.#hasTimedOut ? this.#arrivedMs : this.#parts.broker.host.clock.monoMs()
    const produce = new RunningProduce(this.#parts, request, this.#callFor(topic, index), receivedMs, topic)
    try {
      this.#admit()
      if (sentBytes > records.length)
        throw new Refusal(
          ErrorCode.MESSAGE_TOO_LARGE,
          `the batch has ${sentBytes} bytes, more than any max.message.bytes`,
        )
    } catch (error) {
      produce.refuse(error)
      return
    }
    produce.start()
  }

  /** Creates the call for one batch, which adds the batch's result to its topic's response. */
  #callFor({ partitions }: SentTopic, index: number): Call<ProduceResponse> {
    const whole = this.#call
    const { clientId, connection, version } = whole
    const pending = { index }
    const at = partitions.push(pending) - 1
    const end = (result: Result = {}): void => {
      if (partitions[at] !== pending) return
      partitions[at] = this.#copyResult(index, result)
      this.#respondIfAllEnded()
      connection.onWaitEnd()
    }
    this.#openCount++
    this.#countMemory(ITEM_BYTES)
    connection.onWaitStart()
    return {
      ...{ clientId, connection, version },
      mayDo: (...given) => whole.mayDo(...given),
      mayUseTopic: (...given) => whole.mayUseTopic(...given),
      respond: ({ throttleTimeMs = 0, topics }) => {
        this.#throttleTimeMs = Math.max(this.#throttleTimeMs, throttleTimeMs)
        end(topics?.[0]?.partitions?.[0])
      },
      fail: (error) => end(errorFieldsOf(error, 'leader')),
      endSilently: end,
    }
  }

  /** Copies a batch's result, because the original would keep the batch's bytes in memory. */
  #copyResult(
    index: number,
    { baseOffset, errorCode, errorMessage, logAppendTimeMs, logStartOffset, recordErrors: all = [] }: Result,
  ): Result {
    if (!errorCode) return { index, baseOffset, logAppendTimeMs, logStartOffset }
    this.#hasTimedOut ||= TIMEOUT_ERROR_CODES.has(errorCode)
    this.#firstError ??= new Refusal(errorCode, errorMessage ?? '')
    const recordErrors = all.slice(0, Math.max(RECORD_ERRORS_MAX - this.#recordErrorCount, 1))
    this.#recordErrorCount += recordErrors.length
    this.#countMemory(ITEM_BYTES * recordErrors.length)
    return {
      index,
      errorCode,
      recordErrors,
      errorMessage: ++this.#errorCount > ERROR_TEXTS_MAX ? null : errorMessage,
    }
  }

  #countMemory(bytes: number): void {
    this.#heldBytes += bytes
    this.#call.connection.countMemory(bytes)
  }

  #respondIfAllEnded(): void {
    if (--this.#openCount > 0) return
    const call = this.#call
    this.#countMemory(-this.#heldBytes)
    if (this.#request.acks !== 0) call.respond({ topics: this.#topics, throttleTimeMs: this.#throttleTimeMs })
    else if (this.#firstError) call.fail(this.#firstError)
    else call.endSilently()
  }
}
