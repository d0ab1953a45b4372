// The batches that `ternmq import --take` posts. `head` is the encoded properties as RabbitMQ sent them.
//
//     ( exchange:shortstr  key:shortstr  head:longstr  body:longstr )*
import { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { WireReader } from '../codec/wire-reader.ts'
import { WireWriter } from '../codec/wire-writer.ts'

export const BATCH_BYTES_MAX: number = 64 * 1024 * 1024
export const BATCH_COUNT_MAX = 1000

/** The response to a batch. */
export interface StoredBatch {
  /** The number of messages, from the start of the batch, that are durably stored. */
  count: number
  /** Why the next message cannot be stored. If undefined, the rest can be sent again. */
  refusal?: string
}

/** Encodes a batch entry up to, but not including, the body bytes. */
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
