import avro from 'avsc'
import type { AvroNames } from './avro-names.ts'
import type { DecodeBudget, DecodedValue } from './body-schemas.ts'
import { chargeBudget, decodeError } from './budget.ts'
import { decimalText, doubleValue, floatValue, hexText, instantText, utf8Text } from './readable-values.ts'

const { types } = avro

const VARINT_BYTES_MAX = 10
const FRACTION_DIGITS_BY_UNIT: Readonly<Record<string, number>> = { millis: 3, micros: 6, nanos: 9 }
const DAY_SECONDS = 86_400n

/** An Avro long type with all 64 bits. The default type of avsc refuses values above 53 bits. */
const LONG = types.LongType.__with({
  fromBuffer: (bytes: Buffer) => bytes.readBigInt64LE(),
  toBuffer: () => Buffer.alloc(8),
  fromJSON: BigInt,
  toJSON: String,
  isValid: (value: unknown) => typeof value === 'bigint',
  compare: (one: bigint, other: bigint) => Math.sign(Number(one - other)),
})

/** An avsc type that records a schema's logical type (such as `decimal`), which avsc would otherwise drop. */
export class LogicalTypeInfo extends types.LogicalType {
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
 * Decodes an Avro body using avsc's types, because avsc's generated readers do not limit counts or depth. Layout: Avro
 * specification 1.12, "Binary Encoding".
 */
export class AvroReader {
  readonly #bytes: Buffer
  readonly #budget: DecodeBudget
  readonly #names: AvroNames
  #position = 0

  constructor(bytes: Buffer, allowance: DecodeBudget, names: AvroNames) {
    this.#names = names
    this.#bytes = bytes
    this.#budget = allowance
  }

  /** Decodes the whole body. @throws MqError also if bytes are left over */
  whole(type: avro.Type): DecodedValue {
    const value = this.#readValue(type, 0)
    const rest = this.#bytes.length - this.#position
    if (rest > 0) throw decodeError(`${rest} of its bytes follow the last field`)
    return value
  }

  #readValue(type: avro.Type, depth: number): DecodedValue {
    chargeBudget(this.#budget, 0, depth)
    const inner = (each: avro.Type): DecodedValue => this.#readValue(each, depth + 1)
    if (type instanceof LogicalTypeInfo) return this.#readLogicalValue(type)
    if (type instanceof types.RecordType)
      return Object.fromEntries(type.fields.map((field) => [this.#real(field.name), inner(field.type)]))
    if (type instanceof types.ArrayType) return this.#readBlocks(() => inner(type.itemsType))
    if (type instanceof types.MapType)
      return Object.fromEntries(
        this.#readBlocks(() => [utf8Text(this.#readSizedBytes(type)), inner(type.valuesType as avro.Type)]),
      )
    if (type instanceof types.EnumType) return this.#real(this.#readChoice(type.symbols, 'an enum'))
    if (!(type instanceof types.WrappedUnionType)) return this.#readPrimitive(type)
    const branch = this.#readChoice(type.types, 'a union')
    const isOptional = type.types.length <= 2 && type.types.some(({ typeName }) => typeName === 'null')
    const value = this.#readValue(branch, depth)
    // Wrap a union value in its branch name where the value alone may be ambiguous.
    return isOptional || value === null ? value : { [this.#real(branch.branchName ?? '')]: value }
  }

  #readPrimitive(type: avro.Type): DecodedValue {
    switch (type.typeName) {
      case 'null':
        return null
      case 'boolean':
        return this.#readChoice([false, true], 'a boolean', this.#readBytes(1).readUInt8())
      case 'int':
        return this.#readInt()
      case 'long':
        return String(this.#long())
      case 'float':
        return floatValue(this.#readBytes(4).readFloatLE())
      case 'double':
        return doubleValue(this.#readBytes(8).readDoubleLE())
      case 'string':
        return utf8Text(this.#readSizedBytes(type))
      default:
        return this.#chargeTextToBudget(hexText(this.#readSizedBytes(type)))
    }
  }

  /** Reads a value of an Avro logical type. An invalid value is shown as its underlying type. */
  #readLogicalValue({ meaning, scale, underlyingType }: LogicalTypeInfo): DecodedValue {
    const { typeName } = underlyingType
    if (typeName === 'int' || typeName === 'long') {
      const count = typeName === 'int' ? this.#readInt() : this.#long()
      const text = timeText(meaning, BigInt(count))
      return text === undefined && typeof count === 'number'
        ? count
        : this.#chargeTextToBudget(text ?? String(count))
    }
    const bytes = this.#readSizedBytes(underlyingType)
    if (meaning === 'duration' && bytes.length === 12)
      return { months: bytes.readUInt32LE(), days: bytes.readUInt32LE(4), ms: bytes.readUInt32LE(8) }
    if (meaning === 'uuid' && bytes.length === 16)
      return bytes.toString('hex').replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
    return this.#chargeTextToBudget((meaning === 'decimal' && decimalText(bytes, scale)) || hexText(bytes))
  }

  #readBlocks<Item>(read: () => Item): Item[] {
    const items: Item[] = []
    for (let count = Number(this.#long()); count !== 0; count = Number(this.#long())) {
      // In Avro, a negative item count is followed by the block's size in bytes, which is skipped.
      if (count < 0) this.#long()
      for (let left = Math.abs(count); left > 0; left--) items.push(read())
    }
    return items
  }

  #readChoice<Item>(items: readonly Item[], what: string, index = this.#readInt()): Item {
    const item = items[index]
    if (item === undefined) throw decodeError(`${what} has no value number ${index}`)
    return item
  }

  #real(name: string): string {
    return this.#chargeTextToBudget(this.#names.originalName(name))
  }

  #chargeTextToBudget(text: string): string {
    chargeBudget(this.#budget, text.length)
    return text
  }

  #readSizedBytes(type: avro.Type): Buffer {
    const bytes = this.#readBytes(type instanceof types.FixedType ? type.size : Number(this.#long()))
    chargeBudget(this.#budget, bytes.length)
    return bytes
  }

  #readInt(): number {
    const value = this.#long()
    if (BigInt.asIntN(32, value) !== value) throw decodeError('an int has more than 32 bits')
    return Number(value)
  }

  #long(): bigint {
    const { value, offset } = LONG.decode(
      this.#bytes.subarray(this.#position, this.#position + VARINT_BYTES_MAX),
    )
    this.#readBytes(offset)
    return value
  }

  #readBytes(count: number): Buffer {
    if (count < 0 || this.#position + count > this.#bytes.length)
      throw decodeError(`the value at byte ${this.#position} is incomplete`)
    this.#position += count
    return this.#bytes.subarray(this.#position - count, this.#position)
  }
}

function timeText(meaning: string, count: bigint): string | undefined {
  if (meaning === 'date') return instantText(count * DAY_SECONDS, 0)?.slice(0, 'yyyy-mm-dd'.length)
  const [, kind, unit = ''] = /^(time|timestamp|local-timestamp)-(millis|micros|nanos)$/.exec(meaning) ?? []
  const digits = FRACTION_DIGITS_BY_UNIT[unit]
  const text = digits === undefined ? undefined : instantText(count, digits)
  if (kind === 'time') return /^1970-01-01T(.*)Z$/.exec(text ?? '')?.[1]
  return kind === 'timestamp' ? text : text?.slice(0, -1)
}
