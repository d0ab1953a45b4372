import { setNewest } from '../../base/newest.ts'
import type { Refusal } from '../stream/handshake.ts'

/** A slave that is refused tries again every 5 s. One that has stopped is forgotten after this. */
const FORGET_MS = 20_000

/** Strangers can be refused too, so the number is limited. */
const REFUSALS_MAX = 100

/** A slave that was refused. */
export interface RefusedSlave extends Refusal {
  /**
   * `host:port` for clients; only the host if it is not known, as the port of a connection changes with each
   * attempt.
   */
  readonly address: string
}

/** Slaves that were refused lately, and were not accepted since. */
export class Refusals {
  /** Oldest first. */
  readonly #all = new Map<string, { readonly slave: RefusedSlave; readonly atMs: number }>()

  /**
   * @param key the same for each attempt of a slave
   * @returns whether this is news, and not another attempt of the same slave
   */
  add(key: string, slave: RefusedSlave, nowMs: number): boolean {
    this.#forget(nowMs)
    const before = this.#all.get(key)
    setNewest(this.#all, key, { slave, atMs: nowMs }, REFUSALS_MAX)
    return before?.slave.reason !== slave.reason
  }

  /** Called when the slave is accepted. */
  delete(key: string): void {
    this.#all.delete(key)
  }

  list(nowMs: number): readonly RefusedSlave[] {
    this.#forget(nowMs)
    return [...this.#all.values()].map(({ slave }) => slave)
  }

  #forget(nowMs: number): void {
    for (const [key, { atMs }] of this.#all) {
      if (nowMs - atMs < FORGET_MS) return
      this.#all.delete(key)
    }
  }
}
