import type { Logger } from '../../../base/host.ts'
import { setNewest } from '../../../base/newest.ts'
import type { Feature } from '../../../base/release.ts'
import { PropertyName } from '../../../protocol/message/message-properties.ts'
import type { RecordScan } from '../../../protocol/message/record-scan.ts'
import { popRetryTopicOf, popRetryTopicV2Of } from '../../../protocol/model/names.ts'
import { ownerIn, possibleOwnersOf, type RetryOwner } from '../../../protocol/model/retry-owner.ts'
import type { BrokerSettings } from '../../broker-settings.ts'
import { DeletionMarks } from '../../tables/metadata/deletion-marks.ts'
import type { SubscriptionGroupTable } from '../../tables/metadata/subscription-group-table.ts'
import type { TopicTable } from '../../tables/metadata/topic-table.ts'
import { propertiesOf, propertyOf, scanned } from './retry-record.ts'
import { isDelayedRetry, type TracerParts, traceRetry } from './retry-tracer.ts'

/** Older releases read `%RETRY%group+topic` only with `enableRetryTopicV2`. */
const SEPARATE_RETRIES: Feature = { name: 'separate-retries', level: 4 }

/** Maximum number of traced records whose owners stay in memory: more than one read looks at. */
const TRACED_MAX = 100_000

interface Parts extends TracerParts {
  readonly settings: BrokerSettings
  readonly log: Logger
  readonly topics: TopicTable
  readonly groups: SubscriptionGroupTable
}

/**
 * Decides whom retries belong to. `%RETRY%a_b` is the retry topic of the group `a_b`, and also that of the
 * group `a` for its pops from `b` (docs/internals/names.md).
 */
export class RetryOwners {
  /** Records since the start that several groups receive, and the topic of the last one. */
  untraceable: { readonly count: number; readonly topic: string } | undefined
  readonly #parts: Parts
  readonly #marks: DeletionMarks
  /** By offset in the log. Empty if the trace has found nothing. */
  readonly #traced = new Map<number, readonly RetryOwner[]>()

  constructor(parts: Parts) {
    this.#parts = parts
    this.#marks = new DeletionMarks(parts.store)
  }

  /** Returns the owners that use a name: the group with the whole name, and each pair with offsets. */
  candidatesOf(name: string): RetryOwner[] {
    return possibleOwnersOf(name).filter((owner) => this.#uses(owner, name))
  }

  /** Returns the retry topics that the pops of a group from a topic read. */
  namesOf(group: string, topic: string): string[] {
    const { settings, topics } = this.#parts
    const [shared, own] = [popRetryTopicOf(group, topic), popRetryTopicV2Of(group, topic)]
    // the older retries come first: a pop that has found others does not wait for their trace
    if (!settings.pop.enableRetryTopicV2) return topics.get(own) ? [shared, own] : [shared]
    return settings.pop.retrieveMessageFromPopRetryTopicV1 ? [own, shared] : [own]
  }

  /**
   * Returns the topic for a retry that is stored now. A pair gives up a name that another owner uses.
   * @throws the disk's error
   */
  targetOf(group: string, topic: string): string {
    const { settings, store, topics } = this.#parts
    const [shared, own] = [popRetryTopicOf(group, topic), popRetryTopicV2Of(group, topic)]
    if (settings.pop.enableRetryTopicV2) return own
    if (!store.features.allows(SEPARATE_RETRIES)) return shared
    if (!topics.get(own) && this.candidatesOf(shared).every((each) => each.group === group)) return shared
    store.features.use(SEPARATE_RETRIES)
    return own
  }

  /** Returns the owner of a record of a retry topic, or all that it may have if that is not known. */
  ownersOf(record: RecordScan): readonly RetryOwner[] {
    return this.knownOwnersOf(record) ?? this.#suspectsOf(record.topic)
  }

  /** Like `ownersOf`, but undefined if `trace` may find out more. */
  knownOwnersOf(record: RecordScan): readonly RetryOwner[] | undefined {
    const name = record.topic
    const named = this.#namedOwnerOf(record, name)
    if (named) return [named]
    const suspects = this.#suspectsOf(name)
    if (suspects.length <= 1) return suspects
    const traced = this.#traced.get(record.physicalOffset)
    return traced?.length === 0 ? this.candidatesOf(name) : traced
  }

  /** Whether an owner was deleted, or has skipped its retries, after a record was stored. */
  isObsolete(record: RecordScan, owner: RetryOwner): boolean {
    if (this.#marks.isEmpty) return false
    if (owner.topic !== undefined) return record.physicalOffset < this.#marks.obsoleteBefore(owner)
    return this.#marks.isPullRetryObsolete(owner.group, record.physicalOffset, propertiesOf(record))
  }

  /** Whether a record that a group sends back has been deleted or skipped since the group has received it. */
  isGone(record: RecordScan, group: string): boolean {
    const owner = ownerIn(record.topic, group)
    return owner ? this.isObsolete(record, owner) : record.physicalOffset < this.#marks.ofTopic(record.topic)
  }

  /**
   * Searches the owners of the records at these offsets of the log.
   * @throws the disk's error
   */
  async trace(physicalOffsets: readonly number[]): Promise<void> {
    const { log, store } = this.#parts
    for (const offset of physicalOffsets) {
      if (this.#traced.has(offset)) continue
      const bytes = await store.search.recordAt(offset)
      const record = bytes && scanned(bytes)
      const found = record ? await traceRetry(this.#parts, record, this.#suspectsOf(record.topic)) : []
      // another reader may have been faster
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
      // a group can pop from the retry topic of another one, and then has its own retries there
      const owner = ownerIn(name, group) ?? (this.#parts.offsets.find(group, name) && { group })
      if (owner) return owner
    }
    return isDelayedRetry(record, name) ? possibleOwnersOf(name)[0] : undefined
  }

  /** The candidates, and the owners that may have left retries when they were deleted. */
  #suspectsOf(name: string): RetryOwner[] {
    const { topics } = this.#parts
    return possibleOwnersOf(name).filter(
      (owner) =>
        this.#uses(owner, name) ||
        (owner.topic !== undefined && topics.get(owner.topic)) ||
        this.#marks.obsoleteBefore(owner) > 0,
    )
  }

  #uses({ group, topic }: RetryOwner, name: string): boolean {
    const { groups, offsets } = this.#parts
    if (topic !== undefined) return offsets.find(group, topic) !== undefined
    return groups.get(group) !== undefined || offsets.find(group, name) !== undefined
  }
}
