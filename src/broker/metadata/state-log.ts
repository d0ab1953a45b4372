import { MqError, messageOf } from '../../base/errors.ts'
import type { Clock, Logger, Timer } from '../../base/host.ts'
import { writeFastJson } from '../../protocol/json/fastjson-writer.ts'
import { JsonFields } from '../../protocol/json/json-fields.ts'
import { ownOffsetOf, RecordScan } from '../../protocol/message/record-scan.ts'
import { PRODUCER_TRANSACTION_TOPIC } from '../../protocol/model/names.ts'
import { MessageDraft } from '../../store/append/message-draft.ts'
import type { AppendOutcome } from '../../store/append/pending-appends.ts'
import type { ConsumeQueue } from '../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { type LoggedState, readState, stateJson, type TransactionState } from '../../gateways/kafka/state/transaction-state.ts'

/** Maximum size of a state with its queues and offsets. */
const STATE_BYTES_MAX = 1024 * 1024

/** Interval at which a record is looked for whose sync is late. */
const POLL_MS = 100

export interface StateLogParts {
  readonly store: MessageStore
  readonly clock: Clock
  readonly log: Logger
  readonly storeHost: Buffer
  readonly addWork: (callback: () => void) => void
}

interface Appended {
  readonly state: TransactionState
  readonly resolve: (outcome: AppendOutcome) => void
  at: number
  outcome: AppendOutcome | undefined
}

/** The queue that has a record for each change of a transactional id. Its body is the whole state, as JSON. */
export class StateLog {
  readonly #parts: StateLogParts
  readonly #onStored: (state: LoggedState) => void
  #appended: Appended[] = []
  #timer: Timer | undefined
  #isStopped = false

  /** @param onStored called for each new record, in their order, when it is as durable as a message that may be read */
  constructor(parts: StateLogParts, onStored: (state: LoggedState) => void) {
    this.#parts = parts
    this.#onStored = onStored
  }

  get start(): number {
    return this.#queue?.localStart ?? 0
  }

  get end(): number {
    return this.#queue?.maxOffset ?? 0
  }

  /** Offset of the last record in the log. */
  get lastRecordAt(): number {
    return Math.max(this.#queue?.lastRecordAt ?? 0, 0)
  }

  /**
   * Lets the queue continue at `next`, if the records before it have expired and this store has never had them. A
   * slave that began later would otherwise take them for lost.
   * @param logOffset none of them is after it in the log
   */
  skipExpired(next: number, logOffset: number): void {
    const { log, store } = this.#parts
    if (next === 0 || this.end > 0 || logOffset >= store.log.minOffset) return
    const ends = [{ topic: PRODUCER_TRANSACTION_TOPIC, queueId: 0, end: next }]
    store.expiredQueues
      .continueAt(ends)
      .catch((error) =>
        log.warn({ error: messageOf(error) }, 'could not save the end of the queue of Kafka transactions'),
      )
  }

  /** Undefined if the record is damaged or has expired. */
  read(at: number): LoggedState | undefined {
    const queue = this.#queue
    const bytes = queue && this.#parts.store.recordOf(queue, at)
    const record = new RecordScan()
    if (!bytes || record.read(bytes, 0, bytes.length, ownOffsetOf(bytes)) !== 'message') return undefined
    return readState(JsonFields.ofFile(bytes.subarray(record.bodyAt, record.bodyEnd), 'transaction'), at)
  }

  /**
   * Adds a record to the batch of this turn.
   * @returns resolves after `onStored`, or with `notWritable` if the record was removed
   * @throws MqError messageIllegal, notWritable, notMaster, busy
   */
  append(state: TransactionState): Promise<AppendOutcome> {
    const { addWork, clock, store, storeHost } = this.#parts
    const topic = store.topic(PRODUCER_TRANSACTION_TOPIC)
    const draft = new MessageDraft()
    draft.queue = store.queues.queue(topic, 0)
    draft.topic = topic.topicBytes
    draft.bornTimestampMs = clock.nowMs()
    draft.bornHost = storeHost
    draft.storeHost = storeHost
    draft.body = Buffer.from(writeFastJson(stateJson(state)))
    draft.bodyEnd = draft.body.length
    if (state.status === 'open' && draft.bodyEnd > STATE_BYTES_MAX)
      throw new MqError(
        'messageIllegal',
        'the transaction has too many partitions and offsets: commit it earlier',
      )
    let resolve: Appended['resolve'] = () => undefined
    const promise = new Promise<AppendOutcome>((given) => {
      resolve = given
    })
    const appended: Appended = { state, resolve, at: 0, outcome: undefined }
    const noteOutcome = (outcome: AppendOutcome): void => {
      appended.outcome = outcome
      addWork(this.#passOn)
    }
    const waiter = { appended: noteOutcome }
    // an open transaction holds up consumers, and the records that would free a full disk
    if (state.status === 'committed' || state.status === 'aborted') store.appendEnding(draft, waiter)
    else store.append(draft, waiter, 0)
    appended.at = draft.queueOffset
    this.#appended.push(appended)
    return promise
  }

  /** The next start reads the records that are still on their way. */
  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  get #queue(): ConsumeQueue | undefined {
    return this.#parts.store.queues.existing(PRODUCER_TRANSACTION_TOPIC, 0)
  }

  readonly #passOn = (): void => {
    const all = this.#appended
    const { end } = this
    this.#appended = []
    for (const appended of all) {
      const { at, outcome, resolve, state } = appended
      if (outcome === 'notWritable') resolve(outcome)
      else if (this.#isStopped) resolve('flushTimeout')
      else if (outcome === undefined || at >= end) this.#appended.push(appended)
      else {
        this.#onStored({ ...state, at })
        resolve(outcome)
      }
    }
    // the store does not report the end of a sync that it has reported as late
    if (this.#appended[0]?.outcome === undefined) return
    this.#timer?.cancel()
    this.#timer = this.#parts.clock.after(POLL_MS, this.#passOn)
  }
}
