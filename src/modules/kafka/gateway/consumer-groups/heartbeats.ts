import { topicAccess } from '../../../../auth/accesses.ts'
import { MqError } from '../../../../base/errors.ts'
import { CONSUMER_PROTOCOL } from '../../../../base/release.ts'
import { storedTopicsOf } from '../../model/names.ts'
import type { KafkaCaller } from '../call.ts'
import { isLibrdkafka } from '../client-kinds.ts'
import type { RequestOf, ResponseOf } from '../codec/api.ts'
import { ErrorCode } from '../codec/error-code.ts'
import type { Draft } from '../codec/schema.ts'
import { CLASSIC_GROUPS } from '../groups/classic-kind.ts'
import { CONSUMER_PROTOCOL_TYPE } from '../groups/consumer-protocol.ts'
import { READ_ACTIONS, requireGroup } from '../groups/group-access.ts'
import { groupSettingsOf } from '../groups/group-configs.ts'
import type { GroupCoordinator } from '../groups/group-coordinator.ts'
import { MEMBER_ID_LENGTH_MAX } from '../groups/group-requests.ts'
import type { LiveGroup } from '../groups/live-group.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { Refusal } from '../refusal.ts'
import { convertClassicGroup } from './classic-member-adapter.ts'
import { type ConsumerGroupHeartbeat, fromWire, toWire } from './consumer-api.ts'
import { type ConsumerGroup, Epoch, type HeartbeatError } from './consumer-group.ts'
import { assignableTopic, CONSUMER_GROUPS, storedFormOf } from './consumer-kind.ts'
import { type ConsumerMember, type Subscription, subscriptionBytesOf } from './consumer-member.ts'
import { ASSIGNORS } from './reconciler.ts'
import { TopicPatterns } from './topic-patterns.ts'

type Request = RequestOf<typeof ConsumerGroupHeartbeat>
type Response = Draft<ResponseOf<typeof ConsumerGroupHeartbeat>>
type LiveConsumerGroup = LiveGroup<ConsumerGroup>

/** The shorter heartbeat interval during and just after a rebalance. Members learn of changes by heartbeats. */
const QUICK_HEARTBEAT_MS = 250
const QUICK_MS_PER_MEMBER = 2

const ERROR_MESSAGES: Readonly<Record<HeartbeatError, string>> = {
  UNKNOWN_MEMBER_ID: 'the group does not have this member. It must give up its partitions and join again',
  FENCED_MEMBER_EPOCH: 'the member has a wrong epoch. It must give up its partitions and join again',
  FENCED_INSTANCE_ID: 'another member has taken over this group.instance.id',
  UNRELEASED_INSTANCE_ID: 'another member has this group.instance.id until it is closed or its session ends',
}

/** Checks the heartbeats of the consumer protocol, and passes them to their groups. */
export class HeartbeatHandler {
  readonly #parts: GatewayParts
  readonly #coordinator: GroupCoordinator
  readonly #patterns: TopicPatterns

  constructor(parts: GatewayParts, coordinator: GroupCoordinator) {
    this.#parts = parts
    this.#coordinator = coordinator
    this.#patterns = new TopicPatterns(parts.broker)
  }

  /** Handles one ConsumerGroupHeartbeat request. @throws Refusal */
  async handle(request: Request, caller: KafkaCaller): Promise<Response> {
    const name = requireGroup(caller, request.groupId, ['Sub'])
    checkHeartbeat(request, caller)
    if (request.epoch < 0) return this.#leave(name, request)
    const isJoin = request.epoch === Epoch.JOIN
    const live = this.#find(name)
    const before = isJoin ? undefined : live?.group.members.find(request)?.declared
    if (!isJoin && !before) throw refusalOf('UNKNOWN_MEMBER_ID')
    const declared = await this.#withPatternMatches(name, subscriptionOf(request, caller, before), caller)
    if (this.#coordinator.isPaused(name, declared.names))
      return this.#removeFromPausedGroup(name, request, declared)
    if (isJoin)
      return this.#coordinator.withRemotePresence(name, () =>
        this.#applyHeartbeat(this.#admit(name, request, declared), request, declared, caller),
      )
    const moreBytes = subscriptionBytesOf(declared) - subscriptionBytesOf(before ?? declared)
    const denial =
      moreBytes > 0 && this.#coordinator.sizeDenial((live?.group.members.bytes ?? 0) + moreBytes, moreBytes)
    if (denial) throw this.#coordinator.refusalOf(name, declared.address, denial)
    return this.#applyHeartbeat(this.#requireGroup(name), request, declared, caller)
  }

  #find(name: string): LiveConsumerGroup | undefined {
    const live = this.#coordinator.find(name)
    return live?.is(CONSUMER_GROUPS) ? live : undefined
  }

  /** Returns a live group, or throws UNKNOWN_MEMBER_ID. Kafka's GROUP_ID_NOT_FOUND would stop the client. */
  #requireGroup(name: string): LiveConsumerGroup {
    const live = this.#find(name)
    if (!live) throw refusalOf('UNKNOWN_MEMBER_ID')
    return live
  }

  /** Adds the topics that match the member's pattern, as far as the member and its group may read them. */
  async #withPatternMatches(
    name: string,
    declared: Subscription,
    caller: KafkaCaller,
  ): Promise<Subscription> {
    if (declared.pattern === '') return declared
    const matches = (await this.#patterns.matchesOf(declared.pattern)).filter(
      (topic) =>
        this.#parts.broker.groups.mayRead(name, topic) && caller.mayDo(topicAccess(topic, ['Sub']), true),
    )
    return { ...declared, topics: [...new Set([...declared.names, ...matches])].sort() }
  }

  #applyHeartbeat(
    live: LiveConsumerGroup,
    request: Request,
    declared: Subscription,
    caller?: KafkaCaller,
  ): Response {
    const memberId = request.memberId || live.newMemberId(declared.clientId)
    const owned = request.owned ? fromWire(request.owned) : undefined
    const member = live.group.heartbeat({ ...request, memberId, declared, owned }, live.nowMs)
    this.#coordinator.changed(live)
    if (typeof member === 'string') throw refusalOf(member)
    live.listed.recordHeartbeat(member, caller?.connection.caller.user)
    const assignment = member.hasConfirmed ? null : { topics: toWire(member.assigned) }
    return { memberId, epoch: member.epoch, heartbeatMs: this.#heartbeatIntervalOf(live, member), assignment }
  }

  #heartbeatIntervalOf(
    { group: { reconciler, size }, name, nowMs }: LiveConsumerGroup,
    member: ConsumerMember,
  ): number {
    const usualMs = groupSettingsOf(this.#parts, name).consumerHeartbeatMs
    // Keep the usual interval: librdkafka disconnects if a heartbeat takes longer than the interval. If that drops an
    // OffsetFetch while it gives up partitions, it hangs forever.
    if (isLibrdkafka(member.declared) && member.assigned.size + member.revoking.size > 0) return usualMs
    if (reconciler.isAtTarget(member) && nowMs >= reconciler.assignedMs + usualMs) return usualMs
    return Math.min(usualMs, Math.max(QUICK_HEARTBEAT_MS, size * QUICK_MS_PER_MEMBER))
  }

  #leave(name: string, request: Request): Response {
    const { epoch, memberId } = request
    const live = this.#requireGroup(name)
    const error = live.group.leave(request, epoch, live.nowMs)
    this.#coordinator.changed(live)
    if (error !== 'NONE') throw refusalOf(error)
    return { memberId, epoch }
  }

  /** Removes a member of a paused group, after it has revoked its partitions and committed. It then tries to rejoin. */
  #removeFromPausedGroup(name: string, request: Request, declared: Subscription): Response {
    if (request.epoch === Epoch.JOIN)
      throw new Refusal(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, 'the group is paused')
    const live = this.#requireGroup(name)
    const response = this.#applyHeartbeat(live, request, { ...declared, topics: [] })
    const member = live.group.members.find(request)
    if (member?.assigned.size || member?.revoking.size) return response
    this.#leave(name, { ...request, epoch: Epoch.LEAVE })
    throw new Refusal(ErrorCode.UNKNOWN_MEMBER_ID, 'the group is paused')
  }

  #admit(name: string, request: Request, declared: Subscription): LiveConsumerGroup {
    const known = this.#coordinator.find(name)
    this.#requireConsumerProtocol(name, declared)
    const live = this.#find(name)
    const former = live?.group.members.find(request)?.declared
    const moreBytes = subscriptionBytesOf(declared) - (former ? subscriptionBytesOf(former) : 0)
    const groupBytes = (live?.group.members.bytes ?? 0) + moreBytes
    const denial = this.#coordinator.admit(name, {
      type: 'consumer',
      protocolType: CONSUMER_PROTOCOL_TYPE,
      isNew: !former,
      groupBytes,
      moreBytes,
    })
    if (denial) throw this.#coordinator.refusalOf(name, declared.address, denial)
    if (known) this.#convertClassicGroup(known, declared)
    return live ?? this.#coordinator.open(name, CONSUMER_GROUPS)
  }

  /** Refuses KIP-848 below its feature level. ApiVersions still lists the call, or librdkafka would wait silently. */
  #requireConsumerProtocol(name: string, declared: Subscription): void {
    try {
      this.#parts.broker.store.features.use(CONSUMER_PROTOCOL)
    } catch (error) {
      if (!(error instanceof MqError) || error.kind !== 'notSupported') throw error
      throw this.#coordinator.refusalOf(name, declared.address, {
        error: 'UNSUPPORTED_VERSION',
        reason: error.message,
      })
    }
  }

  /** Converts the stored members of a classic group to a KIP-848 consumer group. */
  #convertClassicGroup(live: LiveGroup, declared: Subscription): void {
    if (!live.is(CLASSIC_GROUPS) || live.group.state === 'Empty') return
    const saved = convertClassicGroup(live.group, { topicOf: (topic) => assignableTopic(this.#parts, topic) })
    if (!saved) {
      const reason =
        'the group has classic members with assignments of their own format, as in Streams or Connect. Stop them first'
      throw this.#coordinator.refusalOf(live.name, declared.address, { error: 'GROUP_ID_NOT_FOUND', reason })
    }
    // Only a stable group can be converted, because only then is it known who reads which partition.
    if (live.group.state !== 'Stable')
      throw new Refusal(
        ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
        'the classic members of the group are rebalancing',
      )
    live.store(storedFormOf(live, saved), 'consumer')
  }
}

function refusalOf(error: HeartbeatError): Refusal {
  return new Refusal(ErrorCode[error], ERROR_MESSAGES[error])
}

function checkHeartbeat(request: Request, caller: KafkaCaller): void {
  const { assignor, epoch, names } = request
  const problem = heartbeatProblemOf(request, caller.version)
  if (problem) throw new Refusal(ErrorCode.INVALID_REQUEST, problem)
  if (epoch < 0) return
  if (assignor !== null && !Object.hasOwn(ASSIGNORS, assignor))
    throw new Refusal(
      ErrorCode.UNSUPPORTED_ASSIGNOR,
      `group.remote.assignor must be uniform or range, got ${assignor.slice(0, 100)}`,
    )
  const denied = names?.find((name) => !caller.mayUseTopic(name, READ_ACTIONS))
  if (denied !== undefined)
    throw new Refusal(ErrorCode.TOPIC_AUTHORIZATION_FAILED, `no permission for topic ${denied}`)
}

function heartbeatProblemOf(request: Request, version: number): string | undefined {
  const { epoch, instanceId, memberId, names, owned, pattern, rebalanceTimeoutMs } = request
  const mayLackId = version === 0 && epoch === Epoch.JOIN
  if ((memberId === '' && !mayLackId) || memberId.length > MEMBER_ID_LENGTH_MAX)
    return `the member id must have 1 to ${MEMBER_ID_LENGTH_MAX} characters`
  if (instanceId === '') return 'the instance id must not be empty'
  if (epoch < Epoch.AWAY) return `the member epoch must be at least ${Epoch.AWAY}, got ${epoch}`
  if (epoch !== Epoch.JOIN) return undefined
  if (rebalanceTimeoutMs < 0) return 'a member that joins needs a rebalance timeout'
  if (owned?.length) return 'a member that joins must have no partitions'
  return names === null && pattern === null ? 'a member that joins needs topics or a pattern' : undefined
}

/** Builds a member's subscription, without pattern matches. Invalid topic names are ignored like unknown ones. */
function subscriptionOf(
  request: Request,
  caller: KafkaCaller,
  before: Subscription | undefined,
): Subscription {
  const names = request.names ? [...new Set(storedTopicsOf(request.names))].sort() : (before?.names ?? [])
  return {
    instanceId: before ? before.instanceId : request.instanceId,
    rackId: request.rackId ?? before?.rackId ?? null,
    clientId: caller.clientId,
    address: caller.connection.address,
    software: caller.connection.software,
    sessionTimeoutMs: 0,
    rebalanceTimeoutMs:
      before && request.rebalanceTimeoutMs < 0 ? before.rebalanceTimeoutMs : request.rebalanceTimeoutMs,
    protocols: [],
    names,
    pattern: request.pattern ?? before?.pattern ?? '',
    topics: names,
    assignor: request.assignor ?? before?.assignor ?? null,
  }
}
