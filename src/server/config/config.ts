import { MqError } from '../../base/errors.ts'
import type { Logger } from '../../base/host.ts'
import { firstFew } from '../../base/written/first-few.ts'
import {
  hasJoinedLine,
  ODD_PATH_USED,
  oddityOf,
  plainPath,
  unquoted,
  windowsPath,
  withSlashes,
} from '../../base/written/odd-text.ts'
import { MISREAD, SAVE_AS_UTF8 } from '../../base/written/text.ts'
import type { SettingTable } from '../../modules/contract/protocol.ts'
import { isNamesrvSetting, namesrvValuesOf } from '../../nameserver/namesrv-config.ts'
import { clientVariables } from './client-variables.ts'
import { meantSetting, presentNameOf, refuseForeign, refuseMisspelt } from './foreign-settings.ts'
import { isOfKubernetes } from './kubernetes-variables.ts'
import {
  type Config,
  isSettingName,
  namesOf,
  type SettingName,
  securityNames,
  settingOf,
} from './settings.ts'

/** Where a value was given, for docs and errors. */
export type SettingSource = 'flag' | 'environment' | 'run time' | 'file' | 'default'

/** Given settings by their source, as texts. */
export interface GivenSettings {
  /** The settings that exist. Default: those of the server and its built-in protocols. */
  readonly table?: SettingTable
  /** Paths of the two files, for errors. */
  readonly paths: Readonly<Record<'run time' | 'file', string>>
  readonly flags: Readonly<Record<string, string>>
  readonly environment: Readonly<Record<string, string>>
  readonly runTime: Readonly<Record<string, string>>
  readonly file: Readonly<Record<string, string>>
  /**
   * Values of the file as they are written, if they contain a backslash that the format removes.
   */
  readonly backslashes?: Readonly<Record<string, string>>
  /** `line:column` of the settings in the file, for errors. */
  readonly places?: Readonly<Record<string, string>>
  /** Keys of the file without a value. */
  readonly empty?: readonly string[]
  /** Keys of the file that an earlier line gives another value, with the `line:column` of that. */
  readonly repeated?: Readonly<Record<string, string>>
  /** Whether a file or folder exists. Default: none does. */
  readonly isThere?: (path: string) => boolean
  /** Whether paths are those of Windows. Default: true on Windows. */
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
  given: GivenSettings,
  log: Logger,
): { config: Config; sources: ReadonlyMap<SettingName, SettingSource> } {
  const inFile = (name: string): string => `in ${placeInFile(name, given)}`
  refuseForeign(given.file, inFile)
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
    if (source === 'run time') warnOfChange(name, value, given, log)
    if (source === 'default') refuseEmpty(name, given)
  }
  warnOfRepeated(given, log)
  return { config: config as Config, sources: found }
}

/** The NameServer reads these itself, and does not know their lines. */
function checkNamesrvKeys(given: GivenSettings): void {
  for (const [name, text] of Object.entries(given.file))
    try {
      namesrvValuesOf({ [name]: text })
    } catch (error) {
      if (!(error instanceof MqError)) throw error
      throw new MqError(error.kind, `${error.message} (given in ${placeInFile(name, given)})`, {
        cause: error,
      })
    }
}

/** The default of such a setting leaves the broker open, so it is not what an empty value means. */
function refuseEmpty(name: SettingName, given: GivenSettings): void {
  if (!given.empty?.includes(name) || !securityNames.includes(name)) return
  throw new MqError(
    'badSetting',
    `${name} has no value: give it one, or remove the line. Put a value that begins with # in quotes (given in ${placeInFile(name, given)})`,
  )
}

/** The last line counts, as in RocketMQ. The values can be secrets. */
function warnOfRepeated(given: GivenSettings, log: Logger): void {
  for (const [name, place] of Object.entries(given.repeated ?? {}))
    log.warn(
      { name },
      `${name} has different values in ${given.paths.file}:${place} and ${placeInFile(presentNameOf(name), given)}. The later one counts: remove one of the lines`,
    )
}

/** RocketMQ writes such a change into the file, so people expect that a later edit of the file counts. */
function warnOfChange(name: SettingName, value: unknown, given: GivenSettings, log: Logger): void {
  const [changed, written] = [settingOf(name, given.table).print(value), given.file[name]]
  if (written === undefined || unquoted(written.trim()).toLowerCase() === changed.toLowerCase()) return
  log.warn(
    { name },
    `${name} is ${changed}, as it was changed at run time (${given.paths['run time']}), and not ${written.trim()} as in ${placeInFile(name, given)}. ` +
      `Correct the file, or run: ternmq broker set ${name} <value>`,
  )
}

/** An unknown name, with the setting that it probably means. */
function withSuggestion(unknown: string): string {
  const meant = meantSetting(unknown)
  return meant === undefined ? unknown : `${unknown} (did you mean ${meant}?)`
}

/** The first one that has a setting wins. */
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
  given: GivenSettings,
  log?: Logger,
): { source: SettingSource; value: Config[Name] } {
  const found = SOURCES.find(({ field }) => given[field][name] !== undefined)
  const source = found?.source ?? 'default'
  const setting = settingOf(name, given.table)
  const text = found && given[found.field][name]
  if (text === undefined) return { source, value: setting.fallback as Config[Name] }
  try {
    const meantOf = setting.isSecret ? meantSecret : meantText
    const meant = meantOf(name, text.trim(), { given, source, log })
    const value = setting.isPath && isWindowsOf(given) ? withSlashes(meant) : meant
    return { source, value: setting.parse(name, value) as Config[Name] }
  } catch (error) {
    if (!(error instanceof MqError)) throw error
    const place = placeOf(name, source, given)
    throw new MqError(error.kind, `${error.message} (${place})`, { cause: error })
  }
}

/** Where a text was given. */
interface TextSource {
  readonly given: GivenSettings
  readonly source: SettingSource
  readonly log: Logger | undefined
}

/**
 * Removes quotes around a value, and refuses values that are certainly a mistake.
 * @throws MqError badSetting
 */
function meantText(name: SettingName, parsed: string, from: TextSource): string {
  const isPath = settingOf(name, from.given.table).isPath ?? false
  const { backslashes } = from.given
  const isWindows = isWindowsOf(from.given)
  const source = isPath && from.source === 'file' ? backslashes?.[name] : undefined
  const isAsWritten = isWindows && source !== undefined && !hasJoinedLine(source)
  const text = isAsWritten ? windowsPath(source).trim() : parsed
  const written = isAsWritten ? undefined : source
  const plain = unquoted(text)
  const oddity =
    written === undefined
      ? (oddityOf(plain, isPath, isWindows) ?? oddFolder(name, plain, from))
      : backslashOddity(written)
  if (oddity === undefined && plain === text) return text
  if (isPath && isUsedUnchanged(name, text, from)) return text
  if (oddity === undefined) return plain
  const hint = isPath ? '. To use the name unchanged, add --accept-odd-paths true' : ''
  const shown = (written ?? text).replace(/:\/\/.*@/s, '://***@')
  throw new MqError('badSetting', `${name} is "${shown.slice(0, 200)}": ${oddity}${hint}`)
}

/**
 * Removes quotes around a secret. Any text can be one, so what looks like a mistake only causes a
 * warning, without the secret.
 */
function meantSecret(name: SettingName, text: string, { given, source, log }: TextSource): string {
  if (text.includes(MISREAD)) throw new MqError('badSetting', `${name} cannot be read: ${SAVE_AS_UTF8}`)
  const plain = unquoted(text)
  const warn = (problem: string): void =>
    log?.warn({ name }, `${name} ${problem} (${placeOf(name, source, given)})`)
  // a mistake in JSON is found when it is read
  if (!plain.startsWith('{')) {
    if (/\s#/.test(plain))
      warn('has a #. The text after it is a part of the secret: write comments on their own line')
    if (source === 'file' && given.backslashes?.[name] !== undefined)
      warn('has a single \\, which is not a part of the secret: write \\\\, or remove it')
  }
  return settingOf(name, given.table).keepsQuotes ? text : plain
}

function isWindowsOf({ isWindows = process.platform === 'win32' }: GivenSettings): boolean {
  return isWindows
}

function backslashOddity(written: string): string {
  return hasJoinedLine(written)
    ? 'the \\ at its end joins the next line. Remove it'
    : 'a single backslash is removed. Write / or \\\\'
}

/** Like `oddityOf`, for mistakes that depend on existing folders. */
function oddFolder(name: SettingName, text: string, { given, source }: TextSource): string | undefined {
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
  // Java reads a properties file in this encoding
  const inJava = Buffer.from(text).toString('latin1')
  const isMoved = settingOf(name, given.table).isPath && source === 'file' && inJava !== text
  if (!isMoved || isThere(text) || !isThere(inJava)) return undefined
  return `RocketMQ reads the file as ISO 8859-1 and has used the folder "${inJava}". Rename that folder`
}

/**
 * Whether a path with an unusual name is used unchanged: if the user allows it, or if it exists. It
 * may have been created by an earlier start, and contain messages.
 */
function isUsedUnchanged(name: SettingName, text: string, { given, log }: TextSource): boolean {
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
function placeOf(name: SettingName, source: SettingSource, given: GivenSettings): string {
  switch (source) {
    case 'flag':
      return `given by --${flagName(name)}`
    case 'environment':
      return `given by ${environmentNames(name).join(' or ')}`
    case 'run time':
      return `given in ${given.paths[source]}`
    case 'file':
      return `given in ${placeInFile(name, given)}`
    case 'default':
      return 'the default'
  }
}

function placeInFile(name: string, { paths, places }: GivenSettings): string {
  return places?.[name] === undefined ? paths.file : `${paths.file}:${places[name]}`
}

/**
 * The environment variable of a setting: TERNMQ_ and its words in capitals, joined by underscores.
 */
export function environmentName(name: string): string {
  return `TERNMQ_${wordsOf(name).join('_').toUpperCase()}`
}

/** The flag of a setting without its dashes: its words, joined by dashes. */
export function flagName(name: string): string {
  return wordsOf(name).join('-').toLowerCase()
}

/** Variables of a setting, in their order of precedence. NAMESRV_ADDR is that of RocketMQ. */
function environmentNames(name: SettingName): string[] {
  const own = environmentName(name)
  return name === 'namesrvAddr' ? [own, 'NAMESRV_ADDR'] : [own]
}

/**
 * Reads settings from the environment. Other variables that begin with TERNMQ_ are logged once, as
 * they may be misspelt.
 * @throws MqError badSetting when one is a RocketMQ setting that TernMQ refuses, or probably one
 *   for the place of the data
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
      !isOfKubernetes(name, environment[name] ?? ''),
  )
  if (given.length === 0) return found
  const known = new Set<string>(Object.values(clientVariables))
  for (const name of namesOf(table)) {
    for (const variable of environmentNames(name)) {
      known.add(variable)
      const value = environment[variable]
      if (value !== undefined && !isOfKubernetes(variable, value)) found[name] ??= value
    }
  }
  const unknown = given.filter((name) => !known.has(name))
  for (const name of unknown) refuseForeign({ [name]: environment[name] ?? '' }, () => `by ${name}`)
  refuseMisspelt(unknown, () => 'in the environment')
  if (unknown.length > 0)
    log.warn({ unknown }, `ignored unknown environment variables: ${unknown.map(withVariable).join(', ')}`)
  return found
}

/** An unknown variable, with the one that it probably means. */
function withVariable(unknown: string): string {
  const meant = meantSetting(unknown)
  return meant === undefined ? unknown : `${unknown} (did you mean ${environmentName(meant)}?)`
}

/** `brokerIP1` is broker, ip1; `maxHashSlotNum` is max, hash, slot, num. */
function wordsOf(name: string): string[] {
  return name
    .replace(/^dLeger/, 'dleger')
    .replace(/([a-z\d])([A-Z])/g, '$1 $2')
    .split(' ')
}
