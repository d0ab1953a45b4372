// Converts message and correlation ids to and from Qpid JMS's text form, which keeps their type across protocols.
import type { Reader } from '../codec/reader.ts'
import { T } from '../codec/type-codes.ts'
import { readValue } from '../codec/values.ts'
import type { Writer } from '../codec/writer.ts'

const TYPED_ID = /^ID:AMQP_(UUID|ULONG|BINARY|STRING|NO_PREFIX):(.*)$/s

export function readId(reader: Reader, field: 'message' | 'correlation'): string | undefined {
  const isUuid = reader.peek() === T.uuid
  const id = readValue(reader)
  if (typeof id === 'bigint') return `ID:AMQP_ULONG:${BigInt.asUintN(64, id)}`
  if (Buffer.isBuffer(id)) return `ID:AMQP_BINARY:${id.toString('hex').toUpperCase()}`
  if (typeof id !== 'string') return undefined
  if (isUuid) return `ID:AMQP_UUID:${id}`
  if (TYPED_ID.test(id)) return `ID:AMQP_STRING:${id}`
  return field === 'correlation' || id.startsWith('ID:') ? id : `ID:AMQP_NO_PREFIX:${id}`
}

/** Reads the `user-id` property. An empty value means no user. */
export function readUserId(reader: Reader): string | undefined {
  return String(readValue(reader) ?? '') || undefined
}

export function writeId(writer: Writer, id: string | undefined): Writer {
  const [, type, rest = ''] = TYPED_ID.exec(id ?? '') ?? []
  if (type === 'STRING' || type === 'NO_PREFIX') return writer.text(rest)
  if (type === 'ULONG' && /^\d{1,20}$/.test(rest) && BigInt(rest) < 2n ** 64n)
    return writer.int64(T.ulong, BigInt(rest))
  if (type === 'BINARY' && rest.length % 2 === 0 && /^[\da-f]*$/i.test(rest))
    return writer.binary(Buffer.from(rest, 'hex'))
  if (type !== 'UUID' || !/^[\da-f]{8}(-[\da-f]{4}){3}-[\da-f]{12}$/i.test(rest)) return writer.text(id)
  writer.writeTypeCode(T.uuid, 0)
  return writer.raw(Buffer.from(rest.replaceAll('-', ''), 'hex'))
}
