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
import { SETTINGS_FILE } from './server-files.ts'
import { type Config, isSettingName, namesOf, type SettingName, settingOf, settingsWith } from './settings.ts'
import type { BrokerRole } from './stored-role.ts'
import { refuseMisspelt, refuseUnsupported } from './unsupported-settings.ts'

/** The settings that RocketMQ also refuses to change at run time (its configBlackList). */
const STARTUP_ONLY_SETTINGS = ['configBlackList', 'brokerConfigPath', 'rocketmqHome']

/**
 * The configuration of a running broker. `updateBrokerConfig` changes values in place. They are
 * validated by the types of the settings, and stored in `config/dynamic.json` for the next start
 * (R24). Unknown keys are stored there too, but never applied.
 */
export class LiveConfig {
  readonly values: Config
  readonly modules: readonly Module[]
  readonly protocols: readonly Protocol[]
  /** The definitions of all settings of the server and its protocols. */
  readonly table: SettingTable
  /** Where each value came from at the start. */
  readonly sources: ReadonlyMap<string, SettingSource>
  /** Called with the new values before a requested change. It can throw to refuse the change. */
  onRequest: (values: Partial<Config>) => void = () => undefined
  /** Called after `onRequest` has accepted a settings change, before it is stored. It can still throw to refuse it. */
  onAccepted: (values: Partial<Config>) => void = () => undefined
  /** Called for each setting that has changed. */
  onChange: (name: SettingName) => void = () => undefined
  /** Called after the runtime changes were saved to disk. */
  onStored: () => void = () => undefined
  #disk: Disk
  readonly #startupValueOf: (name: SettingName) => unknown
  readonly #clock: Clock
  readonly #path: string
  /** Keys in the settings file that are not broker settings, such as the NameServer's. Admin tools can read them. */
  readonly otherKeys: Readonly<Record<string, string>>
  readonly #role: BrokerRole | undefined
  #version: DataVersion
  #runtimeChanges: Record<string, string> = {}
  #ignoredKeys: UnusedSettings

  constructor(parts: {
    config: Config
    /** The protocol modules. Default: the built-in ones. */
    modules?: readonly Module[]
    sources: ReadonlyMap<SettingName, SettingSource>
    disk: Disk
    clock: Clock
    path: string
    unknown: Readonly<Record<string, string>>
    changed: Readonly<Record<string, string>>
    unused?: UnusedSettings
    /** Returns a setting's value without runtime changes. Default: the value in `config`. */
    unchanged?: (name: SettingName) => unknown
    /** The broker's master or slave role. Undefined in a process without a broker. */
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
    this.#runtimeChanges = { ...parts.changed }
    this.#ignoredKeys = parts.unused ?? new Map()
    this.#role = parts.role
    this.#startupValueOf = parts.unchanged ?? ((name) => parts.config[name])
    this.#version = { counter: 0, stateVersion: 0, timestamp: parts.clock.nowMs() }
  }

  /** Saves later changes through the store's locked disk, which fails if another process has taken the store. */
  useDisk(disk: Disk): void {
    this.#disk = disk
    this.#role?.onStoreLocked(disk)
  }

  /** The broker's master or slave role according to the settings, ignoring changes at run time. */
  get givenRole(): Role {
    return this.#role?.configured ?? this.values
  }

  /**
   * Durably saves a new role, which applies when the broker next starts, in this process or a later one.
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

  /** Whether `name` is a known setting that is not secret. */
  isShown(name: string): boolean {
    return isSettingName(name, this.table) && !settingOf(name, this.table).isSecret
  }

  /** Returns the settings for admin tools, plus unknown keys set at run time and a list of all ignored keys. */
  propertiesForTools(): Record<string, string> {
    const properties = this.properties()
    const unused = [...Object.entries(properties), ...this.#ignoredKeys].filter(
      ([name]) => !isSettingName(name, this.table),
    )
    return { ...properties, ...shownUnused(unused) }
  }

  /**
   * Changes settings at run time, atomically.
   * @returns the names that are not settings
   * @throws MqError badSetting for an invalid value, noPermission for a startup-only setting; the disk's error if
   * saving fails, and then nothing has changed
   */
  change(texts: ReadonlyMap<string, string>): string[] {
    const parsed = new Map<SettingName, unknown>()
    const changed = { ...this.#runtimeChanges }
    const unknown = new Map<string, string>()
    for (const [name, text] of texts) {
      if (STARTUP_ONLY_SETTINGS.includes(name))
        throw new MqError('noPermission', `${name} can only be set at the start`)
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
    const unused = withUnused(this.#ignoredKeys, unknown)
    // These unknown keys are refused rather than ignored, because users would rely on their effect.
    refuseUnsupported(Object.fromEntries(unknown), () => 'in the request')
    refuseMisspelt([...unknown.keys()], () => 'in the request')
    const values = Object.fromEntries(parsed)
    this.onRequest(values)
    this.onAccepted(values)
    this.#saveAndApply(changed, unused, parsed)
    return [...unknown.keys()]
  }

  /**
   * Applies and saves a runtime change that was already validated elsewhere.
   * @param text undefined reverts the setting's runtime change
   * @returns whether the former value came from a file, a flag or the default
   * @throws as `replaceStored`
   */
  forceChange(name: SettingName, text: string | undefined): boolean {
    const setting = settingOf(name, this.table)
    const { [name]: former, ...changed } = this.#runtimeChanges
    const wasGiven = former !== setting.print(this.values[name])
    const value = text === undefined ? this.#startupValueOf(name) : setting.parse(name, text)
    this.#saveAndApply(
      { ...changed, ...(text !== undefined && { [name]: text }) },
      this.#ignoredKeys,
      new Map([[name, value]]),
    )
    return wasGiven
  }

  /** The setting values without runtime changes. */
  get givenValues(): object {
    const changed = namesOf(this.table).filter((name) => name in this.#runtimeChanges)
    return {
      ...this.values,
      ...Object.fromEntries(changed.map((name) => [name, this.#startupValueOf(name)])),
    }
  }

  /** All runtime changes, in the form in which they are saved. */
  get stored(): object {
    return storedSettings(this.#runtimeChanges, this.#ignoredKeys)
  }

  /**
   * Replaces all runtime changes with those of the Raft group. Ignores settings that this version cannot change.
   * @throws MqError badSetting; the disk's error
   */
  replaceStored(given: object): void {
    const changed = pickDynamicSettings(given, this.table)
    const parsed = new Map<SettingName, unknown>()
    for (const name of namesOf(this.table)) {
      const text = changed[name]
      if (text === this.#runtimeChanges[name]) continue
      parsed.set(
        name,
        text === undefined ? this.#startupValueOf(name) : settingOf(name, this.table).parse(name, text),
      )
    }
    const unused = unusedIn(given)
    if (parsed.size > 0 || JSON.stringify([...unused]) !== JSON.stringify([...this.#ignoredKeys]))
      this.#saveAndApply(changed, unused, parsed)
  }

  #saveAndApply(
    changed: Record<string, string>,
    unused: UnusedSettings,
    parsed: ReadonlyMap<SettingName, unknown>,
  ): void {
    SETTINGS_FILE.at(this.#disk, this.#path).replaceSync(storedSettings(changed, unused))
    this.#runtimeChanges = changed
    this.#ignoredKeys = unused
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
  return { changed: pickDynamicSettings(content, table), unused: unusedIn(content) }
}

function pickDynamicSettings(given: object, table: SettingTable | undefined): Record<string, string> {
  const settings: Record<string, string> = {}
  for (const [name, value] of Object.entries(given)) {
    // A saved setting is ignored if it no longer exists or can no longer be changed at run time.
    if (typeof value === 'string' && isSettingName(name, table) && settingOf(name, table).isDynamic)
      settings[name] = value
  }
  return settings
}
