import { messageOf } from '../../../base/errors.ts'
import { SystemTopic } from '../../../protocol/model/names.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import type { BrokerFeature } from '../../tables/lifecycle/broker-feature.ts'
import { type TimerEntry, TimerKind } from './index/timer-entry.ts'
import { TimerCheckpoints } from './timer-checkpoints.ts'
import type { TimerCounts, TimerWeight } from './timer-counts.ts'
import { TimerDispatch } from './timer-dispatch.ts'
import { TimerFeed } from './timer-feed.ts'
import { TimerMoves } from './timer-moves.ts'
import { HEAP_SIZE_MAX, RETRY_INTERVAL_MS, type TimerParts, TimerState } from './timer-state.ts'

/** Milliseconds between two looks at an index that is not complete. */
const WAIT_MS = 5

/**
 * Delivers messages with an arbitrary delay or delivery time (RocketMQ's TimerMessageStore). Each
 * message is stored in the timer topic and added to an index that is sorted by due time. When it is
 * due, it is copied to its own topic.
 *
 * The index and its progress are restored from a snapshot and the log. Messages delivered after the
 * snapshot are found through their copies, which refer to the original records. Copies that
 * RocketMQ has made are recognised by their content. Newer messages are read from the timer topic
 * again. If the snapshot does not match the log, or a file is damaged, the index is
 * rebuilt from the whole topic.
 */
export class TimerSchedule implements BrokerFeature {
  readonly #parts: TimerParts
  readonly #state: TimerState
  readonly #dispatch: TimerDispatch
  readonly #checkpoints: TimerCheckpoints
  readonly #moves: TimerMoves
  #isFeeding = false

  constructor(parts: TimerParts) {
    const state = new TimerState(parts, () => this.#mustDrain)
    this.#parts = parts
    this.#state = state
    this.#dispatch = new TimerDispatch(parts, state, () => this.#moves.dropOldCopies())
    this.#checkpoints = new TimerCheckpoints(state, this.#dispatch.delivery, () => this.#feedOn())
    this.#moves = new TimerMoves(state, this.#dispatch, this.#checkpoints, () => {
      this.#feedOn()
      this.#dispatch.run()
    })
  }

  /**
   * Number of messages in the timer topic, how many of them were added to the index, and the delay
   * of the next one in ms.
   */
  get progress(): { readonly indexed: number; readonly end: number; readonly lateMs: number } {
    const { clock, flights, index, store } = this.#state
    const end = store.queues.existing(SystemTopic.TIMER, 0)?.maxOffset ?? 0
    this.#state.settle()
    const next = flights.entries()[0] ?? index.first
    const lateMs = next ? Math.max(clock.nowMs() - next.dueMs, 0) : 0
    return { indexed: this.#state.feed?.next ?? 0, end, lateMs }
  }

  /** Number of pending messages by topic. */
  counts(): TimerCounts {
    this.#state.settle()
    return this.#state.counts
  }

  /** The entries of the index, the next one first. */
  upcoming(): AsyncIterable<TimerEntry> {
    return this.#state.index.upcoming()
  }

  /**
   * Like `upcoming`, but with all timers that were stored before the call, also those that are being stored again.
   * @throws MqError shuttingDown
   */
  async *waiting(): AsyncGenerator<TimerEntry> {
    const state = this.#state
    const { end } = this.progress
    while (state.moving || this.progress.indexed < end) {
      await state.scope.sleep(WAIT_MS)
      await state.endOfTurn()
    }
    const rolling = state.flights.entries().filter(({ kind }) => kind === TimerKind.ROLL)
    yield* this.upcoming()
    yield* rolling
  }

  /** Whether a recall that has left the index deletes a message. */
  isDeleted(outMs: number, key: string): boolean {
    return this.#dispatch.delivery.isDeleted(outMs, key)
  }

  /** Size of the index in memory. */
  get memory(): { readonly heapSize: number; readonly runCount: number } {
    return { heapSize: this.#state.index.heapSize, runCount: this.#state.index.runCount }
  }

  /** Restores the state of the last run and begins to deliver. The store must be open. */
  start(): void {
    const { clock, index, store } = this.#state
    const { queues } = store
    const queue = queues.queue(queues.topic(SystemTopic.TIMER), 0)
    this.#restore(queue, false)
    index.onDamaged = (path) =>
      this.#moves.replaceIndex(() => {
        this.#state.log.error(
          { path },
          'a file of the timer index is damaged; building the index from the log',
        )
        this.#state.counts.clear(clock.nowMs())
        this.#restore(queue, true)
      })
    this.#parts.arrivals.follow(queue, () => this.#feedOn())
    // the clock was set back while the broker was down
    if (index.position.dueMs > clock.nowMs()) this.clockSet(0)
    this.#feedOn()
    this.#dispatch.run()
    this.#checkpoints.start()
  }

  /**
   * Called before the log files up to an offset expire. Stores their waiting messages again, as
   * after a change of `fileReservedTime`, which the due times in the index do not follow.
   * @returns log offset of the first waiting message; ask again later if it is before `minOffset`
   * @throws the disk's error
   */
  async retainFrom(minOffset: number): Promise<number> {
    const { clock, flights, index, scope, store } = this.#state
    if (!this.#state.feed) return minOffset
    if (scope.isClosed || (this.#state.moving && !this.#moves.waitsForSpace)) return 0
    const places = flights.entries().map(({ physicalOffset }) => physicalOffset)
    places.push(this.#state.feed.firstRecordAt ?? minOffset)
    const pause = (): Promise<void> => new Promise((resolve) => clock.endOfTurn(resolve))
    places.push(await index.firstRecordAt(pause))
    const first = places.reduce((lowest, place) => Math.min(lowest, place), minOffset)
    // without a retention time, files expire at once: their messages wait for the usual time
    if (first < minOffset && store.settings.retention.fileReservedHours > 0) this.#roll(first, minOffset)
    return first
  }

  /** Whether durable timers may wait. It uses a replicated table, so it works in any role. */
  get usesDurable(): boolean {
    return [...this.#parts.policies.topics()].some((topic) => this.#isDurable(topic))
  }

  /** Like `usesDurable`, but exact once all timers are indexed. Only for a master or leader. */
  get holdsDurable(): boolean {
    if (!this.usesDurable) return false
    const { end, indexed } = this.progress
    return indexed < end || this.counts().all.some(({ topic }) => this.#isDurable(topic))
  }

  /** See `TimerFeature.cancelledTimers`. */
  cancelledIn(topic: string): number {
    return this.#parts.features.reduce((sum, each) => sum + (each.cancelledTimers?.(topic) ?? 0), 0)
  }

  #isDurable(topic: string): boolean {
    return this.#parts.features.some((each) => each.hasDurableTimers?.(topic))
  }

  get #mustDrain(): boolean {
    const { store } = this.#parts
    return store.refusal !== undefined && (!store.deletesForSpace || this.holdsDurable)
  }

  /** A full disk has space for one file at a time, and gains little unless most stored timers are delivered. */
  #roll(first: number, end: number): void {
    const { log, queues } = this.#state.store
    if (!this.#state.mustDrain()) {
      this.#moves.rollBefore(end)
      return
    }
    const { fileBytes } = log.files
    const queue = queues.existing(SystemTopic.TIMER, 0)
    if (queue && 2 * this.counts().total <= queue.maxOffset - queue.localStart)
      this.#moves.rollBefore(first - (first % fileBytes) + fileBytes)
  }

  clockSet(byMs: number): void {
    this.#moves.clockSet(byMs)
  }

  stop(): Promise<void> {
    return this.#checkpoints.stop()
  }

  #restore(queue: ConsumeQueue, isDamaged: boolean): void {
    const next = this.#checkpoints.restore(queue, isDamaged)
    const rollWindowMs = (): number => this.#parts.settings.timerRollWindowSec * 1000
    this.#state.feed = new TimerFeed({ ...this.#parts, queue, next, rollWindowMs })
  }

  /** Adds new messages to the index, some per turn. */
  #feedOn(): void {
    const feed = this.#state.feed
    if (!feed || this.#state.scope.isClosed || this.#isFeeding || this.#isHeapFull || this.#state.moving)
      return
    if (!feed.hasMore) return
    this.#isFeeding = true
    const feedAgain = (): void => {
      this.#isFeeding = false
      this.#feedOn()
    }
    try {
      const isRead = feed.read(this.#take)
      this.#state.isChanged = true
      if (isRead) this.#state.clock.endOfTurn(feedAgain)
      else feed.load().then(feedAgain, (error) => this.#feedLater(error))
    } catch (error) {
      this.#feedLater(error)
      return
    }
    if (this.#isHeapFull) this.#checkpoints.saveNow()
    this.#dispatch.run()
  }

  #feedLater(error: unknown): void {
    this.#state.log.warn({ error: messageOf(error) }, 'cannot read the timer topic; retrying')
    this.#state.scope.after(RETRY_INTERVAL_MS, () => {
      this.#isFeeding = false
      this.#feedOn()
    })
  }

  readonly #take = (entry: TimerEntry, weight: TimerWeight | undefined): void => {
    const { clock, copies, counts, index } = this.#state
    if (copies.takeNew(entry)) return
    index.add({ ...entry, dueMs: this.#moves.indexedMsOf(entry) })
    this.#parts.counters.timersIn++
    if (!weight) return
    counts.add(weight, clock.nowMs())
    this.#parts.stats.happened(weight.topic, 'timerIn')
  }

  get #isHeapFull(): boolean {
    return this.#state.index.heapSize >= HEAP_SIZE_MAX
  }
}
