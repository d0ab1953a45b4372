import type { HalfMessage } from './half-message.ts'
import { RecentOutcomes, type TransactionEndState } from './recent-outcomes.ts'

/** How to handle a request to end a transaction. */
export type EndDecision =
  /** The transaction is open: end it, then call `ended` or `failed`. */
  | 'end'
  /** The same request is already being carried out. */
  | 'wait'
  /** The transaction has already ended with this outcome. */
  | 'repeat'
  /**
   * The transaction has ended, or is ending, with another outcome; or it ended so long ago that the result is
   * unknown.
   */
  | 'refuse'

/**
 * How a round of checks handles an open transaction. `ask`: send a check. `park`: give up on it. `keep`: store its
 * message again before the log deletes it.
 */
export type CheckDecision = 'ask' | 'park' | 'keep' | 'leave'

/** Time after a broker start by which producers are expected to have reconnected. */
const PRODUCER_RECONNECT_MS = 600_000

/** Rules for checks, from RocketMQ's settings and the state of the broker. */
export interface CheckRules {
  /** Milliseconds after a message was stored in which its producer gets no check. */
  readonly timeoutMs: number
  /** Number of checks after which the message is parked. */
  readonly checksMax: number
  /** Retention time of the log, after which a half message may be deleted. */
  readonly reservedMs: number
  /** Uptime of the broker. */
  readonly runningMs: number
  /** Whether a producer of the group is connected that may end the transaction. */
  readonly hasProducer: (half: HalfMessage) => boolean
}

/** Number of ended transactions in memory, so that a repeated request gets the same response. */
const RECENT_OUTCOMES_MAX = 65_536

interface Transaction {
  /** The newest copy of the transaction's half message. */
  half: HalfMessage
  /** The outcome that is being written, if any; `isCopied`: whether a copy for a check is being written. */
  ending: TransactionEndState | undefined
  isCopied: boolean
}

/**
 * State machine of transactions: PREPARED, then once COMMITTED, ROLLED_BACK or PARKED. Holds all open transactions and
 * the most recently ended ones. Does no I/O: the caller reports what is in the log, in log order.
 */
export class TransactionTable {
  /** The open transactions by origin, in half queue order. A newer copy moves its transaction to the end. */
  readonly #prepared = new Map<number, Transaction>()
  readonly #recentOutcomes = new RecentOutcomes(RECENT_OUTCOMES_MAX)
  /** Maps a transaction's former id (origin) to its current one. The id changes when RocketMQ copies a half message. */
  readonly #newOrigins = new Map<number, number>()

  /** Number of open transactions. */
  get count(): number {
    return this.#prepared.size
  }

  /** The oldest half message whose transaction is open. */
  get oldest(): HalfMessage | undefined {
    for (const { half } of this.#prepared.values()) return half
    return undefined
  }

  /** Returns the newest copies of all open transactions, in the order of the queue. */
  halves(): HalfMessage[] {
    return [...this.eachHalf()]
  }

  /** Like `halves`, but yields them one by one, and sees changes made during the iteration. */
  *eachHalf(): Generator<HalfMessage> {
    for (const { half } of this.#prepared.values()) yield half
  }

  /** Returns how a transaction ended; undefined if it is open or ended long ago. */
  outcomeOf(origin: number): TransactionEndState | undefined {
    return this.#recentOutcomes.get(origin)
  }

  /** Returns the newest copy of an open transaction. */
  find(origin: number): HalfMessage | undefined {
    return this.#prepared.get(origin)?.half
  }

  /**
   * Called for each message in the half queue: a new transaction, or a copy for a check.
   * @returns the half message that is now obsolete: the one that this one replaces, or this one if its transaction has
   * ended
   */
  prepared(half: HalfMessage): HalfMessage | undefined {
    const known = this.#prepared.get(half.origin)
    if (!known && this.#recentOutcomes.get(half.origin)) return half
    if (known && known.half.queueOffset >= half.queueOffset) return undefined
    if (known) this.#prepared.delete(half.origin)
    this.#prepared.set(half.origin, { half, ending: known?.ending, isCopied: false })
    return known?.half
  }

  /**
   * Removes a transaction whose origin changes, because a newer copy has no reference to the
   * original.
   * @returns its newest copy until now
   */
  changeOrigin(origin: number, to: number): HalfMessage | undefined {
    const half = this.#prepared.get(origin)?.half
    this.#prepared.delete(origin)
    this.#newOrigins.set(origin, to)
    return half
  }

  /** Returns the newest copy of an open transaction that had this origin before; else undefined. */
  findByFormerOrigin(former: number): HalfMessage | undefined {
    let origin = this.#newOrigins.get(former)
    while (origin !== undefined && this.#newOrigins.has(origin)) origin = this.#newOrigins.get(origin)
    return origin === undefined ? undefined : this.find(origin)
  }

  /** Handles a request to end a transaction. */
  end(origin: number, ending: TransactionEndState): EndDecision {
    const transaction = this.#prepared.get(origin)
    if (!transaction) return this.#recentOutcomes.get(origin) === ending ? 'repeat' : 'refuse'
    if (transaction.ending !== undefined) return transaction.ending === ending ? 'wait' : 'refuse'
    transaction.ending = ending
    return 'end'
  }

  /**
   * Called when a transaction's outcome is in the log.
   * @returns its newest half message, unless it had already ended
   */
  ended(origin: number, ending: TransactionEndState): HalfMessage | undefined {
    const half = this.#prepared.get(origin)?.half
    this.#prepared.delete(origin)
    if (half || !this.#recentOutcomes.get(origin)) this.#recentOutcomes.add(origin, ending)
    return half
  }

  /** Called when the log has refused a transaction's outcome. The transaction stays open. */
  failed(origin: number): void {
    const transaction = this.#prepared.get(origin)
    if (transaction) transaction.ending = undefined
  }

  /**
   * Decides what a round of checks does with a transaction. After `ask`, call `copying`; after `park`, call `end`. Each
   * check stores a new copy of the half message, which also keeps it from expiring.
   */
  check(origin: number, nowMs: number, rules: CheckRules): CheckDecision {
    const transaction = this.#prepared.get(origin)
    if (!transaction || transaction.ending !== undefined || transaction.isCopied) return 'leave'
    const { checks, immunityMs = rules.timeoutMs, isTimeOver, storedMs } = transaction.half
    if (checks >= rules.checksMax) return 'park'
    const ageMs = nowMs - storedMs
    const expiredMs = ageMs - rules.reservedMs
    // Without a connected producer no check can be sent, and only sent checks count.
    if ((isTimeOver || ageMs > immunityMs || expiredMs > 0) && rules.hasProducer(transaction.half))
      return 'ask'
    if (expiredMs <= 0) return 'leave'
    // If the message expired while the broker was down, give producers time to reconnect.
    return expiredMs > rules.runningMs - PRODUCER_RECONNECT_MS ? 'keep' : 'park'
  }

  /** Called when the wall clock has jumped. Preserves the time that producers have left. */
  clockSet(byMs: number): void {
    for (const transaction of this.#prepared.values()) {
      const { half } = transaction
      transaction.half = { ...half, storedMs: half.storedMs + byMs }
    }
  }

  /** Whether the next copy of a transaction was made for a check. */
  isForCheck(origin: number): boolean {
    const transaction = this.#prepared.get(origin)
    return transaction?.isCopied === true && transaction.ending === undefined
  }

  /** Decrements a transaction's check count, because the check that was counted could not be sent. */
  uncountCheck(origin: number): void {
    const transaction = this.#prepared.get(origin)
    if (transaction) transaction.half = { ...transaction.half, checks: transaction.half.checks - 1 }
  }

  /** Called when a copy for a check is being written to the log. */
  copying(origin: number): void {
    const transaction = this.#prepared.get(origin)
    if (transaction) transaction.isCopied = true
  }

  /** Called when the log has refused the copy. */
  copyFailed(origin: number): void {
    const transaction = this.#prepared.get(origin)
    if (transaction) transaction.isCopied = false
  }
}
