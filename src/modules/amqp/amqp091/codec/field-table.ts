// The field types are RabbitMQ's, which differ from those of the specification.
//
//     table   size:long  (name:shortstr value)*
//     array   size:long  value*
//     value   type:octet  content
import { isList, NO_FIELDS, type Table, Timestamp, type Value } from '../../model/types/table.ts'
import { undecodable, type WireReader } from './wire-reader.ts'
import type { WireWriter } from './wire-writer.ts'

/** The deepest allowed nesting of tables and arrays. */
export const DEPTH_MAX = 64

/** A field value that is already encoded, including its type octet. */
export class EncodedValue {
  readonly bytes: Buffer

  constructor(bytes: Buffer) {
    this.bytes = bytes
  }
}

/** Table fields to set. An undefined value removes the field. */
export type TableChanges = Readonly<Record<string, Value | Buffer | EncodedValue | undefined>>

const codeOf = (type: string): number => type.charCodeAt(0)

const [ARRAY, TABLE, TEXT, BYTES] = [codeOf('A'), codeOf('F'), codeOf('S'), codeOf('x')]

type FixedType = readonly [bytes: number, read: (source: Buffer, at: number) => Value]

const FIXED_TYPES = new Map(
  Object.entries<FixedType>({
    t: [1, (source, at) => source[at] !== 0],
    b: [1, (source, at) => source.readInt8(at)],
    B: [1, (source, at) => source.readUInt8(at)],
    s: [2, (source, at) => source.readInt16BE(at)],
    u: [2, (source, at) => source.readUInt16BE(at)],
    I: [4, (source, at) => source.readInt32BE(at)],
    i: [4, (source, at) => source.readUInt32BE(at)],
    l: [8, integerAt],
    L: [8, integerAt],
    f: [4, (source, at) => source.readFloatBE(at)],
    d: [8, (source, at) => source.readDoubleBE(at)],
    D: [5, (source, at) => source.readUInt32BE(at + 1) / 10 ** source.readUInt8(at)],
    T: [8, (source, at) => new Timestamp(Number(source.readBigUInt64BE(at)))],
    V: [0, () => null],
  }).map(([type, fixed]) => [codeOf(type), fixed]),
)

export function readTable(reader: WireReader, depth = 1): Table {
  const end = enterNested(reader, depth)
  const table = readFields(reader, depth)
  reader.end = end
  return table
}

/** Reads a table without a size, up to the end of the reader. */
export function readFields(reader: WireReader, depth = 1): Table {
  const fields: [string, Value][] = []
  while (reader.at < reader.end) fields.push([reader.shortstr(), readValue(reader, depth)])
  return fields.length === 0 ? NO_FIELDS : Object.fromEntries(fields)
}

export function readValue(reader: WireReader, depth = 1): Value {
  const type = reader.octet()
  if (type === TEXT || type === BYTES) return reader.longstr().toString()
  if (type === TABLE) return readTable(reader, depth + 1)
  if (type !== ARRAY) {
    const [bytes, read] = fixedType(type)
    return read(reader.buffer, reader.skip(bytes))
  }
  const end = enterNested(reader, depth + 1)
  const values: Value[] = []
  while (reader.at < reader.end) values.push(readValue(reader, depth + 1))
  reader.end = end
  return values
}

/** Validates a value as `readValue` does, and skips it without allocating. */
export function skipValue(reader: WireReader, depth = 1): void {
  const type = reader.octet()
  if (type === TEXT || type === BYTES) reader.skip(reader.long())
  else if (type === TABLE || type === ARRAY) {
    const end = enterNested(reader, depth + 1)
    while (reader.at < reader.end) {
      if (type === TABLE) reader.skip(reader.octet())
      skipValue(reader, depth + 1)
    }
    reader.end = end
  } else reader.skip(fixedType(type)[0])
}

/** Writes a table. @param base an encoded table whose unchanged fields are copied with their types */
export function writeTable(writer: WireWriter, changes: TableChanges, base?: WireReader): void {
  writer.sized(() => {
    if (base) copyUnchanged(writer, changes, base)
    for (const [name, value] of Object.entries(changes))
      if (value !== undefined) writeValue(writer.shortstr(name), value)
  })
}

function copyUnchanged(writer: WireWriter, changes: TableChanges, base: WireReader): void {
  const end = base.enterNested()
  for (let { at } = base; at < base.end; at = base.at) {
    const name = base.shortstr()
    skipValue(base)
    if (!Object.hasOwn(changes, name)) writer.raw(base.buffer, at, base.at)
  }
  base.end = end
}

/** Writes a field value. Integers get 64 bits, because Java programs cast RabbitMQ's counters to `Long`. */
function writeValue(writer: WireWriter, value: Value | Buffer | EncodedValue): void {
  if (typeof value === 'string') writer.octet(TEXT).longstr(value)
  else if (value instanceof Uint8Array) writer.octet(BYTES).longstr(value)
  else if (typeof value === 'boolean') writer.octet(codeOf('t')).octet(Number(value))
  else if (typeof value === 'number' && Number.isSafeInteger(value)) writer.octet(codeOf('l')).longlong(value)
  else if (typeof value === 'number') writer.octet(codeOf('d')).double(value)
  else if (value === null) writer.octet(codeOf('V'))
  else if (value instanceof Timestamp) writer.octet(codeOf('T')).longlong(value.seconds)
  else if (value instanceof EncodedValue) writer.raw(value.bytes)
  else if (isList(value))
    writer.octet(ARRAY).sized(() => {
      for (const each of value) writeValue(writer, each)
    })
  else writeTable(writer.octet(TABLE), value)
}

function enterNested(reader: WireReader, depth: number): number {
  if (depth > DEPTH_MAX) throw undecodable(`tables and arrays are nested more than ${DEPTH_MAX} deep`)
  return reader.enterNested()
}

function fixedType(type: number): FixedType {
  const fixed = FIXED_TYPES.get(type)
  if (!fixed) throw undecodable(`unknown field type ${type}`)
  return fixed
}

function integerAt(source: Buffer, at: number): number | string {
  const value = source.readBigInt64BE(at)
  return Number.isSafeInteger(Number(value)) ? Number(value) : String(value)
}
