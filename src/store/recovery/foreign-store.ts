import { MqError } from '../../base/errors.ts'
import type { Disk } from '../../base/host.ts'
import { int32At } from '../../protocol/bytes/big-endian.ts'
import { filesIn, hasFiles } from '../files/file-folders.ts'
import { QUEUES_FOLDER } from '../files/store-layout.ts'
import { allLogDirs, type StoreSettings } from '../store-settings.ts'

/** First bytes of a DLedger log, where other logs have the size of a record (DLedgerEntryCoder, `CURRENT_MAGIC`). */
const LEDGER_MAGIC = 1

/** The folders in which RocketMQ keeps RocksDB data, each with a test for the plain files that would replace it. */
const rocksDbFolders = [
  {
    dir: 'consumequeue',
    isElsewhere: (disk: Disk, rootDir: string) => hasFolders(disk, QUEUES_FOLDER.pathIn(rootDir)),
  },
  { dir: 'config/topics', isElsewhere: hasTopicFile },
  { dir: 'config/rdb', isElsewhere: hasTopicFile },
] as const

/**
 * Rejects a store that RocketMQ has written with DLedger, RocksDB or LMQs, and the folder of a log. The
 * start would treat such a log as damaged, or find neither queues nor offsets.
 * @param isOurs whether TernMQ has used the store before
 * @throws MqError badSetting, except for a log that an operator has accepted as lost
 */
export function refuseForeignStore(disk: Disk, settings: StoreSettings, isOurs: boolean): void {
  const { rootDir, acceptsLostLog } = settings
  if (!isOurs && !acceptsLostLog && !allLogDirs(settings).includes(rootDir) && hasFiles(disk, rootDir))
    throw new MqError(
      'badSetting',
      `${rootDir} is the folder of a log, not of a store. Set storePathRootDir to the folder above it. Nothing was changed`,
    )
  const ledgers = acceptsLostLog ? [] : disk.listSync(rootDir).filter((name) => name.startsWith('dledger-'))
  const logDirs = allLogDirs(settings)
  const hasLog = logDirs.some((dir) => hasFiles(disk, dir))
  const dirs = hasLog ? logDirs : ledgers.map((name) => `${rootDir}/${name}/data`)
  const ledger = dirs.find((dir) => isDledgerLog(disk, dir))
  if (ledger !== undefined)
    throw unsupportedStoreError(
      `the log in ${ledger} has the DLedger format`,
      'Copy its messages with ternmq store convert',
    )
  // If TernMQ has used this store, any RocksDB databases in it are outdated and can be ignored.
  if (acceptsLostLog || isOurs) return
  for (const { dir, isElsewhere } of rocksDbFolders) {
    const path = `${rootDir}/${dir}`
    if (disk.statSync(`${path}/CURRENT`) && !isElsewhere(disk, rootDir))
      throw unsupportedStoreError(`${path} is a RocksDB database`)
  }
  const lmqOffsets = `${rootDir}/config/lmqConsumerOffset.json`
  if (disk.statSync(lmqOffsets))
    throw new MqError(
      'badSetting',
      `with enableLmq, RocketMQ keeps the offsets of all groups in ${lmqOffsets}, which TernMQ does not read. Nothing was changed. ` +
        'Rename it to consumerOffset.json, or remove it if that file is newer. Groups will read lite topics and LMQs from the beginning',
    )
}

function unsupportedStoreError(what: string, todo = 'Consume these messages with RocketMQ'): MqError {
  return new MqError(
    'badSetting',
    `${what}, which TernMQ cannot read. Nothing was changed. ${todo}, and set storePathRootDir to another folder`,
  )
}

function isDledgerLog(disk: Disk, dir: string): boolean {
  const [name] = filesIn(disk, dir)
  if (name === undefined) return false
  const file = disk.openSync(`${dir}/${name}`, 'read')
  try {
    const head = Buffer.alloc(4)
    file.readSync(head, 0)
    return int32At(head, 0) === LEDGER_MAGIC
  } finally {
    file.closeSync()
  }
}

function hasFolders(disk: Disk, dir: string): boolean {
  return disk.listSync(dir).some((name) => disk.statSync(`${dir}/${name}`)?.isDirectory)
}

function hasTopicFile(disk: Disk, rootDir: string): boolean {
  return disk.statSync(`${rootDir}/config/topics.json`) !== undefined
}
