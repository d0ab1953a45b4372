import { MqError, messageOf } from '../../../base/errors.ts'
import { StepRunner, type Steps } from '../../../base/steps.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { NEW_KAFKA_GROUP, type StoredKafkaGroup } from '../state/kafka-groups.ts'
import type { ClassicGroup, SettledGroup } from './classic-group.ts'
import { FetchingGroups } from './fetching-groups.ts'
import {
  type Claim,
  type GroupError,
  type Identity,
  type JoinRequest,
  type JoinResult,
  refusedJoin,
  refusedSync,
  type SyncRequest,
  type SyncResult,
} from './group-requests.ts'
import { countLeftMessages } from './left-messages.ts'
import { LiveGroup } from './live-group.ts'
import { bytesOf } from './member-set.ts'
import { settledGroupOf } from './stored-group.ts'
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

/** The member id of all clients that wait for a paused group. */
const WAITING_ID = 'the-group-is-paused'

/** Why a member may not join. The protocol has no text for it, so the reason goes to the log. */
interface Denial {
  readonly error: GroupError
  readonly reason: string
}

/** Coordinates the groups of all Kafka clients of a broker. Groups are given by their stored names. */
export class GroupCoordinator {
  readonly fetching: FetchingGroups
  readonly #parts: GatewayParts
  readonly #live = new Map<string, LiveGroup>()
  readonly #restoring: StepRunner
  readonly #unused: UnusedGroups
  /** Of all live groups. */
  #bytes = 0
  #isStopped = false

  constructor(parts: GatewayParts) {
    const { broker, log } = parts
    this.#parts = parts
    this.fetching = new FetchingGroups(broker.offsets)
    this.#restoring = new StepRunner(broker.host.clock)
    this.#unused = new UnusedGroups(parts, (name) => this.#live.has(name))
    parts.state.kafkaGroups.whenStarted(() =>
      this.#restoring.begin(this.#restoreAll(), (error) =>
        log.error({ err: error }, 'could not restore the groups of Kafka clients'),
      ),
    )
  }

  /** Undefined if the group has no Kafka members. */
  groupOf(name: string): ClassicGroup | undefined {
    const group = this.#find(name)?.group
    return group?.state === 'Empty' ? undefined : group
  }

  hasRocketMqMembers(name: string): boolean {
    return this.#parts.broker.clients.consumerGroup(name)?.isManaged === false
  }

  join(name: string, request: JoinRequest, answer: (result: JoinResult) => void): void {
    const known = this.#find(name)
    const denial = this.#denialOf(name, request, known?.group) ?? this.#create(name, request.protocolType)
    if (denial) {
      this.#log(name, request.address, denial)
      answer(refusedJoin(denial.error, request.memberId))
    } else if (this.#isPaused(name, request.topics)) answer(this.#turnAway(name, request))
    else if (request.memberId === WAITING_ID) answer(refusedJoin('UNKNOWN_MEMBER_ID', WAITING_ID))
    else {
      if (!known) this.#warnOfLeftMessages(name)
      const live = known ?? this.#open(name)
      live.group.join(request, this.#nowMs, answer)
      this.#changed(live)
    }
  }

  sync(name: string, request: SyncRequest, answer: (result: SyncResult) => void): void {
    const live = this.#find(name)
    const bytes = [...request.assignments.values()].reduce((sum, { length }) => sum + length, 0)
    const denial = live && this.#sizeDenial(bytes, bytes)
    if (!live) answer(refusedSync('UNKNOWN_MEMBER_ID'))
    else if (denial) {
      this.#log(name, live.group.members.find(request)?.declared.address, denial)
      answer(refusedSync(denial.error))
    } else {
      live.group.sync(request, this.#nowMs, answer)
      this.#changed(live)
    }
  }

  heartbeat(name: string, claim: Claim): GroupError {
    const live = this.#find(name)
    if (!live) return 'UNKNOWN_MEMBER_ID'
    const error = live.group.heartbeat(claim, this.#nowMs)
    const member = live.group.members.get(claim.memberId)
    if (!member) return error
    live.listed.heard(member)
    // REBALANCE_IN_PROGRESS makes a paused member commit what it has processed, and join again
    return error === 'NONE' && this.#isPaused(name, member.declared.topics) ? 'REBALANCE_IN_PROGRESS' : error
  }

  leave(name: string, identity: Identity): GroupError {
    const live = this.#find(name)
    if (!live) return 'UNKNOWN_MEMBER_ID'
    const error = live.group.leave(identity, this.#nowMs)
    if (error === 'NONE') this.#changed(live)
    return error
  }

  /**
   * Whether a client may commit offsets for a group, also within a transaction (KIP-447). Creates the group if
   * it is new. The offsets themselves go to `KafkaOffsets`.
   */
  checkCommit(name: string, claim: Claim, isTransactional: boolean): GroupError {
    const live = this.#find(name)
    const denial = this.#rocketMqDenial(name, 'UNKNOWN_MEMBER_ID')
    if (live && !denial) {
      const error = live.group.checkCommit(claim, this.#nowMs, isTransactional)
      if (error !== 'NONE' || live.group.state !== 'Empty') return error
    } else if (!denial && claim.generation >= 0) return 'UNKNOWN_MEMBER_ID'
    const refusal = denial ?? this.#create(name, undefined)
    if (refusal) this.#log(name, undefined, refusal)
    return refusal?.error ?? 'NONE'
  }

  /** Waiting members are sent to look for the next coordinator, which finds their groups in the table. */
  stop(): void {
    this.#isStopped = true
    this.#restoring.stop()
    this.#unused.stop()
    for (const live of this.#live.values()) live.end()
    this.#live.clear()
  }

  get #nowMs(): number {
    return this.#parts.broker.host.clock.monoMs()
  }

  *#restoreAll(): Steps {
    for (const name of this.#parts.state.kafkaGroups.table.all.keys()) {
      if (!this.#find(name)) this.#unused.watch()
      yield
    }
  }

  /**
   * Returns a group that is live, or whose stored members are still to be restored.
   * @throws MqError shuttingDown
   */
  #find(name: string): LiveGroup | undefined {
    if (this.#isStopped) throw new MqError('shuttingDown', 'the broker is shutting down')
    const known = this.#live.get(name)
    const { kafkaGroups } = this.#parts.state
    const stored = kafkaGroups.table.get(name)
    if (known || !stored?.members) return known
    // the gateway is loaded for its first client, which may come when their sessions have ended
    const live = kafkaGroups.hasMembers(name) ? this.#open(name) : undefined
    if (live) this.#changed(live)
    if (this.#live.has(name)) return live
    kafkaGroups.dropMembers(name)
    return undefined
  }

  #open(name: string): LiveGroup {
    const stored = this.#parts.state.kafkaGroups.table.get(name) ?? NEW_KAFKA_GROUP
    const live = new LiveGroup(
      { ...this.#parts, fetching: this.fetching },
      name,
      this.#read(name, stored),
      this.#changed,
    )
    this.#live.set(name, live)
    return live
  }

  #read(group: string, stored: StoredKafkaGroup): SettledGroup {
    try {
      return settledGroupOf(stored)
    } catch (error) {
      if (!(error instanceof MqError)) throw error
      this.#parts.log.warn(
        { group, error: messageOf(error) },
        'the stored members of a Kafka group are unreadable; they will join again',
      )
      return settledGroupOf({ ...stored, members: '' })
    }
  }

  readonly #changed = (live: LiveGroup): void => {
    const { bytes, size } = live.group
    const counted = size === 0 ? 0 : bytes
    this.#bytes += counted - live.countedBytes
    live.countedBytes = counted
    if (size > 0) live.arm()
    else {
      live.end()
      this.#live.delete(live.name)
      this.#unused.watch()
    }
  }

  /** Whether an admin has disabled the group, or has forbidden it one of these topics. */
  #isPaused(name: string, topics: readonly string[]): boolean {
    const { groups } = this.#parts.broker
    return groups.get(name)?.consumeEnable === false || topics.some((topic) => !groups.mayRead(name, topic))
  }

  /**
   * Makes a member of a paused group give up its partitions, and then lets it retry. A cooperative one keeps them
   * while it joins: Java's client until it is unknown, librdkafka until it gets a new id.
   */
  #turnAway(name: string, request: JoinRequest): JoinResult {
    const { asksForId, memberId } = request
    this.leave(name, request)
    if (memberId === '' && asksForId) return refusedJoin('MEMBER_ID_REQUIRED', WAITING_ID)
    const isWaiting = memberId === '' || memberId === WAITING_ID
    return refusedJoin(isWaiting ? 'COORDINATOR_LOAD_IN_PROGRESS' : 'UNKNOWN_MEMBER_ID', memberId)
  }

  /** @param protocolType undefined if the client only commits */
  #create(name: string, protocolType: string | undefined): Denial | undefined {
    const { groups, retry } = this.#parts.broker
    const { kafkaGroups } = this.#parts.state
    const isNew = !groups.get(name)
    try {
      // mqadmin finds a group and its broker by this topic
      retry.retryTopic(groups.forUse(name))
    } catch (error) {
      if (!(error instanceof MqError)) throw error
      return { error: 'GROUP_ID_NOT_FOUND', reason: error.message }
    }
    const isJoining = protocolType !== undefined
    if ((isNew || isJoining) && !kafkaGroups.knows(name))
      kafkaGroups.table.set(name, {
        ...NEW_KAFKA_GROUP,
        protocolType: protocolType ?? '',
        isAutoCreated: isNew && isJoining,
        expires: isNew || undefined,
      })
    this.#unused.used(name)
    return undefined
  }

  #denialOf(name: string, request: JoinRequest, group: ClassicGroup | undefined): Denial | undefined {
    const { MEMBERS_MAX, PROTOCOLS_MAX, SESSION_MS_MAX, SESSION_MS_MIN } = GroupLimits
    const { protocols, protocolType, sessionTimeoutMs } = request
    if (sessionTimeoutMs < SESSION_MS_MIN || sessionTimeoutMs > SESSION_MS_MAX) {
      const reason = `session.timeout.ms must be from ${SESSION_MS_MIN} to ${SESSION_MS_MAX}, got ${sessionTimeoutMs}`
      return { error: 'INVALID_SESSION_TIMEOUT', reason }
    }
    if (protocolType === '' || protocols.length === 0 || protocols.length > PROTOCOLS_MAX) {
      const reason = `a member needs a protocol type and 1 to ${PROTOCOLS_MAX} assignors, got ${protocols.length}`
      return { error: 'INCONSISTENT_GROUP_PROTOCOL', reason }
    }
    if (group && group.size >= MEMBERS_MAX && group.isNew(request))
      return { error: 'GROUP_MAX_SIZE_REACHED', reason: `a group may have at most ${MEMBERS_MAX} members` }
    const before = group?.members.find(request)?.declared
    const moreBytes = bytesOf(request) - (before ? bytesOf(before) : 0)
    return (
      this.#rocketMqDenial(name, 'INCONSISTENT_GROUP_PROTOCOL') ??
      this.#sizeDenial((group?.members.bytes ?? 0) + moreBytes, moreBytes)
    )
  }

  #rocketMqDenial(name: string, error: GroupError): Denial | undefined {
    if (!this.hasRocketMqMembers(name)) return undefined
    return { error, reason: 'the group has RocketMQ members. Stop them first, or use another group' }
  }

  #sizeDenial(groupBytes: number, moreBytes: number): Denial | undefined {
    const { ALL_BYTES_MAX, GROUP_BYTES_MAX } = GroupLimits
    if (groupBytes > GROUP_BYTES_MAX) {
      const reason = `the subscriptions of a group, and its assignments, may have at most ${GROUP_BYTES_MAX} bytes, got ${groupBytes}`
      return { error: 'GROUP_MAX_SIZE_REACHED', reason }
    }
    if (moreBytes <= 0 || this.#bytes + moreBytes <= ALL_BYTES_MAX) return undefined
    const reason = `the members of all Kafka groups may take at most ${ALL_BYTES_MAX} bytes`
    return { error: 'COORDINATOR_NOT_AVAILABLE', reason }
  }

  #warnOfLeftMessages(group: string): void {
    const { broker, log } = this.#parts
    try {
      const messages = countLeftMessages(broker, group)
      if (messages === 0) return
      log.warn(
        { group, messages },
        'a Kafka client joins a group that has retries or popped messages; only RocketMQ consumers get those',
      )
    } catch (error) {
      if (!(error instanceof MqError)) throw error
      log.warn({ group, error: error.message }, 'could not count the retries of a group')
    }
  }

  #log(group: string, peer: string | undefined, { error, reason }: Denial): void {
    this.#parts.log.warn({ group, peer, error, reason }, 'refused a group to a Kafka client')
  }
}
