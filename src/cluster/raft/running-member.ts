import { MqError, messageOf } from '../../base/errors.ts'
import type { Endpoint, Timer } from '../../base/host.ts'
import { StepRunner } from '../../base/steps.ts'
import { waitUntil } from '../../base/wait-until.ts'
import { endpointText } from '../../base/written/address.ts'
import type { Broker } from '../../broker/broker.ts'
import type { Replication } from '../../broker/topics/replication/replication.ts'
import type { RecoverGroupRequest } from '../../protocol/body/recover-group-request.ts'
import { FIRST_LEVEL } from '../../protocol/model/group-features.ts'
import { type Handicap, staysReady } from '../../replication/raft/leader-fitness.ts'
import { type MemberReport, NO_NODE } from '../../replication/raft/links/member-report.ts'
import type { Mesh } from '../../replication/raft/links/mesh.ts'
import type { Peer } from '../../replication/raft/links/peer.ts'
import { RaftFolder } from '../../replication/raft/log/raft-folder.ts'
import type { NodeEndReason } from '../../replication/raft/node-end-reason.ts'
import type { RaftNode } from '../../replication/raft/raft-node.ts'
import { TICK_MS, Timing } from '../../replication/raft/timing.ts'
import { freeSpaceOfPeers } from '../../replication/segments/free-space-call.ts'
import { AwaitsRepair } from '../../store/commit-log/log-damage.ts'
import { usesSegments } from '../../store/segments/segment-files.ts'
import type { ClientPorts } from '../client-ports.ts'
import type { Cluster, RaftMembership } from '../cluster.ts'
import type { AdvertisedAddress, ProcessParts } from '../process-parts.ts'
import { RaftBootstrap } from './bootstrap.ts'
import { GroupView } from './group-view.ts'
import { LeadershipHandOver } from './hand-over.ts'
import { NameGuard } from './identity/name-guard.ts'
import { LeaderRoute } from './leader-route.ts'
import { MemberBroker, type MemberParts } from './member-broker.ts'
import { MemberHealth } from './member-health.ts'
import { listenForMembers, meshOf } from './member-mesh.ts'
import { memberProblem, REMOVED_STORE_TEXT } from './member-problem.ts'
import { planRebuild } from './member-rebuild.ts'
import { MemberRegistration } from './member-registration.ts'
import { MemberRestart, RETRY_MS } from './member-restart.ts'
import { preferredLeadersOf, raftPeersOf } from './raft-peers.ts'

const STOPPING: Handicap = { kind: 'stopping', text: 'this member stops' }

/**
 * A Raft member, from process start to stop. Its ports stay open throughout. Its broker is closed and reopened when it
 * loses the leadership, and after disk errors.
 */
export class RunningMember {
  endpoint: Endpoint | undefined
  /** Runs the steps that open and recover the store. */
  readonly recovery: StepRunner
  readonly #parts: ProcessParts
  readonly #folder: RaftFolder
  /** The machine's boot id. If unknown it is random, so that every new process assumes a power loss. */
  readonly #bootId: string
  readonly #bootMonoMs: number
  readonly #mesh: Mesh
  readonly #ports: ClientPorts
  readonly #view: GroupView
  readonly #guard: NameGuard
  readonly #bootstrap: RaftBootstrap
  readonly #handOver: LeadershipHandOver
  readonly #health: MemberHealth
  readonly #timing: Timing
  readonly #registration: MemberRegistration
  readonly #leaderRoute: LeaderRoute
  readonly #restarts: MemberRestart
  /** The member's current broker. Undefined while it restarts. */
  #member: MemberBroker | undefined
  #advertised: AdvertisedAddress = { host: '', port: 0, ip: '' }
  /** When this member last was the leader. */
  #lastLeadingMs = Number.NEGATIVE_INFINITY
  /** The store's format features. They are kept here so that they are known while the broker restarts. */
  #features = FIRST_LEVEL
  #servesSinceMs = 0
  #timer: Timer | undefined
  #removedMs: number | undefined
  #isLeaving = false
  #needsDrain = false

  constructor(parts: ProcessParts) {
    const { config, host, ports } = parts
    this.#parts = parts
    this.#bootMonoMs = host.clock.monoMs()
    this.recovery = new StepRunner(host.clock)
    this.#folder = new RaftFolder(host.disk, config.values.storePathRootDir)
    this.#bootId = host.bootId ?? host.random.bytes(8).toString('hex')
    this.#ports = ports
    ports.joinGroup(() => this.#view.leaderProblem)
    const timing = new Timing(config.values.raftElectionTimeoutMs)
    this.#timing = timing
    this.#mesh = meshOf(parts, timing, {
      report: () => this.#report,
      changed: (peer) => this.#peerChanged(peer),
      refused: (lineage) => this.#guard.learnLineage(lineage),
      frame: (peer, kind, content) => {
        if (this.#guard.worksWith(peer)) this.#member?.handleFrame(peer, kind, content)
      },
      client: (connection, protocol) => ports.acceptRelayed(connection, protocol),
    })
    const { peers } = this.#mesh
    const common = { config: config.values, peers }
    const guard = new NameGuard({
      ...{ ...common, host, namesrvAddrs: parts.namesrvAddrs, configured: raftPeersOf(config.values) },
      address: () => endpointText(this.#advertised),
      store: () => this.#member,
      onChange: () => this.#admissionChanged(),
    })
    this.#guard = guard
    this.#view = new GroupView({
      guard,
      ...common,
      host,
      member: () => this.#member,
      report: () => this.#report,
    })
    this.#health = new MemberHealth({ ...parts, timing, peers, roster: () => this.#node?.roster })
    this.#handOver = new LeadershipHandOver({
      ...common,
      host,
      ports,
      timing,
      began: () => this.#onRoleChanged(),
    })
    config.onRequest = (values) => this.#handOver.checkPreferred(preferredLeadersOf(values))
    this.#bootstrap = new RaftBootstrap({ ...common, host, guard, folder: this.#folder })
    this.#registration = new MemberRegistration(host, timing)
    const onSuccessor = (): void => this.#registration.onSuccessorLeading()
    this.#leaderRoute = new LeaderRoute({ ...parts, mesh: this.#mesh, view: this.#view, onSuccessor })
    this.#restarts = new MemberRestart(host, async () => this.#opened(await this.#open()))
  }

  get broker(): Broker | undefined {
    return this.#member?.broker
  }

  get cluster(): Cluster | undefined {
    return this.#member?.cluster
  }

  /** Why clients should use another broker; undefined if they can use this one. */
  get refusal(): string | undefined {
    if (this.#ports.leader === undefined) return this.#view.leaderProblem
    const { problem } = this.#report
    const handicap = this.#member?.fitness.handicap
    const isReady = problem === '' || (problem === handicap?.text && staysReady(handicap))
    return isReady ? this.broker?.refusal : problem
  }

  /** Opens the store and all ports. If that fails, `close` stops what is already running. */
  async start(): Promise<void> {
    const { ports, setup } = this.#parts
    this.#advertised = await setup.advertised(await ports.reserve())
    const member = await this.#open()
    this.#member = member
    this.#guard.opened(member)
    await member.membership.prepare()
    this.endpoint = await ports.listen()
    await listenForMembers(this.#mesh, this.#parts)
    this.#opened(member)
    this.#tick()
    await this.#registration.settled
  }

  /** Hands over the leadership, forwards requests until clients know the new leader, and stops. */
  async close(): Promise<void> {
    this.#isLeaving = true
    this.#registration.leave()
    if (this.#timer) {
      this.#mesh.report()
      await this.#handOver.leave(this.#member)
      await this.#linger()
    }
    await Promise.all([this.#guard.close(), this.#registration.stop()])
    this.#needsDrain = true
    if (this.#timer) this.#mesh.report()
    this.#ports.drain()
    if (this.#ports.leader === 'self') this.broker?.lifecycle.refuseWaiting()
    await this.#ports.stop()
    this.recovery.stop()
    this.#timer?.cancel()
    await this.#restarts.close()
    const member = this.#member
    this.#member = undefined
    await member?.close(true)
    await Promise.all([member?.cluster.close(), this.#registration.stop(), this.#mesh.close()])
  }

  get #node(): RaftNode | undefined {
    return this.#member?.node
  }

  get #report(): MemberReport {
    const { config, ports, processId } = this.#parts
    const member = this.#member
    const node = member?.node?.report ?? NO_NODE
    const store = member?.broker.store
    const standing = memberStateOf(member)
    const isRemoved = standing === 'running' && this.#view.isRemoved(node)
    return {
      standing,
      // Do not put this spread first: Node.js 20 is very slow to add fields to an object that begins with one.
      ...node,
      ...this.#health.report,
      isServing: node.isServing && !this.#handOver.isRunning,
      address: endpointText(this.#advertised),
      ports: ports.report,
      needsDrain: this.#needsDrain,
      processId,
      lineage: this.#guard.lineage,
      problem:
        this.#guard.fence ||
        this.#restarts.problem ||
        this.#bootstrap.problem ||
        memberProblem(member, isRemoved),
      peers: [...raftPeersOf(config.values).keys()].sort(),
      links: this.#view.links,
      preferred: this.#handOver.preferred,
      features: member?.broker.store.features.state ?? this.#features,
      isDiverged: member?.divergence !== undefined,
      hasTables: member?.broker.topics.isFound ?? false,
      logStart: store?.log.minOffset ?? 0,
      expiredEnd: store && usesSegments(store) ? store.expiredEnd : undefined,
      logEnd: store?.log.end ?? 0,
      electionAgesMs: this.#view.electionAgesMs,
      servedMs: Math.round(this.#parts.host.clock.monoMs() - this.#servesSinceMs),
    }
  }

  async #linger(): Promise<void> {
    const { config, host, ports } = this.#parts
    // Count the linger time from the removal too, because the member is in some clients' routes until then.
    const listedMs = Math.max(this.#lastLeadingMs, this.#removedMs ?? Number.NEGATIVE_INFINITY)
    const leftMs = listedMs + config.values.raftLingerMs - host.clock.monoMs()
    const isDone = (): boolean =>
      ports.leader === 'self' || ports.relayedCount === 0 || (!ports.leader && !ports.waitsForLeader)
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
    this.#health.tick()
    this.#guard.tick()
    const member = this.#member
    if (member && !member.node && !this.#isLeaving && this.#guard.fence === '') this.#enterGroup(member)
    if (this.#guard.isAdmitted || !member?.node) member?.tick(this.#view.leader)
    this.#considerHandOver()
    this.#ports.tick()
    this.#registration.tick()
  }

  readonly #considerHandOver = (): void => {
    const member = this.#member
    if (this.#ports.leader === 'self' && member?.node) this.#handOver.tick(member, member.node)
  }

  /** Makes a store that is in no Raft group found, join or rejoin one, as soon as it can. */
  #enterGroup(member: MemberBroker): void {
    const rejoin = this.#bootstrap.rejoinAction(member)
    if (rejoin) this.#restart(member, rejoin, 0)
    if (rejoin || member.damage !== undefined) return
    try {
      if (!this.#bootstrap.tick(member, this.#report)) return
    } catch (error) {
      this.#ended({ kind: 'failed', error })
      return
    }
    this.#guard.opened(member)
    this.#guard.review()
    this.#onRoleChanged()
  }

  #admissionChanged(): void {
    if (this.#guard.isAdmitted) this.#node?.start()
    else if (this.#node?.leadership) this.#node.end({ kind: 'outdated' })
    this.#onRoleChanged()
    this.#registration.groupChanged()
  }

  #recover(order: RecoverGroupRequest): void {
    const member = this.#member
    if (!member || this.#isLeaving) throw new MqError('busy', 'this member starts or stops. Try again')
    this.#bootstrap.recover(member, this.#report, order)
    if (this.#bootstrap.isRecovering && memberStateOf(member) !== 'new')
      this.#restart(member, () => this.#folder.clear(), 0)
  }

  #peerChanged(peer: Peer): void {
    if (this.#health.peerChanged(peer, peer === this.#view.leader)) this.#mesh.report()
    if (!peer.report || peer.report.standing === 'paused') this.#member?.calls.disconnected(peer.name)
    this.#guard.learnLineage(peer.report?.lineage)
    this.#node?.peerChanged(peer)
    this.#updateLeaderRoute()
  }

  /** Called when the role of this member has changed. */
  #onRoleChanged(): void {
    this.#updateLeaderRoute()
    this.#mesh.report()
  }

  #updateLeaderRoute(): void {
    const own = this.#report
    if (own.problem === REMOVED_STORE_TEXT && this.#removedMs === undefined) {
      this.#parts.host.log.warn({}, `this member has a problem: ${REMOVED_STORE_TEXT}`)
      this.#removedMs = this.#parts.host.clock.monoMs()
    }
    this.#leaderRoute.update(own)
  }

  #serve(): void {
    const member = this.#member
    const node = member?.node
    if (!member || !node) return
    member.lead()
    this.#servesSinceMs = this.#parts.host.clock.monoMs()
    this.#parts.host.log.info({ term: node.report.term }, 'this member is the leader')
    this.#ports.serve((callback) => node.whenCommitted(callback))
    this.#onRoleChanged()
    this.#registration.leads()
  }

  #ended(ending: NodeEndReason): void {
    const { log } = this.#parts.host
    const member = this.#member
    if (!member) return
    if (ending.kind === 'outdated') this.#restart(member, () => undefined, 0)
    else if (ending.kind === 'tooFarBehind') this.#restart(member, () => this.#bootstrap.empty(member), 0)
    else if (ending.kind === 'diverged') this.#restart(member, () => this.#folder.markDiverged(ending), 0)
    else if (ending.error instanceof AwaitsRepair) {
      member.broker.store.damage.requireRepair()
      this.#restart(member, () => undefined, 0)
    } else {
      const { error } = ending
      const isDamage = error instanceof MqError && error.kind === 'storeUnreadable'
      this.#restarts.problem = `its broker has failed, and starts again: ${messageOf(error)}`
      log.error({ err: error }, `the broker of this member has failed, and starts again: ${messageOf(error)}`)
      this.#restart(member, () => isDamage && this.#folder.markDamaged(messageOf(error)), RETRY_MS)
    }
  }

  /** Restarts the member's broker. @param prepare called while the store is closed */
  #restart(member: MemberBroker, prepare: () => void, pauseMs: number): void {
    const { clock, log } = this.#parts.host
    const wasLeader = !member.broker.role.isSlave
    if (wasLeader) {
      this.#lastLeadingMs = clock.monoMs()
      log.info(
        {},
        'this member is no longer the leader: its broker shuts down, and starts again as a follower',
      )
    }
    this.#features = member.broker.store.features.state
    this.#member = undefined
    member.abandon()
    this.#registration.onBrokerClosing(wasLeader)
    const { handicap } = this.#health
    const rests = wasLeader && handicap?.kind === 'slowDisk'
    if (rests) this.#restarts.problem ||= handicap.text
    this.#onRoleChanged()
    this.#restarts.begin(
      member,
      prepare,
      pauseMs,
      rests ? this.#health.waitForClientsToLeave(() => this.#isLeaving) : undefined,
    )
  }

  #open(): Promise<MemberBroker> {
    const parts: MemberParts = {
      ...this.#parts,
      advertised: this.#advertised,
      folder: this.#folder,
      bootId: this.#bootId,
      bootMonoMs: this.#bootMonoMs,
      peers: this.#mesh.peers,
      timing: this.#timing,
      syncTimes: this.#health.syncTimes,
      handicap: () => (this.#isLeaving ? STOPPING : this.#health.handicap),
      replication: this.#replication(),
      membership: this.#raftMembership(),
      group: this.#guard,
      // Consider a handover after the store's current call, but before the next request.
      onRefusal: () => void Promise.resolve().then(this.#considerHandOver),
      forcibleEnd: () => this.#view.forcibleEnd,
      sortableEnd: (isUrgent) => this.#view.sortableEnd(isUrgent),
      events: {
        serve: () => this.#serve(),
        changed: () => this.#onRoleChanged(),
        ended: (ending) => this.#ended(ending),
      },
    }
    return MemberBroker.open(parts, this.recovery)
  }

  #opened(member: MemberBroker): void {
    const { broker, cluster, node } = member
    this.#member = member
    this.#guard.opened(member)
    member.fitness.add(() => this.#guard.handicap)
    this.#restarts.problem = ''
    broker.store.features.onChange = () => this.#mesh.report()
    const { problem } = this.#report
    if (problem !== '' && problem !== REMOVED_STORE_TEXT)
      this.#parts.host.log.warn({}, `this member has a problem: ${problem}`)
    this.#ports.opened(broker, cluster)
    this.#ports.serve()
    member.membership.open()
    this.#onRoleChanged()
    this.#registration.opened(cluster)
    if (this.#guard.isAdmitted) node?.start()
  }

  #replication(): Replication {
    const [view, ports] = [this.#view, this.#ports]
    const node = (): RaftNode | undefined => this.#node
    return {
      status: () => view.status(),
      get isMasterUp() {
        return ports.leader !== undefined
      },
      get replicaCount() {
        return view.replicaCount
      },
      get term() {
        return view.term
      },
      get neededFrom() {
        return view.neededFrom
      },
      committed: () => new Promise((resolve) => node()?.whenCommitted(resolve)),
      failed: (error) => node()?.failed(error),
      roomOfOthers: () => this.#member && freeSpaceOfPeers(this.#member.calls),
      masterLogStart: async () => view.leaderExpiredEnd,
    }
  }

  #raftMembership(): RaftMembership {
    return {
      nodes: () => this.#view.nodes(),
      transfer: (name: string): void => this.#node && this.#handOver.request(name, this.#node),
      preferredLeaders: () => preferredLeadersOf(this.#parts.config.values),
      renouncePreference: () => this.#handOver.renounce(),
      recover: (order) => this.#recover(order),
      rebuild: (): string[] => {
        const member = this.#member
        if (!member) throw new MqError('busy', 'the broker of this member starts again. Try again')
        const parts = { host: this.#parts.host, folder: this.#folder, store: member.broker.store }
        const notes = planRebuild(parts, member.divergence, this.#view.leader !== undefined)
        // Restart one tick later, so that the response is sent first.
        parts.host.clock.after(TICK_MS, () => member === this.#member && this.#ended({ kind: 'outdated' }))
        return notes
      },
      remove: (name: string): void => {
        this.#handOver.checkRemoval(name)
        this.#node?.leadership?.remove(name)
      },
    }
  }
}

function memberStateOf(member: MemberBroker | undefined): MemberReport['standing'] {
  if (!member) return 'paused'
  if (member.node) return 'running'
  return member.damage === undefined ? 'new' : 'damaged'
}
