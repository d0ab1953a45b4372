import { DeadlineTimer } from '../../../../base/deadline-timer.ts'
import type { Clock } from '../../../../base/host.ts'
import { PacedWork } from '../../../../base/paced-work.ts'
import { retainedBytesOf, retainWhileWaiting, type WaitingPeer } from '../../../../base/peer.ts'
import { WorkSlices } from '../../../../base/work-slices.ts'
import { poppedTopicOf } from '../../../../protocol/model/names.ts'
import type { ArrivalSource, ConsumeQueue } from '../../../../store/consume-queue/consume-queue.ts'
import { PopHold, type PopHoldLimits } from './pop-hold.ts'
import type { GroupQueue } from './pop-order.ts'

/** Maximum time that a request may wait for a message. */
const WAIT_MS_MAX = 60_000

/** At most this many waiting pops (or lists of them) are woken at once; the rest follow in later turns. */
const WOKEN_AT_ONCE = 16

/** A request that found no messages to pop, and waits. */
export interface WaitingPop {
  readonly peer: WaitingPeer
  /** Monotonic time until which the request may wait. */
  readonly deadlineMs: number
}

/** The group and queue for which a pop waits. Queue id -1 means any queue. */
export type PopWaitKey = GroupQueue & {
  readonly isOrdered: boolean
  /** The request's filter expression. Its length and that of `attemptId` count toward the waiting request's memory. */
  readonly expression?: string | undefined
  readonly attemptId?: string | undefined
}

/** Whether a request waits. `late`: its time is up; `full`: too many requests wait. */
export type HoldOutcome = 'held' | 'late' | 'full'

/** Requests that wait for messages to pop, with the timer for their deadlines. */
export class HeldPops<Waiting extends WaitingPop> {
  readonly #clock: Clock
  readonly #hold: PopHold<Waiting>
  readonly #resume: (waiting: Waiting) => boolean
  readonly #timer: DeadlineTimer
  /** Requests that are scanning many queues, and whether messages have arrived for each since its scan began. */
  readonly #scans = new Map<Waiting, boolean>()
  readonly #wakeUpWork: PacedWork
  /** Requests whose time is up, and that await their last attempt. */
  readonly #timedOut = new Set<Waiting>()
  #isStopped = false

  /** @param resume retries a request; returns whether the next request with the same key may find messages too */
  constructor(clock: Clock, limits: PopHoldLimits, resume: (waiting: Waiting) => boolean) {
    this.#clock = clock
    this.#hold = new PopHold(limits)
    this.#resume = (waiting) => {
      if (!this.#scans.has(waiting)) return resume(waiting)
      this.#scans.set(waiting, true)
      return true
    }
    this.#wakeUpWork = new PacedWork(clock)
    this.#timer = new DeadlineTimer(clock, this.#expire)
  }

  /** Number of requests that wait for this group and queue. */
  countOf(line: PopWaitKey): number {
    return this.#hold.countOf(keyOf(line))
  }

  /** Returns the deadline of a request whose client waits for `waitMs`. */
  deadlineMs(waitMs: number): number {
    return this.#clock.monoMs() + Math.min(waitMs, WAIT_MS_MAX)
  }

  /** Adds a request to the waiting ones, unless its time is up or too many wait. */
  hold(line: PopWaitKey, sources: readonly ArrivalSource[], waiting: Waiting): HoldOutcome {
    const { peer, deadlineMs } = waiting
    if (deadlineMs <= this.#clock.monoMs()) return 'late'
    const keptBytes = retainedBytesOf((line.expression?.length ?? 0) + (line.attemptId?.length ?? 0))
    if (keptBytes > 0 && peer.room?.isTight) return 'full'
    const onRelease = keptBytes > 0 ? retainWhileWaiting(peer, keptBytes) : undefined
    const held = { key: keyOf(line), sources, connectionId: peer.id, deadlineMs, waiting, onRelease }
    if (!this.#hold.hold(held)) {
      onRelease?.()
      return 'full'
    }
    this.#timer.fireBy(deadlineMs)
    return 'held'
  }

  /**
   * Lets a request scan many queues, some in each turn. It also waits during the scan, so that messages arriving in
   * already scanned queues wake it.
   * @param readMore reads some more queues; returns whether there are more
   * @returns the request's wait state; 'woken' if it no longer waits and may try again
   * @throws errors of `readMore`; the request then no longer waits
   */
  async scanQueues(
    line: PopWaitKey,
    sources: readonly ArrivalSource[],
    waiting: Waiting,
    readMore: () => boolean,
  ): Promise<HoldOutcome | 'woken'> {
    const slices = new WorkSlices(this.#clock)
    this.#scans.set(waiting, false)
    const outcome = this.hold(line, sources, waiting)
    try {
      do await slices.pause()
      while (!this.#isStopped && readMore())
      return this.#scans.get(waiting) ? 'woken' : outcome
    } catch (error) {
      this.leave(line, waiting)
      throw error
    } finally {
      this.#scans.delete(waiting)
    }
  }

  /** Called when messages have arrived in a queue. Wakes waiting requests until one finds nothing. */
  arrived(queue: ConsumeQueue): void {
    const keys = this.#hold.keysOf(queue)
    for (const key of keys) {
      if (keys.length <= WOKEN_AT_ONCE) this.#wake(key)
      else this.#wakeUpWork.run(() => this.#wake(key))
    }
  }

  /** Wakes the requests that wait for this group and queue, because there may be messages. */
  wake(line: PopWaitKey): void {
    this.#wake(keyOf(line))
  }

  /** Called when clients may pop from a queue again. */
  freed(queue: GroupQueue): void {
    const topic = poppedTopicOf(queue.group, queue.topic)
    for (const isOrdered of [true, false])
      for (const queueId of [queue.queueId, -1]) this.wake({ ...queue, topic, queueId, isOrdered })
  }

  /** Called when a request has found messages itself and no longer waits. */
  leave(line: PopWaitKey, waiting: Waiting): void {
    this.#hold.leave(keyOf(line), waiting)
  }

  connectionClosed(connectionId: number): void {
    this.#hold.connectionClosed(connectionId)
  }

  /** Removes and returns all waiting requests when the broker is shutting down. Later calls return none. */
  stop(): Waiting[] {
    if (this.#isStopped) return []
    this.#isStopped = true
    this.#timer.cancel()
    const held = this.#hold.releaseAll().map(({ waiting }) => waiting)
    const all = new Set([...held, ...this.#timedOut, ...this.#scans.keys()])
    this.#timedOut.clear()
    return [...all]
  }

  #wake(key: string): void {
    for (let count = 0; count < WOKEN_AT_ONCE; count++) {
      const held = this.#hold.next(key)
      if (!held || (!held.waiting.peer.isClosed && !this.#resume(held.waiting))) return
    }
    this.#wakeUpWork.count(WOKEN_AT_ONCE)
    this.#wakeUpWork.run(() => this.#wake(key))
  }

  readonly #expire = (): number | undefined => {
    for (const { waiting } of this.#hold.takeTimedOut(this.#clock.monoMs())) {
      this.#timedOut.add(waiting)
      this.#wakeUpWork.run(() => {
        if (this.#timedOut.delete(waiting) && !waiting.peer.isClosed) this.#resume(waiting)
      })
    }
    return this.#hold.nextDueMs
  }
}

function keyOf({ group, isOrdered, queueId, topic }: PopWaitKey): string {
  return `${topic}@${group}@${Math.max(queueId, -1)}${isOrdered ? '@ordered' : ''}`
}
