import { MqError } from '../../../../base/errors.ts'
import { remoteOf } from '../../../../base/peer.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { hasAppendTimeAt, isSyncDue } from '../../../../broker/retention/topic-policies.ts'
import { BATCH_PROPERTIES_BYTES_MAX, RecordSender } from '../../../../broker/send/record-sender.ts'
import { checkZstdWindows } from '../../../../protocol/batch/batch-compression.ts'
import { BatchAt } from '../../../../protocol/batch/batch-layout.ts'
import { RecordWalk } from '../../../../protocol/batch/record-walk.ts'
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

/** Limit of a batch as single messages, of which each has more than 100 bytes of its own. */
const STORED_BYTES_MAX = 64 * 1024 * 1024

/** A record is one step of work, and so are these bytes. */
const STEP_BYTES_SHIFT = 10

/** Returns the steps that records take. */
export function stepsOf(count: number, bytes: number): number {
  return count + (bytes >> STEP_BYTES_SHIFT)
}

const bornHosts = new WeakMap<KafkaConnection, Buffer>()

/**
 * Appends one batch at a time to its queue. The order of the calls is `begin`, `check` until it is done, and `judge`.
 * Then comes `appendWhole` if it `isWhole`; otherwise `open`, `write` until it is done, and `commit`. After a pause,
 * `resume` must come first.
 */
export class BatchAppender {
  readonly #parts: GatewayParts
  readonly #broker: Broker
  readonly #sender: RecordSender
  readonly #check: RecordCheck
  readonly #walk = new RecordWalk()
  readonly #form = new StoredForm()
  readonly #marks = new ProducerMarkWriter()
  #batch: AdmittedBatch | undefined
  #records: Buffer = Buffer.alloc(0)
  #whole: Buffer | undefined
  #isIndexed = false
  /** Number of records at the start of the batch that the queue has from before a crash, and their offset. */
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

  /** Whether the sequences of the batch's queue are known. */
  get isKnown(): boolean {
    return this.#present().header.producerId < 0 || this.#broker.producers.isKnown(this.#sender.queue)
  }

  /** The rest of a batch that was stored singly before a crash is not whole. A pause can lower the feature level. */
  get isWhole(): boolean {
    return this.#whole !== undefined && this.#storedCount === 0 && this.#parts.state.topicForms.isAllowed
  }

  /**
   * @param records those of the batch, not compressed
   * @param whole the batch as it is to be stored; undefined for single messages. Its header may be changed
   * @throws MqError notWritable, topicNotExist; BatchFault invalid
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
    // the settings may have changed while the batch has waited
    const policy = this.#broker.policies.of(topic.name)
    this.#batch = policy === batch.policy ? batch : { ...batch, policy }
    this.#whole = whole
    this.#isIndexed =
      whole !== undefined && this.#parts.state.topicForms.isIndexed(topic.name, this.#parts.settings)
    this.#records = records
    this.#walk.begin(records, 0, records.length, header.count)
    this.#check.begin()
  }

  /** @throws MqError notWritable, topicNotExist */
  resume(): void {
    this.#sender.checkOpen()
  }

  /**
   * Checks the next records.
   * @returns whether all are checked
   * @throws Refusal INVALID_RECORD, INVALID_TIMESTAMP, MESSAGE_TOO_LARGE, RECORD_LIST_TOO_LARGE
   */
  check(stepsMax: number): boolean {
    const batch = this.#present()
    const walk = this.#walk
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
   * Compares the batch with the earlier ones of its producer.
   * @returns false if the queue has it. Then it gets the result of the original
   * @throws Refusal, MqError busy
   */
  judge(): boolean {
    const { header, sent } = this.#present()
    const { producers } = this.#broker
    const { queue } = this.#sender
    this.#storedCount = 0
    if (header.producerId < 0) return true
    if (header.isTransactional) sent.quorum = verifyTransactional(this.#parts, this.#present())
    const verdict = producers.check(queue, header)
    if (verdict.kind === 'new') return true
    if (verdict.kind === 'rest') {
      this.#storedCount = verdict.storedCount
      this.#storedOffset = verdict.firstOffset
      return true
    }
    if (verdict.kind !== 'duplicate') throw refusalOf(verdict.kind, this.#present())
    const { refusal } = this.#broker.confirmations
    if (refusal !== undefined && verdict.endOffset > queue.maxOffset)
      throw new Refusal(ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND, refusal)
    sent.baseOffset = verdict.firstOffset
    this.#noteSync()
    sent.logStartOffset = this.#broker.views.of(queue, 'topic').start
    this.#withOriginalTime(producers.whenConfirmed(queue, verdict.endOffset)).then(
      (outcome) => sent.appended(outcome),
      (error) => sent.owner.call.fail(error),
    )
    return false
  }

  /**
   * Afterwards the store gives the batch its result.
   * @throws as `open`
   */
  appendWhole(): void {
    const { header, policy, sent } = this.#present()
    const whole = this.#whole as Buffer
    this.#admit()
    this.#place()
    const latestMs = policy.hasAppendTime ? sent.logAppendTimeMs : this.#check.latestMs
    setBatchTime(whole, latestMs, policy.hasAppendTime)
    this.#sender.sendWhole(whole, header, latestMs, sent)
    this.#noteAppended()
  }

  /**
   * @param isStaged whether `write` may pause
   * @throws Refusal MESSAGE_TOO_LARGE, NOT_ENOUGH_REPLICAS, MqError notMaster, notWritable, busy
   */
  open(isStaged: boolean): void {
    const { header, sent } = this.#present()
    this.#checkFits(this.#singlesBytesMax(), this.#sender.bytesMax)
    this.#admit()
    const count = header.count - this.#storedCount
    this.#isStaged = isStaged
    if (isStaged) this.#sender.stage(count, this.#singlesBytesMax(), sent)
    else this.#sender.reserve(count, this.#singlesBytesMax(), sent)
    this.#place()
    if (header.producerId >= 0) this.#marks.begin(header)
    this.#walk.begin(this.#records, 0, this.#records.length, header.count)
  }

  /** @returns whether all records are written */
  write(stepsMax: number): boolean {
    const { header, policy, sent } = this.#present()
    const walk = this.#walk
    const form = this.#form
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
   * Afterwards the store gives the batch its result.
   * @throws for a staged batch: as `judge` and `open`
   */
  commit(): void {
    const storedCount = this.#storedCount
    if (this.#isStaged) {
      // another connection of the producer may have sent it meanwhile
      if (!this.judge()) return
      if (this.#storedCount !== storedCount) throw new MqError('busy', 'the queue has changed. Try again')
      this.#place()
    }
    this.#sender.commit()
    this.#noteAppended()
  }

  /** Must be called at the end, also after an error. */
  release(): void {
    this.#sender.release()
    this.#batch = undefined
    this.#whole = undefined
  }

  #present(): AdmittedBatch {
    return this.#batch as AdmittedBatch
  }

  /** Upper limit for the size of the checked records as single messages. */
  #singlesBytesMax(): number {
    return (
      this.#check.bytesMax +
      this.#present().header.count * (this.#sender.overheadBytes + PRODUCER_MARK_BYTES_MAX)
    )
  }

  /** @throws Refusal NOT_ENOUGH_REPLICAS */
  #admit(): void {
    const { sent } = this.#present()
    const { refusal } = this.#broker.confirmations
    // this code tells the client that nothing of the batch is stored
    if (this.#storedCount === 0 && refusal !== undefined)
      throw new Refusal(ErrorCode.NOT_ENOUGH_REPLICAS, refusal)
    if (this.#storedCount === 0 && this.#broker.confirmations.lacks(sent.copies))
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

  /** Notes the offset and the append time that the batch would get now. */
  #place(): void {
    const { policy, sent, topic } = this.#present()
    if (this.#broker.policies.of(topic.name).hasAppendTime !== policy.hasAppendTime)
      throw new MqError('busy', 'message.timestamp.type has changed. Try again')
    if (policy.hasAppendTime) sent.logAppendTimeMs = this.#broker.store.nextStoreTimestampMs
    this.#offset = this.#sender.queue.nextOffset
  }

  #noteAppended(): void {
    const { header, sent } = this.#present()
    const { queue } = this.#sender
    const storedCount = this.#storedCount
    if (header.producerId >= 0) this.#broker.producers.note(queue, header, this.#offset, storedCount)
    sent.baseOffset = storedCount > 0 ? this.#storedOffset : this.#offset
    sent.logEnd = this.#broker.store.log.end
    this.#noteSync()
    sent.logStartOffset = this.#broker.views.of(queue, 'topic').start
  }

  /** Gives a repeated batch the append time of its original, which is readable when it is confirmed. */
  #withOriginalTime<Outcome>(confirmed: Promise<Outcome>): Promise<Outcome> {
    const { sent, topic } = this.#present()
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

  #noteSync(): void {
    const { header, policy, sent } = this.#present()
    sent.needsSync = isSyncDue(policy, sent.baseOffset, header.count, this.#broker.store.settings)
  }

  #checkSize(): true {
    const { header, policy, sent } = this.#present()
    if (policy.isUncompressed)
      checkBatchBytes(this.#parts, policy, BatchAt.RECORDS + this.#records.length, 'the uncompressed batch')
    // readers that need single messages unpack all of a whole batch
    this.#checkFits(this.#singlesBytesMax(), STORED_BYTES_MAX)
    const whole = this.#whole
    if (!whole) return true
    if (whole !== sent.bytes) checkBatchBytes(this.#parts, policy, whole.length, 'the recompressed batch')
    // a retry stores its record singly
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
