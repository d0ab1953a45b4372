import { copiedString } from '../../base/own-memory.ts'
import type { GroupState } from '../../protocol/frame/group-state.ts'
import { MASTER_ID } from '../../protocol/model/master-id.ts'
import { BROKER_LIMITS, type Broker, type BrokerMember, type BrokerTable } from './broker-table.ts'
import { checkName } from './name-limits.ts'
import type { TopicRoutes } from './topic-routes.ts'

/** A member that has not stated a leader for this long has none. An election is shorter. */
const LEADERLESS_MS = 5000

export interface KeptGroup {
  readonly cluster: string
  /** See `GroupState`. */
  readonly catalogue: string | undefined
}

/** The groups whose queues stay in the routes of producers while they have no leader, or are down. */
export class KeptGroups {
  /** Called when a group is added, changed or forgotten. */
  onChange: () => void = () => undefined
  /** Whether a running broker has found this NameServer without its entry, as after a restart. */
  hasReturned = false
  /** Whether Raft members know no other NameServer, to which their clients could change. */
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
   * Takes what a registered member has stated.
   * @throws MqError invalidParameter
   */
  note(broker: Broker, member: BrokerMember, state: GroupState | undefined, isNew: boolean): void {
    const isMaster = member.brokerId === MASTER_ID
    // a member that has gone back to 0.12.0 would never renew it
    if (state?.hasLeader === undefined) member.ledMs = undefined
    if (!state) {
      // a member of 0.12.0 states nothing before it has joined its Raft group
      broker.hasSlaves ||= !isMaster && !isRaftGroup(broker)
      if (isMaster || broker.hasSlaves) this.forget(broker.name)
      return
    }
    const { catalogue, groups, hasLeader } = state
    this.hasReturned ||= isNew && state.wasRegistered
    if (catalogue) checkName('catalogue', catalogue)
    if (hasLeader !== undefined) this.#noteRaftMember(member, state)
    const isKept = !broker.hasSlaves || isRaftGroup(broker)
    if (isKept && (isMaster || !this.#groups.has(broker.name)))
      this.add(broker.name, { cluster: broker.clusterName, catalogue: catalogue && copiedString(catalogue) })
    if (groups) this.#forgetRemoved(catalogue, new Set(groups))
  }

  #noteRaftMember(member: BrokerMember, { hasLeader, hasOneNamesrv }: GroupState): void {
    this.isOnlyNamesrv = hasOneNamesrv
    if (hasLeader || member.ledMs === undefined) member.ledMs = member.seenMs
  }

  #forgetRemoved(catalogue: string | undefined, listed: ReadonlySet<string>): void {
    for (const [name, group] of this.#groups) {
      // a group of 0.12.0 may have been in this catalogue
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

  /** The group leaves the routes now if it is down, and otherwise with its last member. */
  forget(name: string): void {
    if (!this.#groups.delete(name)) return
    if (this.#brokers.get(name)) this.#topics.dropKept(name)
    else this.#topics.removeBrokers(new Set([name]))
    this.onChange()
  }

  /** Returns the master, or else the member that can most likely pass requests on to a leader. */
  leadOf(name: string, nowMs: number): string | undefined {
    const members = [...(this.#brokers.get(name)?.members.values() ?? [])]
    const led = members.filter(({ ledMs = nowMs }) => nowMs - ledMs < LEADERLESS_MS)
    const master = led.find(({ brokerId }) => brokerId === MASTER_ID)
    return (master ?? led.sort((one, other) => (other.ledMs ?? 0) - (one.ledMs ?? 0))[0])?.address
  }

  /** Whether several members of a group are registered and none has a leader, unless this NameServer may be at fault. */
  hangs(name: string, nowMs: number): boolean {
    const hasSeveral = this.#groups.has(name) && (this.#brokers.get(name)?.members.size ?? 0) > 1
    return hasSeveral && !this.leadOf(name, nowMs) && !this.isOnlyNamesrv && !this.isIsolated(nowMs)
  }

  downWithoutCatalogue(): string[] {
    return [...this.#groups].flatMap(([name, { catalogue }]) =>
      catalogue || this.#brokers.get(name) ? [] : name,
    )
  }

  /** Whether Raft groups are registered, and no broker is usable. The machine may be cut off from the others. */
  isIsolated(nowMs: number): boolean {
    const brokers = [...this.#brokers.all()]
    // only Raft members send a heartbeat every second
    const isUnusable = (each: Broker): boolean => isRaftGroup(each) && !this.leadOf(each.name, nowMs)
    return !this.isOnlyNamesrv && brokers.length > 0 && brokers.every(isUnusable)
  }
}

function isRaftGroup({ members }: Broker): boolean {
  return [...members.values()].some(({ ledMs, raftGroup }) => ledMs !== undefined || raftGroup !== undefined)
}
