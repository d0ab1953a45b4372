import { MqError, messageOf } from '../../../../base/errors.ts'
import type { Clock, Logger } from '../../../../base/host.ts'
import type { Scope } from '../../../../base/scope.ts'
import { WorkSlices } from '../../../../base/work-slices.ts'
import type { BrokerSettings } from '../../../../broker/broker-settings.ts'
import type { MessageCopier } from '../../../../broker/send/message-copier.ts'
import type { TopicTable } from '../../../../broker/tables/metadata/topic-table.ts'
import type { ClientRegistry } from '../../../../broker/topics/clients/client-registry.ts'
import type { Client } from '../../../../broker/topics/clients/consumer-group.ts'
import { decodeMessage } from '../../../../protocol/message/message-codec.ts'
import { PropertyName } from '../../../../protocol/message/message-properties.ts'
import type { RecordScan } from '../../../../protocol/message/record-scan.ts'
import { SystemTopic } from '../../../../protocol/model/names.ts'
import { ONE_QUEUE } from '../../../../protocol/model/topic-config.ts'
import type { AppendOutcome, AppendWaiter } from '../../../../store/append/pending-appends.ts'
import type { MessageStore } from '../../../../store/message-store.ts'
import { encodeOrigin, type HalfMessage } from './half-message.ts'
import { type HalfMessages, topicWasDeleted } from './half-messages.ts'
import type { ResumedMessages } from './resumed-messages.ts'
import type { CheckDecision, TransactionTable } from './transaction-table.ts'

const HOUR_MS = 3_600_000

/**
 * Number of checks after which the broker pauses, so that a million open transactions do not flood
 * the producers' connections.
 */
const CHECKS_PER_PAUSE = 64
const PAUSE_MS = 10

/**
 * Sends checks to producers of open transactions, and parks transactions that are never ended
 * (docs/protocol/semantics.md#transactions).
 */
export class TransactionChecks {
  readonly #settings: BrokerSettings
  readonly #store: MessageStore
  readonly #clock: Clock
  readonly #scope: Scope
  readonly #log: Logger
  readonly #topics: TopicTable
  readonly #clients: ClientRegistry
  readonly #copier: MessageCopier
  readonly #table: TransactionTable
  readonly #halves: HalfMessages
  readonly #resumed: ResumedMessages
  readonly #onParked: (origin: number, physicalOffset: number) => void
  readonly #onObsolete: (origin: number) => void
  /** Monotonic time at which the broker started. */
  readonly #startedMs: number
  /** Number of checks, used to distribute them among the clients of a group. */
  #checkCount = 0
  #isRunning = false

  constructor(parts: {
    settings: BrokerSettings
    store: MessageStore
    clock: Clock
    scope: Scope
    log: Logger
    topics: TopicTable
    clients: ClientRegistry
    copier: MessageCopier
    table: TransactionTable
    halves: HalfMessages
    resumed: ResumedMessages
    onParked: (origin: number, physicalOffset: number) => void
    /** Called for an open transaction whose topic was deleted. */
    onObsolete: (origin: number) => void
  }) {
    this.#settings = parts.settings
    this.#store = parts.store
    this.#clock = parts.clock
    this.#scope = parts.scope
    this.#log = parts.log
    this.#topics = parts.topics
    this.#clients = parts.clients
    this.#copier = parts.copier
    this.#table = parts.table
    this.#halves = parts.halves
    this.#resumed = parts.resumed
    this.#onParked = parts.onParked
    this.#onObsolete = parts.onObsolete
    this.#startedMs = parts.clock.monoMs()
  }

  /** Runs one round of checks on all open transactions. If one fails, the others are still handled. */
  async runRound(): Promise<void> {
    if (this.#isRunning) return
    this.#isRunning = true
    const slices = new WorkSlices(this.#clock)
    this.#resumed.writeMissing()
    try {
      let checkCount = 0
      for (const half of this.#table.halves()) {
        if (this.#check(half.origin) === 'ask' && ++checkCount % CHECKS_PER_PAUSE === 0)
          await this.#scope.sleep(PAUSE_MS)
        else if (slices.isDue()) await slices.pause()
        if (this.#scope.isClosed) return
      }
    } finally {
      this.#isRunning = false
    }
  }

  /** Copies half messages that could expire before their producer is checked. Call at startup, before file expiry. */
  copyExpiring(): void {
    for (const { origin } of this.#table.halves()) this.#check(origin, 'keep')
  }

  /** Sends a check to a client of the group. The copy that counts the check must already be in the half queue. */
  send(half: HalfMessage): void {
    const client = this.#nextClient(half)
    const bytes = client && this.#store.localRecordAt(half.physicalOffset)
    if (!bytes) {
      this.#table.uncountCheck(half.origin)
      return
    }
    const copy = decodeMessage(bytes)
    const topic = copy.properties.get(PropertyName.REAL_TOPIC) ?? ''
    const queueId = Number(copy.properties.get(PropertyName.REAL_QID) ?? 0)
    client.channel.checkTransaction({ ...copy, topic, queueId, preparedTransactionOffset: 0 })
  }

  /** Reopens a parked transaction by copying it to the half queue (`Transactions.resume`). */
  resume(physicalOffset: number, done: (error: MqError | undefined) => void): void {
    // Look this up before reading the record, because the lookup can overwrite the shared record parser.
    const isResumed = this.#resumed.has(physicalOffset)
    const record = this.#halves.recordAt(physicalOffset)
    if (record?.topic !== SystemTopic.TRANS_CHECK_MAX_TIME || this.#resumed.isMarker(record))
      throw new MqError('transactionRefused', `there is no parked message at log offset ${physicalOffset}`)
    const topic = this.#halves.destinationOf(record)
    if (this.#halves.isObsolete({ physicalOffset, topic })) throw topicWasDeleted(topic)
    if (isResumed)
      throw new MqError(
        'transactionRefused',
        `the message at log offset ${physicalOffset} was already resumed`,
      )
    const waiter = {
      appended: (outcome: AppendOutcome): void => {
        if (outcome === 'notWritable') this.#resumed.forget(physicalOffset)
        done(outcome === 'notWritable' ? new MqError('notWritable', 'the log is not writable') : undefined)
      },
    }
    this.#copyToHalfQueue(record, physicalOffset, 0, waiter)
    this.#resumed.add(physicalOffset)
  }

  /** Called at startup. Adds the topic of parked messages and the resume markers, if a crash prevented writing them. */
  addMissing(): void {
    const parked = this.#store.queues.existing(SystemTopic.TRANS_CHECK_MAX_TIME, 0)
    if (parked && parked.maxOffset > 0) this.#topics.ensure(SystemTopic.TRANS_CHECK_MAX_TIME, ONE_QUEUE)
    for (const { origin, physicalOffset } of this.#table.halves()) {
      if (origin === physicalOffset || this.#resumed.has(origin)) continue
      if (this.#halves.recordAt(origin)?.topic === SystemTopic.TRANS_CHECK_MAX_TIME) this.#resumed.add(origin)
    }
  }

  #decide(origin: number): CheckDecision {
    const { fileReservedHours } = this.#store.settings.retention
    const rules = {
      timeoutMs: this.#settings.transactionTimeOut,
      checksMax: this.#settings.transactionCheckMax,
      reservedMs: Math.max(fileReservedHours, 1) * HOUR_MS,
      runningMs: this.#clock.monoMs() - this.#startedMs,
      hasProducer: (half: HalfMessage) => this.#producersOf(half).length > 0,
    }
    return this.#table.check(origin, this.#clock.nowMs(), rules)
  }

  /**
   * @param only carry out only this decision, and skip any other
   * @returns the decision that was carried out
   */
  #check(origin: number, only?: CheckDecision): CheckDecision {
    try {
      const decision = this.#decide(origin)
      const half = this.#table.find(origin)
      if (half && this.#halves.isObsolete(half)) {
        this.#onObsolete(origin)
        return 'leave'
      }
      if (decision === 'leave' || !half || (only ?? decision) !== decision) return 'leave'
      if (decision === 'park') this.#park(half)
      else this.#copyAgain(half, decision === 'ask')
      return decision
    } catch (error) {
      this.#log.warn(
        { origin, error: messageOf(error) },
        'could not check a transaction; retrying in the next round',
      )
      return 'leave'
    }
  }

  #copyAgain(half: HalfMessage, isForCheck: boolean): void {
    const { checks, origin, physicalOffset } = half
    const record = this.#halves.recordAt(physicalOffset)
    if (!record) {
      this.#giveUp(half)
      return
    }
    this.#copyToHalfQueue(record, origin, isForCheck ? checks + 1 : checks, this.#copyWaiter)
    if (isForCheck) this.#table.copying(origin)
  }

  readonly #copyWaiter: AppendWaiter = {
    appended: (outcome, origin): void => {
      if (outcome === 'notWritable') this.#table.copyFailed(origin)
    },
  }

  #copyToHalfQueue(record: RecordScan, origin: number, checks: number, waiter: AppendWaiter): void {
    const set = new Map([
      [PropertyName.TRANSACTION_CHECK_TIMES as string, String(checks)],
      [PropertyName.WAIT, 'false'],
    ])
    const topic = this.#store.topic(SystemTopic.TRANS_HALF)
    const changes = {
      topic,
      queueId: 0,
      set,
      preparedTransactionOffset: encodeOrigin(origin),
      transaction: 0,
    }
    this.#store.withPriority(this.#store.priorityIfHoldingLog('routing'), () =>
      this.#copier.copy(record, changes, waiter, origin),
    )
  }

  #park(half: HalfMessage): void {
    const { checks, origin, physicalOffset } = half
    const record = this.#halves.recordAt(physicalOffset)
    if (!record) {
      this.#giveUp(half)
      return
    }
    const { queues } = this.#topics.ensure(SystemTopic.TRANS_CHECK_MAX_TIME, ONE_QUEUE)
    const changes = { topic: queues, queueId: 0, preparedTransactionOffset: encodeOrigin(origin) }
    if (this.#table.end(origin, 'PARKED') !== 'end') return
    try {
      this.#store.withPriority(this.#store.priorityIfHoldingLog('routing'), () =>
        this.#copier.copy(record, changes, this.#parkWaiter, origin),
      )
    } catch (error) {
      this.#table.failed(origin)
      throw error
    }
    this.#log.warn(
      { origin, checks },
      'parked a transaction that its producer has not ended; ternmq transaction parked lists all',
    )
  }

  readonly #parkWaiter: AppendWaiter = {
    appended: (outcome, origin, _queueId, _queueOffset, physicalOffset): void => {
      if (outcome === 'notWritable') this.#table.failed(origin)
      else this.#onParked(origin, physicalOffset)
    },
  }

  /** Ends a transaction whose message is no longer in the log, so that nothing can be committed. */
  #giveUp({ origin, queueOffset }: HalfMessage): void {
    const queue = this.#store.queues.existing(SystemTopic.TRANS_HALF, 0)
    // Read the record only so that the store logs it if it is damaged.
    if (queue) this.#store.recordOf(queue, queueOffset)
    this.#log.error(
      { origin },
      'the message of an open transaction is missing in the log; ending the transaction',
    )
    this.#onParked(origin, origin)
  }

  /** Returns the producers that may get a transaction check. A check contains the message, so it needs permission. */
  #producersOf({ group, topic }: HalfMessage): { readonly client: Client }[] {
    return this.#clients.producers(group).filter(({ client }) => client.channel.mayProduce?.(topic) ?? true)
  }

  #nextClient(half: HalfMessage): Client | undefined {
    const producers = this.#producersOf(half)
    return producers[this.#checkCount++ % Math.max(producers.length, 1)]?.client
  }
}
