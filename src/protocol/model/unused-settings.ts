import { MqError } from '../../base/errors.ts'
import { nearestName } from '../../base/written/nearest-name.ts'
import type { Response } from '../frame/request.ts'

/**
 * The key under which a server lists the settings that have no effect: among its settings, in its response to a change,
 * and in its file. The file keeps their values in a separate table, so that a later version that knows such a setting
 * does not apply it (R24).
 */
export const NO_EFFECT_KEY = 'settingsWithoutEffect'

/** Header field beside a broker's settings: the names of those that can change at run time, joined by commas. */
export const DYNAMIC_SETTINGS = 'dynamicSettings'

/** Keys that a server was given at run time and does not know, with their values. */
export type UnusedSettings = ReadonlyMap<string, string>

/** Maximum number of stored unknown settings. RocketMQ's broker has some 430 keys. */
const UNUSED_SETTINGS_MAX = 512
const NAME_PATTERN = /^[A-Za-z][\w.-]{0,99}$/
const VALUE_PATTERN = /^\P{Cc}{0,1024}$/u

export const HIDDEN_VALUE = '(hidden)'

/** Whether the value of an unknown key may be a secret. */
export function maybeSecret(name: string): boolean {
  return /password|passwd|secret|credential|token|access_?key|webhook/i.test(name)
}

/**
 * Returns the stored unknown settings after a change. An empty value removes a key. Secrets are dropped (R25).
 * @throws MqError badSetting
 */
export function withUnused(current: UnusedSettings, changes: UnusedSettings): UnusedSettings {
  const unused = new Map(current)
  for (const [name, value] of changes) {
    if (!NAME_PATTERN.test(name) || name === NO_EFFECT_KEY)
      throw new MqError('badSetting', `${JSON.stringify(name.slice(0, 100))} cannot be the name of a setting`)
    if (!VALUE_PATTERN.test(value))
      throw new MqError('badSetting', `${name} must have at most 1024 characters, without control characters`)
    if (value === '') unused.delete(name)
    else unused.set(name, maybeSecret(name) ? HIDDEN_VALUE : value)
  }
  if (unused.size <= UNUSED_SETTINGS_MAX) return unused
  throw new MqError(
    'badSetting',
    `at most ${UNUSED_SETTINGS_MAX} settings without effect can be stored: remove some by setting them to an empty value`,
  )
}

/** Reads the stored unknown settings from the content of a settings file. */
export function unusedIn(content: object): UnusedSettings {
  const table: unknown = Reflect.get(content, NO_EFFECT_KEY)
  const entries: [string, unknown][] =
    typeof table === 'object' && table !== null ? Object.entries(table) : []
  return new Map(entries.flatMap(([name, value]) => (typeof value === 'string' ? [[name, value]] : [])))
}

/** Builds the content of the settings file from the run-time changes and the unknown settings. */
export function storedSettings(changed: Readonly<Record<string, string>>, unused: UnusedSettings): object {
  return { ...changed, ...(unused.size > 0 && { [NO_EFFECT_KEY]: Object.fromEntries(unused) }) }
}

/** Returns the entries that show the settings without effect to tools. */
export function shownUnused(unused: Iterable<readonly [string, string]>): Record<string, string> {
  const shown = Object.fromEntries(unused)
  const names = Object.keys(shown).sort()
  return names.length > 0 ? { ...shown, [NO_EFFECT_KEY]: names.join(',') } : {}
}

/** Returns the successful response to a change. Its remark names the keys without effect. */
export function changeResponse(unusedNames: readonly string[], known: readonly string[]): Response {
  const [first] = unusedNames
  if (first === undefined) return {}
  const meant = nearestName(first, known)
  const names = unusedNames.join(',')
  const hint = meant === undefined ? '' : ` Did you mean ${meant}?`
  return {
    remark: `TernMQ does not use ${names}: the change has no effect.${hint}`,
    extFields: { [NO_EFFECT_KEY]: names },
  }
}
