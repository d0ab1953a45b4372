import { messageOf } from '../../base/errors.ts'
import type { Logger } from '../../base/host.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { ReplicaCalls } from '../calls/replica-calls.ts'
import { callForExpiredEnds } from '../compare/expired-ends.ts'
import type { Peer } from './links/peer.ts'
import { ticksOf } from './timing.ts'

const RETRY_TICKS = ticksOf(1000)

/** A store without a sign of lost queues delays its first leadership for at most this long. */
const WAIT_TICKS = ticksOf(3000)

interface Parts {
  readonly store: MessageStore
  readonly logger: Logger
  readonly calls: ReplicaCalls
  /** The running members whose logs were compared with this one, and are the same. */
  readonly peers: () => readonly Peer[]
}

/**
 * Asks each other member once for the ends of queues whose messages have expired here. The log cannot restore
 * them, and a start cannot tell that their files are old.
 */
export class QueueEndsCheck {
  readonly #parts: Parts
  readonly #hasLost: boolean
  readonly #isNeeded: boolean
  /** By peer: the tick of the next call. */
  readonly #nextTicks = new WeakMap<Peer, number>()
  #ticks = 0

  /** @param known all other members */
  constructor(parts: Parts, known: Iterable<Peer>) {
    this.#parts = parts
    this.#isNeeded = parts.store.log.minOffset > 0
    this.#hasLost = parts.store.recovery?.wereQueuesRebuilt === true
    for (const peer of known) if (this.#hasLost) peer.hasToldQueueEnds = false
  }

  /**
   * Whether this member must not append yet.
   * @param running the members that could tell
   */
  isAwaited(running: readonly Peer[]): boolean {
    if (!this.#isNeeded || running.length === 0) return false
    return (
      !running.some(({ hasToldQueueEnds }) => hasToldQueueEnds) && (this.#hasLost || this.#ticks < WAIT_TICKS)
    )
  }

  tick(): void {
    const peers = this.#parts.peers()
    if (peers.length > 0) this.#ticks++
    for (const peer of peers) {
      peer.hasToldQueueEnds ||= !this.#isNeeded
      if (!peer.hasToldQueueEnds && this.#ticks >= (this.#nextTicks.get(peer) ?? 0)) void this.#ask(peer)
    }
  }

  async #ask(peer: Peer): Promise<void> {
    const { calls, logger, store } = this.#parts
    this.#nextTicks.set(peer, Number.POSITIVE_INFINITY)
    try {
      if (await callForExpiredEnds(calls, peer.name, store)) peer.hasToldQueueEnds = true
    } catch (error) {
      logger.debug(
        { member: peer.name, error: messageOf(error) },
        'could not get the ends of queues; retrying',
      )
    }
    this.#nextTicks.set(peer, this.#ticks + RETRY_TICKS)
  }
}
