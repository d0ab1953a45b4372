import type { Queue } from '../../../../broker/queues/model/queue.ts'
import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { Delivery, Receiver, Subscription } from '../../../../broker/queues/model/receiver.ts'
import { javaHashCode } from '../../../../protocol/bytes/java-hash.ts'
import { type Destination, destinationAt } from '../../model/jms-message/destination.ts'
import type { Selector } from '../../model/jms-message/selector.ts'
import { JMS_RETURNS_MAX } from '../../model/rules/jms-rules.ts'
import type { ConsumerFacts } from '../../model/types/clients.ts'
import { SELECTOR_ARGUMENT } from '../../model/types/jms-format.ts'
import { NO_FIELDS } from '../../model/types/table.ts'
import type { Session } from '../model/parts.ts'
import { Refusal } from '../model/refusal.ts'
import type { ConsumeRequest } from '../model/requests.ts'

export interface ReaderOwner {
  readonly session: Session
  readonly order: ConsumeRequest
  readonly selector: Selector | undefined
  readonly credit: number
  deliver(message: QueueMessage, delivery: Delivery, destination: Destination): void
  onQueueDeleted(reader: QueueReader): void
}

/** Subscribes a JMS consumer to one of its queues. */
export class QueueReader implements Receiver {
  readonly queue: Queue
  readonly priority: number
  readonly isExclusive: boolean
  readonly jmsDefaults: Receiver['jmsDefaults']
  readonly subscription: Subscription
  /** The JMS destination of this queue. Undefined if the queue belongs to a topic subscription. */
  readonly destination: Destination | undefined
  readonly #owner: ReaderOwner
  readonly #selects: Receiver['accepts']

  constructor(owner: ReaderOwner, queue: Queue, destination: Destination | undefined) {
    const { order, selector, session } = owner
    const { queues } = session.parts.broker
    const { vhosts } = session.parts.amqp
    if (session.host.queues.typeOf(queue) === 'stream')
      throw new Refusal(
        'unsupported',
        `${queue.name} is a stream, which only clients of AMQP 0-9-1 can consume`,
      )
    this.#owner = owner
    this.queue = queue
    this.destination = destination
    this.priority = order.priority ?? 0
    this.isExclusive = order.isExclusive ?? false
    this.jmsDefaults = defaultsOf(order)
    this.#selects =
      destination &&
      selector &&
      ((message, redeliveries) => {
        const head = vhosts.formats.jms(message.format).headOf(message)
        return selector(redeliveries > 0 ? { ...head, redeliveries } : head)
      })
    const options = { isExclusive: false, needsAck: true, prefetch: order.prefetch, arguments: NO_FIELDS }
    this.subscription = order.isBrowser
      ? queues.watch(queue, this)
      : session.host.queues.subscribe(queue, this, options, session)
  }

  get credit(): number {
    return this.#owner.credit
  }

  get accepts(): Receiver['accepts'] {
    const { order, session } = this.#owner
    const readable = order.isBrowser
      ? session.permit.readable
      : session.permit.selectorFor(this.queue, this.destination?.kind === 'queue')
    const selects = this.#selects
    if (!readable || !selects) return readable ?? selects
    return (message, redeliveries) => readable(message) && selects(message, redeliveries)
  }

  groupOf(message: QueueMessage): number {
    const group = this.#owner.session.parts.amqp.vhosts.formats.jms(message.format).groupOf(message)
    if (group?.groupId === undefined) return 0
    const hash = 1 + (javaHashCode(group.groupId) & 0x1fff_ffff)
    return (group.groupSequence ?? 0) < 0 ? -hash : hash
  }

  deliver(message: QueueMessage, delivery: Delivery): void {
    if (this.#owner.session.permit.discards(this.queue, message, delivery)) return
    this.#owner.deliver(message, delivery, this.destination ?? destinationAt(message))
  }

  cancelled(): void {
    this.#owner.onQueueDeleted(this)
  }

  facts(): ConsumerFacts {
    const { isPresettled, prefetch, selector, tag } = this.#owner.order
    return {
      tag,
      prefetch,
      queue: this.queue.name,
      isActive: this.subscription.isActive,
      unacked: this.subscription.unacked?.(),
      isExclusive: this.isExclusive,
      needsAck: !isPresettled,
      arguments: selector ? { [SELECTOR_ARGUMENT]: selector } : NO_FIELDS,
    }
  }
}

/** Returns the JMS delivery defaults for a consumer, or none if it uses a RabbitMQ address. */
function defaultsOf({ destinations, limitsRedelivery }: ConsumeRequest): Receiver['jmsDefaults'] {
  if (destinations.every(({ kind }) => kind === 'exchange')) return undefined
  return { returnsMax: limitsRedelivery ? Number.POSITIVE_INFINITY : JMS_RETURNS_MAX }
}
