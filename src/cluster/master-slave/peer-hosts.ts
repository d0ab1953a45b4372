import { messageOf } from '../../base/errors.ts'
import { isIP } from '../../base/host/ip-version.ts'
import { realLookup } from '../../base/host/real/real-lookup.ts'
import type { Clock, Logger } from '../../base/host.ts'

/** Minimum time between two DNS lookups, because unknown clients can trigger them. */
const LOOKUP_INTERVAL_MS = 1000

/** Returns the addresses of a host name. */
type Lookup = (name: string) => Promise<readonly string[]>

/**
 * The hosts that may replicate, by name or address. A name's addresses can change, as when a container is replaced, so
 * names are resolved again for each unknown address.
 */
export class PeerHosts {
  readonly #names: ReadonlySet<string>
  readonly #addresses = new Map<string, readonly string[]>()
  readonly #parts: { readonly clock: Clock; readonly log: Logger }
  readonly #lookup: Lookup
  #lookedUpMs = Number.NEGATIVE_INFINITY
  /** Peer host names that the last DNS lookup could not resolve. */
  readonly #unresolvedNames = new Set<string>()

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

  /** Whether a host is one of the peers. A changed address is recognized only after the next lookup. */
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
    for (const name of this.#names) if (isIP(name) === 0) void this.#resolveName(name)
  }

  async #resolveName(name: string): Promise<void> {
    try {
      this.#addresses.set(name, await this.#lookup(name))
      this.#unresolvedNames.delete(name)
    } catch (error) {
      // Log this only once, because unknown clients can trigger many lookups.
      const isNew = !this.#unresolvedNames.has(name)
      this.#unresolvedNames.add(name)
      const text = 'could not find the address of a host that haRocketmqPeers or haMasterAddress names'
      if (isNew) this.#parts.log.warn({ name, error: messageOf(error) }, text)
    }
  }
}
