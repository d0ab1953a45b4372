import avro from 'avsc'
import type { AvroNames } from './avro-names.ts'
import type { Allowance, Field } from './body-schemas.ts'
import { spend, undecodable } from './budget.ts'
import { decimalText, doubleValue, floatValue, hexText, instantText, utf8Text } from './readable-values.ts'

const { types } = avro

const VARINT_BYTES_MAX = 10
const DIGITS: Readonly<Record<string, number>> = { millis: 3, micros: 6, nanos: 9 }
const DAY_SECONDS = 86_400n

/** The default type of avsc refuses values above 53 bits. */
const LONG = types.LongType.__with({
  fromBuffer: (bytes: Buffer) => bytes.readBigInt64LE(),
  toBuffer: () => Buffer.alloc(8),
  fromJSON: BigInt,
  toJSON: String,
  isValid: (value: unknown) => typeof value === 'bigint',
  compare: (one: bigint, other: bigint) => Math.sign(Number(one - other)),
})

/** Keeps the logical type of a schema, which avsc would drop. */
export class Logical extends types.LogicalType {
  readonly meaning: string
  readonly scale: number

  constructor(schema: avro.Schema, options?: unknown) {
    super(schema, options)
    const { meaning, scale } = schema as { meaning?: string; scale?: number }
    this.meaning = meaning ?? ''
    this.scale = scale ?? 0
  }
}

/**
 * Reads a body along the types of avsc. The readers that avsc generates have no limit for counts or depth.
 * Layout: Avro specification 1.12, "Binary Encoding".
 */
export class AvroReader {
  readonly #bytes: Buffer
  readonly #allowance: Allowance
  readonly #names: AvroNames
  #at = 0

  constructor(bytes: Buffer, allowance: Allowance, names: AvroNames) {
    this.#names = names
    this.#bytes = bytes
    this.#allowance = allowance
  }

  /** @throws MqError */
  whole(type: avro.Type): Field {
    const value = this.#value(type, 0)
    const rest = this.#bytes.length - this.#at
    if (rest > 0) throw undecodable(`${rest} of its bytes follow the last field`)
    return value
  }

  #value(type: avro.Type, depth: number): Field {
    spend(this.#allowance, 0, depth)
    const inner = (each: avro.Type): Field => this.#value(each, depth + 1)
    if (type instanceof Logical) return this.#logical(type)
    if (type instanceof types.RecordType)
      return Object.fromEntries(type.fields.map((field) => [this.#real(field.name), inner(field.type)]))
    if (type instanceof types.ArrayType) return this.#blocks(() => inner(type.itemsType))
    if (type instanceof types.MapType)
      return Object.fromEntries(
        this.#blocks(() => [utf8Text(this.#sized(type)), inner(type.valuesType as avro.Type)]),
      )
    if (type instanceof types.EnumType) return this.#real(this.#chosen(type.symbols, 'an enum'))
    if (!(type instanceof types.WrappedUnionType)) return this.#primitive(type)
    const branch = this.#chosen(type.types, 'a union')
    const isOptional = type.types.length <= 2 && type.types.some(({ typeName }) => typeName === 'null')
    const value = this.#value(branch, depth)
    // the name of the branch is shown where the value alone may be ambiguous
    return isOptional || value === null ? value : { [this.#real(branch.branchName ?? '')]: value }
  }

  #primitive(type: avro.Type): Field {
    switch (type.typeName) {
      case 'null':
        return null
      case 'boolean':
        return this.#chosen([false, true], 'a boolean', this.#take(1).readUInt8())
      case 'int':
        return this.#int()
      case 'long':
        return String(this.#long())
      case 'float':
        return floatValue(this.#take(4).readFloatLE())
      case 'double':
        return doubleValue(this.#take(8).readDoubleLE())
      case 'string':
        return utf8Text(this.#sized(type))
      default:
        return this.#named(hexText(this.#sized(type)))
    }
  }

  /** A value that does not fit its logical type is shown as its underlying type. */
  #logical({ meaning, scale, underlyingType }: Logical): Field {
    const { typeName } = underlyingType
    if (typeName === 'int' || typeName === 'long') {
      const count = typeName === 'int' ? this.#int() : this.#long()
      const text = timeText(meaning, BigInt(count))
      return text === undefined && typeof count === 'number' ? count : this.#named(text ?? String(count))
    }
    const bytes = this.#sized(underlyingType)
    if (meaning === 'duration' && bytes.length === 12)
      return { months: bytes.readUInt32LE(), days: bytes.readUInt32LE(4), ms: bytes.readUInt32LE(8) }
    if (meaning === 'uuid' && bytes.length === 16)
      return bytes.toString('hex').replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
    return this.#named((meaning === 'decimal' && decimalText(bytes, scale)) || hexText(bytes))
  }

  #blocks<Item>(read: () => Item): Item[] {
    const items: Item[] = []
    for (let count = Number(this.#long()); count !== 0; count = Number(this.#long())) {
      // a negative count is followed by the size of the block
      if (count < 0) this.#long()
      for (let left = Math.abs(count); left > 0; left--) items.push(read())
    }
    return items
  }

  #chosen<Item>(items: readonly Item[], what: string, index = this.#int()): Item {
    const item = items[index]
    if (item === undefined) throw undecodable(`${what} has no value number ${index}`)
    return item
  }

  #real(name: string): string {
    return this.#named(this.#names.real(name))
  }

  #named(text: string): string {
    spend(this.#allowance, text.length)
    return text
  }

  #sized(type: avro.Type): Buffer {
    const bytes = this.#take(type instanceof types.FixedType ? type.size : Number(this.#long()))
    spend(this.#allowance, bytes.length)
    return bytes
  }

  #int(): number {
    const value = this.#long()
    if (BigInt.asIntN(32, value) !== value) throw undecodable('an int has more than 32 bits')
    return Number(value)
  }

  #long(): bigint {
    const { value, offset } = LONG.decode(this.#bytes.subarray(this.#at, this.#at + VARINT_BYTES_MAX))
    this.#take(offset)
    return value
  }

  #take(count: number): Buffer {
    if (count < 0 || this.#at + count > this.#bytes.length)
      throw undecodable(`the value at byte ${this.#at} is incomplete`)
    this.#at += count
    return this.#bytes.subarray(this.#at - count, this.#at)
  }
}

function timeText(meaning: string, count: bigint): string | undefined {
  if (meaning === 'date') return instantText(count * DAY_SECONDS, 0)?.slice(0, 'yyyy-mm-dd'.length)
  const [, kind, unit = ''] = /^(time|timestamp|local-timestamp)-(millis|micros|nanos)$/.exec(meaning) ?? []
  const digits = DIGITS[unit]
  const text = digits === undefined ? undefined : instantText(count, digits)
  if (kind === 'time') return /^1970-01-01T(.*)Z$/.exec(text ?? '')?.[1]
  return kind === 'timestamp' ? text : text?.slice(0, -1)
}
