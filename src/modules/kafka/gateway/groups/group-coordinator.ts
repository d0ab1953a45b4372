import { MqError } from '../../../../base/errors.ts'
import { outOfMemoryText } from '../../../../base/heap-budget.ts'
import { StepRunner, type Steps } from '../../../../base/steps.ts'
import { ensureRetryTopic } from '../../../../broker/topics/retries/retry-topic.ts'
import { type GroupType, NEW_KAFKA_GROUP } from '../../model/kafka-groups.ts'
import { ErrorCode } from '../codec/error-code.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { topicOf } from '../kafka-topic.ts'
import { Refusal } from '../refusal.ts'
import type { CoordinatedGroup } from './coordinated-group.ts'
import { FetchingGroups } from './fetching-groups.ts'
import { FIND_GROUP, type GroupPresence, hasConsumers } from './group-presence.ts'
import type { CommitClaim, GenerationClaim, GroupError } from './group-requests.ts'
import { type GroupKind, LiveGroup } from './live-group.ts'
import { MemberListPublisher } from './member-list-publisher.ts'
import { OwnerLinks } from './owner-links.ts'
import { RemoteMembers } from './remote-members.ts'
import { warnOfRocketMqOnlyMessages } from './rocketmq-only-messages.ts'
import { UnusedGroups } from './unused-groups.ts'

const MIB = 1024 * 1024

export const GroupLimits = {
  SESSION_MS_MIN: 1000,
  SESSION_MS_MAX: 1_800_000,
  MEMBERS_MAX: 2000,
  PROTOCOLS_MAX: 32,
  /** Size limit for a group's subscriptions, and separately for its assignments. Both share one journal line. */
  GROUP_BYTES_MAX: 4 * MIB,
  ALL_BYTES_MAX: 64 * MIB,
} as const

/** Why a member may not join. The classic protocol has no error text, so the reason is logged. */
export interface Denial {
  readonly error: GroupError
  readonly reason: string
}

interface JoinCheck {
  readonly type: GroupType
  readonly protocolType: string
  /** Whether the group gets one more member. */
  readonly isNew: boolean
  /** The size of all subscriptions in the group after the join. `moreBytes` is the increase. */
  readonly groupBytes: number
  readonly moreBytes: number
}

/** Coordinates the consumer groups of a broker's Kafka clients. Methods take the groups' stored names. */
export class GroupCoordinator {
  readonly fetching: FetchingGroups
  readonly owners: OwnerLinks
  readonly remote: RemoteMembers
  readonly #memberPublisher: MemberListPublisher
  /** A consumer group's state at the other broker groups. Set only during `withRemotePresence`. */
  readonly #remotePresence = new Map<string, readonly GroupPresence[]>()
  readonly #parts: GatewayParts
  readonly #kinds: readonly GroupKind[]
  readonly #loadedGroups = new Map<string, LiveGroup>()
  #restoring: StepRunner | undefined
  readonly #unusedGroups: UnusedGroups
  readonly #stopMemoryTracking: () => void
  #unwatchSlots: (() => void) | undefined
  /** Estimated memory of all loaded groups. */
  #bytes = 0
  #isStopped = false

  constructor(parts: GatewayParts, kinds: readonly GroupKind[]) {
    const { broker } = parts
    this.#parts = parts
    this.#kinds = kinds
    this.#stopMemoryTracking = broker.memory.track({ consumers: () => this.#bytes })
    this.fetching = new FetchingGroups(broker.offsets)
    this.owners = new OwnerLinks(parts, (owner) => this.#evictReadersOf(owner))
    this.remote = new RemoteMembers({ ...parts, fetching: this.fetching }, this.owners)
    this.#memberPublisher = new MemberListPublisher(parts, this.owners, {
      names: () => this.#loadedGroups.keys(),
      membersOf: (name) => this.#loadedGroups.get(name)?.listed.published ?? [],
      evict: (name, reason) => this.#evict(name, reason),
    })
    this.#unusedGroups = new UnusedGroups(parts, this.owners, (name) => this.#loadedGroups.has(name))
    parts.state.kafkaGroups.whenStarted(() => {
      if (this.#isStopped) return
      this.remote.start()
      this.#unwatchSlots = parts.state.slots.watch(() => this.#onSlotsChanged())
      this.#onSlotsChanged()
    })
  }

  /** Returns a group's state machine. Undefined if it has no Kafka members, or has another coordinator. */
  groupOf(name: string): CoordinatedGroup | undefined {
    const group = this.#parts.state.slots.isServed(name) ? this.find(name)?.group : undefined
    return group?.state === 'Empty' ? undefined : group
  }

  /** Returns a group's type, which an empty group keeps. Undefined if Kafka clients have not used the group. */
  typeOf(name: string): GroupType | undefined {
    const stored = this.#parts.state.kafkaGroups.table.get(name)
    return this.#loadedGroups.get(name)?.group.type ?? (stored && (stored.type ?? 'classic'))
  }

  /**
   * Fetches a consumer group's state from the other running broker groups, so that the checks in `work` see it. Runs
   * `work` at once if there are none, or if the group is loaded.
   * @throws as `find`
   */
  withRemotePresence<Result>(
    name: string,
    work: (elsewhere: readonly GroupPresence[]) => Result | Promise<Result>,
  ): Result | Promise<Result> {
    if (this.find(name) || this.#parts.state.peers.groups.length === 1) return work([])
    return this.owners.askRunning(FIND_GROUP, name, {}).then((elsewhere) => {
      this.#parts.state.slots.refuseUnlessServed(name)
      this.#remotePresence.set(name, elsewhere)
      try {
        return work(elsewhere)
      } finally {
        this.#remotePresence.delete(name)
      }
    })
  }

  exists(name: string): boolean {
    return (
      this.#parts.broker.groups.get(name) !== undefined ||
      this.#remotePresence.get(name)?.some(({ exists }) => exists) === true
    )
  }

  hasRocketMqMembers(name: string): boolean {
    return (
      this.#parts.broker.clients.consumerGroup(name)?.isManaged === false ||
      this.#remotePresence.get(name)?.some(hasConsumers) === true
    )
  }

  /**
   * Runs the checks common to all group types for a joining or growing member. Creates the group if it is new.
   * @returns why the member is refused
   */
  admit(name: string, { groupBytes, isNew, moreBytes, protocolType, type }: JoinCheck): Denial | undefined {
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

  /** Loads a group for an admitted member, replacing any loaded group of that name. Call `changed` afterwards. */
  open<Group extends CoordinatedGroup>(name: string, kind: GroupKind<Group>): LiveGroup<Group> {
    if (this.#loadedGroups.has(name)) this.unload(name)
    else warnOfRocketMqOnlyMessages(this.#parts, name)
    return this.#open(name, kind)
  }

  /** Unloads a group, but keeps its stored entry. Its waiting members get NOT_COORDINATOR. */
  unload(name: string): void {
    const live = this.#loadedGroups.get(name)
    if (!live) return
    this.#loadedGroups.delete(name)
    this.#bytes -= live.countedBytes
    live.end()
  }

  /** Whether a client may read a group's offsets. Only KIP-848 members identify themselves in that request. */
  checkFetch(name: string, claim: GenerationClaim): GroupError {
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

  /** Stops coordinating. Waiting members get NOT_COORDINATOR; the next coordinator restores their groups. */
  stop(): void {
    this.#isStopped = true
    this.#memberPublisher.stop()
    this.remote.stop()
    this.owners.stop()
    this.#unwatchSlots?.()
    this.#stopMemoryTracking()
    this.#restoring?.stop()
    this.#unusedGroups.stop()
    for (const live of this.#loadedGroups.values()) live.end()
    this.#loadedGroups.clear()
  }

  get #nowMs(): number {
    return this.#parts.broker.host.clock.monoMs()
  }

  /** Removes all members of a group, so that they rejoin and resume from the committed offsets. */
  #evict(name: string, reason: string): void {
    if (!this.#loadedGroups.has(name)) return
    this.unload(name)
    this.#parts.state.kafkaGroups.dropMembers(name)
    this.#unusedGroups.scheduleCheck()
    this.#parts.log.warn({ group: name, reason }, 'removed all members from a Kafka group')
  }

  #evictReadersOf(owner: string): void {
    const { broker, state } = this.#parts
    const isThere = (topic: string): boolean =>
      topicOf(broker, topic)?.groups.includes(owner) ?? !broker.catalogue.table.log.isConsistent
    // Members with a custom protocol name no topics, so they may be reading any topic.
    const mayRead = (topics: readonly string[]): boolean => topics.length === 0 || topics.some(isThere)
    for (const name of state.kafkaGroups.table.all.keys())
      if (this.groupOf(name)?.members.all.some(({ declared }) => mayRead(declared.topics)))
        this.#evict(name, `the log of ${owner} may have lost its end`)
  }

  #onSlotsChanged(): void {
    const { broker, log, state } = this.#parts
    for (const name of this.#loadedGroups.keys()) if (!state.slots.isServed(name)) this.unload(name)
    this.remote.dropServed()
    this.#restoring?.stop()
    this.#restoring = new StepRunner(broker.host.clock)
    this.#restoring.begin(this.#restoreAll(), (error) =>
      log.error({ err: error }, 'could not restore the groups of Kafka clients'),
    )
  }

  *#restoreAll(): Steps {
    for (const name of this.#parts.state.kafkaGroups.table.all.keys()) {
      if (this.#parts.state.slots.isServed(name) && !this.find(name)) this.#unusedGroups.scheduleCheck()
      yield
    }
  }

  /**
   * Returns a loaded group, restoring its stored members first if needed.
   * @throws MqError shuttingDown; notLeader if the group has another coordinator
   */
  find(name: string): LiveGroup | undefined {
    if (this.#isStopped) throw new MqError('shuttingDown', 'the broker is shutting down')
    this.#parts.state.slots.refuseUnlessServed(name)
    const known = this.#loadedGroups.get(name)
    const { kafkaGroups } = this.#parts.state
    const stored = kafkaGroups.table.get(name)
    if (known || !stored?.members) return known
    // Stored members may have timed out already, because the gateway is only loaded when its first client connects.
    const kind = this.#kinds.find(({ type }) => type === this.typeOf(name))
    const live = kind && kafkaGroups.hasMembers(name) ? this.#open(name, kind) : undefined
    if (live) this.changed(live)
    if (this.#loadedGroups.has(name)) return live
    kafkaGroups.dropMembers(name)
    return undefined
  }

  #open<Group extends CoordinatedGroup>(name: string, kind: GroupKind<Group>): LiveGroup<Group> {
    this.remote.drop(name)
    const live = new LiveGroup(
      { ...this.#parts, fetching: this.fetching, notices: this.#memberPublisher },
      name,
      kind,
      this.changed,
    )
    this.#loadedGroups.set(name, live)
    return live
  }

  /** Updates a group's timer and memory count. Must be called after each change of its size, bytes or deadline. */
  readonly changed = (live: LiveGroup): void => {
    const { bytes, size } = live.group
    this.#bytes += bytes - live.countedBytes
    live.countedBytes = bytes
    if (size > 0) live.arm()
    else {
      this.unload(live.name)
      this.#unusedGroups.scheduleCheck()
    }
  }

  /** Whether an admin has disabled the group, or has forbidden it to read one of these topics. */
  isPaused(name: string, topics: readonly string[]): boolean {
    const { groups } = this.#parts.broker
    return groups.get(name)?.consumeEnable === false || topics.some((topic) => !groups.mayRead(name, topic))
  }

  /** Creates a group if it is new. @param protocolType undefined if the client only commits offsets */
  #create(name: string, protocolType: string | undefined, type: GroupType): Denial | undefined {
    const { groups, topics } = this.#parts.broker
    const { kafkaGroups } = this.#parts.state
    const isNew = !this.exists(name)
    try {
      // RocketMQ's mqadmin finds a group and its broker through the group's retry topic.
      ensureRetryTopic(topics, groups.getOrCreate(name, { expires: true }))
    } catch (error) {
      if (!(error instanceof MqError)) throw error
      const isScarce = error.kind === 'outOfMemory'
      return { error: isScarce ? 'COORDINATOR_NOT_AVAILABLE' : 'GROUP_ID_NOT_FOUND', reason: error.message }
    }
    const isJoining = protocolType !== undefined
    if ((isNew || isJoining) && !kafkaGroups.hasEntry(name))
      kafkaGroups.table.set(name, {
        ...NEW_KAFKA_GROUP,
        ...(type !== 'classic' && { type }),
        protocolType: protocolType ?? '',
        isAutoCreated: isNew && isJoining,
        expires: isNew || undefined,
      })
    this.#unusedGroups.markUsed(name)
    return undefined
  }

  /** Refuses to mix share groups with other group types, because a share group has no committed offsets. */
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
      reason = outOfMemoryText('consumers')
    }
    return { error: 'COORDINATOR_NOT_AVAILABLE', reason }
  }

  /** Turns a denial into a Refusal. It is logged too, because librdkafka does not show the error message. */
  refusalOf(group: string, peer: string, denial: Denial): Refusal {
    this.logDenial(group, peer, denial)
    return new Refusal(ErrorCode[denial.error], denial.reason)
  }

  logDenial(group: string, peer: string | undefined, { error, reason }: Denial): void {
    this.#parts.log.warn({ group, peer, error, reason }, 'refused a group to a Kafka client')
  }
}
