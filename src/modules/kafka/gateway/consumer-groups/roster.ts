import type { Identity } from '../groups/group-requests.ts'
import { type ConsumerMember, isClassic, type Subscription, subscriptionBytesOf } from './consumer-member.ts'
import type { Partitions } from './partition-sets.ts'

interface Holder {
  readonly member: ConsumerMember
  /** The member's epoch when it got the partition. */
  readonly sinceEpoch: number
}

/** The members of a group, their topics, and who holds each partition. */
export class Roster {
  /** Memory of what the members have declared. */
  bytes = 0
  classicCount = 0
  /** Number of subscribers by the name of a topic. */
  readonly subscribed = new Map<string, number>()
  readonly #byId = new Map<string, ConsumerMember>()
  readonly #byInstance = new Map<string, ConsumerMember>()
  readonly #holders = new Map<string, Map<number, Holder>>()

  get size(): number {
    return this.#byId.size
  }

  get all(): ConsumerMember[] {
    return [...this.#byId.values()]
  }

  get(id: string): ConsumerMember | undefined {
    return this.#byId.get(id)
  }

  /** A static member is found by its instance, whatever its id is now. */
  find({ instanceId, memberId }: Identity): ConsumerMember | undefined {
    return instanceId === null ? this.#byId.get(memberId) : this.#byInstance.get(instanceId)
  }

  /** Returns the sender of a request, or why it is no member. */
  identify(identity: Identity): ConsumerMember | 'UNKNOWN_MEMBER_ID' | 'FENCED_INSTANCE_ID' {
    const member = this.find(identity)
    if (!member) return 'UNKNOWN_MEMBER_ID'
    return member.id === identity.memberId ? member : 'FENCED_INSTANCE_ID'
  }

  add(member: ConsumerMember): void {
    const { instanceId } = member.declared
    this.#byId.set(member.id, member)
    if (instanceId !== null) this.#byInstance.set(instanceId, member)
    this.#count(member, 1)
    this.hold(member, member.assigned)
    this.hold(member, member.revoking)
  }

  delete(member: ConsumerMember): void {
    const { instanceId } = member.declared
    this.#byId.delete(member.id)
    if (instanceId !== null) this.#byInstance.delete(instanceId)
    this.#count(member, -1)
    this.release(member.assigned)
    this.release(member.revoking)
  }

  /** @param declared has the same instance id */
  update(member: ConsumerMember, declared: Subscription): void {
    this.#count(member, -1)
    member.declared = declared
    this.#count(member, 1)
  }

  holderOf(topicId: string, partition: number): Holder | undefined {
    return this.#holders.get(topicId)?.get(partition)
  }

  hold(member: ConsumerMember, free: Partitions): void {
    const holder = { member, sinceEpoch: member.epoch }
    for (const [topicId, partitions] of free) {
      const holders = this.#holders.get(topicId) ?? new Map<number, Holder>()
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

  #count(member: ConsumerMember, sign: 1 | -1): void {
    this.bytes += sign * subscriptionBytesOf(member.declared)
    if (isClassic(member)) this.classicCount += sign
    for (const name of member.declared.topics) {
      const count = (this.subscribed.get(name) ?? 0) + sign
      if (count === 0) this.subscribed.delete(name)
      else this.subscribed.set(name, count)
    }
  }
}
