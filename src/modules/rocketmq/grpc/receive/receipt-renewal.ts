import { MqError } from '../../../../base/errors.ts'
import type { Timer } from '../../../../base/host.ts'
import { StepRunner, type Steps } from '../../../../base/steps.ts'
import type { Broker } from '../../../../broker/broker.ts'
import type { HeldMessage } from '../../model/pop/pop-acks.ts'
import { rocketmqModel } from '../../model/rocketmq-model.ts'
import type { GrpcSettings } from '../grpc-parts.ts'

/** Receipts are renewed this long before they expire, for at most `RENEWED_MS_MAX`. Both as in RocketMQ's proxy. */
const RENEW_AHEAD_MS = 10_000
const RENEWED_MS_MAX = 3 * 3_600_000

const INTERVAL_MS_MAX = 1000

/** Invisible time of messages that their client will no longer consume. */
const RELEASED_INVISIBLE_MS = 1000

export interface HeldDelivery extends HeldMessage {
  /** Number of the delivery attempt, starting at 1. */
  readonly attempt: number
}

/** The messages of one response to a push consumer. */
export interface Receipts {
  /** The client's connection. Renewal stops when it closes, or a lost response would hide messages for hours. */
  readonly connection: { readonly isClosed: boolean }
  readonly popTimeMs: number
  /** Monotonic time of the response. */
  readonly sinceMs: number
  messages: readonly HeldDelivery[]
}

/** Keeps push consumers' messages invisible while they are being processed. Their receipt handles stay the same. */
export class ReceiptRenewal {
  readonly #broker: Broker
  readonly #settings: GrpcSettings
  readonly #runner: StepRunner
  /** The receipts being renewed, by client key and then by the receive's attempt id, if it has one. */
  readonly #clients = new Map<string, Map<string | Receipts, Receipts>>()
  #timer: Timer | undefined
  #isStopped = false

  constructor(broker: Broker, settings: GrpcSettings) {
    this.#broker = broker
    this.#settings = settings
    this.#runner = new StepRunner(broker.host.clock)
  }

  add(client: string, attemptId: string | undefined, receipts: Receipts): void {
    const all = this.#clients.get(client) ?? new Map()
    this.#clients.set(client, all.set(attemptId || receipts, receipts))
    this.#scheduleRenewal()
  }

  /** Stops renewing an earlier response with this attempt id: a client repeats the id if it missed the response. */
  forgetAttempt(client: string, attemptId: string): void {
    this.#clients.get(client)?.delete(attemptId)
  }

  /**
   * Stops renewing a message, because the client has set its invisible time itself.
   * @returns the message if it was being renewed
   */
  forget(client: string, { popTimeMs, queueId, queueOffset, topic }: HeldMessage): HeldDelivery | undefined {
    for (const receipts of this.#clients.get(client)?.values() ?? []) {
      if (receipts.popTimeMs !== popTimeMs) continue
      const found = receipts.messages.find(
        (each) => each.queueOffset === queueOffset && each.queueId === queueId && each.topic === topic,
      )
      if (!found) continue
      receipts.messages = receipts.messages.filter((each) => each !== found)
      return found
    }
    return undefined
  }

  /** Releases the messages of a client that shuts down, so that other group members get them soon. */
  releaseClient(client: string): void {
    for (const { messages } of this.#clients.get(client)?.values() ?? []) this.release(messages)
    this.#clients.delete(client)
  }

  /** Makes messages visible soon, because their client will not consume them. */
  release(messages: readonly HeldMessage[]): void {
    const { host } = this.#broker
    if (this.#isStopped) return
    for (const message of messages)
      if (this.#broker.feature(rocketmqModel).acksOf(message).visibleMs(message) !== undefined)
        this.#renew(message, host.clock.nowMs() + RELEASED_INVISIBLE_MS)
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
    this.#runner.stop()
  }

  #scheduleRenewal(): void {
    if (this.#timer || this.#isStopped || this.#clients.size === 0) return
    const { clock, log } = this.#broker.host
    this.#timer = clock.after(Math.min(this.#settings.defaultInvisibleTimeMills / 8, INTERVAL_MS_MAX), () => {
      this.#timer = undefined
      this.#runner.begin(this.#renewing(), (error) =>
        log.error({ err: error }, 'could not renew receipts; retrying'),
      )
      this.#scheduleRenewal()
    })
  }

  *#renewing(): Steps {
    const { clock } = this.#broker.host
    for (const [client, all] of this.#clients) {
      for (const [key, receipts] of all) {
        const isOver = receipts.connection.isClosed || clock.monoMs() - receipts.sinceMs > RENEWED_MS_MAX
        receipts.messages = isOver ? [] : this.#renewHeld(receipts.messages)
        if (receipts.messages.length === 0) all.delete(key)
        yield
      }
      if (all.size === 0 && this.#clients.get(client) === all) this.#clients.delete(client)
    }
  }

  /** Extends the invisible time of these messages. @returns those that are not acknowledged yet */
  #renewHeld(messages: readonly HeldDelivery[]): HeldDelivery[] {
    const { host } = this.#broker
    const invisibleMs = this.#settings.defaultInvisibleTimeMills
    const nowMs = host.clock.nowMs()
    return messages.filter((message) => {
      const visibleMs = this.#broker.feature(rocketmqModel).acksOf(message).visibleMs(message)
      if (visibleMs === undefined) return false
      if (visibleMs - nowMs < Math.min(RENEW_AHEAD_MS, invisibleMs / 2))
        this.#renew(message, nowMs + invisibleMs)
      return true
    })
  }

  /** Extends a message's invisible time. If the log is not writable, the message is redelivered at the old time. */
  #renew(message: HeldMessage, visibleMs: number): void {
    const { host } = this.#broker
    try {
      this.#broker.feature(rocketmqModel).acksOf(message).renew(message, visibleMs)
    } catch (error) {
      if (!(error instanceof MqError)) throw error
      host.log.debug({ ...message, error: error.message }, 'could not renew a receipt')
    }
  }
}
