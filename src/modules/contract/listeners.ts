import { AccessControl, type AccessParts } from '../../access/access-control.ts'
import type { CommitBarrier } from '../../access/commit-barrier.ts'
import { MqError } from '../../base/errors.ts'
import type { Connection, Endpoint, Timer } from '../../base/host.ts'
import { endpointText } from '../../base/written/address.ts'
import type { Broker } from '../../broker/broker.ts'
import type { ClientPorts, Leader } from '../../cluster/client-ports.ts'
import type { Cluster } from '../../cluster/cluster.ts'
import { LATER_PORT_INFO } from '../../protocol/model/port-facts.ts'
import { Port, type PortParts } from './port.ts'
import { PortReservation } from './port-reservation.ts'
import { hasMainPort, type NamedPort, type Protocol } from './protocol.ts'
import type { LeaderWait, PortState } from './service.ts'

const TICK_MS = 1000

/** After this time without a Raft leader, clients are rejected at once so they can try another broker group. */
const LEADERLESS_MS_MAX = 4000

/** Longest time one gateway may delay a new leader's readiness, which also blocks other protocols' clients. */
const HOLD_MS_MAX = 10_000

interface ListenersParts extends PortParts, Pick<AccessParts, 'auditLog' | 'authority'> {
  readonly protocols: readonly Protocol[]
  /** Whether the broker is a member of a Raft group. */
  readonly isMember: boolean
}

interface OpenedBroker {
  readonly broker: Broker
  readonly cluster: Cluster
}

/**
 * Manages the client ports of a process. The replication mode reports role changes, and each role gets new gateways.
 * The main port differs: it is open only while a broker runs, and keeps one gateway for all roles.
 */
export class Listeners implements ClientPorts, LeaderWait {
  leader: Leader
  report: ClientPorts['report'] = {}
  problem = (): string => ''
  /** Settings of the ports that stay closed until the catalogue reaches the feature level `SPANNING_LEVEL`. */
  laterPorts: Readonly<Record<string, number | string>> = {}
  readonly #parts: ListenersParts
  readonly #allPorts: readonly Port[]
  readonly #mainPort: Port
  readonly #otherPorts: readonly Port[]
  readonly #reservation = new PortReservation()
  /**
   * The non-main ports that have a broker role, with the role's commit barrier. A port has no gateway while it is off
   * or while the broker waits for the catalogue.
   */
  readonly #portsWithRole = new Map<Port, CommitBarrier | undefined>()
  #mainPortNumber: number | undefined
  #openedBroker: OpenedBroker | undefined
  /** The broker role for which the current gateways were created. */
  #role: Cluster['role'] | undefined
  #leaderChangedMs = 0
  #holdEndMs = 0
  #timer: Timer | undefined

  constructor(parts: ListenersParts) {
    this.#parts = parts
    this.#allPorts = parts.protocols.map((each) => new Port(each, parts, parts.isMember ? this : undefined))
    const [main, second] = this.#allPorts.filter(({ protocol }) => hasMainPort(protocol))
    if (!main || second) throw new MqError('internal', 'exactly one protocol must have the main port')
    this.#mainPort = main
    this.#otherPorts = this.#allPorts.filter((port) => port !== main)
  }

  /** @throws MqError internal if there is no protocol of this name */
  port(name: string): PortState {
    const port = this.#allPorts.find(({ protocol }) => protocol.name === name)
    if (!port) throw new MqError('internal', `there is no protocol ${name}`)
    return port
  }

  /** The names of the enabled protocols. */
  get served(): string[] {
    return this.#allPorts.filter(({ isServed }) => isServed).map(({ protocol }) => protocol.name)
  }

  /** The open ports, by protocol name. */
  get endpoints(): Map<string, Endpoint> {
    return new Map(
      this.#allPorts.flatMap(({ endpoint, protocol }) => (endpoint ? [[protocol.name, endpoint]] : [])),
    )
  }

  /** Why a new leader's gateways cannot accept clients yet. Always undefined at a follower. */
  get holdReason(): string | undefined {
    if (this.#role !== 'leader' || this.#parts.host.clock.monoMs() >= this.#holdEndMs) return undefined
    return this.#otherPorts.map(({ gateway }) => gateway?.holdReason).find(Boolean)
  }

  /** Returns the fields that all protocols add to the broker's runtime information. */
  facts(): Record<string, string> {
    return Object.fromEntries([
      ...this.#allPorts.flatMap(({ service }) => Object.entries(service.facts?.() ?? {})),
      ...Object.entries(this.laterPorts).map(([setting, value]) => [
        LATER_PORT_INFO + setting,
        String(value),
      ]),
    ])
  }

  /**
   * Opens all ports but the main one, before the first broker starts. Optional ports come last, so that they
   * cannot take a required one.
   * @throws MqError portTaken, badSetting
   */
  async open(isWanted: (protocol: Protocol) => boolean): Promise<void> {
    for (const { service } of this.#allPorts) await service.prepare?.()
    await this.#mainPort.slot.load()
    for (const mode of ['required', 'optional'])
      for (const port of this.#otherPorts)
        if (port.values.mode === mode && isWanted(port.protocol)) await port.open()
    if (this.#otherPorts.some(({ endpoint }) => endpoint)) this.#eachSecond()
  }

  /** Also listens on the ports of a broker that has left this machine, for its clients. Keyed by setting name. */
  async listenAlso(ports: Readonly<Record<string, readonly NamedPort[]>>): Promise<void> {
    for (const port of this.#otherPorts) {
      await port.listenAlso(ports[port.protocol.listener.portSetting] ?? [])
      if (!(await port.openIfNew()) || !this.#openedBroker) continue
      this.report = { ...this.report, [port.protocol.name]: portReportOf(port, this.#openedBroker.broker) }
      if (this.#portsWithRole.has(port)) this.#beginRole(port, this.#portsWithRole.get(port))
    }
    if (!this.#timer) this.#eachSecond()
  }

  reload(): void {
    for (const { service } of this.#allPorts) service.reload?.()
  }

  /** Stops listening on the ports that `open` opened. Existing connections stay open. */
  async stopListening(): Promise<void> {
    this.#timer?.cancel()
    await Promise.all(this.#otherPorts.map((port) => port.stopListening()))
  }

  /** Closes all ports and routers. Called after the last broker has stopped. */
  async close(): Promise<void> {
    await Promise.all([this.stopListening(), ...this.#allPorts.map(({ router }) => router.close())])
  }

  async reserve(): Promise<number> {
    const { host, sockets } = this.#parts
    this.#mainPortNumber ??= await this.#reservation.reserve(
      host.net,
      sockets.bindAddress,
      this.#mainPort.values.port,
    )
    return this.#mainPortNumber
  }

  opened(broker: Broker, cluster: Cluster): void {
    this.#openedBroker = { broker, cluster }
    this.#portsWithRole.clear()
    cluster.clearance.watch(this.#clearanceChanged)
    broker.gatewayMetrics = this.#allPorts.flatMap(({ service }) => service.metrics ?? [])
    for (const { service } of this.#allPorts) service.opened?.(broker, cluster)
    this.report = Object.fromEntries(
      this.#otherPorts.map((port) => [port.protocol.name, portReportOf(port, broker)]),
    )
    this.#beginRole(this.#mainPort)
    if (this.#parts.isMember) return
    // Give the proxied ports their role now, because `serve` can be delayed by an unresponsive NameServer.
    for (const port of this.#otherPorts) if (port.protocol.atFollower === 'proxy') this.#beginRole(port)
  }

  async listen(): Promise<Endpoint> {
    const port = await this.reserve()
    await this.#reservation.release()
    return this.#mainPort.listen(port)
  }

  serve(barrier?: CommitBarrier): void {
    this.#role = this.#openedBroker?.cluster.role
    this.#holdEndMs = this.#parts.host.clock.monoMs() + HOLD_MS_MAX
    const { access } = this.#mainPort.slot
    if (barrier && access) {
      access.barrier = barrier
      this.#mainPort.router.becameLeader?.()
    }
    for (const port of this.#otherPorts)
      if (barrier || port.protocol.atFollower === 'serve') this.#beginRole(port, barrier)
  }

  drain(): void {
    this.#portsWithRole.clear()
    for (const { slot } of this.#otherPorts) void slot.drain()
  }

  get isDrained(): boolean {
    return this.#allPorts.every(({ router, slot }) => slot.isDrained && !router.awaitsResponses)
  }

  abort(): void {
    this.#openedBroker = undefined
    for (const { slot } of this.#allPorts) slot.abort()
    if (this.leader === 'self') this.route(undefined)
  }

  disconnect(): void {
    this.#portsWithRole.clear()
    this.#mainPort.router.disconnect?.()
    for (const { slot } of this.#otherPorts) slot.abort()
  }

  async stop(): Promise<void> {
    // A Raft member stops only with its process, so also close its routers; the main port's router drains it.
    const ending = this.#parts.isMember
      ? [
          ...this.#otherPorts.map(({ slot }) => slot.drain()),
          ...this.#allPorts.map(({ router }) => router.close()),
        ]
      : this.#allPorts.map(({ slot }) => slot.drain())
    this.#openedBroker = undefined
    await Promise.all([this.#mainPort.stopListening(), this.#reservation.release(), ...ending])
  }

  joinGroup(problem: () => string): void {
    this.problem = problem
    this.#leaderChangedMs = this.#parts.host.clock.monoMs()
  }

  route(leader: Leader): void {
    if (leader === this.leader) return
    this.leader = leader
    this.#leaderChangedMs = this.#parts.host.clock.monoMs()
    for (const { router } of this.#allPorts) router.route(leader)
  }

  get waitsForLeader(): boolean {
    return this.#parts.host.clock.monoMs() - this.#leaderChangedMs < LEADERLESS_MS_MAX
  }

  get relayedCount(): number {
    return this.#allPorts
      .filter(({ protocol }) => protocol.atFollower !== 'serve')
      .reduce((sum, { router }) => sum + router.connectionCount, 0)
  }

  acceptRelayed(connection: Connection, name = this.#mainPort.protocol.name): void {
    const port = this.#allPorts.find(({ protocol }) => protocol.name === name)
    if (port && (port.protocol.crossesGroups || !connection.isFromGroup)) port.router.accept(connection, true)
    else connection.destroy()
    if (port?.protocol.crossesGroups && !this.#timer) this.#eachSecond()
  }

  tick(): void {
    for (const { router } of this.#allPorts) router.tick()
  }

  #beginRole(port: Port, barrier?: CommitBarrier): void {
    if (!this.#openedBroker) return
    const { broker, cluster } = this.#openedBroker
    if (port !== this.#mainPort) {
      this.#portsWithRole.set(port, barrier)
      if (!port.canHaveGateway) return
      if (!cluster.clearance.isCleared) return void port.slot.drain()
    }
    const { auditLog, authority, budget, turn } = this.#parts
    const { host, quotas } = broker
    const access = new AccessControl({
      protocol: port.protocol.name,
      host,
      authority,
      auditLog,
      quotas,
      barrier,
    })
    port.slot.beginRole({ broker, cluster, turn, budget, access })
    port.router.tick()
  }

  readonly #clearanceChanged = (): void => {
    this.#holdEndMs = this.#parts.host.clock.monoMs() + HOLD_MS_MAX
    for (const [port, barrier] of this.#portsWithRole) this.#beginRole(port, barrier)
  }

  /** Ticks routers and gateways, and detects when a waiting master becomes the leader without a restart. */
  readonly #eachSecond = (): void => {
    const { clock, tickClock = clock } = this.#parts.host
    this.#timer = tickClock.after(TICK_MS, this.#eachSecond)
    const role = this.#openedBroker?.cluster.role
    const hasNewRole = role !== this.#role && !this.#parts.isMember
    this.#role = role
    for (const port of this.#otherPorts) {
      port.router.tick()
      if (hasNewRole && port.protocol.atFollower === 'serve' && port.slot.hasRole) this.#beginRole(port)
      else port.gateway?.tick?.()
    }
  }
}

function portReportOf(port: Port, broker: Broker): ClientPorts['report'][string] {
  const { address, direct } = port.service.reportedAddresses?.(broker) ?? {
    address: port.advertised,
    direct: port.direct,
  }
  return {
    address: address ? endpointText(address) : '',
    directAddress: direct ? endpointText(direct) : '',
    // With a catalogue, serve relayed clients even if this port is off, because only a follower may have it.
    get servesRelayed() {
      return port.isProxied && (broker.catalogue.isJoined ? port.canHaveGateway : port.isServed)
    },
  }
}
