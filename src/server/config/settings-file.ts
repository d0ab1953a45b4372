import type { YamlValue } from '../../admin/formats/yaml/yaml-value.ts'
import { errnoOf, MqError, messageOf } from '../../base/errors.ts'
import { readUserFile } from '../../base/host/real/user-file.ts'
import { hasLoneBackslash } from '../../base/written/odd-text.ts'
import { decodeUserText, LineIndex, type UserFile } from '../../base/written/text.ts'
import { isSettingName, settingOf } from './settings.ts'
import { currentNameOf, withCurrentNames } from './unsupported-settings.ts'

/** A parsed settings file, with its values as text by setting name. */
export interface SettingsFile {
  readonly texts: Readonly<Record<string, string>>
  /** The raw text of the values that contain a backslash, which parsing as properties removes. */
  readonly backslashes: Readonly<Record<string, string>>
  /** Keys in a YAML file that have no value. They count as not set. */
  readonly empty: readonly string[]
  /** Keys that a properties file sets twice with different values, each with the earlier `line:column`. */
  readonly repeated?: Readonly<Record<string, string>>
  /** `line:column` of each setting, for errors. */
  readonly places: Readonly<Record<string, string>>
}

/** The separator of each multi-value setting, used to join a YAML list into one text. */
const LIST_SEPARATORS: ReadonlyMap<string, string> = new Map([
  ['storePathCommitLog', ','],
  ['readOnlyCommitLogStorePaths', ','],
  ['namesrvAddr', ';'],
  ['deleteWhen', ';'],
])

/** The limit on lines and inline YAML values in a settings file. RocketMQ has fewer than a thousand settings. */
const ENTRIES_MAX = 100_000

const JSON_SECRETS = ['initAuthenticationUser', 'innerClientAuthenticationCredentials']

/**
 * Reads a settings file: YAML or JSON if its name ends in .yaml, .yml or .json or its content is an
 * object, otherwise properties. In YAML, a setting without a value counts as not given.
 * @throws MqError badSetting
 */
export async function readSettingsFile(path: string, flag = '-c'): Promise<SettingsFile> {
  let content: Buffer
  try {
    content = readUserFile(path)
  } catch (error) {
    const isMissing = errnoOf(error) === 'ENOENT'
    const reason = isMissing ? 'does not exist' : `cannot be read: ${messageOf(error)}`
    throw new MqError('badSetting', `settings file ${path} ${reason} (given by ${flag})`, { cause: error })
  }
  const file = { path, content, kind: 'badSetting' } as const
  const text = decodeUserText(file)
  const isYaml = /\.(ya?ml|json)$/i.test(path) || /^\s*\{/.test(text)
  if (text.split(isYaml ? /,?\n|,/ : '\n', ENTRIES_MAX + 1).length > ENTRIES_MAX)
    throw new MqError(
      'badSetting',
      `${path} has more than ${ENTRIES_MAX} lines or values: this is not a settings file. Check the path (given by ${flag})`,
    )
  return isYaml ? parseYaml(file) : parseProperties(text, path)
}

/** Converts the names of RocketMQ's TLS settings, such as `tls.server.certPath`, to names without dots. */
export function settingNameOf(name: string): string {
  return name.startsWith('tls.')
    ? name.replace(/\.([a-z])/g, (_, letter: string) => letter.toUpperCase())
    : name
}

async function parseProperties(content: string, path: string): Promise<SettingsFile> {
  const { Pair, parseLines } = await import('dot-properties')
  const texts: Record<string, string> = {}
  const backslashes: Record<string, string> = {}
  const places: Record<string, string> = {}
  const repeated: Record<string, string> = {}
  const lines = new LineIndex(content)
  for (const line of parseLines(content, true)) {
    if (!(line instanceof Pair)) continue
    const { key, value } = withoutExportPrefix(line)
    const name = settingNameOf(key)
    if (Object.hasOwn(texts, name) && texts[name]?.trim() !== value.trim())
      repeated[name] = places[name] ?? ''
    texts[name] = value
    const [begin = 0, , from = 0, end = 0] = line.range ?? []
    places[name] = lines.of(begin)
    // Chinese keyboards type full-width separators, which the parser takes as part of the key.
    const [, meant = '', separator] = /^([\w.]+)([＝：])/.exec(key) ?? []
    if (isSettingName(settingNameOf(meant)))
      throw new MqError(
        'badSetting',
        `${meant} is followed by ${separator}: write = instead (given in ${path}:${places[name]})`,
      )
    const written = content.slice(from, end)
    if (hasLoneBackslash(written)) backslashes[name] = written
    else delete backslashes[name]
  }
  return {
    texts: withCurrentNames(texts),
    backslashes,
    empty: [],
    repeated,
    places: withCurrentNames(places),
  }
}

/** Removes `export` from `export name=value`: the file may also be used by shells. */
function withoutExportPrefix({ key, value }: { key: string; value: string }): { key: string; value: string } {
  const [, name, text] = (key === 'export' && /^(\w+)\s*=(.*)$/s.exec(value)) || []
  return name === undefined || text === undefined ? { key, value } : { key: name, value: text.trim() }
}

async function parseYaml(file: UserFile): Promise<SettingsFile> {
  const { readYaml } = await import('../../admin/formats/yaml/yaml-value.ts')
  const texts: Record<string, string> = {}
  const empty: string[] = []
  const places: Record<string, string> = {}
  for (const [key, value] of readYaml(file).table()) {
    const name = settingNameOf(key)
    places[name] = value.place
    if (value.given) texts[name] = propertyTextOf(currentNameOf(name), value)
    else empty.push(currentNameOf(name))
  }
  return { texts: withCurrentNames(texts), backslashes: {}, empty, places: withCurrentNames(places) }
}

/** Converts a YAML value to the text that a properties file would have. */
function propertyTextOf(name: string, value: YamlValue): string {
  const setting = isSettingName(name) ? settingOf(name) : undefined
  const separator = LIST_SEPARATORS.get(name)
  if (value.kind === 'list' && separator !== undefined)
    return value
      .list()
      .map((item) => item.given?.uncheckedText() ?? '')
      .join(separator)
  // YAML parses unquoted JSON as a table, so it is turned back into JSON text.
  if (value.kind === 'table' && JSON_SECRETS.includes(name)) return JSON.stringify(value.toPlainValue())
  if (setting?.form === 'true|false') return String(value.flag())
  return setting?.form === '<n>' ? value.numberText() : value.uncheckedText()
}
