// The payload of a method frame. Consecutive bits share an octet, from its lowest bit on.
//
//     classId:short  methodId:short  field*

import { int32At } from '../../../../protocol/bytes/big-endian.ts'
import { NO_FIELDS, type Table } from '../../model/types/table.ts'
import { AmqpError } from './amqp-error.ts'
import { readTable, writeTable } from './field-table.ts'
import { FRAME_END, METHOD_FRAME } from './frames.ts'
import { METHOD_SCHEMAS } from './method-schemas.ts'
import type { WireReader } from './wire-reader.ts'
import { WireWriter } from './wire-writer.ts'

interface FieldTypes extends Record<'octet' | 'short' | 'long' | 'longlong', number> {
  bit: boolean
  shortstr: string
  longstr: Buffer
  table: Table
}

type FieldType = keyof FieldTypes

type ValuesOf<Schema> = { readonly [Field in keyof Schema]: FieldTypes[Schema[Field] & FieldType] }

export type MethodName = keyof typeof METHOD_SCHEMAS

export type Fields<Name extends MethodName> = ValuesOf<(typeof METHOD_SCHEMAS)[Name][2]>

export type Method<Name extends MethodName = MethodName> = {
  [Each in Name]: { readonly name: Each } & Fields<Each>
}[Name]

const LAYOUTS = new Map(
  (Object.keys(METHOD_SCHEMAS) as MethodName[]).map((name) => [
    idOf(name),
    { name, fields: Object.entries<FieldType>(METHOD_SCHEMAS[name][2]) },
  ]),
)

/** Packs the class id and method id into one number, as in the first four bytes of a method frame's payload. */
export function idOf(name: MethodName): number {
  const [classId, methodId] = METHOD_SCHEMAS[name]
  return (classId << 16) | methodId
}

/** Peeks at the class and method id of a payload. Returns 0 if the payload is too short. */
export function methodIdOf({ at, buffer, end }: WireReader): number {
  return end - at < 4 ? 0 : int32At(buffer, at)
}

export function nameOf(id: number): MethodName {
  return layoutOf(id).name
}

/** Decodes a method. Its long strings share the frame's memory. @throws AmqpError */
export function readMethod(payload: WireReader): Method {
  const { name, fields } = layoutOf(payload.long())
  const method: Record<string, unknown> = { name }
  let bits = -1
  for (const [field, type] of fields) {
    if (type === 'bit') {
      bits = bits < 0 ? payload.octet() : bits >> 1
      method[field] = (bits & 1) === 1
    } else {
      bits = -1
      method[field] = type === 'table' ? readTable(payload) : payload[type]()
    }
  }
  payload.expectEnd()
  return method as Method
}

/** Encodes a complete method frame. Omitted fields are 0, false or empty. */
export function methodFrame<Name extends MethodName>(
  channel: number,
  name: Name,
  values: Partial<Fields<Name>> = {},
): Buffer {
  const writer = new WireWriter().octet(METHOD_FRAME).short(channel)
  return writer.sized(() => writeMethod(writer, idOf(name), values)).octet(FRAME_END).bytes
}

function writeMethod(writer: WireWriter, id: number, values: Readonly<Record<string, unknown>>): void {
  const { fields } = layoutOf(id)
  let [bits, bitCount] = [0, 0]
  writer.long(id)
  for (const [index, [field, type]] of fields.entries()) {
    if (type === 'bit') {
      // The accumulator `bits` is never reset, because no AMQP method has two groups of bit fields.
      bits |= Number(values[field] === true) << bitCount++
      if (fields[index + 1]?.[1] !== 'bit') writer.octet(bits)
    } else writeField(writer, type, values[field])
  }
}

/** Writes a method field. The casts are safe: callers pass a value of this type, or undefined. */
function writeField(writer: WireWriter, type: Exclude<FieldType, 'bit'>, value: unknown): void {
  if (type === 'table') writeTable(writer, (value ?? NO_FIELDS) as Table)
  else if (type === 'shortstr') writer.shortstr(String(value ?? ''))
  else if (type === 'longstr') writer.longstr(Buffer.isBuffer(value) ? value : '')
  else writer[type](Number(value ?? 0))
}

function layoutOf(id: number): { name: MethodName; fields: [string, FieldType][] } {
  const layout = LAYOUTS.get(id)
  if (!layout) throw new AmqpError('FRAME_ERROR', `unknown method ${id & 0xffff} of class ${id >>> 16}`)
  return layout
}
