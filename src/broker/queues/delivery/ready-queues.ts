import { DeadlineTimer } from '../../../base/deadline-timer.ts'
import type { Clock } from '../../../base/host.ts'
import type { Queue } from '../model/queue.ts'
import { DueQueues } from './due-queues.ts'

/** The dispatch budget per turn. One step is roughly the work of delivering a small message. */
const STEPS_PER_TURN = 4096
const STEPS_PER_SLICE = 512

/** Minimum steps charged per ms of a queue's time slice, because selectors and dead letters make steps slow. */
const STEPS_PER_MS = 512
const SLICE_MS_MAX = 2

/** Longest timer delay. Node.js does not support delays beyond 24 days. */
const DELAY_MS_MAX = 86_400_000

interface ReadyQueuesParts {
  readonly clock: Clock
  readonly addWork: (callback: () => void) => void
}

/** Gives time slices to the queues that have work, round-robin, and limits the work per turn. */
export class ReadyQueues {
  readonly #parts: ReadyQueuesParts
  readonly #serveQueue: (queue: Queue, stepsMax: number) => number
  readonly #woken = new Set<Queue>()
  readonly #scheduledWakeups = new DueQueues()
  readonly #timer: DeadlineTimer
  #stepsLeft = STEPS_PER_TURN
  #sliceEndMs = 0
  #isScheduled = false
  #isBudgetResetScheduled = false
  #isStopped = false

  /** @param visit serves a queue and returns the steps used. If it used all, the queue gets another slice */
  constructor(parts: ReadyQueuesParts, visit: (queue: Queue, stepsMax: number) => number) {
    this.#parts = parts
    this.#serveQueue = visit
    this.#timer = new DeadlineTimer(parts.clock, () => this.#wakeDueQueues())
  }

  /** Whether the current queue has used up its time slice. Reads the clock. */
  get isSliceOver(): boolean {
    return this.#parts.clock.monoMs() >= this.#sliceEndMs
  }

  wake(queue: Queue): void {
    this.#woken.add(queue)
    if (this.#isScheduled) return
    this.#isScheduled = true
    this.#parts.addWork(this.run)
  }

  /** Wakes a queue after this delay at the latest. Only its earliest time is kept, so each slice must ask again. */
  wakeWithin(queue: Queue, delayMs: number): void {
    if (this.#isStopped || delayMs === Number.POSITIVE_INFINITY) return
    const dueMs = this.#parts.clock.monoMs() + Math.min(Math.ceil(delayMs), DELAY_MS_MAX)
    this.#scheduledWakeups.add(queue, dueMs)
    this.#timer.fireBy(dueMs)
  }

  forget(queue: Queue): void {
    this.#woken.delete(queue)
    this.#scheduledWakeups.remove(queue)
  }

  stop(): void {
    this.#isStopped = true
    this.#timer.cancel()
  }

  /** Serves the woken queues now. */
  readonly run = (): void => {
    const { clock } = this.#parts
    let nowMs = clock.monoMs()
    for (const queue of this.#woken) {
      if (this.#stepsLeft <= 0 || this.#isStopped) break
      this.#woken.delete(queue)
      const beganMs = nowMs
      this.#sliceEndMs = beganMs + SLICE_MS_MAX
      const steps = this.#serveQueue(queue, STEPS_PER_SLICE)
      if (steps >= STEPS_PER_SLICE) this.#woken.add(queue)
      nowMs = clock.monoMs()
      this.#stepsLeft -= Math.max(1 + steps, (nowMs - beganMs) * STEPS_PER_MS)
    }
    this.#isScheduled = false
    if (this.#stepsLeft > STEPS_PER_TURN / 2 || this.#isBudgetResetScheduled) return
    this.#isBudgetResetScheduled = true
    clock.endOfTurn(this.#resetStepBudget)
  }

  readonly #resetStepBudget = (): void => {
    this.#isBudgetResetScheduled = false
    this.#stepsLeft = STEPS_PER_TURN
    this.run()
  }

  #wakeDueQueues(): number | undefined {
    const nowMs = this.#parts.clock.monoMs()
    for (let left = STEPS_PER_TURN; left > 0; left--) {
      const queue = this.#scheduledWakeups.popDue(nowMs)
      if (!queue) break
      this.wake(queue)
    }
    return this.#scheduledWakeups.nextMs
  }
}
