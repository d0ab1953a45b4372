import type { QuotaUse } from '../../../../access/caller.ts'
import type { Broker } from '../../../../broker/broker.ts'
import { storedTopicOf } from '../../model/names.ts'
import type { AdmittedBatch, BatchOwner } from './sent-batch.ts'

/** Longest wait of a request, and longest throttle time. Clients give up on a request after 30 s. */
const WAIT_MS_MAX = 10_000

/** A throttled request checks the quota rules this often, because they can be changed. */
const CHECK_MS = 1000

/**
 * Applies the send quotas. A response tells the client how long to pause. A request that comes too early waits in the
 * broker, so a client gains nothing by ignoring the pause, or by using more connections.
 */
export class SendQuota {
  readonly #broker: Broker
  readonly #waiting = new Map<BatchOwner, () => void>()
  #isStopped = false

  constructor(broker: Broker) {
    this.#broker = broker
  }

  /** Milliseconds until the quotas allow another request like this one. */
  waitMs(owner: BatchOwner): number {
    const { caller } = owner.call.connection
    return caller.hasQuota('send')
      ? Math.min(caller.quotaWaitMs('send', this.#usesOf(owner)), WAIT_MS_MAX)
      : 0
  }

  /**
   * Resolves when the quotas allow a request. One with acks=0 has no time limit, because its client would not
   * send it again.
   * @throws MqError busy
   */
  async whenAllowed(owner: BatchOwner, arrivedMs: number): Promise<void> {
    const { acks, timeoutMs } = owner.request
    const endMs = acks === 0 ? Number.POSITIVE_INFINITY : arrivedMs + Math.min(timeoutMs, WAIT_MS_MAX)
    if (this.#isStopped || this.waitMs(owner) === 0) return
    await new Promise<void>((resolve, reject) => {
      const release = owner.call.connection.caller.awaitQuota({
        direction: 'send',
        uses: this.#usesOf(owner),
        shown: { topic: owner.request.topics[0]?.name },
        pauseMs: (waitMs, nowMs) => (nowMs < endMs ? Math.min(waitMs, endMs - nowMs, CHECK_MS) : undefined),
        ended: (error) => (error ? reject(error) : resolve()),
      })
      this.#waiting.set(owner, release)
    }).finally(() => this.#waiting.delete(owner))
  }

  /** Charges a batch to the quotas. @param bytes the uncompressed size of its records */
  charge({ header, sent, topic }: AdmittedBatch, bytes: number): void {
    const { caller } = sent.owner.call.connection
    if (caller.hasQuota('send')) caller.chargeSend({ topic: topic.name }, header.count, bytes)
  }

  /** Releases all waiting requests, and stops throttling. */
  stop(): void {
    this.#isStopped = true
    for (const release of this.#waiting.values()) release()
  }

  #usesOf({ request }: BatchOwner): QuotaUse[] {
    return request.topics
      .map(({ name }) => ({ topic: storedTopicOf(name) }))
      .filter(({ topic }) => topic !== undefined && this.#broker.topics.get(topic) !== undefined)
  }
}
