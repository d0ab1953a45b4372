import type { Clock } from '../../../../base/host.ts'
import type { ClientRegistry } from '../../../../broker/topics/clients/client-registry.ts'
import type { ConsumerOffsets } from '../../../../broker/topics/offsets/consumer-offsets.ts'
import type { TopicQueue } from '../../../../protocol/model/topic-queue.ts'
import type { PreviousLockHolders } from './previous-lock-holders.ts'
import type { QueueLocks } from './queue-locks.ts'

/**
 * Rejects offset commits for a locked queue from clients that do not hold the lock (R13). RocketMQ
 * accepts them, so that a former holder can move the offset back.
 *
 * Connections that are not members of the group may belong to tools, or to clients that have not
 * sent a heartbeat yet. They may move the offset forward, never back. After a start, the same
 * applies to members, because the locks are lost: the holders before the stop count until the queue
 * is locked again. If another client has locked it by then, an unknown connection is most likely
 * the former holder, and its commits are rejected.
 *
 * While nobody holds a queue of such a group, its members may move the offset forward, never back:
 * a former holder may not know yet that another client has continued and unlocked the queue.
 */
export class OffsetCommitGuard {
  /** Number of rejected commits. */
  refused = 0
  readonly #locks: QueueLocks
  readonly #previousHolders: PreviousLockHolders
  readonly #clients: ClientRegistry
  readonly #offsets: ConsumerOffsets
  readonly #clock: Clock

  constructor(parts: {
    locks: QueueLocks
    previousHolders: PreviousLockHolders
    clients: ClientRegistry
    offsets: ConsumerOffsets
    clock: Clock
  }) {
    this.#locks = parts.locks
    this.#previousHolders = parts.previousHolders
    this.#clients = parts.clients
    this.#offsets = parts.offsets
    this.#clock = parts.clock
  }

  /** Whether the client of a connection may commit an offset. Fast for groups without locks. */
  allows(group: string, queue: TopicQueue, connectionId: number, offset: number): boolean {
    if (!this.#locks.has(group) && !this.#previousHolders.has(group)) return true
    const nowMs = this.#clock.nowMs()
    const holder = this.#locks.holder(group, queue, nowMs)
    const holderId = holder?.clientId ?? this.#previousHolders.find(group, queue, nowMs)
    if (holder && holder.connectionId === connectionId) return true
    const member = this.#clients.consumerGroup(group)?.member(connectionId)
    // Allow the lock holder. This also allows a non-member, such as an admin tool, while nobody holds the queue.
    if (member?.clientId === holderId) return true
    const isMostLikelyAnother =
      holder !== undefined && (member !== undefined || this.#previousHolders.has(group))
    if (!isMostLikelyAnother && offset >= this.#committedOffset(group, queue)) return true
    this.refused++
    return false
  }

  #committedOffset(group: string, { queueId, topic }: TopicQueue): number {
    return this.#offsets.find(group, topic)?.get(queueId) ?? 0
  }
}
