import type { Transaction } from '../../jms/client/transaction.ts'
import { Refusal } from '../../jms/model/refusal.ts'
import type { Verdict } from '../../jms/model/requests.ts'
import { exchangeOf } from '../../model/jms-message/destination.ts'
import type { StompWriter } from '../codec/frame-writer.ts'
import { type Headers, required } from '../codec/headers.ts'
import { AckIds } from './ack-ids.ts'
import type { AddressBook } from './address-book.ts'
import { type Client, entryBytes } from './parts.ts'
import {
  ignoredHeadersIn,
  readSubscribe,
  type SubscribeRequest,
  subscriptionToDelete,
} from './subscribe-headers.ts'
import { Subscriber } from './subscriber.ts'

/** The subscriptions of a connection, and their acknowledgements. */
export class Subscribers {
  readonly client: Client
  readonly writer: StompWriter
  readonly addresses: AddressBook
  readonly ackIds: AckIds<Subscriber>
  readonly #ownIdPrefix: string
  readonly #byId = new Map<string, Subscriber>()
  /** The ids of the subscriptions that a `reply-to` header has opened implicitly. */
  readonly #implicit = new Set<string>()

  constructor(client: Client, writer: StompWriter, addresses: AddressBook, ownIdPrefix: string) {
    this.#ownIdPrefix = ownIdPrefix
    this.client = client
    this.writer = writer
    this.addresses = addresses
    this.ackIds = new AckIds(client.peer)
  }

  /** Handles a SUBSCRIBE frame. @returns a promise if the subscription opens later */
  subscribe(headers: Headers, receipt: string | undefined): Promise<void> | undefined {
    const order = readSubscribe(
      headers,
      this.addresses.resolve(required(headers, 'destination')),
      this.#ownIdPrefix,
    )
    for (const name of ignoredHeadersIn(headers, order))
      this.client.logIgnored(`the STOMP header ${name} in SUBSCRIBE`)
    if (this.#implicit.has(order.address)) this.#close(order.address)
    if (this.#byId.get(order.tag)?.isOpen)
      throw new Refusal('invalid', 'the id of the subscription is in use')
    this.#requireQueues(order)
    return this.client.whenPrepared(order, () => this.#open(order, receipt))
  }

  /** Subscribes to a `reply-to` queue, as RabbitMQ's clients expect. An explicit SUBSCRIBE replaces this one. */
  expectReplies(address: string): void {
    if (!this.addresses.isNewTemporaryQueue(address) || this.#byId.has(address)) return
    this.#open(readSubscribe(new Map([['destination', address]]), this.addresses.resolve(address)))
    this.#implicit.add(address)
  }

  unsubscribe(headers: Headers): void {
    const id = headers.get('id') ?? this.#idAt(required(headers, 'destination'))
    const removed = subscriptionToDelete(headers, this.#byId.get(id)?.order)
    this.#close(id)
    if (!removed) return
    this.client.subscriptions.delete(removed)
    this.client.confirm(undefined, true)
  }

  /** Handles ACK or NACK. An unknown id, as after UNSUBSCRIBE, is an error only in a transaction or with a receipt. */
  settle(headers: Headers, verdict: Verdict, transaction: Transaction | undefined): void {
    const named = headers.get('subscription')
    const entry = this.ackIds.find(
      headers.get('id') ?? required(headers, 'message-id'),
      (holder) => holder.isOpen && (!named || holder.order.tag === named),
    )
    if (entry) entry.holder.settle(entry.tag, verdict, transaction)
    else if (transaction || headers.has('receipt'))
      throw new Refusal('invalid', 'no unacknowledged message of this connection has that id')
  }

  /** Drops the ack ids that a transaction no longer needs. Called before it ends. */
  release({ settlements }: Transaction, isCommitted: boolean): void {
    for (const { tag } of settlements)
      if (isCommitted || !this.ackIds.holderOf(tag)?.isOpen) this.ackIds.delete(tag)
  }

  /** Checks that the queues exist, because a subscription to `/amq/queue/` creates none. */
  #requireQueues(order: SubscribeRequest): void {
    const { destinations, host } = this.client
    for (const each of order.destinations) {
      if (each.kind !== 'exchange' || exchangeOf(each) !== '') continue
      destinations.admitReading({ kind: 'queue', name: each.name })
      host.queues.get(each.name, this.client)
    }
  }

  #idAt(address: string): string {
    for (const [id, { order }] of this.#byId) if (order.address === address) return id
    return address
  }

  #open(order: SubscribeRequest, receipt?: string): void {
    this.#close(order.tag)
    this.#byId.set(order.tag, new Subscriber(this, order, receipt))
    this.client.peer.chargeOf('consumers').count(bytesOf(order))
  }

  #close(id: string): void {
    const subscriber = this.#byId.get(id)
    if (!subscriber) return
    subscriber.close()
    this.#byId.delete(id)
    this.#implicit.delete(id)
    this.client.peer.chargeOf('consumers').count(-bytesOf(subscriber.order))
  }
}

/** Estimates a subscription's memory. A browser's selector counts here, because it outlives the consumer. */
function bytesOf({ address, isBrowser, selector = '', subscription, tag }: SubscribeRequest): number {
  return 2 * entryBytes(tag + address + (subscription?.name ?? '')) + (isBrowser ? 32 * selector.length : 0)
}
