import { copiedString } from '../../base/own-memory.ts'
import type { GroupState } from '../../protocol/frame/group-state.ts'
import { MASTER_ID } from '../../protocol/model/master-id.ts'
import { BROKER_LIMITS, type Broker, type BrokerMember, type BrokerTable } from './broker-table.ts'
import { checkName } from './name-limits.ts'
import type { TopicRoutes } from './topic-routes.ts'

/** A Raft member counts as leaderless after reporting no leader for this long. Elections take less time. */
const LEADERLESS_MS = 5000

export interface KeptGroup {
  readonly cluster: string
  /** Cluster id of the group's catalogue. Empty if it has no catalogue; undefined if the group runs version 0.12.0. */
  readonly catalogue: string | undefined
}

/** Broker groups whose queues stay in producers' routes while leaderless or down, so that keys keep their queues. */
export class KeptGroups {
  /** Called when a group is added, changed or forgotten. */
  onChange: () => void = () => undefined
  /** Whether a broker that was registered before had to register anew, which suggests a NameServer restart. */
  hasBrokerReregistered = false
  /** Whether the Raft members register with no other NameServer, so that clients have none to switch to. */
  isOnlyNamesrv = false
  readonly #groups = new Map<string, KeptGroup>()
  readonly #brokers: BrokerTable
  readonly #topics: TopicRoutes

  constructor(brokers: BrokerTable, topics: TopicRoutes) {
    this.#brokers = brokers
    this.#topics = topics
  }

  get all(): ReadonlyMap<string, KeptGroup> {
    return this.#groups
  }

  /**
   * Records the group state that a member reported in a registration or heartbeat.
   * @throws MqError invalidParameter
   */
  recordGroupState(
    broker: Broker,
    member: BrokerMember,
    state: GroupState | undefined,
    isNew: boolean,
  ): void {
    const isMaster = member.brokerId === MASTER_ID
    // Clear the time of the last known leader: a member downgraded to 0.12.0 never renews it, so looks leaderless.
    if (state?.hasLeader === undefined) member.ledMs = undefined
    if (!state) {
      // A Raft member of version 0.12.0 reports no state before it has joined, and must not count as a slave.
      broker.hasSlaves ||= !isMaster && !isRaftGroup(broker)
      if (isMaster || broker.hasSlaves) this.forget(broker.name)
      return
    }
    const { catalogue, groups, hasLeader } = state
    this.hasBrokerReregistered ||= isNew && state.wasRegistered
    if (catalogue) checkName('catalogue', catalogue)
    if (hasLeader !== undefined) this.#recordRaftState(member, state)
    const isKept = !broker.hasSlaves || isRaftGroup(broker)
    if (isKept && (isMaster || !this.#groups.has(broker.name)))
      this.add(broker.name, { cluster: broker.clusterName, catalogue: catalogue && copiedString(catalogue) })
    if (groups) this.#forgetRemoved(catalogue, new Set(groups))
  }

  #recordRaftState(member: BrokerMember, { hasLeader, hasOneNamesrv }: GroupState): void {
    this.isOnlyNamesrv = hasOneNamesrv
    if (hasLeader || member.ledMs === undefined) member.ledMs = member.seenMs
  }

  #forgetRemoved(catalogue: string | undefined, listed: ReadonlySet<string>): void {
    for (const [name, group] of this.#groups) {
      // Groups of version 0.12.0 report no catalogue id. Assume that such a group, once down, was in this catalogue.
      const isOwn = group.catalogue === undefined ? !this.#brokers.get(name) : group.catalogue === catalogue
      if (isOwn && !listed.has(name)) this.forget(name)
    }
  }

  add(name: string, group: KeptGroup): void {
    const before = this.#groups.get(name)
    if (before?.cluster === group.cluster && before.catalogue === group.catalogue) return
    if (!before && this.#groups.size >= BROKER_LIMITS.brokersMax) return
    this.#groups.set(name, group)
    this.onChange()
  }

  /** Stops keeping a group's queues. They leave the routes now if it is down, or else with its last member. */
  forget(name: string): void {
    if (!this.#groups.delete(name)) return
    if (this.#brokers.get(name)) this.#topics.dropKept(name)
    else this.#topics.removeBrokers(new Set([name]))
    this.onChange()
  }

  /** Returns the master's address, or else that of the member most likely able to forward requests to a leader. */
  sendAddressOf(name: string, nowMs: number): string | undefined {
    const members = [...(this.#brokers.get(name)?.members.values() ?? [])]
    const led = members.filter(({ ledMs = nowMs }) => nowMs - ledMs < LEADERLESS_MS)
    const master = led.find(({ brokerId }) => brokerId === MASTER_ID)
    return (master ?? led.sort((one, other) => (other.ledMs ?? 0) - (one.ledMs ?? 0))[0])?.address
  }

  /** Whether a group has several registered members but no leader. False at an isolated or the only NameServer. */
  isLeaderless(name: string, nowMs: number): boolean {
    const hasSeveral = this.#groups.has(name) && (this.#brokers.get(name)?.members.size ?? 0) > 1
    return hasSeveral && !this.sendAddressOf(name, nowMs) && !this.isOnlyNamesrv && !this.isIsolated(nowMs)
  }

  downWithoutCatalogue(): string[] {
    return [...this.#groups].flatMap(([name, { catalogue }]) =>
      catalogue || this.#brokers.get(name) ? [] : name,
    )
  }

  /** Whether this NameServer seems cut off from the cluster: it has only Raft groups, and none has a leader. */
  isIsolated(nowMs: number): boolean {
    const brokers = [...this.#brokers.all()]
    // Judge only Raft groups, because only their members send a heartbeat every second.
    const isUnusable = (each: Broker): boolean => isRaftGroup(each) && !this.sendAddressOf(each.name, nowMs)
    return !this.isOnlyNamesrv && brokers.length > 0 && brokers.every(isUnusable)
  }
}

function isRaftGroup({ members }: Broker): boolean {
  return [...members.values()].some(({ ledMs, raftGroup }) => ledMs !== undefined || raftGroup !== undefined)
}
