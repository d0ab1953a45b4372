import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { JmsConsumer } from '../../jms/client/jms-consumer.ts'
import { Refusal } from '../../jms/model/refusal.ts'
import type {
  ConsumeRequest,
  ConsumerSink,
  DeliveryInfo,
  SubscriptionName,
  Verdict,
} from '../../jms/model/requests.ts'
import { bindingSourceOf, exchangeOf, isTemporary } from '../../model/jms-message/destination.ts'
import { T } from '../codec/type-codes.ts'
import type { Writer } from '../codec/writer.ts'
import { addressOf } from '../message/addresses.ts'
import { writeConverted, writeNative } from '../message/outgoing-message.ts'
import { AMQP10_FORMAT } from '../message/sections.ts'
import { SETTLED, type Terminus, writeTerminus } from './attach.ts'
import { ConditionError } from './conditions.ts'
import { Link } from './link.ts'

/** A link on which the client receives. */
export class ConsumerLink extends Link implements ConsumerSink {
  readonly isPresettled: boolean = this.attach.senderMode === SETTLED
  #options: ConsumeRequest | undefined
  #consumer: JmsConsumer | undefined
  #isDraining = false
  /** Whether the link's address is a RabbitMQ path, such as `/queues/NAME`. */
  #isRabbitAddress = false

  get credit(): number {
    return this.phase === 'open' ? Math.min(this.linkCredit, this.channel.window) : 0
  }

  deliver(message: QueueMessage, dispatch: DeliveryInfo): number {
    const { channel } = this
    const { host } = this.client.parts.broker
    const { vhosts } = this.client.parts.amqp
    const { held, order } = this.#consumer as JmsConsumer
    const nowMs = dispatch.expiresMs > 0 ? host.clock.nowMs() : 0
    const writer = channel.beginTransfer(this)
    const payloadAt = writer.at
    const isRabbitAddress = this.#isRabbitAddress
    const rest =
      message.format === AMQP10_FORMAT
        ? writeNative(
            writer,
            { message, isRabbitAddress, trustsUserId: this.checksUserId(isRabbitAddress) },
            dispatch,
            nowMs,
          )
        : writeConverted(
            writer,
            { message, isRabbitAddress, format: vhosts.formats.jms(message.format) },
            dispatch,
            nowMs,
          )
    const bytes = writer.at - payloadAt + rest.end - rest.at
    if (!this.#checkMessageSize(bytes)) return 0
    if (!this.isPresettled && !order.isBrowser)
      channel.unsettled.set(channel.nextDeliveryId, { held, tag: dispatch.tag, link: this })
    channel.transfer(this, writer, payloadAt, rest)
    this.deliveryCount = (this.deliveryCount + 1) | 0
    if (--this.linkCredit === 0) this.#endDrain()
    return message.format === AMQP10_FORMAT ? message.bodyBytes : bytes
  }

  flow(deliveryCount: number, credit: number, isDrain: boolean): void {
    if (this.phase === 'ended') return
    this.applyCredit(deliveryCount, credit)
    this.#isDraining = isDrain
    if (this.#consumer || this.linkCredit === 0) this.resume()
    else this.channel.container.hold(this.#consumeLate())
  }

  resume(): void {
    if (this.phase !== 'open') return
    this.#consumer?.resume()
    if (this.linkCredit === 0) this.#endDrain()
    else if (this.#isDraining) this.#consumer?.whenDrained(this.#endDrain)
  }

  /** Opens the consumer. A link without a source usually only unsubscribes, so then it waits for the first credit. */
  protected prepare(): Promise<void> | undefined {
    this.#options = this.#optionsOf(this.terminus ?? this.#recoverSource())
    return this.attach.terminus && this.#consume()
  }

  protected describe(writer: Writer, isRefused: boolean): void {
    writeTerminus(writer.int8(T.ubyte, this.attach.receiverMode), isRefused ? undefined : this.terminus, true)
    writer.encoded(this.attach.remote).null(2).uint(0).null()
  }

  protected release(isClosed: boolean): void {
    const { client } = this
    const subscription = this.#options?.subscription
    // Ignore Qpid JMS's default outcome, which would count messages that were only prefetched as failed.
    const isFailed = this.terminus?.defaultVerdict === 'returned' && client.greeting.product !== 'QpidJMS'
    this.#consumer?.close({ last: isFailed ? Number.POSITIVE_INFINITY : 0, isOfConsumer: true })
    this.channel.forget(this)
    if (!isClosed || !subscription?.isDurable) return
    client.subscriptions.delete(subscription)
    client.confirm(undefined, true)
  }

  /** Reports a deleted queue as `resource-deleted`, which RabbitMQ's clients expect. */
  override ended(error: unknown): void {
    const isDeleted =
      this.#isRabbitAddress && this.#consumer && error instanceof Refusal && error.reason === 'destination'
    super.ended(isDeleted ? new ConditionError('resource-deleted', error.message) : error)
  }

  verdictOf(stated: Verdict | undefined): Verdict {
    const verdict = stated ?? this.terminus?.defaultVerdict ?? 'released'
    // As in RabbitMQ 4.2, each requeue counts towards the delivery limit.
    return verdict === 'released' && this.#isRabbitAddress ? 'returned' : verdict
  }

  /** Completes a drain. If transfers are still pending, `resume` calls this again after they are sent. */
  readonly #endDrain = (): void => {
    if (!this.#isDraining || this.channel.hasPendingTransfers) return
    this.#isDraining = false
    this.drain()
  }

  /** Whether a message fits the link's `max-message-size`. A pre-settled one always passes: it is already consumed. */
  #checkMessageSize(bytes: number): boolean {
    const { messageBytesMax } = this.attach
    if (messageBytesMax <= 0 || bytes <= messageBytesMax || this.isPresettled) return true
    const problem = `a message has ${bytes} bytes, but the max-message-size of the link is ${messageBytesMax}`
    this.linkCredit = 0
    this.client.parts.turn.addWork(() =>
      this.ended(new ConditionError('link:message-size-exceeded', problem)),
    )
    return false
  }

  #consume(): Promise<void> | undefined {
    const order = this.#options as ConsumeRequest
    return this.client.whenPrepared(order, () => {
      this.#consumer = this.client.consume(order, this)
    })
  }

  async #consumeLate(): Promise<void> {
    try {
      await this.#consume()
      this.resume()
    } catch (error) {
      this.ended(error)
    }
  }

  #optionsOf(source: Terminus): ConsumeRequest {
    const { capabilities, distribution, durability, filters, isDynamic } = source
    const destination = this.resolve(source)
    if (!destination) throw new Refusal('destination', 'a receiving link needs the address of its source')
    const isTopic = exchangeOf(destination) !== ''
    const [isDurable, isShared] = [durability > 0 && !isDynamic, capabilities.includes('shared')]
    const { exchange, key } = bindingSourceOf(destination)
    this.#check(source, isTopic)
    this.#isRabbitAddress = destination.isRabbitAddress === true
    if (this.#isRabbitAddress && !isTopic) this.client.host.queues.get(key, this.client)
    return {
      // Pass a RabbitMQ address as kind `exchange`, even for a queue, so that RabbitMQ's rules apply.
      destinations: [
        this.#isRabbitAddress && !isTemporary(destination)
          ? { kind: 'exchange', exchange, name: key }
          : destination,
      ],
      priority: this.attach.priority,
      selector: filters?.selector?.text,
      isNoLocal: filters?.noLocalKey !== undefined,
      tag: this.attach.name,
      prefetch: 0,
      subscription:
        isTopic && (isDurable || isShared) ? { ...this.#subscriptionName(isDurable), isShared } : undefined,
      isPresettled: this.isPresettled,
      isBrowser: !isTopic && distribution === 'copy',
    }
  }

  /** Refuses or logs the source options that the broker does not support. */
  #check({ distribution, durability, expiryPolicy, filters }: Terminus, isTopic: boolean): void {
    const { logIgnored } = this.channel.container
    if (filters?.refusedKey !== undefined)
      throw new Refusal('unsupported', `the filter ${filters.refusedKey} is not supported; use a selector`)
    if (distribution !== undefined && distribution !== 'copy' && distribution !== 'move')
      throw new Refusal('unsupported', `the distribution-mode must be copy or move, got ${distribution}`)
    if (!isTopic && filters?.noLocalKey !== undefined) logIgnored('no-local at a queue')
    if (isTopic && distribution === 'move') logIgnored('distribution-mode move at a topic')
    if (isTopic && durability === 0 && expiryPolicy === 'never')
      logIgnored('expiry-policy never without durable')
  }

  #subscriptionName(isDurable: boolean): Omit<SubscriptionName, 'isShared'> {
    const [name = ''] = this.attach.name.split('|', 1)
    return { name, isDurable, isGlobal: this.attach.isGlobal }
  }

  #recoverSource(): Terminus {
    const named = this.#subscriptionName(true)
    const interest = this.client.subscriptions.selectionOf(named)
    const [topic] = interest?.destinations ?? []
    if (!interest || !topic) throw new Refusal('destination', `the subscription ${named.name} does not exist`)
    const { isNoLocal, isShared, selector } = interest
    this.terminus = {
      ...{
        address: addressOf(topic),
        durability: 2,
        expiryPolicy: 'never',
        isDynamic: false,
        distribution: 'copy',
      },
      capabilities: ['topic', ...(isShared ? ['shared'] : []), ...(named.isGlobal ? ['global'] : [])],
      filters: {
        selector: selector ? { key: 'jms-selector', text: selector } : undefined,
        noLocalKey: isNoLocal ? 'no-local' : undefined,
      },
    }
    return this.terminus
  }
}
