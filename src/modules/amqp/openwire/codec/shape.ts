// The field codecs from which `commands.ts` is built. No shape is recursive, so the nesting depth is bounded.
import { putInt32 } from '../../../../protocol/bytes/big-endian.ts'
import type { Destination } from '../../model/jms-message/destination.ts'
import { readDestinations, writeDestinations } from './destinations.ts'
import { malformed, type Reader } from './reader.ts'
import { Writer } from './writer.ts'

export interface Field<T> {
  read(reader: Reader): T
  /** Writes a field. An omitted value becomes null, false or 0. */
  write(writer: Writer, value?: T): void
}

export interface Shape<T> {
  readonly type: number
  read(reader: Reader): T
  write(writer: Writer, value?: Partial<T>): void
}

export type ValueOf<Of> = Of extends { read(reader: Reader): infer T } ? T : never

export const flag: Field<boolean> = {
  read: (from) => from.flag(),
  write: (to, value = false) => to.flag(value),
}
export const byte: Field<number> = { read: (from) => from.byte(), write: (to, value = 0) => to.byte(value) }
export const int: Field<number> = { read: (from) => from.int(), write: (to, value = 0) => to.int(value) }
export const long: Field<number> = { read: (from) => from.long(), write: (to, value = 0) => to.long(value) }
export const exactLong: Field<bigint> = {
  read: (from) => from.bigint(),
  write: (to, value = 0n) => to.bigint(value),
}
export const string: Field<string | undefined> = {
  read: (from) => from.string(),
  write: (to, value) => to.string(value),
}
export const bytes: Field<Buffer | undefined> = {
  read: (from) => (from.flag() ? from.slice(from.int()) : undefined),
  write: (to, value) => to.bytes(value),
}
export const destinations: Field<readonly Destination[]> = {
  read: readDestinations,
  write: (to, value = []) => writeDestinations(to, value),
}

/** A Java exception without a stack trace. */
export const throwable: Field<
  { readonly name: string | undefined; readonly text: string | undefined } | undefined
> = {
  read: (from) => (from.flag() ? { name: from.string(), text: from.string() } : undefined),
  write: (to, value) => (value ? to.flag(true).string(value.name).string(value.text) : to.flag(false)),
}

/** A broker path, which only networks of brokers use. A non-empty one is refused. */
export const path: Field<undefined> = {
  read(from) {
    if (from.flag() && from.uint16() > 0) throw malformed('networks of brokers are not supported')
    return undefined
  },
  write: (to) => to.flag(false),
}

export function since<T>(version: number, field: Field<T>): Field<T | undefined> {
  return {
    read: (from) => (from.version < version ? undefined : field.read(from)),
    write: (to, value) => to.version < version || field.write(to, value),
  }
}

export function shape<T extends object>(
  type: number,
  fields: { readonly [Name in keyof T]: Field<T[Name]> },
): Shape<T> {
  const names = Object.keys(fields) as (keyof T)[]
  return {
    type,
    read(from) {
      const value: Partial<T> = {}
      for (const name of names) value[name] = fields[name].read(from)
      return value as T
    },
    write(to, value = {}) {
      for (const name of names) fields[name].write(to, value[name])
    },
  }
}

export function required<T>(inner: Shape<T>): Field<T> {
  return {
    read(from) {
      from.require(inner.type)
      return inner.read(from)
    },
    write: (to, value) => inner.write(to.type(inner.type), value),
  }
}

export function optional<T>(inner: Shape<T>): Field<Partial<T> | undefined> {
  return {
    read: (from) => (from.has(inner.type) ? inner.read(from) : undefined),
    write: (to, value) => (value ? inner.write(to.type(inner.type), value) : to.flag(false)),
  }
}

/** A field that holds one of several object types. The value has one key for its type, or none for null. */
export function oneOf<T extends object>(
  shapes: { readonly [Name in keyof T]: Shape<T[Name]> },
): Field<Partial<T>> {
  const names = Object.keys(shapes) as (keyof T)[]
  return {
    read(from) {
      const type = from.type()
      const name = names.find((each) => shapes[each].type === type)
      const value: Partial<T> = {}
      if (name) value[name] = shapes[name].read(from)
      else if (type !== 0) throw malformed(`unexpected object of type ${type}`)
      return value
    },
    write(to, value = {}) {
      const name = names.find((each) => value[each])
      if (name) shapes[name].write(to.type(shapes[name].type), value[name])
      else to.flag(false)
    },
  }
}

export function frameOf<T>(version: number, of: Shape<T>, value: Partial<NoInfer<T>>): Buffer {
  const writer = new Writer().reset(version).int(0).byte(of.type)
  of.write(writer, value)
  putInt32(writer.buffer, 0, writer.at - 4)
  return writer.written
}
