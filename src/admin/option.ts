import { MqError } from '../base/errors.ts'
import { type AmountBounds, amountForm, amountOf, durationMsOf } from '../base/written/amounts.ts'
import { booleanOf, wordOf } from '../base/written/values.ts'
import { permissionOf } from '../protocol/model/permission.ts'

/** An option of a verb. Command line, REST and docs are based on these. */
export interface Option<Value> {
  readonly about: string
  /** Form of a value: `<n>`, `<topic>`, `A|B`. Empty for a switch. */
  readonly form: string
  readonly isRequired: boolean
  /** Default value. */
  readonly fallback: Value | undefined
  /**
   * @param name the option as the user types it, such as `--queues`
   * @throws MqError invalidParameter with the name, what the value must be and what it is
   */
  readonly parse: (name: string, text: string) => Value
  /** Joins the values of a flag that is given several times. Default: different ones are refused. */
  readonly joiner?: string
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

/** A required text. */
export function required(form: string, about: string): Option<string> {
  return { about, form: `<${form}>`, isRequired: true, fallback: undefined, parse: (_, value) => value }
}

/** An optional text. */
export function text(form: string, about: string): Option<string | undefined> {
  return { ...required(form, about), isRequired: false }
}

/** The same option, but it may be left out. */
export function optional<Value>(option: Option<Value>): Option<Value | undefined> {
  return { ...option, isRequired: false }
}

/** An optional list of texts. Its flag can be given several times. */
export function joined(joiner: string, form: string, about: string): Option<string | undefined> {
  return { ...text(form, `${about}. Can be repeated`), joiner }
}

/** The entries of a list with commas. */
export function partsOf(list: string): string[] {
  return list.split(',').flatMap((part) => (part.trim() === '' ? [] : [part.trim()]))
}

/** An optional text with a default. */
export function textOr(fallback: string, form: string, about: string): Option<string> {
  return { ...required(form, about), isRequired: false, fallback }
}

export function flag(about: string): Option<boolean> {
  const parse = (name: string, value: string): boolean => {
    const parsed = booleanOf(value)
    if (parsed !== undefined) return parsed
    throw bad(name, 'true or false', value)
  }
  return { about, form: '', isRequired: false, fallback: false, parse }
}

export function integer(fallback: number, bounds: AmountBounds, about: string): Option<number> {
  return { ...integerOption(bounds, about), fallback, isRequired: false }
}

/** An optional integer. */
export function optionalInteger(bounds: AmountBounds, about: string): Option<number | undefined> {
  return { ...integerOption(bounds, about), isRequired: false }
}

/** A required integer. */
export function requiredInteger(bounds: AmountBounds, about: string): Option<number> {
  return integerOption(bounds, about)
}

/** An optional `true` or `false`, as text. */
export function optionalBoolean(about: string): Option<string | undefined> {
  const parse = (name: string, value: string): string => String(flag(about).parse(name, value))
  return { ...text('true|false', about), parse }
}

/** Permissions of a topic, as a number or as tables show them. */
export function permission(about: string): Option<number> {
  const parse = (name: string, value: string): number => {
    const perm = permissionOf(value)
    if (perm !== undefined) return perm
    throw bad(name, 'an integer from 0 to 7, or letters such as RW, R or W', value)
  }
  return { about, form: '<n>', isRequired: true, fallback: undefined, parse }
}

/** One of several words, in capital or small letters. */
export function oneOf<const Word extends string>(
  fallback: Word,
  words: readonly Word[],
  about: string,
): Option<Word> {
  const parse = (name: string, value: string): Word => {
    const found = wordOf(value, words)
    if (found !== undefined) return found
    throw bad(name, `one of ${words.join(', ')}`, value)
  }
  return { about, form: words.join('|'), isRequired: false, fallback, parse }
}

export function optionalOneOf<const Word extends string>(
  words: readonly Word[],
  about: string,
): Option<Word | undefined> {
  return { ...oneOf(words[0] as Word, words, about), fallback: undefined }
}

/** Forms of a time on the command line, for help. */
const TIME_FORMS =
  'now, now-1h, -30m, seconds or milliseconds since 1970, or 2026-11-26 18:00, local unless it has a zone'

/**
 * A time as the user has typed it, for `timeMs`.
 * @param words further values that are allowed, such as `earliest`
 */
export function moment(about: string, words: readonly string[] = []): Option<string | undefined> {
  const parse = (name: string, value: string): string => {
    if (words.includes(value) || !Number.isNaN(timeMs(value, 0))) return value
    const examples = ['now-1d', '2026-12-18', ...words.slice(0, 1)].join(', ').replace(/, ([^,]*)$/, ' or $1')
    throw new MqError('invalidParameter', `${name}: "${value.slice(0, 100)}" is not a time. Use ${examples}.`)
  }
  return { about: `${about} (${TIME_FORMS})`, form: '<time>', isRequired: false, fallback: undefined, parse }
}

/**
 * Converts a value of `moment` to milliseconds since 1970.
 * @returns NaN for a text that is not a time
 */
export function timeMs(value: string, nowMs: number): number {
  // a date without dashes would be a time in 1970, or far ahead
  if (/^20\d\d(0[1-9]|1[0-2])[0-3]\d(\d\d){0,3}$/.test(value)) return Number.NaN
  // a year or an offset would be a time in 1970
  if (/^\d{1,9}$/.test(value) && Number(value) > 0) return Number.NaN
  // as milliseconds, ten digits would be in 1970
  if (/^\d{1,16}$/.test(value)) return Number(value) * (value.length === 10 ? 1000 : 1)
  if (value === 'now') return nowMs
  const [, ago] = /^(?:now)?-(.{1,12})$/.exec(value) ?? []
  if (ago !== undefined) return nowMs - Math.round(durationMsOf(ago) ?? Number.NaN)
  // mqadmin uses 2026-11-26#18:00:00:000, and tables have a space
  const [, day, time = '00:00'] = /^(\d{4}-\d\d-\d\d)(?:[T# ](.+))?$/.exec(value) ?? []
  const isoTime = time
    .replace(/^\d:/, '0$&')
    .replace(/:(\d{3})$/, '.$1')
    .replace(/ (?=[+Z-])/, '')
  // with a time and without a zone, `Date.parse` uses that of this machine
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
    throw bad(name, amountForm(value, bounds), value)
  }
  return { about, form: '<n>', isRequired: true, fallback: undefined, parse }
}

function bad(name: string, expected: string, value: string): MqError {
  return new MqError('invalidParameter', `${name} must be ${expected}, got "${value.slice(0, 100)}"`)
}

/** The flag of an option without its dashes: `read-queues` for `readQueues`. */
export function flagOf(name: string): string {
  return name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)
}
