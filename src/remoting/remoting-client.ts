import { MqError, messageOf } from '../base/errors.ts'
import type { Clock, Connection, Logger, Net, Timer } from '../base/host.ts'
import type { Turn } from '../base/turn.ts'
import { endpointOf } from '../base/written/address.ts'
import { HeaderScan } from '../protocol/frame/header-scan.ts'
import { type CommandParts, encodeCommand, type RemotingCommand } from '../protocol/frame/remoting-command.ts'
import type { RequestSigner } from '../protocol/frame/signature.ts'
import { BufferPool } from '../transport/buffer-pool.ts'
import type { DirectAddresses } from './direct-addresses.ts'
import {
  CLIENT_LIMITS,
  type ConnectionLimits,
  RemotingConnection,
  type RemotingParts,
  type RequestSink,
} from './remoting-connection.ts'

const CONNECT_TIMEOUT_MS = 3000

export interface RemotingClientOptions {
  readonly clock: Clock
  readonly net: Net
  readonly log: Logger
  readonly turn: Turn
  /** Handles requests that brokers send over the client's connections. */
  readonly dispatcher: RequestSink
  readonly limits?: ConnectionLimits
  /** Language code in requests. Default: Java. */
  readonly language?: number | undefined
  /** Signs all requests. Default: none. */
  readonly signer?: RequestSigner | undefined
  /** Brokers' internal addresses, which bypass port mappings. Default: addresses are used as given. */
  readonly direct?: DirectAddresses | undefined
  /** Called before connecting, to look up a broker's internal address if `direct` lacks it. Must not reject. */
  readonly lookUp?: ((address: string) => Promise<void> | undefined) | undefined
  /** Sends the first requests of each connection. If it rejects, the connection is closed unused. */
  readonly greet?: ((connection: RemotingConnection, address: string) => Promise<void>) | undefined
  /** Called for each new connection. */
  readonly onConnected?: (address: string) => void
  /**
   * How long an unresponsive connection stays open after it was replaced: the server may only be slow, and drops the
   * connection's state on close. Default: it is closed at once.
   */
  readonly silentKeptMs?: number
  /** Called when an unresponsive, replaced connection is finally closed. */
  readonly onSilentClosed?: (address: string) => void
  /** Called once for each connection that is closed or replaced. */
  readonly onClosed?: (address: string) => void
}

/**
 * Connections of a client: one per address, opened on first use and kept. A connection is replaced if a
 * request times out and nothing else was answered meanwhile. Behind a load balancer, or to a machine that
 * has failed, TCP needs many minutes to notice that, or never does.
 */
export class RemotingClient {
  readonly direct: DirectAddresses | undefined
  readonly #net: Net
  readonly #parts: RemotingParts
  readonly #lookUp: RemotingClientOptions['lookUp']
  readonly #handshake: RemotingClientOptions['greet']
  readonly #onConnected: (address: string) => void
  readonly #onClosed: (address: string) => void
  readonly #connections = new Map<string, Promise<RemotingConnection>>()
  readonly #openConnections = new Map<string, RemotingConnection>()
  readonly #onSilentClosed: (address: string) => void
  readonly #silentKeptMs: number
  /** Unresponsive connections that were replaced, with the timers that close them. */
  readonly #silentConnections = new Map<RemotingConnection, Timer>()
  /** One abort controller per connection attempt: Node.js warns of a leak if more than 10 share a signal. */
  readonly #dials = new Set<AbortController>()
  #nextId = 1
  #isClosed = false

  constructor(options: RemotingClientOptions) {
    const { clock, net, log, turn, dispatcher } = options
    this.direct = options.direct
    this.#net = net
    this.#lookUp = options.lookUp
    this.#handshake = options.greet
    this.#onSilentClosed = options.onSilentClosed ?? (() => undefined)
    this.#silentKeptMs = options.silentKeptMs ?? 0
    this.#onConnected = options.onConnected ?? (() => undefined)
    this.#onClosed = options.onClosed ?? (() => undefined)
    this.#parts = {
      clock,
      turn,
      log,
      pool: new BufferPool(),
      scan: new HeaderScan(),
      dispatcher,
      limits: options.limits ?? CLIENT_LIMITS,
      language: options.language,
      signer: options.signer,
    }
  }

  /**
   * Sends a request and waits for its response, with any code.
   * @param address `host:port`
   * @throws MqError connectionLost, timeout
   */
  async invoke(
    address: string,
    command: Omit<CommandParts, 'opaque'>,
    timeoutMs: number,
  ): Promise<RemotingCommand> {
    // Do not await an open connection: the request must be written synchronously, to keep the order.
    const open = this.#isClosed ? undefined : this.connected(address)
    const connection = open ?? (await this.connection(address))
    return this.direct?.responseListsBrokers(command.code)
      ? this.direct.invoke(connection, command, timeoutMs)
      : connection.invoke(command, timeoutMs)
  }

  /**
   * Sends a request over a new connection to exactly this address, even if the broker has an internal one.
   * @throws MqError connectionLost, timeout
   */
  async invokeAtExactAddress(
    address: string,
    command: Omit<CommandParts, 'opaque'>,
    timeoutMs: number,
  ): Promise<RemotingCommand> {
    const connection = await this.#dial(address, timeoutMs)
    const remoting = new RemotingConnection({
      ...this.#parts,
      id: this.#nextId++,
      connection,
      onClosed: () => undefined,
    })
    try {
      await this.#handshake?.(remoting, address)
      return await remoting.invoke(command, timeoutMs)
    } finally {
      remoting.destroy()
    }
  }

  /**
   * Opens a connection and switches it to another protocol with a one-way request. The caller must call its `start`.
   * @throws MqError connectionLost, timeout
   */
  async openStream(address: string, code: number, fields: Record<string, string>): Promise<Connection> {
    const connection = await this.#dialBest(address)
    const extFields = this.#parts.signer?.signed(fields, undefined) ?? fields
    connection.write(encodeCommand({ code, extFields, opaque: 0, flag: 2 }))
    return connection
  }

  /**
   * Sends a request without a response.
   * @throws MqError connectionLost when connecting fails
   */
  async sendOneway(address: string, command: Omit<CommandParts, 'opaque' | 'flag'>): Promise<void> {
    const connection = await this.connection(address)
    connection.sendOneway(command)
  }

  /**
   * Returns the connection to an address, and opens it if there is none.
   * @throws MqError connectionLost, timeout, invalidParameter
   */
  connection(address: string): Promise<RemotingConnection> {
    if (this.#isClosed) return Promise.reject(new MqError('connectionLost', 'the client is closed'))
    const known = this.#connections.get(address)
    if (known) return known
    const made = this.#connect(address)
    this.#connections.set(address, made)
    made.catch(() => this.#forget(address, made))
    return made
  }

  /** Returns the connection to an address if it is open. */
  connected(address: string): RemotingConnection | undefined {
    const connection = this.#openConnections.get(address)
    if (!connection?.isClosed) return connection
    // Remove the closed connection now: its requests fail before `onClosed`, and their retries need a new one.
    this.#remove(address, connection)
    return undefined
  }

  /** Closes all connections after sending their output, and stops opening new ones. */
  async close(): Promise<void> {
    this.#isClosed = true
    for (const dial of this.#dials) dial.abort()
    for (const connection of this.#silentConnections.keys()) connection.destroy()
    const connections = await Promise.allSettled(this.#connections.values())
    for (const connection of connections) if (connection.status === 'fulfilled') connection.value.end()
  }

  #dial(address: string, timeoutMs: number): Promise<Connection> {
    const dial = new AbortController()
    if (this.#isClosed) dial.abort()
    const connecting = this.#net.connect(endpointOf(address), timeoutMs, dial.signal)
    const ended = (): boolean => this.#dials.delete(dial)
    this.#dials.add(dial)
    connecting.then(ended, ended)
    return connecting
  }

  async #dialBest(address: string): Promise<Connection> {
    const lookingUp = this.direct?.isUnknown(address) ? this.#lookUp?.(address) : undefined
    if (lookingUp) await lookingUp
    const [first, second] = this.direct?.addressesToTry(address) ?? [address]
    return second === undefined
      ? this.#dial(first, CONNECT_TIMEOUT_MS)
      : this.#dial(first, CONNECT_TIMEOUT_MS / 2).catch((error: unknown) => {
          this.#parts.log.debug(
            { address, error: messageOf(error) },
            'cannot reach the direct address of a broker',
          )
          return this.#dial(second, CONNECT_TIMEOUT_MS / 2)
        })
  }

  async #connect(address: string): Promise<RemotingConnection> {
    const connection = await this.#dialBest(address)
    const onClosed = (): void => {
      this.#silentConnections.get(remoting)?.cancel()
      if (this.#silentConnections.delete(remoting)) this.#onSilentClosed(address)
      this.#remove(address, remoting)
    }
    const remoting: RemotingConnection = new RemotingConnection({
      ...this.#parts,
      id: this.#nextId++,
      connection,
      onClosed,
    })
    if (this.#handshake) await awaitHandshake(remoting, this.#handshake(remoting, address))
    remoting.whenSilent(() => this.#replaceSilent(address, remoting))
    this.#openConnections.set(address, remoting)
    this.#onConnected(address)
    return remoting
  }

  #replaceSilent(address: string, connection: RemotingConnection): void {
    if (this.#openConnections.get(address) !== connection) return
    const { clock, log } = this.#parts
    log.debug({ address }, 'replacing a connection without responses')
    this.#remove(address, connection)
    if (this.#silentKeptMs === 0 || this.#isClosed) connection.destroy()
    else
      this.#silentConnections.set(
        connection,
        clock.after(this.#silentKeptMs, () => connection.destroy()),
      )
  }

  #remove(address: string, connection: RemotingConnection): void {
    if (this.#openConnections.get(address) !== connection) return
    this.#connections.delete(address)
    this.#openConnections.delete(address)
    this.#onClosed(address)
  }

  #forget(address: string, connection: Promise<RemotingConnection>): void {
    if (this.#connections.get(address) === connection) this.#connections.delete(address)
  }
}

/**
 * Waits for a new connection's first requests, and closes it if they fail.
 * @throws their error; MqError connectionLost
 */
async function awaitHandshake(connection: RemotingConnection, greeting: Promise<void>): Promise<void> {
  try {
    await greeting
  } catch (error) {
    connection.destroy()
    throw error
  }
  if (connection.isClosed)
    throw new MqError('connectionLost', `the connection to ${connection.address} is closed`)
}
