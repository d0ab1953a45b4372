import { messageOf } from '../../../base/errors.ts'
import type { Host, Timer } from '../../../base/host.ts'
import type { Scope } from '../../../base/scope.ts'
import { writeFastJson } from '../../../protocol/json/fastjson-writer.ts'
import { JsonFields } from '../../../protocol/json/json-fields.ts'
import { RecordScan, storedLogOffsetOf } from '../../../protocol/message/record-scan.ts'
import { MessageDraft } from '../../../store/append/message-draft.ts'
import type { AppendOutcome } from '../../../store/append/pending-appends.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import type { ValueCodec } from './table-codec.ts'

/** Polling interval for a record whose sync is late. */
const POLL_MS = 100

/** A value with the queue offset of its record. */
export type Logged<Value> = Value & { readonly at: number }

/** The parts of a broker that are used here. */
export interface StateLogParts {
  readonly host: Host
  readonly scope: Scope
  readonly store: MessageStore
  readonly sender: { readonly storeHost: Buffer }
  readonly addWork: (callback: () => void) => void
}

export interface StateLogSpec<Value> extends ValueCodec<Value> {
  /** The system topic (`rmq_sys_...`) that stores this table's changes, and nothing else. */
  readonly topic: string
  /** Throws if a record of this size must be refused. */
  checkSize?(value: Value, bytes: number): void
  /** Whether storing this value lets log files expire, so that even a full disk must accept its record. */
  isEnding?(value: Value): boolean
}

interface PendingAppend<Value> {
  readonly state: Value
  readonly resolve: (outcome: AppendOutcome) => void
  at: number
  outcome: AppendOutcome | undefined
}

/** The system queue with one record for each change of a `LoggedTable`. A record's body is the whole value, as JSON. */
export class StateLog<Value> {
  readonly #spec: StateLogSpec<Value>
  readonly #parts: StateLogParts
  readonly #onStored: (state: Logged<Value>) => void
  #appended: PendingAppend<Value>[] = []
  #timer: Timer | undefined

  /** @param onStored called for each new record, in order, once it is as durable as a readable message */
  constructor(parts: StateLogParts, spec: StateLogSpec<Value>, onStored: (state: Logged<Value>) => void) {
    this.#parts = parts
    this.#spec = spec
    this.#onStored = onStored
  }

  get start(): number {
    return this.#queue?.localStart ?? 0
  }

  get end(): number {
    return this.#queue?.maxOffset ?? 0
  }

  /** The log offset of the queue's last record. */
  get lastRecordAt(): number {
    return Math.max(this.#queue?.lastRecordAt ?? 0, 0)
  }

  /**
   * Lets the queue continue at `next`, if the earlier records have expired and this store has never had them. A slave
   * that was added later would otherwise consider them lost.
   * @param logOffset an upper bound for the log offsets of those records
   */
  skipExpired(next: number, logOffset: number): void {
    const { host, store } = this.#parts
    const { topic } = this.#spec
    if (next === 0 || this.end > 0 || logOffset >= store.expiredEnd) return
    const ends = [{ topic, queueId: 0, end: next }]
    store.expiredQueues
      .continueAt(ends)
      .catch((error) =>
        host.log.warn({ topic, error: messageOf(error) }, 'could not save the end of an expired queue'),
      )
  }

  /** Reads the value at a queue offset. Undefined if the record is damaged or has expired. */
  read(at: number): Logged<Value> | undefined {
    const queue = this.#queue
    const bytes = queue && this.#parts.store.recordOf(queue, at)
    const record = new RecordScan()
    if (!bytes || record.read(bytes, 0, bytes.length, storedLogOffsetOf(bytes)) !== 'message')
      return undefined
    const fields = JsonFields.ofFile(bytes.subarray(record.bodyAt, record.bodyEnd), this.#spec.topic)
    return { ...this.#spec.read(fields), at }
  }

  /**
   * Adds a record to the batch of this turn.
   * @returns resolves after `onStored`, or with `notWritable` if the record was removed
   * @throws MqError messageIllegal, notWritable, notMaster, busy
   */
  append(state: Value): Promise<AppendOutcome> {
    const { addWork, host, sender, store } = this.#parts
    const topic = store.topic(this.#spec.topic)
    const draft = new MessageDraft()
    draft.queue = store.queues.queue(topic, 0)
    draft.topic = topic.topicBytes
    draft.bornTimestampMs = host.clock.nowMs()
    draft.bornHost = sender.storeHost
    draft.storeHost = sender.storeHost
    draft.body = Buffer.from(writeFastJson(this.#spec.write(state)))
    draft.bodyEnd = draft.body.length
    this.#spec.checkSize?.(state, draft.bodyEnd)
    let resolve: PendingAppend<Value>['resolve'] = () => undefined
    const promise = new Promise<AppendOutcome>((given) => {
      resolve = given
    })
    const appended: PendingAppend<Value> = { state, resolve, at: 0, outcome: undefined }
    const noteOutcome = (outcome: AppendOutcome): void => {
      appended.outcome = outcome
      addWork(this.#reportStored)
    }
    const waiter = { appended: noteOutcome }
    if (this.#spec.isEnding?.(state)) store.append(draft, waiter, 0, 'ending')
    else store.append(draft, waiter, 0)
    appended.at = draft.queueOffset
    this.#appended.push(appended)
    return promise
  }

  get #queue(): ConsumeQueue | undefined {
    return this.#parts.store.queues.existing(this.#spec.topic, 0)
  }

  readonly #reportStored = (): void => {
    const all = this.#appended
    const { end } = this
    this.#appended = []
    for (const appended of all) {
      const { at, outcome, resolve, state } = appended
      if (outcome === 'notWritable') resolve(outcome)
      // After a stop, do not apply pending records. The next startup reads them.
      else if (this.#parts.scope.isClosed) resolve('flushTimeout')
      else if (outcome === undefined || at >= end) this.#appended.push(appended)
      else {
        this.#onStored({ ...state, at })
        resolve(outcome)
      }
    }
    // Poll, because the store does not call back again after it has reported a sync as late.
    if (this.#appended[0]?.outcome === undefined) return
    this.#timer?.cancel()
    this.#timer = this.#parts.scope.after(POLL_MS, this.#reportStored)
  }
}
