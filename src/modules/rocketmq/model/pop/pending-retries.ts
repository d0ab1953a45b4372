import type { Clock } from '../../../../base/host.ts'
import { WorkSlices } from '../../../../base/work-slices.ts'
import type { MarkScope } from '../../../../broker/tables/metadata/deletion-marks.ts'
import type { ConsumerOffsets } from '../../../../broker/topics/offsets/consumer-offsets.ts'
import type { RetryOwners } from '../../../../broker/topics/retries/retry-owners.ts'
import { readRetries } from '../../../../broker/topics/retries/retry-reader.ts'
import { propertyOf, scanCheckedRecord } from '../../../../broker/topics/retries/retry-record.ts'
import type { QueueView } from '../../../../broker/topics/view/queue-view.ts'
import type { QueueViews } from '../../../../broker/topics/view/queue-views.ts'
import { PropertyName } from '../../../../protocol/message/message-properties.ts'
import { retryTopicOf } from '../../../../protocol/model/names.ts'
import { type RetryOwner, retryTopicsOf } from '../../../../protocol/model/retry-owner.ts'
import type { MessageStore } from '../../../../store/message-store.ts'
import type { MessageFilter } from '../../../../store/read/read-request.ts'
import type { InFlight } from './check-points/in-flight.ts'
import type { GroupQueue, PopOrder } from './pop-order.ts'

/** Maximum number of records that one count examines. */
const EXAMINED_RECORDS_MAX = 100_000

const READ_LIMITS = { countMax: 256, bytesMax: 256 * 1024 }

interface PendingRetriesParts {
  readonly clock: Clock
  readonly store: MessageStore
  readonly views: QueueViews
  readonly offsets: ConsumerOffsets
  readonly retryOwners: RetryOwners
  readonly inFlight: InFlight
  readonly order: PopOrder
  /** Called when clients may pop from an ordered queue again. */
  readonly onFree: (queue: GroupQueue) => void
}

interface RetryTally {
  retries: number
  lookedCount: number
  isPartial: boolean
  readonly slices: WorkSlices
}

/** Counts and drops the unread retries and popped messages of a group or topic. Methods can throw disk errors. */
export class PendingRetries {
  readonly #parts: PendingRetriesParts

  constructor(parts: PendingRetriesParts) {
    this.#parts = parts
  }

  /** Counts for a topic, a group or both. Retries that still wait for their delay are not included. */
  async count(scope: MarkScope): Promise<{ retries: number; held: number; isPartial: boolean }> {
    const { clock, offsets, retryOwners } = this.#parts
    const tally = { retries: 0, lookedCount: 0, isPartial: false, slices: new WorkSlices(clock) }
    const filter = scope.topic === undefined ? undefined : originFilter(scope.topic)
    let held = 0
    for (const group of scope.group === undefined ? offsets.groupsOf(scope.topic ?? '') : [scope.group]) {
      const topics = scope.topic === undefined ? offsets.topicsOf(group) : [scope.topic]
      const ofPops = topics.flatMap((topic) => retryOwners.popRetryTopicsOf(group, topic))
      for (const name of new Set([...topics, ...ofPops])) held += this.#heldIn(name, group)
      for (const name of ofPops) await this.#countIn(name, group, undefined, tally)
      await this.#countIn(retryTopicOf(group), group, filter, tally)
    }
    return { retries: tally.retries, held, isPartial: tally.isPartial }
  }

  /** Whether deleting a retry topic could take messages or the route from another group that shares it. */
  isNeededByOthers(name: string, owner: RetryOwner): boolean {
    return this.#parts.retryOwners.candidatesOf(name).some(({ group, topic }) => {
      if (group === owner.group) return false
      if (topic === undefined || this.#heldIn(name, group) > 0) return true
      return this.#viewsOf(name).some((view) => this.#positionOf(group, view) < view.queue.nextOffset)
    })
  }

  /**
   * Releases a group's popped messages (in one topic), and skips to the end of its retry topics. Store the deletion
   * mark first, or a restart would restore the messages from the revive log.
   */
  drop({ group, topic }: RetryOwner): void {
    const { offsets, store } = this.#parts
    if (topic !== undefined) this.#release(topic, group)
    for (const name of retryTopicsOf({ group, topic }).filter((each) => store.queues.has(each))) {
      for (const { maxOffset, queueId } of store.queues.allOf(name))
        offsets.of(group, name).commit(queueId, maxOffset)
      this.#release(name, group)
    }
  }

  #release(topic: string, group: string): void {
    const { inFlight, offsets, onFree, order } = this.#parts
    const state = offsets.find(group, topic)
    if (!state) return
    for (const queueId of state.offsets.keys()) {
      const queue = inFlight.find(state, queueId)
      if (queue) inFlight.releaseAll(queue)
      const ordered = { group, topic, queueId }
      if (order.takenMs(ordered) === undefined) continue
      order.clear(ordered)
      onFree(ordered)
    }
  }

  #heldIn(topic: string, group: string): number {
    const { inFlight, offsets } = this.#parts
    const state = offsets.find(group, topic)
    return state?.offsets.reduce((sum, _, queueId) => sum + inFlight.heldCount(state, queueId), 0) ?? 0
  }

  async #countIn(
    name: string,
    group: string,
    filter: MessageFilter | undefined,
    tally: RetryTally,
  ): Promise<void> {
    const { retryOwners, store } = this.#parts
    const { reader } = store
    if (tally.slices.isDue()) await tally.slices.pause()
    for (const view of this.#viewsOf(name)) {
      let queueOffset = this.#positionOf(group, view)
      while (queueOffset < view.end) {
        tally.isPartial ||= tally.lookedCount >= EXAMINED_RECORDS_MAX || view.isRemote(queueOffset)
        if (tally.isPartial) return
        const status = readRetries(retryOwners, group, view, { ...READ_LIMITS, queueOffset, filter }, reader)
        if (status !== 'loading' && reader.nextBeginOffset <= queueOffset) break
        tally.retries += reader.count
        tally.lookedCount += reader.nextBeginOffset - queueOffset
        queueOffset = reader.nextBeginOffset
        await (status === 'loading' ? reader.load() : tally.slices.pause())
      }
    }
  }

  #positionOf(group: string, view: QueueView): number {
    const { queueId, topic } = view.queue
    return view.next(this.#parts.offsets.find(group, topic)?.get(queueId))
  }

  #viewsOf(name: string): QueueView[] {
    const { store, views } = this.#parts
    return store.queues.has(name) ? store.queues.allOf(name).map((queue) => views.of(queue)) : []
  }
}

/** Returns a filter that matches the retries of messages pulled from this topic. */
function originFilter(topic: string): MessageFilter {
  return {
    mayMatch: () => true,
    matchesRecord(source, at) {
      const record = scanCheckedRecord(source, at)
      return record !== undefined && propertyOf(record, PropertyName.RETRY_TOPIC) === topic
    },
  }
}
