import { NO_BYTES } from '../../../../protocol/bytes/byte-reader.ts'
import { equalsAscii } from '../../../../protocol/bytes/repeated-text.ts'
import type { JmsClient } from '../../jms/client/jms-client.ts'
import type { Transaction } from '../../jms/client/transaction.ts'
import { Refusal } from '../../jms/model/refusal.ts'
import type { Destination } from '../../model/jms-message/destination.ts'
import { checkName } from '../../model/rules/value-checks.ts'
import { PRODUCER_ACK, PRODUCER_ID, type PRODUCER_INFO } from '../codec/commands.ts'
import { readDestinations, skipDestination } from '../codec/destinations.ts'
import type { Reader } from '../codec/reader.ts'
import type { ValueOf } from '../codec/shape.ts'
import { IncomingMessage } from './incoming-message.ts'
import type { Replies, ReplyToken } from './replies.ts'
import { type Scope, SessionTable } from './session-table.ts'
import { readTransactionId, type Transactions } from './transactions.ts'

/** The overhead per message that a client counts in its producer window, besides body and properties. */
const MESSAGE_BYTES = 1024
const CACHED_NAME_BYTES_MAX = 128

interface Producer {
  readonly id: ValueOf<typeof PRODUCER_ID>
  readonly hasWindow: boolean
  /** The key for deduplicating this producer's sends. Undefined without failover. */
  readonly key: string | undefined
  /** The destinations of the producer's last message and their encoding, cached to avoid parsing them again. */
  destinations: readonly Destination[]
  encoded: string
}

/** Sends the `ProducerAck` that frees a producer's window, even if the message was refused. */
class WindowAck {
  readonly #replies: Replies
  readonly #producer: Producer
  readonly #size: number

  constructor(replies: Replies, producer: Producer, size: number) {
    this.#replies = replies
    this.#producer = producer
    this.#size = size
  }

  answered(refusal: Refusal | undefined): void {
    this.#replies.send(PRODUCER_ACK, { producerId: this.#producer.id, size: this.#size })
    this.#replies.answer(undefined, refusal)
  }
}

const incoming = new IncomingMessage()

/** The producers of a connection, and their sends. */
export class Producers {
  readonly #client: JmsClient<ReplyToken>
  readonly #replies: Replies
  readonly #transactions: Transactions
  readonly #hasFailover: boolean
  readonly #all: SessionTable<Producer>

  constructor(
    client: JmsClient<ReplyToken>,
    replies: Replies,
    transactions: Transactions,
    hasFailover: boolean,
  ) {
    this.#client = client
    this.#replies = replies
    this.#transactions = transactions
    this.#hasFailover = hasFailover
    this.#all = new SessionTable(client.peer)
  }

  add({ destinations, producerId, windowBytes = 0 }: ValueOf<typeof PRODUCER_INFO>): void {
    checkName('the connection id', producerId.connection ?? '')
    for (const destination of destinations) this.#client.destinations.admitSend(destination)
    this.#all.add(producerId, () => this.#create(producerId, windowBytes > 0))
  }

  close(scope: Scope): void {
    const client = this.#client
    const keys = this.#all.remove(scope).flatMap(({ key }) => key ?? [])
    const answered = (): void => {
      for (const key of keys) client.forgetProducer(key)
    }
    // Forget the producers only after the replies, because a failover repeats unanswered sends.
    if (keys.length > 0) client.confirm({ answered })
  }

  /** Handles a `MESSAGE` command. @param cutBytes how many bytes were cut from an oversized frame */
  send(type: number, reader: Reader, token: ReplyToken | undefined, cutBytes: number): void {
    const client = this.#client
    const { host, settings } = client.parts.broker
    let transaction: Transaction | undefined
    incoming.payloadBytes = reader.end - reader.at + cutBytes
    const producer = this.#readProducer(reader)
    incoming.destinations = destinationsOf(producer, reader)
    incoming.producer = producer.key
    try {
      transaction = this.#transactions.get(readTransactionId(reader))
      if (cutBytes > 0)
        throw new Refusal(
          'invalid',
          `a message has ${incoming.payloadBytes} bytes, but maxMessageSize is ${settings.maxMessageSize}`,
        )
      incoming.read(type, reader, host.clock)
      client.send(incoming, token ?? this.#windowAck(producer), transaction, token !== undefined)
    } catch (error) {
      if (!(error instanceof Refusal)) throw error
      if (transaction) transaction.failure ??= error
      client.refuse(token ?? this.#windowAck(producer), error)
    }
    incoming.message.setBody(NO_BYTES)
  }

  #windowAck(producer: Producer): ReplyToken | undefined {
    return producer.hasWindow
      ? new WindowAck(this.#replies, producer, MESSAGE_BYTES + incoming.payloadBytes)
      : undefined
  }

  /** Finds or creates a send's producer. After a failover, a client can repeat a closed producer's send. */
  #readProducer(reader: Reader): Producer {
    reader.skip(5)
    reader.require(PRODUCER_ID.type)
    const { at } = reader
    reader.skipString()
    const value = reader.long()
    return (
      this.#all.get(reader.long(), value) ??
      this.#create(PRODUCER_ID.read(reader.set(reader.buffer, at, reader.end)), false)
    )
  }

  #create(id: Producer['id'], hasWindow: boolean): Producer {
    const key = this.#hasFailover
      ? this.#client.producerOf(`${id.connection}:${id.session}:${id.value}`)
      : undefined
    return { id, hasWindow, key, destinations: [], encoded: '' }
  }
}

function destinationsOf(producer: Producer, reader: Reader): readonly Destination[] {
  const { at, buffer, end } = reader
  skipDestination(reader)
  const bytes = reader.at - at
  if (bytes === producer.encoded.length && equalsAscii(buffer, at, producer.encoded))
    return producer.destinations
  const destinations = readDestinations(reader.set(buffer, at, end))
  if (bytes <= CACHED_NAME_BYTES_MAX) {
    producer.destinations = destinations
    producer.encoded = buffer.toString('latin1', at, reader.at)
  }
  return destinations
}
