// Each Kafka message is described once for all its versions, as a table of fields:
//
//     struct({ groupId: string, instanceId: since(3, nullable(string)), members: array(struct({ ... })) })
//
// The table gives the reader, the writer and the TypeScript type.
import { MqError } from '../../../../base/errors.ts'
import type { WireReader } from './wire-reader.ts'
import type { WireWriter } from './wire-writer.ts'

/** A value to write. Fields that are omitted get their default. */
export type Draft<Value> = Value extends Buffer | string | number | boolean | null
  ? Value
  : Value extends readonly (infer Item)[]
    ? readonly Draft<Item>[]
    : { readonly [Name in keyof Value]?: Draft<Value[Name]> | undefined }

/** The schema type of a field: how to read and write it, and its default. */
export interface Type<Value> {
  /** The default: used in protocol versions that lack the field, and when a value to write omits it. */
  readonly fallback: Value
  /** @throws MqError badBody */
  read(reader: WireReader, version: number): Value
  /** @param value a `Draft` of the value */
  write(writer: WireWriter, value: unknown, version: number): void
}

/** The TypeScript type of a schema. */
export type ValueOf<Of> = Of extends Type<infer Value> ? Value : never

/** A schema type that has a nullable variant on the wire. */
export interface MayBeNull<Value> extends Type<Value> {
  readonly orNull: Type<Value | null>
}

const NO_BYTES = Buffer.alloc(0)

function primitive<Value>(
  fallback: Value,
  read: (reader: WireReader, version: number) => Value,
  write: (writer: WireWriter, value: Value, version: number) => void,
): Type<Value> {
  return { fallback, read, write: write as Type<Value>['write'] }
}

function notNull<Value>(fallback: Value, orNull: Type<Value | null>): MayBeNull<Value> {
  const read = (reader: WireReader, version: number): Value => {
    const value = orNull.read(reader, version)
    if (value === null) throw new MqError('badBody', 'a field is null that must have a value')
    return value
  }
  return { fallback, read, write: orNull.write, orNull }
}

export const bool: Type<boolean> = primitive<boolean>(
  false,
  (reader) => reader.int8() !== 0,
  (writer, value) => writer.int8(value ? 1 : 0),
)

export const int8: Type<number> = primitive(
  0,
  (reader) => reader.int8(),
  (writer, value) => writer.int8(value),
)

export const int16: Type<number> = primitive(
  0,
  (reader) => reader.int16(),
  (writer, value) => writer.int16(value),
)

export const int32: Type<number> = primitive(
  0,
  (reader) => reader.int32(),
  (writer, value) => writer.int32(value),
)

/** The schema type of a 64-bit integer, as a number. Values beyond 53 bits are rounded. */
export const int64: Type<number> = primitive(
  0,
  (reader) => reader.int64(),
  (writer, value) => writer.int64(value),
)

/** An int64 that round-trips exactly. Only values beyond 53 bits are read as a `bigint`. */
export const exactInt64: Type<number | bigint> = primitive<number | bigint>(
  0,
  (reader) => {
    const value = reader.int64()
    return Number.isSafeInteger(value) ? value : reader.buffer.readBigInt64BE(reader.at - 8)
  },
  (writer, value) => {
    if (typeof value === 'number') writer.int64(value)
    else for (const half of [value >> 32n, value]) writer.int32(Number(BigInt.asIntN(32, half)))
  },
)

export const float64: Type<number> = primitive(
  0,
  (reader) => reader.buffer.readDoubleBE(reader.skip(8)),
  (writer, value) => {
    const encoded = Buffer.allocUnsafe(8)
    encoded.writeDoubleBE(value)
    writer.raw(encoded)
  },
)

export const uuid: Type<Buffer> = primitive<Buffer>(
  Buffer.alloc(16),
  (reader) => Buffer.from(reader.buffer.subarray(reader.skip(16), reader.at)),
  (writer, value) => writer.raw(value),
)

export const string: MayBeNull<string> = notNull(
  '',
  primitive<string | null>(
    null,
    (reader) => reader.string(),
    (writer, value) => writer.string(value),
  ),
)

/** Record batches. They are read as a view, which is valid only until the handler returns. */
export const records: Type<Buffer | null> = primitive<Buffer | null>(
  NO_BYTES,
  (reader) => reader.bytes(),
  (writer, value) => writer.bytes(value),
)

/** A field of bytes. Reading returns a copy, which the caller may keep. */
export const bytes: MayBeNull<Buffer> = notNull<Buffer>(NO_BYTES, {
  fallback: null,
  read: (reader) => reader.copiedBytes(),
  write: records.write,
})

/** Makes a type nullable, with null as its default. */
export function nullable<Value>(type: MayBeNull<Value>): Type<Value | null> {
  return type.orNull
}

/** A structure that may be null. */
export function optional<Value>(type: Type<Value>): Type<Value | null> {
  return primitive<Value | null>(
    null,
    (reader, version) => (reader.int8() < 0 ? null : type.read(reader, version)),
    (writer, value, version) => {
      writer.int8(value === null ? -1 : 1)
      if (value !== null) type.write(writer, value, version)
    },
  )
}

export function array<Item>(item: Type<Item>): MayBeNull<readonly Item[]> {
  const read = (reader: WireReader, version: number): Item[] | null => {
    const count = reader.count()
    if (count < 0) return null
    const items: Item[] = []
    while (items.length < count) items.push(item.read(reader, version))
    return items
  }
  const write = (writer: WireWriter, items: readonly Item[] | null, version: number): void => {
    writer.length(items === null ? -1 : items.length)
    if (items !== null) for (const each of items) item.write(writer, each, version)
  }
  return notNull<readonly Item[]>([], primitive<readonly Item[] | null>(null, read, write))
}

/** Defines the schema of a structure. The fields must be listed in wire order. */
export function struct<Fields extends Record<string, Type<unknown>>>(
  fields: Fields,
): Type<{ readonly [Name in keyof Fields]: ValueOf<Fields[Name]> }> {
  type Value = { readonly [Name in keyof Fields]: ValueOf<Fields[Name]> }
  const list = Object.entries(fields).map(([name, type]) => ({
    name,
    type: name === 'errorMessage' ? errorText(type) : type,
  }))
  const fallback = Object.fromEntries(list.map(({ name, type }) => [name, type.fallback]))
  const read = (reader: WireReader, version: number): Value => {
    const value: Record<string, unknown> = {}
    for (const { name, type } of list) value[name] = type.read(reader, version)
    reader.skipTags()
    return value as Value
  }
  const hasError = 'errorCode' in fields
  const write = (writer: WireWriter, draft: Value, version: number): void => {
    if (hasError) writer.errorCode ||= (draft.errorCode as number | undefined) ?? 0
    for (const { name, type } of list) {
      const value = draft[name]
      type.write(writer, value === undefined ? type.fallback : value, version)
    }
    writer.emptyTags()
  }
  return primitive(fallback as Value, read, write)
}

/** Wraps an `errorMessage` field, so that texts are omitted once a response exceeds its limit for error texts. */
function errorText(type: Type<unknown>): Type<unknown> {
  return primitive(type.fallback, type.read, (writer, value, version) =>
    type.write(
      writer,
      typeof value === 'string' && !writer.admitsErrorText(value) ? type.fallback : value,
      version,
    ),
  )
}

/** Overrides a schema type's default, which is otherwise zero, empty or null. */
export function withDefault<Value>(type: Type<Value>, fallback: Value): Type<Value> {
  return { fallback, read: type.read, write: type.write }
}

/** A field that exists only in the versions from `first` to `last`, inclusive. */
export function between<Value>(first: number, last: number, type: Type<Value>): Type<Value> {
  const { fallback } = type
  return {
    fallback,
    read: (reader, version) => (version >= first && version <= last ? type.read(reader, version) : fallback),
    write: (writer, value, version) => {
      if (version >= first && version <= last) type.write(writer, value, version)
    },
  }
}

export function since<Value>(first: number, type: Type<Value>): Type<Value> {
  return between(first, Number.POSITIVE_INFINITY, type)
}

/** A field that exists only up to version `last`, inclusive. */
export function until<Value>(last: number, type: Type<Value>): Type<Value> {
  return between(0, last, type)
}
