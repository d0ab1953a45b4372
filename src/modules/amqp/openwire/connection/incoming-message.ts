import type { Clock } from '../../../../base/host.ts'
import { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import { int64At } from '../../../../protocol/bytes/big-endian.ts'
import { DELAY_PROPERTY, delayOf, schedule } from '../../jms/model/delay.ts'
import { keepOriginal } from '../../jms/model/originals.ts'
import { Refusal } from '../../jms/model/refusal.ts'
import type { SendRequest } from '../../jms/model/requests.ts'
import type { Destination } from '../../model/jms-message/destination.ts'
import type { JmsValue } from '../../model/jms-message/jms-value.ts'
import { readDestinations, skipDestination } from '../codec/destinations.ts'
import { encodeMap, hasNameWithPrefix, PrimitiveDecoder } from '../codec/primitives.ts'
import { malformed, type Reader } from '../codec/reader.ts'
import { ID_TYPES, MESSAGE_TYPES, TEXT_VIEW_VERSION } from '../codec/type-codes.ts'
import { Writer } from '../codec/writer.ts'
import { INFLATED_BYTES_MAX, inflatesTooFar } from '../format/bodies.ts'
import {
  HAS_CONTENT_AT,
  IS_COMPRESSED_AT,
  jmsPriorityOf,
  OPENWIRE_FORMAT,
  skipHeaders,
  skipProducerId,
} from '../format/stored-head.ts'
import { checkHead } from './head-check.ts'
import { readTransactionId } from './transactions.ts'

const PROPERTIES_BYTES_MAX = 64 * 1024
const SCHEDULER_PREFIX = 'AMQ_SCHEDULED_'

/** Turns `MESSAGE` into a stored head and a body, without decoding it into objects. */
export class IncomingMessage implements SendRequest {
  readonly message: QueueMessage = new QueueMessage()
  destinations: readonly Destination[] = []
  isPersistent = false
  producer: string | undefined
  sequence = 0
  /** The size of the body and the properties, as the client sent them. */
  payloadBytes = 0
  readonly #head = new Writer()

  /** Parses a `MESSAGE` command. @param reader positioned at `originalDestinations` */
  read(type: number, reader: Reader, clock: Clock): void {
    const { message } = this
    const { buffer } = reader
    const head = this.#head.reset().byte(type).zeros(2)
    if (type === MESSAGE_TYPES.blob) throw new Refusal('unsupported', 'blob messages are not supported')
    const original = readOriginal(reader)
    this.#readId(reader)
    readTransactionId(reader)
    this.#readHeaders(reader, clock)
    const hasContent = reader.flag()
    message.setBody(buffer, reader.skip(hasContent ? reader.int() : 0), reader.at)
    this.#readProperties(reader, original)
    if (reader.flag()) throw new Refusal('unsupported', 'an advisory message cannot be sent')
    if (reader.has(ID_TYPES.consumer)) {
      reader.skipString()
      reader.skip(16)
    }
    head.buffer[HAS_CONTENT_AT] = Number(hasContent)
    const isCompressed = reader.flag()
    head.buffer[IS_COMPRESSED_AT] = Number(isCompressed)
    // Check now, because consumers of other protocols will need the body decompressed.
    if (isCompressed && inflatesTooFar(type, buffer.subarray(message.bodyAt, message.bodyEnd)))
      throw new Refusal('invalid', `without compression, a message has more than ${INFLATED_BYTES_MAX} bytes`)
    message.format = OPENWIRE_FORMAT
    message.setHead(head.buffer, 0, head.at)
    checkHead(message)
  }

  #readId(reader: Reader): void {
    reader.require(ID_TYPES.message)
    const { at } = reader
    if (reader.version >= TEXT_VIEW_VERSION) reader.skipString()
    else this.#head.flag(false)
    if (!skipProducerId(reader)) throw malformed('a message id has no producer')
    this.sequence = reader.long()
    this.#head.raw(reader.buffer, at, reader.skip(8))
  }

  #readHeaders(reader: Reader, clock: Clock): void {
    const { at, buffer } = reader
    const expirationAt = skipHeaders(reader)
    const expiresMs = int64At(buffer, expirationAt)
    this.#head.raw(buffer, at, reader.at)
    this.isPersistent = buffer[expirationAt - 1] !== 0
    this.message.priority = jmsPriorityOf(buffer.readInt8(expirationAt + 8))
    this.message.ttlMs = expiresMs > 0 && expiresMs < 2 ** 47 ? Math.max(expiresMs - clock.nowMs(), 0) : -1
  }

  #readProperties(reader: Reader, original: Destination | undefined): void {
    const { at: fieldAt, buffer, end } = reader
    const bytes = reader.flag() ? reader.int() : 0
    const at = reader.skip(bytes)
    this.payloadBytes = this.message.bodyBytes + bytes
    this.message.delayMs = 0
    if (bytes > PROPERTIES_BYTES_MAX)
      throw new Refusal(
        'invalid',
        `the properties of a message have ${bytes} bytes, but the limit is ${PROPERTIES_BYTES_MAX}`,
      )
    const isDelayed = bytes > 0 && hasNameWithPrefix(reader.set(buffer, at, at + bytes), SCHEDULER_PREFIX)
    if (isDelayed || original) {
      const properties =
        bytes > 0
          ? new PrimitiveDecoder(reader.set(buffer, at, at + bytes)).map()
          : new Map<string, JmsValue>()
      if (isDelayed) schedule(this.message, delayOf(properties))
      properties.delete(DELAY_PROPERTY)
      if (original) keepOriginal(properties, original)
      this.#head.bytes(encodeMap(properties))
    } else if (bytes === 0) this.#head.flag(false)
    else this.#head.raw(buffer, fieldAt, at + bytes)
    reader.set(buffer, at + bytes, end)
  }
}

/** Reads the original destination, which is set if a client resends a received message, usually a dead letter. */
function readOriginal(reader: Reader): Destination | undefined {
  const { at, buffer, end } = reader
  skipDestination(reader)
  return reader.at === at + 1 ? undefined : readDestinations(reader.set(buffer, at, end))[0]
}
