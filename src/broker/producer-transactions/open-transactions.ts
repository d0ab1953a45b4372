import type { Clock, Timer } from '../../base/host.ts'
import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import { offsetKeyOf, type PendingOffset, type TransactionState } from './transaction-state.ts'

interface Open {
  state: TransactionState
  /** Queue ids by topic. */
  queues: Map<string, Set<number>>
  timer: Timer | undefined
}

/** Finds the queues and offsets of open transactions quickly, and watches their time. Only in memory. */
export class OpenTransactions {
  /** Ids whose decision is on its way to the log, with its epoch. Their transactions accept no more messages. */
  readonly ending = new Map<string, number>()
  readonly #clock: Clock
  readonly #onTimeout: (state: TransactionState) => void
  readonly #byId = new Map<string, Open>()
  /** Number of transactions with an offset, by `offsetKeyOf`. */
  readonly #offsetCounts = new Map<string, number>()
  #weight = 0

  constructor(clock: Clock, onTimeout: (state: TransactionState) => void) {
    this.#clock = clock
    this.#onTimeout = onTimeout
  }

  /** Estimated bytes of memory. */
  get weight(): number {
    return this.#weight
  }

  has(id: string, { queueId, topic }: TopicQueue): boolean {
    return this.#byId.get(id)?.queues.get(topic)?.has(queueId) === true && !this.ending.has(id)
  }

  hasOffset(group: string, topic: string, queueId: number): boolean {
    return this.#offsetCounts.size > 0 && this.#offsetCounts.has(offsetKeyOf({ group, topic, queueId }))
  }

  /** @param leftMs until the timeout, if this state begins a transaction */
  set(state: TransactionState, leftMs: number): void {
    const known = this.#byId.get(state.id)
    if (known) this.#count(known.state, -1)
    if (state.status !== 'open') {
      known?.timer?.cancel()
      this.#byId.delete(state.id)
      return
    }
    const queues = new Map<string, Set<number>>()
    for (const { queueId, topic } of state.queues)
      queues.set(topic, (queues.get(topic) ?? new Set()).add(queueId))
    this.#byId.set(state.id, { state, queues, timer: known?.timer })
    this.#count(state, 1)
    if (!known) this.timeOutAfter(state.id, leftMs)
  }

  timeOutAfter(id: string, delayMs: number): void {
    const open = this.#byId.get(id)
    if (!open) return
    open.timer?.cancel()
    open.timer = this.#clock.after(delayMs, () => this.#onTimeout(open.state))
  }

  /** Returns the ids of the transactions that have offsets in a topic. */
  withOffsetsIn(topic: string): string[] {
    const states = Array.from(this.#byId.values(), ({ state }) => state)
    return states.filter(({ offsets }) => offsets.some((each) => each.topic === topic)).map(({ id }) => id)
  }

  countOffsets(offsets: readonly PendingOffset[], by: 1 | -1): void {
    for (const key of offsets.map(offsetKeyOf)) {
      const count = (this.#offsetCounts.get(key) ?? 0) + by
      if (count > 0) this.#offsetCounts.set(key, count)
      else this.#offsetCounts.delete(key)
    }
  }

  stop(): void {
    for (const { timer } of this.#byId.values()) timer?.cancel()
    this.#byId.clear()
  }

  #count({ groups, offsets, queues }: TransactionState, by: 1 | -1): void {
    const metadata = offsets.reduce((sum, each) => sum + each.metadata.length, 0)
    this.#weight += by * (metadata + 200 * (queues.length + groups.length + offsets.length))
    this.countOffsets(offsets, by)
  }
}
