// Values and operators of JMS selectors (JMS 3.1, §3.8.1).
import { MqError } from '../../../../base/errors.ts'
import type { JmsHead } from './content.ts'
import { JavaNumber, type JmsValue } from './jms-value.ts'

/** A value in a selector. All integers are bigints, and `null` is also SQL's "unknown". */
export type Value = Exclude<JmsValue, JavaNumber>
export type Evaluate = (head: SelectedHead) => Value

export interface SelectedHead extends JmsHead {
  /** The number of earlier deliveries from the message's queue. Default: 0. */
  readonly redeliveries?: number
}

const HEADERS = new Map(
  Object.entries<Evaluate>({
    JMSDeliveryMode: ({ isPersistent }) => (isPersistent ? 'PERSISTENT' : 'NON_PERSISTENT'),
    JMSPriority: ({ priority }) => BigInt(priority),
    JMSTimestamp: ({ timestampMs }) => BigInt(timestampMs),
    JMSMessageID: ({ messageId }) => messageId ?? null,
    JMSCorrelationID: ({ correlationId }) => correlationId ?? null,
    JMSType: ({ type }) => type ?? null,
    JMSXGroupID: ({ groupId }) => groupId ?? null,
    JMSXGroupSeq: ({ groupSequence }) => BigInt(groupSequence ?? 0),
    JMSRedelivered: ({ redeliveries = 0 }) => redeliveries > 0,
    JMSXDeliveryCount: ({ redeliveries = 0 }) => BigInt(redeliveries + 1),
  }),
)

/** Headers that only ActiveMQ's selectors support. They are refused, or they would silently match nothing. */
const UNSUPPORTED_HEADERS = /^JMS(Destination|ReplyTo|Expiration|DeliveryTime)$/

/** Returns a function that reads a header or property. @throws MqError subscriptionParseFailed */
export function readerOf(name: string): Evaluate {
  if (UNSUPPORTED_HEADERS.test(name))
    throw new MqError('subscriptionParseFailed', `a selector cannot use ${name}`)
  return HEADERS.get(name) ?? (({ properties }) => toSelectorValue(properties.get(name) ?? null))
}

function toSelectorValue(value: JmsValue): Value {
  if (!(value instanceof JavaNumber)) return value
  if (value.type === 'char') return String.fromCharCode(value.value)
  return value.type === 'float' ? value.value : BigInt(value.value)
}

/** Converts a string that spells a number or boolean. Returns any other value unchanged. */
export function fromText(value: Value): Value {
  if (typeof value !== 'string') return value
  if (/^[+-]?\d{1,19}$/.test(value)) return BigInt(value)
  if (/^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/i.test(value)) return Number(value)
  return /^(true|false)$/i.test(value) ? value.toLowerCase() === 'true' : value
}

/** Compares two selector values. Any comparison of different types is false. */
export function compare(sign: string, left: Value, right: Value): boolean | null {
  if (left === null || right === null) return null
  if (!isNumber(left) || !isNumber(right))
    return typeof left === typeof right && sign === (left === right ? '=' : '<>')
  const [one, other] = typeof left === typeof right ? [left, right] : [Number(left), Number(right)]
  if (one === other) return sign.includes('=')
  return sign === '<>' || (one < other && sign.startsWith('<')) || (one > other && sign.startsWith('>'))
}

export function calculate(sign: string, left: Value, right: Value): Value {
  if (typeof left === 'bigint' && typeof right === 'bigint') return calculateLong(sign, left, right)
  if (!isNumber(left) || !isNumber(right)) return null
  const [one, other] = [Number(left), Number(right)]
  if (sign === '+') return one + other
  if (sign === '-') return one - other
  if (sign === '*') return one * other
  return sign === '/' ? one / other : one % other
}

function calculateLong(sign: string, left: bigint, right: bigint): bigint | null {
  if (sign === '+') return BigInt.asIntN(64, left + right)
  if (sign === '-') return BigInt.asIntN(64, left - right)
  if (sign === '*') return BigInt.asIntN(64, left * right)
  if (right === 0n) return null
  return sign === '/' ? left / right : left % right
}

/** Combines operands with three-valued logic. @param decisive true for OR, false for AND */
export function combineConditions(operands: readonly Evaluate[], decisive: boolean): Evaluate {
  return (head) => {
    let result: boolean | null = !decisive
    for (const operand of operands) {
      const value = operand(head)
      if (value === decisive) return decisive
      if (typeof value !== 'boolean') result = null
    }
    return result
  }
}

/** Compiles a LIKE pattern. It finds the parts between `%` one after another, so it never backtracks. */
export function likeTest(pattern: string, escaper: string | undefined): (text: string) => boolean {
  const parts = ['^']
  let isEscaped = false
  for (const character of pattern) {
    const isLiteral: boolean = isEscaped
    isEscaped = !isLiteral && character === escaper
    if (isEscaped) continue
    if (!isLiteral && character === '%') parts.push('')
    else
      parts[parts.length - 1] +=
        !isLiteral && character === '_' ? '.' : `\\u{${character.codePointAt(0)?.toString(16)}}`
  }
  parts[parts.length - 1] += '$'
  const searches = parts.map((part) => new RegExp(part, 'gsu'))
  return (text) => {
    let at = 0
    for (const search of searches) {
      search.lastIndex = at
      if (!search.test(text)) return false
      at = search.lastIndex
    }
    return true
  }
}

function isNumber(value: Value): value is number | bigint {
  return typeof value === 'number' || typeof value === 'bigint'
}
