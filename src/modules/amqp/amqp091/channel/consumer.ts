import type { Queue } from '../../../../broker/queues/model/queue.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { Delivery, Receiver, Subscription } from '../../../../broker/queues/model/receiver.ts'
import type { ConsumerFacts, ConsumerOptions } from '../../model/types/clients.ts'
import { tableOf, textOf } from '../../model/types/table.ts'
import type { ChannelOutput } from './channel-output.ts'
import type { DeliveryHolder } from './unacked.ts'

/** The credit of a consumer without acknowledgements or without a prefetch limit. */
const UNLIMITED_CREDIT = 65_535

/** RabbitMQ's default prefetch for quorum queues. It bounds how many deliveries fail when a consumer crashes. */
const QUORUM_PREFETCH = 2000

/** The estimated memory of a consumer, including the dispatcher of its queue. */
export const CONSUMER_BYTES = 1536

/** What a consumer needs from its channel. */
export interface ConsumerOwner {
  readonly output: ChannelOutput
  /** The channel-wide prefetch that is left. As in RabbitMQ, no-ack consumers also pause when it is 0. */
  readonly credit: number
  /** Sends a message to the client. @param holder undefined for a no-ack consumer */
  deliver(
    consumerTag: string,
    message: QueueMessage,
    delivery: Delivery,
    holder: DeliveryHolder | undefined,
  ): void
  settled(): void
  cancelled(consumerTag: string): void
}

/** A consumer created by `basic.consume`. */
export class Consumer implements Receiver, DeliveryHolder {
  readonly queue: Queue
  readonly priority: number
  readonly ownTimeoutMs: number | undefined
  readonly subscription: Subscription
  /** The most unacknowledged messages of this consumer. 0: no limit. */
  prefetch: number
  readonly #owner: ConsumerOwner
  readonly #tag: string
  readonly #needsAck: boolean
  readonly #isExclusive: boolean
  /** The consumer's arguments, kept as JSON text so that their memory is easy to measure. */
  readonly #arguments: string
  readonly #defaultPrefetch: number
  #unackedCount = 0

  /** Subscribes to the queue. @throws HostError */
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

  /** The consumer's estimated size, for the memory budget. */
  get memoryBytes(): number {
    return CONSUMER_BYTES + this.#tag.length + this.#arguments.length
  }

  get credit(): number {
    const owner = this.#owner
    if (owner.credit <= 0) return 0
    const prefetch = this.prefetch || this.#defaultPrefetch
    const own = prefetch > 0 ? prefetch - this.#unackedCount : UNLIMITED_CREDIT
    const credit = this.#needsAck ? Math.min(own, owner.credit) : UNLIMITED_CREDIT
    return credit > 0 && owner.output.session.window.isOpen ? credit : 0
  }

  get accepts(): Receiver['accepts'] {
    return this.#owner.output.session.permit.selectorFor(this.queue)
  }

  deliver(message: QueueMessage, delivery: Delivery): void {
    if (this.#owner.output.session.permit.discards(this.queue, message, delivery)) return
    if (this.#needsAck) this.#unackedCount++
    this.#owner.deliver(this.#tag, message, delivery, this.#needsAck ? this : undefined)
  }

  settled(): void {
    this.#owner.settled()
    if (this.#unackedCount-- === (this.prefetch || this.#defaultPrefetch)) this.subscription.resume()
  }

  cancelled(): void {
    this.#owner.cancelled(this.#tag)
  }

  facts(): ConsumerFacts {
    return {
      tag: this.#tag,
      queue: this.queue.name,
      isActive: this.subscription.isActive,
      unacked: this.subscription.unacked?.(),
      isExclusive: this.#isExclusive,
      needsAck: this.#needsAck,
      prefetch: this.prefetch,
      arguments: tableOf(this.#arguments),
    }
  }
}
