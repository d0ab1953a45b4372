import { forEachInSteps, ITEMS_PER_STEP, type Steps } from '../../../../base/steps.ts'
import type { Queue } from '../../../../broker/queues/model/queue.ts'
import { type Delivery, FEW_DELIVERIES } from '../../../../broker/queues/model/receiver.ts'
import { unmet } from '../../model/types/host-error.ts'

/**
 * `channelClosed`: the messages keep their places.
 * `abandon`: the broker aborts the connection, so the return does not count against a delivery limit either.
 */
export type Verdict = 'ack' | 'requeue' | 'reject' | 'channelClosed' | 'abandon'

/** The consumer or the `basic.get` that has received a message. */
export interface Holder {
  readonly queue: Queue
  /** Replaces the timeout of the queue. */
  readonly ownTimeoutMs: number | undefined
  settled(): void
}

interface Held {
  readonly tag: number
  readonly delivery: Delivery
  readonly holder: Holder
  readonly sinceTicks: number
}

/** The deliveries of a channel that the client has not settled, or not committed. */
export class Unacked {
  /** The queues of the deliveries, and some of earlier ones. */
  queues = new Set<Queue>()
  /** In the order of their tags. */
  #held = new Map<number, Held>()
  readonly #uncommitted: (readonly [Held, Verdict])[] = []
  /** No tag in `#held` is smaller. */
  #tagMin = 1
  #tagMax = 0
  /** No delivery is late before this tick, unless a policy has lowered its timeout. */
  #checkTicks = Number.POSITIVE_INFINITY
  readonly #timeoutMsOf: (holder: Holder) => number

  constructor(timeoutMsOf: (holder: Holder) => number) {
    this.#timeoutMsOf = timeoutMsOf
  }

  get count(): number {
    return this.#held.size + this.#uncommitted.length
  }

  add(held: Held): void {
    if (this.queues.size > 2 * this.count + 16)
      this.queues = new Set(Array.from(this.#all(), ({ holder }) => holder.queue))
    this.queues.add(held.holder.queue)
    this.#held.set(held.tag, held)
    this.#tagMax = held.tag
    this.#checkTicks = Math.min(this.#checkTicks, this.#lateTicksOf(held))
  }

  /**
   * @param tag 0 with `isMultiple`: all
   * @returns the steps that settle many deliveries. No other `settle` may follow before their end
   * @throws HostError if the client does not hold this delivery
   */
  settle(tag: number, isMultiple: boolean, verdict: Verdict, awaitsCommit: boolean): Steps | undefined {
    const last = this.#held.get(tag)
    if (!last && !(isMultiple && tag === 0)) throw unmet(`unknown delivery tag ${tag}`)
    if (last && !isMultiple) this.#take(last, verdict, awaitsCommit)
    else if (last && tag - this.#tagMin < FEW_DELIVERIES) this.#takeUpTo(tag, verdict, awaitsCommit)
    else return this.#taking(tag || this.#tagMax, verdict, awaitsCommit)
    return undefined
  }

  /** Rolls back, and settles all deliveries. No other may be added. */
  *closing(verdict: Verdict): Steps {
    if (this.count < FEW_DELIVERIES) this.rollBack()
    yield* forEachInSteps(this.#all(), (held) => apply(held, verdict))
    this.#uncommitted.length = 0
    this.#held.clear()
  }

  commit(): void {
    for (const [held, verdict] of this.#uncommitted.splice(0)) apply(held, verdict)
  }

  rollBack(): void {
    if (this.#uncommitted.length === 0) return
    const all = [...this.#uncommitted.splice(0).map(([held]) => held), ...this.#held.values()]
    this.#held = new Map()
    this.#tagMin = 1
    this.#checkTicks = 0
    for (const held of all.sort((one, other) => one.tag - other.tag)) this.#held.set(held.tag, held)
  }

  /** Returns the holder of a delivery whose time is over. */
  lateHolder(ticks: number): Holder | undefined {
    const [oldest] = this.#held.values()
    if (!oldest || ticks < Math.min(this.#checkTicks, this.#lateTicksOf(oldest))) return undefined
    this.#checkTicks = Number.POSITIVE_INFINITY
    for (const held of this.#held.values()) {
      this.#checkTicks = Math.min(this.#checkTicks, this.#lateTicksOf(held))
      if (ticks >= this.#checkTicks) return held.holder
    }
    return undefined
  }

  /** The first tick can follow a delivery at once, so it does not count. */
  #lateTicksOf({ holder, sinceTicks }: Held): number {
    return sinceTicks + 1 + this.#timeoutMsOf(holder) / 1000
  }

  *#all(): Iterable<Held> {
    for (const [held] of this.#uncommitted) yield held
    yield* this.#held.values()
  }

  *#taking(last: number, verdict: Verdict, awaitsCommit: boolean): Steps {
    const isDense = last - this.#tagMin < this.#held.size
    const tags = isDense ? undefined : this.#held.keys()
    for (let count = 1; this.#tagMin <= last; count++) {
      if (tags) this.#tagMin = tags.next().value ?? last + 1
      this.#takeUpTo(Math.min(this.#tagMin, last), verdict, awaitsCommit)
      if (count % ITEMS_PER_STEP === 0) yield
    }
  }

  /** Uses no iterator. Each new one passes all deleted entries, which takes quadratic time without a prefetch. */
  #takeUpTo(tag: number, verdict: Verdict, awaitsCommit: boolean): void {
    while (this.#tagMin <= tag) {
      const held = this.#held.get(this.#tagMin++)
      if (held) this.#take(held, verdict, awaitsCommit)
    }
  }

  #take(held: Held, verdict: Verdict, awaitsCommit: boolean): void {
    this.#held.delete(held.tag)
    if (awaitsCommit) this.#uncommitted.push([held, verdict])
    else apply(held, verdict)
  }
}

function apply({ delivery, holder }: Held, verdict: Verdict): void {
  // first, so that the channel decides which of its queues is woken first
  holder.settled()
  if (verdict === 'ack') delivery.ack()
  else if (verdict === 'reject') delivery.reject()
  else if (verdict === 'requeue') delivery.requeue()
  else delivery.release(verdict === 'channelClosed')
}
