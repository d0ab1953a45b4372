import { MqError } from '../../../base/errors.ts'
import type { Timer } from '../../../base/host.ts'
import type { Broker } from '../../../broker/broker.ts'
import { type QuotaSubject, quotaExceeded } from '../../../broker/quotas/quotas.ts'
import { storedTopicOf } from '../names.ts'
import type { AdmittedBatch, BatchOwner } from './sent-batch.ts'

/** Longest wait of a request, and longest throttle time. Clients give up on a request after 30 s. */
const WAIT_MS_MAX = 10_000

/** A request that waits looks at the rules this often, because they can be changed. */
const CHECK_MS = 1000

/**
 * Applies the quotas for sends. A response tells the client how long to pause. A request that comes earlier waits
 * in the broker, so a client gains nothing by ignoring that, or by using more connections.
 */
export class SendQuota {
  readonly #broker: Broker
  readonly #sleeping = new Map<Timer, () => void>()
  #isStopped = false

  constructor(broker: Broker) {
    this.#broker = broker
  }

  /** Milliseconds until the quotas allow another request like this one. */
  waitMs(owner: BatchOwner): number {
    const { host, quotas } = this.#broker
    if (!quotas.has('send')) return 0
    const nowMs = host.clock.monoMs()
    let waitMs = 0
    for (const { name } of owner.request.topics) {
      const topic = storedTopicOf(name)
      const isKnown = topic !== undefined && this.#broker.topics.get(topic) !== undefined
      if (isKnown) waitMs = Math.max(waitMs, quotas.waitMs('send', subjectOf(owner, topic), nowMs))
    }
    return Math.min(waitMs, WAIT_MS_MAX)
  }

  /**
   * Resolves when the quotas allow a request. One with acks=0 has no time limit, because its client would not
   * send it again.
   * @throws MqError busy
   */
  async allowed(owner: BatchOwner): Promise<void> {
    const { clock } = this.#broker.host
    const { acks, timeoutMs } = owner.request
    const endMs = acks === 0 ? Number.POSITIVE_INFINITY : clock.monoMs() + Math.min(timeoutMs, WAIT_MS_MAX)
    for (let waitMs = this.waitMs(owner); waitMs > 0 && !this.#isStopped; waitMs = this.waitMs(owner)) {
      const leftMs = endMs - clock.monoMs()
      if (leftMs <= 0)
        throw new MqError('busy', quotaExceeded(subjectOf(owner, owner.request.topics[0]?.name)))
      await this.#sleep(Math.min(waitMs, leftMs, CHECK_MS))
    }
  }

  /** @param bytes size of its records without their compression */
  charge({ header, sent, topic }: AdmittedBatch, bytes: number): void {
    const { host, quotas } = this.#broker
    if (!quotas.has('send')) return
    const passed = { messages: header.count, bytes, nowMs: host.clock.monoMs() }
    quotas.charge('send', subjectOf(sent.owner, topic.name), passed)
  }

  /** Lets all requests pass. */
  stop(): void {
    this.#isStopped = true
    for (const [timer, wake] of this.#sleeping) {
      timer.cancel()
      wake()
    }
    this.#sleeping.clear()
  }

  #sleep(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = this.#broker.host.clock.after(ms, () => {
        this.#sleeping.delete(timer)
        resolve()
      })
      this.#sleeping.set(timer, resolve)
    })
  }
}

function subjectOf({ call: { connection } }: BatchOwner, topic: string | undefined): QuotaSubject {
  return { client: connection.principal?.name ?? connection.remote.host, topic }
}
