import { topicOfLevel } from '../../../../protocol/model/topic-spellings.ts'

/** The `QueueMessage.format` of MQTT messages: the key is the topic name, and the head has MQTT 5 properties. */
export const SESSION_FORMAT = 2

const SHARE_PREFIX = '$share/'
const WILDCARD = /[+#\0]/
const MISPLACED_WILDCARD = /[^/][+#]|\+[^/]|#.|\0/s

export function isValidName(name: string): boolean {
  return name !== '' && !WILDCARD.test(name)
}

/** Whether a topic filter is valid. It may start with `$share/GROUP/`. */
export function isValidFilter(filter: string): boolean {
  if (isShared(filter) && !/^\$share\/[^/+#]+\/./s.test(filter)) return false
  return filter !== '' && !MISPLACED_WILDCARD.test(filter)
}

export function isShared(filter: string): boolean {
  return filter.startsWith(SHARE_PREFIX)
}

export function withoutSharePrefix(filter: string): string {
  return isShared(filter) ? filter.slice(filter.indexOf('/', SHARE_PREFIX.length) + 1) : filter
}

/** Returns the end of the topic level that begins at `at`. */
export function levelEnd(name: string, at: number): number {
  const end = name.indexOf('/', at)
  return end < 0 ? name.length : end
}

export function firstLevelOf(name: string): string {
  return name.slice(0, levelEnd(name, 0))
}

/** Returns the stored name of the log topic that the first level of a name or filter stands for. */
export function topicOfName(name: string): string {
  return topicOfLevel(firstLevelOf(name))
}

export function hasMoreLevels(name: string, countMax: number): boolean {
  if (name.length < countMax) return false
  let count = 0
  for (let at = 0; at <= name.length; at = levelEnd(name, at) + 1) count++
  return count > countMax
}

/** Whether a filter matches a topic name. A leading wildcard does not match a leading `$` (MQTT 5.0 §4.7.2). */
export function matches(filter: string, name: string): boolean {
  if (name[0] === '$' && filter[0] !== '$') return false
  let at = 0
  for (let from = 0; from < filter.length; from++) {
    const char = filter[from]
    if (char === '#') return true
    if (char === '+') at = levelEnd(name, at)
    else if (at === name.length) return char === '/' && filter[from + 1] === '#'
    else if (char !== name[at++]) return false
  }
  return at === name.length
}
