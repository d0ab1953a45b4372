import { messageOf } from '../../base/errors.ts'
import { isIP } from '../../base/host/ip-version.ts'
import { realLookup } from '../../base/host/real/real-lookup.ts'
import type { Clock, Logger } from '../../base/host.ts'

/** Shortest time between two look-ups, as strangers can cause them. */
const LOOKUP_INTERVAL_MS = 1000

/** Returns the addresses of a host name. */
type Lookup = (name: string) => Promise<readonly string[]>

/**
 * Hosts by name or address. Connections have only addresses, and those of a name can change, for
 * example when a container is replaced. So names are looked up again for each unknown address.
 */
export class PeerHosts {
  readonly #names: ReadonlySet<string>
  readonly #addresses = new Map<string, readonly string[]>()
  readonly #parts: { readonly clock: Clock; readonly log: Logger }
  readonly #lookup: Lookup
  #lookedUpMs = Number.NEGATIVE_INFINITY
  /** Names without an address in the last look-up. */
  readonly #unknown = new Set<string>()

  constructor(
    names: readonly string[],
    parts: { readonly clock: Clock; readonly log: Logger },
    lookUp: Lookup = realLookup,
  ) {
    this.#names = new Set(names.map((name) => name.trim().toLowerCase()).filter((name) => name !== ''))
    this.#parts = parts
    this.#lookup = lookUp
    this.#refresh()
  }

  /** Whether a host belongs to them. After a change of its address, this is known a bit later. */
  has(host: string): boolean {
    const isKnown =
      this.#names.has(host.toLowerCase()) || [...this.#addresses.values()].some((all) => all.includes(host))
    if (!isKnown) this.#refresh()
    return isKnown
  }

  #refresh(): void {
    const nowMs = this.#parts.clock.monoMs()
    if (nowMs - this.#lookedUpMs < LOOKUP_INTERVAL_MS) return
    this.#lookedUpMs = nowMs
    for (const name of this.#names) if (isIP(name) === 0) void this.#find(name)
  }

  async #find(name: string): Promise<void> {
    try {
      this.#addresses.set(name, await this.#lookup(name))
      this.#unknown.delete(name)
    } catch (error) {
      // strangers can cause many look-ups, so this is logged once
      const isNew = !this.#unknown.has(name)
      this.#unknown.add(name)
      const text = 'could not find the address of a host that haRocketmqPeers or haMasterAddress names'
      if (isNew) this.#parts.log.warn({ name, error: messageOf(error) }, text)
    }
  }
}
