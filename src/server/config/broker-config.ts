import { MqError } from '../../base/errors.ts'
import type { Broker } from '../../broker/broker.ts'
import type { BrokerSettings } from '../../broker/broker-settings.ts'
import { featureOfQuotas } from '../../broker/tables/quotas/quota-rules.ts'
import type { AdvertisedAddress } from '../../cluster/process-parts.ts'
import { NO_FORCED_CLEAN_LEVEL } from '../../protocol/model/group-features.ts'
import { LOG_FOLDER } from '../../store/files/store-layout.ts'
import type { LogDirs, StoreSettings } from '../../store/store-settings.ts'
import type { LiveConfig } from './live-config.ts'
import { descriptorBudgetOf } from './open-files.ts'
import { addQuotaSection } from './quota-section.ts'
import type { Config } from './settings.ts'

/**
 * The largest synchronous write; larger ones use the thread pool. Writing 256 KiB to the page cache blocks the event
 * loop for 0.2 ms, less than the pool costs for eight batches (`npm run bench -- --scenarios send-batch`: 165,000
 * messages per second with a limit of 64 KiB, 190,000 with 256 KiB).
 */
const SYNC_WRITE_BYTES_MAX = 256 * 1024

/**
 * Minimum of `timerRollWindowSec`: two thirds of the shortest nonzero `fileReservedTime` (1 h). A timer message is
 * rewritten once per window, so a shorter window would fill the disk.
 */
const ROLL_WINDOW_SEC_MIN = 2400

/** Returns the broker core's settings. Their getters reflect runtime changes, so do not copy the object. */
// biome-ignore lint/complexity/noExcessiveLinesPerFunction: one entry per setting
export function brokerSettingsOf(
  config: Config,
  { direct, host, ip, port }: AdvertisedAddress,
  sources?: LiveConfig['sources'],
): BrokerSettings {
  const [advertised, storeHost] = [
    { host, port },
    { host: ip, port },
  ]
  return {
    brokerClusterName: config.brokerClusterName,
    brokerName: config.brokerName,
    isRaftMember: config.enableDLegerCommitLog,
    hasUsers: config.authenticationEnabled || config.aclEnable,
    get slaveReadEnable() {
      return config.slaveReadEnable
    },
    advertised,
    direct: direct && { host: direct.host, port: direct.port },
    directIp: direct?.ip,
    storeHost,
    get brokerPermission() {
      return config.brokerPermission
    },
    autoCreateTopicEnable: config.autoCreateTopicEnable,
    get autoCreateSubscriptionGroup() {
      return config.autoCreateSubscriptionGroup
    },
    get enableCreateSysGroup() {
      return config.enableCreateSysGroup
    },
    get enableMixedMessageType() {
      return config.enableMixedMessageType
    },
    defaultTopicQueueNums: config.defaultTopicQueueNums,
    autoCreatedTopicsMax: config.autoCreatedTopicsMax,
    autoCreatedGroupsMax: config.autoCreatedGroupsMax,
    isGroupLimitDefault: sources?.get('autoCreatedGroupsMax') === 'default',
    clusterTopicEnable: config.clusterTopicEnable,
    brokerTopicEnable: config.brokerTopicEnable,
    traceTopicEnable: config.traceTopicEnable,
    msgTraceTopicName: config.msgTraceTopicName,
    get maxMessageSize() {
      return config.maxMessageSize
    },
    get longPollingEnable() {
      return config.longPollingEnable
    },
    get shortPollingTimeMills() {
      return config.shortPollingTimeMills
    },
    get enablePropertyFilter() {
      return config.enablePropertyFilter
    },
    get filterSupportRetry() {
      return config.filterSupportRetry
    },
    get checkLateConsumers() {
      return config.checkLateConsumers
    },
    get litePullMessageEnable() {
      return config.litePullMessageEnable
    },
    get rejectTransactionMessage() {
      return config.rejectTransactionMessage
    },
    get transactionTimeOut() {
      return config.transactionTimeOut
    },
    get transactionCheckInterval() {
      return config.transactionCheckInterval
    },
    get transactionCheckMax() {
      return config.transactionCheckMax
    },
    get storeReplyMessageEnable() {
      return config.storeReplyMessageEnable
    },
    get timerMaxDelaySec() {
      return config.timerMaxDelaySec
    },
    get timerRollWindowSec() {
      // Limit the timer's roll window, so that a timer message is rewritten well before its log file expires.
      const longestSec = Math.floor((config.fileReservedTime * 3600 * 2) / 3)
      return Math.max(Math.min(config.timerRollWindowSlot, longestSec), ROLL_WINDOW_SEC_MIN)
    },
    enableLmq: config.enableLmq,
    get maxLiteSubscriptionCount() {
      return config.maxLiteSubscriptionCount
    },
    get recallMessageEnable() {
      return config.recallMessageEnable
    },
    dedupWindowMs: config.dedupWindowMs,
    dedupKeysMax: config.dedupKeysMax,
    useServerSideResetOffset: config.useServerSideResetOffset,
    // Pass `config` itself as the pop settings, which have the same names, so that runtime changes stay visible.
    pop: config,
    cold: config,
    regionId: config.regionId,
    traceOn: config.traceOn,
  }
}

/** Pushes quota and permission settings to the broker, now and after each runtime change. */
export function applyConfigChanges(config: LiveConfig, broker: Broker): void {
  config.onAccepted = ({ cleanFileForciblyEnable, quotas = '' }) => {
    // Check the feature level, because an older TernMQ version could not read the stored value `auto`.
    if (cleanFileForciblyEnable === 'auto' && broker.store.features.state.levelMin < NO_FORCED_CLEAN_LEVEL)
      throw new MqError(
        'badSetting',
        'cleanFileForciblyEnable must be true or false until you run: ternmq cluster upgrade',
      )
    const feature = featureOfQuotas(quotas)
    if (feature) broker.store.features.use(feature)
  }
  config.onChange = (name) => {
    if (name === 'brokerPermission') broker.topics.notifyPermissionChanged()
    if (name === 'quotas') broker.quotas.setRules(config.values.quotas)
  }
  config.onChange('quotas')
  addQuotaSection(config, broker)
}

/** Returns the store's settings. Their getters reflect runtime changes. */
export function storeSettingsOf(
  config: Config,
  machine: { memoryBytes: number; processId: number },
): StoreSettings {
  const rootDir = config.storePathRootDir
  return {
    rootDir,
    ...commitLogDirsOf(config),
    commitLogFileBytes: config.mappedFileSizeCommitLog,
    // The size is rounded up to whole 20-byte entries, as in RocketMQ.
    consumeQueueFileBytes: Math.ceil(config.mappedFileSizeConsumeQueue / 20) * 20,
    flushDiskType: config.flushDiskType,
    flushIntervalMs: config.flushIntervalCommitLog,
    syncFlushTimeoutMs: config.syncFlushTimeout,
    appendsCrc: config.enabledAppendPropCRC,
    syncWriteBytesMax: SYNC_WRITE_BYTES_MAX,
    scrub: { bytesPerSecond: config.scrubBytesPerSecond, intervalMs: config.scrubIntervalHours * 3_600_000 },
    acceptsHole: config.acceptHole,
    acceptsLostLog: config.acceptLostLog,
    index: config.messageIndexEnable
      ? { slotCount: config.maxHashSlotNum, entryCount: config.maxIndexNum }
      : undefined,
    delayLevels: config.messageDelayLevel,
    tailBytesMax: config.tailMemoryBytes,
    cacheBytesMax: config.cacheMemoryBytes,
    handlesMax: descriptorBudgetOf(config).storeFiles,
    readLimits: {
      get readsAhead() {
        return config.dataReadAheadEnable
      },
      get hotCountMax() {
        return config.maxTransferCountOnMessageInMemory
      },
      get hotBytesMax() {
        return config.maxTransferBytesOnMessageInMemory
      },
      get coldCountMax() {
        return config.maxTransferCountOnMessageInDisk
      },
      get coldBytesMax() {
        return config.maxTransferBytesOnMessageInDisk
      },
      get hotDistanceBytes() {
        return (machine.memoryBytes * config.accessMessageInMemoryMaxRatio) / 100
      },
    },
    retention: {
      get tieredHours() {
        return config.tieredStoreFileReservedTime
      },
      get fileReservedHours() {
        return config.fileReservedTime
      },
      get deleteWhen() {
        return config.deleteWhen.split(';').map(Number)
      },
      get maxUsedRatio() {
        return config.diskMaxUsedSpaceRatio / 100
      },
      get cleanForciblyRatio() {
        return config.diskSpaceCleanForciblyRatio / 100
      },
      get isCleanForciblyEnabled() {
        return config.cleanFileForciblyEnable
      },
      get freesDeletedTopics() {
        return config.freeDeletedTopics
      },
      get warningRatio() {
        return config.diskSpaceWarningLevelRatio / 100
      },
    },
    processId: String(machine.processId),
  }
}

/** The settings that determine the commit log's folders. */
type LogFolderSettings = Pick<
  Config,
  'storePathRootDir' | 'storePathCommitLog' | 'readOnlyCommitLogStorePaths' | 'acceptOddPaths'
>

/**
 * Returns the commit log's writable and read-only folders, from comma-separated lists as in RocketMQ.
 * @throws MqError badSetting when no folder is writable
 */
export function commitLogDirsOf(config: LogFolderSettings): LogDirs {
  const readOnly = foldersOf(config, config.readOnlyCommitLogStorePaths)
  const { storePathCommitLog, storePathRootDir } = config
  const given = storePathCommitLog
    ? foldersOf(config, storePathCommitLog)
    : [LOG_FOLDER.pathIn(storePathRootDir)]
  const writable = given.filter((dir) => !readOnly.includes(dir))
  const [commitLogDir] = writable
  if (commitLogDir === undefined)
    throw new MqError(
      'badSetting',
      'readOnlyCommitLogStorePaths contains all folders of storePathCommitLog: add a folder for new files',
    )
  return writable.length + readOnly.length > 1
    ? { commitLogDir, commitLogDirs: { writable, readOnly } }
    : { commitLogDir }
}

/** Splits a comma-separated setting into distinct folders. With `acceptOddPaths` the whole text is one folder. */
export function foldersOf(config: Pick<Config, 'acceptOddPaths'>, text: string): string[] {
  const names = (config.acceptOddPaths ? [text] : text.split(',')).map((name) => name.trim())
  return [...new Set(names.map((name) => name.replace(/(?<=.)\/+$/, '')).filter((name) => name !== ''))]
}
