import { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { Transaction } from '../../jms/client/transaction.ts'
import { DELAY_PROPERTY, delayOf, schedule } from '../../jms/model/delay.ts'
import { Refusal } from '../../jms/model/refusal.ts'
import type { SendRequest } from '../../jms/model/requests.ts'
import { DEFAULT_PRIORITY } from '../../model/jms-message/content.ts'
import type { StompReader } from '../codec/frame-reader.ts'
import type { StompWriter } from '../codec/frame-writer.ts'
import { flagOf, type Headers, integerOf, required } from '../codec/headers.ts'
import { stompFormat, storedHead } from '../codec/stomp-format.ts'
import { AddressBook } from './address-book.ts'
import { type Client, entryBytes } from './parts.ts'
import { queueOptionsOf } from './queue-options.ts'
import { Subscribers } from './subscribers.ts'

const NO_BYTES = Buffer.alloc(0)

/** SEND headers that ActiveMQ or RabbitMQ act on, but this broker only logs as ignored. */
const IGNORED_IN_SEND = new Set([
  'transformation',
  'message-id',
  'user-id',
  'JMSXUserID',
  'durable',
  'exclusive',
])

/** Handles the frames after CONNECT. */
export class StompSession {
  readonly id: string
  readonly #client: Client
  readonly #addresses: AddressBook
  readonly #subscribers: Subscribers
  readonly #transactions = new Map<string, Transaction>()
  readonly #sending: SendRequest = {
    message: new QueueMessage(),
    destinations: [],
    isPersistent: false,
    producer: undefined,
    sequence: 0,
  }

  constructor(client: Client, writer: StompWriter) {
    this.id = `ID:stomp-${client.parts.random.bytes(10).toString('hex')}`
    this.#client = client
    this.#addresses = new AddressBook(client)
    this.#subscribers = new Subscribers(client, writer, this.#addresses, `${this.id}-`)
  }

  /** Handles one frame. Any error that it throws refuses the frame. */
  handle(frame: StompReader): void {
    const { command, headers } = frame
    const receipt = headers.get('receipt')
    if (command === 'SEND') this.#send(frame, receipt)
    else if (command === 'SUBSCRIBE') this.#subscribe(headers, receipt)
    else if (command === 'COMMIT') this.#client.commit(this.#removeTransaction(headers, true), receipt)
    else {
      this.#apply(command, headers)
      this.#client.confirm(receipt)
      if (command === 'DISCONNECT') this.#client.confirm(() => this.#client.peer.end())
    }
  }

  #apply(command: string, headers: Headers): void {
    if (command === 'ACK') this.#subscribers.settle(headers, 'consumed', this.#transactionOf(headers))
    else if (command === 'NACK') {
      const verdict = flagOf(headers, 'requeue') === false ? 'rejected' : 'returned'
      this.#subscribers.settle(headers, verdict, this.#transactionOf(headers))
    } else if (command === 'UNSUBSCRIBE') this.#subscribers.unsubscribe(headers)
    else if (command === 'BEGIN') this.#begin(required(headers, 'transaction'))
    else if (command === 'ABORT') this.#client.rollBack(this.#removeTransaction(headers, false))
    else if (command === 'DISCONNECT') this.#client.end()
    else throw new Refusal('invalid', `${command} is not a command of a connected client`)
  }

  #send({ at, buffer, end, headers }: StompReader, receipt: string | undefined): void {
    const sending = this.#sending
    const { message } = sending
    const nowMs = this.#client.parts.broker.host.clock.nowMs()
    const transaction = this.#transactionOf(headers)
    const replyTo = headers.get('reply-to')
    readDeliveryOptions(message, headers, nowMs)
    headers.delete(DELAY_PROPERTY)
    for (const name of headers.keys())
      if (IGNORED_IN_SEND.has(name)) this.#client.logIgnored(`the STOMP header ${name} in SEND`)
    sending.destinations = this.#addresses.resolve(required(headers, 'destination'))
    const terms = queueOptionsOf(headers)
    if (terms) for (const each of sending.destinations) this.#client.destinations.admitSend(each, terms)
    sending.isPersistent = flagOf(headers, 'persistent') ?? false
    if (replyTo !== undefined) {
      this.#subscribers.expectReplies(replyTo)
      headers.set('reply-to', this.#addresses.globalAddressOf(replyTo))
    }
    if (!headers.has('timestamp')) headers.set('timestamp', String(nowMs))
    if (!headers.has('priority')) headers.set('priority', String(DEFAULT_PRIORITY))
    message.format = stompFormat.id
    message.setHead(storedHead(`${this.id}-${++sending.sequence}`, headers))
    message.setBody(buffer, at, end)
    this.#client.send(sending, receipt, transaction)
    // Drop the references, so that an idle connection does not keep the buffers.
    message.setHead(NO_BYTES)
    message.setBody(NO_BYTES)
  }

  #subscribe(headers: Headers, receipt: string | undefined): void {
    const client = this.#client
    const opening = this.#subscribers.subscribe(headers, receipt)
    if (opening) void client.peer.exclusive(opening.catch((error) => client.refuse(receipt, error)))
  }

  #begin(name: string): void {
    if (this.#transactions.has(name))
      throw new Refusal('invalid', 'a transaction with that name is already open')
    this.#transactions.set(name, this.#client.begin(true))
    this.#client.peer.chargeOf('transactions').count(entryBytes(name))
  }

  #removeTransaction(headers: Headers, isCommitted: boolean): Transaction {
    const name = required(headers, 'transaction')
    const transaction = this.#requireTransaction(name)
    this.#transactions.delete(name)
    this.#client.peer.chargeOf('transactions').count(-entryBytes(name))
    this.#subscribers.release(transaction, isCommitted)
    return transaction
  }

  #transactionOf(headers: Headers): Transaction | undefined {
    const name = headers.get('transaction')
    return name === undefined ? undefined : this.#requireTransaction(name)
  }

  #requireTransaction(name: string): Transaction {
    const transaction = this.#transactions.get(name)
    if (!transaction) throw new Refusal('invalid', 'no transaction with that name is open; send BEGIN first')
    return transaction
  }
}

/** Sets priority, TTL and delay. ActiveMQ's `expires` is a point in time; RabbitMQ's `expiration` is a duration. */
function readDeliveryOptions(message: QueueMessage, headers: Headers, nowMs: number): void {
  const expiresMs = integerOf(headers, 'expires')
  integerOf(headers, 'JMSXGroupSeq', -(2 ** 31))
  message.priority = Math.min(integerOf(headers, 'priority') ?? DEFAULT_PRIORITY, 9)
  message.ttlMs = expiresMs ? Math.max(expiresMs - nowMs, 0) : (integerOf(headers, 'expiration') ?? -1)
  schedule(message, delayOf(headers))
}
