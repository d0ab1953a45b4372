import type { Clock } from '../../../../base/host.ts'
import type { Peer } from '../../../../base/peer.ts'
import type { TopicQueue } from '../../../../protocol/model/topic-queue.ts'

/** How long an end offset is kept. Clients request it right after learning that their group has no offset. */
const END_OFFSET_TTL_MS = 5000

/** Maximum number of stored end offsets per connection. */
const END_OFFSETS_MAX = 10_000

interface QueueEnd {
  readonly end: number
  readonly untilMs: number
  /** Number of the client's groups that will request this end offset. */
  readonly requestCount: number
}

/**
 * Stores the ends of queues for new groups. RocketMQ's clients send two requests to find the start
 * of a new group: first for its committed offset, and if there is none, for the end of the queue.
 * The group would miss messages sent between the two requests. Therefore the second response
 * contains the end at the time of the first.
 */
export class PendingEndOffsets {
  readonly #clock: Clock
  readonly #ends = new WeakMap<Peer, Map<string, QueueEnd>>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Stores an end offset that the client is about to request. Keeps an earlier one that is still to be requested. */
  rememberEnd(peer: Peer, queue: TopicQueue, end: number): void {
    const nowMs = this.#clock.monoMs()
    const ends = this.#ends.get(peer) ?? new Map<string, QueueEnd>()
    this.#ends.set(peer, ends)
    for (const [oldest, { untilMs }] of ends) {
      if (untilMs > nowMs && ends.size < END_OFFSETS_MAX) break
      ends.delete(oldest)
    }
    const key = keyOf(queue)
    const known = ends.get(key)
    // Delete first, so that the entry moves to the end of the map as the newest.
    ends.delete(key)
    ends.set(key, {
      end: Math.min(known?.end ?? end, end),
      requestCount: (known?.requestCount ?? 0) + 1,
      untilMs: nowMs + END_OFFSET_TTL_MS,
    })
  }

  /** Returns a queue's stored end offset, as many times as it was stored. Undefined if there is none. */
  takeEnd(peer: Peer, queue: TopicQueue): number | undefined {
    const ends = this.#ends.get(peer)
    const key = keyOf(queue)
    const known = ends?.get(key)
    if (!ends || !known) return undefined
    if (known.requestCount === 1) ends.delete(key)
    else ends.set(key, { ...known, requestCount: known.requestCount - 1 })
    return known.untilMs > this.#clock.monoMs() ? known.end : undefined
  }
}

function keyOf({ topic, queueId }: TopicQueue): string {
  return `${topic} ${queueId}`
}
