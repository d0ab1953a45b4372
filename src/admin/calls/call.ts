import { MqError } from '../../base/errors.ts'
import { shellWord } from '../../base/written/shell-word.ts'
import { flagOf, inputOf } from '../option.ts'
import type { ApiVerb } from './offers.ts'

/** Options whose values are secret and never echoed in a response. */
const SECRET_OPTIONS: ReadonlySet<string> = new Set(['password'])

/** Matches the names of secret settings, whose values are never echoed in a response. */
const SECRET_SETTING = /(secret|password|credentials|initAuthenticationUser)$/i

/** A validated request to run an admin command through the HTTP API or MCP. */
export interface Call {
  readonly offer: ApiVerb
  /** The option values as the caller sent them, by option name. */
  readonly given: Readonly<Record<string, string>>
  readonly input: Readonly<Record<string, unknown>>
  readonly isPreview: boolean
  /** Whether the call can change the cluster. Read-only modes refuse such a call. */
  readonly isChange: boolean
  readonly confirm: string | undefined
}

/**
 * Checks the options of a call with the parsers of the command line.
 * @param options strings, numbers and booleans by name; `null` counts as left out
 * @throws MqError invalidParameter
 */
export function callOf(offer: ApiVerb, options: Readonly<Record<string, unknown>>): Call {
  const { preview, confirm, ...texts } = optionTextsOf(offer, options)
  const { ownPreview, changesWith, verb } = offer
  const isAsked = preview !== undefined && offer.options.preview?.parse('preview', preview) === true
  const given = {
    ...texts,
    ...offer.fixed,
    ...(isAsked && ownPreview && { [ownPreview]: 'true' }),
  }
  const input = inputOf(verb.options, given, (name) => name)
  for (const [name, about] of Object.entries(offer.required ?? {}))
    if (!(name in given)) throw new MqError('invalidParameter', `Missing ${name}: ${about}.`)
  const changes = offer.changes && (changesWith === undefined || changesWith in given)
  const isPreview = changes && (isAsked || (ownPreview !== undefined && input[ownPreview] === true))
  return { offer, given, input, isPreview, isChange: changes && !isPreview, confirm }
}

/**
 * Converts option values to strings, as on a command line.
 * @throws MqError invalidParameter for an unknown option, a list or an object
 */
export function optionTextsOf(
  offer: Pick<ApiVerb, 'words' | 'options'>,
  options: Readonly<Record<string, unknown>>,
): Record<string, string> {
  const texts: Record<string, string> = {}
  for (const [name, value] of Object.entries(options)) {
    if (!Object.hasOwn(offer.options, name)) throw unknownOptionError(offer, name)
    if (value === null || value === undefined) continue
    if (typeof value !== 'string' && typeof value !== 'number' && typeof value !== 'boolean')
      throw new MqError('invalidParameter', `${name} must be a string, a number or a boolean.`)
    texts[name] = String(value)
  }
  return texts
}

function unknownOptionError({ words, options }: Pick<ApiVerb, 'words' | 'options'>, name: string): MqError {
  const known = Object.keys(options).join(', ') || 'none'
  return new MqError(
    'invalidParameter',
    `${words} has no option "${name.slice(0, 100)}". Its options: ${known}.`,
  )
}

/** Returns a call as a shell command. The command asks for a password, and a secret setting's value is `***`. */
export function commandOf({ offer: { verb, words }, given, input }: Call): string {
  const flags = Object.entries(verb.options).flatMap(([name, { fallback, form }]) => {
    const text = given[name]
    if (text === undefined || verb.positional.includes(name)) return []
    if (SECRET_OPTIONS.has(name)) return [`--${flagOf(name)}-file -`]
    if (form === '') return input[name] === fallback ? [] : [booleanFlagOf(name, input[name] === true)]
    return [`--${flagOf(name)}${text.startsWith('-') ? '=' : ' '}${shellWord(text)}`]
  })
  const shown =
    words === 'broker set' && SECRET_SETTING.test(given.name ?? '') ? { ...given, value: '***' } : given
  const values = verb.positional.flatMap((name) => shown[name] ?? [])
  const quoted = values.map(shellWord)
  const rest = values.some((value) => value.startsWith('-'))
    ? [...flags, '--', ...quoted]
    : [...quoted, ...flags]
  return ['ternmq', words, ...rest].join(' ')
}

function booleanFlagOf(name: string, isOn: boolean): string {
  return `--${isOn ? '' : 'no-'}${flagOf(name)}`
}
