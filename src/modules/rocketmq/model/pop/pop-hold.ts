import { DeadlineBuckets } from '../../../../base/deadline-buckets.ts'
import type { ArrivalSource, ConsumeQueue } from '../../../../store/consume-queue/consume-queue.ts'

/** A waiting pop or notification request. `Waiting` is what the gateway needs to continue it. */
export interface HeldPop<Waiting> {
  /** Identifies group, topic and queue. */
  readonly key: string
  /** Where messages for this request may arrive: one queue, or all queues of a topic. */
  readonly sources: readonly ArrivalSource[]
  readonly connectionId: number
  /** Monotonic time at which the request gets a response in any case. */
  readonly deadlineMs: number
  readonly waiting: Waiting
  /** Called when the request stops waiting, for any reason. */
  readonly onRelease?: (() => void) | undefined
}

/** Limits for waiting pops. The fields have the names of the broker settings. */
export interface PopHoldLimits {
  /** Maximum number of waiting pops per key. */
  readonly popPollingSize: number
  /** Maximum number of waiting pops in total. */
  readonly maxPopPollingSize: number
}

/** Granularity of the timeouts of waiting pops. */
const POP_HOLD_TICK_MS = 50

/** The waiting pops with the same key. They wait for the same sources, and are served in order. */
interface WaitList<Waiting> {
  readonly sources: readonly ArrivalSource[]
  readonly held: Set<HeldPop<Waiting>>
}

/**
 * Holds pops that found no messages, by group, topic and queue, until messages arrive or their time
 * is up (RocketMQ's PopLongPollingService). Wakes one pop per key at a time; the next one takes the
 * messages that are left. Has no clock or I/O: callers pass arrivals and the time.
 */
export class PopHold<Waiting> {
  readonly #limits: PopHoldLimits
  readonly #waitLists = new Map<string, WaitList<Waiting>>()
  readonly #keysBySource = new Map<ArrivalSource, Set<string>>()
  readonly #byConnection = new Map<number, Set<HeldPop<Waiting>>>()
  readonly #deadlines = new DeadlineBuckets<HeldPop<Waiting>>(POP_HOLD_TICK_MS)

  constructor(limits: PopHoldLimits) {
    this.#limits = limits
  }

  get count(): number {
    return this.#deadlines.count
  }

  /** Monotonic time of the next tick in which pops are due. Undefined if none waits. */
  get nextDueMs(): number | undefined {
    return this.#deadlines.nextMs
  }

  /** Number of waiting pops with a key. */
  countOf(key: string): number {
    return this.#waitLists.get(key)?.held.size ?? 0
  }

  /** Adds a waiting pop. @returns false if too many pops are waiting */
  hold(pop: HeldPop<Waiting>): boolean {
    if (this.count >= this.#limits.maxPopPollingSize) return false
    if (this.countOf(pop.key) > this.#limits.popPollingSize) return false
    const line = this.#waitLists.get(pop.key) ?? this.#open(pop)
    line.held.add(pop)
    const ofConnection = this.#byConnection.get(pop.connectionId)
    if (ofConnection) ofConnection.add(pop)
    else this.#byConnection.set(pop.connectionId, new Set([pop]))
    this.#deadlines.add(pop, pop.deadlineMs)
    return true
  }

  /** Returns the keys of pops that wait for messages of a queue. */
  keysOf(queue: ConsumeQueue): string[] {
    const keysOf = (source: ArrivalSource): Iterable<string> => this.#keysBySource.get(source) ?? []
    return [...keysOf(queue), ...keysOf(queue.ofTopic)]
  }

  /** Removes and returns the pop that has waited longest for a key. */
  next(key: string): HeldPop<Waiting> | undefined {
    const [pop] = this.#waitLists.get(key)?.held ?? []
    if (pop) this.#release(pop)
    return pop
  }

  /**
   * Removes a waiting pop.
   * @returns whether it was still waiting
   */
  leave(key: string, waiting: Waiting): boolean {
    for (const pop of this.#waitLists.get(key)?.held ?? []) {
      if (pop.waiting !== waiting) continue
      this.#release(pop)
      return true
    }
    return false
  }

  /** Removes and returns the pops whose time is up. */
  takeTimedOut(nowMs: number): HeldPop<Waiting>[] {
    const due = this.#deadlines.takeDueItems(nowMs)
    for (const pop of due) this.#release(pop)
    return due
  }

  /** Removes the pops of a closed connection. */
  connectionClosed(connectionId: number): void {
    for (const pop of [...(this.#byConnection.get(connectionId) ?? [])]) this.#release(pop)
  }

  /** Removes and returns all pops when the broker is shutting down. */
  releaseAll(): HeldPop<Waiting>[] {
    const all = [...this.#waitLists.values()].flatMap(({ held }) => [...held])
    for (const pop of all) this.#release(pop)
    return all
  }

  #open({ key, sources }: HeldPop<Waiting>): WaitList<Waiting> {
    const line = { sources, held: new Set<HeldPop<Waiting>>() }
    this.#waitLists.set(key, line)
    for (const source of sources) {
      const keys = this.#keysBySource.get(source)
      if (keys) keys.add(key)
      else {
        this.#keysBySource.set(source, new Set([key]))
        source.waiterCount++
      }
    }
    return line
  }

  #close(key: string, line: WaitList<Waiting>): void {
    this.#waitLists.delete(key)
    for (const source of line.sources) {
      const keys = this.#keysBySource.get(source)
      keys?.delete(key)
      if (keys?.size !== 0) continue
      this.#keysBySource.delete(source)
      source.waiterCount--
    }
  }

  #release(pop: HeldPop<Waiting>): void {
    const line = this.#waitLists.get(pop.key)
    if (!line?.held.delete(pop)) return
    this.#deadlines.delete(pop)
    if (line.held.size === 0) this.#close(pop.key, line)
    const ofConnection = this.#byConnection.get(pop.connectionId)
    ofConnection?.delete(pop)
    if (ofConnection?.size === 0) this.#byConnection.delete(pop.connectionId)
    pop.onRelease?.()
  }
}
