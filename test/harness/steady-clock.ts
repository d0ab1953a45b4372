import { RealClock } from '#ternmq/base/host/real/real-clock.ts'
import type { Timer } from '#ternmq/base/host.ts'

const SAMPLE_MS = 5

/**
 * A clock that stops while this process waits for a core, and so falls behind `Date.now()`.
 * Deadlines between servers in one process then hold on a busy machine as on an idle one.
 */
export class SteadyClock extends RealClock {
  #sampledMs = performance.now()
  #usedMs = usedMs()
  #starvedMs = 0

  override monoMs(): number {
    const realMs = performance.now()
    // the time of the first SAMPLE_MS may have been returned already
    const passedMs = realMs - this.#sampledMs - SAMPLE_MS
    if (passedMs > 0) {
      const beforeMs = this.#usedMs
      this.#usedMs = usedMs()
      this.#starvedMs += Math.max(0, passedMs - (this.#usedMs - beforeMs))
      this.#sampledMs = realMs
    }
    return realMs - this.#starvedMs
  }

  override nowMs(): number {
    return Math.floor(performance.timeOrigin + this.monoMs())
  }

  override after(delayMs: number, callback: () => void): Timer {
    const dueMs = this.monoMs() + delayMs
    const check = (): void => {
      const restMs = dueMs - this.monoMs()
      if (restMs > 0) timer = super.after(restMs, check)
      else callback()
    }
    let timer = super.after(delayMs, check)
    return { cancel: () => timer.cancel() }
  }
}

/** Time in which this process has computed or had nothing to do. */
function usedMs(): number {
  const { system, user } = process.cpuUsage()
  return (system + user) / 1000 + performance.eventLoopUtilization().idle
}
