// Converts field tables to and from Java types. Unsigned integers are widened; timestamps become milliseconds.
import { JavaNumber, type JmsMap, type JmsValue } from '../../model/jms-message/jms-value.ts'
import { EncodedValue, readValue } from './field-table.ts'
import type { WireReader } from './wire-reader.ts'
import { WireWriter } from './wire-writer.ts'

const JAVA_TYPE_BY_CODE: Readonly<Record<string, JavaNumber['type']>> = {
  b: 'byte',
  B: 'short',
  s: 'short',
  u: 'int',
  I: 'int',
  f: 'float',
}

/** Decodes a table with Java types. It checks no depth, so `skipValue` must have accepted the table. */
export function readTypedTable(reader: WireReader): Map<string, JmsValue> {
  const [end, table] = [reader.enterNested(), new Map<string, JmsValue>()]
  while (reader.at < reader.end) table.set(reader.shortstr(), readTyped(reader))
  reader.end = end
  return table
}

export function readTyped(reader: WireReader): JmsValue {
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
  const [size, value] = [JAVA_TYPE_BY_CODE[type], Number(readValue(reader))]
  return size ? new JavaNumber(size, value) : value
}

function readList(reader: WireReader): JmsValue[] {
  const end = reader.enterNested()
  const items: JmsValue[] = []
  while (reader.at < reader.end) items.push(readTyped(reader))
  reader.end = end
  return items
}

export function encodedFields(table: JmsMap): Record<string, EncodedValue> {
  return Object.fromEntries(
    Array.from(table, ([name, value]) => [name, new EncodedValue(write(new WireWriter(), value).bytes)]),
  )
}

function write(writer: WireWriter, value: JmsValue): WireWriter {
  if (value === null) return writeTypeCode(writer, 'V')
  if (typeof value === 'string') return writeTypeCode(writer, 'S').longstr(value)
  if (typeof value === 'boolean') return writeTypeCode(writer, 't').octet(Number(value))
  if (typeof value === 'number') return writeTypeCode(writer, 'd').double(value)
  if (typeof value === 'bigint')
    return writeTypeCode(writer, 'l')
      .long(Number(BigInt.asIntN(32, value >> 32n)))
      .long(Number(BigInt.asIntN(32, value)))
  if (value instanceof JavaNumber) return writeSized(writer, value)
  if (Buffer.isBuffer(value)) return writeTypeCode(writer, 'x').longstr(value)
  return writeTypeCode(writer, 'length' in value ? 'A' : 'F').sized(() => {
    for (const [key, each] of value.entries())
      write(typeof key === 'string' ? writer.shortstr(key) : writer, each)
  })
}

function writeSized(writer: WireWriter, { type, value }: JavaNumber): WireWriter {
  if (type === 'byte') return writeTypeCode(writer, 'b').octet(value)
  if (type === 'short') return writeTypeCode(writer, 's').short(value)
  if (type === 'int') return writeTypeCode(writer, 'I').long(value)
  return type === 'float'
    ? writeTypeCode(writer, 'f').float(value)
    : write(writer, String.fromCharCode(value))
}

function writeTypeCode(writer: WireWriter, type: string): WireWriter {
  return writer.octet(type.charCodeAt(0))
}
