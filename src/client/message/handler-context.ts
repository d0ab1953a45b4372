import type { MessageQueue } from '../../protocol/model/message-queue.ts'
import type { AbortOptions } from '../async/abortable.ts'
import type { ReceivedMessage } from './received-message.ts'
import type { ReplyMessage } from './reply.ts'
import type { SendResult } from './send-result.ts'

/** A message in a handler, and how often it failed. */
export interface HandledMessage {
  readonly message: ReceivedMessage
  /** How often the handler has failed for this message in this process, if it is retried without the broker. */
  readonly failures: number
}

/** Sends the replies of handlers. */
export interface ReplyPort {
  reply(request: ReceivedMessage, reply: ReplyMessage, options?: AbortOptions): Promise<SendResult>
}

/** What a handler can use besides its message. */
export class HandlerContext {
  readonly #handled: HandledMessage
  readonly #replies: ReplyPort
  #controller: AbortController | undefined
  #reason: Error | undefined

  constructor(handled: HandledMessage, replies: ReplyPort) {
    this.#handled = handled
    this.#replies = replies
  }

  /** The queue that the message was read from. */
  get queue(): MessageQueue {
    return this.#handled.message.queue
  }

  /**
   * Number of this delivery to the group, 1 for the first. Deliveries that a crash interrupted may
   * be missing from the count.
   */
  get deliveryCount(): number {
    return 1 + this.#handled.message.reconsumeTimes + this.#handled.failures
  }

  /**
   * Aborts when the time limit of the handler is reached, the consumer is closed, or the queue is
   * assigned to another consumer.
   */
  get signal(): AbortSignal {
    if (!this.#controller) {
      this.#controller = new AbortController()
      if (this.#reason) this.#controller.abort(this.#reason)
    }
    return this.#controller.signal
  }

  /**
   * Replies to a message that was sent with `request`.
   * @throws ClientError as `Producer.reply`; invalidParameter when the sender expects no reply
   */
  reply(reply: ReplyMessage, options?: AbortOptions): Promise<SendResult> {
    return this.#replies.reply(this.#handled.message, reply, options)
  }

  /** Aborts the handler's signal. Called by the consumer. */
  abort(reason: Error): void {
    this.#reason ??= reason
    this.#controller?.abort(reason)
  }
}
