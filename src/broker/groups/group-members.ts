import { MqError } from '../../base/errors.ts'
import type { Clock, Logger } from '../../base/host.ts'
import type { Peer } from '../../base/peer.ts'
import { runToEnd, type Steps } from '../../base/steps.ts'
import type { ConsumerData, HeartbeatData } from '../../protocol/body/heartbeat-data.ts'
import { Language } from '../../protocol/frame/language.ts'
import { allocateAveragely } from '../../protocol/model/allocate-queues.ts'
import type { MessageQueue } from '../../protocol/model/message-queue.ts'
import { retryTopicOf } from '../../protocol/model/names.ts'
import { ExpressionType, tagSubscription } from '../../protocol/model/subscription-data.ts'
import { parseTagExpression, SUBSCRIBE_ALL } from '../../protocol/model/tag-expression.ts'
import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { BrokerSettings } from '../broker-settings.ts'
import type { ClientChannel } from '../clients/client-channel.ts'
import type { ClientRegistry } from '../clients/client-registry.ts'
import type { Client } from '../clients/consumer-group.ts'
import type { OffsetCommitGuard } from '../locks/offset-commit-guard.ts'
import type { QueueLocks } from '../locks/queue-locks.ts'
import type { SubscriptionGroupTable } from '../metadata/subscription-group-table.ts'
import type { TopicTable } from '../metadata/topic-table.ts'
import type { ConsumerOffsets } from '../offsets/consumer-offsets.ts'
import type { OffsetQueries } from '../offsets/offset-queries.ts'
import type { ReadersAhead } from '../offsets/readers-ahead.ts'
import type { MessageRetry } from '../retry/message-retry.ts'
import type { KafkaGroups } from './kafka-groups.ts'

interface Parts {
  /** See `Turn.addWork`. */
  readonly addWork: (callback: () => void) => void
  readonly settings: BrokerSettings
  readonly clock: Clock
  readonly log: Logger
  readonly clients: ClientRegistry
  readonly groups: SubscriptionGroupTable
  readonly kafkaGroups: KafkaGroups
  readonly topics: TopicTable
  readonly retry: MessageRetry
  readonly locks: QueueLocks
  readonly commitGuard: OffsetCommitGuard
  readonly queries: OffsetQueries
  readonly offsets: ConsumerOffsets
  readonly readersAhead: ReadersAhead
  readonly store: MessageStore
}

/** A queue assigned to a member, with the offset to start at. */
export interface MemberQueue extends TopicQueue {
  readonly queueOffset: number
}

/** A client whose protocol leaves the assignment of queues to the broker. */
export interface Member {
  readonly peer: Peer
  /** Unique in its group. */
  readonly clientId: string
  readonly channel: ClientChannel
}

/** A member that was added by `join`. */
interface Joined extends Member {
  readonly topic: string
}

/** Members of consumer groups, for all protocols. */
export class GroupMembers {
  readonly #parts: Parts
  /** Members added by `join`, by group and connection. `#groups` has their groups by connection. */
  readonly #joined = new Map<string, Map<number, Joined>>()
  readonly #groups = new Map<number, Set<string>>()
  /** Groups with free queues, whose members are notified at the end of this turn. */
  readonly #released = new Set<string>()
  #joinCount = 0

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /**
   * Handles a heartbeat of RocketMQ's protocol.
   * @returns whether a client that omitted its subscriptions must send them
   * @throws MqError invalidParameter, busy
   */
  *takingHeartbeat(client: Client, data: HeartbeatData): Steps<boolean> {
    const { clients, clock, log } = this.#parts
    const refusals: MqError[] = []
    const needsSubscriptions = yield* clients.takingHeartbeat(client, data, clock.nowMs(), (consumer) =>
      this.#mayConsume(consumer, refusals),
    )
    const [first] = refusals
    if (first)
      log.warn(
        { from: client.address, groups: refusals.length, error: first.message },
        'skipped groups of a heartbeat that cannot be created or joined; their consumers get no messages',
      )
    return needsSubscriptions
  }

  /**
   * Adds a client that consumes all messages of a topic for a group, and whose protocol leaves the
   * assignment of queues to the broker. The client calls this again when the group has changed. It
   * remains a member until it leaves or disconnects.
   *
   * Only queues of this broker are assigned, but RocketMQ's clients compute their assignment from
   * the queues of all brokers. A topic that members of both kinds consume must therefore be on one
   * broker.
   * @returns the queues to consume now, including those of the group's retry topic, starting at a
   *   different queue in each call
   * @throws MqError topicNotExist, groupNotExist, invalidParameter, busy; the client is then not a
   *   member
   */
  join(member: Member, group: string, topic: string): MemberQueue[] {
    const before = this.#joined.get(group)?.get(member.peer.id)
    if (before && before.topic !== topic) this.leave(member.peer.id, group)
    try {
      this.#register(member, group, topic)
    } catch (error) {
      this.leave(member.peer.id, group)
      throw error
    }
    this.#remember({ ...member, topic }, group)
    const queues = [topic, retryTopicOf(group)].flatMap((name) => this.#lockAssigned(member, group, name))
    const first = this.#joinCount++ % Math.max(queues.length, 1)
    return [...queues.slice(first), ...queues.slice(0, first)]
  }

  #register(member: Member, group: string, topic: string): void {
    const { retry, groups, topics } = this.#parts
    topics.require(topic)
    this.#parts.kafkaGroups.refuseConsumer(group)
    retry.retryTopic(groups.forUse(group), false)
    const { channel, clientId, peer } = member
    const client = {
      clientId,
      connectionId: peer.id,
      address: peer.address,
      language: Language.OTHER,
      version: 0,
      channel,
    }
    runToEnd(
      this.takingHeartbeat(client, {
        clientID: clientId,
        producerGroups: [],
        heartbeatFingerprint: 0,
        withoutSub: false,
        consumers: [this.#consumerOf(group, topic, peer.id)],
      }),
    )
  }

  /** Removes a member added by `join` from a group, and releases its locks. */
  leave(connectionId: number, group: string): void {
    const members = this.#joined.get(group)
    if (!members?.delete(connectionId)) return
    if (members.size === 0) this.#joined.delete(group)
    this.#groups.get(connectionId)?.delete(group)
    this.#parts.clients.unregisterConsumer(group, connectionId)
  }

  /**
   * Called when a connection is closed. Releases the locks of its members at once, so that others
   * can take the queues.
   */
  connectionClosed(connectionId: number): void {
    for (const group of [...(this.#groups.get(connectionId) ?? [])]) this.leave(connectionId, group)
    this.#groups.delete(connectionId)
  }

  /**
   * Called when the members of a group have changed. Unlocks the queues that are now assigned to
   * others, for members added by `join`.
   */
  changed(group: string): void {
    for (const { clientId, topic } of this.#joined.get(group)?.values() ?? []) {
      for (const name of [topic, retryTopicOf(group)])
        this.#parts.locks.unlock(group, clientId, this.#assignmentOf(clientId, group, name).others)
    }
  }

  /** Called when a queue of a group is free. Members added by `join` may be waiting for it. */
  released(group: string): void {
    if (!this.#joined.has(group) || this.#released.has(group)) return
    this.#released.add(group)
    // at the end of the turn, because more queues are usually released together
    this.#parts.addWork(() => {
      this.#released.delete(group)
      for (const { channel } of [...(this.#joined.get(group)?.values() ?? [])]) channel.groupChanged(group)
    })
  }

  /**
   * Renews memberships and locks of members added by `join`, whose protocols have no heartbeats.
   * Called every few seconds.
   */
  *renew(now: () => number): Steps {
    const { clients, locks } = this.#parts
    for (const [group, members] of this.#joined) {
      for (const [connectionId, { clientId }] of members) {
        const nowMs = now()
        clients.consumerGroup(group)?.renew(connectionId, nowMs)
        locks.renew(group, clientId, nowMs)
        yield
      }
    }
  }

  #remember(member: Joined, group: string): void {
    const members = this.#joined.get(group) ?? new Map()
    this.#joined.set(group, members.set(member.peer.id, member))
    const groups = this.#groups.get(member.peer.id) ?? new Set()
    this.#groups.set(member.peer.id, groups.add(group))
  }

  /**
   * Commits the offset that a group has reached in a queue.
   * @throws MqError noPermission if the queue was reassigned to another member, or
   *   `OffsetCommitGuard` rejects the connection; groupNotExist, topicNotExist, invalidParameter
   */
  commit(connectionId: number, group: string, queue: TopicQueue, offset: number): void {
    const { clock, commitGuard, kafkaGroups, locks, queries } = this.#parts
    kafkaGroups.refuseConsumer(group)
    const isLost =
      this.#joined.get(group)?.has(connectionId) === true &&
      locks.holder(group, queue, clock.nowMs())?.connectionId !== connectionId
    if (isLost || !commitGuard.allows(group, queue, connectionId, offset)) {
      throw new MqError(
        'noPermission',
        `cannot commit queue ${queue.queueId} of topic ${queue.topic}: it is or was assigned to another client of group ${group}`,
      )
    }
    if (this.#isAhead(connectionId, group, queue, offset)) return
    queries.commit(group, queue, offset)
  }

  /** Whether a member commits messages that this broker has never given to it. */
  #isAhead(connectionId: number, group: string, { queueId, topic }: TopicQueue, offset: number): boolean {
    const { clients, readersAhead, store } = this.#parts
    if (!readersAhead.isExpecting || !clients.consumerGroup(group)?.member(connectionId)) return false
    const queue = store.queues.existing(topic, queueId)
    return queue !== undefined && !readersAhead.mayCommit(connectionId, group, queue, offset)
  }

  /**
   * Returns the heartbeat data of a member that consumes a topic. As in RocketMQ, all members of a
   * group must have the same subscriptions, because the last heartbeat replaces those of the
   * others.
   * @throws MqError invalidParameter if the other members consume other topics, broadcast, or
   *   filter by SQL92
   */
  #consumerOf(group: string, topic: string, connectionId: number): ConsumerData {
    const known = this.#parts.clients.consumerGroup(group)
    const hasOthers = known?.clients.some((client) => client.connectionId !== connectionId)
    const names = [...(known?.subscriptions.keys() ?? [])].filter((name) => name !== retryTopicOf(group))
    if (hasOthers && names.some((name) => name !== topic))
      throw new MqError(
        'invalidParameter',
        `all members of group ${group} must consume the same topics (${names.join(', ')}), got ${topic}`,
      )
    if (known && hasOthers) {
      if (known.isBroadcasting)
        throw new MqError(
          'invalidParameter',
          `group ${group} consumes in broadcasting mode, which only RocketMQ's clients support`,
        )
      // such a pull ends after many messages that do not match, and only RocketMQ's clients
      // continue from there
      if (known.subscription(topic)?.expressionType === ExpressionType.SQL92)
        throw new MqError(
          'invalidParameter',
          `group ${group} filters by SQL92, which only RocketMQ's clients support`,
        )
      const { consumeFromWhere, consumeType, messageModel } = known
      return {
        groupName: group,
        consumeFromWhere,
        consumeType,
        messageModel,
        unitMode: false,
        subscriptionDataSet: [...known.subscriptions.values()],
      }
    }
    return {
      groupName: group,
      consumeType: 'CONSUME_PASSIVELY',
      messageModel: 'CLUSTERING',
      unitMode: false,
      consumeFromWhere: 'CONSUME_FROM_FIRST_OFFSET',
      subscriptionDataSet: [topic, retryTopicOf(group)].map((name) =>
        tagSubscription(name, parseTagExpression(SUBSCRIBE_ALL), 0n),
      ),
    }
  }

  /** Assigns the queues of a topic as RocketMQ's clients do. None if the topic was deleted. */
  #assignmentOf(
    clientId: string,
    group: string,
    topic: string,
  ): { assigned: readonly MessageQueue[]; others: readonly MessageQueue[] } {
    const { clients, settings, topics } = this.#parts
    const { brokerName } = settings
    const length = topics.get(topic)?.readQueueNums ?? 0
    const queues = Array.from({ length }, (_, queueId) => ({ topic, brokerName, queueId }))
    const clientIds = clients.consumerGroup(group)?.clientIds ?? []
    const assigned = allocateAveragely({ clientId, queues, clientIds })
    const own = new Set(assigned)
    return { assigned, others: queues.filter((queue) => !own.has(queue)) }
  }

  /** Locks the queues of a topic that are assigned to a member, and releases those of others. */
  #lockAssigned({ clientId, peer }: Member, group: string, topic: string): MemberQueue[] {
    const { clock, locks, offsets, queries } = this.#parts
    const { others, assigned } = this.#assignmentOf(clientId, group, topic)
    locks.unlock(group, clientId, others)
    return locks.lock(group, clientId, assigned, clock.nowMs(), peer.id).map(({ queueId }) => {
      const reset = offsets.takeReset(group, topic, queueId)
      if (reset !== undefined) offsets.of(group, topic).commit(queueId, reset)
      const known = offsets.find(group, topic)?.get(queueId) ?? 0
      return { topic, queueId, queueOffset: Math.max(known, queries.min({ topic, queueId })) }
    })
  }

  /** Whether a group may consume. Creates the group and its retry topic if that is allowed. */
  #mayConsume({ groupName, unitMode }: ConsumerData, refusals: MqError[]): boolean {
    const { groups, kafkaGroups, retry } = this.#parts
    if (!groups.get(groupName) && !groups.mayCreate(groupName)) return false
    try {
      kafkaGroups.refuseConsumer(groupName)
      retry.retryTopic(groups.forUse(groupName), unitMode)
    } catch (error) {
      // one group must not keep the other groups of the client from consuming
      if (!(error instanceof MqError)) throw error
      refusals.push(error)
      return false
    }
    return true
  }
}
