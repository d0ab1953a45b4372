import { MqError } from '../../base/errors.ts'
import type { Clock, Disk } from '../../base/host.ts'
import type { Role } from '../../cluster/cluster-config.ts'
import type { Module } from '../../modules/contract/module.ts'
import type { Protocol, SettingTable } from '../../modules/contract/protocol.ts'
import { type DataVersion, nextDataVersion } from '../../protocol/model/data-version.ts'
import {
  maybeSecret,
  shownUnused,
  storedSettings,
  type UnusedSettings,
  unusedIn,
  withUnused,
} from '../../protocol/model/unused-settings.ts'
import { modules } from '../modules.ts'
import { protocolsOf } from '../protocols.ts'
import type { SettingSource } from './config.ts'
import { refuseForeign, refuseMisspelt } from './foreign-settings.ts'
import { SETTINGS_FILE } from './server-files.ts'
import { type Config, isSettingName, namesOf, type SettingName, settingOf, settingsWith } from './settings.ts'
import type { BrokerRole } from './stored-role.ts'

/** RocketMQ's settings that cannot be changed at run time there either (configBlackList). */
const BLACK_LIST = ['configBlackList', 'brokerConfigPath', 'rocketmqHome']

/**
 * The configuration of a running broker. `updateBrokerConfig` changes values in place. They are
 * validated by the types of the settings, and stored in `config/dynamic.json` for the next start
 * (R24). Unknown keys are stored there too, but never applied.
 */
export class LiveConfig {
  readonly values: Config
  readonly modules: readonly Module[]
  readonly protocols: readonly Protocol[]
  /** The settings of the server and of `protocols`. */
  readonly table: SettingTable
  /** Where each value came from at the start. */
  readonly sources: ReadonlyMap<string, SettingSource>
  /** Called with the new values before a requested change. It can refuse the change by an error. */
  onRequest: (values: Partial<Config>) => void = () => undefined
  /** Called after `onRequest` has accepted a change, before it is stored. It can still refuse. */
  onAccepted: (values: Partial<Config>) => void = () => undefined
  /** Called for each setting that has changed. */
  onChange: (name: SettingName) => void = () => undefined
  /** Called when `stored` has changed. */
  onStored: () => void = () => undefined
  #disk: Disk
  readonly #unchanged: (name: SettingName) => unknown
  readonly #clock: Clock
  readonly #path: string
  /** Keys of the file that are no settings of the broker. Some are those of the NameServer. Tools can read all. */
  readonly otherKeys: Readonly<Record<string, string>>
  readonly #role: BrokerRole | undefined
  #version: DataVersion
  #changed: Record<string, string> = {}
  #unused: UnusedSettings

  constructor(parts: {
    config: Config
    /** Default: the built-in ones. */
    modules?: readonly Module[]
    sources: ReadonlyMap<SettingName, SettingSource>
    disk: Disk
    clock: Clock
    path: string
    unknown: Readonly<Record<string, string>>
    changed: Readonly<Record<string, string>>
    unused?: UnusedSettings
    /** Returns the value that a setting has without changes at run time. Default: that in `config`. */
    unchanged?: (name: SettingName) => unknown
    /** Undefined in a process without a broker. */
    role?: BrokerRole | undefined
  }) {
    this.values = { ...parts.config }
    this.modules = parts.modules ?? modules
    this.protocols = protocolsOf(this.modules)
    this.table = settingsWith(this.protocols)
    this.sources = parts.sources
    this.#disk = parts.disk
    this.#clock = parts.clock
    this.#path = parts.path
    this.otherKeys = parts.unknown
    this.#changed = { ...parts.changed }
    this.#unused = parts.unused ?? new Map()
    this.#role = parts.role
    this.#unchanged = parts.unchanged ?? ((name) => parts.config[name])
    this.#version = { counter: 0, stateVersion: 0, timestamp: parts.clock.nowMs() }
  }

  /**
   * Sets the disk for changes: that of the store, which fails if another process has taken the
   * store.
   */
  useDisk(disk: Disk): void {
    this.#disk = disk
    this.#role?.own(disk)
  }

  /** The role in the settings, which `changeRole` can have replaced. */
  get givenRole(): Role {
    return this.#role?.given ?? this.values
  }

  /**
   * Stores another role of this broker durably. It applies from the next start of the broker on, in
   * this process or in a later one.
   * @throws the disk's error
   */
  changeRole(role: Role): void {
    this.#role?.change(role, this.#clock.nowMs())
    Object.assign(this.values, role)
    this.#version = nextDataVersion(this.#version, this.#clock.nowMs())
  }

  get version(): DataVersion {
    return this.#version
  }

  /**
   * All settings by name, formatted for a properties file. Without secrets (R25), and without
   * unknown keys that may be secrets.
   */
  properties(): Record<string, string> {
    const properties: Record<string, string> = {}
    for (const [name, value] of Object.entries(this.otherKeys)) {
      if (!maybeSecret(name)) properties[name] = value
    }
    for (const name of namesOf(this.table)) {
      const setting = settingOf(name, this.table)
      if (!setting.isSecret) properties[name] = setting.print(this.values[name])
    }
    return properties
  }

  /** Whether a name is that of a setting, and no secret. */
  isShown(name: string): boolean {
    return isSettingName(name, this.table) && !settingOf(name, this.table).isSecret
  }

  /** Like `properties`, for tools: with the unknown keys of changes, and the list of all keys without effect. */
  shown(): Record<string, string> {
    const properties = this.properties()
    const unused = [...Object.entries(properties), ...this.#unused].filter(
      ([name]) => !isSettingName(name, this.table),
    )
    return { ...properties, ...shownUnused(unused) }
  }

  /**
   * Changes settings at run time, all or none.
   * @returns the names that are no settings
   * @throws MqError badSetting when one is invalid, noPermission when one can only be
   *   set at the start; the error of the disk when they cannot be stored, and then none has changed
   */
  change(texts: ReadonlyMap<string, string>): string[] {
    const parsed = new Map<SettingName, unknown>()
    const changed = { ...this.#changed }
    const unknown = new Map<string, string>()
    for (const [name, text] of texts) {
      if (BLACK_LIST.includes(name)) throw new MqError('noPermission', `${name} can only be set at the start`)
      if (!isSettingName(name, this.table)) {
        unknown.set(name, text)
        continue
      }
      const setting = settingOf(name, this.table)
      if (!setting.isDynamic) throw new MqError('noPermission', `${name} can only be set at the start`)
      const value = setting.parse(name, text)
      parsed.set(name, value)
      changed[name] = setting.print(value)
    }
    const unused = withUnused(this.#unused, unknown)
    // these keys are refused, because users would rely on their effect
    refuseForeign(Object.fromEntries(unknown), () => 'in the request')
    refuseMisspelt([...unknown.keys()], () => 'in the request')
    const values = Object.fromEntries(parsed)
    this.onRequest(values)
    this.onAccepted(values)
    this.#store(changed, unused, parsed)
    return [...unknown.keys()]
  }

  /**
   * Stores a change that was checked elsewhere.
   * @param text undefined takes the changes of this setting back
   * @returns whether the former value came from a file, a flag or the default
   * @throws as `take`
   */
  impose(name: SettingName, text: string | undefined): boolean {
    const setting = settingOf(name, this.table)
    const { [name]: former, ...changed } = this.#changed
    const wasGiven = former !== setting.print(this.values[name])
    const value = text === undefined ? this.#unchanged(name) : setting.parse(name, text)
    this.#store(
      { ...changed, ...(text !== undefined && { [name]: text }) },
      this.#unused,
      new Map([[name, value]]),
    )
    return wasGiven
  }

  /** `values` without the changes at run time. */
  get givenValues(): object {
    const changed = namesOf(this.table).filter((name) => name in this.#changed)
    return { ...this.values, ...Object.fromEntries(changed.map((name) => [name, this.#unchanged(name)])) }
  }

  /** All changes at run time, as in their file. */
  get stored(): object {
    return storedSettings(this.#changed, this.#unused)
  }

  /**
   * Replaces the changes by those of a Raft group. Ignores settings that this version cannot change.
   * @throws MqError badSetting; the error of the disk
   */
  take(given: object): void {
    const changed = dynamicOf(given, this.table)
    const parsed = new Map<SettingName, unknown>()
    for (const name of namesOf(this.table)) {
      const text = changed[name]
      if (text === this.#changed[name]) continue
      parsed.set(
        name,
        text === undefined ? this.#unchanged(name) : settingOf(name, this.table).parse(name, text),
      )
    }
    const unused = unusedIn(given)
    if (parsed.size > 0 || JSON.stringify([...unused]) !== JSON.stringify([...this.#unused]))
      this.#store(changed, unused, parsed)
  }

  #store(
    changed: Record<string, string>,
    unused: UnusedSettings,
    parsed: ReadonlyMap<SettingName, unknown>,
  ): void {
    SETTINGS_FILE.at(this.#disk, this.#path).replaceSync(storedSettings(changed, unused))
    this.#changed = changed
    this.#unused = unused
    const values: Partial<Record<SettingName, unknown>> = this.values
    for (const [name, value] of parsed) values[name] = value
    this.#version = nextDataVersion(this.#version, this.#clock.nowMs())
    for (const name of parsed.keys()) this.onChange(name)
    this.onStored()
  }
}

/** Reads the settings that were changed at run time before this start. */
export function readDynamicSettings(
  disk: Disk,
  path: string,
  table?: SettingTable,
): { changed: Record<string, string>; unused: UnusedSettings } {
  const content: object = Object(SETTINGS_FILE.at(disk, path).read())
  return { changed: dynamicOf(content, table), unused: unusedIn(content) }
}

function dynamicOf(given: object, table: SettingTable | undefined): Record<string, string> {
  const settings: Record<string, string> = {}
  for (const [name, value] of Object.entries(given)) {
    // a setting that can no longer be changed at run time, or no longer exists, is ignored here
    if (typeof value === 'string' && isSettingName(name, table) && settingOf(name, table).isDynamic)
      settings[name] = value
  }
  return settings
}
