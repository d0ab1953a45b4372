import { type Buffers, NEW_BUFFERS } from '../base/buffers.ts'
import { lackOfMemory } from '../base/heap-budget.ts'
import type { Clock } from '../base/host.ts'
import { BufferPool } from './buffer-pool.ts'
import { MemoryBudget, type MemoryLimits } from './memory-budget.ts'
import { TurnShare } from './turn-share.ts'

/** The objects of an idle connection, with those of Node.js. */
export const CONNECTION_BYTES = { plain: 4096, tls: 24_576 } as const

/** So many connections of a port need no room in the memory budget, so that operators can always connect. */
const FEW_CONNECTIONS = 64

/** Limits for the connections of a process. */
export interface ConnectionCaps {
  readonly totalMax: number
  /** Maximum number of connections from one address. */
  readonly perAddressMax: number
  /**
   * Maximum number of new connections per second. After a pause, twice as many are accepted at
   * once.
   */
  readonly perSecondMax: number
  readonly memory?: MemoryLimits
}

/**
 * Limits that an ordinary machine can handle. They apply to loopback as well, which tests and
 * proxies use.
 */
export const CONNECTION_CAPS: ConnectionCaps = {
  totalMax: 65_536,
  perAddressMax: 65_536,
  perSecondMax: 10_000,
}

/**
 * Counts the connections of all listeners of a process and enforces the limits, so that a flood of
 * connections leaves room and file descriptors for other clients. It also has the memory and the
 * time that they share.
 */
export class ConnectionBudget {
  readonly memory: MemoryBudget
  readonly time: TurnShare
  /** For input. */
  readonly buffers: Buffers
  /** For output. */
  readonly pool: BufferPool
  /** The open connections of each server that has some. */
  readonly served = new Set<ReadonlyMap<number, { readonly address: string; destroy(): void }>>()
  readonly #caps: ConnectionCaps
  readonly #clock: Clock
  readonly #byAddress = new Map<string, number>()
  #count = 0
  #lastId = 0
  #tokens: number
  #filledMs: number

  constructor(clock: Clock, caps: ConnectionCaps = CONNECTION_CAPS, buffers: Buffers = NEW_BUFFERS) {
    this.memory = new MemoryBudget(clock, caps.memory)
    this.time = new TurnShare(clock)
    this.buffers = buffers
    this.pool = new BufferPool(buffers)
    this.#caps = caps
    this.#clock = clock
    this.#tokens = 2 * caps.perSecondMax
    this.#filledMs = clock.monoMs()
  }

  get count(): number {
    return this.#count
  }

  /**
   * Counts a new connection.
   * @param servedCount the open connections of its gateway
   * @returns the reason to reject it, or undefined. An accepted one must be released later.
   */
  admit(address: string, servedCount = 0): string | undefined {
    const { totalMax, perAddressMax, perSecondMax } = this.#caps
    if (this.#count >= totalMax) return `limit of ${totalMax} connections reached`
    const ofAddress = this.#byAddress.get(address) ?? 0
    if (ofAddress >= perAddressMax) return `limit of ${perAddressMax} connections from ${address} reached`
    const ownBytes = Math.min(ofAddress, servedCount) * CONNECTION_BYTES.plain
    if (servedCount >= FEW_CONNECTIONS && !this.memory.heap.hasRoom('connections', ownBytes))
      return lackOfMemory('connections')
    this.#fill()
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

  #fill(): void {
    const nowMs = this.#clock.monoMs()
    const { perSecondMax } = this.#caps
    this.#tokens = Math.min(2 * perSecondMax, this.#tokens + ((nowMs - this.#filledMs) / 1000) * perSecondMax)
    this.#filledMs = nowMs
  }
}
