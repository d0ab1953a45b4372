import { MqError } from '../../errors.ts'
import type { Clock, Connection, Endpoint, Listener, Net, NetSecurity, Random } from '../../host.ts'
import { connectAbortedError } from '../connect-aborted.ts'
import { randomBelow, randomFraction } from './random-range.ts'
import { type NetworkLink, RETRY_MS, SimulatedConnection } from './simulated-connection.ts'
import { handshake } from './simulated-tls.ts'

export interface SimulatedNetworkOptions {
  /** Minimum latency between two hosts, in ms. Default: 0.1. */
  readonly delayMsMin?: number
  /** Maximum latency, in ms, except for slow transfers. Default: 1. */
  readonly delayMsMax?: number
  /** Share of transfers that take up to 100 times as long, from 0 to 1. Default: 0.01. */
  readonly slowShare?: number
  /** Share of writes that are split at up to two places, from 0 to 1. Default: 0.3. */
  readonly cutShare?: number
  /** Size of the simulated kernel buffers per direction. Writes beyond it are queued. Default: 256 KiB. */
  readonly bufferBytesMax?: number
}

const DEFAULTS = {
  delayMsMin: 0.1,
  delayMsMax: 1,
  slowShare: 0.01,
  cutShare: 0.3,
  bufferBytesMax: 262_144,
} as const satisfies SimulatedNetworkOptions

/** Arrival times are multiples of this, so that several pieces can arrive in one turn. */
const TICK_MS = 0.1

const FREE_PORT_MIN = 40_000

/** Host names that refer to the machine itself. */
const LOCAL_HOSTS = new Set(['localhost', '127.0.0.1', '0.0.0.0', '::', '::1', ''])

/** A listening port in the simulated network. */
interface Acceptor {
  readonly accept: (connection: Connection) => void
  readonly security: NetSecurity
}

/** The client's side of a simulated connection attempt. */
interface ConnectAttempt {
  readonly timeoutMs: number
  readonly signal: AbortSignal | undefined
  readonly security: NetSecurity
}

/**
 * Machines and the network between them, controlled by a clock and a seed. As with TCP, streams
 * never lose or reorder bytes: an interrupted path only delays them until it recovers or an end
 * closes the connection.
 */
export class SimulatedNetwork {
  readonly #clock: Clock
  readonly #random: Random
  readonly #options: Required<SimulatedNetworkOptions>
  readonly #listeners = new Map<string, Acceptor>()
  readonly #connections = new Set<SimulatedConnection>()
  readonly #interruptedPaths = new Set<string>()
  readonly #refusingHosts = new Set<string>()
  readonly #link: NetworkLink
  #portNext = FREE_PORT_MIN

  constructor(clock: Clock, random: Random, options: SimulatedNetworkOptions = {}) {
    this.#clock = clock
    this.#random = random
    this.#options = { ...DEFAULTS, ...options }
    this.#link = {
      clock,
      bufferBytesMax: this.#options.bufferBytesMax,
      arrivalMs: () => this.#arrivalMs(),
      isCut: (from, to) => this.#isCut(from, to),
      pieces: (bytes) => this.#pieces(bytes),
      closed: (connection) => this.#connections.delete(connection),
    }
  }

  /** Returns the network for the machine with this address. */
  net(address: string, security: NetSecurity = {}): Net {
    return {
      listen: async (at, accept) => this.#listen(address, at, { accept, security }),
      connect: (to, timeoutMs, signal) => this.#connect(address, to, { timeoutMs, signal, security }),
      secured: (given) => this.net(address, given),
    }
  }

  /** Interrupts the path from one host to another. The opposite direction stays open. */
  cut(from: string, to: string): void {
    this.#interruptedPaths.add(pathName(from, to))
  }

  /** Interrupts both directions between two hosts. */
  partition(one: string, other: string): void {
    this.cut(one, other)
    this.cut(other, one)
  }

  /** Restores both directions between two hosts and delivers the delayed data. */
  heal(one: string, other: string): void {
    this.#interruptedPaths.delete(pathName(one, other))
    this.#interruptedPaths.delete(pathName(other, one))
    for (const connection of this.#connections) connection.pump()
  }

  healAll(): void {
    this.#interruptedPaths.clear()
    for (const connection of this.#connections) connection.pump()
  }

  /** Whether the host refuses new connections as if no process listened. */
  refuse(address: string, isRefusing: boolean): void {
    if (isRefusing) this.#refusingHosts.add(address)
    else this.#refusingHosts.delete(address)
  }

  /** Resets all connections between two hosts now, after a random number of bytes in each direction. */
  reset(one: string, other: string): void {
    for (const connection of [...this.#connections]) {
      const { local, remote } = connection
      const isBetween = local.host === one && remote.host === other
      if (isBetween || (local.host === other && remote.host === one))
        connection.reset(randomBelow(this.#random, 65_536))
    }
  }

  /** Kills the process on this host: its listeners and connections are closed, and none of its events are called. */
  kill(address: string): void {
    for (const key of [...this.#listeners.keys()]) {
      if (key.startsWith(`${address}|`)) this.#listeners.delete(key)
    }
    for (const connection of [...this.#connections]) {
      if (connection.local.host === address) connection.abandon()
    }
  }

  #listen(address: string, at: Endpoint, acceptor: Acceptor): Listener {
    if (hostFor(address, at.host) !== address) {
      throw new MqError('badSetting', `${at.host} is not an address of ${address}`)
    }
    const port = at.port === 0 ? this.#portNext++ : at.port
    const key = listenerName(address, port)
    if (this.#listeners.has(key)) throw new MqError('portTaken', `port ${port} on ${at.host} is in use`)
    this.#listeners.set(key, acceptor)
    return {
      endpoint: { host: at.host, port },
      close: async () => {
        if (this.#listeners.get(key) === acceptor) this.#listeners.delete(key)
      },
    }
  }

  #connect(
    address: string,
    to: Endpoint,
    { security, signal, timeoutMs }: ConnectAttempt,
  ): Promise<Connection> {
    const host = hostFor(address, to.host)
    const place = `${to.host}:${to.port}`
    return new Promise((resolve, reject) => {
      const attempt = { isOver: false }
      const settle = (act: () => void): void => {
        timeout.cancel()
        signal?.removeEventListener('abort', onAbort)
        attempt.isOver = true
        act()
      }
      const timeout = this.#clock.after(timeoutMs, () =>
        settle(() => reject(new MqError('timeout', `could not connect to ${place} within ${timeoutMs} ms`))),
      )
      const onAbort = (): void => settle(() => reject(connectAbortedError(place)))
      signal?.addEventListener('abort', onAbort)
      this.#sendPacket(address, host, attempt, () => {
        const acceptor = this.#acceptorAt(host, to.port)
        const outcome = acceptor ? handshake(security, acceptor.security) : { refusal: 'ECONNREFUSED' }
        if ('refusal' in outcome) {
          const refusal = new MqError('connectionLost', `could not connect to ${place}: ${outcome.refusal}`)
          this.#sendPacket(host, address, attempt, () => settle(() => reject(refusal)))
          return
        }
        const ends = SimulatedConnection.pair(
          this.#link,
          { host: address, port: this.#portNext++ },
          { host, port: to.port },
        )
        for (const end of ends) this.#connections.add(end)
        const [near, far] = ends
        near.isVerified = outcome.isServerVerified
        far.isVerified = outcome.isClientVerified
        this.#sendPacket(
          host,
          address,
          attempt,
          () => settle(() => resolve(near)),
          () => near.destroy(),
        )
        if (outcome.isServed) acceptor?.accept(far)
        else far.destroy()
      })
    })
  }

  #acceptorAt(host: string, port: number): Acceptor | undefined {
    return this.#refusingHosts.has(host) ? undefined : this.#listeners.get(listenerName(host, port))
  }

  /**
   * Calls `arrived` when a packet has arrived, with retries while the path is interrupted. Calls
   * `late` instead if the attempt is over by then.
   */
  #sendPacket(
    from: string,
    to: string,
    attempt: { readonly isOver: boolean },
    arrived: () => void,
    late = (): void => undefined,
  ): void {
    const waitMs = this.#arrivalMs() - this.#clock.monoMs()
    this.#clock.after(waitMs, () => {
      if (attempt.isOver) late()
      else if (!this.#isCut(from, to)) arrived()
      else this.#clock.after(RETRY_MS, () => this.#sendPacket(from, to, attempt, arrived, late))
    })
  }

  #arrivalMs(): number {
    const { delayMsMin, delayMsMax, slowShare } = this.#options
    const isSlow = randomFraction(this.#random) < slowShare
    const delayMs = delayMsMin + randomFraction(this.#random) * ((isSlow ? 100 : 1) * delayMsMax - delayMsMin)
    const ticks = Math.ceil((this.#clock.monoMs() + delayMs) / TICK_MS)
    return Math.round(ticks * TICK_MS * 1000) / 1000 // same rounding as in the virtual clock
  }

  #isCut(from: string, to: string): boolean {
    return this.#interruptedPaths.size > 0 && this.#interruptedPaths.has(pathName(from, to))
  }

  #pieces(bytes: Buffer): Buffer[] {
    if (bytes.length < 2 || randomFraction(this.#random) >= this.#options.cutShare) return [bytes]
    const [one, other] = [
      randomBelow(this.#random, bytes.length + 1),
      randomBelow(this.#random, bytes.length + 1),
    ]
    const [first, second] = [Math.min(one, other), Math.max(one, other)]
    return [bytes.subarray(0, first), bytes.subarray(first, second), bytes.subarray(second)].filter(
      (piece) => piece.length > 0,
    )
  }
}

function hostFor(address: string, name: string): string {
  return LOCAL_HOSTS.has(name) ? address : name
}

function listenerName(address: string, port: number): string {
  return `${address}|${port}`
}

function pathName(from: string, to: string): string {
  return `${from}>${to}`
}
