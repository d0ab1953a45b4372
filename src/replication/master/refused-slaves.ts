import { setNewest } from '../../base/newest.ts'
import type { Refusal } from '../stream/handshake.ts'

/** A refused slave retries every 5 s. Its entry is dropped after this long without a retry. */
const REFUSAL_EXPIRY_MS = 20_000

/** Limits the list, because any unauthenticated connection can add a refusal. */
const REFUSALS_MAX = 100

export interface RefusedSlave extends Refusal {
  /** The slave's `host:port` for clients. If unknown, only the host, as the source port changes with each attempt. */
  readonly address: string
}

/** Slaves that were refused lately, and were not accepted since. */
export class RefusedSlaves {
  /** The latest refusal of each slave, oldest first. */
  readonly #latestRefusals = new Map<string, { readonly slave: RefusedSlave; readonly atMs: number }>()

  /**
   * Records a refusal. Returns false if the slave was already refused for this reason.
   * @param key identifies the slave across its attempts
   */
  add(key: string, slave: RefusedSlave, nowMs: number): boolean {
    this.#dropExpired(nowMs)
    const before = this.#latestRefusals.get(key)
    setNewest(this.#latestRefusals, key, { slave, atMs: nowMs }, REFUSALS_MAX)
    return before?.slave.reason !== slave.reason
  }

  /** Called when the slave is accepted. */
  delete(key: string): void {
    this.#latestRefusals.delete(key)
  }

  list(nowMs: number): readonly RefusedSlave[] {
    this.#dropExpired(nowMs)
    return [...this.#latestRefusals.values()].map(({ slave }) => slave)
  }

  #dropExpired(nowMs: number): void {
    for (const [key, { atMs }] of this.#latestRefusals) {
      if (nowMs - atMs < REFUSAL_EXPIRY_MS) return
      this.#latestRefusals.delete(key)
    }
  }
}
