import { readFile } from '../../base/atomic-file.ts'
import { MqError } from '../../base/errors.ts'
import type { Disk, Logger } from '../../base/host.ts'
import { BROKER_NAME_FILE } from '../../broker/broker-name.ts'
import { crc32Of } from '../../protocol/bytes/crc32.ts'
import { MASTER_ID } from '../../protocol/model/master-id.ts'
import { replicaFolder, replicasIn } from '../../replication/replica-folder.ts'
import { JOURNAL_FOLDER } from '../../store/files/store-layout.ts'
import type { SettingSource } from './config.ts'
import { type Config, settings } from './settings.ts'

/** Warning for a SYNC_MASTER whose default `inSyncReplicas` of 1 makes sends wait for no slave. */
export const NO_SLAVE_WAIT_WARNING =
  'brokerRole SYNC_MASTER waits for no slave, because inSyncReplicas is 1: set it to 2, so that a message is on two brokers before its send is confirmed'

/** Warning for `inSyncReplicas` on an ASYNC_MASTER, where it has no effect. */
const ASYNC_MASTER_WARNING =
  'inSyncReplicas has no effect, because brokerRole is ASYNC_MASTER: sends wait for no slave. To let them wait, set brokerRole to SYNC_MASTER'

/** The longest default broker name, which leaves room for a shard number suffix. */
const NAME_LENGTH_MAX = 120

/**
 * The default name of a broker: the host name, as in RocketMQ. Invalid characters become dashes.
 * Then a checksum of the host name is added, to keep such names unique.
 */
export function brokerNameFromHostName(hostName: string): string {
  const name = hostName.replace(/[^a-zA-Z0-9_.-]/g, '-').slice(0, NAME_LENGTH_MAX)
  if (name === '') return settings.brokerName.fallback
  if (name === hostName) return name
  return `${name.slice(0, NAME_LENGTH_MAX - 9)}-${crc32Of(Buffer.from(hostName)).toString(16)}`
}

/** The inputs from which a broker's name is chosen. */
export interface BrokerNameInputs {
  readonly disk: Disk
  readonly config: Config
  readonly source: SettingSource | undefined
  readonly machine: HostNameDefault | undefined
}

/** The host name, as a default for the name of a broker. */
export interface HostNameDefault {
  readonly hostName: string
  /** Whether a new store uses the host name as broker name. If false, only a store written by RocketMQ does. */
  readonly isForNewStores: boolean
}

/**
 * Returns the name of the broker: the setting, the name in its store, or the default.
 * @throws MqError storeUnreadable
 */
export function brokerNameFor({ disk, config, source, machine }: BrokerNameInputs): string {
  if (source !== 'default') return config.brokerName
  const { storePathRootDir: rootDir } = config
  const known = nameInGroup(disk, rootDir) ?? nameInGroup(disk, `${rootDir}/shard-0`)?.replace(/-0$/, '')
  if (known !== undefined) return known
  if (!machine) return config.brokerName
  const { hostName, isForNewStores } = machine
  return isForNewStores || wasUsedByRocketmq(disk, rootDir, hostName)
    ? brokerNameFromHostName(hostName)
    : config.brokerName
}

/**
 * Returns the effective broker id: 0 for masters. Warns if the settings wrongly suggest that sends wait for a slave.
 * @throws MqError badSetting when a slave has no id
 */
export function brokerIdOf(
  { brokerId, brokerRole, inSyncReplicas }: Pick<Config, 'brokerId' | 'brokerRole' | 'inSyncReplicas'>,
  log: Logger,
): Pick<Config, 'brokerId'> {
  if (brokerRole === 'SLAVE') {
    if (brokerId !== MASTER_ID) return { brokerId }
    throw new MqError('badSetting', 'brokerRole SLAVE needs a brokerId from 1, different for each slave')
  }
  if (brokerId !== MASTER_ID) {
    log.warn(
      { brokerId },
      `brokerId ${brokerId} is for slaves, but brokerRole is ${brokerRole}: this broker uses id ${MASTER_ID}, as in RocketMQ. ` +
        'To copy the messages of a master, set brokerRole to SLAVE',
    )
  }
  if (brokerRole === 'SYNC_MASTER' && inSyncReplicas === 1) log.warn({}, NO_SLAVE_WAIT_WARNING)
  if (brokerRole === 'ASYNC_MASTER' && inSyncReplicas > 1) log.warn({ inSyncReplicas }, ASYNC_MASTER_WARNING)
  return { brokerId: MASTER_ID }
}

/**
 * Saves the broker name in the store, so that it survives a host name change, as in a restarted container. Warns if the
 * saved name differs. The caller must hold the store's lock.
 */
export function saveBrokerName(
  { disk, log }: { readonly disk: Disk; readonly log: Logger },
  rootDir: string,
  brokerName: string,
): void {
  const before = BROKER_NAME_FILE.in(disk, rootDir).read()
  if (before === brokerName) return
  if (before !== undefined) {
    log.warn(
      { brokerName, before },
      `the broker of this store was ${before} until now, and is renamed to ${brokerName}: broadcasting consumers store their offsets by broker name and ` +
        'start again, and fixed queue lists of ordered topics (ternmq topic order) still have the old name. To keep the old name, set brokerName',
    )
  }
  disk.mkdirSync(`${rootDir}/ternmq`)
  BROKER_NAME_FILE.in(disk, rootDir).replaceSync(brokerName)
}

/** Returns the broker name saved in the store `dir`, or in one of its `--replicas` subfolders. */
function nameInGroup(disk: Disk, dir: string): string | undefined {
  const dirs = [dir, ...replicasIn(disk, dir).map((index) => replicaFolder(dir, index))]
  return dirs.map((each) => nameInStore(disk, each)).find((name) => name !== undefined)
}

/** Returns the broker name saved in a store. Undefined for a new store. */
function nameInStore(disk: Disk, rootDir: string): string | undefined {
  const noted = BROKER_NAME_FILE.in(disk, rootDir).read()
  if (noted !== undefined) return noted
  // Early TernMQ versions saved no name and used the default, broker-a.
  if (JOURNAL_FOLDER.existsIn(disk, rootDir)) return settings.brokerName.fallback
  return undefined
}

/** Whether a RocketMQ broker named `hostName` has used the store; each one creates a topic with its own name. */
function wasUsedByRocketmq(disk: Disk, rootDir: string, hostName: string): boolean {
  return readFile(disk, `${rootDir}/config/topics.json`)?.includes(`"${hostName}"`) ?? false
}
