// Field tables with the types of Java. An unsigned integer gets the next wider type, and a timestamp becomes milliseconds.
import { Sized, type Typed, type TypedMap } from '../../model/jms-message/typed.ts'
import { EncodedValue, readValue } from './field-table.ts'
import type { WireReader } from './wire-reader.ts'
import { WireWriter } from './wire-writer.ts'

const SIZES: Readonly<Record<string, Sized['type']>> = {
  b: 'byte',
  B: 'short',
  s: 'short',
  u: 'int',
  I: 'int',
  f: 'float',
}

/** Only for a table that `skipValue` has accepted, which limits its depth. */
export function readTypedTable(reader: WireReader): Map<string, Typed> {
  const [end, table] = [reader.enter(), new Map<string, Typed>()]
  while (reader.at < reader.end) table.set(reader.shortstr(), readTyped(reader))
  reader.end = end
  return table
}

export function readTyped(reader: WireReader): Typed {
  const type = String.fromCharCode(reader.octet())
  switch (type) {
    case 'S':
      return reader.longstr().toString()
    case 'x':
      return reader.longstr()
    case 't':
      return reader.octet() !== 0
    case 'V':
      return null
    case 'i':
      return BigInt(reader.long())
    case 'l':
    case 'L':
      return reader.buffer.readBigInt64BE(reader.skip(8))
    case 'T':
      return BigInt.asIntN(64, 1000n * reader.buffer.readBigInt64BE(reader.skip(8)))
    case 'F':
      return readTypedTable(reader)
    case 'A':
      return readList(reader)
  }
  reader.at--
  const [size, value] = [SIZES[type], Number(readValue(reader))]
  return size ? new Sized(size, value) : value
}

function readList(reader: WireReader): Typed[] {
  const end = reader.enter()
  const items: Typed[] = []
  while (reader.at < reader.end) items.push(readTyped(reader))
  reader.end = end
  return items
}

export function encodedFields(table: TypedMap): Record<string, EncodedValue> {
  return Object.fromEntries(
    Array.from(table, ([name, value]) => [name, new EncodedValue(write(new WireWriter(), value).bytes)]),
  )
}

function write(writer: WireWriter, value: Typed): WireWriter {
  if (value === null) return begin(writer, 'V')
  if (typeof value === 'string') return begin(writer, 'S').longstr(value)
  if (typeof value === 'boolean') return begin(writer, 't').octet(Number(value))
  if (typeof value === 'number') return begin(writer, 'd').double(value)
  if (typeof value === 'bigint')
    return begin(writer, 'l')
      .long(Number(BigInt.asIntN(32, value >> 32n)))
      .long(Number(BigInt.asIntN(32, value)))
  if (value instanceof Sized) return writeSized(writer, value)
  if (Buffer.isBuffer(value)) return begin(writer, 'x').longstr(value)
  return begin(writer, 'length' in value ? 'A' : 'F').sized(() => {
    for (const [key, each] of value.entries())
      write(typeof key === 'string' ? writer.shortstr(key) : writer, each)
  })
}

function writeSized(writer: WireWriter, { type, value }: Sized): WireWriter {
  if (type === 'byte') return begin(writer, 'b').octet(value)
  if (type === 'short') return begin(writer, 's').short(value)
  if (type === 'int') return begin(writer, 'I').long(value)
  return type === 'float' ? begin(writer, 'f').float(value) : write(writer, String.fromCharCode(value))
}

function begin(writer: WireWriter, type: string): WireWriter {
  return writer.octet(type.charCodeAt(0))
}
