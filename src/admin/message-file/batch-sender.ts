import { ClientError } from '../../client/client-error.ts'
import type { Message, Producer, SendOptions } from '../../client/index.ts'
import type { MessageQueue } from '../../protocol/model/message-queue.ts'
import { Pace } from '../resend/resend.ts'
import type { VerbContext } from '../verb.ts'

const COUNT_MAX = 256
const BYTES_MAX = 256 * 1024

/** A message with its first line in the file. */
export interface NumberedMessage {
  readonly line: number
  readonly message: Message
  readonly hashKey: string | undefined
}

/** Takes the messages of a file in their order. After an error, the first `count` of them are done. */
export interface MessageSink {
  readonly count: number
  /** Line of the first message that was added and is not done. */
  readonly waitingLine: number | undefined
  add(next: NumberedMessage): Promise<void>
  flush(): Promise<void>
}

/** Whether an error is about a message itself, so that nothing was stored. */
export function isBadMessage(error: unknown): boolean {
  return (
    error instanceof ClientError && (error.code === 'messageIllegal' || error.code === 'invalidParameter')
  )
}

/** Sends batches, one at a time: so it is known which messages were sent when one fails. */
export class BatchSender implements MessageSink {
  count = 0
  /** Messages that were stored, but not flushed or copied in time. */
  unsureCount = 0
  readonly #context: VerbContext
  readonly #producer: Producer
  readonly #queues: readonly MessageQueue[] | undefined
  readonly #pace: Pace
  readonly #countMax: number
  #waiting: NumberedMessage[] = []
  #waitingBytes = 0
  #turn = 0

  /** @param limits `queues`: default all; `rate`: messages per second */
  constructor(
    context: VerbContext,
    producer: Producer,
    {
      queues,
      rate,
    }: { readonly queues: readonly MessageQueue[] | undefined; readonly rate: number | undefined },
  ) {
    this.#context = context
    this.#producer = producer
    this.#queues = queues
    this.#pace = new Pace(context, rate)
    this.#countMax = rate === undefined ? COUNT_MAX : Math.min(COUNT_MAX, Math.ceil(rate / 10))
  }

  get waitingLine(): number | undefined {
    return this.#waiting[0]?.line
  }

  async add(next: NumberedMessage): Promise<void> {
    const [first] = this.#waiting
    const bytes = Buffer.byteLength(next.message.body)
    const isFull = this.#waiting.length >= this.#countMax || this.#waitingBytes + bytes > BYTES_MAX
    if (first && (isFull || first.hashKey !== next.hashKey || isDelayed(first) || isDelayed(next)))
      await this.flush()
    this.#waiting.push(next)
    this.#waitingBytes += bytes
  }

  async flush(): Promise<void> {
    if (this.#waiting.length === 0) return
    await this.#pace.step(this.#waiting.length)
    try {
      await this.#send(this.#waiting.length)
    } catch (error) {
      if (this.#waiting.length === 1 || !isBadMessage(error)) throw error
      // finds the message, or gets by a limit that only the batch exceeds
      while (this.#waiting.length > 0) await this.#send(1)
    }
    this.#waitingBytes = 0
  }

  async #send(count: number): Promise<void> {
    if (this.#context.signal.aborted) throw new ClientError('refused', 'interrupted')
    const messages = this.#waiting.slice(0, count).map(({ message }) => message)
    const [first] = messages
    const options = this.#choice()
    const { status } = await (first && count === 1
      ? this.#producer.send(first, options)
      : this.#producer.sendBatch(messages, options))
    this.#waiting = this.#waiting.slice(count)
    this.count += count
    if (status !== 'SEND_OK') this.unsureCount += count
  }

  #choice(): SendOptions {
    const hashKey = this.#waiting[0]?.hashKey
    const queue = this.#queues?.[this.#turn++ % this.#queues.length]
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
