import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { JmsConsumer } from '../../jms/client/jms-consumer.ts'
import { Refusal } from '../../jms/model/refusal.ts'
import type { ConsumerOrder, Dispatch, Sink, SubscriptionName, Verdict } from '../../jms/model/requests.ts'
import { bindingPlaceOf, exchangeOf, isTemporary } from '../../model/jms-message/destination.ts'
import { T } from '../codec/type-codes.ts'
import type { Writer } from '../codec/writer.ts'
import { addressOf } from '../message/addresses.ts'
import { writeConverted, writeOwn } from '../message/outgoing-message.ts'
import { AMQP10_FORMAT } from '../message/sections.ts'
import { SETTLED, type Terminus, writeTerminus } from './attach.ts'
import { Violation } from './conditions.ts'
import { Link } from './link.ts'

/** A link on which the client receives. */
export class ConsumerLink extends Link implements Sink {
  readonly isPresettled: boolean = this.attach.senderMode === SETTLED
  #order: ConsumerOrder | undefined
  #consumer: JmsConsumer | undefined
  #isDraining = false
  /** Whether its address has RabbitMQ's form. */
  #isRabbitAddress = false

  get credit(): number {
    return this.phase === 'open' ? Math.min(this.linkCredit, this.channel.window) : 0
  }

  deliver(message: QueueMessage, dispatch: Dispatch): number {
    const { channel } = this
    const { host } = this.client.parts.broker
    const { hosts } = this.client.parts.amqp
    const { held, order } = this.#consumer as JmsConsumer
    const nowMs = dispatch.expiresMs > 0 ? host.clock.nowMs() : 0
    const writer = channel.beginTransfer(this)
    const payloadAt = writer.at
    const isRabbitAddress = this.#isRabbitAddress
    const rest =
      message.format === AMQP10_FORMAT
        ? writeOwn(
            writer,
            { message, isRabbitAddress, trustsUserId: this.checksUserId(isRabbitAddress) },
            dispatch,
            nowMs,
          )
        : writeConverted(
            writer,
            { message, isRabbitAddress, format: hosts.formats.jms(message.format) },
            dispatch,
            nowMs,
          )
    const bytes = writer.at - payloadAt + rest.end - rest.at
    if (!this.#admits(bytes)) return 0
    if (!this.isPresettled && !order.isBrowser)
      channel.unsettled.set(channel.nextDeliveryId, { held, tag: dispatch.tag, link: this })
    channel.transfer(this, writer, payloadAt, rest)
    this.deliveryCount = (this.deliveryCount + 1) | 0
    if (--this.linkCredit === 0) this.#endDrain()
    return message.format === AMQP10_FORMAT ? message.bodyBytes : bytes
  }

  flow(deliveryCount: number, credit: number, isDrain: boolean): void {
    if (this.phase === 'ended') return
    this.grant(deliveryCount, credit)
    this.#isDraining = isDrain
    if (this.#consumer || this.linkCredit === 0) this.resume()
    else this.channel.container.hold(this.#consumeLate())
  }

  resume(): void {
    if (this.phase !== 'open') return
    this.#consumer?.resume()
    if (this.linkCredit === 0) this.#endDrain()
    else if (this.#isDraining) this.#consumer?.whenDry(this.#endDrain)
  }

  /** A link without a source usually only deletes a subscription, so it gets no consumer before it has credit. */
  protected prepare(): Promise<void> | undefined {
    this.#order = this.#orderOf(this.terminus ?? this.#recoverSource())
    return this.attach.terminus && this.#consume()
  }

  protected describe(writer: Writer, isRefused: boolean): void {
    writeTerminus(writer.int8(T.ubyte, this.attach.receiverMode), isRefused ? undefined : this.terminus, true)
    writer.encoded(this.attach.remote).null(2).uint(0).null()
  }

  protected release(isClosed: boolean): void {
    const { client } = this
    const subscription = this.#order?.subscription
    // Qpid JMS settles what its application has seen. Its default outcome would count prefetched messages as failed
    const isFailed = this.terminus?.defaultVerdict === 'returned' && client.greeting.product !== 'QpidJMS'
    this.#consumer?.close({ last: isFailed ? Number.POSITIVE_INFINITY : 0, isOfConsumer: true })
    this.channel.forget(this)
    if (!isClosed || !subscription?.isDurable) return
    client.subscriptions.delete(subscription)
    client.confirm(undefined, true)
  }

  /** RabbitMQ's clients recognize a deleted queue by its condition. */
  override ended(error: unknown): void {
    const isDeleted =
      this.#isRabbitAddress && this.#consumer && error instanceof Refusal && error.reason === 'destination'
    super.ended(isDeleted ? new Violation('resource-deleted', error.message) : error)
  }

  verdictOf(stated: Verdict | undefined): Verdict {
    const verdict = stated ?? this.terminus?.defaultVerdict ?? 'released'
    // in RabbitMQ 4.2, each requeue counts towards the delivery limit
    return verdict === 'released' && this.#isRabbitAddress ? 'returned' : verdict
  }

  /** `resume` follows when the waiting frames can be sent. */
  readonly #endDrain = (): void => {
    if (!this.#isDraining || this.channel.hasParcels) return
    this.#isDraining = false
    this.drain()
  }

  /** A presettled message is consumed already, so the client gets it in any case. */
  #admits(bytes: number): boolean {
    const { messageBytesMax } = this.attach
    if (messageBytesMax <= 0 || bytes <= messageBytesMax || this.isPresettled) return true
    const problem = `a message has ${bytes} bytes, but the max-message-size of the link is ${messageBytesMax}`
    this.linkCredit = 0
    this.client.parts.turn.addWork(() => this.ended(new Violation('link:message-size-exceeded', problem)))
    return false
  }

  #consume(): Promise<void> | undefined {
    const order = this.#order as ConsumerOrder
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

  #orderOf(source: Terminus): ConsumerOrder {
    const { capabilities, distribution, durability, filters, isDynamic } = source
    const destination = this.resolve(source)
    if (!destination) throw new Refusal('destination', 'a receiving link needs the address of its source')
    const isTopic = exchangeOf(destination) !== ''
    const [isDurable, isShared] = [durability > 0 && !isDynamic, capabilities.includes('shared')]
    const { exchange, key } = bindingPlaceOf(destination)
    this.#check(source, isTopic)
    this.#isRabbitAddress = destination.isRabbitAddress === true
    if (this.#isRabbitAddress && !isTopic) this.client.host.queues.get(key, this.client)
    return {
      // the kind `exchange` selects RabbitMQ's rules, also for a queue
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
      subscription: isTopic && (isDurable || isShared) ? { ...this.#named(isDurable), isShared } : undefined,
      isPresettled: this.isPresettled,
      isBrowser: !isTopic && distribution === 'copy',
    }
  }

  /** Refuses or logs what would have no effect. */
  #check({ distribution, durability, expiryPolicy, filters }: Terminus, isTopic: boolean): void {
    const { note } = this.channel.container
    if (filters?.refusedKey !== undefined)
      throw new Refusal('unsupported', `the filter ${filters.refusedKey} is not supported; use a selector`)
    if (distribution !== undefined && distribution !== 'copy' && distribution !== 'move')
      throw new Refusal('unsupported', `the distribution-mode must be copy or move, got ${distribution}`)
    if (!isTopic && filters?.noLocalKey !== undefined) note('no-local at a queue')
    if (isTopic && distribution === 'move') note('distribution-mode move at a topic')
    if (isTopic && durability === 0 && expiryPolicy === 'never') note('expiry-policy never without durable')
  }

  #named(isDurable: boolean): Omit<SubscriptionName, 'isShared'> {
    const [name = ''] = this.attach.name.split('|', 1)
    return { name, isDurable, isGlobal: this.attach.isGlobal }
  }

  #recoverSource(): Terminus {
    const named = this.#named(true)
    const interest = this.client.subscriptions.interestOf(named)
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
