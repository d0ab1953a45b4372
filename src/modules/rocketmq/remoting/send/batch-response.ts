import type { RemotingConnection } from '../../../../remoting/remoting-connection.ts'
import type { BatchResult, BatchWaiter } from '../../model/send/batch-waiters.ts'
import { refuseSend, type SendResponseWriter } from './send-responses.ts'

/** Maximum length of a message id, whose host may be IPv6, with the following comma. */
const MESSAGE_ID_BYTES_MAX = 57

/** Maximum length of a unique key in a response. */
const UNIQUE_KEY_BYTES_MAX = 255

/** Sends the response for one batch: the ids of all messages, and the queue offset of the first. */
export class BatchResponse implements BatchWaiter {
  readonly #connection: RemotingConnection
  readonly #writer: SendResponseWriter
  readonly #opaque: number

  constructor(connection: RemotingConnection, writer: SendResponseWriter, opaque: number) {
    this.#connection = connection
    this.#writer = writer
    this.#opaque = opaque
  }

  batchAppended({ isInner, outcome, physicalOffsets, queueId, queueOffset, uniqueKey }: BatchResult): void {
    const connection = this.#connection
    connection.onWaitEnd()
    if (connection.isClosed) return
    const writer = this.#writer
    if (outcome === 'notWritable') {
      refuseSend(connection, this.#opaque, writer)
      return
    }
    let count = physicalOffsets.length
    const idBytes = 2 * UNIQUE_KEY_BYTES_MAX + count * MESSAGE_ID_BYTES_MAX
    writer.begin(connection, { outcome, opaque: this.#opaque, queueId }, idBytes)
    const key = uniqueKey === undefined ? undefined : Buffer.from(uniqueKey)
    if (key && key.length <= UNIQUE_KEY_BYTES_MAX) {
      writer.transactionId(key, 0, key.length)
      // As in RocketMQ, an inner batch with a unique key reports only one message id.
      if (isInner && writer.batchUniqueId(key)) count = 1
    }
    writer.beginMessageIds()
    for (let i = 0; i < count; i++) {
      if (i > 0) writer.header.target.view.setUint8(writer.header.at++, COMMA)
      writer.putMessageId(physicalOffsets[i] as number)
    }
    writer.end(connection, queueOffset)
  }
}

const COMMA = 44
