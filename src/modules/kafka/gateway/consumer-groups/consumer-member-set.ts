import type { MemberIdentity } from '../groups/group-requests.ts'
import { type ConsumerMember, isClassic, type Subscription, subscriptionBytesOf } from './consumer-member.ts'
import type { Partitions } from './partition-sets.ts'

interface PartitionHolder {
  readonly member: ConsumerMember
  /** The member's epoch when it got the partition. */
  readonly sinceEpoch: number
}

/** The members of a KIP-848 consumer group, their subscribed topics, and which member holds each partition. */
export class ConsumerMemberSet {
  /** Estimated memory of the members' subscriptions. */
  bytes = 0
  classicCount = 0
  /** The number of subscribers, keyed by topic name. */
  readonly subscribed = new Map<string, number>()
  readonly #byId = new Map<string, ConsumerMember>()
  readonly #byInstance = new Map<string, ConsumerMember>()
  readonly #holders = new Map<string, Map<number, PartitionHolder>>()

  get size(): number {
    return this.#byId.size
  }

  get all(): ConsumerMember[] {
    return [...this.#byId.values()]
  }

  get(id: string): ConsumerMember | undefined {
    return this.#byId.get(id)
  }

  /** Finds a static member by its instance id, whatever its member id is, and any other member by member id. */
  find({ instanceId, memberId }: MemberIdentity): ConsumerMember | undefined {
    return instanceId === null ? this.#byId.get(memberId) : this.#byInstance.get(instanceId)
  }

  /** Returns the member that sent a request, or the error if the sender is not a current member. */
  identify(identity: MemberIdentity): ConsumerMember | 'UNKNOWN_MEMBER_ID' | 'FENCED_INSTANCE_ID' {
    const member = this.find(identity)
    if (!member) return 'UNKNOWN_MEMBER_ID'
    return member.id === identity.memberId ? member : 'FENCED_INSTANCE_ID'
  }

  add(member: ConsumerMember): void {
    const { instanceId } = member.declared
    this.#byId.set(member.id, member)
    if (instanceId !== null) this.#byInstance.set(instanceId, member)
    this.#updateCounts(member, 1)
    this.recordHolder(member, member.assigned)
    this.recordHolder(member, member.revoking)
  }

  delete(member: ConsumerMember): void {
    const { instanceId } = member.declared
    this.#byId.delete(member.id)
    if (instanceId !== null) this.#byInstance.delete(instanceId)
    this.#updateCounts(member, -1)
    this.release(member.assigned)
    this.release(member.revoking)
  }

  /** Replaces a member's subscription. @param declared must keep the member's instance id */
  update(member: ConsumerMember, declared: Subscription): void {
    this.#updateCounts(member, -1)
    member.declared = declared
    this.#updateCounts(member, 1)
  }

  holderOf(topicId: string, partition: number): PartitionHolder | undefined {
    return this.#holders.get(topicId)?.get(partition)
  }

  recordHolder(member: ConsumerMember, free: Partitions): void {
    const holder = { member, sinceEpoch: member.epoch }
    for (const [topicId, partitions] of free) {
      const holders = this.#holders.get(topicId) ?? new Map<number, PartitionHolder>()
      for (const partition of partitions) holders.set(partition, holder)
      this.#holders.set(topicId, holders)
    }
  }

  release(held: Partitions): void {
    for (const [topicId, partitions] of held) {
      const holders = this.#holders.get(topicId)
      for (const partition of partitions) holders?.delete(partition)
      if (holders?.size === 0) this.#holders.delete(topicId)
    }
  }

  #updateCounts(member: ConsumerMember, sign: 1 | -1): void {
    this.bytes += sign * subscriptionBytesOf(member.declared)
    if (isClassic(member)) this.classicCount += sign
    for (const name of member.declared.topics) {
      const count = (this.subscribed.get(name) ?? 0) + sign
      if (count === 0) this.subscribed.delete(name)
      else this.subscribed.set(name, count)
    }
  }
}
