import type { Logger } from '../../../base/host.ts'
import { setNewest } from '../../../base/newest.ts'
import { type FormatFeature, TOPIC_RULES } from '../../../base/release.ts'
import { PropertyName } from '../../../protocol/message/message-properties.ts'
import type { RecordScan } from '../../../protocol/message/record-scan.ts'
import { PUBLIC_STREAM_PREFIX, popRetryTopicOf, popRetryTopicV2Of } from '../../../protocol/model/names.ts'
import { ownerIn, possibleOwnersOf, type RetryOwner } from '../../../protocol/model/retry-owner.ts'
import { topicOfKey } from '../../../protocol/model/topic-spellings.ts'
import type { BrokerSettings } from '../../broker-settings.ts'
import { DeletionMarks } from '../../tables/metadata/deletion-marks.ts'
import type { SubscriptionGroupTable } from '../../tables/metadata/subscription-group-table.ts'
import type { TopicTable } from '../../tables/metadata/topic-table.ts'
import { propertiesOf, propertyOf, scanCheckedRecord } from './retry-record.ts'
import { isDelayedRetry, type TracerParts, traceRetry } from './retry-tracer.ts'

/** Format feature for retry topics `%RETRY%group+topic`, which older releases read only with `enableRetryTopicV2`. */
const SEPARATE_RETRIES: FormatFeature = { name: 'separate-retries', level: 4 }

/** Maximum number of records whose traced owners are cached. It must exceed what one read examines. */
const TRACED_MAX = 100_000

interface RetryOwnersParts extends TracerParts {
  readonly settings: BrokerSettings
  readonly log: Logger
  readonly topics: TopicTable
  readonly groups: SubscriptionGroupTable
}

/**
 * Decides which group a retry belongs to. Names are ambiguous: `%RETRY%a_b` is the retry topic of group `a_b`, and also
 * that of group `a` for its pops from topic `b` (src/broker/topics/retries/README.md).
 */
export class RetryOwners {
  /** How many retries of unknown owner went to several groups since startup, and the topic of the last one. */
  untraceable: { readonly count: number; readonly topic: string } | undefined
  readonly #parts: RetryOwnersParts
  readonly #deletionMarks: DeletionMarks
  /** The retry owners that `trace` has found, by the record's log offset. Empty if it found none. */
  readonly #traced = new Map<number, readonly RetryOwner[]>()

  constructor(parts: RetryOwnersParts) {
    this.#parts = parts
    this.#deletionMarks = new DeletionMarks(parts.store)
  }

  /** Whether a Deny follows messages into a topic, because it holds those of a stream. That begins with the upgrade. */
  isGuardedStream(topic: string): boolean {
    return topic.startsWith(PUBLIC_STREAM_PREFIX) && this.#parts.store.features.allows(TOPIC_RULES)
  }

  /** Returns the topic that the routing key of a stream's record names, if there is one. The key is its tag. */
  topicInKeyOf(record: RecordScan): string | undefined {
    return this.#parts.topics.get(topicOfKey(propertyOf(record, PropertyName.TAGS) ?? ''))?.name
  }

  /** Returns a retry topic's users: the group with the whole name, and each group-topic pair that has offsets. */
  candidatesOf(name: string): RetryOwner[] {
    return possibleOwnersOf(name).filter((owner) => this.#usesRetryTopic(owner, name))
  }

  /** Returns the retry topics that a group reads when it pops from a topic. */
  popRetryTopicsOf(group: string, topic: string): string[] {
    const { settings, topics } = this.#parts
    const [shared, own] = [popRetryTopicOf(group, topic), popRetryTopicV2Of(group, topic)]
    // Read the older, shared topic first: a pop that already has retries does not wait until owners there are traced.
    if (!settings.pop.enableRetryTopicV2) return topics.get(own) ? [shared, own] : [shared]
    return settings.pop.retrieveMessageFromPopRetryTopicV1 ? [own, shared] : [own]
  }

  /**
   * Returns the topic for a new pop retry. If another owner uses the shared name, it is `%RETRY%group+topic`.
   * @throws the disk's error
   */
  topicForNewRetry(group: string, topic: string): string {
    const { settings, store, topics } = this.#parts
    const [shared, own] = [popRetryTopicOf(group, topic), popRetryTopicV2Of(group, topic)]
    if (settings.pop.enableRetryTopicV2) return own
    if (!store.features.allows(SEPARATE_RETRIES)) return shared
    if (!topics.get(own) && this.candidatesOf(shared).every((each) => each.group === group)) return shared
    store.features.use(SEPARATE_RETRIES)
    return own
  }

  /** Returns the owner of a record in a retry topic, or all possible owners if the owner is unknown. */
  ownersOf(record: RecordScan): readonly RetryOwner[] {
    return this.knownOwnersOf(record) ?? this.#currentAndFormerOwnersOf(record.topic)
  }

  /** Returns a retry's owners without reading other records. Undefined if tracing its earlier copies may tell more. */
  knownOwnersOf(record: RecordScan): readonly RetryOwner[] | undefined {
    const name = record.topic
    const named = this.#namedOwnerOf(record, name)
    if (named) return [named]
    const suspects = this.#currentAndFormerOwnersOf(name)
    if (suspects.length <= 1) return suspects
    const traced = this.#traced.get(record.physicalOffset)
    return traced?.length === 0 ? this.candidatesOf(name) : traced
  }

  /** Whether a retry is obsolete: its owner (group, topic) was deleted, or skipped its retries, after it was stored. */
  isObsolete(record: RecordScan, owner: RetryOwner): boolean {
    if (this.#deletionMarks.isEmpty) return false
    if (owner.topic !== undefined) return record.physicalOffset < this.#deletionMarks.obsoleteBefore(owner)
    return this.#deletionMarks.isPullRetryObsolete(owner.group, record.physicalOffset, propertiesOf(record))
  }

  /** Whether a record that a group sends back has been deleted or skipped since the group has received it. */
  isGone(record: RecordScan, group: string): boolean {
    const owner = ownerIn(record.topic, group)
    return owner
      ? this.isObsolete(record, owner)
      : record.physicalOffset < this.#deletionMarks.ofTopic(record.topic)
  }

  /**
   * Finds and caches the owners of the retries at these log offsets.
   * @throws the disk's error
   */
  async trace(physicalOffsets: readonly number[]): Promise<void> {
    const { log, store } = this.#parts
    for (const offset of physicalOffsets) {
      if (this.#traced.has(offset)) continue
      const bytes = await store.search.recordAt(offset)
      const record = bytes && scanCheckedRecord(bytes)
      const found = record
        ? await traceRetry(this.#parts, record, this.#currentAndFormerOwnersOf(record.topic))
        : []
      // Another reader may have traced this record meanwhile.
      if (this.#traced.has(offset)) continue
      setNewest(this.#traced, offset, found, TRACED_MAX)
      const groups = record ? this.ownersOf(record).map(({ group }) => group) : []
      if (!record || groups.length <= 1) continue
      this.untraceable = { count: (this.untraceable?.count ?? 0) + 1, topic: record.topic }
      log.warn(
        { topic: record.topic, queueOffset: record.queueOffset, groups },
        'the owner of an old retry is unknown; each of these groups receives it',
      )
    }
  }

  #namedOwnerOf(record: RecordScan, name: string): RetryOwner | undefined {
    const group = propertyOf(record, PropertyName.TERN_RETRY_GROUP)
    if (group !== undefined) {
      // A group can pop from another group's retry topic, and then has its own retries there.
      const owner = ownerIn(name, group) ?? (this.#parts.offsets.find(group, name) && { group })
      if (owner) return owner
    }
    return isDelayedRetry(record, name) ? possibleOwnersOf(name)[0] : undefined
  }

  /** Returns a retry topic's current users, and deleted owners that may have left retries in it. */
  #currentAndFormerOwnersOf(name: string): RetryOwner[] {
    const { topics } = this.#parts
    return possibleOwnersOf(name).filter(
      (owner) =>
        this.#usesRetryTopic(owner, name) ||
        (owner.topic !== undefined && topics.get(owner.topic)) ||
        this.#deletionMarks.obsoleteBefore(owner) > 0,
    )
  }

  #usesRetryTopic({ group, topic }: RetryOwner, name: string): boolean {
    const { groups, offsets } = this.#parts
    if (topic !== undefined) return offsets.find(group, topic) !== undefined
    return groups.get(group) !== undefined || offsets.find(group, name) !== undefined
  }
}
