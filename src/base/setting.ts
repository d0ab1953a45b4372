import { MqError } from './errors.ts'
import { isIP } from './host/ip-version.ts'
import { addressesOf, endpointOf, isWildcard } from './written/address.ts'
import { type AmountBounds, amountForm, amountOf } from './written/amounts.ts'
import { booleanOf, wordOf } from './written/values.ts'

/** The definition of one setting. `docs/reference/settings.md`, `--help` and all parsers are based on these. */
export interface Setting<Value> {
  readonly fallback: Value
  readonly about: string
  /** Form of a value for help: `<n>`, `<text>`, `A|B`. */
  readonly form: string
  /** Bounds and unit for the docs. */
  readonly bounds: string
  /** Whether `updateBrokerConfig` may change the setting at runtime. Never true for paths and programs (rule R24). */
  readonly isDynamic: boolean
  /**
   * Whether the value is left out of all output. It is read from files and the environment only, as other users of the
   * machine can see the flags of a process.
   */
  readonly isSecret: boolean
  /** Whether quotes around a value are kept, because they may be part of an existing password. */
  readonly keepsQuotes?: true
  /** Whether the value names a file or folder. */
  readonly isPath?: true
  /** @throws MqError badSetting with the name of the setting, what it must be and what it got */
  readonly parse: (name: string, text: string) => Value
  /** Formats the value for a properties file. */
  readonly print: (value: Value) => string
}

/** A value for each setting of a table. */
export type ValuesOf<Table extends Record<string, { readonly fallback: unknown }>> = {
  readonly [Name in keyof Table]: Table[Name]['fallback']
}

function badSettingError(name: string, expected: string, text: string): MqError {
  return new MqError('badSetting', `${name} must be ${expected}, got "${text.slice(0, 100)}"`)
}

export function integer(fallback: number, bounds: AmountBounds, about: string): Setting<number> {
  const { min, max, unit } = bounds
  const parse = (name: string, text: string): number => {
    const value = amountOf(text, bounds)
    if (value !== undefined) return value
    throw badSettingError(name, amountForm(text, bounds), text)
  }
  const range = `${min} to ${max}`
  return {
    fallback,
    about,
    form: '<n>',
    bounds: unit ? `${range} ${unit}` : range,
    isDynamic: false,
    isSecret: false,
    parse,
    print: String,
  }
}

export function flag(fallback: boolean, about: string): Setting<boolean> {
  const parse = (name: string, text: string): boolean => {
    const value = booleanOf(text)
    if (value !== undefined) return value
    throw badSettingError(name, 'true or false', text)
  }
  return {
    fallback,
    about,
    form: 'true|false',
    bounds: 'true, false',
    isDynamic: false,
    isSecret: false,
    parse,
    print: String,
  }
}

/** Defines a setting that is `true`, `false` or, by default, `auto`. */
export function autoFlag(about: string): Setting<boolean | 'auto'> {
  const parse = (name: string, text: string): boolean | 'auto' => {
    const value = booleanOf(text) ?? wordOf(text, ['auto'] as const)
    if (value !== undefined) return value
    throw badSettingError(name, 'true, false or auto', text)
  }
  const form = { form: 'auto|true|false', bounds: 'auto, true, false' }
  return { ...flag(false, about), ...form, fallback: 'auto', parse, print: String }
}

export function word<Word extends string>(
  fallback: Word,
  words: readonly Word[],
  about: string,
): Setting<Word> {
  const parse = (name: string, text: string): Word => {
    const value = wordOf(text, words)
    if (value !== undefined) return value
    throw badSettingError(name, `one of ${words.join(', ')}`, text)
  }
  return {
    fallback,
    about,
    form: words.join('|'),
    bounds: words.join(', '),
    isDynamic: false,
    isSecret: false,
    parse,
    print: String,
  }
}

/** Defines a text setting. @param rule pattern for the whole text, and its description */
export function text(
  fallback: string,
  about: string,
  rule: { pattern: RegExp; expected: string } = {
    pattern: /^\P{Cc}*$/u,
    expected: 'text without control characters',
  },
): Setting<string> {
  const parse = (name: string, given: string): string => {
    if (rule.pattern.test(given)) return given
    throw badSettingError(name, rule.expected, given)
  }
  return {
    fallback,
    about,
    form: '<text>',
    bounds: rule.expected,
    isDynamic: false,
    isSecret: false,
    parse,
    print: String,
  }
}

/** Defines a setting of up to `countMax` `host:port` addresses. Commas between them are normalized to `;`. */
export function addresses(about: string, countMax: number): Setting<string> {
  const bounds = countMax > 1 ? 'host:port, or several joined by ";" or ","' : 'host:port'
  const parse = (name: string, given: string): string => {
    const refusal = badSettingError(name, `${bounds}, such as localhost:9876`, given)
    try {
      const list = addressesOf(given)
      if (list.length <= countMax) return list.join(';')
    } catch (cause) {
      refusal.cause = cause
    }
    throw refusal
  }
  return { ...text('', about), bounds, parse }
}

/** Defines a setting with one `host:port` that others can connect to. It may be empty. */
export function advertisedAddressSetting(about: string, example: string): Setting<string> {
  const setting = addresses(about, 1)
  const parse = (name: string, given: string): string => {
    const refusal = badSettingError(
      name,
      `the host and port that clients connect to, such as ${example}`,
      given,
    )
    try {
      const address = setting.parse(name, given)
      if (address === '') return address
      const { host, port } = endpointOf(address)
      const isHost = /^[\w.-]+$/.test(host) || (isIP(host) === 6 && address.startsWith('['))
      if (isHost && port > 0 && !isWildcard(host)) return address
    } catch (cause) {
      refusal.cause = cause
    }
    throw refusal
  }
  return { ...setting, parse }
}

/** Defines a setting that names a file or folder. It may be empty if the default is. */
export function path(fallback: string, about: string): Setting<string> {
  const pattern = fallback === '' ? /^\P{Cc}*$/u : /^\P{Cc}+$/u
  return { ...text(fallback, about, { pattern, expected: 'a path' }), form: '<path>', isPath: true }
}

/** Marks a setting that can be changed while the broker runs. */
export function dynamic<Value>(setting: Setting<Value>): Setting<Value> {
  return { ...setting, isDynamic: true }
}

/** Defines a text setting that appears in no output, not even in errors. */
export function secret(about: string): Setting<string> {
  const setting = text('', about)
  const parse = (name: string, given: string): string => {
    if (/^\P{Cc}*$/u.test(given)) return given
    throw new MqError('badSetting', `${name} must be ${setting.bounds}`)
  }
  return { ...setting, isSecret: true, parse }
}

/** Defines a secret setting for the password of a private key. Quotes around it are kept. */
export function keyPassword(about: string): Setting<string> {
  return { ...secret(about), keepsQuotes: true }
}
