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

/** After this time without a leader, clients are better off with another group at once. */
const LEADERLESS_MS_MAX = 4000

/** A gateway that holds its clients for longer must not keep those of other protocols away. */
const HOLD_MS_MAX = 10_000

interface Parts extends PortParts, Pick<AccessParts, 'auditLog' | 'authority'> {
  readonly protocols: readonly Protocol[]
  /** Whether the broker is a member of a Raft group. */
  readonly isMember: boolean
}

interface Opened {
  readonly broker: Broker
  readonly cluster: Cluster
}

/**
 * The client ports of a process. The replication mode reports the roles of its brokers, and each role gets new
 * gateways. Only the main port is open just while a broker runs, and has one gateway for all roles of a broker.
 */
export class Listeners implements ClientPorts, LeaderWait {
  leader: Leader
  report: ClientPorts['report'] = {}
  problem = (): string => ''
  /** The settings of the ports that the supervisor opens when the catalogue reaches `SPANNING_LEVEL`. */
  laterPorts: Readonly<Record<string, number | string>> = {}
  readonly #parts: Parts
  readonly #all: readonly Port[]
  readonly #main: Port
  readonly #others: readonly Port[]
  readonly #reservation = new PortReservation()
  /** The other ports that have a role, with its barrier. They have no gateway while they are off, or the broker waits for the catalogue. */
  readonly #begun = new Map<Port, CommitBarrier | undefined>()
  #mainNumber: number | undefined
  #opened: Opened | undefined
  /** The role for which the present gateways were created. */
  #role: Cluster['role'] | undefined
  #leaderChangedMs = 0
  #holdEndMs = 0
  #timer: Timer | undefined

  constructor(parts: Parts) {
    this.#parts = parts
    this.#all = parts.protocols.map((each) => new Port(each, parts, parts.isMember ? this : undefined))
    const [main, second] = this.#all.filter(({ protocol }) => hasMainPort(protocol))
    if (!main || second) throw new MqError('internal', 'exactly one protocol must have the main port')
    this.#main = main
    this.#others = this.#all.filter((port) => port !== main)
  }

  /** @throws MqError internal if there is no protocol of this name */
  port(name: string): PortState {
    const port = this.#all.find(({ protocol }) => protocol.name === name)
    if (!port) throw new MqError('internal', `there is no protocol ${name}`)
    return port
  }

  /** The names of the protocols that are not off. */
  get served(): string[] {
    return this.#all.filter(({ isServed }) => isServed).map(({ protocol }) => protocol.name)
  }

  /** See `Management.endpoints`. */
  get endpoints(): Map<string, Endpoint> {
    return new Map(
      this.#all.flatMap(({ endpoint, protocol }) => (endpoint ? [[protocol.name, endpoint]] : [])),
    )
  }

  /** Why a new leader is not ready yet. See `Gateway.holdReason`. A follower may wait for a rolling restart of its leader. */
  get holdReason(): string | undefined {
    if (this.#role !== 'leader' || this.#parts.host.clock.monoMs() >= this.#holdEndMs) return undefined
    return this.#others.map(({ gateway }) => gateway?.holdReason).find(Boolean)
  }

  /** See `Service.facts`. */
  facts(): Record<string, string> {
    return Object.fromEntries([
      ...this.#all.flatMap(({ service }) => Object.entries(service.facts?.() ?? {})),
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
    for (const { service } of this.#all) await service.prepare?.()
    await this.#main.slot.load()
    for (const mode of ['required', 'optional'])
      for (const port of this.#others)
        if (port.values.mode === mode && isWanted(port.protocol)) await port.open()
    if (this.#others.some(({ endpoint }) => endpoint)) this.#eachSecond()
  }

  /** Takes over the ports of a broker that has left this machine. The keys are values of `portSetting`. */
  async listenAlso(ports: Readonly<Record<string, readonly NamedPort[]>>): Promise<void> {
    for (const port of this.#others) {
      await port.listenAlso(ports[port.protocol.listener.portSetting] ?? [])
      if (!(await port.openIfNew()) || !this.#opened) continue
      this.report = { ...this.report, [port.protocol.name]: reportOf(port, this.#opened.broker) }
      if (this.#begun.has(port)) this.#begin(port, this.#begun.get(port))
    }
    if (!this.#timer) this.#eachSecond()
  }

  reload(): void {
    for (const { service } of this.#all) service.reload?.()
  }

  /** Closes the ports of `open`. Their connections stay. */
  async stopListening(): Promise<void> {
    this.#timer?.cancel()
    await Promise.all(this.#others.map((port) => port.stopListening()))
  }

  /** Called after the last broker has stopped. */
  async close(): Promise<void> {
    await Promise.all([this.stopListening(), ...this.#all.map(({ router }) => router.close())])
  }

  async reserve(): Promise<number> {
    const { host, sockets } = this.#parts
    this.#mainNumber ??= await this.#reservation.take(host.net, sockets.bindAddress, this.#main.values.port)
    return this.#mainNumber
  }

  opened(broker: Broker, cluster: Cluster): void {
    this.#opened = { broker, cluster }
    this.#begun.clear()
    cluster.clearance.watch(this.#clearanceChanged)
    broker.gatewayMetrics = this.#all.flatMap(({ service }) => service.metrics ?? [])
    for (const { service } of this.#all) service.opened?.(broker, cluster)
    this.report = Object.fromEntries(this.#others.map((port) => [port.protocol.name, reportOf(port, broker)]))
    this.#begin(this.#main)
    if (this.#parts.isMember) return
    // `serve` follows the registration, which a silent NameServer delays
    for (const port of this.#others) if (port.protocol.atFollower === 'proxy') this.#begin(port)
  }

  async listen(): Promise<Endpoint> {
    const port = await this.reserve()
    await this.#reservation.release()
    return this.#main.listen(port)
  }

  serve(barrier?: CommitBarrier): void {
    this.#role = this.#opened?.cluster.role
    this.#holdEndMs = this.#parts.host.clock.monoMs() + HOLD_MS_MAX
    const { access } = this.#main.slot
    if (barrier && access) {
      access.barrier = barrier
      this.#main.router.leads?.()
    }
    for (const port of this.#others)
      if (barrier || port.protocol.atFollower === 'serve') this.#begin(port, barrier)
  }

  drain(): void {
    this.#begun.clear()
    for (const { slot } of this.#others) void slot.drain()
  }

  get isDrained(): boolean {
    return this.#all.every(({ router, slot }) => slot.isDrained && !router.awaitsResponses)
  }

  abort(): void {
    this.#opened = undefined
    for (const { slot } of this.#all) slot.abort()
    if (this.leader === 'self') this.route(undefined)
  }

  disconnect(): void {
    this.#begun.clear()
    this.#main.router.disconnect?.()
    for (const { slot } of this.#others) slot.abort()
  }

  async stop(): Promise<void> {
    // a member stops only with its process, and its router drains the main port
    const ending = this.#parts.isMember
      ? [...this.#others.map(({ slot }) => slot.drain()), ...this.#all.map(({ router }) => router.close())]
      : this.#all.map(({ slot }) => slot.drain())
    this.#opened = undefined
    await Promise.all([this.#main.stopListening(), this.#reservation.release(), ...ending])
  }

  joinGroup(problem: () => string): void {
    this.problem = problem
    this.#leaderChangedMs = this.#parts.host.clock.monoMs()
  }

  route(leader: Leader): void {
    if (leader === this.leader) return
    this.leader = leader
    this.#leaderChangedMs = this.#parts.host.clock.monoMs()
    for (const { router } of this.#all) router.route(leader)
  }

  get waitsForLeader(): boolean {
    return this.#parts.host.clock.monoMs() - this.#leaderChangedMs < LEADERLESS_MS_MAX
  }

  get relayedCount(): number {
    return this.#all
      .filter(({ protocol }) => protocol.atFollower !== 'serve')
      .reduce((sum, { router }) => sum + router.connectionCount, 0)
  }

  acceptRelayed(connection: Connection, name = this.#main.protocol.name): void {
    const port = this.#all.find(({ protocol }) => protocol.name === name)
    if (port && (port.protocol.crossesGroups || !connection.isFromGroup)) port.router.accept(connection, true)
    else connection.destroy()
    if (port?.protocol.crossesGroups && !this.#timer) this.#eachSecond()
  }

  tick(): void {
    for (const { router } of this.#all) router.tick()
  }

  #begin(port: Port, barrier?: CommitBarrier): void {
    if (!this.#opened) return
    const { broker, cluster } = this.#opened
    if (port !== this.#main) {
      this.#begun.set(port, barrier)
      if (!port.takesRoles) return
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
    port.slot.serve({ broker, cluster, turn, budget, access })
    port.router.tick()
  }

  readonly #clearanceChanged = (): void => {
    this.#holdEndMs = this.#parts.host.clock.monoMs() + HOLD_MS_MAX
    for (const [port, barrier] of this.#begun) this.#begin(port, barrier)
  }

  /** A master that waits for its name becomes the leader without a new start. */
  readonly #eachSecond = (): void => {
    const { clock, tickClock = clock } = this.#parts.host
    this.#timer = tickClock.after(TICK_MS, this.#eachSecond)
    const role = this.#opened?.cluster.role
    const hasNewRole = role !== this.#role && !this.#parts.isMember
    this.#role = role
    for (const port of this.#others) {
      port.router.tick()
      if (hasNewRole && port.protocol.atFollower === 'serve' && port.slot.hasRole) this.#begin(port)
      else port.gateway?.tick?.()
    }
  }
}

function reportOf(port: Port, broker: Broker): ClientPorts['report'][string] {
  const { address, direct } = port.service.listed?.(broker) ?? {
    address: port.advertised,
    direct: port.direct,
  }
  return {
    address: address ? endpointText(address) : '',
    directAddress: direct ? endpointText(direct) : '',
    // in a catalogue, the port of a machine can belong to a follower whose leader has none
    get servesRelayed() {
      return port.isProxied && (broker.catalogue.isJoined ? port.takesRoles : port.isServed)
    },
  }
}
