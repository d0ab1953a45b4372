import { MqError } from '../../../../base/errors.ts'

export const RULE_ACCESSES = ['read', 'write', 'readwrite', 'deny'] as const
export type DeviceAction = 'read' | 'write'

/** A `topic` or `pattern` line of Mosquitto's ACL file. */
export interface DeviceRule {
  readonly access: (typeof RULE_ACCESSES)[number]
  readonly filter: string
}

/** The values for `%u` and `%c` in pattern rules. An anonymous client's user is empty. */
export type DeviceNames = Readonly<Record<'user' | 'clientId', string>>

/** Rules are stored in sections. This section has the pattern rules, which apply to all clients. */
export const PATTERNS_SECTION = 'all'

export const NO_RULES: readonly DeviceRule[] = []

const [HASH, DOLLAR, PERCENT, PLUS, SLASH] = Buffer.from('#$%+/')
const SPECIAL_CHARACTERS = /[+#/]/

export function sectionOf(user: string): string {
  return user === '' ? 'anonymous' : `user ${user}`
}

/** Formats a rule as one line of its stored section. */
export function ruleLine({ access, filter }: DeviceRule): string {
  return `${access} ${filter}`
}

/** Returns the rules of a stored section, with the denials first. */
export function rulesIn(section: string | undefined): readonly DeviceRule[] {
  if (!section) return NO_RULES
  return section
    .split('\n')
    .map((line) => ({
      access: RULE_ACCESSES.find((each) => line.startsWith(`${each} `)) ?? 'deny',
      filter: line.slice(line.indexOf(' ') + 1),
    }))
    .sort((one, other) => Number(other.access === 'deny') - Number(one.access === 'deny'))
}

/** @throws MqError invalidParameter if a rule's topic filter is invalid */
export function checkRuleFilter(filter: string): void {
  if (!/^\P{Cc}{1,4096}$/u.test(filter))
    throw new MqError('invalidParameter', 'a filter must have 1 to 4096 characters, and no control character')
  if (/[^/][+#]|\+[^/]|#./s.test(filter))
    throw new MqError('invalidParameter', '+ must be a whole level of a filter, and # the whole last level')
}

/** @throws MqError invalidParameter if a device's user name is invalid */
export function checkDeviceUser(user: string): void {
  if (!/^\P{Cc}{1,1024}$/u.test(user))
    throw new MqError(
      'invalidParameter',
      'a user name must have 1 to 1024 characters, and no control character',
    )
}

/** Omits the pattern rules that would allow too much, because the client's user name or id contains `+`, `#` or `/`. */
export function patternsFor(
  all: readonly DeviceRule[],
  { clientId, user }: DeviceNames,
): readonly DeviceRule[] {
  const widens = ({ access, filter }: DeviceRule): boolean =>
    access !== 'deny' &&
    ((SPECIAL_CHARACTERS.test(user) && filter.includes('%u')) ||
      (SPECIAL_CHARACTERS.test(clientId) && filter.includes('%c')) ||
      (user.startsWith('$') && filter.startsWith('%u')) ||
      (clientId.startsWith('$') && filter.startsWith('%c')))
  return all.some(widens) ? all.filter((rule) => !widens(rule)) : all
}

/**
 * Returns the first rule that denies or allows an action. It allocates nothing.
 * @param names set if the rules are patterns
 */
export function decidingRule(
  rules: readonly DeviceRule[],
  action: DeviceAction,
  topic: string,
  names?: DeviceNames,
): DeviceRule | undefined {
  const other = action === 'read' ? 'write' : 'read'
  for (const rule of rules) if (rule.access !== other && matches(rule.filter, topic, names)) return rule
  return undefined
}

function matches(filter: string, topic: string, names: DeviceNames | undefined): boolean {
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
