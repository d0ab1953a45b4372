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

/** Maximum number of producers, counted in each of their queues. Beyond it, they are forgotten earlier. */
const PRODUCERS_MAX = 200_000
const PRODUCER_BYTES = 384

const ROUND_MS = 1000

/** One round in so many saves each change, however small. */
const ROUNDS_PER_THOROUGH = 60

/** Weight of one part of a replay among the steps of a slice. */
const PART_STEPS = 64

/** No producer is expected to repeat an older batch. Kafka's `delivery.timeout.ms` is 2 minutes by default. */
const REPEATED_MS_MAX = 900_000

export interface ProducerQueuesParts {
  readonly clock: Clock
  readonly scope: Scope
  readonly log: Logger
  readonly store: MessageStore
  readonly arrivals: Arrivals
  readonly memory: HeapBudget
}

/** The queues that have marks: finds them, restores and replays their state, saves it, and lets it expire. */
export class ProducerQueues {
  readonly table = new ProducerTable()
  /** An estimate, from the last round. */
  memoryBytes = 0
  readonly #parts: ProducerQueuesParts
  readonly #snapshots: ProducerSnapshots
  readonly #states = new Map<ConsumeQueue, QueueProducers>()
  readonly #replays = new Map<QueueProducers, Promise<void>>()
  readonly #rounds: StepRunner
  #replay: MarkReplay | undefined
  /** The first mark of each queue that the recovery of the store has passed; undefined after `open`. */
  #recovered: Map<ConsumeQueue, number> | undefined = new Map()
  /** Whether each queue of the table has its state. */
  #isRestored = false
  #restoring: Promise<void> | undefined
  #timer: Timer | undefined
  #roundCount = 0

  constructor(parts: ProducerQueuesParts) {
    const { arrivals, store } = parts
    this.#parts = parts
    this.#snapshots = new ProducerSnapshots(store, this.table)
    this.#rounds = parts.scope.runner()
    // before the listeners of consumers, which then find the new stable end
    arrivals.listen((queue) => {
      if (this.#states.size > 0) this.#arrived(this.#states.get(queue))
    })
  }

  /** Whether `all` has each queue with marks. */
  get isRestored(): boolean {
    return this.#isRestored
  }

  /** Whether the start has not looked at each queue of the table yet. */
  get isRestoring(): boolean {
    return this.#restoring !== undefined
  }

  get all(): QueueProducers[] {
    return [...this.#states.values()].filter(({ queue }) => !queue.isDeleted)
  }

  /** Called when the store and the tables are open. The replay runs in later turns. */
  open(): void {
    // the recovery reads only the log, and the table can be older than the segments
    for (const [queue, from] of this.#undecided()) this.marked(queue, from)
    const recovered = this.#recovered ?? []
    this.#recovered = undefined
    for (const [queue, markAt] of recovered)
      if (!queue.isDeleted && markAt < (this.table.get(queue)?.from ?? Number.POSITIVE_INFINITY))
        this.table.begin(queue, markAt, this.#parts.store.confirmedEnd)
    this.#isRestored = this.table.size === 0
    if (!this.#isRestored) this.#restoring = this.#restoreAll()
  }

  /**
   * Returns the state of a queue; undefined if it has no marks.
   * @throws the disk's error
   */
  find(queue: ConsumeQueue): QueueProducers | undefined {
    if (this.table.size === 0) return undefined
    const state = this.#states.get(queue)
    if (state || this.#isRestored || queue.isDeleted || !this.table.get(queue)) return state
    return this.#restore(queue, queue.maxOffset)
  }

  /** Like `find`, for a queue that is about to get a mark. */
  require(queue: ConsumeQueue): QueueProducers {
    return this.#states.get(queue) ?? this.#restore(queue, queue.maxOffset)
  }

  /** Resolves when the replay of a queue has ended, or that of all queues; also when the broker stops. */
  async whenReplayed(queue?: ConsumeQueue): Promise<void> {
    if (!queue) await this.#restoring
    const states = queue ? [this.find(queue)] : this.all
    for (const state of states) if (state?.canReplay) await this.#replayLater(state)
  }

  /** Reads all marks of the queues with undecided runs again. */
  replayUndecided(): void {
    for (const [queue, from] of this.#undecided()) {
      const state = this.#states.get(queue)
      if (state) this.#drop(state)
      this.table.begin(
        queue,
        Math.min(from, this.table.get(queue)?.from ?? from),
        this.#parts.store.confirmedEnd,
      )
      // also those that are not confirmed yet
      this.#restore(queue, from).copied(queue.nextOffset - 1)
    }
  }

  /** The queues with undecided runs, and the offsets at which these begin. */
  #undecided(): [ConsumeQueue, number][] {
    const { queues, segments } = this.#parts.store
    return segments.firstUndecided().flatMap(({ from, queueId, topic }) => {
      const queue = orIfUnreadable(undefined, () => queues.existing(topic, queueId))
      return queue ? [[queue, from]] : []
    })
  }

  /** See `Keeper.saveStateBefore`. */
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
        !this.#snapshots.cover(state, logEnd)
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

  /** See `StoreOwner`. */
  rolledBack(): void {
    for (const state of this.#states.values()) state.rolledBack()
  }

  /** The store has found a mark that this process has not appended. */
  marked(queue: ConsumeQueue, queueOffset: number): void {
    if (this.#recovered) {
      if (queueOffset < (this.#recovered.get(queue) ?? Number.POSITIVE_INFINITY))
        this.#recovered.set(queue, queueOffset)
      return
    }
    const state = this.#states.get(queue) ?? this.#restore(queue, queueOffset)
    state.copied(queueOffset)
  }

  #arrived(state: QueueProducers | undefined): void {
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
    this.#arm()
    return state
  }

  /** One queue after the other, so that their blocks stay in the cache. Those that clients ask for go ahead. */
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
      if (slices.isDue(PART_STEPS / 8)) await slices.pause()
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
    // the caller may be using the store's reader
    await undefined
    while (state.canReplay) {
      try {
        const loading = this.#replayPart(state) ? store.reader.load() : undefined
        if (!state.canReplay) arrivals.arrived(state.queue)
        await loading
        if (slices.isDue(PART_STEPS)) await slices.pause()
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
    await this.#parts.scope.sleep(ROUND_MS)
  }

  /** Sends wait for the replay. So it treats the remote runs before a store time as deleted. @returns whether there was one */
  #skipRemote(state: QueueProducers, beforeMs: number): boolean {
    const { next, queue } = state
    while (state.next < queue.logStart) {
      const run = this.#parts.store.sealed.remoteRun(queue, state.next)
      if (!run || run.lastStoredMs >= beforeMs) break
      state.replayed({ runs: [], next: Math.min(run.end, queue.logStart), isLoading: false })
      state.ledger.forgetSilent(Number.POSITIVE_INFINITY)
    }
    return state.next > next
  }

  /** @returns whether the store's reader must load the next records */
  #replayPart(state: QueueProducers): boolean {
    this.#replay ??= new MarkReplay()
    const { reader, segments, tier, time } = this.#parts.store
    if (tier && this.#skipRemote(state, time.timeBefore(REPEATED_MS_MAX))) return false
    const { next, queue } = state
    const part = this.#replay.read(reader, queue, next)
    state.replayed(part)
    // a compacted run has a note too. It may lack the last sequence of any producer, whose next batch would be refused
    if (
      next < queue.logStart &&
      segments.runsOf(queue).some((run) => run.note !== '' && !isUndecided(run) && run.end > next)
    )
      state.ledger.forgetSilent(Number.POSITIVE_INFINITY)
    return part.isLoading
  }

  #arm(): void {
    if (this.#timer || this.#states.size === 0) return
    this.#timer = this.#parts.scope.after(ROUND_MS, () => {
      this.#timer = undefined
      this.#rounds.begin(this.#round(), (error) =>
        this.#warn(error, 'could not check the idempotent producers'),
      )
      this.#arm()
    })
  }

  *#round(): Steps {
    const isThorough = ++this.#roundCount % ROUNDS_PER_THOROUGH === 0
    let count = 0
    for (const state of [...this.#states.values()]) {
      try {
        if (this.#states.get(state.queue) === state) this.#tend(state, isThorough)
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
        ledger.forgetSilent(this.#parts.store.time.timeBefore(keptMs))
        count += ledger.producers.size
        yield
      }
    }
    this.memoryBytes = count * PRODUCER_BYTES
  }

  /** Lets the state of a queue expire, and saves it. */
  #tend(state: QueueProducers, isThorough: boolean): void {
    const { arrivals, store } = this.#parts
    const { ledger, queue } = state
    if (queue.isDeleted) {
      this.#drop(state)
      const successor = store.queues.existing(queue.topic, queue.queueId)
      if (!successor || !this.#states.has(successor)) this.table.delete(queue)
      return
    }
    const { firstOpen } = ledger
    ledger.forgetBefore(Math.max(queue.localStart, queue.decidedEnd))
    if (ledger.firstOpen !== firstOpen) arrivals.arrived(queue)
    // during a replay, the next record may continue a batch of an old producer
    if (state.isKnown) ledger.forgetSilent(store.time.timeBefore(PRODUCER_KEPT_MS))
    if (isThorough) state.forgetBeginners()
    if (state.isEmpty) {
      this.#drop(state)
      this.table.delete(queue)
    } else this.#snapshots.advance(state, isThorough)
  }

  #drop(state: QueueProducers): void {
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
