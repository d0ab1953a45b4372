import { MqError, messageOf } from '../../../base/errors.ts'
import type { HeapBudget, HeapEstimators } from '../../../base/heap-budget.ts'
import type { Timer } from '../../../base/host.ts'
import type { ObsoleteRecords } from '../../../broker/retention/obsolete-records.ts'
import type { TopicRetention } from '../../../broker/retention/topic-retention.ts'
import { type LogEnd, LoggedTable } from '../../../broker/tables/metadata/logged-table.ts'
import type { StoredTable } from '../../../broker/tables/metadata/metadata.ts'
import type { StateLogParts } from '../../../broker/tables/metadata/state-log.ts'
import type { TopicTable } from '../../../broker/tables/metadata/topic-table.ts'
import type { Confirmations } from '../../../broker/topics/replication/confirmations.ts'
import type { TopicQueue } from '../../../protocol/model/topic-queue.ts'
import { CommittedOffsets, type CommittedOffsetsParts } from './committed-offsets.ts'
import type { CopyPromises } from './copy-promises.ts'
import { hasLostRecords, type LostRecordsParts, withStartOffset } from './lost-records.ts'
import { type Marker, type MarkerParts, TransactionMarkers } from './markers.ts'
import { OpenTransactions } from './open-transactions.ts'
import { PendingOffsets } from './pending-offsets.ts'
import type { ProducerIds } from './producer-ids.ts'
import { retireProducers } from './retirement.ts'
import type { Slots } from './slots.ts'
import {
  EPOCH_MAX,
  hasUnconfirmedBranches,
  ID_EXPIRATION_MS,
  isAwaitingCommit,
  type LoggedState,
  mayGrow,
  NOTHING_OPEN,
  offsetKeyOf,
  type ProducerEpoch,
  stampOf,
  TRANSACTION_TABLE,
  type TransactionState,
} from './transaction-state.ts'

/** How long a commit is kept: a producer may retry it, and recovery needs it until the markers are replicated. */
const COMMIT_KEPT_MS = 60_000

/** How long an ended branch is kept. It only serves to give a late producer the exact error. */
const BRANCH_KEPT_MS = 3_600_000

/** Memory limit for the queues and offsets of all open transactions. */
const OPEN_BYTES_MAX = 64 * 1024 * 1024

/** An estimate of the memory of a transactional id. */
export const ID_BYTES = 512

/** A transactional id that was idle for longer is skipped when slaves join; its next transaction adds them. */
const RENEWED_IDLE_MS_MAX = 3_600_000

const SWEEP_MS = 60_000
const IDS_PER_SWEEP_MAX = 5000
const RETRY_MS = 1000

/** Minimum time before a transaction times out after a broker start, so that its producer can reconnect. */
const GRACE_MS = 5000

interface ProducerTransactionsParts
  extends MarkerParts,
    StateLogParts,
    CommittedOffsetsParts,
    LostRecordsParts {
  readonly confirmations: Confirmations
  readonly ids: ProducerIds
  readonly memory: HeapBudget
  readonly promises: CopyPromises
  readonly slots: Slots
  readonly obsolete: ObsoleteRecords
  readonly topics: TopicTable
  readonly topicRetention: TopicRetention
}

/**
 * The transactions of Kafka producers: messages in several queues, and consumer group offsets. Each change of a
 * transactional id is a log record. A commit's record follows all its messages, and precedes all its markers. So
 * wherever the log ends, it has the whole transaction or no commit of it.
 *
 * The gateway decides what a producer may do. Timeouts and recovery are here, because they must work without it.
 * `transactions/branches/` joins the records of several broker groups into one transaction.
 */
export class ProducerTransactions {
  readonly pendingOffsets: PendingOffsets = new PendingOffsets(() => this.#offsetCancelled())
  readonly promises: CopyPromises
  readonly estimates: HeapEstimators = {
    producers: () => this.all.size * ID_BYTES,
    transactions: () => this.#open.memoryBytes,
  }
  /** The settings. They are read at each use, so changes apply at once. */
  settings: { readonly kafkaTransactionalIdExpirationMs: number } = {
    kafkaTransactionalIdExpirationMs: ID_EXPIRATION_MS,
  }
  /** Called for each stored state, with the id's previously open transaction, if any. */
  onStored: ((state: TransactionState, before: TransactionState | undefined) => void) | undefined
  readonly #parts: ProducerTransactionsParts
  readonly #table: LoggedTable<TransactionState>
  readonly #committed: CommittedOffsets
  readonly #markers: TransactionMarkers
  readonly #open: OpenTransactions
  /** The last queued work of each transactional id, which later work must wait for. */
  readonly #lastWorkById = new Map<string, Promise<unknown>>()
  /** Committed states whose producer has since tried to begin a transaction. They are reported as `empty`. */
  readonly #outdated = new WeakSet<TransactionState>()
  #sweeper: Timer | undefined
  #isStarted = false
  #hasCancelledOffsets = false
  /** Pending until it is known which markers the previous master left unwritten. */
  #starting: Promise<void> | undefined

  constructor(parts: ProducerTransactionsParts) {
    this.#parts = parts
    this.promises = parts.promises
    this.#committed = new CommittedOffsets(parts)
    this.#table = new LoggedTable(parts, TRANSACTION_TABLE, {
      effects: this.#committed,
      revise: (state) => ({ ...state, offsets: this.pendingOffsets.validOf(state.offsets) }),
      stored: (state) => this.#onStateStored(state),
    })
    parts.obsolete.source = {
      topic: TRANSACTION_TABLE.topic,
      neededFrom: () => this.#table.neededFrom,
      neededOffsets: () => [
        ...this.#table.neededOffsets,
        ...Array.from(this.#committed.table.all.values(), ({ at }) => at),
      ],
    }
    this.#markers = new TransactionMarkers(parts)
    this.#open = new OpenTransactions(parts.scope, this.pendingOffsets, (state) => this.#timeOut(state))
    parts.confirmations.onSlaveCaughtUp = () => this.#renewPromises()
    parts.topics.followRemovals(({ name }) => this.#topicDeleted(name))
    parts.topicRetention.onRecordsDeleted = (topic) => this.#recordsDeleted(topic)
  }

  get tables(): StoredTable[] {
    return [this.#committed.table, ...this.#table.tables]
  }

  /** The state of every transactional id. */
  get all(): ReadonlyMap<string, TransactionState> {
    return this.#table.all
  }

  /** Wall-clock time, corrected so that it does not jump when the system clock is set. */
  get nowMs(): number {
    return this.#table.nowMs
  }

  /** The position in the log of transaction states. It grows with each stored state. */
  get position(): number {
    return this.#table.position
  }

  /** A producer's epoch, including a bump by a decision that is still being written. */
  newestEpochOf({ epoch, id }: TransactionState): number {
    return this.#open.ending.get(id) ?? epoch
  }

  /** Whether the open transaction of an id accepts messages for this queue. */
  accepts(id: string, queue: TopicQueue): boolean {
    return this.#open.has(id, queue) && !this.#isAwaitingCommit(id)
  }

  /** Resolves when all work started so far for the matching ids has ended. */
  async whenIdle(isMeant: (id: string) => boolean): Promise<void> {
    await Promise.allSettled([...this.#lastWorkById].flatMap(([id, work]) => (isMeant(id) ? [work] : [])))
  }

  /**
   * Runs `work` after earlier work for this id has ended, and its last transaction has all its markers.
   * @throws MqError notWritable; what `work` throws
   */
  exclusive<Result>(
    id: string,
    work: (state: TransactionState | undefined) => Promise<Result>,
  ): Promise<Result> {
    const run = async (): Promise<Result> => {
      if (this.#starting) await this.#starting
      const producerId = this.all.get(id)?.producerId ?? -1
      if (this.#markers.hasPending(producerId) && !(await this.#markers.writePending(producerId)))
        throw new MqError('notWritable', 'the last transaction could not be ended in all its queues yet')
      if (!this.#isActive)
        throw new MqError('shuttingDown', 'the broker does not coordinate transactions now')
      return work(this.#currentStateOf(id))
    }
    const result = this.#lastWorkById.get(id)?.then(run, run) ?? run()
    const end = (): void => {
      if (this.#lastWorkById.get(id) === result) this.#lastWorkById.delete(id)
    }
    this.#lastWorkById.set(id, result)
    result.then(end, end)
    return result
  }

  /**
   * Stores a new state, within `exclusive`. If it ends a transaction, the markers follow in the same turn.
   * @throws MqError flushTimeout, replicaTimeout if it has taken effect, but may be lost; else notWritable, busy,
   *   messageIllegal, refused
   */
  async change(given: Omit<TransactionState, 'changedMs'>): Promise<TransactionState> {
    const state = {
      ...given,
      queues: given.queues.map((queue) => withStartOffset(this.#parts.store, queue)),
      offsets: this.pendingOffsets.validOf(given.offsets),
      promise: this.promises.next(given),
      changedMs: this.nowMs,
    }
    const { epoch, id, offsets, producerId, status } = state
    const known = this.all.get(id)
    if (status === 'open' && known?.status === 'committed') this.#outdated.add(known)
    this.#checkMemory(state)
    const isCommit = status === 'committed'
    const ended = status === 'open' ? [] : (known?.queues ?? [])
    const markers = ended.map((queue) => ({ ...queue, producerId, epoch, isCommit }))
    // Markers must share their decision's turn: in a later one, they could survive a failed write of the decision.
    const isAtOnce = ended.every((queue) => this.#areProducersLoaded(queue))
    const stored = this.#table.put(state)
    const marking = isAtOnce ? this.#markers.write(markers) : markers
    if (status !== 'open' || isAwaitingCommit(state)) this.#open.ending.set(id, epoch)
    // Mark the offsets pending during the write, so that a partition's new consumer does not read the old one.
    this.pendingOffsets.add(offsets)
    this.promises.pending.set(id, state.promise)
    const outcome = await stored
    this.promises.pending.delete(id)
    this.pendingOffsets.remove(offsets)
    this.#open.ending.delete(id)
    const missing = await marking
    // After a failed write, no markers are retried: the failure discards the decision and all later records.
    if (outcome !== 'notWritable') this.#markers.addPending(missing)
    if (outcome !== 'stored')
      throw new MqError(outcome, `the state of transactional id ${id} is not confirmed`)
    return state
  }

  /**
   * Begins the next producer epoch, and aborts an open transaction. Throws like `change`.
   * @param heir the producer that may take over the new epoch
   */
  fence(state: TransactionState, heir: ProducerEpoch | undefined): Promise<TransactionState> {
    const status = state.status === 'open' ? 'aborted' : 'empty'
    return this.change({
      ...state,
      ...NOTHING_OPEN,
      epoch: Math.min(state.epoch + 1, EPOCH_MAX),
      heir,
      status,
      minCopies: 1,
      promise: undefined,
      orders: undefined,
      ...(state.participants.length > 0 && {
        unfenced: state.participants.map(({ owner, stamp }) => ({ owner, stamp })),
      }),
    })
  }

  /** Commits or aborts an open transaction or branch, or stores its end again. Throws like `change`. */
  end(state: TransactionState, isCommit: boolean): Promise<TransactionState> {
    const status = isCommit ? 'committed' : 'aborted'
    const aborted = !isCommit && state.participants.length > 0 && { abortedEpoch: state.epoch }
    return this.change({
      ...state,
      ...NOTHING_OPEN,
      ...aborted,
      status,
      offsets: isCommit ? state.offsets : [],
    })
  }

  /** Whether an open transaction lost records, and so must be aborted instead of committed. Logs a warning if so. */
  lacksRecords(state: TransactionState): boolean {
    const queue = isAwaitingCommit(state)
      ? undefined
      : state.queues.find((each) => hasLostRecords(this.#parts, state.producerId, each))
    if (queue)
      this.#parts.log.warn(
        { transactionalId: state.id, topic: queue.topic, queueId: queue.queueId },
        'aborting a Kafka transaction: its records were deleted before its commit, by a request or for space',
      )
    return queue !== undefined
  }

  /** Fences a producer, as a timeout would, because the slaves that must have its records are unreachable. */
  revoke({ epoch, id, producerId }: TransactionState): void {
    this.#changeLater(id, async (state) => {
      if (state.producerId !== producerId || state.epoch !== epoch || !(await this.#abortUnilaterally(state)))
        return
      this.#parts.log.warn(
        { transactionalId: id },
        'fenced a Kafka producer, because its records no longer reach the same slaves',
      )
    })
  }

  /** Called when a client or admin sets or deletes an offset. Older transactional offsets must not overwrite it. */
  offsetReplaced(group: string, queue: TopicQueue): void {
    if (!this.#isActive || this.all.size === 0) return
    this.pendingOffsets.cancel(group, queue)
    this.#committed.markReplaced(offsetKeyOf({ ...queue, group }))
  }

  /** Called when a group is deleted. Pending transactional offsets must not bring its offsets back. */
  groupDeleted(group: string): void {
    if (!this.#isActive) return
    this.pendingOffsets.cancelGroup(group)
    this.#committed.markDeleted((run) => run.group === group)
  }

  /** Whether no transaction or request still needs this transactional id. */
  isFinished(state: TransactionState): boolean {
    const { branch, id, producerId, status } = state
    if (hasUnconfirmedBranches(state) || !(branch || this.#parts.slots.isServed(id))) return false
    return (
      status !== 'open' &&
      !this.#starting &&
      !this.#lastWorkById.has(id) &&
      !this.#markers.hasPending(producerId)
    )
  }

  /** Whether an id committed so recently that it cannot be deleted yet. */
  isRecentCommit({ changedMs, status }: TransactionState): boolean {
    return status === 'committed' && this.nowMs - changedMs < COMMIT_KEPT_MS
  }

  /** Deletes an id if it is finished and still has this state. A crash can restore it. @returns whether it did */
  forget(state: TransactionState): boolean {
    if (!this.#isActive || this.all.get(state.id) !== state || !this.isFinished(state)) return false
    if (this.isRecentCommit(state)) return false
    this.#table.forget(state.id)
    return true
  }

  /** Completes or aborts the transactions that the previous master left open. */
  start(logEnd: LogEnd): void {
    const { log, producers } = this.#parts
    this.#isStarted = true
    this.#table.start(logEnd, (slaves) => retireProducers(this.#parts, this.all, slaves))
    this.#armOpenTimeouts()
    this.#starting = producers
      .whenKnown()
      .then(() => this.#writeMissingMarkers())
      .catch((error) => log.error({ err: error }, 'could not find the open Kafka transactions'))
      .finally(() => {
        this.#starting = undefined
      })
    this.#renewPromises()
  }

  clockSet(byMs: number): void {
    this.#table.clockSet(byMs)
  }

  get #isActive(): boolean {
    return this.#isStarted && !this.#parts.scope.isClosed
  }

  /**
   * An id's state, shown as `empty` if its last begin was refused, as on a full disk. librdkafka aborts such a
   * transaction, and that must not count as an attempt to abort the previous commit, which would be fatal.
   */
  #currentStateOf(id: string): TransactionState | undefined {
    const state = this.all.get(id)
    return state && this.#outdated.has(state) ? { ...state, status: 'empty' } : state
  }

  /** Adds newly joined slaves to each producer's required replicas, so that it survives a failover to them. */
  #renewPromises(): void {
    const { confirmations, ids } = this.#parts
    if (!this.#isActive || confirmations.connectedCount < confirmations.usualCopies) return
    const sinceMs = this.nowMs - RENEWED_IDLE_MS_MAX
    const isDue = (state: TransactionState): boolean =>
      (state.status === 'open' || state.changedMs > sinceMs) &&
      !ids.isRetired(state) &&
      this.promises.isOutdated(state)
    const due = [...this.all.values()].filter(isDue).map(({ id }) => id)
    for (const id of new Set([...due, ...this.promises.pending.keys()]))
      this.#changeLater(id, async (state) => isDue(state) && this.change(state))
  }

  #changeLater(id: string, change: (state: TransactionState) => Promise<unknown>): void {
    this.exclusive(id, async (state) => state && change(state)).catch((error) =>
      this.#parts.log.warn(
        { transactionalId: id, error: messageOf(error) },
        'could not store which slaves have a Kafka transaction',
      ),
    )
  }

  #armOpenTimeouts(): void {
    for (const state of this.all.values()) this.#open.set(state, this.#leftMsOf(state))
    this.#armSweep()
  }

  #leftMsOf(state: TransactionState): number {
    if (state.status !== 'open' || this.#parts.ids.isRetired(state)) return 0
    const { beganMs, branch, timeoutMs } = state
    const leftMs = Math.min(Math.max(beganMs + timeoutMs - this.nowMs, GRACE_MS), timeoutMs)
    // A branch times out later than its coordinator, because only the coordinator can fence the producer.
    return branch ? leftMs + GRACE_MS : leftMs
  }

  /** Writes the markers that a crash left missing. Each producer's stored state says whether to commit or abort. */
  #writeMissingMarkers(): void {
    const open = this.#isActive ? this.#parts.producers.openTransactions() : []
    if (open.length === 0) return
    const byProducer = new Map([...this.all.values()].map((state) => [state.producerId, state]))
    const markers: Marker[] = []
    for (const { epoch, producerId, queueId, topic } of open) {
      const state = byProducer.get(producerId)
      if (state && this.#open.has(state.id, { topic, queueId })) continue
      const isCommit = state?.status === 'committed'
      markers.push({ topic, queueId, producerId, epoch: Math.max(epoch, state?.epoch ?? 0), isCommit })
    }
    this.#markers.addPending(markers, 0)
  }

  #areProducersLoaded({ queueId, topic }: TopicQueue): boolean {
    const queue = this.#parts.store.queues.existing(topic, queueId)
    return !queue || this.#parts.producers.isKnown(queue)
  }

  #onStateStored(state: LoggedState): void {
    this.onStored?.(state, this.#open.stateOf(state.id))
    this.#open.set(state, this.#leftMsOf(state))
    if (state.status === 'committed')
      for (const offset of state.offsets) this.pendingOffsets.cancel(offset.group, offset, offset.sentAt)
    this.#armSweep()
  }

  #offsetCancelled(): void {
    if (!this.#hasCancelledOffsets) this.#parts.addWork(() => this.#storeCancellations())
    this.#hasCancelledOffsets = true
  }

  /** Stores which offsets were cancelled, so that a restart or the next leader does not restore them. */
  #storeCancellations(): void {
    this.#hasCancelledOffsets = false
    const hasAny = ({ offsets }: TransactionState): boolean =>
      this.pendingOffsets.validOf(offsets).length < offsets.length
    const store = async (state: TransactionState | undefined): Promise<void> => {
      if (state && hasAny(state)) await this.change(state)
    }
    for (const id of this.#open.idsWhere(hasAny))
      this.exclusive(id, store).catch((error) =>
        this.#parts.log.warn(
          { transactionalId: id, error: messageOf(error) },
          'could not store that offsets of a Kafka transaction are cancelled: they count again if the broker restarts before its end',
        ),
      )
  }

  #armSweep(): void {
    if (this.all.size > 0) this.#sweeper ??= this.#parts.scope.after(SWEEP_MS, () => this.#deleteExpiredIds())
  }

  #isAwaitingCommit(id: string): boolean {
    const state = this.#open.stateOf(id)
    return state !== undefined && isAwaitingCommit(state)
  }

  #checkMemory(state: TransactionState): void {
    if (mayGrow(state) && this.#open.memoryBytes > Math.min(OPEN_BYTES_MAX, this.#parts.memory.cacheBytesMax))
      throw new MqError(
        'busy',
        'the open transactions have too many partitions and offsets (memoryBytesMax). Try again',
      )
  }

  /**
   * Aborts without a client request, if this broker group may still decide that alone.
   * @returns whether it did
   * @throws MqError notLeader while the id moves; see `change`
   */
  async #abortUnilaterally(state: TransactionState): Promise<boolean> {
    const { branch, epoch, id, producerId, status } = state
    if (isAwaitingCommit(state)) return false
    if (branch) {
      if (status !== 'open') return false
      await this.end(state, false)
    } else {
      this.#parts.slots.refuseUnlessServed(id)
      await this.fence(state, { producerId, epoch })
    }
    return true
  }

  #timeOut(open: TransactionState): void {
    const { beganMs, id, timeoutMs } = open
    const { ids, log } = this.#parts
    const abort = async (state: TransactionState | undefined): Promise<void> => {
      if (state?.status !== 'open' || state.beganMs !== beganMs || stampOf(state) !== stampOf(open)) return
      if ((await this.#abortUnilaterally(state)) && !ids.isRetired(state))
        log.warn({ transactionalId: id, timeoutMs }, 'aborted a Kafka transaction that has timed out')
    }
    this.exclusive(id, abort).catch((error) => {
      if (!this.#isActive || this.all.get(id)?.beganMs !== beganMs) return
      log.warn(
        { transactionalId: id, error: messageOf(error) },
        'could not abort a Kafka transaction; retrying',
      )
      this.#open.timeOutAfter(id, RETRY_MS)
    })
  }

  /** Aborts transactions with offsets in a deleted topic, because these would apply to a new topic of that name. */
  #topicDeleted(topic: string): void {
    if (this.#isActive) this.#committed.markDeleted((run) => run.topic === topic)
    for (const id of this.#open.idsWhere(({ offsets }) => offsets.some((each) => each.topic === topic))) {
      // Cancel the offsets too, because a commit may already be in progress or decided.
      for (const each of this.#open.stateOf(id)?.offsets ?? [])
        if (each.topic === topic) this.pendingOffsets.cancel(each.group, each)
      if (this.#isAwaitingCommit(id)) continue
      this.#parts.log.warn(
        { transactionalId: id, topic },
        'a Kafka transaction times out now: it has offsets in a deleted topic',
      )
      this.#open.timeOutAfter(id, 0)
    }
  }

  /** Aborts at once the transactions whose records were deleted, because a later commit could not detect the loss. */
  #recordsDeleted(topic: string): void {
    const hasLost = (state: TransactionState): boolean =>
      state.queues.some((each) => each.topic === topic) && this.lacksRecords(state)
    for (const id of this.#open.idsWhere(hasLost)) this.#open.timeOutAfter(id, 0)
  }

  #deleteExpiredIds(): void {
    const { nowMs } = this
    const isExpired = ({ branch, changedMs }: TransactionState): boolean =>
      nowMs - changedMs > (branch ? BRANCH_KEPT_MS : this.settings.kafkaTransactionalIdExpirationMs)
    let count = 0
    for (const state of this.all.values())
      if (isExpired(state) && this.forget(state) && ++count === IDS_PER_SWEEP_MAX) break
    this.#committed.expire(nowMs)
    this.#sweeper = undefined
    this.#armSweep()
  }
}
