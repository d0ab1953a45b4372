import type { Topic } from '../../../../broker/tables/metadata/topic-table.ts'
import type { HeaderScan } from '../../../../protocol/frame/header-scan.ts'

/** Maximum number of topics. At this number the cache is cleared. */
const TOPICS_MAX = 65_536

/** Limits a hash to integers that V8 stores without an object. */
const SMALL_INTEGER_MASK = 0x3fff_ffff

/**
 * Caches topics by the bytes of their names, so that producers with changing topics do not need a
 * new string for each send.
 */
export class TopicCache {
  readonly #byHash = new Map<number, Topic>()

  constructor(topics: { followRemovals(callback: (topic: Topic) => void): void }) {
    topics.followRemovals(({ queues: { topicBytes } }) =>
      this.#byHash.delete(hashOf(topicBytes, 0, topicBytes.length)),
    )
  }

  /** @returns undefined if the topic named in this header field is not cached or was deleted */
  find(header: HeaderScan, index: number): Topic | undefined {
    const at = header.valueAt(index)
    const topic = this.#byHash.get(hashOf(header.buffer, at, header.valueEnd(index)))
    return topic && header.valueEquals(index, topic.queues.topicBytes) ? topic : undefined
  }

  add(topic: Topic): void {
    const { topicBytes } = topic.queues
    if (this.#byHash.size >= TOPICS_MAX) this.#byHash.clear()
    this.#byHash.set(hashOf(topicBytes, 0, topicBytes.length), topic)
  }
}

/** Returns the FNV-1a hash of a byte range, masked to a small integer. */
function hashOf(bytes: Buffer, at: number, end: number): number {
  let hash = 0x811c9dc5
  for (let i = at; i < end; i++) hash = Math.imul(hash ^ (bytes[i] as number), 0x01000193)
  return hash & SMALL_INTEGER_MASK
}
