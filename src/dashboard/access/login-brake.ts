import { createHmac } from 'node:crypto'
import type { Clock, Random } from '../../base/host.ts'
import { setNewest } from '../../base/newest.ts'

/** After `free` failures, one more attempt is allowed in each interval. */
interface Limit {
  readonly free: number
  readonly intervalMs: number
}

/** One address is slower than a user's limit, so it cannot lock that user out. */
const OF_ADDRESS: Limit = { free: 5, intervalMs: 10_000 }
const OF_USER: Limit = { free: 10, intervalMs: 3000 }

/** Addresses and users share these by their hash, so that no flood of names can push one out. */
const SLOTS = 4096

const FAMILIAR_MAX = 1024

/** The failures of an address or user, as the time at which the last one expires. */
interface Debt {
  untilMs: number
  /** The ends of the attempts in progress, which are part of `untilMs`. */
  readonly running: Set<Promise<void>>
}

/** An attempt that is allowed. It counts as failed until its end, so parallel ones gain nothing. */
export interface Attempt {
  end(outcome: 'right' | 'wrong' | 'unchecked'): void
}

/**
 * Slows failed logins per address and per user. A user at an address from which it has logged in before has a
 * limit of its own, which the failures of others do not use up.
 */
export class LoginBrake {
  readonly #clock: Pick<Clock, 'monoMs'>
  readonly #key: Buffer
  readonly #addresses = new Map<number, Debt>()
  readonly #users = new Map<number, Debt>()
  readonly #familiar = new Map<string, Debt>()

  constructor(clock: Pick<Clock, 'monoMs'>, random: Random) {
    this.#clock = clock
    this.#key = random.bytes(16)
  }

  /**
   * Waits for attempts in progress, if their outcome decides about this one.
   * @returns the milliseconds to wait, if the attempt must not be made now
   */
  async begin(user: string, address: string): Promise<Attempt | number> {
    for (;;) {
      const begun = this.#tryToBegin(user, address)
      if (!Array.isArray(begun)) return begun
      await Promise.race(begun)
    }
  }

  #tryToBegin(user: string, address: string): Attempt | number | Promise<void>[] {
    const nowMs = this.#clock.monoMs()
    const network = networkOf(address)
    const pair = `${network} ${user}`
    const own = this.#familiar.get(pair)
    const debts: (readonly [Debt, Limit])[] = own
      ? [[own, OF_ADDRESS]]
      : [
          [this.#debtIn(this.#addresses, network), OF_ADDRESS],
          [this.#debtIn(this.#users, user), OF_USER],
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
        if (outcome === 'right') this.#remember(pair)
        resolve()
      },
    }
  }

  #debtIn(debts: Map<number, Debt>, name: string): Debt {
    const slot = createHmac('sha256', this.#key).update(name).digest().readUInt32BE() % SLOTS
    const debt = debts.get(slot) ?? noDebt()
    debts.set(slot, debt)
    return debt
  }

  #remember(pair: string): void {
    setNewest(this.#familiar, pair, this.#familiar.get(pair) ?? noDebt(), FAMILIAR_MAX)
  }
}

function noDebt(): Debt {
  return { untilMs: Number.NEGATIVE_INFINITY, running: new Set() }
}

/** One machine can have all IPv6 addresses with the same first 64 bits. */
function networkOf(address: string): string {
  if (!address.includes(':')) return address
  const [head = [], tail = []] = address.split('::').map((part) => part.split(':').filter(Boolean))
  const zeros = new Array<string>(Math.max(0, 8 - head.length - tail.length)).fill('0')
  return [...head, ...zeros, ...tail]
    .slice(0, 4)
    .map((group) => Number.parseInt(group, 16))
    .join(':')
}
