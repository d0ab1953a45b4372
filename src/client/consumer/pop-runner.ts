import type { ConsumeMessageDirectlyResult } from '../../protocol/body/consume-result.ts'
import type { ConsumerCause } from '../../protocol/message/dead-letter-reason.ts'
import type { AbortOptions } from '../async/abortable.ts'
import { Wakeup } from '../async/wakeup.ts'
import { type ClientError, clientErrorOf } from '../client-error.ts'
import type { ClientInstance } from '../cluster/client-instance.ts'
import type { HandledMessage } from '../message/handler-context.ts'
import { delayMsOfLevel, Reject, Retry } from '../message/outcomes.ts'
import { isUnreadable, type ReceivedMessage } from '../message/received-message.ts'
import { type Handler, HandlerRunner } from './handler-runner.ts'
import type { PullOptions } from './pull-session.ts'
import { Replier } from './replier.ts'
import { RetrySender } from './retry-sender.ts'

/** Delay after a failed fetch. */
const ERROR_DELAY_MS = 1000

/** Delay before each retry of a message (popDelayLevel of RocketMQ 5.x). */
const retryDelaysMs = [10, 30, 60, 120, 180, 240, 300, 360, 420, 480, 540, 600, 1200, 1800, 3600, 7200].map(
  (seconds) => seconds * 1000,
)

/** The part of `PopConsumer` that `PopRunner` uses. */
export interface PopSource {
  readonly group: string
  readonly topic: string
  pull(options: PullOptions): Promise<ReceivedMessage[]>
  ack(message: ReceivedMessage): Promise<void>
  postpone(message: ReceivedMessage, delayMs: number, options?: AbortOptions): Promise<void>
  isLastAttempt(message: ReceivedMessage): boolean
  forget(message: ReceivedMessage): void
}

export interface PopRunnerSettings {
  /** Maximum number of handlers that run at the same time. */
  readonly concurrency: number
  /** How long a message is hidden from other clients. This is also the time limit of its handler. */
  readonly invisibleMs: number
  /** Maximum number of retries before a message goes to the dead-letter queue. */
  readonly retriesMax: number
}

/** Fetches messages by pop when handlers are free, and settles them by the results. */
export class PopRunner {
  readonly #instance: ClientInstance
  readonly #consumer: PopSource
  readonly #settings: PopRunnerSettings
  readonly #retrySender: RetrySender
  readonly #replier: Replier
  readonly #runner: HandlerRunner<HandledMessage>
  readonly #handlerFreed: Wakeup
  readonly #settling = new Set<Promise<void>>()
  #waiting: ReceivedMessage[] = []
  #isStopped = false

  constructor(instance: ClientInstance, consumer: PopSource, handler: Handler, settings: PopRunnerSettings) {
    const { clock } = instance.host
    const { group } = consumer
    const { concurrency, invisibleMs, retriesMax } = settings
    this.#instance = instance
    this.#consumer = consumer
    this.#settings = settings
    this.#retrySender = new RetrySender(instance, group, retriesMax)
    this.#replier = new Replier(instance)
    this.#handlerFreed = new Wakeup(clock)
    this.#runner = new HandlerRunner(
      {
        clock,
        handler,
        instruments: instance.instruments,
        replies: this.#replier,
        source: { take: () => this.#takeWaiting() },
        settler: {
          succeed: ({ message }) => this.#settle(message, consumer.ack(message)),
          fail: ({ message }, error) => this.#fail(message, error),
        },
      },
      { group, concurrency, handlerTimeoutMs: invisibleMs },
    )
  }

  /** Runs until `stop`. Never rejects. */
  async run(): Promise<void> {
    while (!this.#isStopped) {
      const max = this.#settings.concurrency - this.#runner.runningCount - this.#settling.size
      if (max <= 0) {
        await this.#handlerFreed.sleep()
        continue
      }
      try {
        this.#waiting = await this.#consumer.pull({ max })
        this.#runner.pump()
      } catch (error) {
        this.#emitStalled(clientErrorOf(error))
        await this.#handlerFreed.sleep(ERROR_DELAY_MS)
      }
    }
  }

  /** Stops fetching. Waits for running handlers and for their results to be sent. */
  async stop(drainMs: number): Promise<void> {
    this.#isStopped = true
    this.#handlerFreed.wake()
    for (const message of this.#waiting.splice(0)) this.#settle(message, this.#consumer.postpone(message, 0))
    await this.#runner.stop(drainMs)
    await Promise.all(this.#settling)
    await this.#retrySender.close()
    await this.#replier.close()
  }

  /** Describes the running handlers. */
  runningHandlers(): string {
    return this.#runner.runningHandlers()
  }

  /** Runs the handler for a message that was not fetched by pop. */
  consumeDirectly(message: ReceivedMessage): Promise<ConsumeMessageDirectlyResult> {
    return this.#runner.consumeDirectly(message, false)
  }

  #takeWaiting(): HandledMessage | undefined {
    const message = this.#waiting.shift()
    return message && { message, failures: 0 }
  }

  /** Tracks a request that settles a message. If the request is lost, the broker delivers the message again. */
  #settle(message: ReceivedMessage, result: Promise<void>): void {
    const settling = result
      .catch((error: unknown) => this.#emitStalled(clientErrorOf(error)))
      .finally(() => {
        this.#settling.delete(settling)
        this.#consumer.forget(message)
        this.#handlerFreed.wake()
      })
    this.#settling.add(settling)
  }

  async #fail(message: ReceivedMessage, error: unknown): Promise<void> {
    const isHopeless = error instanceof Reject || isUnreadable(message, error)
    const isDeadLetter =
      isHopeless ||
      message.reconsumeTimes >= this.#settings.retriesMax ||
      this.#consumer.isLastAttempt(message)
    const { group } = this.#consumer
    const { messageId } = message
    this.#settle(
      message,
      isDeadLetter
        ? this.#deadLetter(message, isHopeless ? 'rejected' : 'exhausted', error)
        : this.#consumer.postpone(message, delayMsOf(message, error)),
    )
    this.#instance.events.emit('failed', {
      group,
      messageId,
      error,
      settled: isDeadLetter ? 'rejected' : 'retried',
    })
  }

  async #deadLetter(message: ReceivedMessage, cause: ConsumerCause, error: unknown): Promise<void> {
    await this.#retrySender.sendBack(message, -1, { cause, error })
    await this.#consumer.ack(message)
  }

  #emitStalled(error: ClientError): void {
    const { group, topic } = this.#consumer
    const queue = { topic, brokerName: '', queueId: -1 }
    this.#instance.events.emit('stalled', { group, queue, error })
  }
}

function delayMsOf({ reconsumeTimes }: ReceivedMessage, error: unknown): number {
  if (error instanceof Retry) {
    if (error.delayMs !== undefined) return error.delayMs
    if (error.delayLevel > 0) return delayMsOfLevel(error.delayLevel)
  }
  return retryDelaysMs[Math.min(reconsumeTimes, retryDelaysMs.length - 1)] ?? 0
}
