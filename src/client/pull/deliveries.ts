import type { Clock, Timer } from '../../base/host.ts'
import { pushAll } from '../../base/lists.ts'
import type { CachedMessage, ProcessQueue } from './process-queue.ts'

/**
 * Pulled messages that wait for a handler, in the order in which they may be handled. Pass each
 * taken message to `settle` or `putBack`.
 */
export interface DeliveryQueue {
  /** Called when there may be a message to take. */
  onReady: () => void
  /** Adds the messages of a pull, in the order of the queue. */
  offer(queue: ProcessQueue, messages: readonly CachedMessage[]): void
  /** Returns the next message that may be handled, or undefined. */
  take(): CachedMessage | undefined
  /** Returns a message unhandled. It is available again after the delay, before other messages. */
  putBack(cached: CachedMessage, delayMs: number): void
  /** Marks a taken message as done. */
  settle(cached: CachedMessage): void
  /** Called when a paused queue may be usable again. */
  resume(queue: ProcessQueue): void
  /** Drops the waiting messages of a removed queue. */
  forget(queue: ProcessQueue): void
  /** Drops all waiting messages. */
  close(): void
}

/** Messages are available at once and can be handled in parallel. */
export class ConcurrentDeliveries implements DeliveryQueue {
  onReady: () => void = () => undefined
  readonly #clock: Clock
  readonly #timers = new Set<Timer>()
  #waiting: CachedMessage[] = []
  #headIndex = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  offer(_queue: ProcessQueue, messages: readonly CachedMessage[]): void {
    for (const cached of messages) this.#waiting.push(cached)
    if (messages.length > 0) this.onReady()
  }

  take(): CachedMessage | undefined {
    while (this.#headIndex < this.#waiting.length) {
      const cached = this.#waiting[this.#headIndex++] as CachedMessage
      if (!cached.queue.isDropped) {
        if (this.#headIndex >= 4096) this.#compact()
        return cached
      }
    }
    this.#compact()
    return undefined
  }

  putBack(cached: CachedMessage, delayMs: number): void {
    if (cached.queue.isDropped) return
    if (delayMs === 0) {
      this.#putFirst(cached)
      return
    }
    const timer = this.#clock.after(delayMs, () => {
      this.#timers.delete(timer)
      this.#putFirst(cached)
    })
    this.#timers.add(timer)
  }

  settle(cached: CachedMessage): void {
    cached.queue.settle(cached)
  }

  resume(): void {
    this.onReady()
  }

  forget(): void {
    // Nothing to do: `take` skips the messages of removed queues.
  }

  close(): void {
    for (const timer of this.#timers) timer.cancel()
    this.#timers.clear()
    this.#waiting = []
    this.#headIndex = 0
  }

  #putFirst(cached: CachedMessage): void {
    if (this.#headIndex > 0) this.#waiting[--this.#headIndex] = cached
    else this.#waiting.unshift(cached)
    this.onReady()
  }

  #compact(): void {
    if (this.#headIndex === 0) return
    this.#waiting = this.#headIndex === this.#waiting.length ? [] : this.#waiting.slice(this.#headIndex)
    this.#headIndex = 0
  }
}

/** State of a queue in `OrderedDeliveries`. */
interface OrderedQueueState {
  readonly queue: ProcessQueue
  waiting: CachedMessage[]
  at: number
  /** Whether one of the queue's messages is being handled or waits for a retry. */
  isBusy: boolean
  /** Whether the queue is in the list of queues with available messages. */
  isReady: boolean
  timer: Timer | undefined
}

/** Messages of a queue are handled one at a time, in order, and only while this client holds the lock of the queue. */
export class OrderedDeliveries implements DeliveryQueue {
  onReady: () => void = () => undefined
  readonly #clock: Clock
  readonly #queueStates = new Map<ProcessQueue, OrderedQueueState>()
  readonly #ready: OrderedQueueState[] = []

  constructor(clock: Clock) {
    this.#clock = clock
  }

  offer(queue: ProcessQueue, messages: readonly CachedMessage[]): void {
    if (messages.length === 0) return
    const line = this.#queueStateOf(queue)
    pushAll(line.waiting, messages)
    this.#markReady(line)
  }

  take(): CachedMessage | undefined {
    for (let line = this.#ready.shift(); line; line = this.#ready.shift()) {
      line.isReady = false
      if (line.queue.isDropped) this.#queueStates.delete(line.queue)
      else if (line.queue.lockedUntilMs > this.#clock.monoMs()) {
        const cached = line.waiting[line.at]
        if (cached) {
          line.isBusy = true
          return cached
        }
      }
      // A queue with an expired lock is dropped from the ready list. `resume` adds it again.
    }
    return undefined
  }

  putBack(cached: CachedMessage, delayMs: number): void {
    const line = this.#queueStates.get(cached.queue)
    if (!line || cached.queue.isDropped) return
    const free = (): void => {
      line.timer = undefined
      line.isBusy = false
      this.#markReady(line)
    }
    if (delayMs === 0) free()
    else line.timer = this.#clock.after(delayMs, free)
  }

  settle(cached: CachedMessage): void {
    cached.queue.settle(cached)
    const line = this.#queueStates.get(cached.queue)
    if (!line) return
    line.isBusy = false
    line.at++
    if (line.at >= 1024 || line.at === line.waiting.length) {
      line.waiting = line.waiting.slice(line.at)
      line.at = 0
    }
    this.#markReady(line)
  }

  resume(queue: ProcessQueue): void {
    const line = this.#queueStates.get(queue)
    if (line) this.#markReady(line)
  }

  forget(queue: ProcessQueue): void {
    this.#queueStates.get(queue)?.timer?.cancel()
    this.#queueStates.delete(queue)
  }

  close(): void {
    for (const { timer } of this.#queueStates.values()) timer?.cancel()
    this.#queueStates.clear()
    this.#ready.length = 0
  }

  #queueStateOf(queue: ProcessQueue): OrderedQueueState {
    const known = this.#queueStates.get(queue)
    if (known) return known
    const line: OrderedQueueState = {
      queue,
      waiting: [],
      at: 0,
      isBusy: false,
      isReady: false,
      timer: undefined,
    }
    this.#queueStates.set(queue, line)
    return line
  }

  #markReady(line: OrderedQueueState): void {
    if (line.queue.isDropped) {
      line.timer?.cancel()
      this.#queueStates.delete(line.queue)
      return
    }
    if (line.isBusy || line.isReady || line.at >= line.waiting.length) return
    line.isReady = true
    this.#ready.push(line)
    this.onReady()
  }
}
