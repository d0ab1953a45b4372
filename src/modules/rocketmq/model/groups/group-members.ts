import { MqError } from '../../../../base/errors.ts'
import type { Clock, Logger } from '../../../../base/host.ts'
import type { Steps } from '../../../../base/steps.ts'
import type { SubscriptionGroupTable } from '../../../../broker/tables/metadata/subscription-group-table.ts'
import type { TopicTable } from '../../../../broker/tables/metadata/topic-table.ts'
import type { ClientRegistry } from '../../../../broker/topics/clients/client-registry.ts'
import type { Client } from '../../../../broker/topics/clients/consumer-group.ts'
import type { GroupClaims } from '../../../../broker/topics/clients/group-claims.ts'
import type { ConsumerOffsets } from '../../../../broker/topics/offsets/consumer-offsets.ts'
import type { LateReaders } from '../../../../broker/topics/offsets/late-readers.ts'
import type { OffsetQueries } from '../../../../broker/topics/offsets/offset-queries.ts'
import type { ReadersAhead } from '../../../../broker/topics/offsets/readers-ahead.ts'
import { ensureRetryTopic } from '../../../../broker/topics/retries/retry-topic.ts'
import type { ConsumerData, HeartbeatData } from '../../../../protocol/body/heartbeat-data.ts'
import type { TopicQueue } from '../../../../protocol/model/topic-queue.ts'
import type { MessageStore } from '../../../../store/message-store.ts'
import type { OffsetCommitGuard } from '../locks/offset-commit-guard.ts'

interface GroupMembersParts {
  readonly clock: Clock
  readonly log: Logger
  readonly clients: ClientRegistry
  readonly groups: SubscriptionGroupTable
  readonly claims: GroupClaims
  readonly topics: TopicTable
  readonly commitGuard: OffsetCommitGuard
  readonly queries: OffsetQueries
  readonly readersAhead: ReadersAhead
  readonly lateReaders: LateReaders
  readonly offsets: ConsumerOffsets
  readonly store: MessageStore
}

/** Handles heartbeats and offset commits of consumer group members, for all protocols. */
export class GroupMembers {
  readonly #parts: GroupMembersParts

  constructor(parts: GroupMembersParts) {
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
   * Commits the offset that a group has reached in a queue.
   * @param isConsumer whether the client is known to be a consumer, not a tool; it may commit before its first
   * heartbeat
   * @throws MqError noPermission if `OffsetCommitGuard` rejects the connection; groupNotExist, topicNotExist,
   * invalidParameter
   */
  commit(connectionId: number, group: string, queue: TopicQueue, offset: number, isConsumer = false): void {
    const { claims, clients, commitGuard, lateReaders, readersAhead, queries } = this.#parts
    claims.admit(group)
    if (!commitGuard.allows(group, queue, connectionId, offset)) {
      throw new MqError(
        'noPermission',
        `cannot commit queue ${queue.queueId} of topic ${queue.topic}: it is or was assigned to another client of group ${group}`,
      )
    }
    const isChecked =
      (readersAhead.isChecking || lateReaders.isChecking) &&
      (isConsumer || clients.consumerGroup(group)?.member(connectionId))
    if (isChecked && this.#isCommitAhead(connectionId, group, queue, offset)) return
    queries.commit(group, queue, offset)
  }

  /** Whether a member commits an offset beyond the messages that this broker has delivered to it. */
  #isCommitAhead(
    connectionId: number,
    group: string,
    { queueId, topic }: TopicQueue,
    offset: number,
  ): boolean {
    const { groups, lateReaders, offsets, readersAhead, store } = this.#parts
    const queue = store.queues.existing(topic, queueId)
    if (!queue || !groups.get(group)) return false
    if (readersAhead.isChecking && !readersAhead.mayCommit(connectionId, group, queue, offset)) return true
    return !lateReaders.mayCommit(connectionId, offsets.of(group, topic), queue, offset)
  }

  /** Whether a group may consume. Creates the group and its retry topic if that is allowed. */
  #mayConsume({ groupName, unitMode }: ConsumerData, refusals: MqError[]): boolean {
    const { groups, claims, topics } = this.#parts
    if (!groups.get(groupName) && !groups.mayCreate(groupName)) return false
    try {
      ensureRetryTopic(topics, claims.claim(groupName), unitMode)
    } catch (error) {
      // One failing group must not keep the client's other groups from consuming.
      if (!(error instanceof MqError)) throw error
      refusals.push(error)
      return false
    }
    return true
  }
}
