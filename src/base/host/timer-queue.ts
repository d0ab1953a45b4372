import type { Timer } from '../host.ts'

interface Waiting {
  readonly atMs: number
  readonly sequence: number
  readonly callback: () => void
}

/** Pending timers, ordered by time, then by registration. */
export class TimerQueue {
  /** The pending timers, latest first, so that the next one is at the end. */
  readonly #timers: Waiting[] = []
  #sequence = 0

  /** Number of pending timers. */
  get count(): number {
    return this.#timers.length
  }

  /** Time at which the next timer fires; infinity if there is none. */
  get nextAtMs(): number {
    return this.#timers.at(-1)?.atMs ?? Number.POSITIVE_INFINITY
  }

  /** Number of timers added so far. A caller passes it to `takeDueCallback` to exclude timers that are added later. */
  get sequence(): number {
    return this.#sequence
  }

  add(atMs: number, callback: () => void): Timer {
    const waiting: Waiting = { atMs, sequence: this.#sequence++, callback }
    this.#timers.splice(this.#indexOf(waiting), 0, waiting)
    return {
      cancel: () => {
        const place = this.#indexOf(waiting)
        if (this.#timers[place] === waiting) this.#timers.splice(place, 1)
      },
    }
  }

  /** Removes and returns the next timer if it is due at `nowMs` and was added before `sequence`. */
  takeDueCallback(nowMs: number, sequence: number): (() => void) | undefined {
    const next = this.#timers.at(-1)
    if (!next || next.atMs > nowMs || next.sequence >= sequence) return undefined
    this.#timers.pop()
    return next.callback
  }

  clear(): void {
    this.#timers.length = 0
  }

  /** Index in the list at which the timer is, or would be inserted. */
  #indexOf(waiting: Waiting): number {
    let low = 0
    let high = this.#timers.length
    while (low < high) {
      const middle = (low + high) >> 1
      const other = this.#timers[middle]
      if (other && isLater(other, waiting)) low = middle + 1
      else high = middle
    }
    return low
  }
}

function isLater(one: Waiting, other: Waiting): boolean {
  return one.atMs === other.atMs ? one.sequence > other.sequence : one.atMs > other.atMs
}
