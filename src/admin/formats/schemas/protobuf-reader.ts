// Decodes a body with the types and the Reader of protobufjs. Its own decoders are not used, because they are code
// generated from the schema text. Layout: protobuf.dev, "Encoding".
import protobuf from 'protobufjs'
import type { DecodeBudget, DecodedValue } from './body-schemas.ts'
import { chargeBudget, decodeError } from './budget.ts'
import { decimalText, doubleValue, floatValue, hexText, instantText, utf8Text } from './readable-values.ts'

const Wire = { VARINT: 0, SIZED: 2, GROUP: 3 } as const

/** Scanning this many bytes uses as much of the decode budget as one character of the result. */
const BYTES_PER_COST = 16

type Read = (reader: protobuf.Reader) => DecodedValue

/** The wire type of each scalar that can be packed, and how it is read. */
const PACKABLE_SCALARS = new Map<string, readonly [number, Read]>([
  ['int32', [0, (reader) => reader.int32()]],
  ['uint32', [0, (reader) => reader.uint32()]],
  ['sint32', [0, (reader) => reader.sint32()]],
  ['int64', [0, (reader) => String(reader.int64())]],
  ['uint64', [0, (reader) => String(reader.uint64())]],
  ['sint64', [0, (reader) => String(reader.sint64())]],
  ['bool', [0, (reader) => reader.bool()]],
  ['fixed64', [1, (reader) => String(reader.fixed64())]],
  ['sfixed64', [1, (reader) => String(reader.sfixed64())]],
  ['double', [1, (reader) => doubleValue(reader.double())]],
  ['fixed32', [5, (reader) => reader.fixed32()]],
  ['sfixed32', [5, (reader) => reader.sfixed32()]],
  ['float', [5, (reader) => floatValue(reader.float())]],
])

/** Zero bytes, which decode to the default value of any numeric type. */
const ZEROS = Buffer.alloc(8)
const EMPTY_BYTES = Buffer.alloc(0)

/** One occurrence of a field, without its tag and length. */
interface WireField {
  readonly id: number
  readonly wire: number
  readonly bytes: Buffer
}

type FieldType = Pick<protobuf.Field, 'type' | 'resolvedType'>

/**
 * Decodes a message. Fields that are unknown or have the wrong wire type are named by their number: `#7`.
 * @throws Error
 */
export function readMessage(
  type: protobuf.Type,
  bytes: Buffer,
  allowance: DecodeBudget,
  depth: number,
): DecodedValue {
  const known = new Map<protobuf.Field, WireField[]>()
  const unknown: Record<string, DecodedValue[]> = {}
  const chosen = new Map<protobuf.OneOf | null, protobuf.Field>()
  for (const part of splitWireFields(bytes, allowance, depth)) {
    const field = type.fieldsById[part.id]
    if (!field || !matchesWireType(field, part)) {
      const values = unknown[`#${part.id}`] ?? []
      unknown[`#${part.id}`] = values
      values.push(readValue(typeOfUnknownField(part), part.bytes, allowance, depth))
      continue
    }
    // In a oneof, the last field read replaces the others.
    const rival = chosen.get(field.partOf) ?? field
    if (rival !== field) known.delete(rival)
    if (field.partOf) chosen.set(field.partOf, field)
    const parts = known.get(field) ?? []
    known.set(field, parts)
    parts.push(part)
  }
  const entries = type.fieldsArray.flatMap((field) => {
    chargeBudget(allowance, field.name.length)
    const parts = known.get(field) ?? []
    if (parts.length === 0 && !showsDefaultIfAbsent(field)) return []
    return [[field.name, readField(field, parts, allowance, depth + 1)] as const]
  })
  const fields = { ...Object.fromEntries(entries), ...unknown }
  return (Object.keys(unknown).length === 0 ? wellKnownValue(type.fullName, fields) : undefined) ?? fields
}

function typeOfUnknownField({ wire }: WireField): FieldType {
  return { type: wire === Wire.VARINT ? 'uint64' : 'bytes', resolvedType: null }
}

function showsDefaultIfAbsent(field: protobuf.Field): boolean {
  return field.repeated || field.map || !(field.hasPresence || isMessage(field))
}

function splitWireFields(bytes: Buffer, allowance: DecodeBudget, depth: number): WireField[] {
  chargeBudget(allowance, bytes.length / BYTES_PER_COST, depth)
  const reader = protobuf.Reader.create(bytes)
  const parts: WireField[] = []
  while (reader.pos < reader.len) {
    chargeBudget(allowance, 0)
    const tagAt = reader.pos
    const tag = reader.uint32()
    const [id, wire, start] = [tag >>> 3, tag & 7, reader.pos]
    if (id === 0) throw decodeError('a field has the number 0')
    if (wire === Wire.SIZED) parts.push({ id, wire, bytes: reader.bytes() as Buffer })
    else {
      reader.skipType(wire)
      // Leave out the end tag of a Protobuf group, which is as long as its start tag.
      const end = wire === Wire.GROUP ? reader.pos - (start - tagAt) : reader.pos
      parts.push({ id, wire, bytes: bytes.subarray(start, end) })
    }
  }
  return parts
}

function matchesWireType(field: protobuf.Field, { wire }: WireField): boolean {
  if (field.map) return wire === Wire.SIZED
  if (isMessage(field)) return wire === Wire.SIZED || wire === Wire.GROUP
  return wire === wireTypeOf(field) || (field.repeated && wire === Wire.SIZED)
}

function readField(
  field: protobuf.Field,
  parts: readonly WireField[],
  allowance: DecodeBudget,
  depth: number,
): DecodedValue {
  if (field instanceof protobuf.MapField) {
    const key = { type: field.keyType, resolvedType: null }
    const entries = parts.map(({ bytes }) => {
      const entry = splitWireFields(bytes, allowance, depth)
      const read = (kind: FieldType, id: number): DecodedValue =>
        readSingle(
          kind,
          entry.filter((part) => part.id === id && part.wire === wireTypeOf(kind)),
          allowance,
          depth,
        )
      return [String(read(key, 1)), read(field, 2)]
    })
    return Object.fromEntries(entries)
  }
  if (!field.repeated) return readSingle(field, parts, allowance, depth)
  return parts.flatMap(({ bytes }) => {
    const number = packableScalarOf(field)
    if (!number) return [readValue(field, bytes, allowance, depth)]
    const reader = protobuf.Reader.create(bytes)
    const values: DecodedValue[] = []
    while (reader.pos < reader.len) values.push(chargeValue(number[1](reader), allowance))
    return values
  })
}

/** Decodes a non-repeated field. If it occurs several times, the last scalar wins and messages are merged. */
function readSingle(
  kind: FieldType,
  parts: readonly WireField[],
  allowance: DecodeBudget,
  depth: number,
): DecodedValue {
  const all = parts.map(({ bytes }) => bytes)
  const bytes = isMessage(kind) && all.length > 1 ? Buffer.concat(all) : all.at(-1)
  return readValue(kind, bytes ?? (packableScalarOf(kind) ? ZEROS : EMPTY_BYTES), allowance, depth)
}

function readValue(kind: FieldType, bytes: Buffer, allowance: DecodeBudget, depth: number): DecodedValue {
  if (kind.resolvedType instanceof protobuf.Type)
    return readMessage(kind.resolvedType, bytes, allowance, depth)
  const number = packableScalarOf(kind)
  if (number) return chargeValue(number[1](protobuf.Reader.create(bytes)), allowance)
  return chargeValue(kind.type === 'string' ? utf8Text(bytes) : hexText(bytes), allowance)
}

function chargeValue(value: DecodedValue, allowance: DecodeBudget): DecodedValue {
  chargeBudget(allowance, typeof value === 'string' ? value.length : 0)
  return value
}

function isMessage({ resolvedType }: FieldType): boolean {
  return resolvedType instanceof protobuf.Type
}

function wireTypeOf(kind: FieldType): number {
  return packableScalarOf(kind)?.[0] ?? Wire.SIZED
}

function packableScalarOf({ resolvedType, type }: FieldType): readonly [number, Read] | undefined {
  if (!(resolvedType instanceof protobuf.Enum)) return PACKABLE_SCALARS.get(type)
  const read: Read = (reader) => {
    const number = reader.int32()
    return resolvedType.valuesById[number] ?? number
  }
  return [Wire.VARINT, read]
}

/** Converts a well-known type (timestamp, wrapper or decimal) to a single value. */
function wellKnownValue(
  name: string,
  fields: Readonly<Record<string, DecodedValue>>,
): DecodedValue | undefined {
  const { seconds = '0', nanos = 0, value, scale = 0 } = fields
  if (name === '.google.protobuf.Timestamp')
    return instantText(BigInt(String(seconds)) * 1_000_000_000n + BigInt(Number(nanos)), 9)?.replace(
      /(\.\d{3}(?:\d{3})??)(?:000)+Z$/,
      '$1Z',
    )
  if (name === '.confluent.type.Decimal')
    return decimalText(Buffer.from(String(value).slice('0x'.length), 'hex'), Number(scale))
  return /^\.google\.protobuf\.(Double|Float|U?Int(32|64)|Bool|String|Bytes)Value$/.test(name)
    ? value
    : undefined
}
