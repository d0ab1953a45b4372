import type { QueueMessage } from '../../../../broker/queues/model/queue-message.ts'
import type { MessageContent } from '../../../../broker/send/record-sender.ts'
import { RecordWalk } from '../../../../protocol/batch/record-walk.ts'
import { StoredForm } from '../../../../protocol/batch/stored-form.ts'
import { putVarint } from '../../../../protocol/bytes/varint.ts'
import type { RecordHeaders } from '../../../amqp/model/formats/record-headers.ts'
import { ORIGIN_HEADER, originOf, ROUTED_EVERYWHERE, ROUTED_MARK } from './message-origin.ts'

const VARINT_BYTES_MAX = 5

type Field = string | Buffer

const walk = new RecordWalk()

/** It has large buffers, so it is created when it is first needed. */
let form: StoredForm | undefined

/** Returns the body and the properties of the record for a message. They are valid until the next call. */
export function contentOf(message: QueueMessage, shown: RecordHeaders): MessageContent {
  const { mark = ROUTED_EVERYWHERE, systemProperties = '' } = shown
  const needsOrigin = shown.needsOrigin || mark !== ROUTED_EVERYWHERE
  const fields: Field[] = needsOrigin ? [ORIGIN_HEADER, originOf(message, shown.hasAllKeys)] : []
  for (const [name, value] of shown.headers) fields.push(name, value)
  form ??= new StoredForm()
  form.set(withoutValue(shown.key, fields))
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

/** A record with an empty value, so that the body needs no copy. */
function withoutValue(key: string | undefined, fields: readonly Field[]): RecordWalk {
  // `StoredForm` expects room for the lengths of the key and of the list of headers
  let bytes = 2 * VARINT_BYTES_MAX + Buffer.byteLength(key ?? '')
  for (const field of fields) bytes += VARINT_BYTES_MAX + Buffer.byteLength(field)
  const buffer = Buffer.allocUnsafe(bytes)
  walk.buffer = buffer
  walk.bytes = buffer.length
  walk.keyBytes = key === undefined ? -1 : buffer.write(key)
  walk.valueBytes = 0
  walk.headerCount = fields.length / 2
  walk.headersAt = Math.max(walk.keyBytes, 0)
  walk.end = walk.headersAt
  for (const field of fields) {
    const to = putVarint(buffer, walk.end, Buffer.byteLength(field))
    walk.end = to + (typeof field === 'string' ? buffer.write(field, to) : field.copy(buffer, to))
  }
  return walk
}
