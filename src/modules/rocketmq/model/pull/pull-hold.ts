import { LinkedList, ListNode } from '../../../../base/linked-list.ts'
import type { ConsumeQueue } from '../../../../store/consume-queue/consume-queue.ts'

/** A pull that waits for a message. `Waiting` is what the gateway needs to continue it. */
export interface HeldPull<Waiting> {
  readonly queue: ConsumeQueue
  readonly connectionId: number
  /** Monotonic time at which the pull gets a response in any case. */
  readonly deadlineMs: number
  readonly waiting: Waiting
  /** Length of the pull's filter expression, for the memory estimate. Default: 0. */
  readonly filterLength?: number
  /** Called when the pull stops waiting, for any reason. */
  readonly onRelease?: (() => void) | undefined
}

/** Maximum number of waiting pulls per connection. An official consumer has one per queue. */
const HELD_PER_CONNECTION_MAX = 65_536

/**
 * Maximum number of waiting pulls per connection and queue, because each message that arrives in
 * the queue wakes all of them. An official consumer has one per queue and group.
 */
const HELD_PER_CONNECTION_AND_QUEUE_MAX = 64

/** Memory of a waiting pull, and of each filter character. Longer filters are charged to their connection. */
const PULL_BYTES = 1024
const FILTER_CHAR_BYTES = 16
const COUNTED_FILTER_CHARS_MAX = 1024

/** The last quarter of the memory is reserved for connections with fewer waiting pulls than this. */
const RESERVE_PULLS_MAX = 256

/** Granularity of the timeouts of waiting pulls. */
const HOLD_TICK_MS = 50

/**
 * Long polling: holds pulls that found no messages, by queue, until a message arrives or their time
 * is up (RocketMQ's PullRequestHoldService, but without scans). Has no clock or I/O: callers pass
 * arrivals and the time, and continue the pulls that are returned.
 */
export class PullHold<Waiting> {
  readonly #byQueue = new Map<ConsumeQueue, PullsOfQueue<Waiting>>()
  /** The waiting pulls by connection. An entry stays until its connection is closed. */
  readonly #byConnection = new Map<number, LinkedList<HeldPullEntry<Waiting>>>()
  /** The waiting pulls by the timer tick in which they time out. */
  readonly #byTick = new Map<number, LinkedList<HeldPullEntry<Waiting>>>()
  /** Queues without waiting pulls, to be cleaned up later. Cleanup is deferred, as most get a new pull at once. */
  readonly #emptiedQueues: PullsOfQueue<Waiting>[] = []
  readonly #bytesMax: number
  #bytes = 0

  constructor(bytesMax: number = Number.POSITIVE_INFINITY) {
    this.#bytesMax = bytesMax
  }

  /** Estimated memory of all waiting pulls. */
  get bytes(): number {
    return this.#bytes
  }

  /** @returns false if too many pulls wait, of this connection or in total; the pull must then be completed at once */
  hold(pull: HeldPull<Waiting>): boolean {
    const ofConnection = listFor(this.#byConnection, pull.connectionId)
    if (ofConnection.size >= HELD_PER_CONNECTION_MAX) return false
    const bytes = this.#bytes + bytesOf(pull)
    if (bytes > this.#bytesMax * (ofConnection.size < RESERVE_PULLS_MAX ? 1 : 0.75)) return false
    let ofQueue = this.#byQueue.get(pull.queue)
    if (!ofQueue) {
      ofQueue = new PullsOfQueue(pull.queue)
      this.#byQueue.set(pull.queue, ofQueue)
    }
    if (!ofQueue.admit(pull.connectionId)) return false
    if (ofQueue.chain.size === 0) pull.queue.waiterCount++
    const entry = new HeldPullEntry(pull, ofQueue)
    ofQueue.chain.add(entry.inQueue)
    ofConnection.add(entry.inConnection)
    listFor(this.#byTick, tickOf(pull.deadlineMs)).add(entry.inTick)
    this.#bytes = bytes
    return true
  }

  /** Removes and returns the pulls of a queue in which messages have arrived. */
  arrived(queue: ConsumeQueue): HeldPull<Waiting>[] {
    return this.#release(this.#byQueue.get(queue)?.chain, [])
  }

  /** Monotonic time of the next tick in which pulls are due. Undefined if none waits. */
  get nextDueMs(): number | undefined {
    let next = Number.POSITIVE_INFINITY
    for (const [tick, { size }] of this.#byTick) if (size > 0 && tick < next) next = tick
    return this.#bytes > 0 ? next * HOLD_TICK_MS : undefined
  }

  /** Removes and returns the pulls whose time is up. Also cleans up empty lists. */
  takeTimedOut(nowMs: number): HeldPull<Waiting>[] {
    const tick = Math.floor(nowMs / HOLD_TICK_MS)
    const due: HeldPull<Waiting>[] = []
    for (const each of [...this.#byTick.keys()].filter((key) => key <= tick).sort((a, b) => a - b))
      this.#release(this.#byTick.get(each), due)
    for (const [each, { size }] of this.#byTick) if (size === 0) this.#byTick.delete(each)
    for (const ofQueue of this.#emptiedQueues.splice(0)) {
      ofQueue.isListed = false
      if (ofQueue.chain.size === 0) this.#byQueue.delete(ofQueue.queue)
    }
    return due
  }

  /** Removes the pulls of a closed connection. */
  connectionClosed(connectionId: number): void {
    this.#release(this.#byConnection.get(connectionId), [])
    this.#byConnection.delete(connectionId)
  }

  /** Removes and returns all pulls when the broker is shutting down. */
  releaseAll(): HeldPull<Waiting>[] {
    return this.takeTimedOut(Number.POSITIVE_INFINITY)
  }

  #release(
    chain: LinkedList<HeldPullEntry<Waiting>> | undefined,
    released: HeldPull<Waiting>[],
  ): HeldPull<Waiting>[] {
    for (let entry = chain?.first; entry; entry = chain?.first) {
      const { ofQueue, pull } = entry
      entry.inQueue.remove()
      entry.inConnection.remove()
      entry.inTick.remove()
      ofQueue.pullRemoved(pull.connectionId)
      if (ofQueue.chain.size === 0) this.#markEmptied(ofQueue)
      this.#bytes -= bytesOf(pull)
      released.push(pull)
      pull.onRelease?.()
    }
    return released
  }

  #markEmptied(ofQueue: PullsOfQueue<Waiting>): void {
    ofQueue.queue.waiterCount--
    if (!ofQueue.isListed) this.#emptiedQueues.push(ofQueue)
    ofQueue.isListed = true
  }
}

/** A waiting pull with its links in the lists by queue, by connection and by deadline. */
class HeldPullEntry<Waiting> {
  readonly pull: HeldPull<Waiting>
  readonly ofQueue: PullsOfQueue<Waiting>
  readonly inQueue: ListNode<HeldPullEntry<Waiting>> = new ListNode(this)
  readonly inConnection: ListNode<HeldPullEntry<Waiting>> = new ListNode(this)
  readonly inTick: ListNode<HeldPullEntry<Waiting>> = new ListNode(this)

  constructor(pull: HeldPull<Waiting>, ofQueue: PullsOfQueue<Waiting>) {
    this.pull = pull
    this.ofQueue = ofQueue
  }
}

/** Waiting pulls of one queue. */
class PullsOfQueue<Waiting> {
  readonly queue: ConsumeQueue
  readonly chain = new LinkedList<HeldPullEntry<Waiting>>()
  /** Whether this queue is in the list of queues without waiting pulls, which await cleanup. */
  isListed = false
  /** Pulls per connection. Counted only while the queue has so many that a connection could reach its limit. */
  #countByConnection: Map<number, number> | undefined

  constructor(queue: ConsumeQueue) {
    this.queue = queue
  }

  /** Counts one more pull of a connection, unless it has reached its limit. */
  admit(connectionId: number): boolean {
    if (!this.#countByConnection && this.chain.size < HELD_PER_CONNECTION_AND_QUEUE_MAX) return true
    this.#countByConnection ??= this.#countPerConnection()
    const count = this.#countByConnection.get(connectionId) ?? 0
    if (count >= HELD_PER_CONNECTION_AND_QUEUE_MAX) return false
    this.#countByConnection.set(connectionId, count + 1)
    return true
  }

  /** Updates the counts after a connection's pull was removed from the list. */
  pullRemoved(connectionId: number): void {
    if (this.chain.size === 0) this.#countByConnection = undefined
    const count = this.#countByConnection?.get(connectionId) ?? 0
    if (count > 1) this.#countByConnection?.set(connectionId, count - 1)
    else this.#countByConnection?.delete(connectionId)
  }

  #countPerConnection(): Map<number, number> {
    const counts = new Map<number, number>()
    for (const { pull } of this.chain) counts.set(pull.connectionId, (counts.get(pull.connectionId) ?? 0) + 1)
    return counts
  }
}

function bytesOf({ filterLength = 0 }: HeldPull<unknown>): number {
  return PULL_BYTES + FILTER_CHAR_BYTES * Math.min(filterLength, COUNTED_FILTER_CHARS_MAX)
}

/** Returns the first tick at or after the deadline. */
function tickOf(deadlineMs: number): number {
  return Math.ceil(deadlineMs / HOLD_TICK_MS)
}

function listFor<Value>(chains: Map<number, LinkedList<Value>>, key: number): LinkedList<Value> {
  let chain = chains.get(key)
  if (!chain) {
    chain = new LinkedList()
    chains.set(key, chain)
  }
  return chain
}
