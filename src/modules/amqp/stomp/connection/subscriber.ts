import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { JmsConsumer } from '../../jms/client/jms-consumer.ts'
import type { Transaction } from '../../jms/client/transaction.ts'
import { fallbackIdOf } from '../../jms/model/fallback-id.ts'
import { originalDestinationsIn } from '../../jms/model/originals.ts'
import type { Refusal } from '../../jms/model/refusal.ts'
import type { ConsumerSink, DeliveryInfo, Verdict } from '../../jms/model/requests.ts'
import { encodingOf } from '../../model/jms-message/content.ts'
import type { Destination } from '../../model/jms-message/destination.ts'
import { plainBodyOf } from '../../model/jms-message/plain-body.ts'
import { ORIGINAL_ADDRESS } from '../../model/types/jms-format.ts'
import { DEFAULT_FORMAT } from '../../model/types/message-format.ts'
import { addressOf } from '../codec/addresses.ts'
import type { StompWriter } from '../codec/frame-writer.ts'
import { lineOf, unescaped } from '../codec/headers.ts'
import { AMQP_ID, convertedLines, stompFormat, storedLines } from '../codec/stomp-format.ts'
import type { AckIds } from './ack-ids.ts'
import type { AddressBook } from './address-book.ts'
import type { Client } from './parts.ts'
import type { SubscribeRequest } from './subscribe-headers.ts'

interface Owner {
  readonly client: Client
  readonly writer: StompWriter
  readonly addresses: AddressBook
  readonly ackIds: AckIds<Subscriber>
}

/** A STOMP subscription, created by one SUBSCRIBE frame. */
export class Subscriber implements ConsumerSink {
  readonly order: SubscribeRequest
  readonly consumer: JmsConsumer
  isOpen = false
  readonly #owner: Owner
  readonly #subscriptionHeader: string
  #isStarted = false

  /** Starts delivering only after the SUBSCRIBE receipt, because clients assume that the next frame is the receipt. */
  constructor(owner: Owner, order: SubscribeRequest, receipt: string | undefined) {
    this.order = order
    this.#owner = owner
    this.#subscriptionHeader = lineOf('subscription', order.tag)
    this.consumer = owner.client.consume(order, this)
    this.isOpen = true
    owner.client.confirm(receipt)
    if (receipt === undefined) this.#start()
    else owner.client.confirm(() => this.#start())
  }

  get credit(): number {
    if (!this.isOpen || !this.#isStarted) return 0
    return (this.order.prefetch || Number.POSITIVE_INFINITY) - this.consumer.held.count
  }

  deliver(
    message: QueueMessage,
    { destination, expiresMs, original, redeliveries, tag }: DeliveryInfo,
  ): number {
    const { addresses, client, writer } = this.#owner
    const format = client.parts.amqp.vhosts.formats.jms(message.format)
    const body = format.bodyOf(message)
    const head = message.format === stompFormat.id ? undefined : format.headOf(message)
    const { bytes, contentType } = plainBodyOf(body, head?.contentType)
    // Add no default type to text bodies, because Spring would not convert JSON that is labelled as plain text.
    const typed =
      head && body.kind !== 'text' ? { ...head, contentType, contentEncoding: encodingOf(head, body) } : head
    let own = typed ? convertedLines(typed, fallbackIdOf(message)) : storedLines(message)
    if (original || own.includes(ORIGINAL_ADDRESS))
      own = withOriginals(
        own,
        original ? [original] : originalDestinationsIn((head ?? format.headOf(message)).properties),
      )
    let lines = `${this.#subscriptionHeader}${addresses.lineOf(destination)}expires:${expiresMs}\n`
    if (redeliveries > 0) lines += `redelivered:true\nJMSXDeliveryCount:${redeliveries + 1}\n`
    if (message.format === DEFAULT_FORMAT) lines += lineOf(AMQP_ID, head?.messageId)
    if (body.kind !== 'text' || bytes.includes(0)) lines += `content-length:${bytes.length}\n`
    writer.write('MESSAGE', lines + (this.order.isPresettled ? own : this.#withAckId(own, tag)), bytes)
    return bytes.length
  }

  ended(refusal: Refusal): void {
    this.#owner.client.refuse(undefined, refusal)
  }

  /** Handles ACK or NACK. In a transaction, the ack ids stay until the commit, because ABORT undoes the ack. */
  settle(last: number, verdict: Verdict, transaction: Transaction | undefined): void {
    const { held } = this.consumer
    const { ackIds, client } = this.#owner
    const tags = this.order.isCumulative ? held.tagsIn(0, last) : [last]
    client.settleMany(tags, verdict, transaction, (tag) => {
      if (!transaction) ackIds.delete(tag)
      held.settle(tag, verdict, transaction)
    })
    this.consumer.resume()
  }

  close(): void {
    this.isOpen = false
    this.consumer.close(undefined, (tag) => this.#owner.ackIds.delete(tag))
  }

  #start(): void {
    if (!this.isOpen) return
    this.#isStarted = true
    this.consumer.resume()
    if (this.order.isBrowser) this.consumer.whenDrained(() => this.#endBrowsing())
  }

  /** Adds the id for ACK to the headers. @param lines must begin with `message-id` */
  #withAckId(lines: string, tag: number): string {
    const { ackIds, writer } = this.#owner
    const end = lines.indexOf('\n')
    const messageId = unescaped(lines.slice('message-id:'.length, end))
    // Give a browser its own id, so that its ACK cannot match another subscription's message.
    const id = this.order.isBrowser
      ? `${messageId}~${tag}`
      : ackIds.add(messageId, tag, this, writer.version === '1.2')
    return writer.version === '1.2'
      ? lineOf('ack', id) + lines
      : lineOf('message-id', id) + lines.slice(end + 1)
  }

  #endBrowsing(): void {
    this.close()
    this.#owner.writer.write(
      'MESSAGE',
      `${this.#subscriptionHeader}${lineOf('destination', this.order.address)}message-id:0\nbrowser:end\n`,
    )
  }
}

/** Sets `original-destination`. Replaces an existing one, which a forwarding consumer may have sent. */
function withOriginals(lines: string, originals: readonly Destination[]): string {
  if (originals.length === 0) return lines
  const line = lineOf('original-destination', originals.map(addressOf).join())
  return lines.replace(/\noriginal-destination:[^\n]*/, '') + line
}
