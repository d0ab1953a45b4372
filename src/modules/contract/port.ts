import { MqError, messageOf } from '../../base/errors.ts'
import type { Connection, Endpoint, Listener } from '../../base/host.ts'
import type { ValuesOf } from '../../base/setting.ts'
import { endpointOf, endpointText } from '../../base/written/address.ts'
import { ConnectionRouter } from './connection-router.ts'
import type { Gateway } from './gateway.ts'
import { GatewaySlot } from './gateway-slot.ts'
import {
  type ListenerValues,
  listenerValues,
  type NamedPort,
  namedPorts,
  type Protocol,
  type SettingTable,
} from './protocol.ts'
import type { LeaderWait, PortState, Router, Service, ServiceContext } from './service.ts'

/** Opens a server's listening sockets, with its TLS certificates. */
export interface Sockets {
  /** The bind address of the main port. */
  readonly bindAddress: string
  /**
   * Returns the host advertised to clients, unless a protocol has its own address.
   * @throws MqError badSetting
   */
  clientsHost(protocol: Protocol): string
  /**
   * Returns this broker's host in the brokers' internal network.
   * @throws MqError badSetting
   */
  directHost(protocol: Protocol): string
  /** @throws MqError portTaken, badSetting; the message names the setting to change */
  listen(request: ListenRequest, accept: (connection: Connection) => void): Promise<Listener>
}

export interface ListenRequest extends NamedPort {
  readonly protocol: Protocol
  /** The host that clients connect to. */
  readonly clientsHost: string
}

export interface PortParts extends Omit<ServiceContext<ValuesOf<SettingTable>>, 'port'> {
  readonly sockets: Sockets
}

/** A protocol's port in one process: its listening sockets, its service, and the router to its gateway. */
export class Port implements PortState {
  endpoint: Endpoint | undefined
  advertised: Endpoint | undefined
  direct: Endpoint | undefined
  readonly directPorts = new Set<number>()
  offReason: string | undefined
  readonly protocol: Protocol
  values: ListenerValues
  /** Whether this port's connections are served by the leader of a Raft group. */
  readonly isProxied: boolean
  readonly slot: GatewaySlot
  readonly service: Service
  readonly router: Router
  readonly #parts: PortParts
  readonly #listeners: Listener[] = []
  readonly #morePorts = new Set<number>()

  /** @param group undefined unless the broker is a Raft member */
  constructor(protocol: Protocol, parts: PortParts, group: LeaderWait | undefined) {
    const { atFollower, listener, title } = protocol
    const { budget, host, management, settings, turn } = parts
    this.#parts = parts
    this.protocol = protocol
    this.values = listenerValues(listener, settings)
    this.offReason = listener.modeSetting && `${listener.modeSetting} is disabled`
    this.isProxied = group !== undefined && atFollower === 'proxy'
    const slot = new GatewaySlot({
      awaitsCommits: protocol.awaitsCommits ?? false,
      log: host.log,
      title,
      load: () => this.service.load(),
    })
    this.slot = slot
    this.service = protocol.start({ budget, host, management, settings, turn, port: this })
    this.router =
      (group && this.service.relay?.(group)) ??
      new ConnectionRouter({ budget, host, protocol, slot, turn, group: this.isProxied ? group : undefined })
  }

  get address(): string {
    return this.advertised ? endpointText(this.advertised) : ''
  }

  get isServed(): boolean {
    return this.isProxied ? this.values.mode !== 'disabled' : this.endpoint !== undefined
  }

  /** Whether broker roles can get a gateway. If the port is off, the gateway is loaded on demand. */
  get canHaveGateway(): boolean {
    return this.isServed || this.protocol.crossesGroups === true
  }

  get gateway(): Gateway | undefined {
    return this.slot.gateway
  }

  ensureGateway(isAhead?: boolean): Promise<void> {
    return this.slot.ensureGateway(isAhead)
  }

  /**
   * Loads the gateway unless it is lazy, and listens. An optional port that is taken stays off.
   * @throws MqError portTaken, badSetting
   */
  async open(): Promise<void> {
    const { clients, listener, title } = this.protocol
    if (!listener.isLazy) await this.slot.load()
    try {
      await this.listen()
    } catch (error) {
      if (this.values.mode === 'required' || !(error instanceof MqError)) throw error
      this.offReason = messageOf(error)
      this.#parts.host.log.warn({}, `${title} is off, so ${clients} cannot connect: ${this.offReason}`)
    }
  }

  /**
   * @param reserved a port number to use instead of the configured one
   * @throws MqError portTaken, badSetting
   */
  async listen(reserved?: number): Promise<Endpoint> {
    const { protocol, values } = this
    const { sockets } = this.#parts
    const given = values.address === '' ? undefined : endpointOf(values.address)
    const clientsHost = given?.host ?? sockets.clientsHost(protocol)
    const [first, ...others] = namedPorts(protocol.listener, values)
    const endpoint = await this.#listenAt({ ...first, port: reserved ?? first.port }, clientsHost)
    for (const other of others) {
      const { port } = await this.#listenAt(other, clientsHost)
      if (other.isDirect) this.direct = { host: sockets.directHost(protocol), port }
    }
    this.endpoint = endpoint
    this.advertised = given ?? { host: clientsHost, port: endpoint.port }
    this.offReason = undefined
    return endpoint
  }

  /** Opens a port that was configured after the start, unless it is in use. @returns whether it was opened */
  async openIfNew(): Promise<boolean> {
    const values = listenerValues(this.protocol.listener, this.#parts.settings)
    if (this.values.mode !== 'disabled' || values.mode === 'disabled') return false
    this.values = { ...values, mode: 'optional' }
    await this.open()
    return this.isServed
  }

  /** Accepts clients on additional ports, which are not advertised. Skips a port that is in use. */
  async listenAlso(ports: readonly NamedPort[]): Promise<void> {
    const { protocol } = this
    const { host, sockets } = this.#parts
    if (!this.isServed && !protocol.crossesGroups) return
    for (const named of ports) {
      if (this.#morePorts.has(named.port)) continue
      this.#morePorts.add(named.port)
      try {
        await this.#listenAt(named, sockets.clientsHost(protocol))
      } catch (error) {
        host.log.warn({}, `${protocol.clients} cannot use port ${named.port}: ${messageOf(error)}`)
      }
    }
  }

  async stopListening(): Promise<void> {
    await Promise.all(this.#listeners.splice(0).map((listener) => listener.close()))
  }

  async #listenAt(named: NamedPort, clientsHost: string): Promise<Endpoint> {
    const request = { ...named, protocol: this.protocol, clientsHost }
    const listener = await this.#parts.sockets.listen(request, this.#accept)
    this.#listeners.push(listener)
    if (named.isDirect) this.directPorts.add(listener.endpoint.port)
    return listener.endpoint
  }

  readonly #accept = (connection: Connection): void =>
    this.router.accept(this.service.wrap?.(connection) ?? connection, false)
}
