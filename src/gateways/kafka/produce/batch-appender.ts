import { MqError } from '../../../base/errors.ts'
import { remoteOf } from '../../../base/peer.ts'
import type { Feature } from '../../../base/release.ts'
import type { Broker } from '../../../broker/broker.ts'
import { hasAppendTimeAt, type TopicPolicy } from '../../../broker/retention/topic-policies.ts'
import { RecordSender } from '../../../broker/send/record-sender.ts'
import { BatchAt } from '../../../protocol/batch/batch-layout.ts'
import { RecordWalk } from '../../../protocol/batch/record-walk.ts'
import { StoredForm, storedBytesMax } from '../../../protocol/batch/stored-form.ts'
import { hostBytes } from '../../../protocol/message/message-codec.ts'
import { PRODUCER_MARK_BYTES_MAX, ProducerMarkWriter } from '../../../protocol/message/producer-mark.ts'
import { STORED_BODY_BYTES_MAX } from '../../../protocol/model/body-limits.ts'
import { ErrorCode } from '../codec/error-code.ts'
import type { KafkaConnection } from '../kafka-connection.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { minInsyncOf } from '../min-insync.ts'
import { NO_TIME, TIME_MS_MAX, TIME_MS_MIN } from '../records/record-time.ts'
import { Refusal } from '../refusal.ts'
import { checkBatchBytes } from './admission.ts'
import type { AdmittedBatch } from './sent-batch.ts'
import { verifyTransactional } from './verification.ts'

/** Times before 1970. Older programs return them as `NO_TIME`. */
const EARLY_TIMES: Feature = { name: 'early-times', level: 4 }

/** Limit of a batch in the log, where each record has more than 100 bytes of its own. */
const STORED_BYTES_MAX = 64 * 1024 * 1024

/** A record is one step of work, and so are these bytes. */
const STEP_BYTES_SHIFT = 10

/** Returns the steps that records take. */
export function stepsOf(count: number, bytes: number): number {
  return count + (bytes >> STEP_BYTES_SHIFT)
}

const bornHosts = new WeakMap<KafkaConnection, Buffer>()

/**
 * Turns the records of one batch at a time into messages of its queue. The order of the calls is `begin`, `check`
 * until it is done, `judge`, `open`, `write` until it is done, `commit`. After a pause, `resume` must come first.
 */
export class BatchAppender {
  readonly #parts: GatewayParts
  readonly #broker: Broker
  readonly #sender: RecordSender
  readonly #walk = new RecordWalk()
  readonly #form = new StoredForm()
  readonly #marks = new ProducerMarkWriter()
  #batch: AdmittedBatch | undefined
  #records: Buffer = Buffer.alloc(0)
  /** Upper limit for the size of the checked records in the log. */
  #bytesMax = 0
  /** Number of records at the start of the batch that the queue has from before a crash, and their offset. */
  #storedCount = 0
  #storedOffset = 0
  /** Offset in the queue of the first record that is written. */
  #offset = 0
  #isStaged = false
  #hasEarlyTime = false

  constructor(parts: GatewayParts) {
    const { broker } = parts
    this.#parts = parts
    this.#broker = broker
    this.#sender = new RecordSender(broker)
  }

  /** Whether the sequences of the batch's queue are known. */
  get isKnown(): boolean {
    return this.#present.header.producerId < 0 || this.#broker.producers.isKnown(this.#sender.queue)
  }

  /**
   * @param records those of the batch, not compressed
   * @throws MqError notWritable, topicNotExist
   */
  begin(batch: AdmittedBatch, records: Buffer): void {
    const { header, sent, topic } = batch
    const { connection } = sent.owner.call
    let bornHost = bornHosts.get(connection)
    if (!bornHost) {
      bornHost = hostBytes(remoteOf(connection))
      bornHosts.set(connection, bornHost)
    }
    this.#sender.begin(topic, sent.index, bornHost)
    if (sent.owner.request.acks === -1)
      sent.copies = this.#broker.confirmations.copiesFor(minInsyncOf(this.#parts, topic.name))
    // the settings may have changed while the batch has waited
    const policy = this.#broker.policies.of(topic.name)
    this.#batch = policy === batch.policy ? batch : { ...batch, policy }
    this.#hasEarlyTime = false
    this.#records = records
    this.#walk.begin(records, 0, records.length, header.count)
    this.#bytesMax = header.count * (this.#sender.overheadBytes + PRODUCER_MARK_BYTES_MAX)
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
    const { header, policy } = this.#present
    const { maxMessageSize } = this.#broker.settings
    const nowMs = this.#broker.host.clock.nowMs()
    const walk = this.#walk
    for (let steps = 0; steps < stepsMax; steps += stepsOf(1, walk.bytes)) {
      if (!walk.next()) return this.#checkSize()
      const { bytes, index } = walk
      if (!policy.hasAppendTime) this.#checkTime(index, header.baseTimeMs + walk.timeDelta, nowMs)
      if (walk.keyBytes < 0 && policy.isCompacted)
        throw new Refusal(ErrorCode.INVALID_RECORD, `record ${index} has no key, but the topic is compacted`)
      const storedBytes = storedBytesMax(walk)
      if (storedBytes > STORED_BODY_BYTES_MAX && bytes > maxMessageSize)
        throw new Refusal(
          ErrorCode.MESSAGE_TOO_LARGE,
          `record ${index} may take ${storedBytes} bytes of the log, more than ${STORED_BODY_BYTES_MAX}`,
        )
      this.#bytesMax += storedBytes
    }
    return false
  }

  /**
   * Compares the batch with the earlier ones of its producer.
   * @returns false if the queue has it. Then it gets the result of the original
   * @throws Refusal, MqError busy
   */
  judge(): boolean {
    const { header, sent } = this.#present
    const { producers } = this.#broker
    const { queue } = this.#sender
    this.#storedCount = 0
    if (header.producerId < 0) return true
    if (header.isTransactional) sent.quorum = verifyTransactional(this.#parts, this.#present)
    const verdict = producers.check(queue, header)
    if (verdict.kind === 'new') return true
    if (verdict.kind === 'rest') {
      this.#storedCount = verdict.storedCount
      this.#storedOffset = verdict.firstOffset
      return true
    }
    if (verdict.kind !== 'duplicate') throw refusalOf(verdict.kind, this.#present)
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
   * @param isStaged whether `write` may pause
   * @throws Refusal NOT_ENOUGH_REPLICAS, MqError notMaster, notWritable, busy
   */
  open(isStaged: boolean): void {
    const { header, policy, sent } = this.#present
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
    if (this.#hasEarlyTime) this.#broker.store.features.use(EARLY_TIMES)
    const count = header.count - this.#storedCount
    this.#isStaged = isStaged
    if (isStaged) this.#sender.stage(count, this.#bytesMax, sent)
    else this.#sender.reserve(count, this.#bytesMax, sent)
    this.#offset = this.#sender.queue.nextOffset
    if (policy.hasAppendTime) sent.logAppendTimeMs = this.#broker.store.nextStoreTimestampMs
    if (header.producerId >= 0) this.#marks.begin(header)
    this.#walk.begin(this.#records, 0, this.#records.length, header.count)
  }

  /** @returns whether all records are written */
  write(stepsMax: number): boolean {
    const { header, policy, sent } = this.#present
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
    const { header, policy, sent, topic } = this.#present
    const { queue } = this.#sender
    const storedCount = this.#storedCount
    if (this.#isStaged) {
      // another connection of the producer may have sent it meanwhile
      if (!this.judge()) return
      if (this.#storedCount !== storedCount) throw new MqError('busy', 'the queue has changed. Try again')
      if (this.#broker.policies.of(topic.name).hasAppendTime !== policy.hasAppendTime)
        throw new MqError('busy', 'message.timestamp.type has changed. Try again')
      if (policy.hasAppendTime) sent.logAppendTimeMs = this.#broker.store.nextStoreTimestampMs
      this.#offset = queue.nextOffset
    }
    this.#sender.commit()
    if (header.producerId >= 0) this.#broker.producers.note(queue, header, this.#offset, storedCount)
    sent.baseOffset = storedCount > 0 ? this.#storedOffset : this.#offset
    sent.logEnd = this.#broker.store.log.end
    this.#noteSync()
    sent.logStartOffset = this.#broker.views.of(queue, 'topic').start
  }

  /** Must be called at the end, also after an error. */
  release(): void {
    this.#sender.release()
    this.#batch = undefined
  }

  get #present(): AdmittedBatch {
    return this.#batch as AdmittedBatch
  }

  /** Gives a repeated batch the append time of its original, which is readable when it is confirmed. */
  #withOriginalTime<Outcome>(confirmed: Promise<Outcome>): Promise<Outcome> {
    const { sent, topic } = this.#present
    const { policies, store } = this.#broker
    const { queue } = this.#sender
    sent.logAppendTimeMs = NO_TIME
    if (!hasAppendTimeAt(policies.of(topic.name), queue.queueId, sent.baseOffset)) return confirmed
    return confirmed.then(async (outcome) => {
      if (store.isOpen && !queue.isDeleted)
        sent.logAppendTimeMs = (await store.search.storedMsAt(queue, sent.baseOffset)) ?? NO_TIME
      return outcome
    })
  }

  /** @throws Refusal INVALID_TIMESTAMP */
  #checkTime(index: number, timeMs: number, nowMs: number): void {
    checkTimeLimits(index, timeMs, this.#present.policy, nowMs)
    if (timeMs >= NO_TIME) return
    if (!this.#broker.store.features.allows(EARLY_TIMES))
      throw new Refusal(
        ErrorCode.INVALID_TIMESTAMP,
        `record ${index} has a time before 1970, which needs feature level ${EARLY_TIMES.level}. Run: ternmq cluster upgrade`,
      )
    this.#hasEarlyTime = true
  }

  /** `flush.messages` counts by offsets. A `flush.ms` that the broker's own interval does not meet syncs each batch. */
  #noteSync(): void {
    const { header, policy, sent } = this.#present
    const { unsyncedCountMax, unsyncedMsMax } = policy
    sent.needsSync =
      (sent.baseOffset % unsyncedCountMax) + header.count >= unsyncedCountMax ||
      unsyncedMsMax < this.#broker.store.settings.flushIntervalMs
  }

  #checkSize(): true {
    const { policy } = this.#present
    if (policy.isUncompressed)
      checkBatchBytes(this.#parts, policy, BatchAt.RECORDS + this.#records.length, 'the uncompressed batch')
    const bytesMax = Math.min(this.#sender.bytesMax, STORED_BYTES_MAX)
    if (this.#bytesMax <= bytesMax) return true
    const advice = bytesMax < STORED_BYTES_MAX ? ', or use a store with a larger mappedFileSizeCommitLog' : ''
    throw new Refusal(
      ErrorCode.MESSAGE_TOO_LARGE,
      `the batch may take ${this.#bytesMax} bytes of the log, more than ${bytesMax}: send it in parts${advice}`,
    )
  }
}

/** @throws Refusal INVALID_TIMESTAMP */
function checkTimeLimits(index: number, timeMs: number, policy: TopicPolicy, nowMs: number): void {
  if (timeMs < TIME_MS_MIN || timeMs > TIME_MS_MAX)
    throw new Refusal(
      ErrorCode.INVALID_TIMESTAMP,
      `record ${index} has the time ${timeMs}. Give it milliseconds since 1970`,
    )
  const isOutside = nowMs - timeMs > policy.pastMsMax || timeMs - nowMs > policy.futureMsMax
  if (isOutside && timeMs !== NO_TIME)
    throw new Refusal(
      ErrorCode.INVALID_TIMESTAMP,
      `record ${index} has the time ${timeMs}, further from ${nowMs} than message.timestamp.${timeMs < nowMs ? 'before' : 'after'}.max.ms allows`,
    )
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
