// The topic filters of MQTT in permissions: in policies, and in the rules of devices.
import { MqError } from '../base/errors.ts'

/** The values for `%u` and `%c` in pattern rules. An anonymous client's user is empty. */
export type DeviceNames = Readonly<Record<'user' | 'clientId', string>>

const [HASH, DOLLAR, PERCENT, PLUS, SLASH] = Buffer.from('#$%+/')

/** @throws MqError invalidParameter if a rule's topic filter is invalid */
export function checkRuleFilter(filter: string): void {
  if (!/^\P{Cc}{1,4096}$/u.test(filter))
    throw new MqError('invalidParameter', 'a filter must have 1 to 4096 characters, and no control character')
  if (/[^/][+#]|\+[^/]|#./s.test(filter))
    throw new MqError('invalidParameter', '+ must be a whole level of a filter, and # the whole last level')
}

/** It allocates nothing. @param names set if the filter is a pattern */
export function matchesFilter(filter: string, topic: string, names?: DeviceNames): boolean {
  if (isHiddenFrom(filter, topic)) return false
  let at = 0
  for (let index = 0; index < filter.length && at >= 0; index++) {
    const code = filter.charCodeAt(index)
    if (code === HASH) return true
    const name = code === PERCENT ? nameAt(filter, index, names) : undefined
    if (name !== undefined) {
      at = afterName(topic, at, name)
      index++
    } else if (code === PLUS) at = afterLevel(topic, at)
    // A filter `a/#` also matches the topic `a`.
    else if (at === topic.length) return filter[index + 1] === '#'
    else if (topic.charCodeAt(at++) !== code) return false
  }
  return at === topic.length
}

/** Whether a topic starts with `$` and the filter with a wildcard, which must not match (MQTT 5.0 §4.7.2). */
function isHiddenFrom(filter: string, topic: string): boolean {
  return topic.charCodeAt(0) === DOLLAR && (filter[0] === '+' || filter[0] === '#')
}

function nameAt(filter: string, index: number, names: DeviceNames | undefined): string | undefined {
  if (filter[index + 1] === 'u') return names?.user
  return filter[index + 1] === 'c' ? names?.clientId : undefined
}

/** Returns the position after `name` in the topic, or -1 if the topic does not have the name at `at`. */
function afterName(topic: string, at: number, name: string): number {
  return name !== '' && topic.startsWith(name, at) ? at + name.length : -1
}

function afterLevel(topic: string, from: number): number {
  let at = from
  while (at < topic.length && topic.charCodeAt(at) !== SLASH) at++
  return at
}
