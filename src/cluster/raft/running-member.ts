import { errnoOf, messageOf, MqError } from '../../base/errors.ts'
import type { Endpoint, Host, Timer } from '../../base/host.ts'
import { StepRunner } from '../../base/steps.ts'
import { waitUntil } from '../../base/wait-until.ts'
import { endpointText } from '../../base/written/address.ts'
import type { Broker } from '../../broker/broker.ts'
import type { Replication } from '../../broker/replication/replication.ts'
import { roleCheck } from '../../gateways/rocketmq/admin/role-requests.ts'
import type { Gate } from '../../gateways/rocketmq/member/gated-connection.ts'
import { MemberPort } from '../../gateways/rocketmq/member/member-port.ts'
import { memberHandlers } from '../../gateways/rocketmq/member/member-requests.ts'
import type { RemoteLeader } from '../../gateways/rocketmq/member/relay.ts'
import type { HandlerFamily } from '../../protocol/frame/request.ts'
import { FIRST_LEVEL } from '../../protocol/model/group-features.ts'
import type { GrpcPorts } from '../../protocol/peer/grpc-route.ts'
import type { Ending } from '../../replication/raft/ending.ts'
import { type MemberReport, NO_NODE } from '../../replication/raft/links/member-report.ts'
import type { Mesh } from '../../replication/raft/links/mesh.ts'
import type { Peer } from '../../replication/raft/links/peer.ts'
import { RaftFolder } from '../../replication/raft/log/raft-folder.ts'
import type { RaftNode } from '../../replication/raft/raft-node.ts'
import { TICK_MS } from '../../replication/raft/timing.ts'
import { type Advertised, advertisedOf } from '../../server/config/addresses.ts'
import { grpcGatewayOf } from '../../server/grpc/lazy-gateway.ts'
import { groupPortsOf, listedAddressOf, listedDirectOf } from '../../server/raft/group-ports.ts'
import { type GrpcLeader, MemberGrpc } from '../../server/raft/member-grpc.ts'
import type { Gateway, SharedParts } from '../../server/system/gateway.ts'
import { listenFor } from '../../server/system/listening.ts'
import { brokerPorts } from '../../server/system/rocketmq-gateways.ts'
import { PortReservation } from '../port-reservation.ts'
import { Entrance } from './entrance.ts'
import { GroupView } from './group-view.ts'
import { HandOver } from './hand-over.ts'
import { MemberBroker, type MemberParts } from './member-broker.ts'
import { listenForMembers, meshOf } from './member-mesh.ts'
import { memberProblem, REMOVED } from './member-problem.ts'
import { MemberRegistration } from './member-registration.ts'
import { preferredLeadersOf, raftPeersOf } from './raft-peers.ts'

/** Pause before the broker starts again after an error. */
const RETRY_MS = 1000

interface Parts extends SharedParts {
  readonly host: Host
  readonly processId: number
  readonly namesrvAddrs: readonly string[]
}

interface Remote extends RemoteLeader, GrpcLeader {
  readonly peer: Peer
  readonly term: number
  sinceMs: number
}

/**
 * A member of a Raft group, from the start of its process to the stop. Its ports stay open all the time. Its
 * broker is closed and opened again when it stops being the leader, and after errors of its disk.
 */
export class RunningMember {
  endpoint: Endpoint | undefined
  /** Opens the store. */
  readonly recovery: StepRunner
  readonly #parts: Parts
  readonly #folder: RaftFolder
  /** Without that of the machine, each new process may follow a power loss. */
  readonly #bootId: string
  readonly #bootMonoMs: number
  readonly #mesh: Mesh
  readonly #port: MemberPort
  readonly #grpc: MemberGrpc
  readonly #view: GroupView
  readonly #entrance: Entrance
  readonly #handOver: HandOver
  readonly #registration: MemberRegistration
  readonly #reservation = new PortReservation()
  /** Undefined while the broker starts again. */
  #member: MemberBroker | undefined
  #advertised: Advertised = { host: '', port: 0, ip: '' }
  /** The leader as `#port` knows it. */
  #remote: Remote | undefined
  #restarting: Promise<void> | undefined
  /** Why the broker does not run. */
  #trouble = ''
  /** When this member was the leader for the last time. */
  #ledMs = Number.NEGATIVE_INFINITY
  /** Those of the store. They also count while the broker starts again. */
  #features = FIRST_LEVEL
  #servesSinceMs = 0
  #damagedAt = -1
  /** Damaged messages for which some member has given up its store. */
  readonly #damages = new Set<number>()
  #timer: Timer | undefined
  #isRemoved = false
  #isLeaving = false
  #isClosed = false

  constructor(parts: Parts) {
    const { budget, config, host, turn } = parts
    this.#parts = parts
    this.#bootMonoMs = host.clock.monoMs()
    this.recovery = new StepRunner(host.clock)
    this.#folder = new RaftFolder(host.disk, config.values.storePathRootDir)
    this.#bootId = host.bootId ?? host.random.bytes(8).toString('hex')
    this.#port = new MemberPort({ host, turn, budget, problem: () => this.#view.leaderProblem })
    this.#grpc = new MemberGrpc({ host, turn, budget, isPatient: () => this.#port.isPatient })
    this.#mesh = meshOf(parts, {
      report: () => this.#report,
      changed: (peer) => this.#peerChanged(peer),
      frame: (peer, kind, content) => this.#member?.frame(peer, kind, content),
      client: (connection, isGrpc) =>
        isGrpc ? this.#grpc.acceptRelayed(connection) : this.#port.accept(connection),
    })
    const { peers } = this.#mesh
    const common = { config: config.values, peers }
    this.#view = new GroupView({
      ...common,
      host,
      member: () => this.#member,
      report: () => this.#report,
    })
    this.#handOver = new HandOver({
      ...common,
      host,
      port: this.#port,
      grpc: this.#grpc,
      kafkaPort: parts.kafkaPort,
      began: () => this.#changed(),
    })
    config.onRequest = (values) => this.#handOver.checkPreferred(preferredLeadersOf(values))
    this.#entrance = new Entrance({ ...common, host, folder: this.#folder })
    this.#registration = new MemberRegistration(host)
  }

  get broker(): Broker | undefined {
    return this.#member?.broker
  }

  get gateways(): readonly Gateway[] {
    return this.#member ? [this.#member.gateway] : []
  }

  /** Why clients should use another broker; undefined if they can use this one. */
  get refusal(): string | undefined {
    if (this.#port.leader === undefined) return this.#view.leaderProblem
    return this.#report.problem || this.broker?.refusal
  }

  /** Opens the store and all ports. If that fails, `close` stops what runs already. */
  async start(): Promise<void> {
    const { config, host } = this.#parts
    const { bindAddress, listenPort } = config.values
    const ownPort = await this.#reservation.take(host.net, bindAddress, listenPort)
    this.#advertised = await advertisedOf(host, config.values, ownPort)
    const member = await this.#open()
    this.#member = member
    await this.#reservation.release()
    for (const { port, ...use } of brokerPorts(listenPort, ownPort)) {
      const at = { host: bindAddress, port }
      const endpoint = await listenFor(use, at, () => this.#port.server.listen(at))
      this.endpoint ??= endpoint
    }
    await listenForMembers(this.#mesh, config.values)
    this.#parts.grpcPort.onConnection = (connection) => this.#grpc.accept(connection)
    this.#opened(member)
    this.#tick()
    await this.#registration.settled
  }

  /** Hands over the leadership, passes requests on until clients know the new leader, and stops. */
  async close(): Promise<void> {
    this.#isLeaving = true
    this.#registration.leave()
    if (this.#node) this.#node.isLeaving = true
    if (this.#timer) {
      this.#mesh.report()
      await this.#handOver.leave(this.#member)
      await this.#linger()
    }
    await this.#registration.stop()
    const grpcClosed = this.#grpc.close()
    const kafkaDrained = this.#parts.kafkaPort?.drain()
    if (this.#port.leader === 'self') this.broker?.refuseWaiting()
    await this.#reservation.release()
    await Promise.all([this.#port.close(), grpcClosed, kafkaDrained])
    this.#isClosed = true
    this.recovery.stop()
    this.#timer?.cancel()
    await this.#restarting
    const member = this.#member
    this.#member = undefined
    await member?.close(true)
    await Promise.all([member?.gateway.close(), this.#registration.stop(), this.#mesh.close()])
  }

  get #node(): RaftNode | undefined {
    return this.#member?.node
  }

  /** A member whose port was taken still serves the clients of the others. */
  get #hasGrpc(): boolean {
    return this.#parts.config.values.grpcServerMode !== 'disabled'
  }

  get #report(): MemberReport {
    const { config, grpcPort, processId } = this.#parts
    const member = this.#member
    const node = member?.node?.report ?? NO_NODE
    const log = member?.broker.store.log
    const standing = standingOf(member)
    const grpcAddress = listedAddressOf(this.#advertised, grpcPort)
    const directGrpc = listedDirectOf(this.#advertised, grpcPort)
    const isRemoved = standing === 'running' && this.#view.isRemoved(node)
    return {
      standing,
      // not first: Node.js 20 is very slow to add fields to a copy that a leading spread has made
      ...node,
      isServing: node.isServing && !this.#handOver.isRunning,
      address: endpointText(this.#advertised),
      grpcAddress: grpcAddress ? endpointText(grpcAddress) : '',
      directGrpcAddress: directGrpc ? endpointText(directGrpc) : '',
      hasGrpc: this.#hasGrpc,
      kafkaAddress: this.#parts.kafkaPort?.address ?? '',
      processId,
      problem: this.#trouble || this.#entrance.problem || memberProblem(member, isRemoved),
      peers: [...raftPeersOf(config.values).keys()].sort(),
      preferred: preferredLeadersOf(config.values),
      features: member?.broker.store.features.state ?? this.#features,
      hasTables: member?.broker.topics.isFound ?? false,
      logStart: log?.minOffset ?? 0,
      logEnd: log?.end ?? 0,
      damagedAt: this.#damagedAt,
      electionAgesMs: this.#view.electionAgesMs,
      servedMs: Math.round(this.#parts.host.clock.monoMs() - this.#servesSinceMs),
    }
  }

  async #linger(): Promise<void> {
    const { config, host } = this.#parts
    const port = this.#port
    const leftMs = this.#ledMs + config.values.raftLingerMs - host.clock.monoMs()
    const isDone = (): boolean =>
      port.leader === 'self' ||
      port.server.connections.size + this.#grpc.connectionCount === 0 ||
      (!port.leader && !port.isPatient)
    if (leftMs <= 0 || isDone()) return
    host.log.info(
      { seconds: Math.ceil(leftMs / 1000) },
      'passing requests on until clients know the new leader. A second signal stops at once',
    )
    await waitUntil(host.clock, isDone, leftMs)
  }

  readonly #tick = (): void => {
    const { clock, tickClock = clock } = this.#parts.host
    this.#timer = tickClock.after(TICK_MS, this.#tick)
    this.#mesh.tick(this.#view.addresses)
    const member = this.#member
    if (member && !member.node && !this.#isLeaving) this.#enter(member)
    member?.tick(this.#view.leader)
    this.#considerHandOver()
    this.#port.tick()
    this.#grpc.tick()
    this.#registration.tick()
  }

  readonly #considerHandOver = (): void => {
    const member = this.#member
    if (this.#port.leader === 'self' && member?.node) this.#handOver.tick(member, member.node)
  }

  /** Lets a store that is in no group become part of one, as soon as it can. */
  #enter(member: MemberBroker): void {
    if (member.damage !== undefined) {
      if (this.#view.leader) this.#restart(member, () => this.#entrance.empty(true), 0)
      return
    }
    try {
      if (!this.#entrance.tick(member, this.#report)) return
    } catch (error) {
      this.#ended({ kind: 'failed', error })
      return
    }
    this.#changed()
    member.node?.start()
  }

  /**
   * Lets another member lead, whose copy of a message is probably whole. If one has tried that for this message
   * before, all copies are damaged: consumers skip it, as at a single broker.
   */
  #damaged(logOffset: number): void {
    const node = this.#node
    if (!node?.leadership?.isDispensable || this.#damages.has(logOffset)) return
    this.#damages.add(logOffset)
    this.#damagedAt = logOffset
    for (const connection of this.#port.server.connections.values()) connection.destroy()
    this.#grpc.closes()
    this.#parts.kafkaPort?.abandon()
    node.failed(new MqError('storeUnreadable', `the message at log offset ${logOffset} is damaged`))
  }

  #peerChanged(peer: Peer): void {
    if (peer.report) this.#damages.add(peer.report.damagedAt)
    this.#node?.peerChanged(peer)
    this.#route()
  }

  /** Called when the role of this member has changed. */
  #changed(): void {
    this.#route()
    this.#mesh.report()
  }

  #route(): void {
    const own = this.#report
    const isNew = this.#view.update(own)
    if (own.problem === REMOVED && !this.#isRemoved)
      this.#parts.host.log.warn({}, `this member has a problem: ${REMOVED}`)
    this.#isRemoved ||= own.problem === REMOVED
    const peer = own.isServing ? undefined : this.#view.leader
    const term = peer?.report?.term ?? 0
    this.#remote = peer && this.#updatedRemote(peer, term)
    if (isNew) this.#noteLeader(own, peer)
    if (isNew && peer) {
      this.#parts.host.log.info({ leader: peer.name, term }, 'another member is the leader')
      this.#registration.successorServes()
    }
    const leader = own.isServing ? 'self' : this.#remote
    this.#port.route(leader)
    this.#grpc.route(leader)
  }

  /** @param peer undefined if this member is the leader */
  #noteLeader(own: MemberReport, peer: Peer | undefined): void {
    const { config, histories, host } = this.#parts
    const { address, term } = peer?.report ?? own
    const atMs = host.clock.nowMs() - (peer?.report?.servedMs ?? 0)
    histories.leaders.add({ atMs, term, leader: peer?.name ?? config.values.dLegerSelfId, address })
  }

  #updatedRemote(peer: Peer, term: number): Remote {
    const known = this.#remote
    const remote = known?.peer === peer && known.term === term ? known : this.#remoteOf(peer, term)
    // a report can arrive late
    remote.sinceMs = Math.min(remote.sinceMs, this.#parts.host.clock.monoMs() - (peer.report?.servedMs ?? 0))
    return remote
  }

  #remoteOf(peer: Peer, term: number): Remote {
    return {
      peer,
      term,
      sinceMs: Number.POSITIVE_INFINITY,
      get isHeard() {
        return peer.isHeard
      },
      hasGrpc: peer.report?.hasGrpc === true,
      connect: ({ local, remote }, done) => this.#mesh.connectFor({ local, remote }, peer, done),
      connectGrpc: ({ local, remote }, done) =>
        this.#mesh.connectFor({ local, remote, isGrpc: true }, peer, done),
    }
  }

  #serve(): void {
    const member = this.#member
    const node = member?.node
    if (!member || !node) return
    member.lead()
    this.#servesSinceMs = this.#parts.host.clock.monoMs()
    this.#parts.host.log.info({ term: node.report.term }, 'this member is the leader')
    const gate: Gate = (callback) => node.whenCommitted(callback)
    this.#port.leads(gate)
    if (this.#hasGrpc) {
      const { broker, gateway: rocketmq } = member
      const { config, grpcPort } = this.#parts
      const own = {
        name: config.values.dLegerSelfId,
        address: listedAddressOf(this.#advertised, grpcPort),
        direct: listedDirectOf(this.#advertised, grpcPort),
      }
      const ports = (): GrpcPorts | undefined =>
        groupPortsOf(
          own,
          node.roster.seats.flatMap(({ name }) => this.#mesh.peers.get(name) ?? []),
        )
      this.#grpc.leads(grpcGatewayOf({ ...this.#parts, broker, rocketmq, gate, ports }))
    }
    this.#serveKafka(member, gate)
    this.#changed()
    this.#registration.leads()
  }

  /** @param gate undefined unless this member is the leader */
  #serveKafka({ broker, gateway: rocketmq }: MemberBroker, gate?: Gate): void {
    this.#parts.kafkaPort?.serveMember({ broker, rocketmq, gate }, this.#mesh.peers)
  }

  #ended(ending: Ending): void {
    const { log } = this.#parts.host
    const member = this.#member
    if (!member) return
    if (ending.kind === 'outdated') this.#restart(member, () => undefined, 0)
    else if (ending.kind === 'tooFarBehind') this.#restart(member, () => this.#entrance.empty(false), 0)
    else {
      const { error } = ending
      const isDamage = error instanceof MqError && error.kind === 'storeUnreadable'
      this.#trouble = `its broker has failed, and starts again: ${messageOf(error)}`
      log.error({ err: error }, `the broker of this member has failed, and starts again: ${messageOf(error)}`)
      this.#restart(member, () => isDamage && this.#folder.markDamaged(messageOf(error)), RETRY_MS)
    }
  }

  /** @param prepare called while the store is closed */
  #restart(member: MemberBroker, prepare: () => void, pauseMs: number): void {
    const { clock, log } = this.#parts.host
    const wasLeader = member.broker.settings.isSlave !== true
    if (wasLeader) {
      this.#ledMs = clock.monoMs()
      log.info(
        {},
        'this member is no longer the leader: its broker shuts down, and starts again as a follower',
      )
    }
    this.#features = member.broker.store.features.state
    this.#member = undefined
    member.abandon()
    this.#registration.closes(wasLeader)
    this.#changed()
    this.#restarting = this.#reopen(member, prepare, pauseMs)
  }

  async #reopen(old: MemberBroker, prepare: () => void, pauseMs: number): Promise<void> {
    const { clock, log } = this.#parts.host
    // votes and responses of this turn are sent first
    await new Promise<void>((resolve) => void clock.after(0, resolve))
    await old
      .close(false)
      .catch((error) => log.error({ error: messageOf(error) }, 'could not close the store cleanly'))
    for (let waitMs = pauseMs, isPrepared = false; ; waitMs = RETRY_MS) {
      await waitUntil(clock, () => this.#isClosed, waitMs)
      if (this.#isClosed) return
      try {
        if (!isPrepared) prepare()
        isPrepared = true
        this.#opened(await this.#open())
        return
      } catch (error) {
        this.#couldNotOpen(error)
      }
    }
  }

  #couldNotOpen(error: unknown): void {
    if (this.#isClosed) return
    const advice = errnoOf(error) === 'ENOSPC' ? 'Free space on its disk' : 'Check its disk and its log'
    const trouble = `its broker cannot start, and tries again every second: ${messageOf(error)}. ${advice}`
    if (trouble !== this.#trouble)
      this.#parts.host.log.error({}, `the broker of this member cannot start; retrying: ${messageOf(error)}`)
    this.#trouble = trouble
  }

  #open(): Promise<MemberBroker> {
    const parts: MemberParts = {
      ...this.#parts,
      advertised: this.#advertised,
      folder: this.#folder,
      bootId: this.#bootId,
      bootMonoMs: this.#bootMonoMs,
      port: this.#port,
      grpc: this.#grpc,
      peers: this.#mesh.peers,
      replication: this.#replication(),
      handlers: this.#handlers(),
      onDamage: (logOffset) => this.#damaged(logOffset),
      // after the present call of the store, and before the next request
      onRefusal: () => queueMicrotask(this.#considerHandOver),
      forcibleEnd: () => this.#view.forcibleEnd,
      events: {
        serve: () => this.#serve(),
        changed: () => this.#changed(),
        ended: (ending) => this.#ended(ending),
      },
    }
    return MemberBroker.open(parts, this.recovery)
  }

  #opened(member: MemberBroker): void {
    const { broker, gateway, node } = member
    this.#member = member
    this.#trouble = ''
    broker.store.features.onChange = () => this.#mesh.report()
    if (node) node.isLeaving = this.#isLeaving
    const { problem } = this.#report
    if (problem !== '' && problem !== REMOVED)
      this.#parts.host.log.warn({}, `this member has a problem: ${problem}`)
    this.#port.opened({ requests: gateway.requests, connectionClosed: (id) => broker.connectionClosed(id) })
    this.#serveKafka(member)
    this.#changed()
    this.#registration.opened(gateway)
    node?.start()
  }

  #replication(): Replication {
    const [view, port] = [this.#view, this.#port]
    const node = (): RaftNode | undefined => this.#node
    return {
      status: () => view.status(),
      get isMasterUp() {
        return port.leader !== undefined
      },
      get term() {
        return view.term
      },
      get neededFrom() {
        return view.neededFrom
      },
      committed: () => new Promise((resolve) => node()?.whenCommitted(resolve)),
      failed: (error) => node()?.failed(error),
      masterLogStart: async () => view.leader?.report?.logStart ?? 0,
    }
  }

  #handlers(): HandlerFamily {
    const check = roleCheck(({ peer }) => this.#parts.mayChangeSettings(peer))
    const changes = {
      transfer: (name: string): void => this.#node && this.#handOver.request(name, this.#node),
      remove: (name: string): void => {
        this.#handOver.checkRemoval(name)
        this.#node?.leadership?.remove(name)
      },
    }
    return memberHandlers(changes, check)
  }
}

function standingOf(member: MemberBroker | undefined): MemberReport['standing'] {
  if (!member) return 'paused'
  if (member.node) return 'running'
  return member.damage === undefined ? 'new' : 'damaged'
}
