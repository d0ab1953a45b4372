import { messageOf } from '../../../../base/errors.ts'
import { WorkSlices } from '../../../../base/work-slices.ts'
import { type RecordScan, recordsIn } from '../../../../protocol/message/record-scan.ts'
import {
  type FeedBatch,
  type FeedPart,
  NO_OFFSET,
  POLL_FEEDS,
  type WantedTopic,
} from '../../../../protocol/peer/copy-calls.ts'
import { deliverOrSkip } from '../topics/topic-tail.ts'
import { CALL_TIMEOUT_MS, keepCopying } from './copying.ts'
import type { GroupParts } from './group-parts.ts'

const CLOCK_READINGS = 3

/** Copies the subscribed topics from one other broker group with one long poll, until no topic is left. */
export class FeedLink {
  readonly #parts: GroupParts
  readonly #group: string
  /** The topics to copy, each with whether the running poll includes it. A response applies only to those. */
  readonly #topics = new Map<string, boolean>()
  readonly #slices: WorkSlices
  /** A lower bound for how far the source group's clock is ahead of `QueueEngine.nowMs`. */
  #clockOffsetMs: number | undefined
  #isPolling = false

  constructor(parts: GroupParts, group: string, topic: string) {
    this.#parts = parts
    this.#group = group
    this.#slices = new WorkSlices(parts.clock, 1024)
    this.add(topic)
    void keepCopying(
      parts,
      group,
      () => !this.isEnded,
      () => this.#copy(),
    )
  }

  get isEnded(): boolean {
    return this.#topics.size === 0
  }

  get wantedTopics(): WantedTopic[] {
    return [...this.#topics.keys()].flatMap((name) => {
      const position = this.#parts.remotePositions.all.get(name)
      const source = position?.sources.find(({ group }) => group === this.#group)
      if (!position || !source) return []
      const sinceMs = Math.floor(position.sinceMs + (this.#clockOffsetMs ?? 0))
      return { name, id: source.id, sinceMs, offsets: source.offsets }
    })
  }

  add(topic: string): void {
    if (this.#topics.has(topic)) return
    this.#topics.set(topic, false)
    this.#clockOffsetMs = undefined
    if (!this.#isPolling) return
    this.#isPolling = false
    this.#poll([]).catch((error) =>
      this.#parts.log.debug({ error: messageOf(error) }, 'could not end a poll'),
    )
  }

  delete(topic: string): void {
    this.#topics.delete(topic)
  }

  end(): void {
    this.#topics.clear()
  }

  #poll(topics: readonly WantedTopic[]): Promise<FeedBatch> {
    return this.#parts.call(
      this.#group,
      POLL_FEEDS,
      { group: this.#parts.settings.brokerName, topics },
      CALL_TIMEOUT_MS,
    )
  }

  async #copy(): Promise<void> {
    try {
      this.#clockOffsetMs ??= await this.#compareClocks()
      for (const topic of this.#topics.keys()) this.#topics.set(topic, true)
      this.#isPolling = true
      const { parts } = await this.#poll(this.wantedTopics)
      this.#isPolling = false
      for (const part of parts)
        for (let rest = this.#deliverPart(part); rest; rest = this.#deliverPart(rest))
          await this.#slices.pause()
    } catch (error) {
      // Measure the clock offset again, because the source may have a new leader.
      this.#clockOffsetMs = undefined
      throw error
    }
  }

  /** Measures the source's clock offset. Latency lowers the result, so a feed starts too early rather than too late. */
  async #compareClocks(): Promise<number> {
    let aheadMs = Number.NEGATIVE_INFINITY
    for (let reading = 0; reading < CLOCK_READINGS; reading++)
      aheadMs = Math.max(aheadMs, (await this.#poll([])).nowMs - this.#parts.engine.nowMs)
    return aheadMs
  }

  /** Delivers records, and stores the new position in the same journal entry. @returns the rest for the next slice */
  #deliverPart(part: FeedPart): FeedPart | undefined {
    const { scope, topicFeeds } = this.#parts
    if (scope.isClosed || !this.#topics.get(part.topic)) return undefined
    const reader = {
      onRecord: (record: RecordScan): void => topicFeeds.dispatchRecord(record, part.topic, false),
    }
    let next: number | undefined
    try {
      for (const record of recordsIn(part.records)) {
        deliverOrSkip(this.#parts, reader, record)
        next = record.queueOffset + 1
        if (this.#slices.isDue()) return { ...part, records: part.records.subarray(record.at + record.bytes) }
      }
      next = part.next
      return undefined
    } finally {
      if (next !== undefined) this.#savePosition(part, next)
    }
  }

  #savePosition({ queueId, topic }: FeedPart, next: number): void {
    const { remotePositions } = this.#parts
    const position = remotePositions.all.get(topic)
    if (!position) return
    const sources = position.sources.map((source) => {
      if (source.group !== this.#group) return source
      const offsets = [...source.offsets]
      while (offsets.length < queueId) offsets.push(NO_OFFSET)
      offsets[queueId] = next
      return { ...source, offsets }
    })
    remotePositions.set(topic, { ...position, sources })
  }
}
