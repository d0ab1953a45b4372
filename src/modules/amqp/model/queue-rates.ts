import type { Clock, Timer } from '../../../base/host.ts'
import { RATE_INTERVAL_MS } from '../../../base/rate-counter.ts'
import type { Scope } from '../../../base/scope.ts'
import type { Queue } from '../../../broker/queues/model/queue.ts'
import type { QueueStatus } from '../../../broker/queues/model/queue-counts.ts'

/** The most queues whose rates are measured. Queues that a request asks for may raise the count to twice this. */
const WATCHED_MAX = 10_000

/** Messages per second in the last complete interval. */
export interface Rates {
  readonly publish: number
  readonly deliver: number
  readonly ack: number
}

const NO_RATES: Rates = { publish: 0, deliver: 0, ack: 0 }

type Counts = Pick<QueueStatus, 'published' | 'delivered' | 'acked'>

interface RatesParts {
  readonly clock: Clock
  readonly scope: Scope
  totals(): Counts
  countsOf(queue: Queue): QueueStatus
}

class Meter {
  rates = NO_RATES
  #last: Counts

  constructor({ published, delivered, acked }: Counts) {
    this.#last = { published, delivered, acked }
  }

  /** Updates the rates. @returns whether any counter has changed */
  sample({ published, delivered, acked }: Counts, seconds: number): boolean {
    const publish = (published - this.#last.published) / seconds
    const deliver = (delivered - this.#last.delivered) / seconds
    const ack = (acked - this.#last.acked) / seconds
    this.rates = { publish, deliver, ack }
    this.#last = { published, delivered, acked }
    return publish + deliver + ack > 0
  }
}

/** Measures the queues that are in use. Idle queues cost nothing, and an idle broker has no timer. */
export class QueueRates {
  readonly #parts: RatesParts
  readonly #meters = new Map<Queue, Meter>()
  #total: Meter | undefined
  #timer: Timer | undefined

  constructor(parts: RatesParts) {
    this.#parts = parts
  }

  of(queue: Queue): Rates {
    if (this.#meters.size >= WATCHED_MAX) this.watch(queue, 2 * WATCHED_MAX)
    return this.measured(queue)
  }

  /** Like `of`, but starts no measurement, for a list of all queues. */
  measured(queue: Queue): Rates {
    return this.#meters.get(queue)?.rates ?? NO_RATES
  }

  total(): Rates {
    return this.#total?.rates ?? NO_RATES
  }

  /** Starts measuring a queue. Call this before the queue gets a message or a consumer. */
  watch(queue: Queue, countMax = WATCHED_MAX): void {
    if (this.#meters.has(queue) || this.#meters.size >= countMax || queue.isDeleted) return
    this.#meters.set(queue, new Meter(this.#parts.countsOf(queue)))
    if (this.#total) return
    this.#total = new Meter(this.#parts.totals())
    this.#scheduleSample()
  }

  forget(queue: Queue): void {
    this.#meters.delete(queue)
  }

  clear(): void {
    this.#timer?.cancel()
    this.#meters.clear()
    this.#total = undefined
  }

  #scheduleSample(): void {
    const { clock, scope } = this.#parts
    const startMs = clock.monoMs()
    this.#timer = scope.after(RATE_INTERVAL_MS, () => this.#sample((clock.monoMs() - startMs) / 1000))
  }

  #sample(seconds: number): void {
    for (const [queue, meter] of this.#meters) {
      const status = this.#parts.countsOf(queue)
      const hasWork = status.unacked > 0 || (status.consumers > 0 && status.ready > 0)
      if (!meter.sample(status, seconds) && !hasWork) this.#meters.delete(queue)
    }
    if (this.#total?.sample(this.#parts.totals(), seconds) || this.#meters.size > 0) this.#scheduleSample()
    else this.clear()
  }
}
