import { MqError } from '../../base/errors.ts'
import { mapInSteps, runToEnd, type Steps } from '../../base/steps.ts'
import {
  FAST_JSON_LIMITS,
  type FastJson,
  type FastJsonLimits,
  type FastJsonObject,
  readFastJson,
} from './fastjson.ts'
import { readFastJsonBody, readFastJsonFile } from './fastjson-file.ts'

/**
 * Maximum size of a body that is parsed as JSON. Frames have a lower limit; this one is for bodies
 * from other sources. Our own files have no limit: see `JsonFields.ofFile`.
 */
const JSON_BODY_BYTES_MAX = 64 * 1024 * 1024

/**
 * Maximum size of the bodies that clients send regularly. A parsed body takes many times its size in
 * memory. An official client with 1,000 topics sends 200 KB.
 */
export const CLIENT_BODY_BYTES_MAX = 1024 * 1024

/** Limits of a body that a client reads from a server. A value can take 200 bytes of memory. */
export interface BodyLimits {
  readonly bytesMax: number
  readonly valuesMax: number
}

/** Size limits for response bodies with routes, brokers or clients. A static topic's route has a value per queue. */
export const SHORT_BODY: BodyLimits = { bytesMax: 4 * 1024 * 1024, valuesMax: 200_000 }

/** Body limits for the queues of a topic on one broker, with up to five values for each. */
export const QUEUES_BODY: BodyLimits = { bytesMax: JSON_BODY_BYTES_MAX, valuesMax: 400_000 }

/** Body limits for requests that may be larger than those that clients send regularly. */
export const REQUEST_BODY: BodyLimits & FastJsonLimits = { ...FAST_JSON_LIMITS, ...QUEUES_BODY }

/** A body as received, or its fields if it is already parsed. */
export type JsonBody = Buffer | JsonFields

/** Callback that receives one entry of a table with string keys. */
export type EntryConsumer = (key: string, value: FastJson, path: string) => void

/**
 * Typed access to the fields of a JSON object. Null counts as missing. A missing field gets the
 * fallback, or is an error if there is no fallback. As in Java's clients, numbers may also be
 * strings of digits. All errors are MqError badBody with the full path of the field.
 */
export class JsonFields {
  readonly #object: FastJsonObject
  readonly #path: string

  /** @param path describes the object; precedes the names of its fields in errors */
  constructor(object: FastJson, path: string) {
    if (!isObject(object)) throw new MqError('badBody', `${path} must be an object`)
    this.#object = object
    this.#path = path
  }

  /**
   * Parses a body that consists of one JSON object.
   * @throws MqError badBody if it does not
   */
  static ofBody(body: JsonBody, what: string, bytesMax: number = JSON_BODY_BYTES_MAX): JsonFields {
    return JsonFields.ofLimitedBody(body, what, { bytesMax, valuesMax: FAST_JSON_LIMITS.valuesMax })
  }

  /** Parses a body that consists of one JSON object, with limits on its size and number of values. */
  static ofLimitedBody(body: JsonBody, what: string, { bytesMax, valuesMax }: BodyLimits): JsonFields {
    if (body instanceof JsonFields) return body
    checkSize(body, what, bytesMax)
    return new JsonFields(readFastJson(body.toString('utf8'), { ...FAST_JSON_LIMITS, valuesMax }), what)
  }

  /** Parses the JSON object in a client's request body, as a generator that can be paused. */
  static *ofBodyInSteps(body: Buffer, what: string): Steps<JsonFields> {
    checkSize(body, what, CLIENT_BODY_BYTES_MAX)
    return new JsonFields(yield* readFastJsonBody(body), what)
  }

  /**
   * Parses a file written by this program. Like `ofBody`, but without a size limit, so that every
   * written file can be read.
   * @throws MqError badBody if the content is not a single object
   */
  static ofFile(content: Buffer, what: string): JsonFields {
    return runToEnd(JsonFields.ofFileInSteps(content, what))
  }

  /**
   * Parses a JSON file of any size, in steps.
   * @param takers callbacks that get the entries of large tables, by field. The result may lack these entries
   */
  static *ofFileInSteps(
    content: Buffer,
    what: string,
    takers: Readonly<Record<string, EntryConsumer>> = {},
  ): Steps<JsonFields> {
    const byField = new Map(Object.entries(takers))
    const takePiece = (field: string, entries: FastJson): boolean => {
      const take = byField.get(field)
      if (take) new JsonFields({ [field]: entries }, what).#forEach(field, take)
      return take !== undefined
    }
    const fields = new JsonFields(yield* readFastJsonFile(content, undefined, takePiece), what)
    for (const [field, take] of byField) fields.#forEach(field, take)
    return fields
  }

  /** The parsed object. */
  get whole(): FastJsonObject {
    return this.#object
  }

  /** Returns the parsed value; undefined if it is missing or null. */
  raw(name: string): FastJson {
    return this.#object[name] ?? undefined
  }

  has(name: string): boolean {
    return this.raw(name) !== undefined
  }

  text(name: string, fallback?: string): string {
    return this.optionalText(name) ?? this.#fallback(name, fallback)
  }

  optionalText(name: string): string | undefined {
    const value = this.raw(name)
    if (value === undefined || typeof value === 'string') return value
    throw this.#fault(name, 'a string')
  }

  /**
   * Returns a constant of a Java enum. `words` must be in the order of the enum, because C++
   * clients send the ordinal.
   */
  word<T extends string>(name: string, words: readonly T[], fallback?: T): T {
    const value = this.raw(name)
    if (value === undefined) return this.#fallback(name, fallback)
    const word = typeof value === 'number' ? words[value] : words.find((candidate) => candidate === value)
    if (word === undefined) throw this.#fault(name, `one of ${words.join(', ')}`)
    return word
  }

  flag(name: string, fallback?: boolean): boolean {
    const value = this.raw(name)
    if (value === undefined) return this.#fallback(name, fallback)
    if (typeof value === 'boolean') return value
    if (value === 'true' || value === 'false') return value === 'true'
    throw this.#fault(name, 'true or false')
  }

  int32(name: string, fallback?: number): number {
    const value = this.optionalInteger(name) ?? this.#fallback(name, fallback)
    if (value !== (value | 0)) throw this.#fault(name, 'a 32-bit integer')
    return value
  }

  /** Returns a Java int64 that has at most 53 bits in practice: offsets, sizes, milliseconds. */
  integer(name: string, fallback?: number): number {
    return this.optionalInteger(name) ?? this.#fallback(name, fallback)
  }

  optionalInteger(name: string): number | undefined {
    const value = this.raw(name)
    if (value === undefined) return undefined
    const number = integerOf(value)
    if (number === undefined) throw this.#fault(name, 'an integer of at most 53 bits')
    return number
  }

  /** Returns any int64. */
  int64(name: string, fallback?: bigint): bigint {
    const value = this.raw(name)
    if (value === undefined) return this.#fallback(name, fallback)
    const isDigits = typeof value === 'string' && /^-?\d{1,19}$/.test(value)
    const number =
      isDigits || typeof value === 'bigint' ? BigInt(value) : BigInt(integerOf(value) ?? 2n ** 64n)
    if (BigInt.asIntN(64, number) === number) return number
    throw this.#fault(name, 'a 64-bit integer')
  }

  /** Returns a double. */
  number(name: string, fallback?: number): number {
    const value = this.raw(name)
    if (value === undefined) return this.#fallback(name, fallback)
    if (typeof value === 'number' || typeof value === 'bigint') return Number(value)
    // Accept a number in a string, because the C++ client writes all numbers that way.
    if (typeof value === 'string' && /^-?\d{1,20}(\.\d{1,30})?(e[-+]?\d{1,2})?$/i.test(value))
      return Number(value)
    throw this.#fault(name, 'a number')
  }

  /** Returns the items of a list. A missing list is empty. */
  list<T>(name: string, read: (item: FastJson, path: string) => T): T[] {
    const path = this.#pathOf(name)
    return this.#items(name).map((item, index) => read(item, `${path}[${index}]`))
  }

  /** Reads the items of a list field, in steps that can be paused. */
  listInSteps<T>(name: string, read: (item: FastJson, path: string) => T): Steps<T[]> {
    const path = this.#pathOf(name)
    return mapInSteps(this.#items(name).entries(), ([index, item]) => read(item, `${path}[${index}]`))
  }

  /** Reads the objects in a list field, in steps that can be paused. */
  objectsInSteps<T>(name: string, read: (fields: JsonFields) => T): Steps<T[]> {
    return this.listInSteps(name, (item, path) => read(new JsonFields(item, path)))
  }

  /** Reads the objects in a list field in steps, where reading one object can take several steps too. */
  *largeObjectsInSteps<T>(name: string, reading: (fields: JsonFields) => Steps<T>): Steps<T[]> {
    const path = this.#pathOf(name)
    const objects: T[] = []
    for (const item of this.#items(name)) {
      if (objects.length > 0) yield
      objects.push(yield* reading(new JsonFields(item, `${path}[${objects.length}]`)))
    }
    return objects
  }

  #items(name: string): readonly FastJson[] {
    const value = this.raw(name) ?? []
    if (Array.isArray(value)) return value
    throw this.#fault(name, 'a list')
  }

  texts(name: string): string[] {
    return this.list(name, readText)
  }

  /** Returns the objects in a list. A missing list is empty. */
  objects<T>(name: string, read: (fields: JsonFields) => T): T[] {
    return this.list(name, (item, path) => read(new JsonFields(item, path)))
  }

  /** Returns a required object. */
  object(name: string): JsonFields {
    const value = this.raw(name)
    if (value === undefined) throw this.#fault(name, 'an object')
    return new JsonFields(value, this.#pathOf(name))
  }

  optionalObject(name: string): JsonFields | undefined {
    return this.has(name) ? this.object(name) : undefined
  }

  /** Returns a table with string keys. A missing table is empty. Null values are omitted. */
  table<T>(name: string, read: (value: FastJson, path: string) => T): Map<string, T> {
    const table = new Map<string, T>()
    this.#forEach(name, (key, value, path) => table.set(key, read(value, path)))
    return table
  }

  #forEach(name: string, take: EntryConsumer): void {
    const value = this.raw(name)
    if (value === undefined) return
    // Reject a map whose keys are objects. An empty table passes, because its key type is unknown.
    if (!isObject(value)) throw this.#fault(name, 'an object')
    const path = this.#pathOf(name)
    for (const key of Object.keys(value)) {
      const item = value[key]
      if (item !== null && item !== undefined) take(key, item, `${path}.${key}`)
    }
  }

  /**
   * Returns a table with integer keys, with or without quotes. Rejects `-0` and `07`, which would
   * be duplicates of 0 and 7.
   */
  numberedTable<T>(name: string, read: (value: FastJson, path: string) => T): Map<number, T> {
    const table = new Map<number, T>()
    for (const [key, value] of this.table(name, read)) {
      const number = integerOf(key)
      if (number === undefined || String(number) !== key)
        throw this.#fault(name, `a table with numbers as keys, got ${JSON.stringify(key)}`)
      table.set(number, value)
    }
    return table
  }

  /** Returns a table with objects as keys. Also accepts keys that contain such an object as a string (fastjson 1). */
  keyedTable<K, T>(
    name: string,
    readKey: (fields: JsonFields) => K,
    read: (value: FastJson, path: string) => T,
  ): Map<K, T> {
    const path = this.#pathOf(name)
    const value = this.raw(name)
    const table = new Map<K, T>()
    if (value instanceof Map) {
      for (const [key, item] of value)
        table.set(readKey(new JsonFields(key, `${path} key`)), read(item, path))
      return table
    }
    for (const [key, item] of this.table(name, read)) {
      table.set(readKey(new JsonFields(readFastJson(key), `${path} key`)), item)
    }
    return table
  }

  #fallback<T>(name: string, fallback: T | undefined): T {
    if (fallback === undefined) throw new MqError('badBody', `${this.#pathOf(name)} is missing`)
    return fallback
  }

  #pathOf(name: string): string {
    return `${this.#path}.${name}`
  }

  #fault(name: string, expected: string): MqError {
    return new MqError('badBody', `${this.#pathOf(name)} must be ${expected}`)
  }
}

/**
 * Reads a string in a list or table.
 * @throws MqError badBody if it is not a string
 */
export function readText(value: FastJson, path: string): string {
  if (typeof value === 'string') return value
  throw new MqError('badBody', `${path} must be a string`)
}

/**
 * Reads an integer in a list or table.
 * @throws MqError badBody if it is not an integer, or has more than 53 bits
 */
export function readInteger(value: FastJson, path: string): number {
  const number = integerOf(value)
  if (number === undefined) throw new MqError('badBody', `${path} must be an integer of at most 53 bits`)
  return number
}

function checkSize({ length }: Buffer, what: string, bytesMax: number): void {
  if (length > bytesMax)
    throw new MqError('badBody', `${what} is too large: ${length} bytes, the maximum is ${bytesMax}`)
}

function isObject(value: FastJson): value is FastJsonObject {
  return typeof value === 'object' && value !== null && !Array.isArray(value) && !(value instanceof Map)
}

function integerOf(value: FastJson): number | undefined {
  const number = typeof value === 'string' && /^-?\d{1,16}$/.test(value) ? Number(value) : value
  return typeof number === 'number' && Number.isSafeInteger(number) ? number : undefined
}
