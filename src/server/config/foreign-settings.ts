import { MqError } from '../../base/errors.ts'
import { nearestName, plainName } from '../../base/written/nearest-name.ts'
import { unquoted } from '../../base/written/odd-text.ts'
import { securityNames, settingNames } from './settings.ts'

/**
 * A setting with which RocketMQ stores data in a place or format that TernMQ does not read, or
 * replicates in another way.
 */
interface ForeignSetting {
  /** Whether a value, in lower case, has no such effect. */
  readonly isHarmless: (value: string) => boolean
  readonly reason: string
  /** What to do instead. Default: convert the store, or begin with an empty one. */
  readonly todo?: string
}

const isOff = (value: string): boolean => value !== 'true'

const CONVERT =
  "First convert the store back to RocketMQ's default, or remove this setting and start with an empty folder"

const USE_ROLES =
  'Remove this setting. Set brokerRole to SYNC_MASTER or ASYNC_MASTER on one broker of the group, and to SLAVE with a brokerId from 1 on the others. ' +
  'If the master fails, ternmq broker promote makes a slave the master. A Raft group (enableDLegerCommitLog) does that by itself'

/**
 * From MessageStoreConfig and BrokerConfig of RocketMQ 4.0 to 5.5. All other settings leave the
 * data where TernMQ reads it.
 */
const foreignSettings: Readonly<Record<string, ForeignSetting>> = {
  enableControllerMode: {
    isHarmless: isOff,
    reason: 'a controller elects the master, and TernMQ has no controllers',
    todo: USE_ROLES,
  },
  enableControllerInNamesrv: {
    isHarmless: isOff,
    reason: 'TernMQ has no controllers',
    todo: 'Remove this setting. If RocketMQ brokers need a controller, start it with the RocketMQ mqcontroller',
  },
  enableSlaveActingMaster: {
    isHarmless: isOff,
    reason: 'TernMQ slaves do not take over tasks of the master by themselves',
    todo: USE_ROLES,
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

/** Names of the foreign settings, for the docs. */
export const foreignNames: readonly string[] = Object.keys(foreignSettings)

/** Names of settings up to RocketMQ 4.3, which most guides still use. */
const formerNames: Readonly<Record<string, string>> = {
  mapedFileSizeCommitLog: 'mappedFileSizeCommitLog',
  mapedFileSizeConsumeQueue: 'mappedFileSizeConsumeQueue',
}

export function presentNameOf(name: string): string {
  return Object.hasOwn(formerNames, name) ? (formerNames[name] ?? name) : name
}

/**
 * Replaces former names of settings by the present ones. If a file has both, the present one is
 * used.
 */
export function withPresentNames(texts: Readonly<Record<string, string>>): Record<string, string> {
  const named: Record<string, string> = {}
  for (const [name, text] of Object.entries(texts)) {
    const present = presentNameOf(name)
    if (present === name || !Object.hasOwn(texts, present)) named[present] = text
  }
  return named
}

/** Removes the prefix of variables. */
function withoutPrefix(name: string): string {
  return name.replace(/^TERNMQ_/, '')
}

/** Settings of RocketMQ's tiered store, which have no effect there without `messageStorePlugIn`. */
const tierNames: Readonly<Record<string, string>> = {
  tieredBackendServiceProvider: 'tieredStoreUrl',
  tieredStoreFilePath: 'tieredStoreUrl',
  objectStoreBucket: 'tieredStoreUrl',
  objectStoreEndpoint: 'tieredStoreEndpoint',
}

/** The setting that an unknown key or variable probably means. */
export function meantSetting(unknown: string): string | undefined {
  const name = withoutPrefix(unknown)
  if (Object.hasOwn(tierNames, name)) return tierNames[name]
  return /^(enableauth|authenabled?)$/.test(plainName(name))
    ? 'authenticationEnabled'
    : nearestName(name, settingNames)
}

/** Returns where a setting was given, for errors: `in broker.conf:3:1`. */
type PlaceOf = (name: string) => string

/** Settings for the place of the data. Without them a start would find an empty store. */
const placeNames = ['storePathRootDir', 'storePathCommitLog', 'readOnlyCommitLogStorePaths']

/**
 * Refuses names that are probably one of these, also with a prefix, or a setting of security.
 * @param names names that are not settings
 * @throws MqError badSetting
 */
export function refuseMisspelt(names: readonly string[], placeOf: PlaceOf): void {
  for (const name of names) {
    const nearest = meantSetting(name)
    const meant =
      placeNames.find((each) => plainName(name).endsWith(plainName(each))) ??
      [...placeNames, ...securityNames].find((each) => each === nearest)
    if (meant)
      throw new MqError(
        'badSetting',
        `unknown setting ${name}: did you mean ${meant}? (given ${placeOf(name)})`,
      )
  }
}

/**
 * Refuses settings with which RocketMQ stores data elsewhere, or replicates in another way. A start
 * without them would succeed, but messages or a new master would be missing.
 * @param texts values by name, also with other capitals and separators, or by variable
 * @throws MqError badSetting
 */
export function refuseForeign(texts: Readonly<Record<string, string>>, placeOf: PlaceOf): void {
  for (const [given, text] of Object.entries(texts)) {
    const name = foreignNames.find((each) => plainName(each) === plainName(withoutPrefix(given)))
    const foreign = name === undefined ? undefined : foreignSettings[name]
    if (!foreign || foreign.isHarmless(unquoted(text.trim()).toLowerCase())) continue
    throw new MqError(
      'badSetting',
      `${name}=${text.trim().slice(0, 100)} is not supported: ${foreign.reason}. ${foreign.todo ?? CONVERT} (given ${placeOf(given)})`,
    )
  }
}
