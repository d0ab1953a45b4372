import type { Timer } from '../../../base/host.ts'
import type { Scope } from '../../../base/scope.ts'
import type { TopicQueue } from '../../../protocol/model/topic-queue.ts'
import type { PendingOffsets } from './pending-offsets.ts'
import type { TransactionState } from './transaction-state.ts'

interface OpenTransaction {
  state: TransactionState
  /** Queue ids by topic. */
  queues: Map<string, Set<number>>
  timer: Timer | undefined
}

/** An in-memory index of the queues and offsets of open transactions. It also runs their timeouts. */
export class OpenTransactions {
  /** Ids whose decision or vote is being written, with its epoch. Their transactions accept no more messages. */
  readonly ending = new Map<string, number>()
  readonly #scope: Scope
  readonly #onTimeout: (state: TransactionState) => void
  readonly #byId = new Map<string, OpenTransaction>()
  readonly #offsets: PendingOffsets
  #memoryBytes = 0

  constructor(scope: Scope, offsets: PendingOffsets, onTimeout: (state: TransactionState) => void) {
    this.#scope = scope
    this.#offsets = offsets
    this.#onTimeout = onTimeout
  }

  /** Estimated memory of all open transactions, in bytes. */
  get memoryBytes(): number {
    return this.#memoryBytes
  }

  stateOf(id: string): TransactionState | undefined {
    return this.#byId.get(id)?.state
  }

  has(id: string, { queueId, topic }: TopicQueue): boolean {
    return this.#byId.get(id)?.queues.get(topic)?.has(queueId) === true && !this.ending.has(id)
  }

  /** Updates an id's state. @param leftMs time to the timeout, used if a transaction begins or its coordinator moved */
  set(state: TransactionState, leftMs: number): void {
    const known = this.#byId.get(state.id)
    if (known) this.#updateTotals(known.state, -1)
    if (state.status !== 'open') {
      known?.timer?.cancel()
      this.#byId.delete(state.id)
      return
    }
    const queues = new Map<string, Set<number>>()
    for (const { queueId, topic } of state.queues)
      queues.set(topic, (queues.get(topic) ?? new Set()).add(queueId))
    this.#byId.set(state.id, { state, queues, timer: known?.timer })
    this.#updateTotals(state, 1)
    if (!known || !known.state.branch !== !state.branch) this.timeOutAfter(state.id, leftMs)
  }

  timeOutAfter(id: string, delayMs: number): void {
    const open = this.#byId.get(id)
    if (!open) return
    open.timer?.cancel()
    open.timer = this.#scope.after(delayMs, () => this.#onTimeout(open.state))
  }

  idsWhere(matches: (state: TransactionState) => boolean): string[] {
    const states = Array.from(this.#byId.values(), ({ state }) => state)
    return states.filter(matches).map(({ id }) => id)
  }

  #updateTotals({ groups, offsets, participants, queues }: TransactionState, by: 1 | -1): void {
    const metadata = offsets.reduce((sum, each) => sum + each.metadata.length, 0)
    const queueCount = participants.reduce((sum, each) => sum + each.queues.length, queues.length)
    this.#memoryBytes += by * (metadata + 200 * (queueCount + groups.length + offsets.length))
    if (by > 0) this.#offsets.add(offsets)
    else this.#offsets.remove(offsets)
  }
}
