import { CLASSIC_GROUPS } from './classic-kind.ts'
import type { ClassicCalls, CoordinatedGroup } from './coordinated-group.ts'
import { type Denial, type GroupCoordinator, GroupLimits } from './group-coordinator.ts'
import {
  type GenerationClaim,
  type GroupError,
  type JoinRequest,
  type JoinResult,
  type MemberIdentity,
  refusedJoin,
  refusedSync,
  type SyncRequest,
  type SyncResult,
} from './group-requests.ts'
import type { LiveGroup } from './live-group.ts'
import { declarationBytesOf } from './member-set.ts'
import { storedFormOf } from './stored-group.ts'

type LiveClassicGroup = LiveGroup<CoordinatedGroup & { readonly classic: ClassicCalls }>

/** The placeholder member id for all clients that wait to join a paused group. */
const PAUSED_GROUP_MEMBER_ID = 'the-group-is-paused'

/** Checks the requests of the classic protocol, and passes them to their groups. */
export class ClassicMembership {
  readonly #coordinator: GroupCoordinator

  constructor(coordinator: GroupCoordinator) {
    this.#coordinator = coordinator
  }

  join(name: string, request: JoinRequest, answer: (result: JoinResult) => void): void {
    const known = this.#find(name)
    const denial = this.#denialOf(name, request, known?.group.classic)
    if (denial) {
      this.#coordinator.logDenial(name, request.address, denial)
      answer(refusedJoin(denial.error, request.memberId))
    } else if (this.#coordinator.isPaused(name, request.topics))
      answer(this.#removeFromPausedGroup(name, request))
    else if (request.memberId === PAUSED_GROUP_MEMBER_ID)
      answer(refusedJoin('UNKNOWN_MEMBER_ID', PAUSED_GROUP_MEMBER_ID))
    else {
      const live = known ?? this.#coordinator.open(name, CLASSIC_GROUPS)
      live.group.classic.join(request, live.nowMs, answer)
      this.#coordinator.changed(live)
    }
  }

  sync(name: string, request: SyncRequest, answer: (result: SyncResult) => void, user?: string): void {
    const live = this.#find(name)
    const bytes = [...request.assignments.values()].reduce((sum, { length }) => sum + length, 0)
    const denial = live && this.#coordinator.sizeDenial(bytes, bytes)
    if (!live) answer(refusedSync('UNKNOWN_MEMBER_ID'))
    else if (denial) {
      this.#coordinator.logDenial(name, live.group.classic.members.find(request)?.declared.address, denial)
      answer(refusedSync(denial.error))
    } else {
      const member = live.group.members.get(request.memberId)
      if (member) live.listed.recordHeartbeat(member, user)
      live.group.classic.sync(request, live.nowMs, answer)
      this.#coordinator.changed(live)
    }
  }

  heartbeat(name: string, claim: GenerationClaim, user?: string): GroupError {
    const live = this.#find(name)
    if (!live) return 'UNKNOWN_MEMBER_ID'
    const error = live.group.classic.heartbeat(claim, live.nowMs)
    const member = live.group.members.get(claim.memberId)
    if (!member) return error
    live.listed.recordHeartbeat(member, user)
    if (live.group.type !== 'classic') this.#convertIfReady(live)
    // REBALANCE_IN_PROGRESS makes a member of a paused group commit what it has processed, and join again.
    return error === 'NONE' && this.#coordinator.isPaused(name, member.declared.topics)
      ? 'REBALANCE_IN_PROGRESS'
      : error
  }

  leave(name: string, identity: MemberIdentity): GroupError {
    const live = this.#find(name)
    if (!live) return 'UNKNOWN_MEMBER_ID'
    const error = live.group.classic.leave(identity, live.nowMs)
    if (error === 'NONE') this.#coordinator.changed(live)
    return error
  }

  #find(name: string): LiveClassicGroup | undefined {
    const live = this.#coordinator.find(name)
    return live?.group.classic ? (live as LiveClassicGroup) : undefined
  }

  /** Converts a KIP-848 consumer group back to a classic one when only classic members are left. */
  #convertIfReady(live: LiveClassicGroup): void {
    const settled = live.group.classic.asClassicGroup?.()
    if (settled) live.store(storedFormOf(settled), 'classic')
    this.#coordinator.changed(settled ? this.#coordinator.open(live.name, CLASSIC_GROUPS) : live)
  }

  /**
   * Makes a member of a paused group give up its partitions, and then retry. To give them up, a cooperative Java client
   * needs UNKNOWN_MEMBER_ID, and librdkafka needs a new member id.
   */
  #removeFromPausedGroup(name: string, request: JoinRequest): JoinResult {
    const { asksForId, memberId } = request
    this.leave(name, request)
    if (memberId === '' && asksForId) return refusedJoin('MEMBER_ID_REQUIRED', PAUSED_GROUP_MEMBER_ID)
    const isWaiting = memberId === '' || memberId === PAUSED_GROUP_MEMBER_ID
    return refusedJoin(isWaiting ? 'COORDINATOR_LOAD_IN_PROGRESS' : 'UNKNOWN_MEMBER_ID', memberId)
  }

  #denialOf(name: string, request: JoinRequest, group: ClassicCalls | undefined): Denial | undefined {
    const { PROTOCOLS_MAX, SESSION_MS_MAX, SESSION_MS_MIN } = GroupLimits
    const { protocols, protocolType, sessionTimeoutMs } = request
    if (sessionTimeoutMs < SESSION_MS_MIN || sessionTimeoutMs > SESSION_MS_MAX) {
      const reason = `session.timeout.ms must be from ${SESSION_MS_MIN} to ${SESSION_MS_MAX}, got ${sessionTimeoutMs}`
      return { error: 'INVALID_SESSION_TIMEOUT', reason }
    }
    if (protocolType === '' || protocols.length === 0 || protocols.length > PROTOCOLS_MAX) {
      const reason = `a member needs a protocol type and 1 to ${PROTOCOLS_MAX} assignors, got ${protocols.length}`
      return { error: 'INCONSISTENT_GROUP_PROTOCOL', reason }
    }
    const before = group?.members.find(request)?.declared
    const moreBytes = declarationBytesOf(request) - (before ? declarationBytesOf(before) : 0)
    const groupBytes = (group?.members.bytes ?? 0) + moreBytes
    const isNew = group?.isNew(request) ?? true
    return this.#coordinator.admit(name, { type: 'classic', protocolType, isNew, groupBytes, moreBytes })
  }
}
