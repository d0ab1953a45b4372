import { MqError } from '../base/errors.ts'
import { type AmountBounds, amountForm, amountOf, durationMsOf } from '../base/written/amounts.ts'
import { booleanOf, wordOf } from '../base/written/values.ts'
import { permissionOf } from '../protocol/model/permission.ts'

/** An option of an admin command. The CLI, the REST API and the docs are all derived from these definitions. */
export interface Option<Value> {
  readonly about: string
  /** The value placeholder in help: `<n>`, `<topic>`, `A|B`. Empty for a boolean flag. */
  readonly form: string
  readonly isRequired: boolean
  /** Default value. */
  readonly fallback: Value | undefined
  /**
   * @param name the option as the user types it, such as `--queues`
   * @throws MqError invalidParameter with the name, what the value must be and what it is
   */
  readonly parse: (name: string, text: string) => Value
  /** The separator that joins the values of a repeated flag. Default: differing values are refused. */
  readonly joiner?: string
  /** Whether the value can name a resource of a module, such as `Queue:jobs`, which is then not translated. */
  readonly takesResources?: boolean
}

export type OptionTable = Readonly<Record<string, Option<unknown>>>

/** The values of options, by name. */
export type InputOf<Options extends OptionTable> = {
  readonly [Name in keyof Options]: Options[Name] extends Option<infer Value> ? Value : never
}

/**
 * Parses the texts of options, and adds the defaults of the others.
 * @param labelOf an option as the user writes it, for errors
 * @throws MqError invalidParameter for a missing or invalid option
 */
export function inputOf(
  options: OptionTable,
  given: Readonly<Record<string, string>>,
  labelOf: (name: string) => string,
): Record<string, unknown> {
  const input: Record<string, unknown> = {}
  for (const [name, option] of Object.entries(options)) {
    const text = given[name]
    if (text !== undefined) input[name] = option.parse(labelOf(name), text)
    else if (option.isRequired)
      throw new MqError('invalidParameter', `Missing ${labelOf(name)}: ${option.about}`)
    else input[name] = option.fallback
  }
  return input
}

/** Defines a required string option. */
export function required(form: string, about: string): Option<string> {
  return { about, form: `<${form}>`, isRequired: true, fallback: undefined, parse: (_, value) => value }
}

/** Defines an optional string option. */
export function text(form: string, about: string): Option<string | undefined> {
  return { ...required(form, about), isRequired: false }
}

/** Returns an optional version of an option. */
export function optional<Value>(option: Option<Value>): Option<Value | undefined> {
  return { ...option, isRequired: false }
}

/** Defines an optional list option, whose flag can be repeated. */
export function listOption(joiner: string, form: string, about: string): Option<string | undefined> {
  return { ...text(form, `${about}. Can be repeated`), joiner }
}

/** Splits a comma-separated list. */
export function splitCommaList(list: string): string[] {
  return list.split(',').flatMap((part) => (part.trim() === '' ? [] : [part.trim()]))
}

/** Defines a string option with a default value. */
export function textOr(fallback: string, form: string, about: string): Option<string> {
  return { ...required(form, about), isRequired: false, fallback }
}

export function flag(about: string): Option<boolean> {
  const parse = (name: string, value: string): boolean => {
    const parsed = booleanOf(value)
    if (parsed !== undefined) return parsed
    throw invalidValueError(name, 'true or false', value)
  }
  return { about, form: '', isRequired: false, fallback: false, parse }
}

export function integer(fallback: number, bounds: AmountBounds, about: string): Option<number> {
  return { ...integerOption(bounds, about), fallback, isRequired: false }
}

export function optionalInteger(bounds: AmountBounds, about: string): Option<number | undefined> {
  return { ...integerOption(bounds, about), isRequired: false }
}

export function requiredInteger(bounds: AmountBounds, about: string): Option<number> {
  return integerOption(bounds, about)
}

/** Defines an optional option that accepts `true` or `false`, and keeps it as a string. */
export function optionalBoolean(about: string): Option<string | undefined> {
  const parse = (name: string, value: string): string => String(flag(about).parse(name, value))
  return { ...text('true|false', about), parse }
}

/** Defines an option for a topic's read and write permission, given as a number or as letters such as `RW`. */
export function permission(about: string): Option<number> {
  const parse = (name: string, value: string): number => {
    const perm = permissionOf(value)
    if (perm !== undefined) return perm
    throw invalidValueError(name, 'an integer from 0 to 7, or letters such as RW, R or W', value)
  }
  return { about, form: '<n>', isRequired: true, fallback: undefined, parse }
}

/** Defines an option that accepts one of several words, ignoring case. */
export function oneOf<const Word extends string>(
  fallback: Word,
  words: readonly Word[],
  about: string,
): Option<Word> {
  const parse = (name: string, value: string): Word => {
    const found = wordOf(value, words)
    if (found !== undefined) return found
    throw invalidValueError(name, `one of ${words.join(', ')}`, value)
  }
  return { about, form: words.join('|'), isRequired: false, fallback, parse }
}

export function optionalOneOf<const Word extends string>(
  words: readonly Word[],
  about: string,
): Option<Word | undefined> {
  return { ...oneOf(words[0] as Word, words, about), fallback: undefined }
}

/** The accepted time formats, as shown in the help text. */
const TIME_FORMS =
  'now, now-1h, -30m, seconds or milliseconds since 1970, or 2026-11-26 18:00, local unless it has a zone'

/**
 * Defines a time option. The value stays a string, which `timeMs` converts.
 * @param words further values that are allowed, such as `earliest`
 */
export function timeOption(about: string, words: readonly string[] = []): Option<string | undefined> {
  const parse = (name: string, value: string): string => {
    if (words.includes(value) || !Number.isNaN(timeMs(value, 0))) return value
    const examples = ['now-1d', '2026-12-18', ...words.slice(0, 1)].join(', ').replace(/, ([^,]*)$/, ' or $1')
    throw new MqError('invalidParameter', `${name}: "${value.slice(0, 100)}" is not a time. Use ${examples}.`)
  }
  return { about: `${about} (${TIME_FORMS})`, form: '<time>', isRequired: false, fallback: undefined, parse }
}

/**
 * Converts the value of a time option to milliseconds since 1970.
 * @returns NaN for a text that is not a time
 */
export function timeMs(value: string, nowMs: number): number {
  // Reject a date without dashes, which would be read as a time in 1970 or far in the future.
  if (/^20\d\d(0[1-9]|1[0-2])[0-3]\d(\d\d){0,3}$/.test(value)) return Number.NaN
  // Reject small numbers, such as a year or an offset, which would be read as a time in 1970.
  if (/^\d{1,9}$/.test(value) && Number(value) > 0) return Number.NaN
  // Read ten digits as Unix seconds, because as milliseconds they would be a time in 1970.
  if (/^\d{1,16}$/.test(value)) return Number(value) * (value.length === 10 ? 1000 : 1)
  if (value === 'now') return nowMs
  const [, ago] = /^(?:now)?-(.{1,12})$/.exec(value) ?? []
  if (ago !== undefined) return nowMs - Math.round(durationMsOf(ago) ?? Number.NaN)
  // Accept mqadmin's form 2026-11-26#18:00:00:000, and the form with a space that tables print.
  const [, day, time = '00:00'] = /^(\d{4}-\d\d-\d\d)(?:[T# ](.+))?$/.exec(value) ?? []
  const isoTime = time
    .replace(/^\d:/, '0$&')
    .replace(/:(\d{3})$/, '.$1')
    .replace(/ (?=[+Z-])/, '')
  // Given a time without a zone, `Date.parse` uses this machine's zone.
  return day && isDay(day) ? Date.parse(`${day}T${isoTime}`) : Number.NaN
}

/** Whether a day exists. `Date.parse` converts 2026-02-30 to March 2. */
function isDay(text: string): boolean {
  const [year = 0, month = 0] = text.split('-').map(Number)
  const lastDayMs = Date.UTC(year, month, 0)
  return Date.parse(`${text}T00:00:00Z`) <= lastDayMs
}

function integerOption(bounds: AmountBounds, about: string): Option<number> {
  const parse = (name: string, value: string): number => {
    const number = amountOf(value, bounds)
    if (number !== undefined) return number
    throw invalidValueError(name, amountForm(value, bounds), value)
  }
  return { about, form: '<n>', isRequired: true, fallback: undefined, parse }
}

function invalidValueError(name: string, expected: string, value: string): MqError {
  return new MqError('invalidParameter', `${name} must be ${expected}, got "${value.slice(0, 100)}"`)
}

/** The flag of an option without its dashes: `read-queues` for `readQueues`. */
export function flagOf(name: string): string {
  return name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)
}
