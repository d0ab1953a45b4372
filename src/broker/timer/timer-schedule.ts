import { MqError, messageOf } from '../../base/errors.ts'
import type { Clock, Disk, Logger, Timer } from '../../base/host.ts'
import { PropertyScan } from '../../protocol/message/property-scan.ts'
import { RecordScan } from '../../protocol/message/record-scan.ts'
import { SystemTopic } from '../../protocol/model/names.ts'
import type { AppendOutcome, AppendWaiter } from '../../store/append/pending-appends.ts'
import type { Arrivals } from '../../store/consume-queue/arrivals.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { BrokerSettings } from '../broker-settings.ts'
import { forEachCopied } from '../send/copied-records.ts'
import type { MessageCopier } from '../send/message-copier.ts'
import { UnmarkedCopies } from '../send/unmarked-copies.ts'
import type { BrokerCounters } from '../stats/broker-counters.ts'
import type { BrokerStats } from '../stats/broker-stats.ts'
import { movesBy, TIMER_BEGIN, type TimerEntry, TimerKind } from './index/timer-entry.ts'
import { TimerIndex } from './index/timer-index.ts'
import { TimerCounts, type TimerWeight } from './timer-counts.ts'
import { TimerDelivery } from './timer-delivery.ts'
import { TimerFeed } from './timer-feed.ts'
import { TimerFlights } from './timer-flights.ts'
import { TIMER_PRECISION_MS, timerWeightOf } from './timer-message.ts'
import { readRocketmqProgress } from './timer-rocketmq.ts'
import { readTimerSnapshot, type TimerSnapshot, writeTimerSnapshot } from './timer-snapshot.ts'

/** Number of timers in memory above which they are written to a run. */
const HEAP_SIZE_MAX = 65_536

/**
 * Maximum number of timers taken per turn, of pending ones, and of their bytes. The first timer is
 * always taken.
 */
const TURN_COUNT_MAX = 256
const IN_FLIGHT_MAX = 8192
const IN_FLIGHT_BYTES_MAX = 16 * 1024 * 1024

/** Maximum number of timers whose expiring records are stored again at once. */
const EXPIRING_MAX = HEAP_SIZE_MAX / 2

const SNAPSHOT_INTERVAL_MS = 5000

/**
 * Bytes of log after which a snapshot is written even without changes. Limits how much of the log a
 * start after a crash must read.
 */
const SNAPSHOT_BYTES = 16 * 1024 * 1024

/** Milliseconds until a failed operation is retried. */
const RETRY_INTERVAL_MS = 1000

/** Milliseconds between two checks for pending copies. */
const REST_INTERVAL_MS = 5

/** Maximum time until a change of the wall clock is noticed. */
const SLEEP_MS_MAX = 1000

/**
 * Delivers messages with an arbitrary delay or delivery time (RocketMQ's TimerMessageStore). Each
 * message is stored in the timer topic and added to an index that is sorted by due time. When it is
 * due, it is copied to its own topic.
 *
 * The index and its progress are restored from a snapshot and the log. Messages delivered after the
 * snapshot are found through their copies, which refer to the original records. Copies that
 * RocketMQ has made are recognised by their content. Newer messages are read from the timer topic
 * again. If the snapshot does not match the log, the index is rebuilt from the whole topic.
 */
export class TimerSchedule implements AppendWaiter {
  readonly #store: MessageStore
  readonly #clock: Clock
  readonly #disk: Disk
  readonly #log: Logger
  readonly #arrivals: Arrivals
  readonly #settings: BrokerSettings
  readonly #counters: BrokerCounters
  readonly #stats: BrokerStats
  readonly #dir: string
  readonly #index: TimerIndex
  readonly #flights = new TimerFlights()
  readonly #delivery: TimerDelivery
  readonly #counts = new TimerCounts()
  /**
   * Records that were copied after the snapshot, by log offset, and their changes of the counts.
   */
  readonly #copied = new Map<number, TimerWeight | undefined>()
  /**
   * Copies that RocketMQ made after the snapshot. Their originals are due before `#unmarkedEndMs`.
   */
  readonly #unmarked = new UnmarkedCopies()
  #unmarkedEndMs = 0
  readonly #record = new RecordScan()
  readonly #properties = new PropertyScan()
  #feed: TimerFeed | undefined
  /**
   * RocketMQ has delivered all timers in the topic below `#foreignEnd` that were due before this
   * time.
   */
  #foreignEndMs = 0
  #foreignEnd = 0
  /** Sum of all times by which the wall clock was set back since the start. */
  #setBackMs = 0
  /** Whether the wall clock was set, and the time by which the timers still have to be moved. */
  #isClockSet = false
  #unmovedMs = 0
  /** Log offset before which records expire and must be stored again; 0 if there are none. */
  #expiringEnd = 0
  /** Whether `#copied` still has records after all due timers were taken. */
  #hasOldCopies = false
  #moving: Promise<void> | undefined
  #logOffset = 0
  #timer: Timer | undefined
  #snapshotTimer: Timer | undefined
  #isStopped = false
  #isFeeding = false
  #isLoading = false
  #isBlocked = false
  #willRunAgain = false
  #isChanged = false
  #saving: Promise<void> | undefined
  #merging: Promise<void> | undefined

  constructor(parts: {
    store: MessageStore
    clock: Clock
    disk: Disk
    log: Logger
    arrivals: Arrivals
    copier: MessageCopier
    settings: BrokerSettings
    counters: BrokerCounters
    stats: BrokerStats
  }) {
    this.#store = parts.store
    this.#clock = parts.clock
    this.#disk = parts.disk
    this.#log = parts.log
    this.#arrivals = parts.arrivals
    this.#settings = parts.settings
    this.#counters = parts.counters
    this.#stats = parts.stats
    this.#dir = `${parts.store.settings.rootDir}/ternmq/timers`
    this.#index = new TimerIndex(parts.disk, this.#dir)
    this.#delivery = new TimerDelivery({ ...parts, waiter: this })
  }

  /**
   * Number of messages in the timer topic, how many of them were added to the index, and the delay
   * of the next one in ms.
   */
  get progress(): { readonly indexed: number; readonly end: number; readonly lateMs: number } {
    const end = this.#store.queues.existing(SystemTopic.TIMER, 0)?.maxOffset ?? 0
    const next = this.#flights.entries()[0] ?? this.#index.first
    const lateMs = next ? Math.max(this.#clock.nowMs() - next.dueMs, 0) : 0
    return { indexed: this.#feed?.next ?? 0, end, lateMs }
  }

  /** Number of pending messages by topic. */
  counts(): TimerCounts {
    this.#settle()
    return this.#counts
  }

  /** The entries of the index, the next one first. */
  upcoming(): AsyncIterable<TimerEntry> {
    return this.#index.upcoming()
  }

  /** Whether a recall that has left the index deletes a message. */
  isDeleted(outMs: number, key: string): boolean {
    return this.#delivery.isDeleted(outMs, key)
  }

  /** Size of the index in memory. */
  get memory(): { readonly heapSize: number; readonly runCount: number } {
    return { heapSize: this.#index.heapSize, runCount: this.#index.runCount }
  }

  /** Restores the state of the last run and begins to deliver. The store must be open. */
  start(): void {
    const { queues } = this.#store
    const queue = queues.queue(queues.topic(SystemTopic.TIMER), 0)
    this.#disk.mkdirSync(this.#dir)
    const snapshot = this.#usableSnapshot(queue.maxOffset)
    const next = snapshot?.indexed ?? queue.localStart
    if (!snapshot) this.#openEmpty(queue.maxOffset)
    const firstCopyAt = queue.entrySync(queue.localStart)?.physicalOffset ?? this.#store.confirmedEnd
    // RocketMQ may have delivered a message earlier in its second than this broker would
    const foreignAt =
      this.#foreignEndMs > 0 ? this.#store.logOffsetByTime(this.#foreignEndMs - TIMER_PRECISION_MS) : 0
    this.#logOffset = Math.max(snapshot?.logOffset ?? foreignAt, firstCopyAt)
    if (queue.maxOffset > 0) this.#countCopies(this.#logOffset)
    const rollWindowMs = (): number => this.#settings.timerRollWindowSec * 1000
    const parts = { store: this.#store, log: this.#log, counters: this.#counters }
    this.#feed = new TimerFeed({ ...parts, queue, next, rollWindowMs })
    this.#arrivals.follow(queue, () => this.#feedOn())
    // the clock was set back while the broker was down
    if (this.#index.position.dueMs > this.#clock.nowMs()) this.clockSet(0)
    this.#feedOn()
    this.#run()
    this.#armSnapshot()
  }

  /**
   * Called when the wall clock was set. Messages with a delay still wait for the same duration;
   * messages with a delivery time follow the new clock.
   */
  clockSet(byMs: number): void {
    if (this.#isStopped || !this.#feed) return
    this.#isClockSet = true
    this.#setBackMs += Math.max(-byMs, 0)
    this.#unmovedMs += byMs
    this.#delivery.clockSet(byMs)
    this.#moving ??= this.#move()
  }

  /**
   * Called before the log files up to an offset expire. Stores their waiting messages again, as
   * after a change of `fileReservedTime`, which the due times in the index do not follow.
   * @returns log offset of the first waiting message; ask again later if it is before `minOffset`
   * @throws the disk's error
   */
  async waitingFrom(minOffset: number): Promise<number> {
    if (!this.#feed) return minOffset
    if (this.#isStopped || this.#moving) return 0
    const places = this.#flights.entries().map(({ physicalOffset }) => physicalOffset)
    places.push(this.#feed.firstRecordAt ?? minOffset)
    const pause = (): Promise<void> => new Promise((resolve) => this.#clock.endOfTurn(resolve))
    places.push(await this.#index.firstRecordAt(pause))
    const first = places.reduce((lowest, place) => Math.min(lowest, place), minOffset)
    // without a retention time, files expire at once: their messages wait for the usual time
    if (first < minOffset && this.#store.settings.retention.fileReservedHours > 0) {
      this.#expiringEnd = minOffset
      this.#moving ??= this.#move()
    }
    return first
  }

  /** Stops delivering and writes a snapshot. */
  async close(): Promise<void> {
    this.#isStopped = true
    this.#timer?.cancel()
    this.#snapshotTimer?.cancel()
    await this.#moving
    await this.#saving
    await this.#merging
    // if timers still have to be moved, the last snapshot remains valid
    if (this.#feed && this.#isChanged && !this.#moving) await this.#save()
    this.#index.close()
  }

  /** Called when a copy is stored or was refused. */
  appended(outcome: AppendOutcome, token: number): void {
    if (outcome !== 'notWritable') {
      this.#flights.done(token)
      this.#counters.timersOut++
      return
    }
    this.#flights.failed(token)
    this.#pause(new MqError('notWritable', this.#store.refusal ?? 'the log is not writable'))
  }

  /**
   * Reads the snapshot and opens its index.
   * @returns undefined if there is none that matches the log
   */
  #usableSnapshot(queueEnd: number): TimerSnapshot | undefined {
    let snapshot: TimerSnapshot | undefined
    try {
      snapshot = readTimerSnapshot(this.#disk, `${this.#dir}/snapshot`)
    } catch (error) {
      this.#log.error({ error: messageOf(error) }, 'cannot read the timer snapshot')
    }
    if (!snapshot) return undefined
    const { counts, done, deleted, indexed, logOffset, runs } = snapshot
    const isAhead = indexed > queueEnd || logOffset > this.#store.confirmedEnd
    if (!isAhead && this.#index.open(runs, done)) {
      this.#delivery.restoreDeleted(deleted)
      this.#counts.restore(counts)
      return snapshot
    }
    this.#log.warn(
      { indexed, queueEnd, logOffset, runs: runs.length },
      'the timer snapshot does not match the log',
    )
    return undefined
  }

  #openEmpty(queueEnd: number): void {
    this.#index.open([], TIMER_BEGIN)
    this.#foreignEndMs = readRocketmqProgress(this.#disk, this.#store.settings.rootDir) ?? 0
    this.#foreignEnd = queueEnd
  }

  /**
   * Changes the index as soon as no other operation uses it. No operation begins meanwhile.
   */
  async #move(): Promise<void> {
    let isDone = false
    // the caller may have noticed the change while it was about to save or to merge: let it finish
    // first
    await Promise.resolve()
    while (!isDone && !this.#isStopped) {
      await this.#saving
      await this.#merging
      this.#settle()
      if (this.#flights.isEmpty && !this.#isLoading) isDone = await this.#tryMove()
      else await new Promise<void>((resolve) => void this.#clock.after(REST_INTERVAL_MS, resolve))
    }
    if (!isDone) return
    this.#moving = undefined
    this.#isChanged = true
    this.#feedOn()
    this.#run()
  }

  /** @returns whether nothing is left to change */
  async #tryMove(): Promise<boolean> {
    try {
      if (this.#isClockSet) await this.#followClock()
      if (this.#expiringEnd > 0) await this.#rollExpiring()
      if (this.#hasOldCopies) await this.#dropCopied()
    } catch (error) {
      if (this.#isStopped) return false
      this.#log.warn({ error: messageOf(error) }, 'could not write changed timers; retrying')
      await new Promise<void>((resolve) => void this.#clock.after(RETRY_INTERVAL_MS, resolve))
    }
    return !this.#isClockSet && this.#expiringEnd === 0
  }

  async #followClock(): Promise<void> {
    const byMs = this.#unmovedMs
    await this.#index.clockSet(byMs, () => this.#endOfTurn())
    this.#unmovedMs -= byMs
    this.#isClockSet = this.#unmovedMs !== 0
  }

  /**
   * Removes timers that are not due yet, although a copy of them is in the log: they were stored
   * again before a crash, because their log files expired.
   */
  async #dropCopied(): Promise<void> {
    this.#hasOldCopies = false
    const isCopied = ({ physicalOffset }: TimerEntry): boolean => this.#copied.has(physicalOffset)
    const entries = await this.#index.takeWhere(isCopied, this.#copied.size, () => this.#endOfTurn())
    for (const entry of entries) this.#wasCopied(entry)
    this.#copied.clear()
  }

  /** Makes expiring timers due now, to be stored again. */
  async #rollExpiring(): Promise<void> {
    const before = this.#expiringEnd
    // after an error, the next call of `waitingFrom` asks for them again
    this.#expiringEnd = 0
    const isExpiring = ({ physicalOffset }: TimerEntry): boolean => physicalOffset < before
    const entries = await this.#index.takeWhere(isExpiring, EXPIRING_MAX, () => this.#endOfTurn())
    const dueMs = Math.max(this.#clock.nowMs(), this.#index.position.dueMs + 1)
    for (const entry of entries)
      this.#index.add(entry.dueMs <= dueMs ? entry : { ...entry, dueMs, kind: TimerKind.ROLL })
    this.#log.info({ count: entries.length, before }, 'storing timer messages again: their log files expire')
  }

  #countCopies(from: number): void {
    const visit = ({ physicalOffset }: RecordScan, copied: PropertyScan): void =>
      void this.#copied.set(physicalOffset, timerWeightOf(copied))
    forEachCopied(this.#store, SystemTopic.TIMER, from, visit, this.#unmarked)
    this.#unmarkedEndMs = this.#store.time.wallMs(this.#store.lastStoreTimestampMs) + 2 * TIMER_PRECISION_MS
    const count = this.#copied.size
    if (count > 0)
      this.#log.info({ count, from }, 'found timer messages that were delivered since the last snapshot')
  }

  /** Adds new messages to the index, some per turn. */
  #feedOn(): void {
    const feed = this.#feed
    if (!feed || this.#isStopped || this.#isFeeding || this.#isHeapFull || this.#moving) return
    if (!feed.hasMore) return
    this.#isFeeding = true
    const feedAgain = (): void => {
      this.#isFeeding = false
      this.#feedOn()
    }
    try {
      const isRead = feed.read(this.#take)
      this.#isChanged = true
      if (isRead) this.#clock.endOfTurn(feedAgain)
      else feed.load().then(feedAgain, (error) => this.#feedLater(error))
    } catch (error) {
      this.#feedLater(error)
      return
    }
    if (this.#isHeapFull) this.#saveNow()
    this.#run()
  }

  #feedLater(error: unknown): void {
    this.#log.warn({ error: messageOf(error) }, 'cannot read the timer topic; retrying')
    this.#clock.after(RETRY_INTERVAL_MS, () => {
      this.#isFeeding = false
      this.#feedOn()
    })
  }

  readonly #take = (entry: TimerEntry, weight: TimerWeight | undefined): void => {
    const isForeign = entry.queueOffset < this.#foreignEnd && entry.dueMs < this.#foreignEndMs
    if (this.#copied.delete(entry.physicalOffset) || isForeign) return
    // the message to delete may have arrived before the clock was set back
    const earlyMs = entry.kind === TimerKind.DELETE ? this.#setBackMs : 0
    this.#index.add({ ...entry, dueMs: entry.dueMs - earlyMs - movesBy(entry, this.#unmovedMs) })
    this.#counters.timersIn++
    if (!weight) return
    this.#counts.add(weight, this.#clock.nowMs())
    this.#stats.happened(weight.topic, 'timerIn')
  }

  get #isHeapFull(): boolean {
    return this.#index.heapSize >= HEAP_SIZE_MAX
  }

  /** Delivers due messages, then sets a timer for the next ones. */
  readonly #run = (): void => {
    if (this.#isStopped || this.#isLoading || this.#isBlocked) return
    this.#timer?.cancel()
    this.#timer = undefined
    const tokens = this.#flights.takeFailed()
    if (tokens.length === 0 && !this.#moving) this.#takeDue(tokens)
    if (tokens.length === 0) return
    this.#isChanged = true
    const absent = tokens
      .map((token) => this.#flights.entry(token))
      .filter((entry) => !this.#delivery.has(entry))
    if (absent.length === 0) this.#deliver(tokens)
    else this.#loadThen(this.#delivery.load(absent), () => this.#deliver(tokens), tokens)
  }

  /** Takes due timers from the index. If there are none, sets a timer or loads the next ones. */
  #takeDue(tokens: number[]): void {
    const flights = this.#flights
    if (flights.openCount >= IN_FLIGHT_MAX || flights.bytes >= IN_FLIGHT_BYTES_MAX) {
      this.#sleep(1)
      return
    }
    // copies are stamped with the time at which the turn began, and must not look early
    const turnMs = this.#store.time.wallMs(this.#store.nextStoreTimestampMs)
    // reading the time may have shown that the clock was set
    if (this.#moving) return
    // a message that is not in the index yet may be the deletion of a due one
    const nowMs = Math.min(turnMs, this.#feed?.readUntilMs ?? 0)
    const next = this.#takeUntil(nowMs, tokens)
    if (tokens.length > 0) return
    if (next !== 'absent' && this.#copied.size > 0 && !this.#feed?.hasMore) {
      this.#hasOldCopies = true
      this.#moving ??= this.#move()
      return
    }
    if (next === 'absent') this.#loadThen(this.#index.load(), () => undefined, tokens)
    else if (next) this.#sleep(Math.max(next.dueMs + 1 - turnMs, 1))
    // the copies are forgotten later
    else if (!this.#unmarked.isEmpty) this.#sleep(SLEEP_MS_MAX)
  }

  /** @returns the next timer if it is not due yet; `absent` if it must be loaded */
  #takeUntil(nowMs: number, tokens: number[]): TimerEntry | 'absent' | undefined {
    const [index, flights] = [this.#index, this.#flights]
    while (tokens.length < TURN_COUNT_MAX && flights.bytes < IN_FLIGHT_BYTES_MAX) {
      if (!index.isLoaded) return 'absent'
      const { first } = index
      // the message arrived within the millisecond from which its delay counts, so the millisecond
      // `dueMs` must have ended
      if (!first || first.dueMs >= nowMs) {
        if (nowMs > this.#unmarkedEndMs) this.#unmarked.clear()
        return first
      }
      index.take()
      if (!this.#wasCopied(first)) tokens.push(flights.begin(first))
    }
    return undefined
  }

  #wasCopied(entry: TimerEntry): boolean {
    const weight = this.#copied.get(entry.physicalOffset)
    if (weight) this.#counts.remove(weight, this.#clock.nowMs())
    return this.#copied.delete(entry.physicalOffset) || this.#wasCopiedByRocketmq(entry)
  }

  #wasCopiedByRocketmq({ dueMs, kind, physicalOffset }: TimerEntry): boolean {
    if (this.#unmarked.isEmpty || dueMs > this.#unmarkedEndMs) return false
    const bytes = this.#store.recordAt(physicalOffset)
    const record = this.#record
    if (!bytes || record.read(bytes, 0, bytes.length, physicalOffset) !== 'message') return false
    if (!this.#unmarked.take(record, kind === TimerKind.ROLL)) return false
    this.#properties.read(record.buffer, record.propertiesAt, record.propertiesEnd)
    const weight = timerWeightOf(this.#properties)
    if (weight) this.#counts.remove(weight, this.#clock.nowMs())
    return true
  }

  #deliver(tokens: readonly number[]): void {
    for (const [index, token] of tokens.entries()) {
      try {
        const copyAt = this.#delivery.deliver(this.#flights.entry(token), token)
        this.#flights.setWeight(token, this.#delivery.weight)
        if (copyAt === undefined) this.#flights.done(token)
        else this.#flights.copied(token, copyAt)
      } catch (error) {
        for (const rest of tokens.slice(index)) this.#flights.failed(rest)
        this.#pause(error)
        return
      }
    }
    if (this.#flights.openCount > IN_FLIGHT_MAX / 2) this.#settle()
    this.#runAgain()
  }

  /** Removes confirmed timers. */
  #settle(): void {
    const nowMs = this.#clock.nowMs()
    for (const weight of this.#flights.settle(this.#store.confirmedEnd)) this.#counts.remove(weight, nowMs)
    // timers whose records had expired were never subtracted from the counts
    if (this.#flights.isEmpty && this.#index.isLoaded && !this.#index.first) this.#counts.clear(nowMs)
  }

  #loadThen(load: Promise<void>, then: () => void, tokens: readonly number[]): void {
    this.#isLoading = true
    load.then(
      () => {
        this.#isLoading = false
        if (this.#isStopped) return
        then()
        this.#runAgain()
      },
      (error) => {
        this.#isLoading = false
        for (const token of tokens) this.#flights.failed(token)
        this.#pause(error)
      },
    )
  }

  #runAgain(): void {
    if (this.#willRunAgain) return
    this.#willRunAgain = true
    this.#clock.endOfTurn(() => {
      this.#willRunAgain = false
      this.#run()
    })
  }

  #pause(error: unknown): void {
    if (this.#isBlocked || this.#isStopped) return
    this.#log.warn({ error: messageOf(error) }, 'delivering timer messages failed; retrying')
    this.#isBlocked = true
    this.#timer?.cancel()
    this.#timer = this.#clock.after(RETRY_INTERVAL_MS, () => {
      this.#isBlocked = false
      this.#run()
    })
  }

  #sleep(ms: number): void {
    if (!this.#isStopped) this.#timer = this.#clock.after(Math.min(ms, SLEEP_MS_MAX), this.#run)
  }

  #armSnapshot(): void {
    if (this.#isStopped) return
    this.#snapshotTimer = this.#clock.after(SNAPSHOT_INTERVAL_MS, () => {
      const isUsed = (this.#feed?.next ?? 0) > 0
      const isOld = this.#store.confirmedEnd - this.#logOffset > SNAPSHOT_BYTES
      if (this.#isChanged || (isUsed && isOld)) this.#saveNow()
      this.#armSnapshot()
    })
  }

  #saveNow(): void {
    if (this.#saving || this.#moving) return
    this.#saving = this.#save().finally(() => {
      this.#saving = undefined
      this.#feedOn()
    })
  }

  /** Writes a snapshot. If that fails, the previous one remains valid. */
  async #save(): Promise<void> {
    this.#isChanged = false
    const { confirmedEnd } = this.#store
    this.#settle()
    const others = this.#flights.entries()
    // keep the old offset until all copies from before the start are matched, because they must be
    // found again
    if (this.#copied.size === 0 && this.#unmarked.isEmpty) this.#logOffset = confirmedEnd
    const state = {
      indexed: this.#feed?.next ?? 0,
      done: others[0] ?? this.#index.position,
      logOffset: this.#logOffset,
      deleted: this.#delivery.deleted,
      counts: this.#counts.all,
    }
    this.#index.freeze(others)
    try {
      const runs = await this.#index.save(state.done)
      await writeTimerSnapshot(this.#disk, `${this.#dir}/snapshot`, { ...state, runs })
      this.#index.release(runs)
      if (!this.#isStopped && !this.#moving) this.#merge()
    } catch (error) {
      this.#isChanged = true
      this.#log.warn({ error: messageOf(error) }, 'could not write the timer snapshot; retrying')
    }
  }

  #merge(): void {
    this.#merging ??= this.#mergeRuns().finally(() => {
      this.#merging = undefined
    })
  }

  async #mergeRuns(): Promise<void> {
    try {
      if (await this.#index.merge(() => this.#endOfTurn())) this.#isChanged = true
    } catch (error) {
      // the next start deletes the incomplete file
      if (this.#isStopped) return
      this.#log.warn({ error: messageOf(error) }, 'could not merge timer files; retrying')
    }
  }

  /**
   * Waits for the end of the turn.
   * @throws MqError shuttingDown if the broker is stopping
   */
  async #endOfTurn(): Promise<void> {
    await new Promise<void>((resolve) => this.#clock.endOfTurn(resolve))
    if (this.#isStopped) throw new MqError('shuttingDown', 'the broker is shutting down')
  }
}
