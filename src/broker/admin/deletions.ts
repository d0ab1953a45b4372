import { popRetryTopicOf, popRetryTopicV2Of } from '../../protocol/model/names.ts'
import type { BrokerSettings } from '../broker-settings.ts'
import type { GroupClaims } from '../clients/group-claims.ts'
import { type AbandonedParts, AbandonedTopics } from '../leftovers/abandoned-topics.ts'
import type { BrokerFeature } from '../lifecycle/broker-feature.ts'
import type { AnnouncedDeletions } from '../metadata/announced-deletions.ts'
import type { DeletionListener, StoredTable } from '../metadata/metadata.ts'
import type { Replication } from '../replication/replication.ts'
import type { QueueMappings } from '../static-topics/queue-mappings.ts'

/** The parts of a broker that are used here. */
interface Broker extends AbandonedParts {
  readonly mappings: QueueMappings
  readonly settings: BrokerSettings
  readonly claims: GroupClaims
  readonly features: readonly BrokerFeature[]
  readonly tables: readonly StoredTable[]
  readonly announcedDeletions: AnnouncedDeletions
  readonly replication: Replication | undefined
}

/** Deletes topics and groups, with all that belongs to them. */
export class Deletions implements BrokerFeature {
  readonly tables: readonly StoredTable[]
  readonly abandoned: AbandonedTopics
  readonly #broker: Broker

  constructor(broker: Broker) {
    this.abandoned = new AbandonedTopics(broker, (topic, isWanted) => this.deleteTopicSafely(topic, isWanted))
    this.#broker = broker
    this.tables = broker.settings.isRaftMember ? [broker.announcedDeletions] : []
  }

  start(): void {
    this.abandoned.isActive = true
    this.finishAnnounced()
  }

  /** A feature can be its own table. */
  get #listeners(): ReadonlySet<DeletionListener> {
    return new Set([...this.#broker.tables, ...this.#broker.features])
  }

  /**
   * Deletes a topic, its queues and the offsets in it, together with the retry topics of groups
   * that popped from it.
   * @throws MqError noPermission
   */
  deleteTopic(topic: string): void {
    const { announcedDeletions, mappings, store, topics } = this.#broker
    for (const name of this.#topicsDeletedWith(topic)) {
      const hadNoTopic = !topics.get(name)
      mappings.delete(name)
      topics.delete(name)
      if (hadNoTopic && store.queues.has(name)) topics.deleteWithQueues(name)
      for (const listener of this.#listeners) listener.topicDeleted?.(name)
      announcedDeletions.delete(name)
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
        else for (const name of names) announcedDeletions.delete(name)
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
    for (const [topic, cancelledFrom] of [...announcedDeletions.all]) {
      const mayCancel = Number.isFinite(cancelledFrom)
      if (mayCancel && store.queues.allOf(topic).some(({ lastRecordAt }) => lastRecordAt >= cancelledFrom))
        announcedDeletions.delete(topic)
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
   * @throws MqError invalidParameter if a protocol holds it (`GroupClaims`)
   */
  deleteGroup(group: string, isOffsetsToo: boolean): Promise<unknown> | undefined {
    this.#broker.claims.refuseChange(group, 'delete')
    this.#broker.groups.delete(group)
    const retryTopics = this.abandoned.finishedBy(group)
    for (const listener of this.#listeners) listener.groupDeleted?.(group, isOffsetsToo)
    const pending = retryTopics.flatMap((name) => this.abandoned.delete(name) ?? [])
    return pending.length > 0 ? Promise.all(pending) : undefined
  }
}
