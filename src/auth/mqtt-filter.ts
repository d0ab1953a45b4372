// The topic filters of MQTT in permissions: in policies, and in the rules of devices.
import { MqError } from '../base/errors.ts'

/** The values for `%u` and `%c` in pattern rules. An anonymous client's user is empty. */
export type DeviceNames = Readonly<Record<'user' | 'clientId', string>>

const [HASH, DOLLAR, PERCENT, PLUS, DOT, SLASH] = Buffer.from('#$%+./')

/** @throws MqError invalidParameter if a rule's topic filter is invalid */
export function checkRuleFilter(filter: string): void {
  if (!/^\P{Cc}{1,4096}$/u.test(filter))
    throw new MqError('invalidParameter', 'a filter must have 1 to 4096 characters, and no control character')
  if (/[^/][+#]|\+[^/]|#./s.test(filter))
    throw new MqError('invalidParameter', '+ must be a whole level of a filter, and # the whole last level')
}

/** It allocates nothing. @param names set if the filter is a pattern */
export function matchesFilter(filter: string, topic: string, names?: DeviceNames): boolean {
  return matchesFrom(filter, topic, names, 0, 0)
}

/**
 * Like `matchesFilter`, for a filter that denies. It covers both spellings of a Kafka topic in the first level:
 * `shop.users` and `shop%users`. So there, `%u` and `%c` also stand for themselves.
 */
export function matchesDenial(filter: string, topic: string, names?: DeviceNames): boolean {
  const levelEnd = afterLevel(topic, 0)
  if (matchesFrom(filter, topic, names, 0, levelEnd)) return true
  return names !== undefined && matchesFrom(filter, topic, names, afterLevel(filter, 0), levelEnd)
}

/**
 * @param namesAt where in the filter `%u` and `%c` begin to be replaced
 * @param aliasEnd before this position of the topic, a dot and a percent sign match each other
 */
function matchesFrom(
  filter: string,
  topic: string,
  names: DeviceNames | undefined,
  namesAt: number,
  aliasEnd: number,
): boolean {
  if (isHiddenFrom(filter, topic)) return false
  let at = 0
  for (let index = 0; index < filter.length && at >= 0; index++) {
    const code = filter.charCodeAt(index)
    if (code === HASH) return true
    const name = code === PERCENT ? nameAt(filter, index, names, namesAt) : undefined
    if (name !== undefined) {
      at = afterName(topic, at, name, aliasEnd)
      index++
    } else if (code === PLUS) at = afterLevel(topic, at)
    // A filter `a/#` also matches the topic `a`.
    else if (at === topic.length) return filter[index + 1] === '#'
    else if (!hasAt(topic, at++, code, aliasEnd)) return false
  }
  return at === topic.length
}

function hasAt(topic: string, at: number, code: number, aliasEnd: number): boolean {
  const found = topic.charCodeAt(at)
  return (
    found === code ||
    (at < aliasEnd && (code === DOT ? found === PERCENT : code === PERCENT && found === DOT))
  )
}

/** Whether a topic starts with `$` and the filter with a wildcard, which must not match (MQTT 5.0 §4.7.2). */
function isHiddenFrom(filter: string, topic: string): boolean {
  return topic.charCodeAt(0) === DOLLAR && (filter[0] === '+' || filter[0] === '#')
}

function nameAt(
  filter: string,
  index: number,
  names: DeviceNames | undefined,
  namesAt: number,
): string | undefined {
  if (index < namesAt) return undefined
  if (filter[index + 1] === 'u') return names?.user
  return filter[index + 1] === 'c' ? names?.clientId : undefined
}

/** Returns the position after `name` in the topic, or -1 if the topic does not have the name at `at`. */
function afterName(topic: string, at: number, name: string, aliasEnd: number): number {
  for (let index = 0; index < name.length; index++)
    if (!hasAt(topic, at + index, name.charCodeAt(index), aliasEnd)) return -1
  return name === '' ? -1 : at + name.length
}

function afterLevel(topic: string, from: number): number {
  let at = from
  while (at < topic.length && topic.charCodeAt(at) !== SLASH) at++
  return at
}
