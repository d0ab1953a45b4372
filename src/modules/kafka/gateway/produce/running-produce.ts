import { MqError } from '../../../../base/errors.ts'
import type { WorkSlices } from '../../../../base/work-slices.ts'
import type { Call } from '../call.ts'
import { ErrorCode } from '../codec/error-code.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { type ErrorFields, errorFieldsOf, Refusal } from '../refusal.ts'
import { admitBatch } from './admission.ts'
import type { BatchStore } from './batch-store.ts'
import type { FirstBatchGuard } from './first-batch-guard.ts'
import type { ProduceRequest, ProduceResponse } from './produce-api.ts'
import { InvalidRecords } from './record-check.ts'
import type { SendQuota } from './send-quota.ts'
import { type AdmittedBatch, type BatchOwner, RECORD_ERRORS_MAX, SentBatch } from './sent-batch.ts'
import type { SequenceGaps } from './sequence-gaps.ts'

/** After this many work steps (`stepsOf`), a request's remaining batches continue in later turns. */
const STEPS_PER_TURN = 2048

/** After a request with this many work steps, its connection checks whether it must yield to others. */
const SLOW_STEPS = 128

/** The fixed work steps of a batch, besides those of its records. */
const BATCH_STEPS = 16

/** Minimum time that a batch waits for extra copies or a sync, even if its request's timeout is shorter. */
const WAIT_MS_MIN = 1000

/** The dependencies that all Produce requests share. */
export interface ProduceParts extends GatewayParts {
  readonly batches: BatchStore
  readonly firstBatches: FirstBatchGuard
  readonly gaps: SequenceGaps
  readonly isStopped: () => boolean
  readonly quota: SendQuota
  readonly slices: WorkSlices
}

/** The quota state that a topic's batches share in a streamed request. */
export interface QuotaAdmission {
  /** When the request arrived. The timeout for the quota wait starts here. */
  readonly arrivedMs: number
  /** Whether the quotas have passed one batch, which admits the rest too. Separate waits would time out the client. */
  isAllowed: boolean
}

/** A Produce request, until each of its batches has a result. Most are appended before `start` returns. */
export class RunningProduce implements BatchOwner {
  readonly call: Call<ProduceResponse>
  readonly request: ProduceRequest
  readonly #parts: ProduceParts
  readonly #quotaAdmission: QuotaAdmission
  /** When the request was received. The timeout for replication and disk sync starts then. */
  readonly #receivedMs: number
  readonly #batches: SentBatch[] = []
  readonly #topics: readonly { readonly name: string; readonly partitions: readonly SentBatch[] }[]
  /** Index of the first batch that is neither appended nor refused. */
  #next = 0
  /** The batch at `#next`, if it is too large to be stored in one turn. */
  #largeBatch: AdmittedBatch | undefined
  /** Number of batches without a result, plus one until all are appended. */
  #openCount = 1
  #recordErrorCount = 0

  constructor(
    parts: ProduceParts,
    request: ProduceRequest,
    call: Call<ProduceResponse>,
    receivedMs: number = parts.broker.host.clock.monoMs(),
    arrival: QuotaAdmission = { arrivedMs: receivedMs, isAllowed: false },
  ) {
    this.#parts = parts
    this.#quotaAdmission = arrival
    this.#receivedMs = receivedMs
    this.request = request
    this.call = call
    this.#topics = request.topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ index, records }) => {
        const batch = new SentBatch(this, name, index, records)
        this.#batches.push(batch)
        return batch
      }),
    }))
    this.#openCount += this.#batches.length
  }

  start(): void {
    this.#quotaAdmission.isAllowed ||= this.#parts.quota.waitMs(this) === 0
    if (this.#quotaAdmission.isAllowed && this.#storeSmall()) this.batchEnded()
    // Block the connection meanwhile, because its later requests must not overtake this one.
    else this.call.connection.exclusive(this.#storeLater()).catch((error) => this.call.fail(error))
  }

  /** Refuses all batches. Called instead of `start`. */
  refuse(error: unknown): void {
    this.#refuseAll(error)
    this.batchEnded()
  }

  batchEnded(): void {
    if (--this.#openCount > 0) return
    const { call } = this
    if (this.request.acks !== 0) {
      call.respond({ topics: this.#topics, throttleTimeMs: this.#parts.quota.waitMs(this) })
      return
    }
    const refused = this.#batches.find(({ errorCode }) => errorCode !== ErrorCode.NONE)
    if (refused) call.fail(new Refusal(refused.errorCode, refused.errorMessage ?? ''))
    else call.endSilently()
  }

  /**
   * Waits for a batch's extra copies or sync, up to the request's timeout as in Kafka: a client retry after an error
   * can store the batch twice. The connection's limit on open requests bounds the waiting batches.
   */
  batchWritten(sent: SentBatch, isConfirmed: boolean): void {
    const { confirmations, store } = this.#parts.broker
    const { copies, needsSync, quorum } = sent
    if (isConfirmed && !needsSync && !quorum && copies <= confirmations.usualCopies) sent.end('stored')
    else
      confirmations.wait({
        end: sent.logEnd ?? store.confirmedEnd,
        copies,
        quorum,
        needsSync,
        dueMs: this.#receivedMs + Math.max(this.request.timeoutMs, WAIT_MS_MIN),
        isWanted: () => !this.#parts.isStopped() && !this.call.connection.isClosed,
        ended: (outcome) => sent.end(outcome),
      })
  }

  errorOf(sent: SentBatch, error: ErrorFields): ErrorFields {
    return this.#parts.gaps.errorOf(sent, error)
  }

  /**
   * Stores batches up to the next large one, or until this turn's work budget is used.
   * @returns whether no batch is left
   */
  #storeSmall(): boolean {
    const { batches, firstBatches, quota } = this.#parts
    let steps = 0
    for (; this.#next < this.#batches.length; this.#next++) {
      if (steps >= STEPS_PER_TURN) return false
      const sent = this.#batches[this.#next] as SentBatch
      try {
        const batch = admitBatch(this.#parts, sent)
        firstBatches.check(batch)
        const bytes = batches.storeSmall(batch)
        if (bytes === undefined) {
          this.#largeBatch = batch
          return false
        }
        quota.charge(batch, bytes)
        steps += BATCH_STEPS + batches.stepsOf(batch, bytes)
      } catch (error) {
        this.#refuse(sent, error)
        // Charge a refused batch as much work, because even a small one may have been decompressed to many bytes.
        steps += SLOW_STEPS + sent.bytes.length
      }
      sent.forgetBytes()
      if (steps >= SLOW_STEPS) this.call.connection.countSlowRequest()
    }
    return true
  }

  async #storeLater(): Promise<void> {
    const { connection } = this.call
    const { slices } = this.#parts
    const bytes = this.#copyRemainingBatches()
    connection.countRetained(bytes)
    try {
      if (!this.#quotaAdmission.isAllowed) await this.#awaitQuota()
      do await (this.#largeBatch ? this.#storeLarge(this.#largeBatch) : slices.pause())
      while (!this.#storeSmall())
    } finally {
      connection.countRetained(-bytes)
    }
    this.batchEnded()
  }

  async #awaitQuota(): Promise<void> {
    try {
      await this.#parts.quota.whenAllowed(this, this.#quotaAdmission.arrivedMs)
      this.#quotaAdmission.isAllowed = true
    } catch (error) {
      this.#refuseAll(error)
    }
  }

  async #storeLarge(batch: AdmittedBatch): Promise<void> {
    const { batches, quota } = this.#parts
    try {
      quota.charge(batch, await batches.storeLarge(batch))
    } catch (error) {
      this.#refuse(batch.sent, error)
    }
    batch.sent.forgetBytes()
    this.#largeBatch = undefined
    this.#next++
  }

  /** Copies the remaining batches, because the connection reuses its buffers. @returns their size */
  #copyRemainingBatches(): number {
    let bytes = 0
    const left = this.#batches.slice(this.#next)
    // Use one buffer for all: a buffer per batch would take several times the size of a small batch.
    const kept = Buffer.allocUnsafeSlow(left.reduce((sum, sent) => sum + sent.bytes.length, 0))
    for (const sent of left) {
      sent.bytes = kept.subarray(bytes, bytes + sent.bytes.copy(kept, bytes))
      bytes += sent.bytes.length
    }
    return bytes
  }

  #refuseAll(error: unknown): void {
    for (const sent of this.#batches) this.#refuse(sent, error)
    this.#next = this.#batches.length
  }

  #refuse(sent: SentBatch, error: unknown): void {
    if (!(error instanceof Refusal || error instanceof MqError))
      this.#parts.log.error(
        { err: error, topic: sent.topicName },
        'could not store a batch of a Kafka client',
      )
    const fields = errorFieldsOf(error, 'leader')
    // Log the reason, because librdkafka shows only the code, which does not say which limit applies.
    if (fields.errorCode === ErrorCode.MESSAGE_TOO_LARGE)
      this.#parts.log.warn(
        { topic: sent.topicName, reason: fields.errorMessage },
        'refused a batch of a Kafka client as too large',
      )
    if (error instanceof InvalidRecords) {
      sent.recordErrors = error.errors.slice(0, Math.max(RECORD_ERRORS_MAX - this.#recordErrorCount, 1))
      this.#recordErrorCount += sent.recordErrors.length
    }
    this.#parts.firstBatches.refused(sent)
    sent.refuse(fields)
  }
}
