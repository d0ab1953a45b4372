import { MqError } from '../../base/errors.ts'
import type { MessageExt } from '../../protocol/message/message-codec.ts'
import { PropertyName } from '../../protocol/message/message-properties.ts'
import { PropertyScan } from '../../protocol/message/property-scan.ts'
import { matchesTag, parseTagExpression } from '../../protocol/model/tag-expression.ts'
import { compileSql } from '../../protocol/sql/compiled-sql.ts'
import type { Dialects } from '../dialects/dialects.ts'
import { bodyOf, hasKey, storedMessageOf, textOrHex } from '../dialects/message-content.ts'
import { type InputOf, text, textOr, timeMs, timeOption } from '../option.ts'

/** The latest time that a date can have. */
export const TIME_MAX = 8_640_000_000_000_000

/** Options that select messages by their content. */
export const filterOptions = {
  tags: textOr('*', 'expression', 'only messages with these tags, such as A || B'),
  sql: text('expression', "only messages whose properties match, such as price > 5 AND region = 'north'"),
  grep: text('text', 'only messages whose body or keys contain this'),
  key: text('key', 'only messages with this key'),
}

/** Options that select messages by their time. */
export const windowOptions = {
  from: timeOption('only messages stored at or after this time'),
  to: timeOption('only messages stored before this time'),
}

/** Returns whether a message matches the command's filter options. */
export type MessageFilter = (message: MessageExt) => boolean

/**
 * Builds a tag or SQL filter that runs in this process, so that SQL works with every broker.
 * @throws MqError invalidParameter for an invalid expression
 */
export function subscriptionFilter({ tags, sql }: Partial<InputOf<typeof filterOptions>>): MessageFilter {
  const tagged = parseFlagValue('--tags', () => parseTagExpression(tags))
  const compiled = sql === undefined ? undefined : parseFlagValue('--sql', () => compileSql(sql))
  const scan = new PropertyScan()
  return (message) => {
    const { properties, propertiesBytes } = message
    if (!matchesTag(tagged, properties.get(PropertyName.TAGS))) return false
    if (compiled) {
      scan.read(propertiesBytes, 0, propertiesBytes.length)
      if (!compiled.matches(scan)) return false
    }
    return true
  }
}

/** @throws MqError invalidParameter for an invalid expression */
export function filterOf(dialects: Dialects, input: InputOf<typeof filterOptions>): MessageFilter {
  const { grep, key } = input
  const isSubscribed = subscriptionFilter(input)
  return (message) =>
    isSubscribed(message) &&
    (key === undefined || hasKey(dialects, message, key)) &&
    (grep === undefined || contains(dialects, message, grep))
}

export function contains(dialects: Dialects, message: MessageExt, text: string): boolean {
  const content = dialects.contentOf(storedMessageOf(message))
  if (!content)
    return message.properties.get(PropertyName.KEYS)?.includes(text) || bodyOf(message).includes(text)
  const { key, value } = content
  return [key, key && textOrHex(key), value].some((part) => part?.includes(text))
}

/**
 * Converts the time range options to ms since 1970.
 * @throws MqError invalidParameter
 */
export function windowOf(
  { from, to }: InputOf<typeof windowOptions>,
  nowMs: number,
): { fromMs: number | undefined; toMs: number | undefined } {
  const [fromMs, toMs] = [from, to].map((time) => (time === undefined ? undefined : timeMs(time, nowMs)))
  if (fromMs !== undefined && toMs !== undefined && fromMs > toMs)
    throw new MqError('invalidParameter', 'The time range ends before it begins. Swap the two times.')
  return { fromMs, toMs }
}

function parseFlagValue<Result>(flag: string, parse: () => Result): Result {
  try {
    return parse()
  } catch (cause) {
    if (!(cause instanceof MqError)) throw cause
    throw new MqError('invalidParameter', `${flag} is invalid: ${cause.message}`)
  }
}

/** @throws MqError invalidParameter unless dead letters can have this cause. `unknown` selects those without one */
export function checkCause(cause: string | undefined, causes: readonly string[]): void {
  const known = [...causes, 'unknown']
  if (cause !== undefined && !known.includes(cause))
    throw new MqError('invalidParameter', `--cause must be one of ${known.join(', ')}`)
}
