/** The `QueueMessage.format` whose key is a topic name, and whose head has the properties of MQTT 5. */
export const SESSION_FORMAT = 2

const SHARE = '$share/'
const WILDCARD = /[+#\0]/
const MISPLACED = /[^/][+#]|\+[^/]|#.|\0/s

export function isValidName(name: string): boolean {
  return name !== '' && !WILDCARD.test(name)
}

/** @param filter can be shared */
export function isValidFilter(filter: string): boolean {
  if (isShared(filter) && !/^\$share\/[^/+#]+\/./s.test(filter)) return false
  return filter !== '' && !MISPLACED.test(filter)
}

export function isShared(filter: string): boolean {
  return filter.startsWith(SHARE)
}

export function withoutShare(filter: string): string {
  return isShared(filter) ? filter.slice(filter.indexOf('/', SHARE.length) + 1) : filter
}

/** The end of the level that begins at `at`. */
export function levelEnd(name: string, at: number): number {
  const end = name.indexOf('/', at)
  return end < 0 ? name.length : end
}

export function firstLevelOf(name: string): string {
  return name.slice(0, levelEnd(name, 0))
}

export function hasMoreLevels(name: string, countMax: number): boolean {
  if (name.length < countMax) return false
  let count = 0
  for (let at = 0; at <= name.length; at = levelEnd(name, at) + 1) count++
  return count > countMax
}

/** A leading wildcard does not match a name that begins with `$` (MQTT 5.0 §4.7.2). */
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
