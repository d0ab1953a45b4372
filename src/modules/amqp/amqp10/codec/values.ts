// Converts AMQP 1.0 values to and from JMS values. Unsigned integers are widened, and descriptors are dropped.
import { JavaNumber, type JmsMap, type JmsValue } from '../../model/jms-message/jms-value.ts'
import { type Reader, undecodable } from './reader.ts'
import { narrow, T } from './type-codes.ts'
import type { Writer } from './writer.ts'

const DEPTH_MAX = 32

/** Validates and skips a value, so that `readValue` cannot throw later. @returns the number of values in it */
export function checkValue(reader: Reader, code = reader.plainCode(), depth = 0): number {
  if (code < T.list8) {
    reader.skipContent(code)
    return 1
  }
  const items = itemsOf(reader, code, depth)
  const shared = code >= T.array8 ? items.plainCode() : undefined
  let count = 1
  for (let left = items.count; left > 0; left--) {
    if (shared === undefined && !items.hasMore) throw undecodable('a value has fewer items than its count')
    count += checkValue(items, shared, depth + 1)
  }
  if (items.hasMore) throw undecodable('a value has more items than its count')
  return count
}

/** Decodes a value. Binaries share the reader's buffer. */
export function readValue(reader: Reader, code = reader.plainCode(), depth = 0): JmsValue {
  if (code < T.list8) return readScalar(reader, code)
  const items = itemsOf(reader, code, depth)
  if (narrow(code) === T.map8) return readEntries(items, depth)
  const shared = code >= T.array8 ? items.plainCode() : undefined
  const values = Array.from({ length: items.count }, () => readValue(items, shared, depth + 1))
  if (items.hasMore) throw undecodable('a value has more items than its count')
  return values
}

export function readEntries(items: Reader, depth = 0): JmsMap {
  const entries = new Map<string, JmsValue>()
  while (items.hasMore) {
    const key = readValue(items, undefined, depth + 1)
    entries.set(String(key instanceof JavaNumber ? key.value : key), readValue(items, undefined, depth + 1))
  }
  return entries
}

/** Reads a field with one symbol or several. */
export function readSymbols(reader: Reader): string[] {
  const value = readValue(reader)
  return (Array.isArray(value) ? value : [value]).filter((each) => typeof each === 'string')
}

export function writeValue(writer: Writer, value: JmsValue): Writer {
  if (value === null) return writer.null()
  if (typeof value === 'string') return writer.text(value)
  if (typeof value === 'boolean') return writer.flag(value)
  if (typeof value === 'bigint') return writer.int64(T.long, value)
  if (typeof value === 'number') {
    const at = writer.writeTypeCode(T.double, 8)
    writer.buffer.writeDoubleBE(value, at)
    return writer
  }
  if (value instanceof JavaNumber) return writeSized(writer, value)
  if (Buffer.isBuffer(value)) return writer.binary(value)
  if ('size' in value) return writeEntries(writer.map(), value).end()
  writer.list()
  for (const item of value) writeValue(writer, item)
  return writer.end()
}

export function writeEntries(writer: Writer, entries: JmsMap): Writer {
  for (const [key, value] of entries) writeValue(writer.text(key), value)
  return writer
}

function writeSized(writer: Writer, { type, value }: JavaNumber): Writer {
  if (type === 'byte') return writer.int8(T.byte, value)
  if (type === 'short') return writer.int16(T.short, value)
  if (type !== 'float') return writer.int32(T[type], value)
  const at = writer.writeTypeCode(T.float, 4)
  writer.buffer.writeFloatBE(value, at)
  return writer
}

function itemsOf(reader: Reader, code: number, depth: number): Reader {
  if (depth >= DEPTH_MAX) throw undecodable(`values are nested more than ${DEPTH_MAX} deep`)
  const items = reader.contentOf(code)
  if (narrow(code) === T.map8 && items.count % 2 === 1) throw undecodable('a key has no value')
  return items
}

function readScalar(reader: Reader, code: number): JmsValue {
  const { buffer } = reader
  switch (narrow(code)) {
    case T.string8:
    case T.symbol8:
      return buffer.toString('utf8', reader.skipContent(code), reader.at)
    case T.null:
      return null
    case T.true:
    case T.false:
      return code === T.true
    case T.boolean:
      return buffer[reader.skipContent(code)] !== 0
    case T.list0:
      return []
    case T.byte:
      return new JavaNumber('byte', reader.integerOf(code))
    case T.ubyte:
    case T.short:
      return new JavaNumber('short', reader.integerOf(code))
    case T.ushort:
    case T.smallInt:
    case T.int:
      return new JavaNumber('int', reader.integerOf(code))
    case T.uint0:
    case T.smallUint:
    case T.uint:
    case T.ulong0:
    case T.smallUlong:
    case T.smallLong:
      return BigInt(reader.integerOf(code))
    case T.long:
    case T.ulong:
    case T.timestamp:
      return buffer.readBigInt64BE(reader.skipContent(code))
    case T.float:
      return new JavaNumber('float', buffer.readFloatBE(reader.skipContent(code)))
    case T.double:
      return buffer.readDoubleBE(reader.skipContent(code))
    case T.char:
      return characterOf(buffer.readUInt32BE(reader.skipContent(code)))
    case T.uuid:
      return buffer
        .toString('hex', reader.skipContent(code), reader.at)
        .replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
    default:
      return buffer.subarray(reader.skipContent(code), reader.at)
  }
}

/** Converts a code point to a Java `char`, or to a string if it needs more than 16 bits. */
function characterOf(point: number): JmsValue {
  return point <= 0xffff
    ? new JavaNumber('char', point)
    : String.fromCodePoint(point <= 0x10_ffff ? point : 0xfffd)
}
