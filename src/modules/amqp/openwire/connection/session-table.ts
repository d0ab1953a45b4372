import type { PeerConnection } from '../../../../transport/peer-connection.ts'

/** The estimated size of a producer or consumer, for the memory budget. */
const ENTRY_BYTES = 1024

/** Selects one producer or consumer; without `value`, a whole session; without `session`, the whole connection. */
export interface Scope {
  readonly session?: number
  readonly value?: number
}

/** A connection's producers or consumers, by the session number and value in their ids. */
export class SessionTable<T> {
  readonly #sessions = new Map<number, Map<number, T>>()
  readonly #peer: PeerConnection

  constructor(peer: PeerConnection) {
    this.#peer = peer
  }

  get(session: number, value: number): T | undefined {
    return this.#sessions.get(session)?.get(value)
  }

  /** Adds an entry. A known id is ignored, because a client with failover can repeat a command. */
  add({ session, value }: Required<Scope>, create: () => T): void {
    const entries = this.#sessions.get(session) ?? new Map<number, T>()
    if (entries.has(value)) return
    const charge = this.#peer.chargeOf('consumers')
    charge.check(ENTRY_BYTES)
    this.#sessions.set(session, entries.set(value, create()))
    charge.count(ENTRY_BYTES)
  }

  remove({ session, value }: Scope): T[] {
    if (session === undefined)
      return [...this.#sessions.keys()].flatMap((each) => this.remove({ session: each }))
    const entries = this.#sessions.get(session)
    if (!entries) return []
    if (value === undefined)
      return [...entries.keys()].flatMap((each) => this.remove({ session, value: each }))
    const entry = entries.get(value)
    if (!entry) return []
    entries.delete(value)
    if (entries.size === 0) this.#sessions.delete(session)
    this.#peer.chargeOf('consumers').count(-ENTRY_BYTES)
    return [entry]
  }
}
