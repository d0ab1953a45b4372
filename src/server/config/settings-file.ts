import type { YamlValue } from '../../admin/formats/yaml/yaml-value.ts'
import { errnoOf, MqError, messageOf } from '../../base/errors.ts'
import { readWrittenFile } from '../../base/host/real/written-file.ts'
import { hasLoneBackslash } from '../../base/written/odd-text.ts'
import { Places, type WrittenFile, writtenText } from '../../base/written/text.ts'
import { presentNameOf, withPresentNames } from './foreign-settings.ts'
import { isSettingName, settingOf } from './settings.ts'

/** Settings of a file: values as texts, by name. */
export interface SettingsFile {
  readonly texts: Readonly<Record<string, string>>
  /** Values as they are written, if they contain a backslash that the format removes. */
  readonly backslashes: Readonly<Record<string, string>>
  /** Settings of a YAML file without a value. They count as not given. */
  readonly empty: readonly string[]
  /** Keys of a properties file that an earlier line gives another value, with the `line:column` of that. */
  readonly repeated?: Readonly<Record<string, string>>
  /** `line:column` of each setting, for errors. */
  readonly places: Readonly<Record<string, string>>
}

/** Separators of settings with several values, which may be lists in YAML. */
const LISTS: ReadonlyMap<string, string> = new Map([
  ['storePathCommitLog', ','],
  ['readOnlyCommitLogStorePaths', ','],
  ['namesrvAddr', ';'],
  ['deleteWhen', ';'],
])

/** Most lines, and values within lines of YAML. RocketMQ has fewer than a thousand settings. */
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
    content = readWrittenFile(path)
  } catch (error) {
    const isMissing = errnoOf(error) === 'ENOENT'
    const reason = isMissing ? 'does not exist' : `cannot be read: ${messageOf(error)}`
    throw new MqError('badSetting', `settings file ${path} ${reason} (given by ${flag})`, { cause: error })
  }
  const file = { path, content, kind: 'badSetting' } as const
  const text = writtenText(file)
  const isYaml = /\.(ya?ml|json)$/i.test(path) || /^\s*\{/.test(text)
  if (text.split(isYaml ? /,?\n|,/ : '\n', ENTRIES_MAX + 1).length > ENTRIES_MAX)
    throw new MqError(
      'badSetting',
      `${path} has more than ${ENTRIES_MAX} lines or values: this is not a settings file. Check the path (given by ${flag})`,
    )
  return isYaml ? parseYaml(file) : parseProperties(text, path)
}

/**
 * Converts the names of RocketMQ's TLS settings, such as `tls.server.certPath`, to names without
 * dots.
 */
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
  const lines = new Places(content)
  for (const line of parseLines(content, true)) {
    if (!(line instanceof Pair)) continue
    const { key, value } = exported(line)
    const name = settingNameOf(key)
    if (Object.hasOwn(texts, name) && texts[name]?.trim() !== value.trim())
      repeated[name] = places[name] ?? ''
    texts[name] = value
    const [begin = 0, , from = 0, end = 0] = line.range ?? []
    places[name] = lines.of(begin)
    // Chinese keyboards type these, and they do not end a key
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
    texts: withPresentNames(texts),
    backslashes,
    empty: [],
    repeated,
    places: withPresentNames(places),
  }
}

/** Removes `export` from `export name=value`: the file may also be used by shells. */
function exported({ key, value }: { key: string; value: string }): { key: string; value: string } {
  const [, name, text] = (key === 'export' && /^(\w+)\s*=(.*)$/s.exec(value)) || []
  return name === undefined || text === undefined ? { key, value } : { key: name, value: text.trim() }
}

async function parseYaml(file: WrittenFile): Promise<SettingsFile> {
  const { readYaml } = await import('../../admin/formats/yaml/yaml-value.ts')
  const texts: Record<string, string> = {}
  const empty: string[] = []
  const places: Record<string, string> = {}
  for (const [key, value] of readYaml(file).table()) {
    const name = settingNameOf(key)
    places[name] = value.place
    if (value.given) texts[name] = textOf(presentNameOf(name), value)
    else empty.push(presentNameOf(name))
  }
  return { texts: withPresentNames(texts), backslashes: {}, empty, places: withPresentNames(places) }
}

/** The value as a properties file would have it. */
function textOf(name: string, value: YamlValue): string {
  const setting = isSettingName(name) ? settingOf(name) : undefined
  const separator = LISTS.get(name)
  if (value.kind === 'list' && separator !== undefined)
    return value
      .list()
      .map((item) => item.given?.uncheckedText() ?? '')
      .join(separator)
  // JSON without quotes around it
  if (value.kind === 'table' && JSON_SECRETS.includes(name)) return JSON.stringify(value.plain())
  if (setting?.form === 'true|false') return String(value.flag())
  return setting?.form === '<n>' ? value.numberText() : value.uncheckedText()
}
