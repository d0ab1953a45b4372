import { isDeepStrictEqual } from 'node:util'
import { kafkaTopicOf } from '../../model/names.ts'
import type { NamedPartitions } from '../groups/consumer-protocol.ts'
import type { LeaveReason } from '../groups/coordinated-group.ts'
import { haveSameTopics } from '../groups/member-set.ts'
import type { AssignedTopic, Assignor } from './assignor.ts'
import {
  type ConsumerMember,
  NEVER,
  type SavedMember,
  type Subscription,
  savedMember,
} from './consumer-member.ts'
import { ConsumerMemberSet } from './consumer-member-set.ts'
import {
  areSame,
  filterPartitions,
  NO_PARTITIONS,
  overlap,
  type Partitions,
  partitionsFrom,
  withoutPartitions,
} from './partition-sets.ts'
import { assignRanges } from './range-assignor.ts'
import { assignUniformly } from './uniform-assignor.ts'

export const ASSIGNORS = { uniform: assignUniformly, range: assignRanges } as const satisfies Record<
  string,
  Assignor
>

/** The pause between assignment runs grows by 1 ms per this many partitions and subscriptions, to batch changes. */
const ITEMS_PER_MS = 100
const PAUSE_ITEMS_PER_MEMBER = 10
const PAUSE_MS_MAX = 1000

export interface ConsumerGroupOwner {
  readonly sessionMs: number
  /** Looks up an assignable topic by its stored name. */
  topicOf(name: string): AssignedTopic | undefined
  newMemberId(prefix: string): string
  /** Called when a member is new, or has changed its subscription or other declared fields. */
  joined(member: ConsumerMember): void
  left(member: ConsumerMember, why: LeaveReason): void
  /** Must store the group epoch and these members (or their removal). Called before any member sees the change. */
  save(memberIds: ReadonlySet<string>): void
}

export interface SavedGroup {
  readonly epoch: number
  readonly members: readonly SavedMember[]
}

/**
 * Computes a target assignment for each member, and moves the members towards it (KIP-848). A member first revokes what
 * is not in its target. Then it gets the target epoch, and each target partition that nobody holds. Targets are not
 * stored: the next coordinator computes them from the assignments.
 */
export class Reconciler {
  readonly members = new ConsumerMemberSet()
  readonly owner: ConsumerGroupOwner
  /** The group epoch. It rises with each change of members, subscriptions or target assignments. */
  epoch: number
  targetEpoch: number
  /** The time at which the target assignment last got a new epoch. */
  assignedMs = Number.NEGATIVE_INFINITY
  /** The total partition count of the subscribed topics. */
  partitionCount = 0
  #topicsById = new Map<string, AssignedTopic>()
  #hasTargets = false
  #nextUpdateMs = Number.NEGATIVE_INFINITY
  #savedEpoch: number
  readonly #unsavedMemberIds = new Set<string>()

  constructor(owner: ConsumerGroupOwner, nowMs: number, { epoch, members }: SavedGroup) {
    this.owner = owner
    this.epoch = epoch
    this.targetEpoch = epoch
    this.#savedEpoch = epoch
    for (const member of members) this.#insertMember(member, nowMs)
    this.#readTopics()
  }

  /** The assignor that most members ask for; `uniform` in a tie. */
  get assignor(): keyof typeof ASSIGNORS {
    const votesFor = (name: string): number =>
      this.members.all.filter(({ declared }) => declared.assignor === name).length
    return votesFor('range') > votesFor('uniform') ? 'range' : 'uniform'
  }

  /** The minimum time between two recomputations of the target assignments. It grows with the group's size. */
  get pauseMs(): number {
    let items = this.partitionCount + this.members.size * PAUSE_ITEMS_PER_MEMBER
    for (const count of this.members.subscribed.values()) items += count
    return Math.min(Math.floor(items / ITEMS_PER_MS), PAUSE_MS_MAX)
  }

  /** The Kafka name of a subscribed topic. */
  nameOf(topicId: string): string | undefined {
    const topic = this.#topicsById.get(topicId)
    return topic && kafkaTopicOf(topic.name)
  }

  withTopicNames(all: Partitions): NamedPartitions {
    return [...all].flatMap(([topicId, partitions]) => {
      const topic = this.nameOf(topicId)
      return topic === undefined ? [] : { topic, partitions }
    })
  }

  /** Adds a member. @param former the static member whose partitions the new one takes over */
  add(id: string, declared: Subscription, nowMs: number, former?: ConsumerMember): ConsumerMember {
    if (former) this.remove(former, 'replaced')
    if (!former || !haveSameSubscription(former.declared, declared)) this.epoch++
    const { assigned = NO_PARTITIONS, epoch = 0, target = NO_PARTITIONS } = former ?? {}
    const member = this.#insertMember({ ...savedMember(id, declared, epoch), assigned }, nowMs)
    member.target = target
    this.#unsavedMemberIds.add(id)
    this.owner.joined(member)
    return member
  }

  update(member: ConsumerMember, given: Subscription): void {
    const declared = { ...given, instanceId: member.declared.instanceId }
    if (isDeepStrictEqual(member.declared, declared)) return
    if (!haveSameSubscription(member.declared, declared)) this.epoch++
    this.members.update(member, declared)
    this.#unsavedMemberIds.add(member.id)
    this.owner.joined(member)
  }

  remove(member: ConsumerMember, why: LeaveReason): void {
    if (why !== 'replaced') this.epoch++
    this.members.delete(member)
    this.#unsavedMemberIds.add(member.id)
    this.owner.left(member, why)
  }

  setAway(member: ConsumerMember, nowMs: number): void {
    member.isAway = true
    this.#unsavedMemberIds.add(member.id)
    this.advance(member, NO_PARTITIONS, nowMs)
  }

  /** Recomputes the target assignments if members or topics have changed, at most once per `pauseMs`. */
  updateTargets(nowMs: number): void {
    if (nowMs < this.#nextUpdateMs) return
    if (this.#readTopics() || !this.#hasTargets || this.targetEpoch < this.epoch) this.#assign(nowMs)
    this.#nextUpdateMs = nowMs + this.pauseMs
  }

  /** Moves a member towards its target. @param owned the partitions that it reports, if the request has them */
  advance(member: ConsumerMember, owned: Partitions | undefined, nowMs: number): void {
    if (!this.#endRevocation(member, owned)) return
    const surplus = withoutPartitions(member.assigned, member.target)
    if (surplus.size > 0) {
      this.#setAssigned(member, withoutPartitions(member.assigned, surplus))
      member.revoking = surplus
      member.dueMs = nowMs + member.declared.rebalanceTimeoutMs
      if (!this.#endRevocation(member, owned)) return
    }
    if (member.epoch !== this.targetEpoch) this.#unsavedMemberIds.add(member.id)
    member.epoch = this.targetEpoch
    const free = this.#freeTargetPartitions(member)
    if (free.size === 0) return
    this.members.recordHolder(member, free)
    this.#setAssigned(member, partitionsFrom([...member.assigned, ...free]))
  }

  /** Whether the member has partitions to revoke, or free partitions to receive. */
  canAdvance(member: ConsumerMember): boolean {
    const { assigned, revoking, target } = member
    return (
      revoking.size > 0 ||
      withoutPartitions(assigned, target).size > 0 ||
      this.#freeTargetPartitions(member).size > 0
    )
  }

  isAtTarget({ assigned, revoking, target }: ConsumerMember): boolean {
    return this.targetEpoch === this.epoch && revoking.size === 0 && assigned === target
  }

  /** Stores the pending changes. Must be called at the end of each change. */
  save(): void {
    if (this.#unsavedMemberIds.size === 0 && this.#savedEpoch === this.epoch) return
    this.owner.save(this.#unsavedMemberIds)
    this.#unsavedMemberIds.clear()
    this.#savedEpoch = this.epoch
  }

  #insertMember(saved: SavedMember, nowMs: number): ConsumerMember {
    const dueMs = saved.revoking.size > 0 ? nowMs + saved.declared.rebalanceTimeoutMs : NEVER
    const member = { ...saved, target: saved.assigned, hasConfirmed: false, heardMs: nowMs, dueMs }
    this.members.add(member)
    return member
  }

  /** Reloads the subscribed topics. @returns whether their ids or partition counts have changed */
  #readTopics(): boolean {
    const before = this.#topicsById
    const topics = [...this.members.subscribed.keys()].flatMap((name) => this.owner.topicOf(name) ?? [])
    if (topics.length === before.size && topics.every(({ count, id }) => before.get(id)?.count === count))
      return false
    this.#topicsById = new Map(topics.map((topic) => [topic.id, topic]))
    this.partitionCount = topics.reduce((sum, { count }) => sum + count, 0)
    return true
  }

  #assign(nowMs: number): void {
    const { all } = this.members
    const topics = new Map([...this.#topicsById.values()].map((topic) => [topic.name, topic]))
    const targets = ASSIGNORS[this.assignor](all, topics)
    for (const [at, member] of all.entries()) {
      const target = targets[at] as Partitions
      if (areSame(target, member.target)) continue
      member.target = areSame(target, member.assigned) ? member.assigned : target
      if (this.epoch === this.targetEpoch) this.epoch++
    }
    if (this.targetEpoch < this.epoch) this.assignedMs = nowMs
    this.targetEpoch = this.epoch
    this.#hasTargets = true
    for (const member of all) if (member.isAway) this.advance(member, NO_PARTITIONS, nowMs)
  }

  /** Releases the revoked partitions once the member no longer owns them. @returns whether none is left */
  #endRevocation(member: ConsumerMember, owned: Partitions | undefined): boolean {
    if (member.revoking.size === 0) return true
    if (!owned || overlap(member.revoking, owned)) return false
    this.members.release(member.revoking)
    member.revoking = NO_PARTITIONS
    member.dueMs = NEVER
    this.#unsavedMemberIds.add(member.id)
    return true
  }

  #freeTargetPartitions({ assigned, target }: ConsumerMember): Partitions {
    if (assigned === target) return NO_PARTITIONS
    return filterPartitions(target, (topicId, partition) => !this.members.holderOf(topicId, partition))
  }

  /** Sets a member's assignment. It reuses the target object if equal, so that heartbeats can compare by identity. */
  #setAssigned(member: ConsumerMember, assigned: Partitions): void {
    member.assigned = areSame(assigned, member.target) ? member.target : assigned
    member.hasConfirmed = false
    this.#unsavedMemberIds.add(member.id)
  }
}

function haveSameSubscription(one: Subscription, other: Subscription): boolean {
  return one.assignor === other.assignor && haveSameTopics(one, other)
}
