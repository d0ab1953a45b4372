import type { StoredKafkaGroup } from '../../model/kafka-groups.ts'
import { kafkaTopicOf } from '../../model/names.ts'
import { CONSUMER_PROTOCOL_TYPE } from '../groups/consumer-protocol.ts'
import type { LeaveReason } from '../groups/coordinated-group.ts'
import { groupSettingsOf } from '../groups/group-configs.ts'
import type { GroupKind, LiveGroup, StoredMembers } from '../groups/live-group.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { findTopic, isTopic } from '../partitions.ts'
import type { AssignedTopic } from './assignor.ts'
import { ConsumerGroup } from './consumer-group.ts'
import type { ConsumerMember } from './consumer-member.ts'
import { NO_PARTITIONS } from './partition-sets.ts'
import type { ConsumerGroupOwner, SavedGroup } from './reconciler.ts'
import { membersIn, recordsOf } from './stored-members.ts'

/** The coordinator plug-in for KIP-848 consumer groups, whose partitions the broker assigns. */
export const CONSUMER_GROUPS: GroupKind<ConsumerGroup> = {
  type: 'consumer',
  open: (live, stored) => new ConsumerGroupPersistence(live, stored).group,
}

/** Returns a topic for the assignor. Undefined if it does not exist, or if Kafka clients cannot use it. */
export function assignableTopic(
  { broker, cluster, log }: GatewayParts,
  stored: string,
): AssignedTopic | undefined {
  const found = findTopic({ broker, cluster, log }, kafkaTopicOf(stored) ?? '')
  return isTopic(found) ? { name: stored, id: found.id, count: found.count } : undefined
}

/** Returns a group's stored form. @param members encoded member records. Default: those of all members */
export function storedFormOf(
  { name, parts }: LiveGroup,
  saved: SavedGroup,
  members = recordsOf(saved.members.map((member) => [member.id, member])),
): StoredMembers {
  const { consumerSessionMs } = groupSettingsOf(parts, name)
  const sessionMs = saved.members.reduce(
    (longest, { declared }) => Math.max(longest, declared.sessionTimeoutMs || consumerSessionMs),
    0,
  )
  return { protocolType: CONSUMER_PROTOCOL_TYPE, generation: saved.epoch, sessionMs, members }
}

class ConsumerGroupPersistence implements ConsumerGroupOwner {
  readonly group: ConsumerGroup
  readonly #live: LiveGroup
  #loggedEpoch: number

  constructor(live: LiveGroup, { generation, members }: StoredKafkaGroup) {
    this.#live = live
    this.#loggedEpoch = generation
    this.group = new ConsumerGroup(this, live.nowMs, { epoch: generation, members: membersIn(members) })
    for (const member of this.group.members.all) live.listed.registerMember(member)
    this.#publishAssignments()
  }

  get sessionMs(): number {
    return groupSettingsOf(this.#live.parts, this.#live.name).consumerSessionMs
  }

  topicOf(name: string): AssignedTopic | undefined {
    return assignableTopic(this.#live.parts, name)
  }

  newMemberId(prefix: string): string {
    return this.#live.newMemberId(prefix)
  }

  joined(member: ConsumerMember): void {
    this.#live.listed.registerMember(member)
  }

  left(member: ConsumerMember, why: LeaveReason): void {
    this.#live.left(member, why)
  }

  save(memberIds: ReadonlySet<string>): void {
    const live = this.#live
    const { generation, members, reconciler } = this.group
    const saved = { epoch: generation, members: members.all }
    const records = recordsOf([...memberIds].map((id) => [id, members.get(id)]))
    live.storeChange(storedFormOf(live, saved, records), () => storedFormOf(live, saved).members)
    live.callOnceAfter(reconciler.pauseMs, this.#publishAssignments)
  }

  readonly #publishAssignments = (): void => {
    const { listed, name, parts } = this.#live
    const { generation, members, reconciler, state } = this.group
    listed.assigned((id) => reconciler.withTopicNames(members.get(id)?.assigned ?? NO_PARTITIONS))
    if (state !== 'Stable' || generation === this.#loggedEpoch) return
    this.#loggedEpoch = generation
    parts.log.info(
      { group: name, generation, members: members.size, protocol: reconciler.assignor },
      'the members of a Kafka group have changed',
    )
  }
}
