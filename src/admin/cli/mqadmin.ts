import { highestOf } from '../../base/lists.ts'
import type { MqadminAlias, Verb } from '../verb.ts'
import { targetOf } from './contexts.ts'
import type { CliEnvironment } from './environment.ts'
import { ExitCode, runVerb } from './run-verb.ts'
import { show, showError } from './screen.ts'

/** The global options that come before `mqadmin` on the command line. */
interface GlobalOptions {
  readonly namesrv: string | undefined
  readonly context: string | undefined
  readonly isJson: boolean
}

/**
 * Runs `mqadmin <sub-command> <flags>` through the equivalent TernMQ command.
 * @returns the exit code
 */
export async function runMqadmin(
  argv: readonly string[],
  before: GlobalOptions,
  environment: CliEnvironment,
): Promise<number> {
  const verbs = await environment.commands.all()
  // In RocketMQ, `mqadmin help updateTopic` prints the flags of that sub-command.
  const [name = 'help', ...rest] = argv[0] === 'help' && argv.length > 1 ? [...argv.slice(1, 2), '-h'] : argv
  const found = findAlias(verbs, name)
  if (!found) {
    const isHelp = ['help', '-h', '--help'].includes(name)
    if (isHelp) show(environment, helpText(verbs))
    else showError(environment, `ternmq: unknown sub-command ${name}. ternmq mqadmin help lists all.\n`)
    return isHelp ? ExitCode.OK : ExitCode.USAGE
  }
  const { verb, alias } = found
  const parsed = parseFlags(alias, verb, rest)
  if (parsed === 'help') {
    show(environment, usageOf(alias, verb))
    return ExitCode.OK
  }
  if (typeof parsed === 'string') {
    showError(environment, `ternmq mqadmin ${name}: ${parsed}\n${usageOf(alias, verb)}`)
    return ExitCode.USAGE
  }
  const target = await targetOf(environment, {
    namesrv: parsed.namesrv ?? before.namesrv,
    context: before.context,
  })
  const labelOf = (option: string): string => flagOf(alias, option)
  const options = {
    ...target,
    isJson: before.isJson,
    isSure: true,
    isMissingNameOk: true,
    showsAliases: true,
    labelOf,
  }
  return runVerb(verb, parsed.given, { options, environment })
}

/** An mqadmin sub-command, with the equivalent TernMQ command and the mapping from its flags to options. */
export interface MqadminEntry {
  readonly name: string
  /** The equivalent TernMQ command, such as `topic create`. */
  readonly verb: string
  readonly flags: MqadminAlias['flags']
}

/** All mqadmin sub-commands, by name. */
export function mqadminEntries(verbs: readonly Verb[]): MqadminEntry[] {
  return verbs
    .flatMap((verb) => mqadminEntriesOf(verb))
    .toSorted((one, other) => (one.name.toLowerCase() < other.name.toLowerCase() ? -1 : 1))
}

function mqadminEntriesOf({ noun, name, mqadmin }: Verb): MqadminEntry[] {
  return mqadmin.map((alias) => ({ ...alias, verb: noun === '' ? name : `${noun} ${name}` }))
}

function findAlias(verbs: readonly Verb[], name: string): { verb: Verb; alias: MqadminAlias } | undefined {
  const wanted = name.toLowerCase()
  for (const verb of verbs) {
    const alias = verb.mqadmin.find((each) => each.name.toLowerCase() === wanted)
    if (alias) return { verb, alias }
  }
  return undefined
}

/** The help flags, which every sub-command accepts. */
const HELP_FLAGS: ReadonlySet<string> = new Set(['h', 'help'])
const NAMESRV_FLAGS: ReadonlySet<string> = new Set(['n', 'namesrvAddr'])

/** The key under which the parsed NameServer address is kept. It cannot collide with an option name. */
const NAMESRV_KEY = '-n'

interface ParsedFlags {
  readonly given: Readonly<Record<string, string>>
  readonly namesrv: string | undefined
}

/** Parses mqadmin flags into options. Returns an error text for wrong flags, or `help` if help is requested. */
function parseFlags(alias: MqadminAlias, verb: Verb, argv: readonly string[]): ParsedFlags | string {
  const texts: Record<string, string> = {}
  for (const { word, flag, value } of flagsIn(argv)) {
    if (flag === undefined) return `"${word}" has no flag before it`
    if (HELP_FLAGS.has(flag)) return 'help'
    const name = NAMESRV_FLAGS.has(flag) ? NAMESRV_KEY : optionOf(alias, flag)
    if (name === undefined) return `unknown flag ${word}`
    const problem = addFlagValue(texts, name, optionValueOf(verb, name, value))
    if (problem !== undefined) return `${word} ${problem}`
  }
  const { [NAMESRV_KEY]: namesrv, ...given } = texts
  const missing = firstMissingOption(verb, given)
  return missing === undefined ? { given, namesrv } : `${flagOf(alias, missing)} is missing`
}

/** Records the value of one flag for its option. Returns an error text if the flag is invalid. */
function addFlagValue(
  texts: Record<string, string>,
  option: string,
  text: string | undefined,
): string | undefined {
  if (option === '') return undefined
  if (text === undefined) return 'needs a value'
  if ((texts[option] ?? text) !== text) return 'is given twice with different values'
  texts[option] = text
  return undefined
}

/** Returns an option's value from an mqadmin flag; undefined if missing. Boolean flags may have a value there. */
function optionValueOf(verb: Verb, option: string, value: string | undefined): string | undefined {
  if (verb.options[option]?.form !== '') return value
  return value === 'false' ? value : 'true'
}

/** The first required option that is missing. */
function firstMissingOption(verb: Verb, given: Readonly<Record<string, string>>): string | undefined {
  return Object.keys(verb.options).find((name) => verb.options[name]?.isRequired && !(name in given))
}

/**
 * A command-line word. `flag` is its name without dashes, or undefined if it is no flag. `word` is shown in errors, so
 * it omits the text after `=`, which can be a secret.
 */
interface GivenFlag {
  readonly word: string
  readonly flag: string | undefined
  readonly value: string | undefined
}

/** Splits a command line into flags: `-t orders`, `-t=orders`, `--topic orders`, `-s`. A negative number is a value. */
function* flagsIn(argv: readonly string[]): Generator<GivenFlag> {
  for (let at = 0; at < argv.length; at++) {
    const word = argv[at] ?? ''
    const [flag = '', inline] = word.replace(/^--?/, '').split(/=(.*)/s, 2)
    const next = argv[at + 1]
    const hasValue = inline === undefined && next !== undefined && !/^-[A-Za-z-]/.test(next)
    if (hasValue) at++
    yield {
      word: word.replace(/=.*/s, '=...'),
      flag: word.startsWith('-') ? flag : undefined,
      value: inline ?? (hasValue ? next : undefined),
    }
  }
}

/** The mqadmin flag for an option, or the name of the option if there is none. */
function flagOf({ flags }: MqadminAlias, option: string): string {
  const entry = Object.entries(flags).find(([, name]) => name === option)
  return entry ? flagText(entry[0].split(',')[0] ?? '') : option
}

function optionOf(alias: MqadminAlias, flag: string): string | undefined {
  const entry = Object.entries(alias.flags).find(([names]) => names.split(',').includes(flag))
  return entry?.[1]
}

function usageOf({ name, flags }: MqadminAlias, verb: Verb): string {
  const lines = Object.entries(flags).map(([names, option]) => {
    const shown = names.split(',').map(flagText)
    const about = option === '' ? 'accepted without effect' : verb.options[option]?.about
    return `  ${shown.join(', ').padEnd(36)}${about ?? ''}\n`
  })
  return `mqadmin ${name}: ${verb.about} (ternmq ${verb.noun} ${verb.name})\n${lines.join('')}`
}

/** A flag with its dashes, as in mqadmin: `-t`, `-qn`, `--topic`. */
export function flagText(flag: string): string {
  return flag.length <= 2 ? `-${flag}` : `--${flag}`
}

function helpText(verbs: readonly Verb[]): string {
  const entries = mqadminEntries(verbs)
  const width = highestOf(entries.map((entry) => entry.name.length))
  const lines = entries.map((entry) => `  ${entry.name.padEnd(width)}  ternmq ${entry.verb}\n`)
  return `Usage: ternmq mqadmin <sub-command> <flags>\n\nSub-commands, and the TernMQ commands for the same:\n${lines.join('')}`
}
