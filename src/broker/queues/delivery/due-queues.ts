import type { Queue } from '../model/queue.ts'

/** Queues ordered by their next wake-up time: a binary heap that has each queue at most once. */
export class DueQueues {
  readonly #queues: Queue[] = []
  readonly #times: number[] = []

  get nextMs(): number | undefined {
    return this.#times[0]
  }

  /** Schedules a queue. If it already has an earlier time, that time stays. */
  add(queue: Queue, dueMs: number): void {
    if (queue.dueIndex < 0) this.#siftIntoPlace(queue, dueMs, this.#queues.length)
    else if (dueMs < (this.#times[queue.dueIndex] as number))
      this.#siftIntoPlace(queue, dueMs, queue.dueIndex)
  }

  remove(queue: Queue): void {
    if (queue.dueIndex < 0) return
    const [last, lastMs] = [this.#queues.pop() as Queue, this.#times.pop() as number]
    if (last !== queue) this.#siftIntoPlace(last, lastMs, queue.dueIndex)
    queue.dueIndex = -1
  }

  popDue(nowMs: number): Queue | undefined {
    const [first] = this.#queues
    if (!first || (this.#times[0] as number) > nowMs) return undefined
    this.remove(first)
    return first
  }

  #siftIntoPlace(queue: Queue, dueMs: number, free: number): void {
    const times = this.#times
    let at = free
    while (at > 0 && (times[(at - 1) >> 1] as number) > dueMs) at = this.#move((at - 1) >> 1, at)
    for (let child = 2 * at + 1; child < times.length; child = 2 * at + 1) {
      if (child + 1 < times.length && (times[child + 1] as number) < (times[child] as number)) child++
      if ((times[child] as number) >= dueMs) break
      at = this.#move(child, at)
    }
    this.#set(at, queue, dueMs)
  }

  #move(from: number, to: number): number {
    this.#set(to, this.#queues[from] as Queue, this.#times[from] as number)
    return from
  }

  #set(at: number, queue: Queue, dueMs: number): void {
    this.#queues[at] = queue
    this.#times[at] = dueMs
    queue.dueIndex = at
  }
}
