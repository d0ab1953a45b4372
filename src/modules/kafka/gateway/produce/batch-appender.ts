import { MqError } from '../../../../base/errors.ts'
import { remoteOf } from '../../../../base/peer.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { hasAppendTimeAt, isSyncDue } from '../../../../broker/retention/topic-policies.ts'
import { BATCH_PROPERTIES_BYTES_MAX, RecordSender } from '../../../../broker/send/record-sender.ts'
import { checkZstdWindows } from '../../../../protocol/batch/batch-compression.ts'
import { BatchAt } from '../../../../protocol/batch/batch-layout.ts'
import { KafkaRecordCursor } from '../../../../protocol/batch/kafka-record-cursor.ts'
import { StoredForm } from '../../../../protocol/batch/stored-form.ts'
import { hostBytes } from '../../../../protocol/message/message-codec.ts'
import { PRODUCER_MARK_BYTES_MAX, ProducerMarkWriter } from '../../../../protocol/message/producer-mark.ts'
import { ErrorCode } from '../codec/error-code.ts'
import type { KafkaConnection } from '../kafka-connection.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { minInsyncOf } from '../min-insync.ts'
import { NO_TIME } from '../records/record-time.ts'
import { Refusal } from '../refusal.ts'
import { checkBatchBytes } from './admission.ts'
import { setBatchTime } from './batch-time.ts'
import { EARLY_TIMES, RecordCheck } from './record-check.ts'
import type { AdmittedBatch } from './sent-batch.ts'
import { verifyTransactional } from './verification.ts'

/** Size limit for a batch when stored as single messages, each of which adds more than 100 bytes. */
const STORED_BYTES_MAX = 64 * 1024 * 1024

/** For time slicing, each record and each 2^10 bytes count as one step of work. */
const STEP_BYTES_SHIFT = 10

/** Estimates the work for these records, in time-slicing steps. */
export function stepsOf(count: number, bytes: number): number {
  return count + (bytes >> STEP_BYTES_SHIFT)
}

const bornHosts = new WeakMap<KafkaConnection, Buffer>()

/**
 * Appends one batch at a time to its queue. Call `begin`, `check` until it is done, and `checkSequence`. Then call
 * `appendWhole` if it `isWhole`; otherwise `open`, `write` until it is done, and `commit`. After a pause, call `resume`
 * first.
 */
export class BatchAppender {
  readonly #parts: GatewayParts
  readonly #broker: Broker
  readonly #sender: RecordSender
  readonly #check: RecordCheck
  readonly #recordCursor = new KafkaRecordCursor()
  readonly #storedForm = new StoredForm()
  readonly #marks = new ProducerMarkWriter()
  #batch: AdmittedBatch | undefined
  #records: Buffer = Buffer.alloc(0)
  #whole: Buffer | undefined
  #isIndexed = false
  /** How many leading records of the batch were stored before a crash. `#storedOffset` is their first offset. */
  #storedCount = 0
  #storedOffset = 0
  /** Offset in the queue of the first record that is written. */
  #offset = 0
  #isStaged = false

  constructor(parts: GatewayParts) {
    const { broker } = parts
    this.#parts = parts
    this.#broker = broker
    this.#sender = new RecordSender(broker)
    this.#check = new RecordCheck(broker)
  }

  /** Whether the producer sequences of the batch's queue are loaded, or are not needed. */
  get areProducersLoaded(): boolean {
    return this.#currentBatch().header.producerId < 0 || this.#broker.producers.isKnown(this.#sender.queue)
  }

  /** Whether the batch is stored as one record. Not if a crash left it partly stored, or the feature level fell. */
  get isWhole(): boolean {
    return this.#whole !== undefined && this.#storedCount === 0 && this.#parts.state.topicForms.isAllowed
  }

  /**
   * @param records the batch's uncompressed records
   * @param whole the batch as it is to be stored; undefined for single messages. Its header may be changed
   * @throws MqError notWritable, topicNotExist; BatchError invalid
   */
  begin(batch: AdmittedBatch, records: Buffer, whole: Buffer | undefined): void {
    const { header, sent, topic } = batch
    if (header.compression === 'zstd') checkZstdWindows(sent.bytes.subarray(BatchAt.RECORDS))
    const { connection } = sent.owner.call
    let bornHost = bornHosts.get(connection)
    if (!bornHost) {
      bornHost = hostBytes(remoteOf(connection))
      bornHosts.set(connection, bornHost)
    }
    this.#sender.begin(topic, batch.queueId, bornHost)
    if (sent.owner.request.acks === -1)
      sent.copies = this.#broker.confirmations.copiesFor(minInsyncOf(this.#parts, topic.name))
    // Read the policy again, because the settings may have changed while the batch waited.
    const policy = this.#broker.policies.of(topic.name)
    this.#batch = policy === batch.policy ? batch : { ...batch, policy }
    this.#whole = whole
    this.#isIndexed =
      whole !== undefined && this.#parts.state.topicForms.isIndexed(topic.name, this.#parts.settings)
    this.#records = records
    this.#recordCursor.begin(records, 0, records.length, header.count)
    this.#check.begin()
  }

  /** Checks that the queue is still writable after a pause. @throws MqError notWritable, topicNotExist */
  resume(): void {
    this.#sender.checkOpen()
  }

  /**
   * Checks the next records.
   * @returns whether all are checked
   * @throws Refusal INVALID_RECORD, INVALID_TIMESTAMP, MESSAGE_TOO_LARGE, RECORD_LIST_TOO_LARGE
   */
  check(stepsMax: number): boolean {
    const batch = this.#currentBatch()
    const walk = this.#recordCursor
    for (let steps = 0; steps < stepsMax; steps += stepsOf(1, walk.bytes)) {
      if (!walk.next()) {
        this.#check.end()
        return this.#checkSize()
      }
      this.#check.add(walk, batch)
      if (this.#isIndexed) this.#sender.addKeys(walk)
    }
    return false
  }

  /**
   * Checks the batch's epoch and sequence against its producer's earlier batches.
   * @returns false for a duplicate, which gets the result of the original
   * @throws Refusal, MqError busy
   */
  checkSequence(): boolean {
    const { header, sent } = this.#currentBatch()
    const { producers } = this.#broker
    const { queue } = this.#sender
    this.#storedCount = 0
    if (header.producerId < 0) return true
    if (header.isTransactional) sent.quorum = verifyTransactional(this.#parts, this.#currentBatch())
    const verdict = producers.check(queue, header)
    if (verdict.kind === 'new') return true
    if (verdict.kind === 'rest') {
      this.#storedCount = verdict.storedCount
      this.#storedOffset = verdict.firstOffset
      return true
    }
    if (verdict.kind !== 'duplicate') throw refusalOf(verdict.kind, this.#currentBatch())
    const { refusal } = this.#broker.confirmations
    if (refusal !== undefined && verdict.endOffset > queue.maxOffset)
      throw new Refusal(ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND, refusal)
    sent.baseOffset = verdict.firstOffset
    this.#updateNeedsSync()
    sent.logStartOffset = this.#broker.views.of(queue, 'topic').start
    this.#withOriginalTime(producers.whenConfirmed(queue, verdict.endOffset)).then(
      (outcome) => sent.appended(outcome),
      (error) => sent.owner.call.fail(error),
    )
    return false
  }

  /**
   * Appends the batch as one stored record. The store reports the result to the batch later.
   * @throws as `open`
   */
  appendWhole(): void {
    const { header, policy, sent } = this.#currentBatch()
    const whole = this.#whole as Buffer
    this.#checkReplicas()
    this.#assignOffsetAndTime()
    const latestMs = policy.hasAppendTime ? sent.logAppendTimeMs : this.#check.latestMs
    setBatchTime(whole, latestMs, policy.hasAppendTime)
    this.#sender.sendWhole(whole, header, latestMs, sent)
    this.#recordAppend()
  }

  /**
   * Reserves log space for single messages. @param isStaged whether `write` may pause
   * @throws Refusal MESSAGE_TOO_LARGE, NOT_ENOUGH_REPLICAS, MqError notMaster, notWritable, busy
   */
  open(isStaged: boolean): void {
    const { header, sent } = this.#currentBatch()
    this.#checkFits(this.#singlesBytesMax(), this.#sender.bytesMax)
    this.#checkReplicas()
    const count = header.count - this.#storedCount
    this.#isStaged = isStaged
    if (isStaged) this.#sender.stage(count, this.#singlesBytesMax(), sent)
    else this.#sender.reserve(count, this.#singlesBytesMax(), sent)
    this.#assignOffsetAndTime()
    if (header.producerId >= 0) this.#marks.begin(header)
    this.#recordCursor.begin(this.#records, 0, this.#records.length, header.count)
  }

  /** @returns whether all records are written */
  write(stepsMax: number): boolean {
    const { header, policy, sent } = this.#currentBatch()
    const walk = this.#recordCursor
    const form = this.#storedForm
    for (let steps = 0; steps < stepsMax; steps += stepsOf(1, walk.bytes)) {
      if (!walk.next()) return true
      if (walk.index < this.#storedCount) continue
      form.set(walk)
      if (header.producerId >= 0)
        form.propertiesEnd = this.#marks.put(form.properties, form.propertiesEnd, walk.index)
      this.#sender.add(form, policy.hasAppendTime ? sent.logAppendTimeMs : header.baseTimeMs + walk.timeDelta)
    }
    return false
  }

  /**
   * Commits the written messages. The store reports the result to the batch later.
   * @throws for a staged batch: as `checkSequence` and `open`
   */
  commit(): void {
    const storedCount = this.#storedCount
    if (this.#isStaged) {
      // Check again, because the producer may have sent the same batch on another connection meanwhile.
      if (!this.checkSequence()) return
      if (this.#storedCount !== storedCount) throw new MqError('busy', 'the queue has changed. Try again')
      this.#assignOffsetAndTime()
    }
    this.#sender.commit()
    this.#recordAppend()
  }

  /** Releases the current batch. Must be called at the end, also after an error. */
  release(): void {
    this.#sender.release()
    this.#batch = undefined
    this.#whole = undefined
  }

  #currentBatch(): AdmittedBatch {
    return this.#batch as AdmittedBatch
  }

  /** Upper limit for the size of the checked records as single messages. */
  #singlesBytesMax(): number {
    return (
      this.#check.bytesMax +
      this.#currentBatch().header.count * (this.#sender.overheadBytes + PRODUCER_MARK_BYTES_MAX)
    )
  }

  /** Checks that enough replicas are available. @throws Refusal NOT_ENOUGH_REPLICAS */
  #checkReplicas(): void {
    const { sent } = this.#currentBatch()
    const { refusal } = this.#broker.confirmations
    // Refuse only if no record is stored yet, because NOT_ENOUGH_REPLICAS tells the client that nothing was stored.
    if (this.#storedCount === 0 && refusal !== undefined)
      throw new Refusal(ErrorCode.NOT_ENOUGH_REPLICAS, refusal)
    if (this.#storedCount === 0 && this.#broker.confirmations.lacksInSyncReplicas(sent.copies))
      throw new Refusal(
        ErrorCode.NOT_ENOUGH_REPLICAS,
        `the batch is not stored, because fewer than ${sent.copies} replicas are in sync (min.insync.replicas, inSyncReplicas)`,
      )
    if (this.#storedCount === 0 && !this.#broker.confirmations.reaches(sent.quorum))
      throw new Refusal(
        ErrorCode.NOT_ENOUGH_REPLICAS,
        'the batch is not stored, because a slave that its transaction needs is away',
      )
    if (this.#check.hasEarlyTime) this.#broker.store.features.use(EARLY_TIMES)
  }

  /** Records the offset and the append time that the batch would get now. */
  #assignOffsetAndTime(): void {
    const { policy, sent, topic } = this.#currentBatch()
    if (this.#broker.policies.of(topic.name).hasAppendTime !== policy.hasAppendTime)
      throw new MqError('busy', 'message.timestamp.type has changed. Try again')
    if (policy.hasAppendTime) sent.logAppendTimeMs = this.#broker.store.nextStoreTimestampMs
    this.#offset = this.#sender.queue.nextOffset
  }

  #recordAppend(): void {
    const { header, sent } = this.#currentBatch()
    const { queue } = this.#sender
    const storedCount = this.#storedCount
    if (header.producerId >= 0) this.#broker.producers.recordAppend(queue, header, this.#offset, storedCount)
    sent.baseOffset = storedCount > 0 ? this.#storedOffset : this.#offset
    sent.logEnd = this.#broker.store.log.end
    this.#updateNeedsSync()
    sent.logStartOffset = this.#broker.views.of(queue, 'topic').start
  }

  /** Gives a duplicate batch the append time of the original batch, once the store has confirmed the original. */
  #withOriginalTime<Outcome>(confirmed: Promise<Outcome>): Promise<Outcome> {
    const { sent, topic } = this.#currentBatch()
    const { policies, store } = this.#broker
    const { queue } = this.#sender
    sent.logAppendTimeMs = NO_TIME
    if (!hasAppendTimeAt(policies.of(topic.name), queue.queueId, sent.baseOffset)) return confirmed
    return confirmed.then(async (outcome) => {
      if (store.isOpen && !queue.isDeleted && !store.sealed.remoteRun(queue, sent.baseOffset))
        sent.logAppendTimeMs = (await store.search.storedMsAt(queue, sent.baseOffset)) ?? NO_TIME
      return outcome
    })
  }

  #updateNeedsSync(): void {
    const { header, policy, sent } = this.#currentBatch()
    sent.needsSync = isSyncDue(policy, sent.baseOffset, header.count, this.#broker.store.settings)
  }

  #checkSize(): true {
    const { header, policy, sent } = this.#currentBatch()
    if (policy.isUncompressed)
      checkBatchBytes(this.#parts, policy, BatchAt.RECORDS + this.#records.length, 'the uncompressed batch')
    // This limit applies to whole batches too, because some readers unpack them into single messages.
    this.#checkFits(this.#singlesBytesMax(), STORED_BYTES_MAX)
    const whole = this.#whole
    if (!whole) return true
    if (whole !== sent.bytes) checkBatchBytes(this.#parts, policy, whole.length, 'the recompressed batch')
    // Each record must also fit alone, because a consumer retry stores it as a single message.
    const bodyBytes = Math.max(whole.length, header.count, this.#check.largestBytesMax)
    this.#checkFits(
      bodyBytes + this.#sender.overheadBytes + BATCH_PROPERTIES_BYTES_MAX,
      this.#sender.bytesMax,
    )
    return true
  }

  #checkFits(bytes: number, bytesMax: number): void {
    if (bytes <= bytesMax) return
    const advice = bytesMax < STORED_BYTES_MAX ? ', or use a store with a larger mappedFileSizeCommitLog' : ''
    throw new Refusal(
      ErrorCode.MESSAGE_TOO_LARGE,
      `the batch may take ${bytes} bytes of the log, more than ${bytesMax}: send it in parts${advice}`,
    )
  }
}

function refusalOf(
  kind: 'loading' | 'oldEpoch' | 'outOfOrder' | 'openTransaction',
  { header }: AdmittedBatch,
): Error {
  const { epoch, firstSequence, producerId } = header
  switch (kind) {
    case 'loading':
      return new MqError('busy', 'the broker is still reading the producers of this partition')
    case 'oldEpoch':
      return new Refusal(
        ErrorCode.INVALID_PRODUCER_EPOCH,
        `producer ${producerId} has a newer epoch than ${epoch}`,
      )
    case 'outOfOrder':
      return new Refusal(
        ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
        `${firstSequence} is not the next sequence of producer ${producerId}`,
      )
    case 'openTransaction':
      return new Refusal(
        ErrorCode.INVALID_TXN_STATE,
        `producer ${producerId} has an open transaction, and the batch does not belong to it`,
      )
  }
}
