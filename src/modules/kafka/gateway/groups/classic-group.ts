import type { ClassicCalls, CoordinatedGroup, LeaveReason } from './coordinated-group.ts'
import {
  type ClassicGroupSnapshot,
  type GenerationClaim,
  type GroupError,
  type JoinRequest,
  type JoinResult,
  type MemberDeclaration,
  type MemberIdentity,
  NO_BYTES,
  refusedJoin,
  refusedSync,
  type SyncRequest,
  type SyncResult,
} from './group-requests.ts'
import { haveSameProtocols, haveSameTopics, MEMBER_BYTES, Member, MemberSet } from './member-set.ts'

/** The states of a classic consumer group, named as Kafka's tools show them. */
type GroupState = 'Empty' | 'PreparingRebalance' | 'CompletingRebalance' | 'Stable'

export interface ClassicGroupOwner {
  /** How long an empty group waits for more members after each new one. */
  readonly initialDelayMs: number
  newMemberId(prefix: string): string
  /** Called when a member is new, or has rejoined with its subscription. */
  joined(member: Member): void
  left(member: Member, why: LeaveReason): void
  /** Must store the group's snapshot. Called before any member sees the change. */
  settled(group: ClassicGroupSnapshot): void
}

const NEVER = Number.POSITIVE_INFINITY

/**
 * One group in Kafka's classic protocol. A rebalance has two phases. In `PreparingRebalance` all members join
 * again, and are answered together with the next generation. In `CompletingRebalance` their leader assigns the
 * partitions. Cooperative rebalancing is two such rounds, which the clients begin.
 *
 * It has no clock: callers pass the time, and call `tick` at `deadlineMs`. Each request is answered exactly once.
 */
export class ClassicGroup implements CoordinatedGroup {
  readonly type = 'classic'
  readonly classic: ClassicCalls = this
  readonly members = new MemberSet()
  readonly #owner: ClassicGroupOwner
  #state: GroupState = 'Empty'
  #generation = 0
  #protocolType = ''
  #protocol: string | null = null
  #leaderId = ''
  /** Member ids issued to clients that have not joined with them yet (KIP-394), with their expiry times. */
  readonly #pendingMemberIds = new Map<string, number>()
  /** The deadline of the rebalance phase. Members that have not joined or synced by then are removed. */
  #phaseEndMs = NEVER
  /** The end of the initial delay, during which the first rebalance waits for more members. */
  #delayEndMs: number | undefined
  #assignedBytes = 0
  /** The snapshot of the group that was stored last. */
  #storedSnapshot: ClassicGroupSnapshot | undefined

  /** @param stored the stored group. Its members start a full session timeout now */
  constructor(owner: ClassicGroupOwner, nowMs: number, stored?: ClassicGroupSnapshot) {
    this.#owner = owner
    this.#storedSnapshot = stored
    if (!stored) return
    this.#generation = stored.generation
    this.#protocolType = stored.protocolType
    this.#protocol = stored.protocol
    this.#leaderId = stored.leaderId
    for (const { assignment, declared, id } of stored.members) {
      const member = new Member(id, declared, nowMs)
      member.assignment = assignment
      this.#assignedBytes += assignment.length
      this.members.add(member)
      this.#state = 'Stable'
    }
    if (this.members.size > 0 && stored.leaderId === '') this.#rebalance(nowMs)
  }

  get state(): GroupState {
    return this.#state
  }

  get generation(): number {
    return this.#generation
  }

  get protocolType(): string {
    return this.#protocolType
  }

  get protocol(): string | null {
    return this.#protocol
  }

  /** Number of members, including clients that have only been issued a member id. */
  get size(): number {
    return this.members.size + this.#pendingMemberIds.size
  }

  /** Estimated memory of the group. */
  get bytes(): number {
    return this.members.bytes + this.#pendingMemberIds.size * MEMBER_BYTES + this.#assignedBytes
  }

  /** The earliest time at which `tick` must be called. Heartbeats and commits only move it later. */
  get deadlineMs(): number {
    let deadlineMs = Math.min(this.#phaseEndMs, this.#delayEndMs ?? NEVER)
    for (const { expiresMs } of this.members.all) deadlineMs = Math.min(deadlineMs, expiresMs)
    for (const expiresMs of this.#pendingMemberIds.values()) deadlineMs = Math.min(deadlineMs, expiresMs)
    return deadlineMs
  }

  /** Whether a JoinGroup request would add a member to the group. */
  isNew(identity: MemberIdentity): boolean {
    return !this.members.find(identity) && !this.#pendingMemberIds.has(identity.memberId)
  }

  join(request: JoinRequest, nowMs: number, answer: (result: JoinResult) => void): void {
    const { instanceId, memberId } = request
    const known = this.members.find(request)
    const error = this.#joinError(request, known)
    if (error !== 'NONE') answer(refusedJoin(error, memberId))
    else if (known && memberId === '') this.#replaceStaticMember(known, request, nowMs, answer)
    else if (known) this.#rejoin(known, request, nowMs, answer)
    else if (memberId === '' && instanceId === null && request.asksForId) {
      const id = this.#owner.newMemberId(request.clientId)
      this.#pendingMemberIds.set(id, nowMs + request.sessionTimeoutMs)
      answer(refusedJoin('MEMBER_ID_REQUIRED', id))
    } else this.#add(request, nowMs, answer)
  }

  sync(request: SyncRequest, nowMs: number, answer: (result: SyncResult) => void): void {
    const member = this.#validatedMember(request)
    if (typeof member === 'string') answer(refusedSync(member))
    else if (
      (request.protocolType ?? this.#protocolType) !== this.#protocolType ||
      (request.protocol ?? this.#protocol) !== this.#protocol
    )
      answer(refusedSync('INCONSISTENT_GROUP_PROTOCOL'))
    else if (this.#state === 'PreparingRebalance') answer(refusedSync('REBALANCE_IN_PROGRESS'))
    else {
      member.answerSync(refusedSync('REBALANCE_IN_PROGRESS'), nowMs)
      member.syncing = answer
      member.owesSync = false
      if (this.#state === 'Stable') member.answerSync(this.#syncResult(member), nowMs)
      else if (member.id === this.#leaderId) this.#assign(request.assignments, nowMs)
    }
  }

  heartbeat(claim: GenerationClaim, nowMs: number): GroupError {
    const member = this.#validatedMember(claim)
    if (typeof member === 'string') return member
    member.heardMs = nowMs
    return this.#state === 'PreparingRebalance' ? 'REBALANCE_IN_PROGRESS' : 'NONE'
  }

  /** Removes a member. An admin can name a static member by its instance id alone. */
  leave(identity: MemberIdentity, nowMs: number): GroupError {
    if (this.#pendingMemberIds.delete(identity.memberId)) {
      this.#completeJoinIfReady(nowMs)
      return 'NONE'
    }
    const isByAdmin = identity.memberId === ''
    const member = isByAdmin
      ? (this.members.find(identity) ?? 'UNKNOWN_MEMBER_ID')
      : this.members.identify(identity)
    if (typeof member === 'string') return member
    this.#remove(member, 'left', nowMs)
    this.#rebalance(nowMs)
    return 'NONE'
  }

  /**
   * Whether a client may commit offsets. A non-member may only while the group is empty. An anonymous transactional
   * commit always passes, because older producers do not name the member.
   */
  checkCommit(claim: GenerationClaim, nowMs: number, isTransactional: boolean): GroupError {
    if (claim.generation < 0 && this.#state === 'Empty') return 'NONE'
    if (claim.generation < 0 && claim.memberId === '' && claim.instanceId === null)
      return isTransactional ? 'NONE' : 'UNKNOWN_MEMBER_ID'
    const member = this.#validatedMember(claim)
    if (typeof member === 'string') return member
    if (isTransactional) return 'NONE'
    // Refuse the commit: the member has the new generation, but does not know its partitions yet.
    if (this.#state === 'CompletingRebalance') return 'REBALANCE_IN_PROGRESS'
    member.heardMs = nowMs
    return 'NONE'
  }

  /** Handles expired sessions, pending member ids and rebalance timeouts. */
  tick(nowMs: number): void {
    for (const [id, expiresMs] of this.#pendingMemberIds)
      if (expiresMs <= nowMs) this.#pendingMemberIds.delete(id)
    if ((this.#delayEndMs ?? NEVER) <= nowMs) this.#delayEndMs = undefined
    const countBefore = this.members.size
    this.#removeAll(({ expiresMs }) => expiresMs <= nowMs, 'session timeout', nowMs)
    if (this.#phaseEndMs <= nowMs) {
      if (this.#state === 'PreparingRebalance') {
        this.#completeJoin(nowMs)
        return
      }
      this.#phaseEndMs = NEVER
      this.#removeAll(({ owesSync }) => owesSync, 'rebalance timeout', nowMs)
    }
    if (this.members.size < countBefore) this.#rebalance(nowMs)
    else this.#completeJoinIfReady(nowMs)
  }

  /** Answers all waiting JoinGroup and SyncGroup requests with an error, before the group is unloaded. */
  refuseWaiting(error: GroupError, nowMs: number): void {
    for (const member of this.members.all) member.refuseWaiting(error, nowMs)
  }

  #joinError(request: JoinRequest, known: Member | undefined): GroupError {
    const { memberId, protocols, protocolType } = request
    const isOtherType = this.members.size > 0 && protocolType !== this.#protocolType
    if (protocolType === '' || isOtherType || !this.members.accepts(protocols, known))
      return 'INCONSISTENT_GROUP_PROTOCOL'
    if (memberId === '' || (request.instanceId === null && this.#pendingMemberIds.has(memberId)))
      return 'NONE'
    const member = this.members.identify(request)
    return typeof member === 'string' ? member : 'NONE'
  }

  /** Returns the sender of a request if it is a member of this generation. */
  #validatedMember(claim: GenerationClaim): Member | GroupError {
    const member = this.members.identify(claim)
    return typeof member === 'string' || claim.generation === this.#generation ? member : 'ILLEGAL_GENERATION'
  }

  #add(request: JoinRequest, nowMs: number, answer: (result: JoinResult) => void): void {
    const { initialDelayMs } = this.#owner
    const id = request.memberId || this.#owner.newMemberId(request.instanceId ?? request.clientId)
    const member = new Member(id, declaredBy(request), nowMs)
    member.joining = answer
    this.#pendingMemberIds.delete(id)
    this.#protocolType = request.protocolType
    this.members.add(member)
    this.#owner.joined(member)
    if (initialDelayMs > 0 && (this.#state === 'Empty' || this.#delayEndMs !== undefined))
      this.#delayEndMs = nowMs + initialDelayMs
    this.#rebalance(nowMs)
  }

  #rejoin(member: Member, request: JoinRequest, nowMs: number, answer: (result: JoinResult) => void): void {
    // A rejoin without changes is a retry after a lost response. But a stable group's leader rejoins for topic changes.
    const hasLostAnswer =
      haveSameProtocols(member.declared, request) &&
      (this.#state === 'CompletingRebalance' || (this.#state === 'Stable' && member.id !== this.#leaderId))
    member.answerJoin(refusedJoin('REBALANCE_IN_PROGRESS', member.id), nowMs)
    member.joining = answer
    if (hasLostAnswer) {
      member.answerJoin(this.#joinResult(member), nowMs)
      return
    }
    this.members.update(member, declaredBy(request))
    this.#owner.joined(member)
    this.#rebalance(nowMs)
  }

  /** Handles the restart of a static member (KIP-345). It gets a new id, which fences its former process. */
  #replaceStaticMember(
    former: Member,
    request: JoinRequest,
    nowMs: number,
    answer: (result: JoinResult) => void,
  ): void {
    const member = new Member(this.#owner.newMemberId(request.instanceId ?? ''), declaredBy(request), nowMs)
    const leaderBefore = this.#leaderId
    member.assignment = former.assignment
    member.owesSync = former.owesSync
    member.joining = answer
    this.#remove(former, 'replaced', nowMs)
    this.members.add(member)
    if (leaderBefore === former.id) this.#leaderId = member.id
    this.#owner.joined(member)
    const keepsAssignment =
      this.#state === 'Stable' &&
      this.members.chooseProtocol(this.#protocol) === this.#protocol &&
      haveSameTopics(former.declared, request)
    if (!keepsAssignment) {
      this.#rebalance(nowMs)
      return
    }
    this.#storeSnapshot()
    const result = this.#joinResult(member)
    // Do not tell an older client that it is the group leader, or it would compute assignments that nobody receives.
    member.answerJoin(
      request.canSkipAssignment
        ? { ...result, skipsAssignment: member.id === this.#leaderId }
        : { ...result, leaderId: leaderBefore, members: [] },
      nowMs,
    )
  }

  #remove(member: Member, why: LeaveReason, nowMs: number): void {
    this.members.delete(member)
    member.refuseWaiting(why === 'replaced' ? 'FENCED_INSTANCE_ID' : 'UNKNOWN_MEMBER_ID', nowMs)
    this.#owner.left(member, why)
  }

  #removeAll(isGone: (member: Member) => boolean, why: LeaveReason, nowMs: number): void {
    for (const member of this.members.all) if (isGone(member)) this.#remove(member, why, nowMs)
  }

  /** Begins a rebalance, or continues the current one. */
  #rebalance(nowMs: number): void {
    if (this.#state !== 'PreparingRebalance') {
      this.#state = 'PreparingRebalance'
      this.#beginPhase(nowMs)
      for (const member of this.members.all) member.answerSync(refusedSync('REBALANCE_IN_PROGRESS'), nowMs)
    } else if (this.#phaseEndMs === NEVER) this.#beginPhase(nowMs)
    this.#completeJoinIfReady(nowMs)
  }

  #beginPhase(nowMs: number): void {
    this.#phaseEndMs = nowMs
    for (const { declared } of this.members.all)
      this.#phaseEndMs = Math.max(this.#phaseEndMs, nowMs + declared.rebalanceTimeoutMs)
  }

  #completeJoinIfReady(nowMs: number): void {
    if (this.#state !== 'PreparingRebalance') return
    const expectsMore = this.#delayEndMs !== undefined || this.#pendingMemberIds.size > 0
    if (this.members.size === 0 || (!expectsMore && this.members.all.every(({ joining }) => joining)))
      this.#completeJoin(nowMs)
  }

  #completeJoin(nowMs: number): void {
    this.#delayEndMs = undefined
    // Remove only dynamic members: a static member keeps its place until its session ends.
    this.#removeAll(
      ({ declared, joining }) => !joining && declared.instanceId === null,
      'rebalance timeout',
      nowMs,
    )
    const { all } = this.members
    const joined = all.filter(({ joining }) => joining)
    const leader = joined.find(({ id }) => id === this.#leaderId) ?? joined[0]
    if (!leader && all.length > 0) {
      // Only absent static members are left. The rebalance timeout restarts when the first one returns.
      this.#phaseEndMs = NEVER
      return
    }
    this.#generation = (this.#generation % 0x7fff_ffff) + 1
    this.#leaderId = leader?.id ?? ''
    this.#protocol = this.members.chooseProtocol(this.#protocol)
    this.#assignedBytes = 0
    if (!leader) {
      this.#state = 'Empty'
      this.#phaseEndMs = NEVER
      this.#storeSnapshot()
      return
    }
    this.#state = 'CompletingRebalance'
    this.#beginPhase(nowMs)
    for (const member of all) {
      member.assignment = NO_BYTES
      member.owesSync = member.joining !== undefined
    }
    this.#storeNewStaticIds()
    for (const member of joined) member.answerJoin(this.#joinResult(member), nowMs)
  }

  #assign(assignments: ReadonlyMap<string, Buffer>, nowMs: number): void {
    const { all } = this.members
    for (const member of all) {
      member.assignment = assignments.get(member.id) ?? NO_BYTES
      this.#assignedBytes += member.assignment.length
    }
    this.#state = 'Stable'
    this.#storeSnapshot()
    for (const member of all) member.answerSync(this.#syncResult(member), nowMs)
  }

  #storeSnapshot(): void {
    const { generation, protocol, protocolType } = this
    const members = this.members.all.map(({ assignment, declared, id }) => ({ id, declared, assignment }))
    this.#storedSnapshot = { generation, protocolType, protocol, leaderId: this.#leaderId, members }
    this.#owner.settled(this.#storedSnapshot)
  }

  /**
   * Stores the new ids of restarted static members before they are sent. Otherwise the next coordinator would fence
   * these members if the rebalance does not finish, which stops their applications.
   */
  #storeNewStaticIds(): void {
    const before = this.#storedSnapshot
    if (!before) return
    const members = before.members.map((stored) => {
      const now = this.members.find({ memberId: stored.id, instanceId: stored.declared.instanceId })
      return now && now.id !== stored.id ? { ...stored, id: now.id } : stored
    })
    if (members.every((member, at) => member === before.members[at])) return
    const leaderId = members[before.members.findIndex(({ id }) => id === before.leaderId)]?.id ?? ''
    this.#storedSnapshot = { ...before, leaderId, members }
    this.#owner.settled(this.#storedSnapshot)
  }

  #joinResult({ id }: Member): JoinResult {
    const { generation, protocol, protocolType } = this
    const members = (id === this.#leaderId ? this.members.all : []).map((member) => ({
      memberId: member.id,
      instanceId: member.declared.instanceId,
      metadata: member.metadataFor(protocol),
    }))
    const [leaderId, skipsAssignment] = [this.#leaderId, false]
    return {
      error: 'NONE',
      generation,
      protocolType,
      protocol,
      leaderId,
      memberId: id,
      skipsAssignment,
      members,
    }
  }

  #syncResult({ assignment }: Member): SyncResult {
    return { error: 'NONE', protocolType: this.#protocolType, protocol: this.#protocol, assignment }
  }
}

export function declaredBy(request: JoinRequest): MemberDeclaration {
  const { address, clientId, instanceId, protocols, rebalanceTimeoutMs, sessionTimeoutMs, software, topics } =
    request
  return { instanceId, clientId, address, software, sessionTimeoutMs, rebalanceTimeoutMs, protocols, topics }
}
