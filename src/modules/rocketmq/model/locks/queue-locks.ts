import { HeapBudget } from '../../../../base/heap-budget.ts'
import { forEachInSteps, runToEnd, type Steps } from '../../../../base/steps.ts'
import { checkClientId } from '../../../../broker/topics/clients/client-registry.ts'
import type { TopicQueue } from '../../../../protocol/model/topic-queue.ts'

/** Locks expire if they are not renewed for this long (RebalanceLockManager REBALANCE_LOCK_MAX_LIVE_TIME). */
export const LOCK_MS_MAX = 60_000

/** Number of valid locks that `expire` checks before it yields. */
const LOCKS_PER_STEP = 256

const LOCK_BYTES = 320

interface Lock {
  readonly queue: TopicQueue
  clientId: string
  /** The connection of the last lock request. */
  connectionId: number | undefined
  lockedMs: number
  /** Fencing token, which increases with every new holder. */
  token: number
}

/**
 * Locks of the queues that groups consume in order, as in RocketMQ's RebalanceLockManager. A client
 * holds a queue until it unlocks it, leaves the group, or has not renewed the lock for a minute.
 * Has no clock: callers pass the time.
 */
export class QueueLocks {
  /** Number of expired locks that another client has taken. */
  takeoverCount = 0
  /** Called for each queue that a client has locked and did not hold before. */
  onTaken: (group: string, queue: TopicQueue, clientId: string) => void = () => undefined
  /** Called for each queue that is no longer locked. */
  onReleased: (group: string, queue: TopicQueue) => void = () => undefined
  /** Estimated memory of all locks. */
  memoryBytes = 0
  #lastToken = 0
  readonly #groups = new Map<string, Map<string, Lock>>()
  readonly #memory: HeapBudget

  constructor(memory: HeapBudget = new HeapBudget()) {
    this.#memory = memory
  }

  /**
   * Locks or renews the queues that are free or already held by the client.
   * @returns the queues that the client now holds
   * @throws MqError invalidParameter if the client id is too long to be stored with each queue
   */
  lock<Queue extends TopicQueue>(
    group: string,
    clientId: string,
    queues: readonly Queue[],
    nowMs: number,
    connectionId?: number,
  ): Queue[] {
    checkClientId(clientId)
    const locks = this.#groups.get(group) ?? new Map<string, Lock>()
    this.#groups.set(group, locks)
    return queues.filter((queue) => {
      const key = keyOf(queue)
      const lock = locks.get(key)
      if (lock && lock.clientId !== clientId && nowMs - lock.lockedMs <= LOCK_MS_MAX) return false
      if (!lock && !this.#memory.admits('consumers', LOCK_BYTES, { isTransient: true })) return false
      if (!lock) this.memoryBytes += LOCK_BYTES
      const isRenewed = lock?.clientId === clientId
      if (lock && !isRenewed) this.takeoverCount++
      const token = isRenewed ? lock.token : ++this.#lastToken
      locks.set(key, { queue, clientId, connectionId, lockedMs: nowMs, token })
      if (!isRenewed) this.onTaken(group, queue, clientId)
      return true
    })
  }

  /** Unlocks those of the queues that the client holds. */
  unlock(group: string, clientId: string, queues: readonly TopicQueue[]): void {
    const locks = this.#groups.get(group)
    if (!locks) return
    for (const queue of queues) {
      if (locks.get(keyOf(queue))?.clientId !== clientId) continue
      locks.delete(keyOf(queue))
      this.memoryBytes -= LOCK_BYTES
      this.onReleased(group, queue)
    }
    if (locks.size === 0) this.#groups.delete(group)
  }

  /** Unlocks all queues that a client of the group holds. */
  release(group: string, clientId: string): void {
    runToEnd(this.releasing(group, clientId))
  }

  /** Like `release`, but yields between steps so that other work can run. */
  releasing(group: string, clientId: string): Steps {
    return forEachInSteps(this.#groups.get(group)?.values() ?? [], (lock) => {
      if (lock.clientId === clientId) this.unlock(group, clientId, [lock.queue])
    })
  }

  /**
   * Returns the current holder of a queue: the client, the connection of its last lock request, and
   * its token, which is higher than those of earlier holders.
   */
  holder(
    group: string,
    queue: TopicQueue,
    nowMs: number,
  ): Readonly<Pick<Lock, 'clientId' | 'connectionId' | 'token'>> | undefined {
    const lock = this.#groups.get(group)?.get(keyOf(queue))
    return lock && nowMs - lock.lockedMs <= LOCK_MS_MAX ? lock : undefined
  }

  /** Whether locks of the group are stored. Some may have expired. */
  has(group: string): boolean {
    return this.#groups.has(group)
  }

  /** Whether clients of the group hold any queue now. */
  isHolding(group: string, nowMs: number): boolean {
    for (const { lockedMs } of this.#groups.get(group)?.values() ?? []) {
      if (nowMs - lockedMs <= LOCK_MS_MAX) return true
    }
    return false
  }

  /** Called when the wall clock has jumped. Preserves the locks' remaining times. */
  clockSet(byMs: number): void {
    for (const locks of this.#groups.values()) for (const lock of locks.values()) lock.lockedMs += byMs
  }

  /** Deletes expired locks, so that former clients use no memory. */
  *expire(now: () => number): Steps {
    let [nowMs, count] = [now(), 0]
    for (const [group, locks] of this.#groups) {
      for (const [key, { lockedMs, queue }] of locks) {
        if (nowMs - lockedMs > LOCK_MS_MAX) {
          locks.delete(key)
          this.memoryBytes -= LOCK_BYTES
          this.onReleased(group, queue)
        } else if (++count % LOCKS_PER_STEP !== 0) continue
        yield
        // Read the time again, because the wall clock may have jumped during the yield.
        nowMs = now()
      }
      // Look the group up again, because its map may have been replaced during a yield.
      if (this.#groups.get(group)?.size === 0) this.#groups.delete(group)
    }
  }
}

function keyOf(queue: TopicQueue): string {
  return `${queue.topic}/${queue.queueId}`
}
