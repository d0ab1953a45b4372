import { DeadlineTimer } from '../../../base/deadline-timer.ts'
import type { Broker } from '../../../broker/broker.ts'
import type { LateOutcome, SentBatch } from './sent-batch.ts'

/** The store is asked this often, so that its confirmations need no code for this rare case. */
const CHECK_MS = 20

interface Late {
  readonly sent: SentBatch
  /** The batch ends before this offset of the log. */
  readonly end: number
  readonly dueMs: number
  readonly copyRule: Broker['store']['copyRule']
}

/**
 * Batches that are written, but that the disk or the slaves have not confirmed within the broker's timeouts. They wait
 * for the timeout of their request, as in Kafka. Clients repeat a batch after an error, which can store it twice.
 * The limits of a connection for open requests also limit their number.
 */
export class LateBatches {
  readonly #broker: Broker
  readonly #timer: DeadlineTimer
  readonly #waiting = new Set<Late>()
  #isStopped = false

  constructor(broker: Broker) {
    this.#broker = broker
    this.#timer = new DeadlineTimer(broker.host.clock, () => this.#check())
  }

  /** @param dueMs monotonic time at which the request times out */
  add(sent: SentBatch, dueMs: number): void {
    const { host, store } = this.#broker
    const late = { sent, dueMs, end: store.log.writtenEnd, copyRule: store.copyRule }
    this.#waiting.add(late)
    if (this.#isStopped) this.#check()
    else this.#timer.fireBy(host.clock.monoMs() + CHECK_MS)
  }

  /** Gives each batch its present result. */
  stop(): void {
    this.#isStopped = true
    this.#timer.cancel()
    this.#check()
  }

  /** @returns the time of the next check */
  #check(): number | undefined {
    const nowMs = this.#broker.host.clock.monoMs()
    const copiedEnd = this.#broker.store.copyRule?.copiedEnd?.() ?? 0
    for (const late of this.#waiting) {
      const outcome = this.#outcomeOf(late, copiedEnd)
      if (outcome !== 'stored' && nowMs < late.dueMs && this.#mayWait(late, outcome)) continue
      this.#waiting.delete(late)
      late.sent.end(outcome)
    }
    return this.#waiting.size > 0 ? nowMs + CHECK_MS : undefined
  }

  #outcomeOf({ copyRule, end, sent }: Late, copiedEnd: number): LateOutcome | 'stored' {
    const { store } = this.#broker
    // in another role, the log can get other records at these offsets
    if (store.copyRule !== copyRule) return 'replicaTimeout'
    if (store.storedEnd < end) return 'flushTimeout'
    return sent.needsCopies && copyRule?.waits && copiedEnd < end ? 'replicaTimeout' : 'stored'
  }

  #mayWait({ copyRule, sent }: Late, outcome: LateOutcome): boolean {
    if (this.#isStopped || sent.owner.call.connection.isClosed) return false
    return (
      copyRule === this.#broker.store.copyRule && !(outcome === 'replicaTimeout' && copyRule?.lacksSlaves)
    )
  }
}
