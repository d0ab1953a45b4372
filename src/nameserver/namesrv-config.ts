import { MqError } from '../base/errors.ts'
import { booleanOf, integerOf } from '../base/written/values.ts'
import { javaPropertiesText, parseJavaProperties } from '../protocol/bytes/java-properties.ts'
import {
  shownUnused,
  storedSettings,
  type UnusedSettings,
  unusedIn,
  withUnused,
} from '../protocol/model/unused-settings.ts'

/** A setting of the NameServer that can be changed at run time. */
interface Setting<Value> {
  readonly fallback: Value
  readonly about: string
  readonly parse: (name: string, text: string) => Value
}

/**
 * Settings that clients with permission may change (UPDATE_NAMESRV_CONFIG), with RocketMQ's names and defaults. For
 * security, no other setting can be changed this way, in particular none with a path, class or command.
 */
export const namesrvSettings = {
  orderMessageEnable: booleanSetting(false, 'includes the order configuration of a topic in its route'),
  returnOrderTopicConfigToBroker: booleanSetting(
    true,
    'responds to registrations with the order configuration of all topics',
  ),
  enableAllTopicList: booleanSetting(true, 'allows clients to list all topics'),
  enableTopicList: booleanSetting(true, 'allows clients to list the topics of a cluster, and of units'),
  supportActingMaster: booleanSetting(false, 'shows a slave as master while the master is not registered'),
  deleteTopicWithBrokerRegistration: booleanSetting(
    false,
    'deletes topics that are missing in a registration',
  ),
  needWaitForService: booleanSetting(
    false,
    'returns no routes in the first seconds after the start, except in ternmq start',
  ),
  waitSecondsForService: integerSetting(45, 0, 3600, 'number of these seconds'),
  scanNotActiveBrokerInterval: integerSetting(
    5000,
    100,
    600_000,
    'milliseconds between two checks for inactive brokers',
  ),
}

/** The values of all NameServer settings. */
export type NamesrvSettings = {
  readonly [Name in keyof typeof namesrvSettings]: (typeof namesrvSettings)[Name]['fallback']
}

/** Read-only values that tools expect among the settings. */
const READ_ONLY_VALUES: Readonly<Record<string, string>> = {
  clusterTest: 'false',
  configBlackList: 'configBlackList;configStorePath;kvConfigPath',
  enableControllerInNamesrv: 'false',
  notifyMinBrokerIdChanged: 'false',
  productEnvName: 'center',
}

/** RocketMQ's settings that only apply after a restart. */
const RESTART_ONLY = ['configBlackList', 'configStorePath', 'kvConfigPath', 'rocketmqHome']

/** Size limit of a request that changes settings. Longer ones are refused unparsed; real ones have a few lines. */
const TEXT_BYTES_MAX = 65_536

/** Current settings of a NameServer. */
export class NamesrvConfig {
  readonly #readOnlyValues: Readonly<Record<string, string>>
  readonly #values: { -readonly [Name in keyof NamesrvSettings]: NamesrvSettings[Name] }
  #changedSettings: Readonly<Record<string, string>> = {}
  #unusedSettings: UnusedSettings = new Map()

  /**
   * @param given settings that differ from the defaults
   * @param facts further read-only values to show (`listenPort`, `kvConfigPath`)
   */
  constructor(given: Partial<NamesrvSettings> = {}, facts: Readonly<Record<string, string>> = {}) {
    const values: Record<string, unknown> = {}
    for (const [name, { fallback }] of Object.entries(namesrvSettings)) values[name] = fallback
    this.#values = { ...(values as NamesrvSettings), ...given }
    this.#readOnlyValues = { ...READ_ONLY_VALUES, ...facts }
  }

  /** Current values. The object stays the same and is updated. */
  get values(): NamesrvSettings {
    return this.#values
  }

  /**
   * Applies the setting changes that were saved before the last restart.
   * @param content the object that `change` passed to its `keep` callback
   * @throws MqError badSetting
   */
  restore(content: object): void {
    const known = Object.entries(content).filter(([name]) => isNamesrvSetting(name))
    const changed = Object.fromEntries(known.map(([name, text]) => [name, String(text)]))
    Object.assign(this.#values, namesrvValuesOf(changed))
    this.#changedSettings = changed
    this.#unusedSettings = unusedIn(content)
  }

  /**
   * Changes the settings in a properties text: all, or none if one is invalid or `keep` fails.
   * @param keep stores all changes so far, for `restore`
   * @param startOnly settings of the process around the NameServer that need a restart
   * @returns the changed settings as text, and the names that are no settings
   * @throws MqError noPermission for a setting that needs a restart, badSetting for an invalid one
   */
  change(
    properties: Buffer,
    keep: (content: object) => void,
    startOnly: readonly string[] = [],
  ): { applied: Record<string, string>; unusedNames: string[] } {
    if (properties.length > TEXT_BYTES_MAX)
      throw new MqError(
        'badSetting',
        `the settings have ${properties.length} bytes, more than ${TEXT_BYTES_MAX}`,
      )
    const applied: Record<string, string> = {}
    const unknown = new Map<string, string>()
    for (const [name, text] of parseJavaProperties(properties.toString('utf8'))) {
      if (RESTART_ONLY.includes(name) || Object.hasOwn(this.#readOnlyValues, name))
        throw new MqError('noPermission', `setting ${name} cannot be changed at run time`)
      if (isNamesrvSetting(name)) applied[name] = text.trim()
      else if (startOnly.includes(name))
        throw new MqError('noPermission', `${name} can only be set at the start`)
      else unknown.set(name, text)
    }
    const values = namesrvValuesOf(applied)
    const [changed, unused] = [
      { ...this.#changedSettings, ...applied },
      withUnused(this.#unusedSettings, unknown),
    ]
    keep(storedSettings(changed, unused))
    Object.assign(this.#values, values)
    this.#changedSettings = changed
    this.#unusedSettings = unused
    return { applied, unusedNames: [...unknown.keys()] }
  }

  /** Returns all settings as a properties text, sorted by name, for GET_NAMESRV_CONFIG. */
  text(): string {
    const unused = shownUnused([...this.#unusedSettings].filter(([name]) => !isNamesrvSetting(name)))
    const texts = new Map<string, string>(Object.entries({ ...unused, ...this.#readOnlyValues }))
    for (const [name, value] of Object.entries(this.#values)) texts.set(name, String(value))
    return javaPropertiesText([...texts].sort(([one], [other]) => (one < other ? -1 : 1)))
  }
}

/** Whether the NameServer has a setting of this name. */
export function isNamesrvSetting(name: string): name is keyof NamesrvSettings {
  return Object.hasOwn(namesrvSettings, name)
}

/**
 * Parses the entries of `texts` that are NameServer settings, and ignores the others.
 * @throws MqError badSetting
 */
export function namesrvValuesOf(texts: Readonly<Record<string, string>>): Partial<NamesrvSettings> {
  const values: Record<string, unknown> = {}
  for (const [name, text] of Object.entries(texts))
    if (isNamesrvSetting(name)) values[name] = namesrvSettings[name].parse(name, text.trim())
  return values
}

function booleanSetting(fallback: boolean, about: string): Setting<boolean> {
  const parse = (name: string, text: string): boolean => {
    const value = booleanOf(text)
    if (value !== undefined) return value
    throw new MqError('badSetting', `${name} must be true or false, got "${text.slice(0, 80)}"`)
  }
  return { fallback, about, parse }
}

function integerSetting(fallback: number, min: number, max: number, about: string): Setting<number> {
  const parse = (name: string, text: string): number => {
    const value = integerOf(text, { min, max })
    if (value !== undefined) return value
    throw new MqError(
      'badSetting',
      `${name} must be an integer from ${min} to ${max}, got "${text.slice(0, 80)}"`,
    )
  }
  return { fallback, about, parse }
}
