import { setNewest } from '../../base/newest.ts'
import { copiedString } from '../../base/own-memory.ts'

/** Maximum number of refused names per connection. A process with several brokers uses one connection for all. */
const NAMES_MAX = 64

/** Name and id that a broker has requested. */
export interface RequestedName {
  readonly peerId: number
  readonly brokerName: string
  readonly brokerId: number
}

/**
 * Brokers that were refused because another broker had their name. Such a broker has a different
 * store, so it must not get the name while the other one restarts: clients would receive everything
 * again, and the other broker could not register. The entry is removed when the connection closes,
 * for example when the refused broker restarts.
 */
export class RefusedBrokers {
  /** Address of the broker that had the name, by connection and requested name. */
  readonly #holders = new Map<number, Map<string, string>>()

  /**
   * Records that a broker was refused a name.
   * @returns whether this refusal is new
   */
  add(requested: RequestedName, holder: string): boolean {
    const names = this.#holders.get(requested.peerId) ?? new Map<string, string>()
    const key = keyOf(requested)
    if (names.get(key) === holder) return false
    setNewest(names, copiedString(key), holder, NAMES_MAX)
    this.#holders.set(requested.peerId, names)
    return true
  }

  /**
   * Returns the address of the broker that had the name when this connection was refused; undefined
   * if it was not refused.
   */
  holderFor(requested: RequestedName): string | undefined {
    return this.#holders.get(requested.peerId)?.get(keyOf(requested))
  }

  connectionClosed(peerId: number): void {
    this.#holders.delete(peerId)
  }
}

function keyOf({ brokerId, brokerName }: RequestedName): string {
  return `${brokerId} ${brokerName}`
}
