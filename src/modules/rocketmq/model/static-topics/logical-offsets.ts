import { MqError, messageOf } from '../../../../base/errors.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { type LedQueue, segmentAt } from '../../../../broker/topics/static/static-topic.ts'
import {
  lastMappingItem,
  logicalOffset,
  type MappingItem,
  physicalOffset,
  type QueueMapping,
} from '../../../../protocol/model/queue-mapping.ts'
import type { TopicQueue } from '../../../../protocol/model/topic-queue.ts'
import { rocketmqModel } from '../rocketmq-model.ts'
import { ownSegments, type SegmentStore } from './segment-store.ts'

/** Delay before retrying a failed commit that marks a static topic queue's older segments as consumed. */
const MARK_RETRY_MS = 30_000

/** Access to the other brokers that store segments of static topics. */
export interface OtherBrokers {
  segmentsAt(brokerName: string): SegmentStore
  /** Returns another broker's mapping of a topic. Undefined if the topic is not static there. */
  mappingAt(brokerName: string, topic: string): Promise<QueueMapping | undefined>
}

/** A segment with the broker that stores it. */
export interface PlacedSegment {
  readonly segment: MappingItem
  readonly store: SegmentStore
  readonly queue: TopicQueue
}

/**
 * Offsets of logical queues (docs/operations/replication.md#static-topics). As in RocketMQ, a group has an offset in each segment,
 * at the broker of that segment. All methods reject with MqError, also if such a broker does not respond.
 */
export class LogicalOffsets {
  readonly #broker: Broker
  readonly #ownSegments: SegmentStore
  readonly #otherBrokers: OtherBrokers
  /** Per queue and group: monotonic time before which the older segments are not marked as consumed again. */
  readonly #nextMarkMs = new WeakMap<LedQueue, Map<string, number>>()

  constructor(broker: Broker, others: OtherBrokers) {
    this.#broker = broker
    this.#ownSegments = ownSegments(broker)
    this.#otherBrokers = others
  }

  /** The readable segments of a queue, oldest first. */
  segmentsOf(led: LedQueue): PlacedSegment[] {
    return led.readable.map((segment) => this.#place(led, segment))
  }

  async min(led: LedQueue): Promise<number> {
    const { queue, segment, store } = this.#place(led, segmentAt(led, 0))
    return logicalOffset(segment, await store.min(queue))
  }

  async max(led: LedQueue): Promise<number> {
    const { queue, segment, store } = this.#place(led, lastMappingItem(led.readable))
    return logicalOffset(segment, await store.max(queue))
  }

  /** Finds the logical offset for a time, like `OffsetQueries.byTime`. */
  async byTime(led: LedQueue, timestampMs: number, boundary: 'LOWER' | 'UPPER'): Promise<number> {
    if (led.isUnmoved) return this.#broker.queries.byTime(led.physical, timestampMs, boundary)
    if (boundary === 'UPPER') return this.#lastOffsetUntil(led, timestampMs)
    let end = 0
    for (const { queue, segment, store } of this.segmentsOf(led)) {
      const max = await store.max(queue)
      const offset = await store.firstSince(queue, timestampMs)
      if (offset < max) return logicalOffset(segment, offset)
      end = logicalOffset(segment, max)
    }
    return end
  }

  async earliestStoredMs(led: LedQueue): Promise<number> {
    for (const { queue, store } of this.segmentsOf(led)) {
      const storedMs = await store.earliestStoredMs(queue)
      if (storedMs >= 0) return storedMs
    }
    return -1
  }

  /**
   * Returns a group's offset, if it has one. The newest segment with an offset counts, unless that offset is the
   * segment's start: the group may then have been reset into an older segment.
   */
  async committed(group: string, led: LedQueue): Promise<number | undefined> {
    let found: number | undefined
    for (const { queue, segment, store } of this.segmentsOf(led).reverse()) {
      const offset = await store.committed(group, queue)
      if (offset === undefined) continue
      if (found === undefined || offset < (await store.max(queue))) found = logicalOffset(segment, offset)
      if (offset > segment.startOffset) break
    }
    return found
  }

  /**
   * Commits a group's offset. An offset in the newest segment is stored before this returns.
   * @returns undefined if the commit is already complete
   * @throws MqError as `GroupMembers.commit`
   */
  commit(connectionId: number, group: string, led: LedQueue, offset: number): Promise<void> | undefined {
    const { offsets } = this.#broker
    const { commitGuard, members } = this.#broker.feature(rocketmqModel)
    const segment = segmentAt(led, offset)
    // Clamp the offset to the segment's start, because lower offsets belong to a segment that has expired.
    const physical = offset < 0 ? offset : Math.max(physicalOffset(segment, offset), segment.startOffset)
    if (segment === led.newest || offset < 0) {
      members.commit(connectionId, group, led.physical, physical)
      if (!led.isUnmoved) this.#markOlderConsumed(group, led)
      return undefined
    }
    if (!commitGuard.allows(group, led.physical, connectionId, 0))
      throw new MqError(
        'noPermission',
        `cannot commit queue ${led.id} of topic ${led.topic}: it is or was assigned to another client of group ${group}`,
      )
    if (offsets.hasReset(group, led.topic, led.newest.queueId)) return undefined
    return this.#commitOlder(group, led, this.#place(led, segment), physical)
  }

  async #commitOlder(group: string, led: LedQueue, target: PlacedSegment, offset: number): Promise<void> {
    this.#nextMarkMs.get(led)?.delete(group)
    // Rewind newer segments, whose offsets would hide this one. Start all requests now, to keep commits in order.
    const newer = this.segmentsOf(led).filter(({ segment }) => segment.gen > target.segment.gen)
    const rewinds = newer.map(async ({ queue, segment: { startOffset }, store }) => {
      if (((await store.committed(group, queue)) ?? 0) > startOffset)
        await store.commit(group, queue, startOffset)
    })
    await Promise.all([target.store.commit(group, target.queue, offset), ...rewinds])
    // Set the newest segment's offset last: if the older segment had no offset yet, the group would skip it.
    this.initNewestOffset(group, led)
  }

  /**
   * Gives a group that is still in an older segment an offset at the start of the newest one, because a broker reports
   * lag only where a group has offsets. Does nothing if the group may not be created.
   */
  initNewestOffset(group: string, led: LedQueue): void {
    const { groups, mappings, offsets, queries, topics } = this.#broker
    const { id, newest, physical, topic } = led
    if (topics.isCopy || mappings.get(topic)?.find(id) !== led || !led.readable.includes(newest)) return
    if (offsets.find(group, topic)?.get(newest.queueId) !== undefined) return
    try {
      groups.getOrCreate(group)
    } catch (error) {
      if (isUnknownGroup(error)) return
      throw error
    }
    queries.commit(group, physical, newest.startOffset)
  }

  /** Marks older segments as consumed. Otherwise their brokers would report a backlog forever. */
  #markOlderConsumed(group: string, led: LedQueue): void {
    const { clock, log } = this.#broker.host
    const groups = this.#nextMarkMs.get(led) ?? new Map<string, number>()
    if (clock.monoMs() < (groups.get(group) ?? 0)) return
    this.#nextMarkMs.set(led, groups.set(group, Number.POSITIVE_INFINITY))
    const older = this.segmentsOf(led).slice(0, -1)
    const commits = older.map(async ({ queue, store }) => {
      const end = await store.max(queue)
      try {
        if (groups.has(group)) await store.commit(group, queue, end)
      } catch (error) {
        if (!isUnknownGroup(error)) throw error
        // That broker lacks the group, and reports no backlog until a client creates it there. Try again later.
        groups.set(group, clock.monoMs() + MARK_RETRY_MS)
      }
    })
    Promise.all(commits).catch((error: unknown) => {
      groups.set(group, clock.monoMs() + MARK_RETRY_MS)
      const fields = { group, topic: led.topic, queueId: led.id, error: messageOf(error) }
      log.warn(fields, 'could not mark an older segment of a static topic as consumed; retrying')
    })
  }

  async #lastOffsetUntil(led: LedQueue, timestampMs: number): Promise<number> {
    for (const { queue, segment, store } of this.segmentsOf(led).reverse()) {
      const next = await store.firstSince(queue, timestampMs + 1)
      if (next > (await store.min(queue))) return logicalOffset(segment, next - 1)
    }
    return this.min(led)
  }

  #place({ mapping, topic }: LedQueue, segment: MappingItem): PlacedSegment {
    const store =
      segment.bname === mapping.bname ? this.#ownSegments : this.#otherBrokers.segmentsAt(segment.bname)
    return { segment, store, queue: { topic, queueId: segment.queueId } }
  }
}

function isUnknownGroup(error: unknown): boolean {
  return error instanceof MqError && error.kind === 'groupNotExist'
}
