import type { Queue } from '../../../../broker/queues/model/queue.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { Delivery, Receiver, Subscription } from '../../../../broker/queues/model/receiver.ts'
import type { ConsumerFacts, ConsumerOptions } from '../../model/types/clients.ts'
import { tableOf, textOf } from '../../model/types/table.ts'
import type { ChannelOutput } from './channel-output.ts'
import type { Holder } from './unacked.ts'

/** The credit of a consumer that does not acknowledge. */
const FREE_CREDIT = 65_535

/** RabbitMQ's prefetch at a quorum queue if the client sets none. Each crash of a consumer counts against all that it holds. */
const QUORUM_PREFETCH = 2000

/** With the dispatcher of its queue. */
export const CONSUMER_BYTES = 1536

/** The channel of a consumer. */
export interface ConsumerOwner {
  readonly output: ChannelOutput
  /** For all its consumers that acknowledge. As in RabbitMQ, the others also pause while it is used up. */
  readonly credit: number
  /** @param holder undefined if the consumer does not acknowledge */
  deliver(consumerTag: string, message: QueueMessage, delivery: Delivery, holder: Holder | undefined): void
  settled(): void
  cancelled(consumerTag: string): void
}

/** One `basic.consume`. */
export class Consumer implements Receiver, Holder {
  readonly queue: Queue
  readonly priority: number
  readonly ownTimeoutMs: number | undefined
  readonly subscription: Subscription
  /** 0: no limit. */
  prefetch: number
  readonly #owner: ConsumerOwner
  readonly #tag: string
  readonly #needsAck: boolean
  readonly #isExclusive: boolean
  /** As a text, whose memory is known. */
  readonly #arguments: string
  readonly #defaultPrefetch: number
  #heldCount = 0

  /** Subscribes. @throws HostError */
  constructor(owner: ConsumerOwner, tag: string, queue: Queue, options: ConsumerOptions) {
    const { session } = owner.output
    const { 'x-priority': priority, 'x-consumer-timeout': timeoutMs } = options.arguments
    this.queue = queue
    this.priority = typeof priority === 'number' ? priority : 0
    this.ownTimeoutMs = typeof timeoutMs === 'number' && timeoutMs > 0 ? timeoutMs : undefined
    this.#defaultPrefetch = session.host.queues.typeOf(queue) === 'quorum' ? QUORUM_PREFETCH : 0
    this.prefetch = options.prefetch
    this.#owner = owner
    this.#tag = tag
    this.#needsAck = options.needsAck
    this.#isExclusive = options.isExclusive
    this.#arguments = textOf(options.arguments)
    this.subscription = session.host.queues.subscribe(queue, this, options, session)
  }

  /** An estimate for the memory budget. */
  get memoryBytes(): number {
    return CONSUMER_BYTES + this.#tag.length + this.#arguments.length
  }

  get credit(): number {
    const owner = this.#owner
    if (owner.credit <= 0) return 0
    const prefetch = this.prefetch || this.#defaultPrefetch
    const own = prefetch > 0 ? prefetch - this.#heldCount : FREE_CREDIT
    const credit = this.#needsAck ? Math.min(own, owner.credit) : FREE_CREDIT
    return credit > 0 && owner.output.session.window.isOpen ? credit : 0
  }

  deliver(message: QueueMessage, delivery: Delivery): void {
    if (this.#needsAck) this.#heldCount++
    this.#owner.deliver(this.#tag, message, delivery, this.#needsAck ? this : undefined)
  }

  settled(): void {
    this.#owner.settled()
    if (this.#heldCount-- === (this.prefetch || this.#defaultPrefetch)) this.subscription.resume()
  }

  cancelled(): void {
    this.#owner.cancelled(this.#tag)
  }

  facts(): ConsumerFacts {
    return {
      tag: this.#tag,
      queue: this.queue.name,
      isActive: this.subscription.isActive,
      isExclusive: this.#isExclusive,
      needsAck: this.#needsAck,
      prefetch: this.prefetch,
      arguments: tableOf(this.#arguments),
    }
  }
}
