import { ClientError } from '../../../client/client-error.ts'
import type { Message, SendOptions } from '../../../client/index.ts'
import type { MessageQueue } from '../../../protocol/model/message-queue.ts'
import type { VerbContext } from '../../verb.ts'
import { StepRateLimiter } from '../resend/resend.ts'
import type { Destination } from './destination.ts'

const BATCH_MESSAGES_MAX = 256
const BATCH_BYTES_MAX = 256 * 1024

/** A message with the number of its first line in the input file. */
export interface NumberedMessage {
  readonly line: number
  readonly message: Message
  readonly hashKey: string | undefined
}

/** Receives the messages of a file in order. Its `count` says how many were processed, also after an error. */
export interface MessageSink {
  readonly count: number
  /** The line number of the first message that was added but not yet processed. */
  readonly waitingLine: number | undefined
  add(next: NumberedMessage): Promise<void>
  flush(): Promise<void>
}

/** Whether a send failed because the message itself is invalid, so that nothing was stored. */
export function isBadMessage(error: unknown): boolean {
  return (
    error instanceof ClientError && (error.code === 'messageIllegal' || error.code === 'invalidParameter')
  )
}

/** Sends message batches one at a time, so that after a failure it is known which messages were sent. */
export class BatchSender implements MessageSink {
  count = 0
  /** The number of messages that were stored, but not flushed or replicated in time. */
  unconfirmedCount = 0
  readonly #context: VerbContext
  readonly #destination: Destination
  readonly #rateLimiter: StepRateLimiter
  readonly #countMax: number
  #waiting: NumberedMessage[] = []
  #waitingBytes = 0
  /** The queue that the keys of the buffered messages map to. */
  #queue: MessageQueue | undefined
  #roundRobinIndex = 0

  /** @param rate messages per second */
  constructor(context: VerbContext, destination: Destination, rate: number | undefined) {
    this.#context = context
    this.#destination = destination
    this.#rateLimiter = new StepRateLimiter(context, rate)
    this.#countMax =
      rate === undefined ? BATCH_MESSAGES_MAX : Math.min(BATCH_MESSAGES_MAX, Math.ceil(rate / 10))
  }

  get waitingLine(): number | undefined {
    return this.#waiting[0]?.line
  }

  async add(next: NumberedMessage): Promise<void> {
    const [first] = this.#waiting
    const bytes = Buffer.byteLength(next.message.body)
    const isFull = this.#waiting.length >= this.#countMax || this.#waitingBytes + bytes > BATCH_BYTES_MAX
    const queue = await this.#destination.queueOf(next.message, next.hashKey)
    const isElsewhere = queue !== this.#queue || first?.hashKey !== next.hashKey
    if (first && (isFull || isElsewhere || isDelayed(first) || isDelayed(next))) await this.flush()
    this.#queue = queue
    this.#waiting.push(next)
    this.#waitingBytes += bytes
  }

  async flush(): Promise<void> {
    if (this.#waiting.length === 0) return
    await this.#rateLimiter.step(this.#waiting.length)
    try {
      await this.#send(this.#waiting.length)
    } catch (error) {
      if (this.#waiting.length === 1 || !isBadMessage(error)) throw error
      // Resend the messages one by one, to find the invalid one or to get under a size limit that the batch exceeds.
      while (this.#waiting.length > 0) await this.#send(1)
    }
    this.#waitingBytes = 0
  }

  async #send(count: number): Promise<void> {
    if (this.#context.signal.aborted) throw new ClientError('refused', 'interrupted')
    const messages = this.#waiting.slice(0, count).map(({ message }) => message)
    const [first] = messages
    const options = this.#nextSendOptions()
    const { status } = await (first && count === 1
      ? this.#destination.producer.send(first, options)
      : this.#destination.producer.sendBatch(messages, options))
    this.#waiting = this.#waiting.slice(count)
    this.count += count
    if (status !== 'SEND_OK') this.unconfirmedCount += count
  }

  #nextSendOptions(): SendOptions {
    if (this.#queue) return { queue: this.#queue }
    const { queues } = this.#destination
    const hashKey = this.#waiting[0]?.hashKey
    const queue = queues?.[this.#roundRobinIndex++ % queues.length]
    if (hashKey === undefined) return queue ? { queue } : {}
    if (queue)
      throw new ClientError(
        'invalidParameter',
        'hashKey chooses the queue. Remove it, or --queue and --broker',
      )
    return { hashKey }
  }
}

/** Whether a message has a delay. Batches cannot have such messages. */
export function isDelayed({ message }: { readonly message: Omit<Message, 'topic'> }): boolean {
  return (message.delayLevel ?? message.delayMs ?? message.deliverAtMs) !== undefined
}
