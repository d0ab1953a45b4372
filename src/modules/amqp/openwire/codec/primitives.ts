// OpenWire's encoding of properties and of map and stream items: a type byte, then the value.
import { equalsAscii } from '../../../../protocol/bytes/repeated-text.ts'
import { JavaNumber, type JmsMap, type JmsValue } from '../../model/jms-message/jms-value.ts'
import { toModified } from './modified-utf8.ts'
import { malformed, type Reader } from './reader.ts'
import { Writer } from './writer.ts'

const TYPES = {
  ...{ null: 0, boolean: 1, byte: 2, char: 3, short: 4, int: 5, long: 6, double: 7, float: 8 },
  ...{ string: 9, bytes: 10, map: 11, list: 12, bigString: 13 },
}
/** The size of each fixed-size value, indexed by type code. */
const FIXED_BYTES = [0, 1, 1, 2, 2, 4, 8, 8, 4]
const DEPTH_MAX = 32
/** Limits the items in a map or stream, because a one-byte item takes far more memory when decoded. */
const ITEMS_MAX = 250_000

/** Decodes one map or stream. */
export class PrimitiveDecoder {
  readonly #reader: Reader
  #count = 0

  constructor(reader: Reader) {
    this.#reader = reader
  }

  map(depth = 0): Map<string, JmsValue> {
    const reader = this.#reader
    const map = new Map<string, JmsValue>()
    for (let left = reader.int(); left > 0; left--) map.set(reader.text(reader.uint16()), this.value(depth))
    return map
  }

  stream(): JmsValue[] {
    const items: JmsValue[] = []
    while (this.#reader.at < this.#reader.end) items.push(this.value(0))
    return items
  }

  value(depth: number): JmsValue {
    const reader = this.#reader
    if (depth > DEPTH_MAX || ++this.#count > ITEMS_MAX)
      throw malformed('values are too many or too deeply nested')
    const type = reader.byte()
    switch (type) {
      case TYPES.null:
        return null
      case TYPES.boolean:
        return reader.flag()
      case TYPES.byte:
        return new JavaNumber('byte', reader.byte())
      case TYPES.char:
        return new JavaNumber('char', reader.uint16())
      case TYPES.short:
        return new JavaNumber('short', (reader.uint16() << 16) >> 16)
      case TYPES.int:
        return new JavaNumber('int', reader.int())
      case TYPES.long:
        return reader.bigint()
      case TYPES.double:
        return reader.buffer.readDoubleBE(reader.skip(8))
      case TYPES.float:
        return new JavaNumber('float', reader.buffer.readFloatBE(reader.skip(4)))
      case TYPES.string:
        return reader.text(reader.uint16())
      case TYPES.bigString:
        return reader.text(reader.int())
      case TYPES.bytes:
        return reader.slice(reader.int())
      case TYPES.map:
        return this.map(depth + 1)
      case TYPES.list:
        return this.#list(depth + 1)
      default:
        throw malformed(`a value has the type ${type}`)
    }
  }

  #list(depth: number): JmsValue[] {
    const items: JmsValue[] = []
    for (let left = this.#reader.int(); left > 0; left--) items.push(this.value(depth))
    return items
  }
}

/** Whether any name in an encoded map has this ASCII prefix. Validates the values before that name. */
export function hasNameWithPrefix(reader: Reader, prefix: string): boolean {
  for (let left = reader.int(); left > 0; left--) {
    const bytes = reader.uint16()
    const at = reader.skip(bytes)
    if (bytes >= prefix.length && equalsAscii(reader.buffer, at, prefix)) return true
    skipValue(reader)
  }
  return false
}

/** Validates and skips a value. The types that JMS properties can have are not decoded. */
function skipValue(reader: Reader): void {
  const type = reader.byte()
  const bytes = type === TYPES.string ? reader.uint16() : FIXED_BYTES[type]
  if (bytes !== undefined) reader.skip(bytes)
  else {
    reader.at--
    new PrimitiveDecoder(reader).value(0)
  }
}

export function encodeMap(map: JmsMap): Buffer {
  return writeMap(new Writer(), map).written
}

export function encodeStream(items: readonly JmsValue[]): Buffer {
  return items.reduce(writeValue, new Writer()).written
}

function writeMap(writer: Writer, map: JmsMap): Writer {
  writer.int(map.size)
  for (const [name, value] of map) writeValue(writer.shortText(name), value)
  return writer
}

function writeValue(writer: Writer, value: JmsValue): Writer {
  if (value === null) return writer.byte(TYPES.null)
  if (typeof value === 'boolean') return writer.byte(TYPES.boolean).flag(value)
  if (typeof value === 'bigint') return writer.byte(TYPES.long).bigint(value)
  if (typeof value === 'number') return writeNumber(writer, 'double', value)
  if (typeof value === 'string') return writeText(writer, toModified(value))
  if (value instanceof JavaNumber) return writeNumber(writer, value.type, value.value)
  if (Buffer.isBuffer(value)) return writer.byte(TYPES.bytes).int(value.length).raw(value)
  if ('size' in value) return writeMap(writer.byte(TYPES.map), value)
  return value.reduce(writeValue, writer.byte(TYPES.list).int(value.length))
}

function writeText(writer: Writer, text: Buffer): Writer {
  return (
    text.length > 0x7fff
      ? writer.byte(TYPES.bigString).int(text.length)
      : writer.byte(TYPES.string).uint16(text.length)
  ).raw(text)
}

function writeNumber(writer: Writer, type: JavaNumber['type'] | 'double', value: number): Writer {
  writer.byte(TYPES[type])
  if (type === 'byte' || type === 'int') return writer[type](value)
  if (type === 'char' || type === 'short') return writer.uint16(value)
  const at = writer.reserve(type === 'float' ? 4 : 8)
  writer.buffer[type === 'float' ? 'writeFloatBE' : 'writeDoubleBE'](value, at)
  return writer
}
