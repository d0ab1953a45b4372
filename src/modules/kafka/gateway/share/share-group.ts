import { isDeepStrictEqual } from 'node:util'
import type { StoredKafkaGroup } from '../../model/kafka-groups.ts'
import { kafkaTopicOf } from '../../model/names.ts'
import { array, nullable, string, struct, type ValueOf } from '../codec/schema.ts'
import type { CoordinatedGroup, GroupMember, LeaveReason } from '../groups/coordinated-group.ts'
import { groupSettingsOf } from '../groups/group-configs.ts'
import type { GroupError } from '../groups/group-requests.ts'
import type { GroupKind, LiveGroup } from '../groups/live-group.ts'
import { MemberRecords } from '../groups/member-records.ts'
import type { KafkaTopic } from '../kafka-topic.ts'
import { findTopic, isTopic } from '../partitions.ts'
import { assignSharePartitions } from './share-assignor.ts'

const MEMBER_BYTES = 512

/** Estimated memory per partition in the assignments of the members that share it. */
const PARTITION_BYTES = 96

const declaration = struct({
  instanceId: nullable(string),
  rackId: nullable(string),
  clientId: string,
  address: string,
  software: struct({ name: string, version: string }),
  topics: array(string),
})

/** The codec for stored share group members. Its layout is part of the store format. */
const records = new MemberRecords(declaration)

export type ShareDeclaration = ValueOf<typeof declaration>

export interface ShareMember extends GroupMember {
  declared: ShareDeclaration
  /** The last epoch that was sent to the member. */
  epoch: number
  dueMs: number
  assignment: { readonly topicId: Buffer; readonly topic: string; readonly partitions: number[] }[]
}

export const SHARE_GROUP_KIND: GroupKind<ShareGroup> = {
  type: 'share',
  open: (live, stored) => new ShareGroup(live, stored),
}

export function declaredBytes({ clientId, rackId, topics }: ShareDeclaration): number {
  return topics.reduce(
    (sum, { length }) => sum + length + 32,
    MEMBER_BYTES + clientId.length + (rackId?.length ?? 0),
  )
}

/**
 * The members of a share group. Record locks prevent conflicts, so an assignment applies at once. It is computed from
 * the members and the topics, and is not stored.
 */
export class ShareGroup implements CoordinatedGroup {
  readonly type = 'share'
  readonly protocolType = 'share'
  readonly members: { all: ShareMember[]; get(id: string): ShareMember | undefined } = {
    all: [],
    get: (id) => this.#byId.get(id),
  }
  generation: number
  /** Estimated memory of the members' declarations. `bytes` also includes the assignments. */
  memberBytes = 0
  bytes = 0
  deadlineMs = Number.POSITIVE_INFINITY
  readonly #live: LiveGroup
  readonly #byId = new Map<string, ShareMember>()
  /** The id and partition count of each subscribed topic at the last assignment, by stored name. */
  readonly #topicStamps = new Map<string, string>()

  constructor(live: LiveGroup, { generation, members }: StoredKafkaGroup) {
    this.#live = live
    this.generation = generation
    for (const [id, declared] of records.decode(members)) this.#putMember(id, declared)
    this.#assign()
    // Topics may have changed since the group was stored, so make the first heartbeat start a new group epoch.
    this.#topicStamps.clear()
  }

  get size(): number {
    return this.#byId.size
  }

  get state(): string {
    return this.size === 0 ? 'Empty' : 'Stable'
  }

  /** Adds or renews a member, and brings it to the group's epoch. */
  heartbeat(id: string, declared: ShareDeclaration): ShareMember {
    const known = this.#byId.get(id)
    const isSame = known !== undefined && isDeepStrictEqual(known.declared, declared)
    const member = isSame ? known : this.#putMember(id, declared)
    this.#renew(member)
    if (
      !isSame ||
      declared.topics.some((name) => this.#topicStamps.get(name) !== stampOf(this.#topicOf(name)))
    )
      this.#nextEpoch([member])
    member.epoch = this.generation
    return member
  }

  remove(members: readonly ShareMember[], why: LeaveReason): void {
    for (const member of members) {
      this.#byId.delete(member.id)
      this.#live.left(member, why)
    }
    if (members.length > 0) this.#nextEpoch(members)
  }

  tick(nowMs: number): void {
    this.remove(
      this.members.all.filter(({ dueMs }) => dueMs <= nowMs),
      'session timeout',
    )
    this.deadlineMs = this.members.all.reduce((ms, { dueMs }) => Math.min(ms, dueMs), Infinity)
  }

  checkCommit(): GroupError {
    return 'GROUP_ID_NOT_FOUND'
  }

  get #sessionMs(): number {
    return groupSettingsOf(this.#live.parts, this.#live.name).shareSessionMs
  }

  #putMember(id: string, declared: ShareDeclaration): ShareMember {
    const member = this.#byId.get(id) ?? { id, declared, epoch: this.generation, dueMs: 0, assignment: [] }
    member.declared = declared
    this.#byId.set(id, member)
    this.#renew(member)
    this.#live.listed.registerMember(member)
    return member
  }

  #renew(member: ShareMember): void {
    member.dueMs = this.#live.nowMs + this.#sessionMs
    this.deadlineMs = Math.min(this.deadlineMs, member.dueMs)
  }

  #nextEpoch(changed: readonly ShareMember[]): void {
    const { protocolType, size } = this
    this.#assign()
    const sessionMs = size === 0 ? 0 : this.#sessionMs
    this.#live.storeChange(
      { protocolType, generation: ++this.generation, sessionMs, members: this.#recordsOf(changed) },
      () => this.#recordsOf(this.members.all),
    )
  }

  #recordsOf(members: readonly ShareMember[]): string {
    return members.map(({ id }) => records.encode(id, this.#byId.get(id)?.declared)).join('')
  }

  #assign(): void {
    const subscribers = new Map<string, ShareMember[]>()
    this.members.all = [...this.#byId.values()]
    this.memberBytes = 0
    for (const member of this.members.all) {
      member.assignment = []
      this.memberBytes += declaredBytes(member.declared)
      for (const name of member.declared.topics)
        if (!subscribers.get(name)?.push(member)) subscribers.set(name, [member])
    }
    this.#topicStamps.clear()
    this.bytes = this.memberBytes
    for (const [name, members] of subscribers) {
      const found = this.#topicOf(name)
      this.#topicStamps.set(name, stampOf(found))
      if (!found) continue
      this.bytes += found.count * PARTITION_BYTES
      const named = { topicId: Buffer.from(found.id, 'base64url'), topic: kafkaTopicOf(name) ?? name }
      for (const [index, partitions] of assignSharePartitions(members.length, found.count).entries())
        members[index]?.assignment.push({ ...named, partitions })
    }
    this.#live.listed.assigned((id) => this.#byId.get(id)?.assignment ?? [])
  }

  #topicOf(stored: string): KafkaTopic | undefined {
    const found = findTopic(this.#live.parts, kafkaTopicOf(stored) ?? '')
    return isTopic(found) ? found : undefined
  }
}

function stampOf(topic: KafkaTopic | undefined): string {
  return topic ? `${topic.id} ${topic.count}` : ''
}
