import { messageOf } from '../../../base/errors.ts'
import { SystemTopic } from '../../../protocol/model/names.ts'
import type { ConsumeQueue } from '../../../store/consume-queue/consume-queue.ts'
import type { BrokerFeature } from '../../tables/lifecycle/broker-feature.ts'
import { type TimerEntry, TimerKind } from './index/timer-entry.ts'
import { TimerCheckpoints } from './timer-checkpoints.ts'
import type { TimerCountChange, TimerCounts } from './timer-counts.ts'
import { TimerDispatch } from './timer-dispatch.ts'
import { TimerIndexRewriter } from './timer-index-rewriter.ts'
import { HEAP_SIZE_MAX, RETRY_INTERVAL_MS, type TimerParts, TimerState } from './timer-state.ts'
import { TimerTopicReader } from './timer-topic-reader.ts'

/** Polling interval while waiting for the timer index to become complete. */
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
  readonly #indexRewriter: TimerIndexRewriter
  #isIndexing = false

  constructor(parts: TimerParts) {
    const state = new TimerState(parts, () => this.#mustDrain)
    this.#parts = parts
    this.#state = state
    this.#dispatch = new TimerDispatch(parts, state, () => this.#indexRewriter.dropOldCopies())
    this.#checkpoints = new TimerCheckpoints(state, this.#dispatch.delivery, () => this.#indexNewTimers())
    this.#indexRewriter = new TimerIndexRewriter(state, this.#dispatch, this.#checkpoints, () => {
      this.#indexNewTimers()
      this.#dispatch.run()
    })
  }

  /** The timer topic's message count, how many of them are indexed, and how late the next due timer is in ms. */
  get progress(): { readonly indexed: number; readonly end: number; readonly lateMs: number } {
    const { clock, flights, index, store } = this.#state
    const end = store.queues.existing(SystemTopic.TIMER, 0)?.maxOffset ?? 0
    this.#state.settle()
    const next = flights.entries()[0] ?? index.first
    const lateMs = next ? Math.max(clock.nowMs() - next.dueMs, 0) : 0
    return { indexed: this.#state.topicReader?.next ?? 0, end, lateMs }
  }

  /** Number of pending messages by topic. */
  counts(): TimerCounts {
    this.#state.settle()
    return this.#state.counts
  }

  /** Yields the entries of the timer index in due order. */
  upcoming(): AsyncIterable<TimerEntry> {
    return this.#state.index.upcoming()
  }

  /**
   * Yields all waiting timers in due order, even those not indexed yet or being stored again.
   * @throws MqError shuttingDown
   */
  async *waiting(): AsyncGenerator<TimerEntry> {
    const state = this.#state
    const { end } = this.progress
    while (state.rewriting || this.progress.indexed < end) {
      await state.scope.sleep(WAIT_MS)
      await state.endOfTurn()
    }
    const rolling = state.flights.entries().filter(({ kind }) => kind === TimerKind.ROLL)
    yield* this.upcoming()
    yield* rolling
  }

  /** Whether an already processed recall deletes the message with this key. */
  isDeleted(outMs: number, key: string): boolean {
    return this.#dispatch.delivery.isDeleted(outMs, key)
  }

  /** Size of the index in memory. */
  get memory(): { readonly heapSize: number; readonly runCount: number } {
    return { heapSize: this.#state.index.heapSize, runCount: this.#state.index.runCount }
  }

  /** Restores the state from before the last stop, and begins to deliver. The store must be open. */
  start(): void {
    const { clock, index, store } = this.#state
    const { queues } = store
    const queue = queues.queue(queues.topic(SystemTopic.TIMER), 0)
    this.#restore(queue, false)
    index.onDamaged = (path) =>
      this.#indexRewriter.replaceIndex(() => {
        this.#state.log.error(
          { path },
          'a file of the timer index is damaged; building the index from the log',
        )
        this.#state.counts.clear(clock.nowMs())
        this.#restore(queue, true)
      })
    this.#parts.arrivals.follow(queue, () => this.#indexNewTimers())
    // If the timer index has advanced beyond the present time, the clock was set back while the broker was down.
    if (index.position.dueMs > clock.nowMs()) this.clockSet(0)
    this.#indexNewTimers()
    this.#dispatch.run()
    this.#checkpoints.start()
  }

  /**
   * Called before the log files up to an offset expire. Stores their waiting messages again. That is needed after a
   * change of `fileReservedTime`, because the roll times in the index are not updated.
   * @returns log offset of the first waiting message; ask again later if it is before `minOffset`
   * @throws the disk's error
   */
  async retainFrom(minOffset: number): Promise<number> {
    const { clock, flights, index, scope, store } = this.#state
    if (!this.#state.topicReader) return minOffset
    if (scope.isClosed || (this.#state.rewriting && !this.#indexRewriter.waitsForSpace)) return 0
    const places = flights.entries().map(({ physicalOffset }) => physicalOffset)
    places.push(this.#state.topicReader.firstRecordAt ?? minOffset)
    const pause = (): Promise<void> => new Promise((resolve) => clock.endOfTurn(resolve))
    places.push(await index.firstRecordAt(pause))
    const first = places.reduce((lowest, place) => Math.min(lowest, place), minOffset)
    // With a retention of 0, every file expires at once, so store waiting timers again only at their planned time.
    if (first < minOffset && store.settings.retention.fileReservedHours > 0) this.#roll(first, minOffset)
    return first
  }

  /** Whether any topic has timers that must survive a full disk. It reads a replicated table, so works in any role. */
  get usesDurableTimers(): boolean {
    return [...this.#parts.policies.topics()].some((topic) => this.#isDurable(topic))
  }

  /** Whether timers that must survive a full disk are waiting. Valid only at a master that has indexed all timers. */
  get hasWaitingDurableTimers(): boolean {
    if (!this.usesDurableTimers) return false
    const { end, indexed } = this.progress
    return indexed < end || this.counts().all.some(({ topic }) => this.#isDurable(topic))
  }

  /** How many of the waiting timers for a topic were cancelled by features, and will not be delivered. */
  cancelledIn(topic: string): number {
    return this.#parts.features.reduce((sum, each) => sum + (each.cancelledTimers?.(topic) ?? 0), 0)
  }

  #isDurable(topic: string): boolean {
    return this.#parts.features.some((each) => each.hasDurableTimers?.(topic))
  }

  get #mustDrain(): boolean {
    const { store } = this.#parts
    return store.refusal !== undefined && (!store.deletesForSpace || this.hasWaitingDurableTimers)
  }

  /** Stores expiring timers again. On a full disk it does one log file at a time, and only if most are delivered. */
  #roll(first: number, end: number): void {
    const { log, queues } = this.#state.store
    if (!this.#state.mustDrain()) {
      this.#indexRewriter.rollBefore(end)
      return
    }
    const { fileBytes } = log.files
    const queue = queues.existing(SystemTopic.TIMER, 0)
    if (queue && 2 * this.counts().total <= queue.maxOffset - queue.localStart)
      this.#indexRewriter.rollBefore(first - (first % fileBytes) + fileBytes)
  }

  clockSet(byMs: number): void {
    this.#indexRewriter.clockSet(byMs)
  }

  stop(): Promise<void> {
    return this.#checkpoints.stop()
  }

  #restore(queue: ConsumeQueue, isDamaged: boolean): void {
    const next = this.#checkpoints.restore(queue, isDamaged)
    const rollWindowMs = (): number => this.#parts.settings.timerRollWindowSec * 1000
    this.#state.topicReader = new TimerTopicReader({ ...this.#parts, queue, next, rollWindowMs })
  }

  /** Adds new messages to the index, some per turn. */
  #indexNewTimers(): void {
    const feed = this.#state.topicReader
    if (!feed || this.#state.scope.isClosed || this.#isIndexing || this.#isHeapFull || this.#state.rewriting)
      return
    if (!feed.hasMore) return
    this.#isIndexing = true
    const feedAgain = (): void => {
      this.#isIndexing = false
      this.#indexNewTimers()
    }
    try {
      const isRead = feed.read(this.#addToIndex)
      this.#state.isChanged = true
      if (isRead) this.#state.clock.endOfTurn(feedAgain)
      else feed.load().then(feedAgain, (error) => this.#retryIndexingLater(error))
    } catch (error) {
      this.#retryIndexingLater(error)
      return
    }
    if (this.#isHeapFull) this.#checkpoints.saveNow()
    this.#dispatch.run()
  }

  #retryIndexingLater(error: unknown): void {
    this.#state.log.warn({ error: messageOf(error) }, 'cannot read the timer topic; retrying')
    this.#state.scope.after(RETRY_INTERVAL_MS, () => {
      this.#isIndexing = false
      this.#indexNewTimers()
    })
  }

  readonly #addToIndex = (entry: TimerEntry, weight: TimerCountChange | undefined): void => {
    const { clock, copies, counts, index } = this.#state
    if (copies.claimUnindexed(entry)) return
    index.add({ ...entry, dueMs: this.#indexRewriter.indexedMsOf(entry) })
    this.#parts.counters.timersIn++
    if (!weight) return
    counts.add(weight, clock.nowMs())
    this.#parts.stats.countEvent(weight.topic, 'timerIn')
  }

  get #isHeapFull(): boolean {
    return this.#state.index.heapSize >= HEAP_SIZE_MAX
  }
}
