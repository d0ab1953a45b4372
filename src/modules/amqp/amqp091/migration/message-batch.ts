// The messages that `ternmq import --take` sends to the management API. The head has the bytes that RabbitMQ sent.
//
//     ( exchange:shortstr  key:shortstr  head:longstr  body:longstr )*
import { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { WireReader } from '../codec/wire-reader.ts'
import { WireWriter } from '../codec/wire-writer.ts'

export const BATCH_BYTES_MAX: number = 64 * 1024 * 1024
export const BATCH_COUNT_MAX = 1000

/** The response to a batch. */
export interface StoredBatch {
  /** So many of the first messages are durable. */
  count: number
  /** Why the next one cannot be stored. Without it, the rest can be sent again. */
  refusal?: string
}

/** Returns all of a message that precedes the bytes of its body. */
export function entryStart(
  route: { readonly exchange: string; readonly routingKey: string },
  head: Buffer,
  bodyBytes: number,
): Buffer {
  return new WireWriter().shortstr(route.exchange).shortstr(route.routingKey).longstr(head).long(bodyBytes)
    .bytes
}

/** Yields up to `BATCH_COUNT_MAX` messages, in one reused object. @throws AmqpError */
export function* readBatch(batch: Buffer): Iterable<QueueMessage> {
  const [reader, message] = [new WireReader(batch), new QueueMessage()]
  for (let count = 0; reader.at < reader.end && count < BATCH_COUNT_MAX; count++) {
    message.exchange = reader.shortstr()
    message.key = reader.shortstr()
    message.setHead(reader.longstr())
    message.setBody(reader.longstr())
    yield message
  }
}
