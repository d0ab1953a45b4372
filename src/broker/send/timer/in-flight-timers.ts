import type { TimerEntry } from './index/timer-entry.ts'
import type { TimerCountChange } from './timer-counts.ts'

/** A timer that was taken from the index, and whose delivered copy is not confirmed yet. */
interface InFlightTimer {
  readonly entry: TimerEntry
  state: 'open' | 'failed' | 'done'
  /** Log offset of the timer's copy; -1 if it needs none. */
  copyAt: number
  /** The change of the pending counts to apply when the copy is confirmed. */
  weight: TimerCountChange | undefined
}

/** The timers taken from the index whose delivery is not confirmed yet, in order. Each is identified by a token. */
export class InFlightTimers {
  #timers: InFlightTimer[] = []
  /** Token of the first timer. */
  #firstToken = 0
  /** Total record size of the timers whose delivery is in progress. */
  #bytes = 0
  #openCount = 0
  #failedCount = 0

  get openCount(): number {
    return this.#openCount
  }

  /** Whether all taken timers are confirmed. */
  get isEmpty(): boolean {
    return this.#timers.length === 0
  }

  get bytes(): number {
    return this.#bytes
  }

  /**
   * Adds a timer.
   * @returns its token
   */
  begin(entry: TimerEntry): number {
    this.#timers.push({ entry, state: 'open', copyAt: -1, weight: undefined })
    this.#openCount++
    this.#bytes += entry.bytes
    return this.#firstToken + this.#timers.length - 1
  }

  entry(token: number): TimerEntry {
    return this.#timerOf(token).entry
  }

  /** Called when the copy was appended to the log. It may still fail. */
  copied(token: number, copyAt: number): void {
    this.#timerOf(token).copyAt = copyAt
  }

  /** Sets this timer's change of the pending counts. */
  setCountChange(token: number, weight: TimerCountChange | undefined): void {
    this.#timerOf(token).weight = weight
  }

  /** Called when the copy is stored, or if the timer needs none. */
  done(token: number): void {
    this.#end(token, 'done')
  }

  /** Called when the timer must be retried. */
  failed(token: number): void {
    const flight = this.#timerOf(token)
    if (flight.state !== 'open') return
    flight.copyAt = -1
    this.#end(token, 'failed')
    this.#failedCount++
  }

  /**
   * Reopens all failed timers.
   * @returns their tokens
   */
  takeFailed(): number[] {
    const tokens: number[] = []
    if (this.#failedCount === 0) return tokens
    this.#failedCount = 0
    for (const [index, flight] of this.#timers.entries()) {
      if (flight.state !== 'failed') continue
      flight.state = 'open'
      this.#openCount++
      this.#bytes += flight.entry.bytes
      tokens.push(this.#firstToken + index)
    }
    return tokens
  }

  /**
   * Removes the leading timers whose copies are before `confirmedEnd`.
   * @returns their changes of the pending counts
   */
  settle(confirmedEnd: number): TimerCountChange[] {
    const isOpen = ({ state, copyAt }: InFlightTimer): boolean => state !== 'done' || copyAt >= confirmedEnd
    const firstOpen = this.#timers.findIndex(isOpen)
    const count = firstOpen < 0 ? this.#timers.length : firstOpen
    const weights = this.#timers.slice(0, count).flatMap(({ weight }) => weight ?? [])
    this.#timers = this.#timers.slice(count)
    this.#firstToken += count
    return weights
  }

  /** Timers that are not confirmed. */
  entries(): TimerEntry[] {
    return this.#timers.map(({ entry }) => entry)
  }

  #end(token: number, state: 'done' | 'failed'): void {
    const flight = this.#timerOf(token)
    if (flight.state === 'open') {
      this.#openCount--
      this.#bytes -= flight.entry.bytes
    }
    flight.state = state
  }

  #timerOf(token: number): InFlightTimer {
    return this.#timers[token - this.#firstToken] as InFlightTimer
  }
}
