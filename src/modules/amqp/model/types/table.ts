export class Timestamp {
  /** Seconds since 1970. */
  readonly seconds: number

  constructor(seconds: number) {
    this.seconds = seconds
  }

  toJSON(): number {
    return this.seconds
  }
}

/**
 * The value of an argument or a header: JSON, or a timestamp. Gateways pass numbers of all widths as numbers, and
 * byte arrays and integers beyond 2^53 as strings.
 */
export type Value = string | number | boolean | null | Timestamp | readonly Value[] | Table

/** An AMQP field table. Clients choose the names, so use `fieldOf` for any name that is not a constant. */
export interface Table {
  readonly [name: string]: Value
}

export const NO_FIELDS: Table = Object.freeze({})

export function fieldOf(table: Table, name: string): Value | undefined {
  return Object.hasOwn(table, name) ? table[name] : undefined
}

export function isList(value: Value | undefined): value is readonly Value[] {
  return Array.isArray(value)
}

export function isTable(value: Value | undefined): value is Table {
  return typeof value === 'object' && value !== null && !isList(value) && !(value instanceof Timestamp)
}

/** Serializes a value as JSON with sorted names, so that equal values have equal texts. Timestamps become seconds. */
export function textOf(value: Value): string {
  if (isList(value)) return `[${value.map(textOf).join()}]`
  if (!isTable(value)) return JSON.stringify(value)
  const fields = Object.entries(value).map(([name, field]) => `${JSON.stringify(name)}:${textOf(field)}`)
  return fields.length === 0 ? '{}' : `{${fields.sort().join()}}`
}

/** Parses a table that `textOf` has serialized. */
export function tableOf(text: string): Table {
  return text === '{}' ? NO_FIELDS : JSON.parse(text)
}

export function isEqual(one: Value | undefined, other: Value | undefined): boolean {
  if (one === other) return true
  if (one === undefined || other === undefined) return false
  return (typeof one === 'object' || typeof other === 'object') && textOf(one) === textOf(other)
}
