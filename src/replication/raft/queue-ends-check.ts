import { messageOf } from '../../base/errors.ts'
import type { Logger } from '../../base/host.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { ReplicaCalls } from '../calls/replica-calls.ts'
import { callForExpiredEnds } from '../compare/expired-ends.ts'
import type { Peer } from './links/peer.ts'
import { ticksOf } from './timing.ts'

const RETRY_TICKS = ticksOf(1000)

/** How long a new leader waits for the end offsets of expired queues, unless its store is known to have lost queues. */
const WAIT_TICKS = ticksOf(3000)

interface Parts {
  readonly store: MessageStore
  readonly logger: Logger
  readonly calls: ReplicaCalls
  /** The running members whose logs were compared with this one, and are the same. */
  readonly peers: () => readonly Peer[]
}

/**
 * Asks each other member once for the end offsets of queues whose messages have expired here. The log cannot restore
 * these offsets, and a start cannot detect that the queue files are outdated.
 */
export class QueueEndsCheck {
  readonly #parts: Parts
  readonly #hasLostQueues: boolean
  readonly #isNeeded: boolean
  /** For each peer, the tick at which it may be asked again. */
  readonly #retryTickByPeer = new WeakMap<Peer, number>()
  #ticks = 0

  /** @param known all other members */
  constructor(parts: Parts, known: Iterable<Peer>) {
    this.#parts = parts
    this.#isNeeded = parts.store.log.minOffset > 0
    this.#hasLostQueues = parts.store.recovery?.wereQueuesRebuilt === true
    for (const peer of known) if (this.#hasLostQueues) peer.hasSentQueueEnds = false
  }

  /**
   * Whether this member must wait for queue end offsets before it appends.
   * @param running the members that could send them
   */
  isAwaited(running: readonly Peer[]): boolean {
    if (!this.#isNeeded || running.length === 0) return false
    return (
      !running.some(({ hasSentQueueEnds }) => hasSentQueueEnds) &&
      (this.#hasLostQueues || this.#ticks < WAIT_TICKS)
    )
  }

  tick(): void {
    const peers = this.#parts.peers()
    if (peers.length > 0) this.#ticks++
    for (const peer of peers) {
      peer.hasSentQueueEnds ||= !this.#isNeeded
      if (!peer.hasSentQueueEnds && this.#ticks >= (this.#retryTickByPeer.get(peer) ?? 0))
        void this.#requestEnds(peer)
    }
  }

  async #requestEnds(peer: Peer): Promise<void> {
    const { calls, logger, store } = this.#parts
    this.#retryTickByPeer.set(peer, Number.POSITIVE_INFINITY)
    try {
      if (await callForExpiredEnds(calls, peer.name, store)) peer.hasSentQueueEnds = true
    } catch (error) {
      logger.debug(
        { member: peer.name, error: messageOf(error) },
        'could not get the ends of queues; retrying',
      )
    }
    this.#retryTickByPeer.set(peer, this.#ticks + RETRY_TICKS)
  }
}
