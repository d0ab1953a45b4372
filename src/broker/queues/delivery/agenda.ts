import { DeadlineTimer } from '../../../base/deadline-timer.ts'
import type { Clock } from '../../../base/host.ts'
import type { Queue } from '../model/queue.ts'
import { DueQueues } from './due-queues.ts'

/** A step is about the delivery of a small message. */
const STEPS_PER_TURN = 4096
const STEPS_PER_VISIT = 512

/** Selectors and dead letters make steps slow, so a visit counts as at least so many steps for its time. */
const STEPS_PER_MS = 512
const VISIT_MS_MAX = 2

/** Node.js has no timers beyond 24 days. */
const DELAY_MS_MAX = 86_400_000

interface Parts {
  readonly clock: Clock
  readonly addWork: (callback: () => void) => void
}

/** Visits the queues that have work in rotation, and limits the work of a turn. */
export class Agenda {
  readonly #parts: Parts
  readonly #visit: (queue: Queue, stepsMax: number) => number
  readonly #woken = new Set<Queue>()
  readonly #due = new DueQueues()
  readonly #timer: DeadlineTimer
  #stepsLeft = STEPS_PER_TURN
  #visitEndMs = 0
  #isScheduled = false
  #isRenewing = false
  #isStopped = false

  /** @param visit returns the steps that it has used. If these are all, it is called again */
  constructor(parts: Parts, visit: (queue: Queue, stepsMax: number) => number) {
    this.#parts = parts
    this.#visit = visit
    this.#timer = new DeadlineTimer(parts.clock, () => this.#wakeDue())
  }

  /** Whether the present visit has used up its time. It reads the clock. */
  get isVisitLate(): boolean {
    return this.#parts.clock.monoMs() >= this.#visitEndMs
  }

  wake(queue: Queue): void {
    this.#woken.add(queue)
    if (this.#isScheduled) return
    this.#isScheduled = true
    this.#parts.addWork(this.run)
  }

  /** Wakes a queue after this time at the latest. Only its earliest time is kept, so each visit must ask again. */
  wakeWithin(queue: Queue, delayMs: number): void {
    if (this.#isStopped || delayMs === Number.POSITIVE_INFINITY) return
    const dueMs = this.#parts.clock.monoMs() + Math.min(Math.ceil(delayMs), DELAY_MS_MAX)
    this.#due.add(queue, dueMs)
    this.#timer.fireBy(dueMs)
  }

  forget(queue: Queue): void {
    this.#woken.delete(queue)
    this.#due.remove(queue)
  }

  stop(): void {
    this.#isStopped = true
    this.#timer.cancel()
  }

  /** Visits the woken queues now. */
  readonly run = (): void => {
    const { clock } = this.#parts
    let nowMs = clock.monoMs()
    for (const queue of this.#woken) {
      if (this.#stepsLeft <= 0 || this.#isStopped) break
      this.#woken.delete(queue)
      const beganMs = nowMs
      this.#visitEndMs = beganMs + VISIT_MS_MAX
      const steps = this.#visit(queue, STEPS_PER_VISIT)
      if (steps >= STEPS_PER_VISIT) this.#woken.add(queue)
      nowMs = clock.monoMs()
      this.#stepsLeft -= Math.max(1 + steps, (nowMs - beganMs) * STEPS_PER_MS)
    }
    this.#isScheduled = false
    if (this.#stepsLeft > STEPS_PER_TURN / 2 || this.#isRenewing) return
    this.#isRenewing = true
    clock.endOfTurn(this.#renew)
  }

  readonly #renew = (): void => {
    this.#isRenewing = false
    this.#stepsLeft = STEPS_PER_TURN
    this.run()
  }

  #wakeDue(): number | undefined {
    const nowMs = this.#parts.clock.monoMs()
    for (let left = STEPS_PER_TURN; left > 0; left--) {
      const queue = this.#due.take(nowMs)
      if (!queue) break
      this.wake(queue)
    }
    return this.#due.nextMs
  }
}
