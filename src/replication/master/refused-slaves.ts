import { setNewest } from '../../base/newest.ts'
import type { Refusal } from '../stream/handshake.ts'

/** A refused slave retries every 5 s. Its entry is dropped after this long without a retry. */
const FORGET_MS = 20_000

/** Limits the list, because any unauthenticated connection can add a refusal. */
const REFUSALS_MAX = 100

export interface RefusedSlave extends Refusal {
  /** The slave's `host:port` for clients. If unknown, only the host, as the source port changes with each attempt. */
  readonly address: string
}

/** Slaves that were refused lately, and were not accepted since. */
export class RefusedSlaves {
  /** The latest refusal of each slave, oldest first. */
  readonly #all = new Map<string, { readonly slave: RefusedSlave; readonly atMs: number }>()

  /**
   * @param key the same for each attempt of a slave
   * @returns false if the slave was already refused for this reason
   */
  add(key: string, slave: RefusedSlave, nowMs: number): boolean {
    this.#dropExpired(nowMs)
    const before = this.#all.get(key)
    setNewest(this.#all, key, { slave, atMs: nowMs }, REFUSALS_MAX)
    return before?.slave.reason !== slave.reason
  }

  /** Called when the slave is accepted. */
  delete(key: string): void {
    this.#all.delete(key)
  }

  list(nowMs: number): readonly RefusedSlave[] {
    this.#dropExpired(nowMs)
    return [...this.#all.values()].map(({ slave }) => slave)
  }

  #dropExpired(nowMs: number): void {
    for (const [key, { atMs }] of this.#all) {
      if (nowMs - atMs < FORGET_MS) return
      this.#all.delete(key)
    }
  }
}
