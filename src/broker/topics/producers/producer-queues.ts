import { messageOf } from '../../../base/errors.ts'
import type { HeapBudget } from '../../../base/heap-budget.ts'
import type { Clock, Logger, Timer } from '../../../base/host.ts'
import type { Scope } from '../../../base/scope.ts'
import { runToEnd, type StepRunner, type Steps } from '../../../base/steps.ts'
import { WorkSlices } from '../../../base/work-slices.ts'
import type { TopicQueue } from '../../../protocol/model/topic-queue.ts'
import type { Arrivals } from '../../../store/consume-queue/arrivals.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import { orIfUnreadable } from '../../../store/consume-queue/unreadable-queues.ts'
import type { MessageStore } from '../../../store/message-store.ts'
import { isUndecided } from '../../../store/segments/run.ts'
import { MarkReplay } from './mark-replay.ts'
import { ProducerSnapshots } from './producer-snapshots.ts'
import { ProducerTable } from './producer-table.ts'
import type { QueueProducers } from './queue-producers.ts'

/** A producer is forgotten in a queue after this time without a record (producer.id.expiration.ms). */
export const PRODUCER_KEPT_MS = 24 * 3600 * 1000

/** Maximum number of producers, each counted once per queue. Beyond it, idle producers are forgotten sooner. */
const PRODUCERS_MAX = 200_000
const PRODUCER_BYTES = 384

const MAINTENANCE_INTERVAL_MS = 1000

/** In every nth maintenance round, all changed producer state is saved, however small the change. */
const ROUNDS_PER_FULL_SAVE = 60

/** The cost of one replay read, in time-slice steps. */
const REPLAY_READ_STEPS = 64

/** Age after which producers are not expected to resend a batch. Kafka's `delivery.timeout.ms` default is 2 min. */
const RESEND_AGE_MS_MAX = 900_000

export interface ProducerQueuesParts {
  readonly clock: Clock
  readonly scope: Scope
  readonly log: Logger
  readonly store: MessageStore
  readonly arrivals: Arrivals
  readonly memory: HeapBudget
}

/** Manages the producer state of all queues with producer marks: restores, replays, saves and expires it. */
export class ProducerQueues {
  readonly table = new ProducerTable()
  /** Estimated memory of all producer state, as of the last maintenance round. */
  memoryBytes = 0
  readonly #parts: ProducerQueuesParts
  readonly #snapshots: ProducerSnapshots
  readonly #states = new Map<ConsumeQueue, QueueProducers>()
  readonly #replays = new Map<QueueProducers, Promise<void>>()
  readonly #maintenanceRunner: StepRunner
  #replay: MarkReplay | undefined
  /** Offset of the first producer mark that store recovery has found in each queue; undefined after `open`. */
  #recoveredMarks: Map<ConsumeQueue, number> | undefined = new Map()
  /** Whether the producer state of every queue in the producer table has been restored. */
  #isRestored = false
  #restoring: Promise<void> | undefined
  #timer: Timer | undefined
  #roundCount = 0

  constructor(parts: ProducerQueuesParts) {
    const { arrivals, store } = parts
    this.#parts = parts
    this.#snapshots = new ProducerSnapshots(store, this.table)
    this.#maintenanceRunner = parts.scope.runner()
    // Register before the consumers' listeners, so that they see the new last stable offset.
    arrivals.listen((queue) => {
      if (this.#states.size > 0) this.#onArrival(this.#states.get(queue))
    })
  }

  /** Whether the producer state of every queue with producer marks has been restored. */
  get isRestored(): boolean {
    return this.#isRestored
  }

  /** Whether startup is still restoring the queues of the table. */
  get isRestoring(): boolean {
    return this.#restoring !== undefined
  }

  get all(): QueueProducers[] {
    return [...this.#states.values()].filter(({ queue }) => !queue.isDeleted)
  }

  /** Called when the store and the tables are open. The replay runs in later turns. */
  open(): void {
    // Also replay runs sorted during an open transaction: recovery reads only the log, and the table can be older.
    for (const [queue, from] of this.#undecidedQueues()) this.marked(queue, from)
    const recovered = this.#recoveredMarks ?? []
    this.#recoveredMarks = undefined
    for (const [queue, markAt] of recovered)
      if (!queue.isDeleted && markAt < (this.table.get(queue)?.from ?? Number.POSITIVE_INFINITY))
        this.table.begin(queue, markAt, this.#parts.store.confirmedEnd)
    this.#isRestored = this.table.size === 0
    if (!this.#isRestored) this.#restoring = this.#restoreAll()
  }

  /**
   * Returns a queue's producer state; undefined if the queue has no producer marks.
   * @throws the disk's error
   */
  find(queue: ConsumeQueue): QueueProducers | undefined {
    if (this.table.size === 0) return undefined
    const state = this.#states.get(queue)
    if (state || this.#isRestored || queue.isDeleted || !this.table.get(queue)) return state
    return this.#restore(queue, queue.maxOffset)
  }

  /** Returns a queue's producer state, and creates it if needed. For a queue that is about to get a producer mark. */
  require(queue: ConsumeQueue): QueueProducers {
    return this.#states.get(queue) ?? this.#restore(queue, queue.maxOffset)
  }

  /** Resolves when the replay of one queue (default: all queues) has ended, or when the broker stops. */
  async whenReplayed(queue?: ConsumeQueue): Promise<void> {
    if (!queue) await this.#restoring
    const states = queue ? [this.find(queue)] : this.all
    for (const state of states) if (state?.canReplay) await this.#replayLater(state)
  }

  /** Rereads all producer marks of the queues with undecided runs (sorted while a transaction was open). */
  replayUndecided(): void {
    for (const [queue, from] of this.#undecidedQueues()) {
      const state = this.#states.get(queue)
      if (state) this.#dropState(state)
      this.table.begin(
        queue,
        Math.min(from, this.table.get(queue)?.from ?? from),
        this.#parts.store.confirmedEnd,
      )
      // Replay the unconfirmed records too.
      this.#restore(queue, from).extendReplayTo(queue.nextOffset - 1)
    }
  }

  /** Returns the queues with undecided runs (sorted while a transaction was open), and where those runs begin. */
  #undecidedQueues(): [ConsumeQueue, number][] {
    const { queues, segments } = this.#parts.store
    return segments.firstUndecided().flatMap(({ from, queueId, topic }) => {
      const queue = orIfUnreadable(undefined, () => queues.existing(topic, queueId))
      return queue ? [[queue, from]] : []
    })
  }

  /** Saves the producer state of the records before a log offset. False if a store checkpoint is needed first. */
  async saveBefore(logEnd: number): Promise<boolean> {
    const { clock, scope } = this.#parts
    const slices = new WorkSlices(clock)
    let isSaved = true
    for (const state of this.all) {
      if (slices.isDue()) await slices.pause()
      if (scope.isClosed) return false
      if (
        this.#states.get(state.queue) === state &&
        !state.queue.isDeleted &&
        !this.#snapshots.saveUpTo(state, logEnd)
      )
        isSaved = false
    }
    return isSaved
  }

  close(): void {
    try {
      runToEnd(this.#snapshots.savingAll(this.#states.values()))
    } catch (error) {
      this.#warn(
        error,
        'could not save the state of idempotent producers; the next start reads it from the log',
      )
    }
    for (const state of this.#states.values()) state.close()
  }

  /** Called after the log has dropped records that it could not write. */
  rolledBack(): void {
    for (const state of this.#states.values()) state.rolledBack()
  }

  /** Called when the store finds a producer mark that this process has not appended, as in recovery or replication. */
  marked(queue: ConsumeQueue, queueOffset: number): void {
    if (this.#recoveredMarks) {
      if (queueOffset < (this.#recoveredMarks.get(queue) ?? Number.POSITIVE_INFINITY))
        this.#recoveredMarks.set(queue, queueOffset)
      return
    }
    const state = this.#states.get(queue) ?? this.#restore(queue, queueOffset)
    state.extendReplayTo(queueOffset)
  }

  #onArrival(state: QueueProducers | undefined): void {
    state?.arrived()
    if (!state?.canReplay || this.#replays.has(state)) return
    try {
      this.#replayPart(state)
    } catch (error) {
      this.#warnOfReplay(error, state.queue)
    }
    if (state.canReplay) void this.#replayLater(state)
  }

  #restore(queue: ConsumeQueue, markAt: number): QueueProducers {
    const state = this.#snapshots.restore(queue, markAt)
    this.#states.set(queue, state)
    if (state.canReplay) void this.#replayLater(state)
    this.#scheduleMaintenance()
    return state
  }

  /** Restores one queue at a time, so that its blocks stay cached. Queues that clients ask for are restored earlier. */
  async #restoreAll(): Promise<void> {
    const { clock, store } = this.#parts
    const slices = new WorkSlices(clock)
    let isComplete = true
    await slices.pause()
    for (const name of this.table.queues()) {
      if (this.#parts.scope.isClosed) return
      try {
        const queue = store.queues.existing(name.topic, name.queueId)
        if (queue) await this.whenReplayed(queue)
        else this.table.delete(name)
      } catch (error) {
        isComplete = false
        this.#warnOfReplay(error, name)
      }
      if (slices.isDue(REPLAY_READ_STEPS / 8)) await slices.pause()
    }
    this.#isRestored = isComplete
    this.#restoring = undefined
  }

  #replayLater(state: QueueProducers): Promise<void> {
    const running = this.#replays.get(state) ?? this.#replayAll(state)
    this.#replays.set(state, running)
    return running
  }

  async #replayAll(state: QueueProducers): Promise<void> {
    const { arrivals, clock, store } = this.#parts
    const slices = new WorkSlices(clock)
    // Yield first, because the caller may be using the store's reader.
    await undefined
    while (state.canReplay) {
      try {
        const loading = this.#replayPart(state) ? store.reader.load() : undefined
        if (!state.canReplay) arrivals.arrived(state.queue)
        await loading
        if (slices.isDue(REPLAY_READ_STEPS)) await slices.pause()
      } catch (error) {
        if (this.#parts.scope.isClosed) break
        await this.#afterFailure(state, error)
      }
    }
    this.#replays.delete(state)
  }

  async #afterFailure(state: QueueProducers, error: unknown): Promise<void> {
    if (this.#skipRemote(state, Number.POSITIVE_INFINITY)) {
      this.#warn(
        error,
        'could not read the state of idempotent producers from the bucket; a repeated batch may be stored twice',
        state.queue,
      )
      this.#parts.arrivals.arrived(state.queue)
      return
    }
    this.#warnOfReplay(error, state.queue)
    await this.#parts.scope.sleep(MAINTENANCE_INTERVAL_MS)
  }

  /** Skips the replay of bucket runs older than `beforeMs`, because sends wait for it. @returns whether it did */
  #skipRemote(state: QueueProducers, beforeMs: number): boolean {
    const { next, queue } = state
    while (state.next < queue.logStart) {
      const run = this.#parts.store.sealed.remoteRun(queue, state.next)
      if (!run || run.lastStoredMs >= beforeMs) break
      state.applyReplayed({ runs: [], next: Math.min(run.end, queue.logStart), isLoading: false })
      state.ledger.forgetIdle(Number.POSITIVE_INFINITY)
    }
    return state.next > next
  }

  /** Replays the next records of a queue. @returns whether the store's reader must load more first */
  #replayPart(state: QueueProducers): boolean {
    this.#replay ??= new MarkReplay()
    const { reader, segments, tier, time } = this.#parts.store
    if (tier && this.#skipRemote(state, time.timeBefore(RESEND_AGE_MS_MAX))) return false
    const { next, queue } = state
    const part = this.#replay.read(reader, queue, next)
    state.applyReplayed(part)
    // Forget the producers if a run was compacted (it has a `note` but is not undecided): it may lack a producer's last
    // sequence, and that producer's next batch would be refused.
    if (
      next < queue.logStart &&
      segments.runsOf(queue).some((run) => run.note !== '' && !isUndecided(run) && run.end > next)
    )
      state.ledger.forgetIdle(Number.POSITIVE_INFINITY)
    return part.isLoading
  }

  #scheduleMaintenance(): void {
    if (this.#timer || this.#states.size === 0) return
    this.#timer = this.#parts.scope.after(MAINTENANCE_INTERVAL_MS, () => {
      this.#timer = undefined
      this.#maintenanceRunner.begin(this.#maintenanceRound(), (error) =>
        this.#warn(error, 'could not check the idempotent producers'),
      )
      this.#scheduleMaintenance()
    })
  }

  *#maintenanceRound(): Steps {
    const isThorough = ++this.#roundCount % ROUNDS_PER_FULL_SAVE === 0
    let count = 0
    for (const state of [...this.#states.values()]) {
      try {
        if (this.#states.get(state.queue) === state) this.#expireAndSave(state, isThorough)
      } catch (error) {
        if (isThorough) this.#warn(error, 'could not save the state of idempotent producers', state.queue)
      }
      count += state.ledger.producers.size
      yield
    }
    const { cacheBytesMax, isScarce } = this.#parts.memory
    const countMax = Math.min(PRODUCERS_MAX, ((isScarce ? 1 : 4) * cacheBytesMax) / PRODUCER_BYTES)
    for (let keptMs = PRODUCER_KEPT_MS / 2; count > countMax && keptMs >= 1; keptMs /= 2) {
      count = 0
      for (const { ledger } of this.all) {
        ledger.forgetIdle(this.#parts.store.time.timeBefore(keptMs))
        count += ledger.producers.size
        yield
      }
    }
    this.memoryBytes = count * PRODUCER_BYTES
  }

  /** Expires old producer state of a queue, and saves the rest. */
  #expireAndSave(state: QueueProducers, isThorough: boolean): void {
    const { arrivals, store } = this.#parts
    const { ledger, queue } = state
    if (queue.isDeleted) {
      this.#dropState(state)
      const successor = store.queues.existing(queue.topic, queue.queueId)
      if (!successor || !this.#states.has(successor)) this.table.delete(queue)
      return
    }
    const { firstOpen } = ledger
    ledger.forgetBefore(Math.max(queue.localStart, queue.decidedEnd))
    if (ledger.firstOpen !== firstOpen) arrivals.arrived(queue)
    // Expire no producer during a replay, because the next record may continue an old producer's batch.
    if (state.isKnown) ledger.forgetIdle(store.time.timeBefore(PRODUCER_KEPT_MS))
    if (isThorough) state.forgetNewProducers()
    if (state.isEmpty) {
      this.#dropState(state)
      this.table.delete(queue)
    } else this.#snapshots.advance(state, isThorough)
  }

  #dropState(state: QueueProducers): void {
    state.close()
    this.#states.delete(state.queue)
    this.#snapshots.forget(state)
  }

  #warnOfReplay(error: unknown, queue: TopicQueue): void {
    this.#warn(
      error,
      'could not read the state of idempotent producers from the log; its consumers wait',
      queue,
    )
  }

  #warn(error: unknown, text: string, queue?: TopicQueue): void {
    const place = queue && { topic: queue.topic, queueId: queue.queueId }
    this.#parts.log.warn({ ...place, error: messageOf(error) }, text)
  }
}
