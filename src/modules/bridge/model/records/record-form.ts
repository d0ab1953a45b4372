import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { MessageContent } from '../../../../broker/send/record-sender.ts'
import { KafkaRecordCursor } from '../../../../protocol/batch/kafka-record-cursor.ts'
import { StoredForm } from '../../../../protocol/batch/stored-form.ts'
import { putVarint } from '../../../../protocol/bytes/varint.ts'
import type { RecordHeaders } from '../../../amqp/model/formats/record-headers.ts'
import { ORIGIN_HEADER, originHeaderOf, ROUTED_EVERYWHERE, ROUTED_MARK } from './message-origin.ts'

const VARINT_BYTES_MAX = 5

type Field = string | Buffer

const recordCursor = new KafkaRecordCursor()

/** The shared record encoder. It has large buffers, so it is created on first use. */
let form: StoredForm | undefined

/** Returns the body and properties of a message's topic record. They are valid until the next call. */
export function recordContentOf(message: QueueMessage, shown: RecordHeaders): MessageContent {
  const { mark = ROUTED_EVERYWHERE, systemProperties = '' } = shown
  const needsOrigin = shown.needsOrigin || mark !== ROUTED_EVERYWHERE
  const fields: Field[] = needsOrigin ? [ORIGIN_HEADER, originHeaderOf(message, shown.hasAllKeys)] : []
  for (const [name, value] of shown.headers) fields.push(name, value)
  form ??= new StoredForm()
  form.set(recordWithoutValue(shown.key, fields))
  form.propertiesEnd += form.properties.write(
    `${ROUTED_MARK}\u0001${mark}\u0002${systemProperties}`,
    form.propertiesEnd,
  )
  const { body, bodyAt, bodyEnd } = message
  const hasExtrasInBody = form.bodyEnd > form.bodyAt
  form.body = hasExtrasInBody ? Buffer.concat([form.body, body.subarray(bodyAt, bodyEnd)]) : body
  form.bodyAt = hasExtrasInBody ? 0 : bodyAt
  form.bodyEnd = hasExtrasInBody ? form.body.length : bodyEnd
  return form
}

/** Builds a Kafka record with key and headers but an empty value, so that the body needs no copy. */
function recordWithoutValue(key: string | undefined, fields: readonly Field[]): KafkaRecordCursor {
  // `StoredForm` expects room for the key length and the header count.
  let bytes = 2 * VARINT_BYTES_MAX + Buffer.byteLength(key ?? '')
  for (const field of fields) bytes += VARINT_BYTES_MAX + Buffer.byteLength(field)
  const buffer = Buffer.allocUnsafe(bytes)
  recordCursor.buffer = buffer
  recordCursor.bytes = buffer.length
  recordCursor.keyBytes = key === undefined ? -1 : buffer.write(key)
  recordCursor.valueBytes = 0
  recordCursor.headerCount = fields.length / 2
  recordCursor.headersAt = Math.max(recordCursor.keyBytes, 0)
  recordCursor.end = recordCursor.headersAt
  for (const field of fields) {
    const to = putVarint(buffer, recordCursor.end, Buffer.byteLength(field))
    recordCursor.end = to + (typeof field === 'string' ? buffer.write(field, to) : field.copy(buffer, to))
  }
  return recordCursor
}
