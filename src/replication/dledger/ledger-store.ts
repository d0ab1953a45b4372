import { MqError } from '../../base/errors.ts'
import type { Disk } from '../../base/host.ts'
import { hasFiles } from '../../store/files/file-folders.ts'
import { JOURNAL_FOLDER } from '../../store/files/store-layout.ts'
import { isMemberStore } from '../replica-folder.ts'

interface StartSettings {
  readonly storePathRootDir: string
  readonly storePathCommitLog: string
  readonly acceptLostLog: boolean
}

/** The folders `dledger-<dLegerSelfId>` of a store. Each has its log in `data`, unless a setting moves it. */
export function ledgerFolders(disk: Disk, rootDir: string): string[] {
  return disk
    .listSync(rootDir)
    .filter((name) => name.startsWith('dledger-'))
    .map((name) => `${rootDir}/${name}`)
    .filter((dir) => ['data', 'index'].some((part) => disk.statSync(`${dir}/${part}`)?.isDirectory))
}

/**
 * Refuses a store that RocketMQ has written with DLedger. A start would find none of its messages,
 * or only those from before DLedger was switched on.
 * @param ledgerLog RocketMQ's setting storePathDLedgerCommitLog
 * @throws MqError badSetting
 */
export function refuseLedgerStore(disk: Disk, config: StartSettings, ledgerLog: string | undefined): void {
  const { acceptLostLog, storePathCommitLog, storePathRootDir: rootDir } = config
  // If the store has TernMQ files, its DLedger files are leftovers.
  if (acceptLostLog || JOURNAL_FOLDER.existsIn(disk, rootDir) || isMemberStore(disk, rootDir)) return
  const isElsewhere = ledgerLog !== undefined && ledgerLog !== '' && hasFiles(disk, ledgerLog)
  const found = isElsewhere ? ledgerLog : ledgerFolders(disk, rootDir)[0]
  if (found === undefined) return
  const hasPlainLog = storePathCommitLog !== '' && !storePathCommitLog.includes('dledger-')
  const command = [
    `ternmq store convert ${rootDir} ${rootDir}-ternmq`,
    ...(isElsewhere ? [`--dledger-log ${ledgerLog}`] : []),
    ...(hasPlainLog ? [`--store-path-commit-log ${storePathCommitLog}`] : []),
  ].join(' ')
  const outdated = [
    ...(isElsewhere ? ['storePathDLedgerCommitLog'] : []),
    ...(storePathCommitLog === '' ? [] : ['storePathCommitLog']),
  ]
  throw new MqError(
    'badSetting',
    `${found} has the DLedger format, with which TernMQ cannot run. Nothing was changed. ` +
      `Stop all brokers of the group, and copy messages, topics and offsets of its last leader to a new store: ${command}. ` +
      `Then set storePathRootDir to the new store there, and to an empty folder on the other members${outdated.length === 0 ? '' : `, and remove ${outdated.join(' and ')}`}`,
  )
}
