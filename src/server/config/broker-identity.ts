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

/** Warning for a default that surprises: the role suggests more. */
export const WAITS_FOR_NO_SLAVE =
  'brokerRole SYNC_MASTER waits for no slave, because inSyncReplicas is 1: set it to 2, so that a message is on two brokers before its send is confirmed'

/** Warning for a setting that has no effect in the role of the broker. */
const ONLY_SYNC_MASTERS_WAIT =
  'inSyncReplicas has no effect, because brokerRole is ASYNC_MASTER: sends wait for no slave. To let them wait, set brokerRole to SYNC_MASTER'

/** Longest name that leaves room for the number of a shard. */
const NAME_LENGTH_MAX = 120

/**
 * The default name of a broker: the host name, as in RocketMQ. Invalid characters become dashes.
 * Then a checksum of the host name is added, to keep such names unique.
 */
export function nameOfMachine(hostName: string): string {
  const name = hostName.replace(/[^a-zA-Z0-9_.-]/g, '-').slice(0, NAME_LENGTH_MAX)
  if (name === '') return settings.brokerName.fallback
  if (name === hostName) return name
  return `${name.slice(0, NAME_LENGTH_MAX - 9)}-${crc32Of(Buffer.from(hostName)).toString(16)}`
}

/** What the name of a broker depends on. */
export interface NameGrounds {
  readonly disk: Disk
  readonly config: Config
  readonly source: SettingSource | undefined
  readonly machine: MachineName | undefined
}

/** The host name, as a default for the name of a broker. */
export interface MachineName {
  readonly hostName: string
  /**
   * Whether a new store uses the host name. Otherwise only a RocketMQ store keeps it, and a new
   * one uses the default.
   */
  readonly isForNewStores: boolean
}

/**
 * Returns the name of the broker: the setting, the name in its store, or the default.
 * @throws MqError storeUnreadable
 */
export function brokerNameFor({ disk, config, source, machine }: NameGrounds): string {
  if (source !== 'default') return config.brokerName
  const { storePathRootDir: rootDir } = config
  const known = nameInGroup(disk, rootDir) ?? nameInGroup(disk, `${rootDir}/shard-0`)?.replace(/-0$/, '')
  if (known !== undefined) return known
  if (!machine) return config.brokerName
  const { hostName, isForNewStores } = machine
  return isForNewStores || isOfRocketmq(disk, rootDir, hostName) ? nameOfMachine(hostName) : config.brokerName
}

/**
 * Returns the id that the broker really has: masters have 0. Warns if no send waits for a
 * slave, although a setting suggests it.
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
  if (brokerRole === 'SYNC_MASTER' && inSyncReplicas === 1) log.warn({}, WAITS_FOR_NO_SLAVE)
  if (brokerRole === 'ASYNC_MASTER' && inSyncReplicas > 1)
    log.warn({ inSyncReplicas }, ONLY_SYNC_MASTERS_WAIT)
  return { brokerId: MASTER_ID }
}

/**
 * Writes the name of the broker into its store, so that it stays the same when the host name
 * changes, as that of a container does at each start. The caller must own the store. Warns about
 * the consequences if the name was different.
 */
export function noteBrokerName(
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

/** The name in a store, or in those of the members of `--replicas` in this folder. */
function nameInGroup(disk: Disk, dir: string): string | undefined {
  const dirs = [dir, ...replicasIn(disk, dir).map((index) => replicaFolder(dir, index))]
  return dirs.map((each) => nameInStore(disk, each)).find((name) => name !== undefined)
}

/** The name that is written in a store. Undefined for a new store. */
function nameInStore(disk: Disk, rootDir: string): string | undefined {
  const noted = BROKER_NAME_FILE.in(disk, rootDir).read()
  if (noted !== undefined) return noted
  // the first TernMQ versions wrote no name, and the default was broker-a
  if (JOURNAL_FOLDER.existsIn(disk, rootDir)) return settings.brokerName.fallback
  return undefined
}

/**
 * Whether a RocketMQ broker with the host name as its name has used the store: each broker creates
 * a topic with its own name.
 */
function isOfRocketmq(disk: Disk, rootDir: string, hostName: string): boolean {
  return readFile(disk, `${rootDir}/config/topics.json`)?.includes(`"${hostName}"`) ?? false
}
