import { type Buffers, NEW_BUFFERS } from '../base/buffers.ts'
import { outOfMemoryText } from '../base/heap-budget.ts'
import type { Clock } from '../base/host.ts'
import { BufferPool } from './buffer-pool.ts'
import { MemoryBudget, type MemoryLimits } from './memory-budget.ts'
import { TurnTimeBudget } from './turn-time-budget.ts'

/** The estimated heap memory of an idle connection, including the objects of Node.js. */
export const CONNECTION_BYTES = { plain: 4096, tls: 24_576 } as const

/** This many connections per port skip the memory check, so that operators can always connect. */
const ALWAYS_ADMITTED_CONNECTIONS = 64

/** Limits for the connections of a process. */
export interface ConnectionCaps {
  readonly totalMax: number
  /** Maximum number of connections from one address. */
  readonly perAddressMax: number
  /** Maximum number of new connections per second. After a pause, twice as many are accepted at once. */
  readonly perSecondMax: number
  readonly memory?: MemoryLimits
}

/** The default connection limits, which an ordinary machine can handle. Loopback clients are not exempt. */
export const CONNECTION_CAPS: ConnectionCaps = {
  totalMax: 65_536,
  perAddressMax: 65_536,
  perSecondMax: 10_000,
}

/**
 * Counts and limits the connections of all listeners of a process, so that a connection flood leaves memory and file
 * descriptors for other clients. It also holds their shared memory and time budgets.
 */
export class ConnectionBudget {
  readonly memory: MemoryBudget
  readonly time: TurnTimeBudget
  /** The source of input buffers. */
  readonly buffers: Buffers
  /** The pool of output buffers. */
  readonly pool: BufferPool
  /** The open connections of the process: one map, by connection id, for each server that has any. */
  readonly served = new Set<ReadonlyMap<number, { readonly address: string; destroy(): void }>>()
  readonly #caps: ConnectionCaps
  readonly #clock: Clock
  readonly #byAddress = new Map<string, number>()
  #count = 0
  #lastId = 0
  #tokens: number
  #tokensRefilledMs: number

  constructor(clock: Clock, caps: ConnectionCaps = CONNECTION_CAPS, buffers: Buffers = NEW_BUFFERS) {
    this.memory = new MemoryBudget(clock, caps.memory)
    this.time = new TurnTimeBudget(clock)
    this.buffers = buffers
    this.pool = new BufferPool(buffers)
    this.#caps = caps
    this.#clock = clock
    this.#tokens = 2 * caps.perSecondMax
    this.#tokensRefilledMs = clock.monoMs()
  }

  get count(): number {
    return this.#count
  }

  /**
   * Counts a new connection. An accepted one must be released later.
   * @param servedCount the number of open connections of its gateway
   * @returns the reason to reject it, or undefined
   */
  admit(address: string, servedCount = 0): string | undefined {
    const { totalMax, perAddressMax, perSecondMax } = this.#caps
    if (this.#count >= totalMax) return `limit of ${totalMax} connections reached`
    const ofAddress = this.#byAddress.get(address) ?? 0
    if (ofAddress >= perAddressMax) return `limit of ${perAddressMax} connections from ${address} reached`
    const ownBytes = Math.min(ofAddress, servedCount) * CONNECTION_BYTES.plain
    if (servedCount >= ALWAYS_ADMITTED_CONNECTIONS && !this.memory.heap.hasRoom('connections', ownBytes))
      return outOfMemoryText('connections')
    this.#refillTokens()
    if (this.#tokens < 1) return `limit of ${perSecondMax} new connections per second reached`
    this.#tokens--
    this.#count++
    this.#byAddress.set(address, ofAddress + 1)
    return undefined
  }

  /** Returns an id for a connection. It is unique in the process, for all protocols. */
  nextId(): number {
    return ++this.#lastId
  }

  /** Closes the connections from `host:port`, whatever their protocol is. @returns their number */
  closeFrom(address: string): number {
    const found = [...this.served].flatMap((each) =>
      [...each.values()].filter((peer) => peer.address === address),
    )
    for (const peer of found) peer.destroy()
    return found.length
  }

  /** Called when an accepted connection is closed. */
  release(address: string): void {
    this.#count--
    const left = (this.#byAddress.get(address) ?? 0) - 1
    if (left > 0) this.#byAddress.set(address, left)
    else this.#byAddress.delete(address)
  }

  #refillTokens(): void {
    const nowMs = this.#clock.monoMs()
    const { perSecondMax } = this.#caps
    this.#tokens = Math.min(
      2 * perSecondMax,
      this.#tokens + ((nowMs - this.#tokensRefilledMs) / 1000) * perSecondMax,
    )
    this.#tokensRefilledMs = nowMs
  }
}
