import { MqError, messageOf } from '../../../base/errors.ts'
import type { Timer } from '../../../base/host.ts'
import type { AppendOutcome, AppendWaiter } from '../../../store/append/pending-appends.ts'
import type { BrokerCounters } from '../../topics/stats/broker-counters.ts'
import type { TimerEntry } from './index/timer-entry.ts'
import { TimerDelivery } from './timer-delivery.ts'
import { RETRY_INTERVAL_MS, type TimerParts, type TimerState } from './timer-state.ts'

/** Limits on the timers taken per turn, on those in flight, and on their bytes. The first timer is always taken. */
const TURN_COUNT_MAX = 256
const IN_FLIGHT_MAX = 8192
const IN_FLIGHT_BYTES_MAX = 16 * 1024 * 1024

/** Maximum time until a change of the wall clock is noticed. */
const SLEEP_MS_MAX = 1000

/** Takes due timers from the index and passes them to `TimerDelivery`, with backpressure and retries. */
export class TimerDispatch implements AppendWaiter {
  readonly delivery: TimerDelivery
  readonly #state: TimerState
  readonly #counters: BrokerCounters
  readonly #onOldCopies: () => void
  #timer: Timer | undefined
  #isLoading = false
  #isBlocked = false
  #willRunAgain = false

  /** @param onOldCopies called if already delivered timers remain in the index after all due ones were taken */
  constructor(parts: TimerParts, state: TimerState, onOldCopies: () => void) {
    this.delivery = new TimerDelivery({ ...parts, waiter: this })
    this.#state = state
    this.#counters = parts.counters
    this.#onOldCopies = onOldCopies
  }

  get isIdle(): boolean {
    return this.#state.flights.isEmpty && !this.#isLoading
  }

  /** Delivers due messages, then sets a timer for the next ones. */
  readonly run = (): void => {
    const { flights, scope } = this.#state
    if (scope.isClosed || this.#isLoading || this.#isBlocked) return
    this.#timer?.cancel()
    this.#timer = undefined
    const tokens = flights.takeFailed()
    if (tokens.length === 0 && !this.#state.rewriting) this.#takeDue(tokens)
    if (tokens.length === 0) return
    this.#state.isChanged = true
    const absent = tokens
      .map((token) => flights.entry(token))
      .filter((entry) => !this.delivery.isInMemory(entry))
    if (absent.length === 0) this.#deliver(tokens)
    else this.#loadThen(this.delivery.load(absent), () => this.#deliver(tokens), tokens)
  }

  /** Called when a copy is stored or was refused. */
  appended(outcome: AppendOutcome, token: number): void {
    const { flights, store } = this.#state
    if (outcome !== 'notWritable') {
      flights.done(token)
      this.#counters.timersOut++
      return
    }
    flights.failed(token)
    this.#pause(new MqError('notWritable', store.refusal ?? 'the log is not writable'))
  }

  /** Takes due timers from the index. If there are none, sets a timer or loads the next ones. */
  #takeDue(tokens: number[]): void {
    const { copies, topicReader, flights, index, store } = this.#state
    if (flights.openCount >= IN_FLIGHT_MAX || flights.bytes >= IN_FLIGHT_BYTES_MAX) {
      this.#sleep(1)
      return
    }
    // Use the turn's start time, because copies are stamped with it and must not appear to be early.
    const turnMs = store.time.wallMs(store.nextStoreTimestampMs)
    // Reading the time may have revealed a clock jump, which starts a rewrite of the index.
    if (this.#state.rewriting) return
    // Deliver only up to the time to which the timer topic is read, because the rest may recall a due message.
    const nowMs = Math.min(turnMs, topicReader?.readUntilMs ?? 0)
    const next = this.#takeUntil(nowMs, tokens)
    if (tokens.length > 0) return
    if (next !== 'absent' && copies.count > 0 && !topicReader?.hasMore) {
      this.#onOldCopies()
      return
    }
    if (next === 'absent') this.#loadThen(index.load(), () => undefined, tokens)
    else if (next) this.#sleep(Math.max(next.dueMs + 1 - turnMs, 1))
    // Wake up again later, to free the records of timers that RocketMQ had delivered before this startup.
    else if (copies.hasUnmarked) this.#sleep(SLEEP_MS_MAX)
  }

  /** @returns the next timer if it is not due yet; `absent` if it must be loaded */
  #takeUntil(nowMs: number, tokens: number[]): TimerEntry | 'absent' | undefined {
    const { copies, flights, index } = this.#state
    while (tokens.length < TURN_COUNT_MAX && flights.bytes < IN_FLIGHT_BYTES_MAX) {
      if (!index.isLoaded) return 'absent'
      const { first } = index
      // Wait until the millisecond `dueMs` has ended, or a delay could be up to 1 ms too short.
      if (!first || first.dueMs >= nowMs) {
        copies.takenUntil(nowMs)
        return first
      }
      index.removeFirst()
      if (!copies.claimIndexed(first)) tokens.push(flights.begin(first))
    }
    return undefined
  }

  #deliver(tokens: readonly number[]): void {
    const { flights } = this.#state
    const mustDrain = this.#state.mustDrain()
    for (const [index, token] of tokens.entries()) {
      try {
        const copyAt = mustDrain
          ? this.#deliverOnFullDisk(token)
          : this.delivery.deliver(flights.entry(token), token)
        flights.setCountChange(token, this.delivery.weight)
        if (copyAt === undefined) flights.done(token)
        else flights.copied(token, copyAt)
      } catch (error) {
        for (const rest of tokens.slice(index)) flights.failed(rest)
        this.#pause(error)
        return
      }
    }
    if (flights.openCount > IN_FLIGHT_MAX / 2) this.#state.settle()
    this.#runAgain()
  }

  #deliverOnFullDisk(token: number): number | undefined {
    const { flights, store } = this.#state
    return store.withPriority('timer', () => this.delivery.deliver(flights.entry(token), token))
  }

  #loadThen(load: Promise<void>, then: () => void, tokens: readonly number[]): void {
    this.#isLoading = true
    load.then(
      () => {
        this.#isLoading = false
        if (this.#state.scope.isClosed) return
        then()
        this.#runAgain()
      },
      (error) => {
        this.#isLoading = false
        for (const token of tokens) this.#state.flights.failed(token)
        this.#pause(error)
      },
    )
  }

  #runAgain(): void {
    if (this.#willRunAgain) return
    this.#willRunAgain = true
    this.#state.clock.endOfTurn(() => {
      this.#willRunAgain = false
      this.run()
    })
  }

  #pause(error: unknown): void {
    const { log, scope } = this.#state
    if (this.#isBlocked || scope.isClosed) return
    log.warn({ error: messageOf(error) }, 'delivering timer messages failed; retrying')
    this.#isBlocked = true
    this.#timer?.cancel()
    this.#timer = scope.after(RETRY_INTERVAL_MS, () => {
      this.#isBlocked = false
      this.run()
    })
  }

  #sleep(ms: number): void {
    this.#timer = this.#state.scope.after(Math.min(ms, SLEEP_MS_MAX), this.run)
  }
}
