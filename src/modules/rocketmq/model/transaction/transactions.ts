import { MqError, messageOf } from '../../../../base/errors.ts'
import type { HeapBudget, HeapEstimators } from '../../../../base/heap-budget.ts'
import type { Clock, Logger } from '../../../../base/host.ts'
import type { Scope } from '../../../../base/scope.ts'
import type { Turn } from '../../../../base/turn.ts'
import type { BrokerSettings } from '../../../../broker/broker-settings.ts'
import type { MessageCopier } from '../../../../broker/send/message-copier.ts'
import type { MessageSender } from '../../../../broker/send/message-sender.ts'
import type { BrokerFeature } from '../../../../broker/tables/lifecycle/broker-feature.ts'
import type { MetadataTable } from '../../../../broker/tables/metadata/metadata.ts'
import type { TopicTable } from '../../../../broker/tables/metadata/topic-table.ts'
import type { ClientRegistry } from '../../../../broker/topics/clients/client-registry.ts'
import type { ConsumerOffsets } from '../../../../broker/topics/offsets/consumer-offsets.ts'
import type { BrokerStats } from '../../../../broker/topics/stats/broker-stats.ts'
import type { FastJsonObject } from '../../../../protocol/json/fastjson.ts'
import { type JsonBody, JsonFields } from '../../../../protocol/json/json-fields.ts'
import { isRetryTopic, SystemGroup, SystemTopic } from '../../../../protocol/model/names.ts'
import type { AppendOutcome, AppendWaiter } from '../../../../store/append/pending-appends.ts'
import type { Arrivals } from '../../../../store/consume-queue/arrivals.ts'
import type { ConsumeQueue } from '../../../../store/consume-queue/consume-queue.ts'
import type { MessageStore } from '../../../../store/message-store.ts'
import type { HalfMessage } from './half-message.ts'
import { type EndRequest, HalfMessages } from './half-messages.ts'
import { ObsoleteParkedCleaner } from './obsolete-parked.ts'
import { OpQueue } from './op-queue.ts'
import type { TransactionEndState } from './recent-outcomes.ts'
import { ResumedMessages } from './resumed-messages.ts'
import { TransactionChecks } from './transaction-checks.ts'
import { TransactionRecovery } from './transaction-recovery.ts'
import { TransactionTable } from './transaction-table.ts'

/** Called with the result of a request to end a transaction. */
export type EndDone = (error: MqError | undefined) => void

/** A snapshot is written after the log has grown by this many bytes, even if no transaction has ended. */
const SNAPSHOT_BYTES = 16 * 1024 * 1024

/** An estimate of the memory of one open transaction. */
const TRANSACTION_BYTES = 256

/** Parts of the broker that `Transactions` uses. */
export interface TransactionParts {
  readonly settings: BrokerSettings
  readonly store: MessageStore
  readonly clock: Clock
  readonly scope: Scope
  readonly turn: Turn
  readonly log: Logger
  readonly arrivals: Arrivals
  readonly topics: TopicTable
  readonly offsets: ConsumerOffsets
  readonly clients: ClientRegistry
  readonly sender: MessageSender
  readonly copier: MessageCopier
  readonly stats: BrokerStats
  readonly memory: HeapBudget
}

/**
 * Transactional messages (RocketMQ's TransactionalMessageService). Prepared messages are stored in
 * the half topic, and are copied to their own topic when their producer commits them. One record in
 * the log ends a transaction: the committed message, or the op message of a rollback. All state is
 * restored from these records. If a producer does not end a transaction, the broker sends it a
 * check.
 *
 * As in RocketMQ, the offsets of the group CID_RMQ_SYS_TRANS in the half topic and the op topic
 * show which messages are finished.
 */
export class Transactions implements MetadataTable, BrokerFeature {
  readonly tables = [this]
  readonly fileName = 'transactionOffset.json'
  readonly about = 'progress of the checks of RocketMQ transactions'
  readonly journalKind = 'x'
  readonly syncsAtOnce = false
  onChange: (text: string) => void = () => undefined
  readonly estimates: HeapEstimators = { transactions: () => this.count * TRANSACTION_BYTES }
  readonly resumed: ResumedMessages
  readonly #parts: TransactionParts
  readonly #table = new TransactionTable()
  readonly #halves: HalfMessages
  readonly #ops: OpQueue
  readonly #checks: TransactionChecks
  readonly #obsoleteCleaner: ObsoleteParkedCleaner
  /** Callbacks of requests that wait for the end of a transaction, by its origin. */
  readonly #waiting = new Map<number, EndDone[]>()
  #queue: ConsumeQueue | undefined
  /** Offset of the next message to read from the half queue. */
  #nextHalfOffset = 0
  /** Log offset up to which all ended transactions are listed in op messages; recovery scans the log from here. */
  #opsEnd: number | undefined

  constructor(parts: TransactionParts) {
    this.#parts = parts
    const { clock, sender, store, topics } = parts
    this.#halves = new HalfMessages({ store, sender, topics })
    this.#ops = new OpQueue({ ...parts, storeHost: sender.storeHost })
    this.resumed = new ResumedMessages({ store, clock, halves: this.#halves, storeHost: sender.storeHost })
    this.#obsoleteCleaner = new ObsoleteParkedCleaner({
      ...parts,
      halves: this.#halves,
      resumed: this.resumed,
    })
    this.#checks = new TransactionChecks({
      ...parts,
      table: this.#table,
      halves: this.#halves,
      resumed: this.resumed,
      onParked: (origin, physicalOffset) => this.#ended(origin, 'PARKED', physicalOffset),
      onObsolete: (origin) => {
        if (this.#table.end(origin, 'ROLLED_BACK') !== 'end') return
        this.#waiting.set(origin, [])
        this.#rollBack(origin)
      },
    })
  }

  /** Number of open transactions. */
  get count(): number {
    return this.#table.count
  }

  /** Called before a half message is stored. @throws MqError outOfMemory */
  admit(): void {
    const { memory } = this.#parts
    // Always admit up to 2 % of the memory limit, so that short transactions work even when memory is full.
    const isTransient = this.count * TRANSACTION_BYTES < memory.limitBytes / 50
    memory.admit('transactions', TRANSACTION_BYTES, { isTransient })
  }

  /** Returns the newest half message of each open transaction. */
  open(): Iterable<HalfMessage> {
    return this.#table.eachHalf()
  }

  /** Log offset of the oldest message of an open transaction; infinity if there is none. */
  retainFrom(): number {
    return this.#table.oldest?.physicalOffset ?? Number.POSITIVE_INFINITY
  }

  /**
   * Restores the open transactions from the log and begins to send checks. The store must be open,
   * and offsets and snapshot loaded.
   */
  start(): void {
    const { arrivals, log, offsets, scope, settings, store } = this.#parts
    const queue = store.queues.queue(store.topic(SystemTopic.TRANS_HALF), 0)
    const [halfOffset, opOffset] = [SystemTopic.TRANS_HALF, SystemTopic.TRANS_OP_HALF].map(
      (topic) => offsets.find(SystemGroup.TRANS, topic)?.get(0) ?? 0,
    ) as [number, number]
    // A power failure may have cut the log's end, with the records to which the offsets and the snapshot refer.
    const isCut = halfOffset > queue.maxOffset || (this.#opsEnd ?? 0) > store.confirmedEnd
    const recovery = new TransactionRecovery({
      store,
      halves: this.#halves,
      table: this.#table,
      ops: this.#ops,
    })
    this.#nextHalfOffset = recovery.readHalves(queue, isCut ? 0 : halfOffset)
    recovery.readOps(isCut ? 0 : opOffset)
    recovery.readLog(isCut ? 0 : (this.#opsEnd ?? 0))
    this.#queue = queue
    this.#opsEnd = store.confirmedEnd
    if (this.#table.count > 0) log.info({ count: this.#table.count }, 'found open transactions')
    this.#checks.addMissing()
    // Store the progress now, because new records will reuse the offsets of those lost in a power failure.
    this.#storeProgress()
    arrivals.follow(queue, this.#readNewHalves)
    this.#checks.copyExpiring()
    scope.every(
      () => settings.transactionCheckInterval,
      () => this.#runCheckRound(),
    )
  }

  /** Writes pending op messages. The store must still be writable. */
  stop(): void {
    this.#ops.flush()
    this.#storeProgress()
  }

  topicDeleted(topic: string): void {
    if (this.#queue && !isRetryTopic(topic)) this.#obsoleteCleaner.topicDeleted()
  }

  /** Called when the wall clock has jumped. Preserves the time that producers have left. */
  clockSet(byMs: number): void {
    this.#table.clockSet(byMs)
  }

  /**
   * Ends a transaction for its producer. If the same request arrives twice, both get a response,
   * and the transaction ends once.
   * @param done called when the result is in the log, possibly before `end` returns
   * @throws MqError transactionRefused, tooLate, topicNotExist, notWritable
   */
  end(request: EndRequest, done: EndDone): void {
    const { clock } = this.#parts
    const named = this.#halves.find(request, clock.nowMs(), this.#newestCopyOf)
    // A producer knows only the message that it sent, not the copies that RocketMQ made of it.
    const half = this.#table.findByFormerOrigin(named.origin) ?? named
    const { origin } = half
    const { ending } = request
    const decision = this.#table.end(origin, ending)
    switch (decision) {
      case 'repeat':
        done(undefined)
        return
      case 'wait':
        this.#waiting.get(origin)?.push(done)
        return
      case 'refuse':
        throw new MqError('transactionRefused', this.#endedText(half, ending))
      case 'end':
        this.#waiting.set(origin, [done])
        if (ending === 'COMMITTED') this.#commit(half)
        else this.#rollBack(origin)
    }
  }

  /**
   * Resumes a parked transaction: its producer gets checks as if it had never been parked
   * (RESUME_CHECK_HALF_MESSAGE).
   * @param physicalOffset log offset of the parked message
   * @throws MqError transactionRefused, notWritable
   */
  resume(physicalOffset: number, done: EndDone): void {
    this.#checks.resume(physicalOffset, done)
  }

  load(content: JsonBody): void {
    this.#opsEnd = JsonFields.ofBody(content, 'transaction offset').optionalInteger('logOffset')
  }

  replay(_text: string): void {
    // Nothing to replay: this table has no journal entries, because the log shows how transactions ended.
  }

  content(): FastJsonObject {
    // Before `start`, only the value from the loaded snapshot is known.
    if (this.#queue) this.#opsEnd = this.#ops.oldestWithoutOp ?? this.#parts.store.confirmedEnd
    return { logOffset: this.#opsEnd }
  }

  readonly #newestCopyOf = (named: number): HalfMessage | undefined =>
    this.#table.find(named) ?? this.#table.findByFormerOrigin(named)

  #commit({ origin, physicalOffset }: HalfMessage): void {
    try {
      this.#parts.store.withPriority(this.#parts.store.priorityIfHoldingLog('routing'), () =>
        this.#halves.commit(physicalOffset, this.#commitWaiter, origin),
      )
    } catch (error) {
      this.#failed(origin)
      // Drop the callback, because the caller gets the thrown error instead.
      this.#waiting.delete(origin)
      throw error
    }
  }

  readonly #commitWaiter: AppendWaiter = {
    appended: (outcome: AppendOutcome, origin: number, _queueId, _queueOffset, physicalOffset): void => {
      if (outcome === 'notWritable') this.#respond(origin, this.#failed(origin))
      else this.#ended(origin, 'COMMITTED', physicalOffset)
    },
  }

  #rollBack(origin: number): void {
    const half = this.#table.find(origin) as HalfMessage
    this.#ops.addNow('ROLLED_BACK', half.queueOffset, (isStored) => {
      if (isStored) this.#ended(origin, 'ROLLED_BACK', undefined)
      else this.#respond(origin, this.#failed(origin))
    })
  }

  /**
   * Called when the end of a transaction is in the log.
   * @param logOffset offset of that record; undefined if it is the op message itself
   */
  #ended(origin: number, ending: TransactionEndState, logOffset: number | undefined): void {
    const half = this.#table.ended(origin, ending)
    if (half && ending === 'COMMITTED') this.#parts.stats.countEvent(half.topic, 'committed')
    else if (half && ending === 'ROLLED_BACK') this.#parts.stats.countEvent(half.topic, 'rolledBack')
    if (half && logOffset !== undefined) this.#ops.add(ending, half.queueOffset, logOffset)
    this.onChange('')
    this.#respond(origin, undefined)
  }

  /** Called when a transaction could not be ended. It stays open. */
  #failed(origin: number): MqError {
    this.#table.failed(origin)
    return new MqError('notWritable', this.#parts.store.refusal ?? 'the log is not writable')
  }

  #respond(origin: number, error: MqError | undefined): void {
    const waiting = this.#waiting.get(origin)
    this.#waiting.delete(origin)
    for (const done of waiting ?? []) done(error)
  }

  /** Called when the half queue has new messages. */
  readonly #readNewHalves = (): void => {
    const queue = this.#queue as ConsumeQueue
    while (this.#nextHalfOffset < queue.maxOffset) {
      const entry = queue.entrySync(this.#nextHalfOffset++)
      const half = entry && this.#halves.arrivedAt(entry.physicalOffset)
      if (!half) continue
      const isForCheck = this.#table.isForCheck(half.origin)
      const over = this.#table.prepared(half)
      if (over) this.#ops.add(this.#table.outcomeOf(over.origin) ?? 'COPIED', over.queueOffset)
      if (isForCheck) this.#checks.send(half)
    }
  }

  async #runCheckRound(): Promise<void> {
    const { log, scope } = this.#parts
    void this.#obsoleteCleaner.markIfNeeded()
    try {
      await this.#checks.runRound()
    } catch (error) {
      log.error({ error: messageOf(error) }, 'a round of transaction checks failed; the next round follows')
    }
    if (!scope.isClosed) this.#storeProgress()
  }

  #storeProgress(): void {
    const { offsets, store } = this.#parts
    const halfOffset = this.#table.oldest?.queueOffset ?? this.#nextHalfOffset
    // Write no offsets if no transaction was ever used.
    if (this.#nextHalfOffset > 0) {
      offsets.of(SystemGroup.TRANS, SystemTopic.TRANS_HALF).commit(0, halfOffset)
      offsets.of(SystemGroup.TRANS, SystemTopic.TRANS_OP_HALF).commit(0, this.#ops.dropBelow(halfOffset))
    }
    if (this.#table.count > 0 && store.confirmedEnd - (this.#opsEnd ?? 0) > SNAPSHOT_BYTES) this.onChange('')
  }

  #endedText({ origin }: HalfMessage, ending: TransactionEndState): string {
    const ended = this.#table.outcomeOf(origin)
    const state = ended ?? (this.#table.find(origin) ? 'about to end differently' : 'no longer open')
    return `the transaction at log offset ${origin} is ${state} and cannot be ${ending}`
  }
}
