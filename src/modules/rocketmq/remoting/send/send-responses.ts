import type { Broker } from '../../../../broker/broker.ts'
import type { AppendOutcome, AppendWaiter } from '../../../../broker/send/message-sender.ts'
import { int32At } from '../../../../protocol/bytes/big-endian.ts'
import { ByteView, copyBytes } from '../../../../protocol/bytes/byte-view.ts'
import { ResponseCode } from '../../../../protocol/frame/response-code.ts'
import type { RemotingConnection } from '../../../../remoting/remoting-connection.ts'
import { responseCodeOf } from '../../../../remoting/response-code-of.ts'
import { ascii, type ByteConstant, needsNoJsonEscape, putBytes, putHex64 } from '../reply/ascii.ts'
import { type FixedFields, fieldName, fixedFields, ReplyHeader } from '../reply/reply-header.ts'

/** Maximum size of a response to a send: field names, numbers, region and two ids. */
const RESPONSE_BYTES_MAX = 512

/** Maximum length of a unique key in a response, because the append token has six bits for it. */
const UNIQUE_KEY_BYTES_MAX = 63

/** Returns a send's response code, for a message that is stored or whose flush or replication timed out. */
export function sendCodeOf(outcome: AppendOutcome): number {
  return outcome === 'stored' ? ResponseCode.SUCCESS : responseCodeOf(outcome)
}

/** Writes the parts that all of a broker's send responses have in common. */
export class SendResponseWriter {
  readonly header = new ReplyHeader()
  readonly broker: Broker
  /** Host and port of the store in hex, which are the first half of each message id. */
  readonly #hostHex: string
  readonly #host: ByteConstant
  readonly #fixed: FixedFields
  readonly #keySource = new ByteView()

  constructor(broker: Broker) {
    this.broker = broker
    this.#hostHex = broker.sender.storeHost.toString('hex').toUpperCase()
    this.#host = ascii(this.#hostHex)
    const { traceOn, regionId } = broker.settings
    this.#fixed = fixedFields({ TRACE_ON: String(traceOn), MSG_REGION: regionId })
  }

  /** Returns the offsetMsgId of the message at this offset of the log. */
  messageId(physicalOffset: number): string {
    return this.#hostHex + physicalOffset.toString(16).toUpperCase().padStart(16, '0')
  }

  /**
   * Begins a response with its code and queue. The caller must add the transaction id, and then the
   * message ids.
   * @param idBytes maximum size of the ids
   */
  begin(
    connection: RemotingConnection,
    response: { readonly outcome: AppendOutcome; readonly opaque: number; readonly queueId: number },
    idBytes: number,
  ): void {
    const { output, serializeType } = connection
    const code = sendCodeOf(response.outcome)
    output.reserve(RESPONSE_BYTES_MAX + idBytes)
    this.header.begin(output.buffer, output.at, { code, opaque: response.opaque, serializeType })
    this.header.number(QUEUE_ID, response.queueId)
  }

  /** Adds the unique key as transaction id. Omits it if JSON would have to escape it. */
  transactionId(source: Buffer, at: number, end: number): void {
    this.#putKey(TRANSACTION_ID, source, at, end)
  }

  /** Adds the unique key of an inner batch. Returns false if it is omitted. */
  batchUniqueId(key: Buffer): boolean {
    return this.#putKey(BATCH_UNIQUE_ID, key, 0, key.length)
  }

  #putKey(name: typeof TRANSACTION_ID, source: Buffer, at: number, end: number): boolean {
    const { header } = this
    if (!needsNoJsonEscape(this.#keySource.of(source), at, end)) return false
    header.beginField(name)
    header.at = copyBytes(header.target, header.at, this.#keySource, at, end)
    header.endField()
    return true
  }

  beginMessageIds(): void {
    this.header.beginField(MESSAGE_ID)
  }

  /** Writes a `messageId` into the response. */
  putMessageId(physicalOffset: number): void {
    const { header } = this
    const idAt = putBytes(header.target.view, header.at, this.#host)
    header.at = putHex64(header.target.view, idAt, physicalOffset)
  }

  /** Ends the message ids and the response. */
  end(connection: RemotingConnection, queueOffset: number): void {
    const { header } = this
    header.endField()
    header.fixed(this.#fixed)
    header.number(QUEUE_OFFSET, queueOffset)
    header.end(0)
    connection.output.at = header.at
    connection.markDirty()
  }
}

/**
 * Sends the responses of one connection when its messages are stored. One object serves all
 * messages, which are identified by their tokens. The token packs the data for the response into
 * one number:
 *
 *     opaque: 32 bits | unique key, bytes from the end of the record: 15 bits | its length: 6 bits
 */
export class SendResponses implements AppendWaiter {
  readonly #connection: RemotingConnection
  readonly #writer: SendResponseWriter

  constructor(connection: RemotingConnection, writer: SendResponseWriter) {
    this.#connection = connection
    this.#writer = writer
  }

  /** @param keyBytes length of the unique key; 0 omits it from the response */
  static token(opaque: number, keyFromEnd: number, keyBytes: number): number {
    const place = keyBytes > UNIQUE_KEY_BYTES_MAX ? 0 : keyFromEnd + keyBytes * 0x8000
    return (opaque >>> 0) + place * 4_294_967_296
  }

  appended(
    outcome: AppendOutcome,
    token: number,
    queueId: number,
    queueOffset: number,
    physicalOffset: number,
  ): void {
    const connection = this.#connection
    connection.onWaitEnd()
    if (connection.isClosed) return
    const place = Math.floor(token / 4_294_967_296)
    const opaque = (token - place * 4_294_967_296) | 0
    if (outcome === 'notWritable') {
      refuseSend(connection, opaque, this.#writer)
      return
    }
    const writer = this.#writer
    writer.begin(connection, { outcome, opaque, queueId }, 0)
    this.#putTransactionId(physicalOffset, place)
    writer.beginMessageIds()
    writer.putMessageId(physicalOffset)
    writer.end(connection, queueOffset)
  }

  /** Adds the unique key of the message, read from its record in memory. */
  #putTransactionId(physicalOffset: number, place: number): void {
    const keyBytes = place >>> 15
    const chunk = keyBytes > 0 ? this.#writer.broker.sender.findInMemory(physicalOffset) : undefined
    if (!chunk) return
    const { buffer } = chunk
    const recordAt = physicalOffset - chunk.base
    const keyAt = recordAt + int32At(buffer, recordAt) - (place & 0x7fff)
    this.#writer.transactionId(buffer, keyAt, keyAt + keyBytes)
  }
}

/** Responds that the store cannot accept messages. */
export function refuseSend(connection: RemotingConnection, opaque: number, writer: SendResponseWriter): void {
  const remark = `the message is not stored: ${writer.broker.refusal ?? 'the log cannot be written'}`
  connection.respond(opaque, {
    code: ResponseCode.SERVICE_NOT_AVAILABLE,
    remark,
    extFields: sendErrorFields(writer.broker),
  })
}

/** Returns the fields that all send responses have, including error responses. */
export function sendErrorFields({ settings }: Broker): Readonly<Record<string, string>> {
  return { MSG_REGION: settings.regionId, TRACE_ON: String(settings.traceOn) }
}

const QUEUE_ID = fieldName('queueId')
const BATCH_UNIQUE_ID = fieldName('batchUniqId')
const TRANSACTION_ID = fieldName('transactionId')
const MESSAGE_ID = fieldName('msgId')
const QUEUE_OFFSET = fieldName('queueOffset')
