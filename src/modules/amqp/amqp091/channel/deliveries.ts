import { outOfMemory } from '../../../../base/heap-budget.ts'
import { forEachInSteps, type Steps } from '../../../../base/steps.ts'
import type { Queue } from '../../../../broker/queues/model/queue.ts'
import { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { Delivery } from '../../../../broker/queues/model/receiver.ts'
import { PEER_LIMITS } from '../../../../transport/peer-link.ts'
import type { ConsumerOptions } from '../../model/types/clients.ts'
import { unmet } from '../../model/types/host-error.ts'
import { changedHead, FORMAT_ID } from '../format/head-scan.ts'
import type { ChannelOutput } from './channel-output.ts'
import { CONSUMER_BYTES, Consumer, type ConsumerOwner } from './consumer.ts'
import { type Holder, Unacked, type Verdict } from './unacked.ts'

/** The limit of a channel without a prefetch. Each unacknowledged message takes memory. */
const UNACKED_MAX = 1_000_000

/** The consumers of a channel, and all that it delivers. */
export class Deliveries implements ConsumerOwner {
  readonly output: ChannelOutput
  readonly unacked: Unacked = new Unacked((holder) => this.#timeoutMsOf(holder))
  readonly consumers = new Map<string, Consumer>()
  /** The consumer of direct replies. */
  replies: { readonly tag: string; readonly address: string } | undefined
  /** For each new consumer, and for all together. 0: no limit. */
  prefetch = 0
  globalPrefetch = 0
  /** Unacknowledged messages of consumers. Those of `basic.get` count for no prefetch. */
  #heldCount = 0
  #lastTag = 0
  /** The tags of cancel notifications that wait for a reply. */
  #heldCancels: string[] | undefined
  /** The last long settlement, which may be under way. */
  #settling: Steps | undefined
  #isClosed = false

  constructor(output: ChannelOutput) {
    this.output = output
  }

  get credit(): number {
    return this.#isClosed ? 0 : (this.globalPrefetch || UNACKED_MAX) - this.#heldCount
  }

  /** As in RabbitMQ, a limit for each consumer ends that of the channel. */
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
    if (this.replies) throw unmet('reply consumer already set')
    const { host, parts, peer } = this.output.session
    const deliver = (message: QueueMessage): void => {
      if (peer.unsentBytes > PEER_LIMITS.unreadBytesMax) {
        parts.log.warn({ peer: peer.address }, 'dropped direct replies to a client that does not read')
        return
      }
      this.output.frames().deliver(tag, ++this.#lastTag, false, message)
      this.output.frames().content(this.#plain(message))
    }
    this.replies = { tag, address: parts.amqp.hosts.replies.add({ host: host.name, deliver }) }
  }

  /** Its unacknowledged messages stay with the channel. */
  cancel(tag: string): void {
    const { parts, peer } = this.output.session
    const consumer = this.consumers.get(tag)
    if (consumer) {
      this.consumers.delete(tag)
      peer.chargeOf('consumers').count(-consumer.memoryBytes)
      consumer.subscription.cancel()
    } else if (this.replies?.tag === tag) {
      parts.amqp.hosts.replies.remove(this.replies.address)
      this.replies = undefined
    }
  }

  /** Called when the queue of a consumer was deleted. */
  cancelled(tag: string): void {
    this.cancel(tag)
    if (this.#heldCancels) this.#heldCancels.push(tag)
    else this.#notify(tag)
  }

  /** Delays cancel notifications until `work` has ended. */
  async holdCancels(work: () => Promise<void> | void): Promise<void> {
    const tags: string[] = []
    this.#heldCancels = tags
    try {
      await work()
    } finally {
      this.#heldCancels = undefined
      for (const tag of tags) this.#notify(tag)
    }
  }

  /** Answers `basic.get`, and then calls `done`. @throws HostError */
  take(queue: Queue, needsAck: boolean, done: () => void): void {
    if (needsAck && this.unacked.count >= UNACKED_MAX)
      throw unmet(`channel has ${UNACKED_MAX} unacknowledged messages; acknowledge some before basic.get`)
    const { output } = this
    const { host, peer, window } = output.session
    const { queues } = host
    if (needsAck && !peer.chargeOf('deliveries').hasRoom) throw outOfMemory('deliveries')
    const holder = needsAck
      ? { queue, ownTimeoutMs: undefined, settled: (): void => window.hold(-1) }
      : undefined
    queues.take(queue, {
      deliver: (message, delivery) => {
        output.send('basic.get-ok', {
          deliveryTag: ++this.#lastTag,
          redelivered: delivery.isRedelivered,
          exchange: message.exchange,
          routingKey: message.key,
          messageCount: queues.statusOf(queue).ready,
        })
        if (output.isOpen) output.session.parts.amqp.hosts.traffic[needsAck ? 'got' : 'gotWithoutAck']++
        if (output.isOpen) this.#sendContent(message, delivery, holder)
        else delivery.release(false)
        done()
      },
      empty: () => {
        output.session.parts.amqp.hosts.traffic.gotNothing++
        output.send('basic.get-empty')
        done()
      },
    })
  }

  deliver(consumerTag: string, message: QueueMessage, delivery: Delivery, holder: Holder | undefined): void {
    if (holder) this.#heldCount++
    else this.output.session.parts.amqp.hosts.traffic.pushedWithoutAck++
    this.output.frames().deliver(consumerTag, ++this.#lastTag, delivery.isRedelivered, message)
    this.#sendContent(message, delivery, holder)
  }

  settled(): void {
    this.#heldCount--
    this.output.session.window.hold(-1)
    if (this.credit === 1) this.resume()
  }

  /** @throws HostError if an acknowledgement is late */
  checkTimeouts(): void {
    const late = !this.#isClosed && this.unacked.lateHolder(this.output.session.parts.ticks)
    if (late)
      throw unmet(
        `delivery acknowledgement on channel ${this.output.number} timed out. Timeout value used: ${this.#timeoutMsOf(late)} ms. Set amqpConsumerTimeoutMs or x-consumer-timeout to change it`,
      )
  }

  /** See `Unacked.settle`. @returns a promise if later commands must wait */
  settle(
    tag: number,
    isMultiple: boolean,
    verdict: Verdict,
    awaitsCommit: boolean,
  ): Promise<void> | undefined {
    const { unacked } = this
    const steps = unacked.settle(tag, isMultiple, verdict, awaitsCommit)
    if (!steps) return undefined
    this.#settling = steps
    return this.output.session.parts.broker.queues.inSlices(
      steps,
      verdict === 'requeue' ? unacked.queues : [],
    )
  }

  /** Only the first call counts. @returns a promise if the work needs several turns */
  close(verdict: Verdict): Promise<void> | undefined {
    if (this.#isClosed) return undefined
    this.#isClosed = true
    if (this.replies) this.cancel(this.replies.tag)
    return this.output.session.parts.broker.queues.inSlices(this.#closing(verdict), this.unacked.queues)
  }

  *#closing(verdict: Verdict): Steps {
    // otherwise acknowledged messages would return
    if (this.#settling) yield* this.#settling
    yield* forEachInSteps(this.consumers.keys(), (tag) => this.cancel(tag))
    yield* this.unacked.closing(verdict)
  }

  #timeoutMsOf({ ownTimeoutMs, queue }: Holder): number {
    const { host, parts } = this.output.session
    return (
      ownTimeoutMs ??
      host.queues.consumerTimeoutMsOf(queue) ??
      (parts.settings.amqpConsumerTimeoutMs || Number.POSITIVE_INFINITY)
    )
  }

  #notify(consumerTag: string): void {
    const { output } = this
    if (output.session.terms.takesCancels) output.send('basic.cancel', { consumerTag, nowait: true })
  }

  #plain(message: QueueMessage): QueueMessage {
    if (message.format === FORMAT_ID) return message
    const { parts, terms } = this.output.session
    return parts.amqp.hosts.formats.plain(message, terms.frameBytesMax)
  }

  #sendContent(stored: QueueMessage, delivery: Delivery, holder: Holder | undefined): void {
    const { parts, window } = this.output.session
    const message = this.#plain(stored)
    const { returnCount } = delivery
    this.output.frames().content(returnCount > 0 ? counted(message, returnCount) : message)
    window.count(message.bodyBytes)
    if (holder) {
      window.hold(1)
      this.unacked.add({ tag: this.#lastTag, delivery, holder, sinceTicks: parts.ticks })
    } else delivery.ack()
  }
}

/** Moves the first entry to the end. Consumers that share a limit take turns, or the first one could use it up each time. */
export function rotate<Key, Item>(items: Map<Key, Item>): void {
  const [first] = items.size > 1 ? items : []
  if (first && items.delete(first[0])) items.set(...first)
}

function counted(message: QueueMessage, returnCount: number): QueueMessage {
  const changed = Object.assign(new QueueMessage(), message)
  changed.setHead(changedHead(message, { headers: { 'x-delivery-count': returnCount } }))
  return changed
}
