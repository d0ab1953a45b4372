import { popRetryTopicOf, popRetryTopicV2Of } from '../../protocol/model/names.ts'
import type { KafkaGroups } from '../../gateways/kafka/state/kafka-groups.ts'
import { type AbandonedParts, AbandonedTopics } from '../leftovers/abandoned-topics.ts'
import type { AnnouncedDeletions } from '../metadata/announced-deletions.ts'
import type { KafkaOffsets } from '../../gateways/kafka/state/kafka-offsets.ts'
import type { MessageRequestModes } from '../pop/message-request-modes.ts'
import type { ProducerTransactions } from '../../gateways/kafka/state/producer-transactions.ts'
import type { Replication } from '../replication/replication.ts'
import type { KeptRecords } from '../retention/kept-records.ts'
import type { TopicPolicies } from '../retention/topic-policies.ts'
import type { QueueMappings } from '../static-topics/queue-mappings.ts'

/** The parts of a broker that are used here. */
interface Broker extends AbandonedParts {
  readonly mappings: QueueMappings
  readonly policies: TopicPolicies
  readonly kafkaGroups: KafkaGroups
  readonly kafkaOffsets: KafkaOffsets
  readonly producerTransactions: ProducerTransactions
  readonly kept: KeptRecords
  readonly requestModes: MessageRequestModes
  readonly announcedDeletions: AnnouncedDeletions
  readonly replication: Replication | undefined
}

/** Deletes topics and groups, with all that belongs to them. */
export class Deletions {
  readonly abandoned: AbandonedTopics
  readonly #broker: Broker
  readonly #onGroupDeleted: () => void

  constructor(broker: Broker, onGroupDeleted: () => void) {
    this.abandoned = new AbandonedTopics(broker, (topic, isWanted) => this.deleteTopicSafely(topic, isWanted))
    this.#broker = broker
    this.#onGroupDeleted = onGroupDeleted
  }

  /**
   * Deletes a topic, its queues and the offsets in it, together with the retry topics of groups
   * that popped from it.
   * @throws MqError noPermission
   */
  deleteTopic(topic: string): void {
    const { announcedDeletions, mappings, offsets, policies, requestModes, store, topics } = this.#broker
    for (const name of this.#topicsDeletedWith(topic)) {
      const hadNoTopic = !topics.get(name)
      mappings.delete(name)
      topics.delete(name)
      if (hadNoTopic && store.queues.has(name)) topics.deleteWithQueues(name)
      policies.delete(name)
      this.#broker.kept.starts.table.delete(name)
      requestModes.deleteTopic(name)
      offsets.deleteTopic(name)
      this.#broker.kafkaOffsets.topicDeleted(name)
      announcedDeletions.done(name)
    }
  }

  /**
   * Like `deleteTopic`, but a Raft group commits the announcement first.
   * @param isStillWanted asked after that. If the next leader gets there first, it keeps a topic that has
   *   got a message meanwhile
   * @returns undefined if it is done already
   */
  deleteTopicSafely(topic: string, isStillWanted?: () => boolean): Promise<void> | undefined {
    const { announcedDeletions, replication, store, topics } = this.#broker
    if (
      !replication?.committed ||
      topics.isSystem(topic) ||
      !(topics.get(topic) || store.queues.has(topic))
    ) {
      this.deleteTopic(topic)
      return undefined
    }
    const names = this.#topicsDeletedWith(topic)
    announcedDeletions.add(names, isStillWanted && store.log.end)
    return replication.committed().then(() => {
      try {
        if (isStillWanted?.() ?? true) this.deleteTopic(topic)
        else for (const name of names) announcedDeletions.done(name)
      } catch (error) {
        // the other members delete the queues
        replication.failed?.(error)
        throw error
      }
    })
  }

  /** Deletes the topics that the former leader has announced. */
  finishAnnounced(): void {
    const { announcedDeletions, store } = this.#broker
    for (const [topic, cancelledFrom] of [...announcedDeletions.topics]) {
      const mayCancel = Number.isFinite(cancelledFrom)
      if (mayCancel && store.queues.allOf(topic).some(({ lastRecordAt }) => lastRecordAt >= cancelledFrom))
        announcedDeletions.done(topic)
      else this.deleteTopic(topic)
    }
  }

  /** Returns the topic and the retry topics of groups that popped from it. */
  #topicsDeletedWith(topic: string): string[] {
    const { offsets, topics } = this.#broker
    const groups = offsets.groupsOf(topic)
    const retryTopics = groups.flatMap((group) => [
      popRetryTopicOf(group, topic),
      popRetryTopicV2Of(group, topic),
    ])
    return [topic, ...retryTopics.filter((each) => topics.get(each))]
  }

  /**
   * Deletes a group, the retry topics that it has read to their end, and optionally its offsets.
   * @returns undefined if it is done already
   * @throws MqError invalidParameter if it has Kafka members
   */
  deleteGroup(group: string, isOffsetsToo: boolean): Promise<unknown> | undefined {
    const { clients, groups, kafkaGroups, kafkaOffsets, offsets, requestModes } = this.#broker
    kafkaGroups.refuseChange(group, 'delete')
    kafkaGroups.table.delete(group)
    groups.delete(group)
    requestModes.deleteGroup(group)
    const retryTopics = this.abandoned.finishedBy(group)
    if (isOffsetsToo) {
      offsets.deleteGroup(group)
      kafkaOffsets.groupDeleted(group)
      this.#broker.producerTransactions.groupDeleted(group)
      clients.lastSubscriptions.forget(group)
    } else offsets.outdateGroup(group)
    this.#onGroupDeleted()
    const pending = retryTopics.flatMap((name) => this.abandoned.delete(name) ?? [])
    return pending.length > 0 ? Promise.all(pending) : undefined
  }
}
