import { createHmac } from 'node:crypto'
import type { Clock, Random } from '../../base/host.ts'
import { setNewest } from '../../base/newest.ts'

/** A rate limit for failed logins: after `free` failures, one more attempt is allowed per interval. */
interface FailureRateLimit {
  readonly free: number
  readonly intervalMs: number
}

/** The limit per address is stricter than that per user, so that one address cannot lock a user out. */
const ADDRESS_LIMIT: FailureRateLimit = { free: 5, intervalMs: 10_000 }
const USER_LIMIT: FailureRateLimit = { free: 10, intervalMs: 3000 }

/** The number of hash buckets that addresses and users share, so that a flood of names cannot evict a record. */
const HASH_BUCKETS = 4096

const KNOWN_LOGINS_MAX = 1024

/** The recent login failures of an address or user, stored as the time at which the last one expires. */
interface FailureRecord {
  untilMs: number
  /** One promise per login attempt in progress. The record's expiry time already counts these attempts as failures. */
  readonly running: Set<Promise<void>>
}

/** A permitted login attempt. It counts as failed until it ends, so parallel guessing gains nothing. */
export interface LoginAttempt {
  end(outcome: 'right' | 'wrong' | 'unchecked'): void
}

/**
 * Throttles failed logins per address and per user. A user at an address with an earlier successful login has a
 * separate limit, which others' failures do not use up.
 */
export class LoginThrottle {
  readonly #clock: Pick<Clock, 'monoMs'>
  readonly #hashKey: Buffer
  readonly #addresses = new Map<number, FailureRecord>()
  readonly #users = new Map<number, FailureRecord>()
  readonly #knownLogins = new Map<string, FailureRecord>()

  constructor(clock: Pick<Clock, 'monoMs'>, random: Random) {
    this.#clock = clock
    this.#hashKey = random.bytes(16)
  }

  /**
   * Begins a login attempt, after waiting for running attempts whose outcome decides whether it is allowed.
   * @returns the attempt, or the milliseconds to wait if it is throttled
   */
  async begin(user: string, address: string): Promise<LoginAttempt | number> {
    for (;;) {
      const begun = this.#tryToBegin(user, address)
      if (!Array.isArray(begun)) return begun
      await Promise.race(begun)
    }
  }

  #tryToBegin(user: string, address: string): LoginAttempt | number | Promise<void>[] {
    const nowMs = this.#clock.monoMs()
    const network = networkOf(address)
    const pair = `${network} ${user}`
    const own = this.#knownLogins.get(pair)
    const debts: (readonly [FailureRecord, FailureRateLimit])[] = own
      ? [[own, ADDRESS_LIMIT]]
      : [
          [this.#failureRecordIn(this.#addresses, network), ADDRESS_LIMIT],
          [this.#failureRecordIn(this.#users, user), USER_LIMIT],
        ]
    const waits = debts.map(([{ running, untilMs }, { free, intervalMs }]) => {
      const ms = untilMs - nowMs - (free - 1) * intervalMs
      return { ms, certainMs: ms - running.size * intervalMs, running }
    })
    if (waits.some(({ certainMs }) => certainMs > 0))
      return waits.reduce((most, { ms }) => Math.max(most, ms), 0)
    const deciding = waits.flatMap(({ ms, running }) => (ms > 0 ? [...running] : []))
    if (deciding.length > 0) return deciding
    let resolve = (): void => undefined
    const ended = new Promise<void>((onEnd) => {
      resolve = onEnd
    })
    for (const [debt, { intervalMs }] of debts) {
      debt.untilMs = Math.max(debt.untilMs, nowMs) + intervalMs
      debt.running.add(ended)
    }
    return {
      end: (outcome) => {
        for (const [debt, { intervalMs }] of debts) {
          debt.running.delete(ended)
          if (outcome !== 'wrong') debt.untilMs -= intervalMs
        }
        if (outcome === 'right') this.#rememberLogin(pair)
        resolve()
      },
    }
  }

  #failureRecordIn(debts: Map<number, FailureRecord>, name: string): FailureRecord {
    const slot = createHmac('sha256', this.#hashKey).update(name).digest().readUInt32BE() % HASH_BUCKETS
    const debt = debts.get(slot) ?? emptyFailureRecord()
    debts.set(slot, debt)
    return debt
  }

  #rememberLogin(pair: string): void {
    setNewest(this.#knownLogins, pair, this.#knownLogins.get(pair) ?? emptyFailureRecord(), KNOWN_LOGINS_MAX)
  }
}

function emptyFailureRecord(): FailureRecord {
  return { untilMs: Number.NEGATIVE_INFINITY, running: new Set() }
}

/** Reduces an IPv6 address to its /64 prefix, because one machine can own all addresses in it. */
function networkOf(address: string): string {
  if (!address.includes(':')) return address
  const [head = [], tail = []] = address.split('::').map((part) => part.split(':').filter(Boolean))
  const zeros = new Array<string>(Math.max(0, 8 - head.length - tail.length)).fill('0')
  return [...head, ...zeros, ...tail]
    .slice(0, 4)
    .map((group) => Number.parseInt(group, 16))
    .join(':')
}
