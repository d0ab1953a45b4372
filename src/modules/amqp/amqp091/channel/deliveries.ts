import { outOfMemory } from '../../../../base/heap-budget.ts'
import { forEachInSteps, type Steps } from '../../../../base/steps.ts'
import type { Queue } from '../../../../broker/queues/model/queue.ts'
import { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { Delivery } from '../../../../broker/queues/model/receiver.ts'
import { PEER_LIMITS } from '../../../../transport/peer-link.ts'
import type { ConsumerOptions } from '../../model/types/clients.ts'
import { invalidRequest } from '../../model/types/vhost-error.ts'
import { changedHead, FORMAT_ID } from '../format/head-scan.ts'
import type { ChannelOutput } from './channel-output.ts'
import { CONSUMER_BYTES, Consumer, type ConsumerOwner } from './consumer.ts'
import { type DeliveryHolder, type SettleAction, Unacked } from './unacked.ts'

/** The most unacknowledged messages in a channel without a prefetch limit. Each takes memory. */
const UNACKED_MAX = 1_000_000

/** The consuming side of a channel: its consumers, prefetch limits and unacknowledged deliveries. */
export class Deliveries implements ConsumerOwner {
  readonly output: ChannelOutput
  readonly unacked: Unacked = new Unacked((holder) => this.#timeoutMsOf(holder))
  readonly consumers = new Map<string, Consumer>()
  /** The channel's direct reply-to consumer, if there is one. */
  replies: { readonly tag: string; readonly address: string } | undefined
  /** The prefetch limits for each new consumer, and for the whole channel. 0: no limit. */
  prefetch = 0
  globalPrefetch = 0
  /** Unacknowledged messages of consumers. `basic.get` deliveries do not count against the prefetch. */
  #unackedCount = 0
  #lastTag = 0
  /** Consumer tags whose `basic.cancel` notification is delayed until a reply has been sent. */
  #heldCancels: string[] | undefined
  /** The last bulk ack or nack that needed several turns. It may still be running. */
  #settling: Steps | undefined
  #isClosed = false

  constructor(output: ChannelOutput) {
    this.output = output
  }

  get credit(): number {
    return this.#isClosed ? 0 : (this.globalPrefetch || UNACKED_MAX) - this.#unackedCount
  }

  /** Applies `basic.qos`. As in RabbitMQ, a per-consumer limit removes the channel-wide limit. */
  setPrefetch(count: number, isGlobal: boolean): void {
    this.globalPrefetch = isGlobal ? count : 0
    if (!isGlobal) this.prefetch = count
    if (!isGlobal && this.output.session.terms.changesRunningPrefetch)
      for (const consumer of this.consumers.values()) consumer.prefetch = count
    this.resume()
  }

  resume(): void {
    for (const { subscription } of this.consumers.values()) subscription.resume()
    rotate(this.consumers)
  }

  consume(tag: string, queue: Queue, options: Omit<ConsumerOptions, 'prefetch'>): void {
    const charge = this.output.session.peer.chargeOf('consumers')
    charge.check(CONSUMER_BYTES)
    const consumer = new Consumer(this, tag, queue, { ...options, prefetch: this.prefetch })
    this.consumers.set(tag, consumer)
    charge.count(consumer.memoryBytes)
  }

  consumeReplies(tag: string): void {
    if (this.replies) throw invalidRequest('reply consumer already set')
    const { host, parts, peer } = this.output.session
    const deliver = (message: QueueMessage): void => {
      if (peer.unsentBytes > PEER_LIMITS.unreadBytesMax) {
        parts.log.warn({ peer: peer.address }, 'dropped direct replies to a client that does not read')
        return
      }
      this.output.frames().deliver(tag, ++this.#lastTag, false, message)
      this.output.frames().content(this.#toAmqpFormat(message))
    }
    this.replies = { tag, address: parts.amqp.vhosts.replies.add({ host: host.name, deliver }) }
  }

  /** Cancels a consumer. Its unacknowledged messages stay with the channel. */
  cancel(tag: string): void {
    const { parts, peer } = this.output.session
    const consumer = this.consumers.get(tag)
    if (consumer) {
      this.consumers.delete(tag)
      peer.chargeOf('consumers').count(-consumer.memoryBytes)
      consumer.subscription.cancel()
    } else if (this.replies?.tag === tag) {
      parts.amqp.vhosts.replies.remove(this.replies.address)
      this.replies = undefined
    }
  }

  /** Called when the queue of a consumer was deleted. */
  cancelled(tag: string): void {
    this.cancel(tag)
    if (this.#heldCancels) this.#heldCancels.push(tag)
    else this.#notifyCancelled(tag)
  }

  /** Delays `basic.cancel` notifications until `work` has ended, so that its reply is sent first. */
  async holdCancels(work: () => Promise<void> | void): Promise<void> {
    const tags: string[] = []
    this.#heldCancels = tags
    try {
      await work()
    } finally {
      this.#heldCancels = undefined
      for (const tag of tags) this.#notifyCancelled(tag)
    }
  }

  /** Handles `basic.get`, and then calls `done`. @throws HostError */
  basicGet(queue: Queue, needsAck: boolean, done: () => void): void {
    if (needsAck && this.unacked.count >= UNACKED_MAX)
      throw invalidRequest(
        `channel has ${UNACKED_MAX} unacknowledged messages; acknowledge some before basic.get`,
      )
    const { output } = this
    const { host, peer, window } = output.session
    const { queues } = host
    if (needsAck && !peer.chargeOf('deliveries').hasRoom) throw outOfMemory('deliveries')
    const holder = needsAck
      ? { queue, ownTimeoutMs: undefined, settled: (): void => window.countUnacked(-1) }
      : undefined
    queues.take(queue, {
      accepts: output.session.permit.readable,
      deliver: (message, delivery) => {
        output.send('basic.get-ok', {
          deliveryTag: ++this.#lastTag,
          redelivered: delivery.isRedelivered,
          exchange: message.exchange,
          routingKey: message.key,
          messageCount: queues.statusOf(queue).ready,
        })
        if (output.isOpen)
          output.session.parts.amqp.vhosts.traffic[needsAck ? 'basicGetsWithAck' : 'basicGetsWithoutAck']++
        if (output.isOpen) this.#sendContent(message, delivery, holder)
        else delivery.release(false)
        done()
      },
      empty: () => {
        output.session.parts.amqp.vhosts.traffic.emptyGets++
        output.send('basic.get-empty')
        done()
      },
    })
  }

  deliver(
    consumerTag: string,
    message: QueueMessage,
    delivery: Delivery,
    holder: DeliveryHolder | undefined,
  ): void {
    if (holder) this.#unackedCount++
    else this.output.session.parts.amqp.vhosts.traffic.pushedWithoutAck++
    this.output.frames().deliver(consumerTag, ++this.#lastTag, delivery.isRedelivered, message)
    this.#sendContent(message, delivery, holder)
  }

  settled(): void {
    this.#unackedCount--
    this.output.session.window.countUnacked(-1)
    if (this.credit === 1) this.resume()
  }

  /** @throws HostError if a delivery has exceeded its acknowledgement timeout */
  checkTimeouts(): void {
    const late = !this.#isClosed && this.unacked.timedOutHolder(this.output.session.parts.ticks)
    if (late)
      throw invalidRequest(
        `delivery acknowledgement on channel ${this.output.number} timed out. Timeout value used: ${this.#timeoutMsOf(late)} ms. Set amqpConsumerTimeoutMs or x-consumer-timeout to change it`,
      )
  }

  /** Acks, requeues or rejects deliveries. @returns a promise if later commands must wait */
  settle(
    tag: number,
    isMultiple: boolean,
    verdict: SettleAction,
    awaitsCommit: boolean,
  ): Promise<void> | undefined {
    const { unacked } = this
    const steps = unacked.settle(tag, isMultiple, verdict, awaitsCommit)
    if (!steps) return undefined
    this.#settling = steps
    return this.output.session.parts.broker.queues.runInSlices(
      steps,
      verdict === 'requeue' ? unacked.queues : [],
    )
  }

  /** Cancels all consumers and settles their deliveries, once. @returns a promise if that needs several turns */
  close(verdict: SettleAction): Promise<void> | undefined {
    if (this.#isClosed) return undefined
    this.#isClosed = true
    if (this.replies) this.cancel(this.replies.tag)
    return this.output.session.parts.broker.queues.runInSlices(this.#closing(verdict), this.unacked.queues)
  }

  *#closing(verdict: SettleAction): Steps {
    // Finish a running bulk ack first. Otherwise acknowledged messages would be requeued.
    if (this.#settling) yield* this.#settling
    yield* forEachInSteps(this.consumers.keys(), (tag) => this.cancel(tag))
    yield* this.unacked.closing(verdict)
  }

  #timeoutMsOf({ ownTimeoutMs, queue }: DeliveryHolder): number {
    const { host, parts } = this.output.session
    return (
      ownTimeoutMs ??
      host.queues.consumerTimeoutMsOf(queue) ??
      (parts.settings.amqpConsumerTimeoutMs || Number.POSITIVE_INFINITY)
    )
  }

  #notifyCancelled(consumerTag: string): void {
    const { output } = this
    if (output.session.terms.takesCancels) output.send('basic.cancel', { consumerTag, nowait: true })
  }

  #toAmqpFormat(message: QueueMessage): QueueMessage {
    if (message.format === FORMAT_ID) return message
    const { parts, terms } = this.output.session
    return parts.amqp.vhosts.formats.toDefaultFormat(message, terms.frameBytesMax)
  }

  #sendContent(stored: QueueMessage, delivery: Delivery, holder: DeliveryHolder | undefined): void {
    const { parts, window } = this.output.session
    const message = this.#toAmqpFormat(stored)
    const { returnCount } = delivery
    this.output.frames().content(returnCount > 0 ? withDeliveryCount(message, returnCount) : message)
    window.count(message.bodyBytes)
    if (holder) {
      window.countUnacked(1)
      this.unacked.add({ tag: this.#lastTag, delivery, holder, sinceTicks: parts.ticks })
    } else delivery.ack()
  }
}

/** Moves a map's first entry to the end, so that one consumer cannot always use up a shared limit. */
export function rotate<Key, Item>(items: Map<Key, Item>): void {
  const [first] = items.size > 1 ? items : []
  if (first && items.delete(first[0])) items.set(...first)
}

function withDeliveryCount(message: QueueMessage, returnCount: number): QueueMessage {
  const changed = Object.assign(new QueueMessage(), message)
  changed.setHead(changedHead(message, { headers: { 'x-delivery-count': returnCount } }))
  return changed
}
