import { MqError } from '../../base/errors.ts'
import type { Disk, Host } from '../../base/host.ts'
import { LockedDisk } from '../../base/locked-disk.ts'
import { Turn } from '../../base/turn.ts'
import { hasMetadata } from '../../broker/tables/metadata/metadata.ts'
import { ledgerFolders, refuseLedgerStore } from '../../replication/dledger/ledger-store.ts'
import { filesIn } from '../../store/files/file-folders.ts'
import { MessageStore } from '../../store/message-store.ts'
import { refuseForeignLog } from '../../store/recovery/foreign-log.ts'
import { OfflineSegments } from '../../store/segments/offline-segments.ts'
import { StoreInspector } from '../../store/store-inspector.ts'
import { allLogDirs } from '../../store/store-settings.ts'
import { commitLogDirsOf, storeSettingsOf } from '../config/broker-config.ts'
import { homeDir } from '../config/home-dir.ts'
import type { LiveConfig } from '../config/live-config.ts'
import { type Config, settings } from '../config/settings.ts'
import { holdsMessages, innerStores } from '../system/store-contents.ts'
import { configForFolder } from '../system/store-places.ts'
import { checkForLogAtHome } from '../system/stored-shards.ts'
import type { InstallationCheck } from './installation-check.ts'

/**
 * Checks the location, lock and format of the store that RocketMQ uses with these settings.
 * @returns whether the store has shard or replica subfolders
 */
export async function checkStore(
  examination: InstallationCheck,
  config: LiveConfig,
  notify: (text: string) => void,
): Promise<boolean> {
  const { values } = config
  const found = await examination.attempt('store', ({ disk }) => [
    ...(hasStoredData(disk, values) ? [''] : []),
    ...innerStores(disk, values.storePathRootDir),
  ])
  if (!found) return false
  reportStoreLocation(examination, config, found.value.length > 0)
  for (const dir of found.value) await checkFiles(examination, config, dir, notify)
  return found.value.some((dir) => dir !== '')
}

/**
 * Checks one store's lock and format.
 * @param dir a shard or replica subfolder; empty for the root store
 */
async function checkFiles(
  examination: InstallationCheck,
  config: LiveConfig,
  dir: string,
  notify: (text: string) => void,
): Promise<void> {
  const { report } = examination
  const values = configForFolder(config.values, dir)
  const { storePathRootDir: rootDir } = values
  const [lock, format] = dir === '' ? ['lock', 'format'] : [`lock of ${dir}`, `format of ${dir}`]
  const waiting = examination.hostFor(notify)
  const [commitLogDir, ...moreLogDirs] = allLogDirs(commitLogDirsOf(values))
  const isFree = await examination.attempt(
    lock,
    () => LockedDisk.checkUnlocked(waiting.disk, { rootDir, commitLogDir, moreLogDirs }, waiting.log),
    'stop that broker before the start, and wait until its process has ended',
  )
  if (isFree) report(lock, 'no process uses the store')
  if (dir !== '' && !holdsMessages(waiting.disk, values)) return report(format, 'it has no messages')
  const opened = await examination.attempt(format, (host) => checkFormat(host, config, values))
  if (opened) report(format, `${opened.value}. ternmq store check ${rootDir} reads all messages`)
}

function hasStoredData(disk: Disk, config: Config): boolean {
  return holdsMessages(disk, config) || ledgerFolders(disk, config.storePathRootDir).length > 0
}

function reportStoreLocation(
  { file, report }: InstallationCheck,
  { sources, values }: LiveConfig,
  isThere: boolean,
): void {
  const { storePathRootDir: rootDir } = values
  const own = settings.storePathRootDir.fallback
  if (sources.get('storePathRootDir') === 'file')
    report(
      'store',
      isThere ? `${rootDir} is used as it is` : `${rootDir} has no messages: a new store is created`,
    )
  else if (isThere)
    report(
      'store',
      `RocketMQ's store is in ${rootDir}, but TernMQ would create an empty one in ${own}`,
      `add storePathRootDir=${rootDir} to ${file}`,
    )
  else
    report(
      'store',
      `${rootDir}, RocketMQ's default for this user, has no messages: a new store is created in ${own}`,
    )
}

/**
 * Runs the read-only store checks that a broker runs at startup.
 * @returns a description of the commit log
 * @throws MqError badSetting, storeUnreadable
 */
function checkFormat(machine: Host, config: LiveConfig, values: Config): string {
  const { storePathRootDir: rootDir } = values
  const disk = LockedDisk.unlocked(machine.disk, rootDir)
  const host = { ...machine, disk }
  const store = storeSettingsOf(values, { memoryBytes: host.memoryBytes, processId: 0 })
  refuseLedgerStore(disk, values, config.properties().storePathDLedgerCommitLog)
  checkForLogAtHome(disk, values, homeDir())
  if (!store.acceptsLostLog) refuseForeignLog(disk, store, () => hasMetadata(disk, rootDir))
  new MessageStore(host, new Turn(host.clock), store).logGuard.check()
  const { logFileBytes } = new StoreInspector(host, rootDir, store)
  if (logFileBytes !== store.commitLogFileBytes)
    throw new MqError(
      'badSetting',
      `the files of the log have ${logFileBytes} bytes: set mappedFileSizeCommitLog=${logFileBytes}`,
    )
  const segments = new OfflineSegments(disk, store)
  segments.close()
  const [problem] = segments.unreadable.values()
  if (problem !== undefined) throw new MqError('storeUnreadable', problem)
  const sorted = segments.all.length > 0 ? ', and its segments' : ''
  const dirs = allLogDirs(store)
  const count = dirs.reduce((sum, dir) => sum + filesIn(disk, dir).length, 0)
  return `TernMQ reads the log in ${dirs.join(', ')} (${count} ${count === 1 ? 'file' : 'files'})${sorted}`
}
