import { MqError } from '../../base/errors.ts'
import { nearestName, plainName } from '../../base/written/nearest-name.ts'
import { unquoted } from '../../base/written/odd-text.ts'
import { securitySettingNames, settingNames } from './settings.ts'

/** A RocketMQ setting that selects a storage format, location or replication mode that TernMQ does not support. */
interface UnsupportedSetting {
  /** Whether a lowercased value leaves the unsupported feature off. */
  readonly isHarmless: (value: string) => boolean
  readonly reason: string
  /** The advice in the error message. Default: convert the store, or begin with an empty one. */
  readonly todo?: string
}

const isOff = (value: string): boolean => value !== 'true'

const CONVERT_STORE_ADVICE =
  "First convert the store back to RocketMQ's default, or remove this setting and start with an empty folder"

const USE_ROLES_ADVICE =
  'Remove this setting. Set brokerRole to SYNC_MASTER or ASYNC_MASTER on one broker of the group, and to SLAVE with a brokerId from 1 on the others. ' +
  'If the master fails, ternmq broker promote makes a slave the master. A Raft group (enableDLegerCommitLog) does that by itself'

/**
 * From MessageStoreConfig and BrokerConfig of RocketMQ 4.0 to 5.5. All other settings leave the
 * data where TernMQ reads it.
 */
const unsupportedSettings: Readonly<Record<string, UnsupportedSetting>> = {
  enableControllerMode: {
    isHarmless: isOff,
    reason: 'a controller elects the master, and TernMQ has no controllers',
    todo: USE_ROLES_ADVICE,
  },
  enableControllerInNamesrv: {
    isHarmless: isOff,
    reason: 'TernMQ has no controllers',
    todo: 'Remove this setting. If RocketMQ brokers need a controller, start it with the RocketMQ mqcontroller',
  },
  enableSlaveActingMaster: {
    isHarmless: isOff,
    reason: 'TernMQ slaves do not take over tasks of the master by themselves',
    todo: USE_ROLES_ADVICE,
  },
  storeType: {
    isHarmless: (value) => value === 'default' || value === '',
    reason: 'it stores queues, topics and offsets in RocksDB',
  },
  configManagerVersion: {
    isHarmless: (value) => value !== 'v2',
    reason: 'it stores topics, groups and offsets in RocksDB',
  },
  timerRocksDBEnable: { isHarmless: isOff, reason: 'it stores timer messages in RocksDB' },
  transRocksDBEnable: { isHarmless: isOff, reason: 'it stores open transactions in RocksDB' },
  popConsumerKVServiceEnable: {
    isHarmless: isOff,
    reason: 'it stores popped messages that are not acknowledged in RocksDB',
  },
  enableConsumeQueueExt: {
    isHarmless: isOff,
    reason:
      'it stores the tags of messages in additional files. Without it, ternmq store rebuild writes the tags into the queues again',
  },
  messageStorePlugIn: {
    isHarmless: (value) => value === '',
    reason: 'it keeps older messages in another store',
    todo:
      "TernMQ cannot read RocketMQ's tiered store: consume or copy the messages that are only there, then remove this setting. " +
      "For TernMQ's own tiered storage, set tieredStoreUrl",
  },
}

/** Names of the unsupported RocketMQ settings, for the docs. */
export const unsupportedSettingNames: readonly string[] = Object.keys(unsupportedSettings)

/** Maps setting names of RocketMQ up to 4.3, which most guides still use, to their current names. */
const legacyNames: Readonly<Record<string, string>> = {
  mapedFileSizeCommitLog: 'mappedFileSizeCommitLog',
  mapedFileSizeConsumeQueue: 'mappedFileSizeConsumeQueue',
}

export function currentNameOf(name: string): string {
  return Object.hasOwn(legacyNames, name) ? (legacyNames[name] ?? name) : name
}

/** Replaces legacy setting names with current ones. If a file has both, the current one wins. */
export function withCurrentNames(texts: Readonly<Record<string, string>>): Record<string, string> {
  const named: Record<string, string> = {}
  for (const [name, text] of Object.entries(texts)) {
    const present = currentNameOf(name)
    if (present === name || !Object.hasOwn(texts, present)) named[present] = text
  }
  return named
}

/** Removes the TERNMQ_ prefix of an environment variable. */
function withoutPrefix(name: string): string {
  return name.replace(/^TERNMQ_/, '')
}

/** TernMQ's equivalents of RocketMQ's tiered store settings, which RocketMQ ignores without `messageStorePlugIn`. */
const tieredStoreEquivalents: Readonly<Record<string, string>> = {
  tieredBackendServiceProvider: 'tieredStoreUrl',
  tieredStoreFilePath: 'tieredStoreUrl',
  objectStoreBucket: 'tieredStoreUrl',
  objectStoreEndpoint: 'tieredStoreEndpoint',
}

/** The setting that an unknown key or variable probably means. */
export function suggestSetting(unknown: string): string | undefined {
  const name = withoutPrefix(unknown)
  if (Object.hasOwn(tieredStoreEquivalents, name)) return tieredStoreEquivalents[name]
  return /^(enableauth|authenabled?)$/.test(plainName(name))
    ? 'authenticationEnabled'
    : nearestName(name, settingNames)
}

/** Returns where a setting was given, for errors: `in broker.conf:3:1`. */
type DescribeSource = (name: string) => string

/** The settings that locate the data. If one is misspelt, the broker would start with an empty store. */
const dataFolderSettings = ['storePathRootDir', 'storePathCommitLog', 'readOnlyCommitLogStorePaths']

/**
 * Refuses unknown names that resemble a data folder setting (even with a prefix) or a security setting.
 * @throws MqError badSetting
 */
export function refuseMisspelt(names: readonly string[], placeOf: DescribeSource): void {
  for (const name of names) {
    const nearest = suggestSetting(name)
    const meant =
      dataFolderSettings.find((each) => plainName(name).endsWith(plainName(each))) ??
      [...dataFolderSettings, ...securitySettingNames].find((each) => each === nearest)
    if (meant)
      throw new MqError(
        'badSetting',
        `unknown setting ${name}: did you mean ${meant}? (given ${placeOf(name)})`,
      )
  }
}

/**
 * Refuses RocketMQ storage and replication settings that TernMQ lacks. Ignoring them would hide messages or disable
 * failover.
 * @param texts values by setting or variable name, in any case and with any separators
 * @throws MqError badSetting
 */
export function refuseUnsupported(texts: Readonly<Record<string, string>>, placeOf: DescribeSource): void {
  for (const [given, text] of Object.entries(texts)) {
    const name = unsupportedSettingNames.find((each) => plainName(each) === plainName(withoutPrefix(given)))
    const foreign = name === undefined ? undefined : unsupportedSettings[name]
    if (!foreign || foreign.isHarmless(unquoted(text.trim()).toLowerCase())) continue
    throw new MqError(
      'badSetting',
      `${name}=${text.trim().slice(0, 100)} is not supported: ${foreign.reason}. ${foreign.todo ?? CONVERT_STORE_ADVICE} (given ${placeOf(given)})`,
    )
  }
}
