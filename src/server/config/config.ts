import { MqError } from '../../base/errors.ts'
import type { Logger } from '../../base/host.ts'
import { firstFew } from '../../base/written/first-few.ts'
import {
  hasJoinedLine,
  likelyMistakeOf,
  ODD_PATH_USED,
  plainPath,
  unquoted,
  windowsPath,
  withSlashes,
} from '../../base/written/odd-text.ts'
import { REPLACEMENT_CHAR, SAVE_AS_UTF8 } from '../../base/written/text.ts'
import type { SettingTable } from '../../modules/contract/protocol.ts'
import { isNamesrvSetting, namesrvValuesOf } from '../../nameserver/namesrv-config.ts'
import { clientVariables } from './client-variables.ts'
import { isKubernetesVariable } from './kubernetes-variables.ts'
import {
  type Config,
  isSettingName,
  namesOf,
  type SettingName,
  securitySettingNames,
  settingOf,
} from './settings.ts'
import { currentNameOf, refuseMisspelt, refuseUnsupported, suggestSetting } from './unsupported-settings.ts'

/** Where a setting's value came from, for docs and errors. */
export type SettingSource = 'flag' | 'environment' | 'run time' | 'file' | 'default'

/** The unparsed setting values from each source: flags, environment, runtime changes and file. */
export interface RawSettings {
  /** The known settings. Default: those of the server and its built-in protocols. */
  readonly table?: SettingTable
  /** Paths of the runtime changes file and the settings file, for error messages. */
  readonly paths: Readonly<Record<'run time' | 'file', string>>
  readonly flags: Readonly<Record<string, string>>
  readonly environment: Readonly<Record<string, string>>
  readonly runTime: Readonly<Record<string, string>>
  readonly file: Readonly<Record<string, string>>
  /** The raw text of the settings file's values that contain a backslash, which parsing as properties removes. */
  readonly backslashes?: Readonly<Record<string, string>>
  /** `line:column` of the settings in the file, for errors. */
  readonly places?: Readonly<Record<string, string>>
  /** Keys in the settings file that have no value. */
  readonly empty?: readonly string[]
  /** Keys that the file sets twice with different values, each with the earlier `line:column`. */
  readonly repeated?: Readonly<Record<string, string>>
  /** Tests whether a file or folder exists. Default: always false. */
  readonly isThere?: (path: string) => boolean
  /** Whether to treat paths as Windows paths. Default: true on Windows. */
  readonly isWindows?: boolean
}

/**
 * Combines the settings from all sources; the first source that has a setting is used. Unknown keys
 * of a file are logged once, and are kept for tools that read the configuration. Unknown flags are
 * refused.
 * @throws MqError badSetting with the first setting that is unknown or invalid, and where it was
 *   given
 */
export function readConfig(
  given: RawSettings,
  log: Logger,
): { config: Config; sources: ReadonlyMap<SettingName, SettingSource> } {
  const inFile = (name: string): string => `in ${positionInFile(name, given)}`
  refuseUnsupported(given.file, inFile)
  const unknown = [...Object.keys(given.file), ...(given.empty ?? [])].filter(
    (name) => !isSettingName(name, given.table) && !isNamesrvSetting(name),
  )
  checkNamesrvKeys(given)
  refuseMisspelt(unknown, inFile)
  if (unknown.length > 0)
    log.warn(
      { unknown: firstFew(unknown) },
      `ignored unknown settings in ${given.paths.file}: ${firstFew(unknown, withSuggestion).join(', ')}`,
    )
  for (const name of Object.keys(given.flags)) {
    if (!isSettingName(name, given.table)) throw new MqError('badSetting', `unknown setting ${name}`)
  }
  const config: Partial<Record<SettingName, unknown>> = {}
  const found = new Map<SettingName, SettingSource>()
  for (const name of namesOf(given.table)) {
    const { source, value } = readSetting(name, given, log)
    found.set(name, source)
    config[name] = value
    if (source === 'run time') warnOfRuntimeOverride(name, value, given, log)
    if (source === 'default') refuseEmptySecuritySetting(name, given)
  }
  warnOfRepeatedKeys(given, log)
  return { config: config as Config, sources: found }
}

/** Validates the NameServer's keys here, because the NameServer cannot report their line numbers. */
function checkNamesrvKeys(given: RawSettings): void {
  for (const [name, text] of Object.entries(given.file))
    try {
      namesrvValuesOf({ [name]: text })
    } catch (error) {
      if (!(error instanceof MqError)) throw error
      throw new MqError(error.kind, `${error.message} (given in ${positionInFile(name, given)})`, {
        cause: error,
      })
    }
}

/** Refuses a security setting with an empty value, because its default would leave the broker unprotected. */
function refuseEmptySecuritySetting(name: SettingName, given: RawSettings): void {
  if (!given.empty?.includes(name) || !securitySettingNames.includes(name)) return
  throw new MqError(
    'badSetting',
    `${name} has no value: give it one, or remove the line. Put a value that begins with # in quotes (given in ${positionInFile(name, given)})`,
  )
}

/** Warns of keys set twice; the last line wins, as in RocketMQ. Values are not logged, as they can be secrets. */
function warnOfRepeatedKeys(given: RawSettings, log: Logger): void {
  for (const [name, place] of Object.entries(given.repeated ?? {}))
    log.warn(
      { name },
      `${name} has different values in ${given.paths.file}:${place} and ${positionInFile(currentNameOf(name), given)}. The later one counts: remove one of the lines`,
    )
}

/** Warns if a runtime change overrides the file's value. RocketMQ users expect a later file edit to win. */
function warnOfRuntimeOverride(name: SettingName, value: unknown, given: RawSettings, log: Logger): void {
  const [changed, written] = [settingOf(name, given.table).print(value), given.file[name]]
  if (written === undefined || unquoted(written.trim()).toLowerCase() === changed.toLowerCase()) return
  log.warn(
    { name },
    `${name} is ${changed}, as it was changed at run time (${given.paths['run time']}), and not ${written.trim()} as in ${positionInFile(name, given)}. ` +
      `Correct the file, or run: ternmq broker set ${name} <value>`,
  )
}

/** Appends "did you mean ...?" to an unknown setting name, if a similar setting exists. */
function withSuggestion(unknown: string): string {
  const meant = suggestSetting(unknown)
  return meant === undefined ? unknown : `${unknown} (did you mean ${meant}?)`
}

/** The sources of settings, highest precedence first. */
const SOURCES = [
  { source: 'flag', field: 'flags' },
  { source: 'environment', field: 'environment' },
  { source: 'run time', field: 'runTime' },
  { source: 'file', field: 'file' },
] as const

/**
 * Reads one setting from the first source that has it.
 * @throws MqError badSetting
 */
export function readSetting<Name extends SettingName>(
  name: Name,
  given: RawSettings,
  log?: Logger,
): { source: SettingSource; value: Config[Name] } {
  const found = SOURCES.find(({ field }) => given[field][name] !== undefined)
  const source = found?.source ?? 'default'
  const setting = settingOf(name, given.table)
  const text = found && given[found.field][name]
  if (text === undefined) return { source, value: setting.fallback as Config[Name] }
  try {
    const meantOf = setting.isSecret ? normalizeSecret : normalizeValue
    const meant = meantOf(name, text.trim(), { given, source, log })
    const value = setting.isPath && usesWindowsPaths(given) ? withSlashes(meant) : meant
    return { source, value: setting.parse(name, value) as Config[Name] }
  } catch (error) {
    if (!(error instanceof MqError)) throw error
    const place = describeSource(name, source, given)
    throw new MqError(error.kind, `${error.message} (${place})`, { cause: error })
  }
}

/** The source of a setting's text, with the context for errors and warnings. */
interface TextSource {
  readonly given: RawSettings
  readonly source: SettingSource
  readonly log: Logger | undefined
}

/**
 * Removes quotes around a value, and refuses values that are certainly a mistake.
 * @throws MqError badSetting
 */
function normalizeValue(name: SettingName, parsed: string, from: TextSource): string {
  const isPath = settingOf(name, from.given.table).isPath ?? false
  const { backslashes } = from.given
  const isWindows = usesWindowsPaths(from.given)
  const source = isPath && from.source === 'file' ? backslashes?.[name] : undefined
  const isAsWritten = isWindows && source !== undefined && !hasJoinedLine(source)
  const text = isAsWritten ? windowsPath(source).trim() : parsed
  const written = isAsWritten ? undefined : source
  const plain = unquoted(text)
  const oddity =
    written === undefined
      ? (likelyMistakeOf(plain, isPath, isWindows) ?? likelyFolderMistake(name, plain, from))
      : backslashMistake(written)
  if (oddity === undefined && plain === text) return text
  if (isPath && isPathUsedLiterally(name, text, from)) return text
  if (oddity === undefined) return plain
  const hint = isPath ? '. To use the name unchanged, add --accept-odd-paths true' : ''
  const shown = (written ?? text).replace(/:\/\/.*@/s, '://***@')
  throw new MqError('badSetting', `${name} is "${shown.slice(0, 200)}": ${oddity}${hint}`)
}

/** Removes quotes around a secret. Any text is valid, so a likely mistake only logs a warning, without the secret. */
function normalizeSecret(name: SettingName, text: string, { given, source, log }: TextSource): string {
  if (text.includes(REPLACEMENT_CHAR))
    throw new MqError('badSetting', `${name} cannot be read: ${SAVE_AS_UTF8}`)
  const plain = unquoted(text)
  const warn = (problem: string): void =>
    log?.warn({ name }, `${name} ${problem} (${describeSource(name, source, given)})`)
  // Skip the typo check for JSON secrets, because parsing them reveals mistakes later.
  if (!plain.startsWith('{')) {
    if (/\s#/.test(plain))
      warn('has a #. The text after it is a part of the secret: write comments on their own line')
    if (source === 'file' && given.backslashes?.[name] !== undefined)
      warn('has a single \\, which is not a part of the secret: write \\\\, or remove it')
  }
  return settingOf(name, given.table).keepsQuotes ? text : plain
}

function usesWindowsPaths({ isWindows = process.platform === 'win32' }: RawSettings): boolean {
  return isWindows
}

function backslashMistake(written: string): string {
  return hasJoinedLine(written)
    ? 'the \\ at its end joins the next line. Remove it'
    : 'a single backslash is removed. Write / or \\\\'
}

/** Describes a likely mistake in a path setting, judging by which folders exist. Undefined if there is none. */
function likelyFolderMistake(
  name: SettingName,
  text: string,
  { given, source }: TextSource,
): string | undefined {
  if (name === 'storePathRootDir' && text.includes(','))
    return 'only one folder is allowed. storePathCommitLog accepts several'
  const { isThere = () => false } = given
  const [before = ''] = text.split('#')
  if (
    settingOf(name, given.table).isPath &&
    before !== text &&
    !isThere(text) &&
    /[^/]$/.test(before) &&
    isThere(before)
  )
    return `${before} exists, so this looks like a comment. Comments must be on their own line`
  // Java reads properties files as Latin-1, so RocketMQ may have used a garbled folder name.
  const inJava = Buffer.from(text).toString('latin1')
  const isMoved = settingOf(name, given.table).isPath && source === 'file' && inJava !== text
  if (!isMoved || isThere(text) || !isThere(inJava)) return undefined
  return `RocketMQ reads the file as ISO 8859-1 and has used the folder "${inJava}". Rename that folder`
}

/** Whether a path that looks mistyped is used as written: if the user allows it, or it exists and may hold messages. */
function isPathUsedLiterally(name: SettingName, text: string, { given, log }: TextSource): boolean {
  if (readSetting('acceptOddPaths', given).value) return true
  const { isThere = () => false } = given
  if (!isThere(text)) return false
  const plain = plainPath(unquoted(text))
  if (plain !== text && isThere(plain)) {
    throw new MqError('badSetting', `${name} can mean "${text}" or ${plain}, and both exist: rename one`)
  }
  log?.warn({ name, path: text }, ODD_PATH_USED)
  return true
}

/** Describes where a value was given, for errors. */
function describeSource(name: SettingName, source: SettingSource, given: RawSettings): string {
  switch (source) {
    case 'flag':
      return `given by --${flagName(name)}`
    case 'environment':
      return `given by ${environmentNames(name).join(' or ')}`
    case 'run time':
      return `given in ${given.paths[source]}`
    case 'file':
      return `given in ${positionInFile(name, given)}`
    case 'default':
      return 'the default'
  }
}

function positionInFile(name: string, { paths, places }: RawSettings): string {
  return places?.[name] === undefined ? paths.file : `${paths.file}:${places[name]}`
}

/** Returns a setting's environment variable, such as TERNMQ_LISTEN_PORT for `listenPort`. */
export function environmentName(name: string): string {
  return `TERNMQ_${wordsOf(name).join('_').toUpperCase()}`
}

/** Returns a setting's flag without the leading dashes, such as listen-port for `listenPort`. */
export function flagName(name: string): string {
  return wordsOf(name).join('-').toLowerCase()
}

/** Returns a setting's environment variables in order of precedence, including RocketMQ's NAMESRV_ADDR. */
function environmentNames(name: SettingName): string[] {
  const own = environmentName(name)
  return name === 'namesrvAddr' ? [own, 'NAMESRV_ADDR'] : [own]
}

/**
 * Reads settings from the environment. Unknown TERNMQ_ variables are logged once, as they may be misspelt.
 * @throws MqError badSetting for a refused RocketMQ setting, or a likely misspelling of a data folder setting
 */
export function environmentSettings(
  environment: Readonly<Record<string, string | undefined>>,
  log: Logger,
  table?: SettingTable,
): Record<string, string> {
  const found: Record<string, string> = {}
  const given = Object.keys(environment).filter(
    (name) =>
      (name.startsWith('TERNMQ_') || name === 'NAMESRV_ADDR') &&
      !isKubernetesVariable(name, environment[name] ?? ''),
  )
  if (given.length === 0) return found
  const known = new Set<string>(Object.values(clientVariables))
  for (const name of namesOf(table)) {
    for (const variable of environmentNames(name)) {
      known.add(variable)
      const value = environment[variable]
      if (value !== undefined && !isKubernetesVariable(variable, value)) found[name] ??= value
    }
  }
  const unknown = given.filter((name) => !known.has(name))
  for (const name of unknown) refuseUnsupported({ [name]: environment[name] ?? '' }, () => `by ${name}`)
  refuseMisspelt(unknown, () => 'in the environment')
  if (unknown.length > 0)
    log.warn(
      { unknown },
      `ignored unknown environment variables: ${unknown.map(withVariableSuggestion).join(', ')}`,
    )
  return found
}

/** Appends "did you mean ...?" to an unknown environment variable, if a similar one exists. */
function withVariableSuggestion(unknown: string): string {
  const meant = suggestSetting(unknown)
  return meant === undefined ? unknown : `${unknown} (did you mean ${environmentName(meant)}?)`
}

/** Splits a camelCase name into words: `maxHashSlotNum` gives max, Hash, Slot, Num. */
function wordsOf(name: string): string[] {
  return name
    .replace(/^dLeger/, 'dleger')
    .replace(/([a-z\d])([A-Z])/g, '$1 $2')
    .split(' ')
}
