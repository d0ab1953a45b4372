import { type DeviceNames, matchesDenial, matchesFilter } from '../../../../auth/mqtt-filter.ts'
import { MqError } from '../../../../base/errors.ts'

export const RULE_ACCESSES = ['read', 'write', 'readwrite', 'deny'] as const
export type DeviceAction = 'read' | 'write'

/** A `topic` or `pattern` line of Mosquitto's ACL file. */
export interface DeviceRule {
  readonly access: (typeof RULE_ACCESSES)[number]
  readonly filter: string
}

/** Rules are stored in sections. This section has the pattern rules, which apply to all clients. */
export const PATTERNS_SECTION = 'all'

export const NO_RULES: readonly DeviceRule[] = []

/** What `acl revoke` adds to deny a user all MQTT topics. `+/#` matches the same as `#`, and tells it from an operator's rule. */
export const REVOCATION_RULES = ['deny +/#', 'deny $SYS/#']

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

/** Returns the denials of a stored section without `REVOCATION_RULES`, which only stand for a missing grant. */
export function ownDenialsIn(section: string | undefined): readonly DeviceRule[] {
  const denials = rulesIn(section).filter(({ access }) => access === 'deny')
  const others = denials.filter((rule) => !REVOCATION_RULES.includes(ruleLine(rule)))
  return denials.length - others.length < REVOCATION_RULES.length ? denials : others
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
  for (const rule of rules)
    if (
      rule.access !== other &&
      (rule.access === 'deny' ? matchesDenial : matchesFilter)(rule.filter, topic, names)
    )
      return rule
  return undefined
}
