import { isEqual, isList, isTable, type Table, textOf, type Value } from '../types/table.ts'
import { HostError, invalidRequest } from '../types/vhost-error.ts'

const NAME_BYTES_MAX = 255
const DEPTH_MAX = 16
const TABLE_LENGTH_MAX = 256 * 1024

/** Validates a value. Returns RabbitMQ's error text if it is invalid. */
export type Check = (value: Value) => string | undefined

/** Names a value's AMQP type for an error. A number's original width is lost, so the smallest that fits is named. */
export function typeOf(value: Value): string {
  if (typeof value === 'number') {
    if (!Number.isInteger(value)) return 'double'
    return (
      ['byte', 'short', 'signedint'].find((_, index) => Math.abs(value) < 2 ** ((8 << index) - 1)) ?? 'long'
    )
  }
  if (typeof value === 'string') return 'longstr'
  if (typeof value === 'boolean') return 'bool'
  if (value === null) return 'void'
  if (isList(value)) return 'array'
  return isTable(value) ? 'table' : 'timestamp'
}

export function integer(
  min = Number.NEGATIVE_INFINITY,
  max = Number.POSITIVE_INFINITY,
  tooLarge = 'value_too_large',
): Check {
  return (value) => {
    if (typeof value !== 'number' || !Number.isInteger(value))
      return `"expected integer, got ${typeOf(value)}"`
    if (value < min) return `{${value < 0 ? 'value_negative' : 'value_zero'},${value}}`
    return value > max ? `{${tooLarge},${value}}` : undefined
  }
}

/** Builds a check for strings. @param fault the error text, in which `%` is replaced by the value */
export function text(isValid: (value: string) => boolean, fault: string): Check {
  return (value) => {
    if (typeof value !== 'string') return `{unacceptable_type,${typeOf(value)}}`
    return isValid(value) ? undefined : fault.replace('%', () => value)
  }
}

export function oneOf(values: readonly string[], fault: string): Check {
  return text((value) => values.includes(value), fault)
}

export const FLAG: Check = (value) =>
  typeof value === 'boolean' ? undefined : `{unacceptable_type,${typeOf(value)}}`

export const NAME: Check = text((value) => Buffer.byteLength(value) <= NAME_BYTES_MAX, 'name_too_long')

export function checkName(what: string, name: string): void {
  if (NAME(name)) throw invalidRequest(`${what} is longer than ${NAME_BYTES_MAX} bytes`)
}

/** Checks that a value from JSON is a table that AMQP can encode. */
export function checkedTable(what: string, value: Value): Table {
  if (isTable(value) && isEncodable(value, DEPTH_MAX)) return value
  throw invalidRequest(
    `${what} must be an object with at most ${DEPTH_MAX} levels, and names of at most ${NAME_BYTES_MAX} bytes`,
  )
}

function isEncodable(value: Value, depthMax: number): boolean {
  if (typeof value !== 'object' || value === null) return true
  return (
    depthMax > 0 &&
    Object.entries(value).every(([name, each]) => !NAME(name) && isEncodable(each, depthMax - 1))
  )
}

export function checkNewName(kind: 'queue' | 'exchange', name: string): void {
  checkName(`the ${kind} name`, name)
  if (name.startsWith('amq.'))
    throw new HostError('accessRefused', `${kind} name '${name}' contains reserved prefix 'amq.*'`)
  // Gateways strip line breaks before checking permissions, as RabbitMQ does, so such a name would be unusable.
  if (/[\r\n]/.test(name)) throw invalidRequest(`the ${kind} name has a line break`)
}

/** Serializes a table for storage, and checks its size. */
export function storedText(table: Table): string {
  const stored = textOf(table)
  if (stored.length > TABLE_LENGTH_MAX)
    throw invalidRequest(`the arguments have more than ${TABLE_LENGTH_MAX} characters`)
  return stored
}

export function checkArgument(title: string, table: Table, name: string, check: Check): void {
  const value = table[name]
  const fault = value === undefined ? undefined : check(value)
  if (fault) throw invalidRequest(`invalid arg '${name}' for ${title}: ${fault}`)
}

/** Checks an argument that names an exchange. */
export function checkExchangeArgument(title: string, table: Table, name: string): void {
  const value = table[name]
  if (value !== undefined && typeof value !== 'string')
    throw invalidRequest(`invalid type '${typeOf(value)}' for arg '${name}' in ${title}`)
  checkArgument(title, table, name, NAME)
}

/** Refuses a repeated declaration that differs from the first one. */
export function checkEquivalent(
  title: string,
  names: readonly string[],
  tables: { readonly received: Table; readonly current: Table },
): void {
  for (const name of names) {
    const [received, current] = [tables.received[name], tables.current[name]]
    if (isEqual(received, current)) continue
    const shown = (value: Value | undefined): string => {
      if (value === undefined) return 'none'
      const quoted = `'${typeof value === 'string' ? value : textOf(value)}'`
      return received === undefined || current === undefined
        ? `the value ${quoted} of type '${typeOf(value)}'`
        : quoted
    }
    throw invalidRequest(
      `inequivalent arg '${name}' for ${title}: received ${shown(received)} but current is ${shown(current)}`,
    )
  }
}
