import { storedTopicOf } from '../../model/names.ts'
import { CONSUMER_PROTOCOL_TYPE } from '../groups/consumer-protocol.ts'
import type { CoordinatedGroup } from '../groups/coordinated-group.ts'
import type { CommitClaim, GenerationClaim, GroupError, MemberIdentity } from '../groups/group-requests.ts'
import { ClassicMemberAdapter } from './classic-member-adapter.ts'
import { type ConsumerMember, isClassic, NEVER, type Subscription } from './consumer-member.ts'
import type { ConsumerMemberSet } from './consumer-member-set.ts'
import { areSame, NO_PARTITIONS, type Partitions, withoutPartitions } from './partition-sets.ts'
import { type ConsumerGroupOwner, Reconciler, type SavedGroup } from './reconciler.ts'

/** Special member epochs in heartbeats. A static member leaves with `AWAY` if it will return. */
export const Epoch = { JOIN: 0, LEAVE: -1, AWAY: -2 } as const

/** Estimated memory per partition, for its entries in the target, assignment and holder maps. */
const PARTITION_BYTES = 48

export type HeartbeatError =
  | 'UNKNOWN_MEMBER_ID'
  | 'FENCED_INSTANCE_ID'
  | 'FENCED_MEMBER_EPOCH'
  | 'UNRELEASED_INSTANCE_ID'

export interface MemberHeartbeat extends MemberIdentity {
  readonly epoch: number
  readonly declared: Subscription
  /** The partitions that the member reports as owned. Undefined if unchanged since its last heartbeat. */
  readonly owned: Partitions | undefined
}

/** One group in Kafka's consumer protocol. It has no clock: callers pass the time, and call `tick` at `deadlineMs`. */
export class ConsumerGroup implements CoordinatedGroup {
  readonly type = 'consumer'
  readonly protocolType = CONSUMER_PROTOCOL_TYPE
  readonly reconciler: Reconciler
  readonly members: ConsumerMemberSet
  readonly classic: ClassicMemberAdapter

  /** @param saved the stored group. Its members start a full session timeout now */
  constructor(owner: ConsumerGroupOwner, nowMs: number, saved: SavedGroup) {
    this.reconciler = new Reconciler(owner, nowMs, saved)
    this.members = this.reconciler.members
    this.classic = new ClassicMemberAdapter(this.reconciler)
  }

  get state(): 'Empty' | 'Assigning' | 'Reconciling' | 'Stable' {
    const { epoch, targetEpoch } = this.reconciler
    if (this.size === 0) return 'Empty'
    if (targetEpoch < epoch) return 'Assigning'
    const isDone = (member: ConsumerMember): boolean =>
      this.reconciler.isAtTarget(member) && (member.epoch === epoch || isClassic(member))
    return this.members.all.every(isDone) ? 'Stable' : 'Reconciling'
  }

  get generation(): number {
    return this.reconciler.epoch
  }

  get size(): number {
    return this.members.size
  }

  get bytes(): number {
    return this.members.bytes + this.reconciler.partitionCount * PARTITION_BYTES
  }

  get deadlineMs(): number {
    const { sessionMs } = this.reconciler.owner
    return this.members.all.reduce(
      (first, each) => Math.min(first, each.dueMs, sessionEndOf(each, sessionMs)),
      NEVER,
    )
  }

  /** Handles a heartbeat other than a leave. Responses repeat the assignment until the member confirms it. */
  heartbeat(beat: MemberHeartbeat, nowMs: number): ConsumerMember | HeartbeatError {
    const { reconciler } = this
    const isJoin = beat.epoch === Epoch.JOIN
    const member = isJoin ? this.#join(beat, nowMs) : this.#validatedMember(beat)
    if (typeof member === 'string') return member
    member.heardMs = nowMs
    member.knownEpoch = beat.epoch
    reconciler.update(member, beat.declared)
    reconciler.updateTargets(nowMs)
    if (isJoin) member.hasConfirmed = false
    else if (beat.owned) member.hasConfirmed = areSame(beat.owned, member.assigned)
    reconciler.advance(member, isJoin ? NO_PARTITIONS : beat.owned, nowMs)
    reconciler.save()
    return member
  }

  /** @param epoch `LEAVE` or `AWAY` */
  leave(identity: MemberIdentity, epoch: number, nowMs: number): HeartbeatError | 'NONE' {
    const member = this.members.identify(identity)
    if (typeof member === 'string') return member
    member.heardMs = nowMs
    if (epoch === Epoch.AWAY && member.declared.instanceId !== null) this.reconciler.setAway(member, nowMs)
    else this.reconciler.remove(member, 'left')
    this.reconciler.save()
    return 'NONE'
  }

  /** Checks an offset commit. A transactional commit without a member id passes: older producers send none. */
  checkCommit(claim: CommitClaim, _nowMs: number, isTransactional: boolean): GroupError {
    if (isTransactional && isAnonymous(claim)) return 'NONE'
    const member = this.members.identify(claim)
    if (typeof member === 'string') return member
    if (!member.isAway && (claim.generation === member.epoch || this.#hasHeldSince(member, claim)))
      return 'NONE'
    return isTransactional || isClassic(member) ? 'ILLEGAL_GENERATION' : 'STALE_MEMBER_EPOCH'
  }

  checkFetch(claim: GenerationClaim): GroupError {
    if (isAnonymous(claim)) return 'NONE'
    const member = this.members.get(claim.memberId)
    if (!member) return 'UNKNOWN_MEMBER_ID'
    return claim.generation === member.epoch || isClassic(member) ? 'NONE' : 'STALE_MEMBER_EPOCH'
  }

  tick(nowMs: number): void {
    const { reconciler } = this
    const { sessionMs } = reconciler.owner
    for (const member of this.members.all) {
      if (sessionEndOf(member, sessionMs) <= nowMs) reconciler.remove(member, 'session timeout')
      else if (member.dueMs <= nowMs) reconciler.remove(member, 'rebalance timeout')
    }
    reconciler.save()
  }

  #join(beat: MemberHeartbeat, nowMs: number): ConsumerMember | HeartbeatError {
    const { declared, memberId } = beat
    const known = this.members.find(beat)
    const namesake = this.members.get(memberId)
    if (namesake && namesake !== known) return 'FENCED_INSTANCE_ID'
    // Let a new process replace a classic static member at any time, because such a member sends no leave.
    if (!known || known.isAway || isClassic(known))
      return this.reconciler.add(memberId, declared, nowMs, known)
    return namesake ?? 'UNRELEASED_INSTANCE_ID'
  }

  /** Returns a heartbeat's sender, or why it is fenced. An older epoch passes if the member only missed responses. */
  #validatedMember(beat: MemberHeartbeat): ConsumerMember | HeartbeatError {
    const { epoch, owned = NO_PARTITIONS } = beat
    const member = this.members.identify(beat)
    if (typeof member === 'string') return member
    if (isClassic(member)) return 'UNKNOWN_MEMBER_ID'
    if (member.isAway || epoch > member.epoch || epoch < member.knownEpoch) return 'FENCED_MEMBER_EPOCH'
    const ownsOthers =
      epoch < member.epoch &&
      withoutPartitions(withoutPartitions(owned, member.assigned), member.revoking).size > 0
    return ownsOthers ? 'FENCED_MEMBER_EPOCH' : member
  }

  /** Accepts a commit with an old epoch if the member has held all its partitions since that epoch (KIP-1251). */
  #hasHeldSince(member: ConsumerMember, { generation, topics }: CommitClaim): boolean {
    if (generation > member.epoch || !topics) return false
    return topics.every(({ name, partitions }) => {
      const topicId = this.reconciler.owner.topicOf(storedTopicOf(name) ?? '')?.id ?? ''
      return partitions.every(({ partition }) => {
        const holder = this.members.holderOf(topicId, partition)
        return holder?.member === member && holder.sinceEpoch <= generation
      })
    })
  }
}

function isAnonymous({ generation, instanceId, memberId }: GenerationClaim): boolean {
  return generation < 0 && memberId === '' && instanceId === null
}

function sessionEndOf({ declared, heardMs }: ConsumerMember, sessionMs: number): number {
  return heardMs + (declared.sessionTimeoutMs || sessionMs)
}
