import type { TimerEntry } from './index/timer-entry.ts'
import type { TimerWeight } from './timer-counts.ts'

/** A timer that was taken from the index and whose copy is not confirmed yet. */
interface Flight {
  readonly entry: TimerEntry
  state: 'open' | 'failed' | 'done'
  /** Log offset of its copy; -1 if it needs none. */
  copyAt: number
  /** Change of the counts when it is confirmed. */
  weight: TimerWeight | undefined
}

/**
 * Timers that were taken from the index and are not confirmed yet, in this order. All timers before
 * the first one are done. Each timer has a token.
 */
export class TimerFlights {
  #flights: Flight[] = []
  /** Token of the first timer. */
  #first = 0
  /** Record bytes of the open timers. */
  #bytes = 0
  #openCount = 0
  #failedCount = 0

  get openCount(): number {
    return this.#openCount
  }

  /** Whether all taken timers are confirmed. */
  get isEmpty(): boolean {
    return this.#flights.length === 0
  }

  get bytes(): number {
    return this.#bytes
  }

  /**
   * Adds a timer.
   * @returns its token
   */
  begin(entry: TimerEntry): number {
    this.#flights.push({ entry, state: 'open', copyAt: -1, weight: undefined })
    this.#openCount++
    this.#bytes += entry.bytes
    return this.#first + this.#flights.length - 1
  }

  entry(token: number): TimerEntry {
    return this.#flight(token).entry
  }

  /** Called when the copy was appended to the log. It may still fail. */
  copied(token: number, copyAt: number): void {
    this.#flight(token).copyAt = copyAt
  }

  /** Sets the change of the counts for this timer. */
  setWeight(token: number, weight: TimerWeight | undefined): void {
    this.#flight(token).weight = weight
  }

  /** Called when the copy is stored, or if the timer needs none. */
  done(token: number): void {
    this.#end(token, 'done')
  }

  /** Called when the timer must be retried. */
  failed(token: number): void {
    const flight = this.#flight(token)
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
    for (const [index, flight] of this.#flights.entries()) {
      if (flight.state !== 'failed') continue
      flight.state = 'open'
      this.#openCount++
      this.#bytes += flight.entry.bytes
      tokens.push(this.#first + index)
    }
    return tokens
  }

  /**
   * Removes confirmed timers from the front, whose copies are before this log offset.
   * @returns their changes of the counts
   */
  settle(confirmedEnd: number): TimerWeight[] {
    const isOpen = ({ state, copyAt }: Flight): boolean => state !== 'done' || copyAt >= confirmedEnd
    const firstOpen = this.#flights.findIndex(isOpen)
    const count = firstOpen < 0 ? this.#flights.length : firstOpen
    const weights = this.#flights.slice(0, count).flatMap(({ weight }) => weight ?? [])
    this.#flights = this.#flights.slice(count)
    this.#first += count
    return weights
  }

  /** Timers that are not confirmed. */
  entries(): TimerEntry[] {
    return this.#flights.map(({ entry }) => entry)
  }

  #end(token: number, state: 'done' | 'failed'): void {
    const flight = this.#flight(token)
    if (flight.state === 'open') {
      this.#openCount--
      this.#bytes -= flight.entry.bytes
    }
    flight.state = state
  }

  #flight(token: number): Flight {
    return this.#flights[token - this.#first] as Flight
  }
}
