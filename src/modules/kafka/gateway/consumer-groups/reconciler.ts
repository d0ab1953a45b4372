import { isDeepStrictEqual } from 'node:util'
import { kafkaTopicOf } from '../../model/names.ts'
import type { Assigned } from '../groups/consumer-protocol.ts'
import type { Departure } from '../groups/coordinated-group.ts'
import { haveSameTopics } from '../groups/member-set.ts'
import type { AssignedTopic, Assignor } from './assignor.ts'
import {
  type ConsumerMember,
  NEVER,
  type SavedMember,
  type Subscription,
  savedMember,
} from './consumer-member.ts'
import {
  areSame,
  filtered,
  NO_PARTITIONS,
  overlap,
  type Partitions,
  partitionsFrom,
  without,
} from './partition-sets.ts'
import { assignRanges } from './range-assignor.ts'
import { Roster } from './roster.ts'
import { assignUniformly } from './uniform-assignor.ts'

export const ASSIGNORS = { uniform: assignUniformly, range: assignRanges } as const satisfies Record<
  string,
  Assignor
>

/** A review pauses further ones by 1 ms for this many partitions and subscriptions. So large groups batch their changes. */
const ITEMS_PER_MS = 100
const ITEMS_PER_MEMBER = 10
const PAUSE_MS_MAX = 1000

export interface ConsumerGroupOwner {
  readonly sessionMs: number
  /** @param name the stored one */
  topicOf(name: string): AssignedTopic | undefined
  newMemberId(prefix: string): string
  /** Called when a member is new, or has declared something else. */
  joined(member: ConsumerMember): void
  left(member: ConsumerMember, why: Departure): void
  /** Must store the group's epoch and these members, or that they are gone. Called before any member learns of it. */
  save(memberIds: ReadonlySet<string>): void
}

export interface SavedGroup {
  readonly epoch: number
  readonly members: readonly SavedMember[]
}

/**
 * Computes a target for each member, and moves the members there (KIP-848). A member first gives up what is not in its
 * target. Then it gets the target's epoch, and each partition that nobody holds. Targets are not stored: the next
 * coordinator computes them from the assignments.
 */
export class Reconciler {
  readonly members = new Roster()
  readonly owner: ConsumerGroupOwner
  /** Rises with each change of members, subscriptions or targets. */
  epoch: number
  targetEpoch: number
  /** When `targetEpoch` last rose. */
  assignedMs = Number.NEGATIVE_INFINITY
  /** Of the subscribed topics. */
  partitionCount = 0
  #topicsById = new Map<string, AssignedTopic>()
  #hasTargets = false
  #reviewMs = Number.NEGATIVE_INFINITY
  #savedEpoch: number
  readonly #unsaved = new Set<string>()

  constructor(owner: ConsumerGroupOwner, nowMs: number, { epoch, members }: SavedGroup) {
    this.owner = owner
    this.epoch = epoch
    this.targetEpoch = epoch
    this.#savedEpoch = epoch
    for (const member of members) this.#seat(member, nowMs)
    this.#readTopics()
  }

  /** The one that most members ask for. */
  get assignor(): keyof typeof ASSIGNORS {
    const votesFor = (name: string): number =>
      this.members.all.filter(({ declared }) => declared.assignor === name).length
    return votesFor('range') > votesFor('uniform') ? 'range' : 'uniform'
  }

  /** The time between two runs of work that covers the whole group. */
  get pauseMs(): number {
    let items = this.partitionCount + this.members.size * ITEMS_PER_MEMBER
    for (const count of this.members.subscribed.values()) items += count
    return Math.min(Math.floor(items / ITEMS_PER_MS), PAUSE_MS_MAX)
  }

  /** The Kafka name of a subscribed topic. */
  nameOf(topicId: string): string | undefined {
    const topic = this.#topicsById.get(topicId)
    return topic && kafkaTopicOf(topic.name)
  }

  named(all: Partitions): Assigned {
    return [...all].flatMap(([topicId, partitions]) => {
      const topic = this.nameOf(topicId)
      return topic === undefined ? [] : { topic, partitions }
    })
  }

  /** @param former the static member whose partitions it takes over */
  add(id: string, declared: Subscription, nowMs: number, former?: ConsumerMember): ConsumerMember {
    if (former) this.remove(former, 'replaced')
    if (!former || !wantSame(former.declared, declared)) this.epoch++
    const { assigned = NO_PARTITIONS, epoch = 0, target = NO_PARTITIONS } = former ?? {}
    const member = this.#seat({ ...savedMember(id, declared, epoch), assigned }, nowMs)
    member.target = target
    this.#unsaved.add(id)
    this.owner.joined(member)
    return member
  }

  update(member: ConsumerMember, given: Subscription): void {
    const declared = { ...given, instanceId: member.declared.instanceId }
    if (isDeepStrictEqual(member.declared, declared)) return
    if (!wantSame(member.declared, declared)) this.epoch++
    this.members.update(member, declared)
    this.#unsaved.add(member.id)
    this.owner.joined(member)
  }

  remove(member: ConsumerMember, why: Departure): void {
    if (why !== 'replaced') this.epoch++
    this.members.delete(member)
    this.#unsaved.add(member.id)
    this.owner.left(member, why)
  }

  setAway(member: ConsumerMember, nowMs: number): void {
    member.isAway = true
    this.#unsaved.add(member.id)
    this.advance(member, NO_PARTITIONS, nowMs)
  }

  /** Computes the targets again if members or topics have changed. */
  review(nowMs: number): void {
    if (nowMs < this.#reviewMs) return
    if (this.#readTopics() || !this.#hasTargets || this.targetEpoch < this.epoch) this.#assign(nowMs)
    this.#reviewMs = nowMs + this.pauseMs
  }

  /** @param owned what the member reports to be reading; undefined if the request does not say */
  advance(member: ConsumerMember, owned: Partitions | undefined, nowMs: number): void {
    if (!this.#endRevocation(member, owned)) return
    const surplus = without(member.assigned, member.target)
    if (surplus.size > 0) {
      this.#setAssigned(member, without(member.assigned, surplus))
      member.revoking = surplus
      member.dueMs = nowMs + member.declared.rebalanceTimeoutMs
      if (!this.#endRevocation(member, owned)) return
    }
    if (member.epoch !== this.targetEpoch) this.#unsaved.add(member.id)
    member.epoch = this.targetEpoch
    const free = this.#freeFor(member)
    if (free.size === 0) return
    this.members.hold(member, free)
    this.#setAssigned(member, partitionsFrom([...member.assigned, ...free]))
  }

  /** Whether the member has something to give up or to get now. */
  canAdvance(member: ConsumerMember): boolean {
    const { assigned, revoking, target } = member
    return revoking.size > 0 || without(assigned, target).size > 0 || this.#freeFor(member).size > 0
  }

  isAtTarget({ assigned, revoking, target }: ConsumerMember): boolean {
    return this.targetEpoch === this.epoch && revoking.size === 0 && assigned === target
  }

  /** Must end each change. */
  save(): void {
    if (this.#unsaved.size === 0 && this.#savedEpoch === this.epoch) return
    this.owner.save(this.#unsaved)
    this.#unsaved.clear()
    this.#savedEpoch = this.epoch
  }

  #seat(saved: SavedMember, nowMs: number): ConsumerMember {
    const dueMs = saved.revoking.size > 0 ? nowMs + saved.declared.rebalanceTimeoutMs : NEVER
    const member = { ...saved, target: saved.assigned, hasConfirmed: false, heardMs: nowMs, dueMs }
    this.members.add(member)
    return member
  }

  /** Returns whether they have changed. */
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

  /** Returns whether nothing is left to revoke. */
  #endRevocation(member: ConsumerMember, owned: Partitions | undefined): boolean {
    if (member.revoking.size === 0) return true
    if (!owned || overlap(member.revoking, owned)) return false
    this.members.release(member.revoking)
    member.revoking = NO_PARTITIONS
    member.dueMs = NEVER
    this.#unsaved.add(member.id)
    return true
  }

  #freeFor({ assigned, target }: ConsumerMember): Partitions {
    if (assigned === target) return NO_PARTITIONS
    return filtered(target, (topicId, partition) => !this.members.holderOf(topicId, partition))
  }

  /** An assignment that equals its target is the same object, so a usual heartbeat compares no partitions. */
  #setAssigned(member: ConsumerMember, assigned: Partitions): void {
    member.assigned = areSame(assigned, member.target) ? member.target : assigned
    member.hasConfirmed = false
    this.#unsaved.add(member.id)
  }
}

function wantSame(one: Subscription, other: Subscription): boolean {
  return one.assignor === other.assignor && haveSameTopics(one, other)
}
