import { forEachInSteps, ITEMS_PER_STEP, type Steps } from '../../../../base/steps.ts'
import type { Queue } from '../../../../broker/queues/model/queue.ts'
import { type Delivery, UNSLICED_DELIVERIES_MAX } from '../../../../broker/queues/model/receiver.ts'
import { invalidRequest } from '../../model/types/vhost-error.ts'

/**
 * How a delivery is settled. `channelClosed` requeues it in place. So does `abandon`, which is for a connection that
 * the broker aborts, and does not count against the delivery limit.
 */
export type SettleAction = 'ack' | 'requeue' | 'reject' | 'channelClosed' | 'abandon'

/** The consumer or the `basic.get` that has received a message. */
export interface DeliveryHolder {
  readonly queue: Queue
  /** The consumer's own acknowledgement timeout, which overrides that of the queue. */
  readonly ownTimeoutMs: number | undefined
  settled(): void
}

interface UnackedDelivery {
  readonly tag: number
  readonly delivery: Delivery
  readonly holder: DeliveryHolder
  readonly sinceTicks: number
}

/** The deliveries of a channel that the client has not settled, or not committed. */
export class Unacked {
  /** The queues of the unacknowledged deliveries. May still include queues of settled ones. */
  queues = new Set<Queue>()
  /** The unacknowledged deliveries by delivery tag, in ascending order. */
  #unackedByTag = new Map<number, UnackedDelivery>()
  readonly #uncommitted: (readonly [UnackedDelivery, SettleAction])[] = []
  /** A lower bound for the tags of the unacknowledged deliveries. */
  #tagMin = 1
  #tagMax = 0
  /** The earliest tick at which a delivery can time out, unless a policy has lowered the timeout since. */
  #nextTimeoutTick = Number.POSITIVE_INFINITY
  readonly #timeoutMsOf: (holder: DeliveryHolder) => number

  constructor(timeoutMsOf: (holder: DeliveryHolder) => number) {
    this.#timeoutMsOf = timeoutMsOf
  }

  get count(): number {
    return this.#unackedByTag.size + this.#uncommitted.length
  }

  add(held: UnackedDelivery): void {
    if (this.queues.size > 2 * this.count + 16)
      this.queues = new Set(Array.from(this.#all(), ({ holder }) => holder.queue))
    this.queues.add(held.holder.queue)
    this.#unackedByTag.set(held.tag, held)
    this.#tagMax = held.tag
    this.#nextTimeoutTick = Math.min(this.#nextTimeoutTick, this.#timeoutTickOf(held))
  }

  /**
   * Acks, requeues or rejects deliveries. With `isMultiple`, tag 0 means all of them.
   * @returns steps to run if there are many deliveries. They must finish before the next `settle`
   * @throws HostError if the tag is unknown
   */
  settle(tag: number, isMultiple: boolean, verdict: SettleAction, awaitsCommit: boolean): Steps | undefined {
    const last = this.#unackedByTag.get(tag)
    if (!last && !(isMultiple && tag === 0)) throw invalidRequest(`unknown delivery tag ${tag}`)
    if (last && !isMultiple) this.#settleOne(last, verdict, awaitsCommit)
    else if (last && tag - this.#tagMin < UNSLICED_DELIVERIES_MAX)
      this.#settleUpTo(tag, verdict, awaitsCommit)
    else return this.#settleInSteps(tag || this.#tagMax, verdict, awaitsCommit)
    return undefined
  }

  /** Rolls back, and settles all deliveries. No delivery may be added afterwards. */
  *closing(verdict: SettleAction): Steps {
    if (this.count < UNSLICED_DELIVERIES_MAX) this.rollBack()
    yield* forEachInSteps(this.#all(), (held) => applySettlement(held, verdict))
    this.#uncommitted.length = 0
    this.#unackedByTag.clear()
  }

  commit(): void {
    for (const [held, verdict] of this.#uncommitted.splice(0)) applySettlement(held, verdict)
  }

  rollBack(): void {
    if (this.#uncommitted.length === 0) return
    const all = [...this.#uncommitted.splice(0).map(([held]) => held), ...this.#unackedByTag.values()]
    this.#unackedByTag = new Map()
    this.#tagMin = 1
    this.#nextTimeoutTick = 0
    for (const held of all.sort((one, other) => one.tag - other.tag)) this.#unackedByTag.set(held.tag, held)
  }

  /** Returns the holder of a delivery whose acknowledgement has timed out. */
  timedOutHolder(ticks: number): DeliveryHolder | undefined {
    const [oldest] = this.#unackedByTag.values()
    if (!oldest || ticks < Math.min(this.#nextTimeoutTick, this.#timeoutTickOf(oldest))) return undefined
    this.#nextTimeoutTick = Number.POSITIVE_INFINITY
    for (const held of this.#unackedByTag.values()) {
      this.#nextTimeoutTick = Math.min(this.#nextTimeoutTick, this.#timeoutTickOf(held))
      if (ticks >= this.#nextTimeoutTick) return held.holder
    }
    return undefined
  }

  /** The tick at which a delivery times out. The first tick after the delivery is not counted, as it can be short. */
  #timeoutTickOf({ holder, sinceTicks }: UnackedDelivery): number {
    return sinceTicks + 1 + this.#timeoutMsOf(holder) / 1000
  }

  *#all(): Iterable<UnackedDelivery> {
    for (const [held] of this.#uncommitted) yield held
    yield* this.#unackedByTag.values()
  }

  *#settleInSteps(last: number, verdict: SettleAction, awaitsCommit: boolean): Steps {
    const isDense = last - this.#tagMin < this.#unackedByTag.size
    const tags = isDense ? undefined : this.#unackedByTag.keys()
    for (let count = 1; this.#tagMin <= last; count++) {
      if (tags) this.#tagMin = tags.next().value ?? last + 1
      this.#settleUpTo(Math.min(this.#tagMin, last), verdict, awaitsCommit)
      if (count % ITEMS_PER_STEP === 0) yield
    }
  }

  /** Settles all deliveries up to a tag. It loops over tags, because iterating the Map would take quadratic time. */
  #settleUpTo(tag: number, verdict: SettleAction, awaitsCommit: boolean): void {
    while (this.#tagMin <= tag) {
      const held = this.#unackedByTag.get(this.#tagMin++)
      if (held) this.#settleOne(held, verdict, awaitsCommit)
    }
  }

  #settleOne(held: UnackedDelivery, verdict: SettleAction, awaitsCommit: boolean): void {
    this.#unackedByTag.delete(held.tag)
    if (awaitsCommit) this.#uncommitted.push([held, verdict])
    else applySettlement(held, verdict)
  }
}

function applySettlement({ delivery, holder }: UnackedDelivery, verdict: SettleAction): void {
  // Free the prefetch credit before settling, so that the channel chooses which queue delivers next.
  holder.settled()
  if (verdict === 'ack') delivery.ack()
  else if (verdict === 'reject') delivery.reject()
  else if (verdict === 'requeue') delivery.requeue()
  else delivery.release(verdict === 'channelClosed')
}
