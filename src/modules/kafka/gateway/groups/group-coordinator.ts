import { MqError } from '../../../../base/errors.ts'
import { lackOfMemory } from '../../../../base/heap-budget.ts'
import { StepRunner, type Steps } from '../../../../base/steps.ts'
import { ensureRetryTopic } from '../../../../broker/topics/retries/retry-topic.ts'
import { type GroupType, NEW_KAFKA_GROUP } from '../../model/kafka-groups.ts'
import { ErrorCode } from '../codec/error-code.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { topicOf } from '../kafka-topic.ts'
import { Refusal } from '../refusal.ts'
import type { CoordinatedGroup } from './coordinated-group.ts'
import { FetchingGroups } from './fetching-groups.ts'
import { FIND_GROUP, hasConsumers, type Presence } from './group-presence.ts'
import type { Claim, CommitClaim, GroupError } from './group-requests.ts'
import { warnOfLeftMessages } from './left-messages.ts'
import { type GroupKind, LiveGroup } from './live-group.ts'
import { MemberNotices } from './member-notices.ts'
import { OwnerLinks } from './owner-links.ts'
import { RemoteMembers } from './remote-members.ts'
import { UnusedGroups } from './unused-groups.ts'

const MIB = 1024 * 1024

export const GroupLimits = {
  SESSION_MS_MIN: 1000,
  SESSION_MS_MAX: 1_800_000,
  MEMBERS_MAX: 2000,
  PROTOCOLS_MAX: 32,
  /** For what the members of a group declare, and again for their assignments. Both are one line of the journal. */
  GROUP_BYTES_MAX: 4 * MIB,
  ALL_BYTES_MAX: 64 * MIB,
} as const

/** Why a member may not join. The classic protocol has no text for it, so the reason goes to the log. */
export interface Denial {
  readonly error: GroupError
  readonly reason: string
}

interface Admission {
  readonly type: GroupType
  readonly protocolType: string
  /** Whether the group gets one more member. */
  readonly isNew: boolean
  /** What the members will have declared, and how much of that is new. */
  readonly groupBytes: number
  readonly moreBytes: number
}

/** Coordinates the groups of all Kafka clients of a broker. Groups are given by their stored names. */
export class GroupCoordinator {
  readonly fetching: FetchingGroups
  readonly owners: OwnerLinks
  readonly remote: RemoteMembers
  readonly #notices: MemberNotices
  /** What the other broker groups have of a group. Set only within `surveyed`. */
  readonly #elsewhere = new Map<string, readonly Presence[]>()
  readonly #parts: GatewayParts
  readonly #kinds: readonly GroupKind[]
  readonly #live = new Map<string, LiveGroup>()
  #restoring: StepRunner | undefined
  readonly #unused: UnusedGroups
  readonly #untrack: () => void
  #unwatch: (() => void) | undefined
  /** Of all live groups. */
  #bytes = 0
  #isStopped = false

  constructor(parts: GatewayParts, kinds: readonly GroupKind[]) {
    const { broker } = parts
    this.#parts = parts
    this.#kinds = kinds
    this.#untrack = broker.memory.track({ consumers: () => this.#bytes })
    this.fetching = new FetchingGroups(broker.offsets)
    this.owners = new OwnerLinks(parts, (owner) => this.#evictReadersOf(owner))
    this.remote = new RemoteMembers({ ...parts, fetching: this.fetching }, this.owners)
    this.#notices = new MemberNotices(parts, this.owners, {
      names: () => this.#live.keys(),
      membersOf: (name) => this.#live.get(name)?.listed.noticed ?? [],
      evict: (name, reason) => this.#evict(name, reason),
    })
    this.#unused = new UnusedGroups(parts, this.owners, (name) => this.#live.has(name))
    parts.state.kafkaGroups.whenStarted(() => {
      if (this.#isStopped) return
      this.remote.start()
      this.#unwatch = parts.state.slots.watch(() => this.#followSlots())
      this.#followSlots()
    })
  }

  /** Undefined if the group has no Kafka members, or another coordinator. */
  groupOf(name: string): CoordinatedGroup | undefined {
    const group = this.#parts.state.slots.isServed(name) ? this.find(name)?.group : undefined
    return group?.state === 'Empty' ? undefined : group
  }

  /** Undefined if Kafka clients have not used the group. An empty group has the type of its last members. */
  typeOf(name: string): GroupType | undefined {
    const stored = this.#parts.state.kafkaGroups.table.get(name)
    return this.#live.get(name)?.group.type ?? (stored && (stored.type ?? 'classic'))
  }

  /**
   * Runs work for which `exists`, `hasRocketMqMembers` and `admit` also consider the other running broker groups.
   * It runs at once if there are none, or if the group is live.
   * @throws as `find`
   */
  surveyed<Result>(
    name: string,
    work: (elsewhere: readonly Presence[]) => Result | Promise<Result>,
  ): Result | Promise<Result> {
    if (this.find(name) || this.#parts.state.peers.groups.length === 1) return work([])
    return this.owners.askRunning(FIND_GROUP, name, {}).then((elsewhere) => {
      this.#parts.state.slots.refuseUnlessServed(name)
      this.#elsewhere.set(name, elsewhere)
      try {
        return work(elsewhere)
      } finally {
        this.#elsewhere.delete(name)
      }
    })
  }

  exists(name: string): boolean {
    return (
      this.#parts.broker.groups.get(name) !== undefined ||
      this.#elsewhere.get(name)?.some(({ exists }) => exists) === true
    )
  }

  hasRocketMqMembers(name: string): boolean {
    return (
      this.#parts.broker.clients.consumerGroup(name)?.isManaged === false ||
      this.#elsewhere.get(name)?.some(hasConsumers) === true
    )
  }

  /**
   * Checks what all types of groups require of a member that joins or grows. Creates the group if it is new.
   * @returns why the member is refused
   */
  admit(name: string, { groupBytes, isNew, moreBytes, protocolType, type }: Admission): Denial | undefined {
    const { MEMBERS_MAX } = GroupLimits
    const known = this.find(name)
    if (isNew && (known?.group.size ?? 0) >= MEMBERS_MAX)
      return { error: 'GROUP_MAX_SIZE_REACHED', reason: `a group may have at most ${MEMBERS_MAX} members` }
    return (
      this.#typeDenial(
        name,
        type,
        type === 'classic' ? 'INCONSISTENT_GROUP_PROTOCOL' : 'GROUP_ID_NOT_FOUND',
      ) ??
      this.#rocketMqDenial(name, 'INCONSISTENT_GROUP_PROTOCOL') ??
      this.sizeDenial(groupBytes, moreBytes) ??
      this.#create(name, protocolType, type)
    )
  }

  /** Makes a group live for an admitted member. It replaces a live group of that name. Call `changed` afterwards. */
  open<Group extends CoordinatedGroup>(name: string, kind: GroupKind<Group>): LiveGroup<Group> {
    if (this.#live.has(name)) this.unload(name)
    else warnOfLeftMessages(this.#parts, name)
    return this.#open(name, kind)
  }

  /** Ends a live group, and leaves its entry in the table. Its waiting members look for their coordinator again. */
  unload(name: string): void {
    const live = this.#live.get(name)
    if (!live) return
    this.#live.delete(name)
    this.#bytes -= live.countedBytes
    live.end()
  }

  /** Whether a client may read the offsets of a group. Only members of the consumer protocol name themselves. */
  checkFetch(name: string, claim: Claim): GroupError {
    return this.find(name)?.group.checkFetch?.(claim) ?? 'NONE'
  }

  /**
   * Whether a client may commit offsets for a group, also within a transaction (KIP-447). Creates the group if
   * it is new. The offsets themselves go to `KafkaOffsets`.
   */
  checkCommit(name: string, claim: CommitClaim, isTransactional: boolean): GroupError {
    const live = this.find(name)
    const denial =
      this.#typeDenial(name, 'classic', 'GROUP_ID_NOT_FOUND') ??
      this.#rocketMqDenial(name, 'UNKNOWN_MEMBER_ID')
    if (live && !denial) {
      const error = live.group.checkCommit(claim, this.#nowMs, isTransactional)
      if (error !== 'NONE' || live.group.state !== 'Empty') return error
    } else if (!denial && claim.generation >= 0) return 'UNKNOWN_MEMBER_ID'
    const refusal = denial ?? this.#create(name, undefined, 'classic')
    if (refusal) this.logDenial(name, undefined, refusal)
    return refusal?.error ?? 'NONE'
  }

  /** Waiting members are sent to look for the next coordinator, which finds their groups in the table. */
  stop(): void {
    this.#isStopped = true
    this.#notices.stop()
    this.remote.stop()
    this.owners.stop()
    this.#unwatch?.()
    this.#untrack()
    this.#restoring?.stop()
    this.#unused.stop()
    for (const live of this.#live.values()) live.end()
    this.#live.clear()
  }

  get #nowMs(): number {
    return this.#parts.broker.host.clock.monoMs()
  }

  /** Makes the members of a group join again, which returns them to the committed offsets. */
  #evict(name: string, reason: string): void {
    if (!this.#live.has(name)) return
    this.unload(name)
    this.#parts.state.kafkaGroups.dropMembers(name)
    this.#unused.watch()
    this.#parts.log.warn({ group: name, reason }, 'removed all members from a Kafka group')
  }

  #evictReadersOf(owner: string): void {
    const { broker, state } = this.#parts
    const isThere = (topic: string): boolean =>
      topicOf(broker, topic)?.groups.includes(owner) ?? !broker.catalogue.table.log.isWhole
    // members with a protocol of their own name no topics, and can read any
    const mayRead = (topics: readonly string[]): boolean => topics.length === 0 || topics.some(isThere)
    for (const name of state.kafkaGroups.table.all.keys())
      if (this.groupOf(name)?.members.all.some(({ declared }) => mayRead(declared.topics)))
        this.#evict(name, `the log of ${owner} may have lost its end`)
  }

  #followSlots(): void {
    const { broker, log, state } = this.#parts
    for (const name of this.#live.keys()) if (!state.slots.isServed(name)) this.unload(name)
    this.remote.dropServed()
    this.#restoring?.stop()
    this.#restoring = new StepRunner(broker.host.clock)
    this.#restoring.begin(this.#restoreAll(), (error) =>
      log.error({ err: error }, 'could not restore the groups of Kafka clients'),
    )
  }

  *#restoreAll(): Steps {
    for (const name of this.#parts.state.kafkaGroups.table.all.keys()) {
      if (this.#parts.state.slots.isServed(name) && !this.find(name)) this.#unused.watch()
      yield
    }
  }

  /**
   * Returns a group that is live, or whose stored members are still to be restored.
   * @throws MqError shuttingDown; notLeader if the group has another coordinator
   */
  find(name: string): LiveGroup | undefined {
    if (this.#isStopped) throw new MqError('shuttingDown', 'the broker is shutting down')
    this.#parts.state.slots.refuseUnlessServed(name)
    const known = this.#live.get(name)
    const { kafkaGroups } = this.#parts.state
    const stored = kafkaGroups.table.get(name)
    if (known || !stored?.members) return known
    // the gateway is loaded for its first client, which may come when their sessions have ended
    const kind = this.#kinds.find(({ type }) => type === this.typeOf(name))
    const live = kind && kafkaGroups.hasMembers(name) ? this.#open(name, kind) : undefined
    if (live) this.changed(live)
    if (this.#live.has(name)) return live
    kafkaGroups.dropMembers(name)
    return undefined
  }

  #open<Group extends CoordinatedGroup>(name: string, kind: GroupKind<Group>): LiveGroup<Group> {
    this.remote.drop(name)
    const live = new LiveGroup(
      { ...this.#parts, fetching: this.fetching, notices: this.#notices },
      name,
      kind,
      this.changed,
    )
    this.#live.set(name, live)
    return live
  }

  /** Must be called after each change of a group's size, bytes or deadline. */
  readonly changed = (live: LiveGroup): void => {
    const { bytes, size } = live.group
    this.#bytes += bytes - live.countedBytes
    live.countedBytes = bytes
    if (size > 0) live.arm()
    else {
      this.unload(live.name)
      this.#unused.watch()
    }
  }

  /** Whether an admin has disabled the group, or has forbidden it one of these topics. */
  isPaused(name: string, topics: readonly string[]): boolean {
    const { groups } = this.#parts.broker
    return groups.get(name)?.consumeEnable === false || topics.some((topic) => !groups.mayRead(name, topic))
  }

  /** @param protocolType undefined if the client only commits */
  #create(name: string, protocolType: string | undefined, type: GroupType): Denial | undefined {
    const { groups, topics } = this.#parts.broker
    const { kafkaGroups } = this.#parts.state
    const isNew = !this.exists(name)
    try {
      // mqadmin finds a group and its broker by this topic
      ensureRetryTopic(topics, groups.forUse(name, { expires: true }))
    } catch (error) {
      if (!(error instanceof MqError)) throw error
      const isScarce = error.kind === 'outOfMemory'
      return { error: isScarce ? 'COORDINATOR_NOT_AVAILABLE' : 'GROUP_ID_NOT_FOUND', reason: error.message }
    }
    const isJoining = protocolType !== undefined
    if ((isNew || isJoining) && !kafkaGroups.knows(name))
      kafkaGroups.table.set(name, {
        ...NEW_KAFKA_GROUP,
        ...(type !== 'classic' && { type }),
        protocolType: protocolType ?? '',
        isAutoCreated: isNew && isJoining,
        expires: isNew || undefined,
      })
    this.#unused.used(name)
    return undefined
  }

  /** A share group has no committed offsets, so its name cannot pass to or from another type. */
  #typeDenial(name: string, wanted: GroupType, error: GroupError): Denial | undefined {
    const type = this.typeOf(name)
    if (type === undefined || (type === 'share') === (wanted === 'share')) return undefined
    return { error, reason: `the group is a ${type} group. Delete it first, or use another group` }
  }

  #rocketMqDenial(name: string, error: GroupError): Denial | undefined {
    if (!this.hasRocketMqMembers(name)) return undefined
    return { error, reason: 'the group has RocketMQ members. Stop them first, or use another group' }
  }

  sizeDenial(groupBytes: number, moreBytes: number): Denial | undefined {
    const { ALL_BYTES_MAX, GROUP_BYTES_MAX } = GroupLimits
    if (groupBytes > GROUP_BYTES_MAX) {
      const reason = `the subscriptions of a group, and its assignments, may have at most ${GROUP_BYTES_MAX} bytes, got ${groupBytes}`
      return { error: 'GROUP_MAX_SIZE_REACHED', reason }
    }
    if (moreBytes <= 0) return undefined
    let reason = `the members of all Kafka groups may take at most ${ALL_BYTES_MAX} bytes`
    if (this.#bytes + moreBytes <= ALL_BYTES_MAX) {
      if (this.#parts.broker.memory.admits('consumers', moreBytes, { isTransient: true })) return undefined
      reason = lackOfMemory('consumers')
    }
    return { error: 'COORDINATOR_NOT_AVAILABLE', reason }
  }

  /** librdkafka does not show the message of a refusal, so it is logged too. */
  refusalOf(group: string, peer: string, denial: Denial): Refusal {
    this.logDenial(group, peer, denial)
    return new Refusal(ErrorCode[denial.error], denial.reason)
  }

  logDenial(group: string, peer: string | undefined, { error, reason }: Denial): void {
    this.#parts.log.warn({ group, peer, error, reason }, 'refused a group to a Kafka client')
  }
}
