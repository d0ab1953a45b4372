import { remoteOf } from '../../../../base/peer.ts'
import { runToEnd } from '../../../../base/steps.ts'
import type { ClientChannel } from '../../../../broker/topics/clients/client-channel.ts'
import type { ConsumerGroup } from '../../../../broker/topics/clients/consumer-group.ts'
import { clientOf } from '../../../../broker/topics/clients/foreign-client.ts'
import { tagSubscription } from '../../../../protocol/model/subscription-data.ts'
import { parseTagExpression, SUBSCRIBE_ALL } from '../../../../protocol/model/tag-expression.ts'
import { storedTopicOf } from '../../model/names.ts'
import { languageOf } from '../client-kinds.ts'
import type { GatewayParts } from '../kafka-parts.ts'
import { topicOf } from '../kafka-topic.ts'
import type { NamedPartitions } from './consumer-protocol.ts'
import type { GroupMember } from './coordinated-group.ts'
import type { FetchingGroups } from './fetching-groups.ts'
import type { MemberListPublisher, PublishedMember } from './member-list-publisher.ts'

const ignore = (): void => undefined

/** A no-op client channel, because the broker cannot send requests to a Kafka client. */
const NO_OP_CHANNEL: ClientChannel = {
  protocol: 'kafka',
  groupChanged: ignore,
  checkTransaction: ignore,
  close: ignore,
}

const CONSUME_OPTIONS = {
  consumeType: 'CONSUME_ACTIVELY',
  messageModel: 'CLUSTERING',
  // Show Kafka's default, because members do not report their `auto.offset.reset`.
  consumeFromWhere: 'CONSUME_FROM_LAST_OFFSET',
} as const

export interface MemberParts extends GatewayParts {
  readonly fetching: FetchingGroups
  /** Sends member changes to other broker groups. Set only at the group's coordinator. */
  readonly notices?: MemberListPublisher
}

/** Maximum length of the client id prefix in a member id. Client ids can be long; member ids are sent often. */
export const ID_PREFIX_LENGTH_MAX = 200

/** A member's name in the tools. Members of the newer protocols choose a random id, so their client id is put first. */
export function shownIdOf(id: string, clientId: string, instanceId?: string | null): string {
  const name = clientId.slice(0, ID_PREFIX_LENGTH_MAX)
  return id.startsWith(name) || (instanceId && id.startsWith(instanceId)) ? id : `${name}-${id}`
}

/** Registers one group's members in the broker's client list, from which all tools and metrics read them. */
export class ListedMembers {
  /** Whether a member is assigned a partition that this broker does not know yet. */
  lacksPartitions = false
  readonly #parts: MemberParts
  readonly #name: string
  #listed: ConsumerGroup | undefined
  /** A synthetic connection id for each member, because a member outlives its real connections. */
  readonly #ids = new Map<GroupMember, number>()
  #partitionsOf: (memberId: string) => NamedPartitions = () => []

  constructor(parts: MemberParts, name: string) {
    this.#parts = parts
    this.#name = name
  }

  get published(): PublishedMember[] {
    return Array.from(this.#ids.keys(), ({ declared, id }) => ({
      id,
      declared,
      assigned: this.#partitionsOf(id),
    }))
  }

  registerMember(member: GroupMember): void {
    const { broker, budget } = this.#parts
    const { address, clientId, instanceId, software, topics } = member.declared
    const connectionId = this.#ids.get(member) ?? budget.nextId()
    this.#ids.set(member, connectionId)
    this.#parts.notices?.changed(this.#name)
    this.#listed ??= broker.clients.manage({
      ...CONSUME_OPTIONS,
      groupName: this.#name,
      unitMode: false,
      subscriptionDataSet: [],
    })
    const language = languageOf(software.name)
    const peer = { id: connectionId, address }
    const client = clientOf({
      peer,
      language,
      versionText: software.version,
      clientId: shownIdOf(member.id, clientId, instanceId),
      user: this.#listed.member(connectionId)?.user,
      channel: NO_OP_CHANNEL,
    })
    this.#listed.heartbeat(
      // Pass RocketMQ version 0, or tools would show a wrong version for a client that reports none.
      { ...client, version: 0 },
      { ...CONSUME_OPTIONS, filters: new Map(topics.map((topic) => [topic, SUBSCRIBE_ALL])) },
      broker.host.clock.nowMs(),
    )
  }

  /** @param user who has sent it. Only the coordinator knows that, and it is not stored */
  recordHeartbeat(member: GroupMember, user?: string): void {
    this.#listed?.renew(this.#ids.get(member) ?? -1, this.#parts.broker.host.clock.nowMs(), user)
  }

  remove(member: GroupMember): void {
    this.#forgetPositions(member)
    this.#listed?.remove(this.#ids.get(member) ?? -1)
    this.#ids.delete(member)
    this.#parts.notices?.changed(this.#name)
    this.#parts.fetching.left(member)
  }

  /** Publishes the group's subscriptions, and which member reads which queue. Called when the group is stable. */
  assigned(partitionsOf: (memberId: string) => NamedPartitions): void {
    this.#partitionsOf = partitionsOf
    this.lacksPartitions = false
    this.#parts.notices?.changed(this.#name)
    const names = new Set([...this.#ids.keys()].flatMap(({ declared }) => declared.topics))
    const all = parseTagExpression(SUBSCRIBE_ALL)
    const subscribing = this.#listed?.subscribing([...names].map((name) => tagSubscription(name, all, 0n)))
    if (subscribing) runToEnd(subscribing)
    for (const name of names) this.#parts.broker.offsets.find(this.#name, name)?.activity.forgetPullers()
    for (const [member, id] of this.#ids) {
      const { address, clientId } = member.declared
      const { ip } = remoteOf({ id, address })
      const partitions = this.#recordAssignedQueues(id, partitionsOf(member.id))
      this.#parts.fetching.assigned(member, { group: this.#name, clientId, ip, partitions })
    }
  }

  /** Called when the group has no members. */
  clear(): void {
    for (const member of this.#ids.keys()) {
      this.#forgetPositions(member)
      this.#parts.fetching.left(member)
    }
    if (this.#listed) this.#parts.broker.clients.release(this.#listed)
    this.#listed = undefined
    this.#ids.clear()
    this.#parts.notices?.changed(this.#name)
  }

  #forgetPositions(member: GroupMember): void {
    for (const { activity } of this.#parts.broker.offsets.statesOfGroup(this.#name))
      activity.forgetPositions(this.#ids.get(member) ?? -1)
  }

  /** Records that a member reads its assigned local queues. @returns their ids, by topic */
  #recordAssignedQueues(connectionId: number, assigned: NamedPartitions): Map<string, Set<number>> {
    const byTopic = new Map<string, Set<number>>()
    const { broker, state } = this.#parts
    for (const { partitions, topic: name } of assigned) {
      const topic = topicOf(broker, storedTopicOf(name) ?? '')
      const { own } = state.peers
      const here = partitions.filter((partition) => (topic?.placeOf(partition)?.group ?? own) === own)
      const queueIds = here.map((partition) => topic?.queueOf(partition) ?? -1).filter((id) => id >= 0)
      if (queueIds.length < here.length) this.lacksPartitions = true
      if (!topic?.local) continue
      const { activity } = broker.offsets.of(this.#name, topic.name)
      const existing = byTopic.get(topic.name) ?? new Set<number>()
      byTopic.set(topic.name, existing)
      for (const queueId of queueIds) {
        existing.add(queueId)
        activity.recordPull(queueId, connectionId, 0)
      }
    }
    return byTopic
  }
}
