import assert from 'node:assert/strict'
import { LOCK_MS } from '#ternmq/client/pull/consumer-locks.ts'

/** A message to send. */
export interface SendRequest {
  readonly id: string
  readonly topic: string
  readonly kind: 'send' | 'batch' | 'oneway' | 'delay' | 'ordered' | 'transaction'
  /** Minimum time between sending and delivery. */
  readonly delayMs: number
  /** Whether its handlers always fail. */
  readonly isPoison: boolean
  /**
   * Whether it was sent long after the last fault. Then it must be on time, and must only be
   * delivered again after a failed handler.
   */
  readonly isCalm: boolean
}

/**
 * Result as known to the sender. `open`: no response yet. `unsynced`: stored, but not yet durable.
 * `unknown`: there was an error after which the message may be stored. `refused`: certainly not
 * stored.
 */
export type Outcome = 'open' | 'ok' | 'unsynced' | 'unknown' | 'refused'

export interface Sent extends SendRequest {
  /** Simulated time, like all times below. */
  readonly sentMs: number
  respondedMs: number
  outcome: Outcome
  /**
   * Result of a transaction, as decided by its producer. Undefined while it is unknown, possibly
   * forever.
   */
  decision: 'commit' | 'rollback' | undefined
  /** Number of checks by the broker. */
  checks: number
  /** Groups that have processed it successfully. */
  readonly handledBy: Set<string>
  /** Highest `reconsumeTimes` by group. */
  readonly retriesSeen: Map<string, number>
  /** Number of deliveries and of failed handlers, by group. */
  readonly deliveries: Map<string, number>
  readonly failures: Map<string, number>
}

/** Process of a client. */
interface Worker {
  readonly isDead: boolean
}

/**
 * Maximum delay of a due message if nothing fails: a second for the broker, and the time for the
 * network and for earlier handlers.
 */
const LATE_MS_MAX = 1500

/** How often the broker checks a transaction. */
export const CHECKS_MAX = 3

/**
 * All messages sent and delivered in a cluster, recorded outside of it. Checks the invariants I3 to
 * I8 and I12.
 */
export class ClusterLedger {
  readonly #sent = new Map<string, Sent>()
  /** Highest delivered offset, by queue of an ordered group. */
  readonly #orderSeen = new Map<string, number>()
  /** Process that currently handles a message of an ordered queue. */
  readonly #workers = new Map<string, Worker>()
  /** Process that last handled one. */
  readonly #lastWorkers = new Map<string, Worker>()
  /** `#lastWorkers` at the last start of the broker. */
  #previousWorkers: ReadonlyMap<string, Worker> = new Map()
  #startedMs = Number.NEGATIVE_INFINITY
  readonly #committed = new Map<string, number>()
  #count = 0
  /** Difference between the broker's wall clock and the simulated time at its last start. */
  #aheadMs = 0
  /** Time of the last start at which this difference had increased. */
  #clockJumpMs = Number.NEGATIVE_INFINITY

  get sent(): Iterable<Sent> {
    return this.#sent.values()
  }

  get count(): number {
    return this.#count
  }

  nextId(): string {
    return `m${this.#count++}`
  }

  send(order: SendRequest, sentMs: number): Sent {
    const sent: Sent = {
      ...order,
      sentMs,
      respondedMs: 0,
      outcome: 'open',
      decision: undefined,
      checks: 0,
      handledBy: new Set(),
      retriesSeen: new Map(),
      deliveries: new Map(),
      failures: new Map(),
    }
    this.#sent.set(order.id, sent)
    return sent
  }

  /**
   * Called when a broker starts. Delayed messages may be early or late by the change of its wall
   * clock since the last start.
   */
  brokerStarts(aheadMs: number, nowMs: number): void {
    if (aheadMs > this.#aheadMs) this.#clockJumpMs = nowMs
    this.#aheadMs = aheadMs
    this.#startedMs = nowMs
    this.#previousWorkers = new Map(this.#lastWorkers)
  }

  /** Called when a broker's wall clock was set. Messages with a fixed time may then be early. */
  clockSet(nowMs: number): void {
    this.#clockJumpMs = nowMs
  }

  /** Body of a message. It contains the id, and every byte can be checked. */
  bodyOf(id: string, fillBytes: number): string {
    return `${id} ${id.repeat(Math.ceil(fillBytes / id.length))}`
  }

  /**
   * Called when a group receives a message.
   * @throws AssertionError if it must not be delivered
   */
  deliver(
    group: string,
    message: { readonly text: string; readonly topic: string; readonly reconsumeTimes: number },
    nowMs: number,
  ): Sent {
    const { text, topic, reconsumeTimes } = message
    const [id = '', fill = ''] = text.split(' ')
    const sent = this.#sent.get(id)
    assert(sent, `I3: ${group} received an unknown message: ${text.slice(0, 40)}`)
    assert.equal(fill.replaceAll(id, ''), '', `I3: ${group} received ${id} with a changed body`)
    assert.equal(topic, sent.topic, `I3: ${group} received ${id} of ${sent.topic} from ${topic}`)
    assert.notEqual(sent.outcome, 'refused', `I12: ${group} received ${id}, which was refused`)
    assert.notEqual(sent.decision, 'rollback', `I5: ${group} received ${id}, which was rolled back`)
    if (sent.kind === 'transaction')
      assert.equal(sent.decision, 'commit', `I5: ${group} received ${id} before it was committed`)
    const elapsedMs = nowMs - sent.sentMs
    assert(
      elapsedMs >= sent.delayMs || this.#clockJumpMs >= sent.sentMs,
      `I6: ${group} received ${id} after ${elapsedMs} ms instead of ${sent.delayMs}`,
    )
    const retries = sent.retriesSeen.get(group) ?? 0
    if (sent.isCalm) this.#checkCalm(group, sent, elapsedMs - sent.delayMs)
    // pops with a lost response count too
    assert(
      reconsumeTimes <= retries + 1 || group === 'popped',
      `I7: ${group} received ${id} with reconsumeTimes ${reconsumeTimes} after ${retries}`,
    )
    sent.retriesSeen.set(group, Math.max(retries, reconsumeTimes))
    return sent
  }

  /**
   * I5: called when the broker checks a transaction.
   * @returns the decision of the producer
   */
  check(id: string): Sent['decision'] {
    const sent = this.#sent.get(id)
    assert(sent, `I3: a producer was asked about the unknown transaction ${id}`)
    sent.checks++
    assert(sent.checks <= CHECKS_MAX, `I5: transaction ${id} was checked ${sent.checks} times`)
    return sent.decision
  }

  /** Called when a handler of a group has failed. */
  fail(group: string, { failures }: Sent): void {
    failures.set(group, (failures.get(group) ?? 0) + 1)
  }

  #checkCalm(group: string, { id, kind, deliveries, failures }: Sent, lateMs: number): void {
    const count = deliveries.get(group) ?? 0
    assert.equal(
      count,
      failures.get(group) ?? 0,
      `I7: ${group} received ${id} again, although no handler has failed`,
    )
    deliveries.set(group, count + 1)
    // a transaction may need a check by the broker, and an ordered message waits for the previous
    // ones
    const mayWait = kind === 'transaction' || kind === 'ordered' || count > 0
    const isOnTime = lateMs <= LATE_MS_MAX || mayWait
    assert(isOnTime, `I6: ${group} received ${id} ${lateMs} ms late`)
  }

  /**
   * I8: a message of an ordered queue must not be delivered before all earlier ones were delivered
   * at least once.
   */
  deliverInOrder(queue: string, offset: number): void {
    const last = this.#orderSeen.get(queue) ?? -1
    assert(offset <= last + 1, `I8: ${queue} continued with ${offset} after ${last}`)
    this.#orderSeen.set(queue, Math.max(last, offset))
  }

  /**
   * I8: only one client at a time may process an ordered queue. Like in RocketMQ, locks do not
   * survive a restart of the broker. A client that does not notice the restart still uses its lock
   * until it expires.
   * @returns a function to call when the message is processed
   */
  work(queue: string, worker: Worker, nowMs: number): () => void {
    const other = this.#workers.get(queue)
    const previous = nowMs - this.#startedMs <= LOCK_MS ? this.#previousWorkers.get(queue) : undefined
    const mayMeet = previous !== undefined && (previous === worker || previous === other)
    assert(!other || other.isDead || other === worker || mayMeet, `I8: two clients process ${queue}`)
    this.#workers.set(queue, worker)
    this.#lastWorkers.set(queue, worker)
    return () => {
      if (this.#workers.get(queue) === worker) this.#workers.delete(queue)
    }
  }

  /**
   * I4: a committed offset must not exceed the end of its queue, and must not decrease.
   * @param mayFall whether clients may reduce it, which RocketMQ's protocol allows for queues that
   *   are not locked
   */
  committed(
    queue: string,
    offset: number,
    { maxOffset, mayFall }: { maxOffset: number; mayFall: boolean },
  ): void {
    const before = this.#committed.get(queue) ?? 0
    assert(
      mayFall || offset >= before,
      `I4: the committed offset of ${queue} went back from ${before} to ${offset}`,
    )
    assert(
      offset <= maxOffset,
      `I4: the committed offset of ${queue} is ${offset}, but the queue ends at ${maxOffset}`,
    )
    this.#committed.set(queue, offset)
  }

  /** Called after a power loss, which may lose the last commits. */
  powerLost(): void {
    this.#committed.clear()
  }

  /**
   * Called when a slave becomes the master. It has all messages, but may lack the last offsets and
   * checks of transactions.
   */
  masterChanged(): void {
    this.powerLost()
    for (const sent of this.#sent.values()) sent.checks = 0
  }

  /** Whether the broker has, or may have, a transaction that never gets a result. */
  isToBeParked({ kind, outcome, decision, checks }: Sent): boolean {
    return kind === 'transaction' && !decision && (outcome === 'ok' || checks > 0)
  }

  /** Whether the message must be delivered. */
  isExpected(sent: Sent): boolean {
    return sent.kind === 'transaction'
      ? sent.decision === 'commit' && sent.outcome === 'ok'
      : sent.outcome === 'ok'
  }
}
