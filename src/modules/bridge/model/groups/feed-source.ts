import { WorkSlices } from '../../../../base/work-slices.ts'
import { QUEUES_FORMAT_FEATURE } from '../../../../broker/queues/journal/queue-topic.ts'
import { shuttingDown } from '../../../../broker/shutting-down.ts'
import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import type { QueueView } from '../../../../broker/topics/view/queue-view.ts'
import { recordsIn } from '../../../../protocol/message/record-scan.ts'
import {
  type FeedBatch,
  type FeedPart,
  type FeedPoll,
  NO_OFFSET,
  type WantedTopic,
} from '../../../../protocol/peer/copy-calls.ts'
import { queueCountOf } from '../feeds/feeds.ts'
import { isDoneFor } from '../records/message-origin.ts'
import { readRecordsFrom } from '../records/stored-records.ts'
import { readWaitMs } from '../topics/topic-tail.ts'
import { LONG_POLL_MS, makeDurable } from './copying.ts'
import type { GroupParts } from './group-parts.ts'

/** The size limit of a poll response. The last read may exceed it. */
const BATCH_BYTES = 1024 * 1024

/** The shorter long-poll wait that applies when records exist but may not be read yet. */
const BLOCKED_POLL_MS = 100

interface QueuePosition {
  readonly topic: Topic
  readonly view: QueueView
  readonly offset: number
  readonly sinceMs: number
}

/** Serves this group's durable records to the feeds of other broker groups. It stores no state for those feeds. */
export class FeedSource {
  readonly #parts: GroupParts
  /** For each polling group: a function that ends its latest poll, and the number of its polls. */
  readonly #polls = new Map<string, { readonly wake: () => void; readonly turn: number }>()

  constructor(parts: GroupParts) {
    this.#parts = parts
  }

  async poll({ group, topics }: FeedPoll): Promise<FeedBatch> {
    this.#parts.engine.checkServing()
    const { turn = 0, wake } = this.#polls.get(group) ?? {}
    wake?.()
    const woken = new Promise<void>((resolve) => this.#polls.set(group, { wake: resolve, turn: turn + 1 }))
    const places = topics.flatMap((wanted) => this.#positionsOf(wanted))
    // Rotate which queue is read first, so that one queue's backlog cannot starve the others.
    const rotated = places.splice(turn % places.length).concat(places)
    let parts = await this.#collect(group, rotated)
    if (parts.length === 0 && topics.length > 0) {
      await this.#waitForRecords(rotated, woken)
      parts = await this.#collect(group, rotated)
    }
    if (parts.length > 0) await makeDurable(this.#parts)
    return { nowMs: this.#parts.clock.nowMs(), parts }
  }

  /** Ends all waiting polls, because their topics may have new queues. */
  wakeAll(): void {
    for (const { wake } of this.#polls.values()) wake()
  }

  /** Returns how many records of a topic the other group's feed has not copied yet. */
  lagOf(wanted: WantedTopic): number {
    return this.#positionsOf(wanted).reduce((sum, { offset, view }) => sum + view.lag(offset), 0)
  }

  #positionsOf({ id, name, offsets, sinceMs }: WantedTopic): QueuePosition[] {
    const { directory, store, views } = this.#parts
    const topic = directory.local(name, id)
    if (!topic) return []
    const existing = store.queues.finderOf(name)
    const count = queueCountOf(topic)
    const places: QueuePosition[] = []
    // Include closed queues, which can still have records for the feed.
    for (let queueId = 0; queueId < Math.max(count, offsets.length); queueId++) {
      const queue = queueId < count ? store.queues.queue(topic.queues, queueId) : existing(queueId)
      if (queue)
        places.push({ topic, sinceMs, view: views.of(queue, 'topic'), offset: offsets[queueId] ?? NO_OFFSET })
    }
    return places
  }

  async #waitForRecords(places: readonly QueuePosition[], woken: Promise<void>): Promise<void> {
    const { access, scope } = this.#parts
    const follower = { changed: (): void => undefined }
    const arrived = new Promise<void>((resolve) => {
      follower.changed = resolve
    })
    const isBlocked = places.some(({ offset, view }) => !view.isReady || offset < view.end)
    for (const { view } of places) access.watches.follow(view.queue, follower)
    await scope.sleep(isBlocked ? BLOCKED_POLL_MS : LONG_POLL_MS, Promise.race([arrived, woken]))
    for (const { view } of places) access.watches.unfollow(view.queue, follower)
  }

  async #collect(group: string, places: readonly QueuePosition[]): Promise<FeedPart[]> {
    const slices = new WorkSlices(this.#parts.clock)
    const parts: FeedPart[] = []
    let bytes = 0
    for (const place of places) {
      const { offset, topic, view } = place
      if (this.#parts.scope.isClosed) throw shuttingDown()
      if (topic.isDeleted || !view.isReady || offset === view.end || readWaitMs(this.#parts, topic) > 0)
        continue
      const { next, records } = await readRecordsFrom(this.#parts, view, await this.#startOf(place))
      if (next !== offset)
        parts.push({
          topic: topic.name,
          queueId: view.queue.queueId,
          next,
          records: this.#dropRouted(group, topic, records),
        })
      bytes += records.length
      if (bytes >= BATCH_BYTES) break
      if (slices.isDue(1 + (records.length >>> 10))) await slices.pause()
    }
    return parts
  }

  async #startOf({ offset, sinceMs, view }: QueuePosition): Promise<number> {
    const { engine, log, store } = this.#parts
    const { nextOffset, queueId, topic } = view.queue
    if (offset < 0) return view.offsetAt(sinceMs)
    if (offset <= nextOffset) return offset
    // Confirm leadership with a journal entry before reporting lost records: a deposed leader also lacks some.
    if (store.features.allows(QUEUES_FORMAT_FEATURE)) engine.checkPublish(0)
    await engine.stored()
    log.warn(
      { topic, queueId },
      'a queue has lost messages that another group has copied; continuing at its end',
    )
    return nextOffset
  }

  /** Removes, in place, the records that the polling group would skip because it has routed them already. */
  #dropRouted(group: string, topic: Topic, records: Buffer): Buffer {
    const { access, stats } = this.#parts
    let [count, end] = [0, 0]
    for (const record of recordsIn(records)) {
      if (isDoneFor(access.reader.feedMarkOf(record), group, topic.name)) continue
      if (end < record.at) records.copyWithin(end, record.at, record.at + record.bytes)
      end += record.bytes
      count++
    }
    stats.fetchedWithoutGroup(topic, count, end)
    return records.subarray(0, end)
  }
}
