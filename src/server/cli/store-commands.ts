import { dirname, resolve } from 'node:path'
import type { ConversionReport, DledgerConversion, StoreTool } from '../../admin/store-tool.ts'
import { refuseUnfinishedRestore } from '../../backup/restore-mark.ts'
import { errnoOf, MqError } from '../../base/errors.ts'
import { withSlashes } from '../../base/host/real/slashes.ts'
import type { Disk, Host, Logger } from '../../base/host.ts'
import { LockedDisk } from '../../base/locked-disk.ts'
import { Turn } from '../../base/turn.ts'
import { markLoss } from '../../broker/topics/replication/loss-mark.ts'
import { decodeMessage } from '../../protocol/message/message-codec.ts'
import { LedgerConversion, ledgerLogOf } from '../../replication/dledger/ledger-conversion.ts'
import { ledgerFolders } from '../../replication/dledger/ledger-store.ts'
import { isMemberStore, RAFT_FOLDER } from '../../replication/replica-folder.ts'
import { copyAccounts } from '../../security/foreign-accounts.ts'
import { createTrialCertificate } from '../../security/trial-certificate.ts'
import { DELAY_LEVELS_DEFAULT, DelayLevels, withDelays } from '../../store/consume-queue/delay-levels.ts'
import { UnreadableQueueError } from '../../store/consume-queue/unreadable-queues.ts'
import { deleteBelow } from '../../store/files/delete-below.ts'
import { MessageStore } from '../../store/message-store.ts'
import { LOG_FOLDERS_FILE } from '../../store/recovery/log-folders.ts'
import type { RecoveryReport } from '../../store/recovery/recovery.ts'
import { type StoreInspection, StoreInspector } from '../../store/store-inspector.ts'
import { allLogDirs, type LogDirs, type StoreSettings } from '../../store/store-settings.ts'
import { commitLogDirsOf, storeSettingsOf } from '../config/broker-config.ts'
import { readConfig } from '../config/config.ts'
import { WINDOWS_SIZES } from '../config/file-sizes.ts'
import { examineInstallation } from '../installation/installation.ts'
import { innerStores } from '../system/store-contents.ts'
import { moveMisplaced } from './misplaced-files.ts'
import { segmentsAside, setAsideMessages } from './set-aside.ts'

/** Implements the `ternmq store` commands, which work on the store of a stopped broker. */
export function storeTool(host: Host): StoreTool {
  let { disk } = host
  /** The location of the locked store's commit log, if it is outside the store's folder. */
  let log: LogDirs | undefined
  const inspectorOf = (dir: string): StoreInspector => {
    if (disk.statSync(dir)?.isDirectory === false)
      throw new MqError('storeUnreadable', `${dir} is a file: give the folder of storePathRootDir`)
    refuseUnfinishedRestore(disk, dir)
    const dirs = log ? allLogDirs(log) : [`${dir}/commitlog`]
    if (dirs.every((each) => disk.statSync(each)?.isDirectory))
      return new StoreInspector({ ...host, disk }, dir, log)
    throw notAStoreError(disk, dir, dirs)
  }
  return {
    take: async ({ dir, log: folders }, notify) => {
      log = folders === undefined ? undefined : logDirsOf(dir, folders)
      inspectorOf(dir)
      const inner = innerStoresText(disk, dir)
      if (inner) notify(inner)
      const taken = await lockStoreDir(host.disk, { dir, log }, notify)
      disk = taken
      return () => {
        disk = host.disk
        log = undefined
        taken.release()
      }
    },
    copyAccounts: (dir, path) => withPrivateUmask(() => copyAccounts(host, dir, path)),
    createCertificate: (dir, hosts) =>
      withPrivateUmask(() => createTrialCertificate(host, withSlashes(resolve(dir)), hosts)),
    check: (dir) => inspectorOf(dir).inspect(),
    dump: (dir, from, visit, onRemote) =>
      inspectorOf(dir).visit(from, ({ buffer, at }) => visit(decodeMessage(buffer, at)), onRemote),
    setAside: (dir) => {
      if (!disk.statSync(`${dir}/ternmq`)) inspectorOf(dir)
      return setAsideMessages({ disk, log: host.log }, dir)
    },
    savedSegmentsDir: (dir) => segmentsAside(disk, dir),
    convert: (conversion, notify) => convert(host, conversion, notify),
    previewStart: (file, report, notify) => examineInstallation(host, { file, report, notify }),
    rebuild: async (dir, delayLevels) => {
      refuseRaftMemberStore(disk, dir)
      checkDelayLevels(delayLevels)
      const inspector = inspectorOf(dir)
      const settings = settingsFor(host, dir, inspector)
      const { batchedMessages, delays, gaps, isDamaged, misplaced } = inspector.inspect()
      const store = new MessageStore({ ...host, disk }, new Turn(host.clock), {
        ...settings,
        // Use the path exactly as it was locked: on Windows, the settings have other separators.
        rootDir: dir,
        ...log,
        isRebuild: true,
        misplaced,
        delayLevels: delayLevels ?? withDelays(DELAY_LEVELS_DEFAULT, delays),
      })
      store.logGuard.check()
      // Record the data loss first, because the rebuild removes its evidence and can be interrupted.
      if (isDamaged || gaps.length + misplaced.size > 0) markLoss(disk, dir)
      // Delete only the key index. Unlike the log, the queue folders have the offsets of expired and damaged messages.
      deleteBelow(disk, `${dir}/index`)
      moveMisplaced({ disk, log: host.log }, dir)
      const { cut, gapCount, lostCountMax, scannedRecords } = openForRebuild(store)
      // Mark the store as unused, so that the next broker start still sees an earlier crash and can tell its clients.
      store.isUnused = true
      if (lostCountMax > 0) markLoss(disk, dir)
      await store.close({ isPatient: true })
      const assumedLevels = delayLevels === undefined ? unknownDelayLevelsIn(delays) : []
      return {
        records: scannedRecords + batchedMessages,
        setAside: gapCount + (cut ? 1 : 0),
        ...(assumedLevels.length > 0 && { assumedLevels }),
      }
    },
  }
}

/** Returns the default store settings, with the file sizes found in an existing store. */
function settingsFor(
  host: Host,
  dir: string,
  { logFileBytes, queueFileBytes }: StoreInspector,
): StoreSettings {
  const flags = {
    storePathRootDir: dir,
    acceptOddPaths: 'true',
    mappedFileSizeCommitLog: String(logFileBytes),
    ...(queueFileBytes > 0 && { mappedFileSizeConsumeQueue: String(queueFileBytes) }),
    ...(process.platform === 'win32' && {
      maxHashSlotNum: String(WINDOWS_SIZES.maxHashSlotNum),
      maxIndexNum: String(WINDOWS_SIZES.maxIndexNum),
    }),
  }
  const paths = { file: '', 'run time': '' }
  const { config } = readConfig({ paths, flags, environment: {}, runTime: {}, file: {} }, host.log)
  return storeSettingsOf(config, { memoryBytes: host.memoryBytes, processId: 0 })
}

/**
 * Validates a list of delay levels.
 * @throws MqError badSetting
 */
function checkDelayLevels(delayLevels: string | undefined): void {
  new DelayLevels(delayLevels)
}

function unknownDelayLevelsIn(delays: StoreInspection['delays']): number[] {
  const levels = [...delays].flatMap(([queueId, seconds]) => (seconds === undefined ? [queueId + 1] : []))
  return levels.sort((one, other) => one - other)
}

function innerStoresText(disk: Disk, dir: string): string | undefined {
  const dirs = innerStores(disk, dir).map((each) => `${dir}/${each}`)
  return dirs.length > 0 ? `Run the command for each of these stores: ${dirs.join(', ')}` : undefined
}

/**
 * Returns the error for a folder that is not a store, with advice.
 * @param logDirs folders in which the commit log was expected
 */
function notAStoreError(disk: Disk, dir: string, logDirs: readonly string[]): MqError {
  if (ledgerFolders(disk, dir).length > 0)
    return new MqError(
      'storeUnreadable',
      `${dir} has the DLedger format: copy it first with ternmq store convert ${dir} ${dir}-ternmq`,
    )
  const inner = innerStoresText(disk, dir)
  if (inner) return new MqError('storeUnreadable', `${dir} is not a store. ${inner}`)
  const noted = (LOG_FOLDERS_FILE.in(disk, dir).read() ?? []).map((folder) => folder.dir)
  const what =
    noted.length > 0
      ? `add --store-path-commit-log ${noted.join(',')}, where its broker had the log`
      : 'give the folder of storePathRootDir, and --store-path-commit-log if the broker has that setting'
  return new MqError(
    'storeUnreadable',
    `${dir} is not a store: there is no folder ${logDirs.join(', ')}; ${what}`,
  )
}

/**
 * Refuses to rebuild a Raft member's store: recovery could expose uncommitted entries, and the log must stay equal to
 * the other members'.
 * @throws MqError notSupported
 */
function refuseRaftMemberStore(disk: Disk, dir: string): void {
  if (!isMemberStore(disk, dir)) return
  throw new MqError(
    'notSupported',
    `${dir} is the store of a member of a Raft group, and the end of its log may not be committed. Nothing was changed. ` +
      `If the other members are intact, empty ${dir} and start this member: it copies the group again. ` +
      `To leave the group and continue as a single broker, delete ${RAFT_FOLDER.pathIn(dir)}, and run this command again`,
  )
}

/** Converts a DLedger store. The new folder is renamed only when complete, so that no broker starts with part of it. */
async function convert(
  host: Host,
  { delayLevels, dir, dledgerLog, log: folders, target: given }: DledgerConversion,
  notify: (text: string) => void,
): Promise<ConversionReport> {
  const { disk } = host
  checkDelayLevels(delayLevels)
  const ledgerLog = ledgerLogOf(disk, dir, dledgerLog)
  const target = given.replace(/(?<=.)[\\/]+$/, '')
  const unfinished = `${target}.unfinished`
  if (disk.statSync(target)) throw new MqError('invalidParameter', `${target} exists: choose a new folder`)
  if (disk.statSync(unfinished))
    throw new MqError('invalidParameter', `${unfinished} is left from an earlier attempt: delete it first`)
  const log = folders === undefined ? undefined : logDirsOf(dir, folders)
  const plainLogs = log ? allLogDirs(log) : [`${dir}/commitlog`]
  const source = await lockStoreDir(disk, { dir, log }, notify)
  try {
    const tornAt = new LedgerConversion(disk, { rootDir: dir, ledgerLog, plainLogs }, unfinished).run()
    const tool = storeTool(host)
    const release = await tool.take({ dir: unfinished }, notify)
    const report = await tool.rebuild(unfinished, delayLevels).finally(release)
    disk.renameSync(unfinished, target)
    disk.syncDirSync(dirname(target))
    return { ...report, tornAt }
  } finally {
    source.release()
  }
}

/**
 * Opens the store for a rebuild.
 * @throws MqError storeUnreadable, with advice, if a queue folder that every rebuild needs is unreadable
 */
function openForRebuild(store: MessageStore): RecoveryReport {
  try {
    return store.open()
  } catch (cause) {
    if (!(cause instanceof UnreadableQueueError)) throw cause
    const todo =
      'check the file system with fsck and the permissions of this folder, then run this command again'
    throw new MqError('storeUnreadable', `${cause.finding}; ${todo}`, { cause })
  }
}

function logDirsOf(storePathRootDir: string, storePathCommitLog: string): LogDirs {
  const rest = { readOnlyCommitLogStorePaths: '', acceptOddPaths: false }
  return commitLogDirsOf({ storePathRootDir, storePathCommitLog, ...rest })
}

/**
 * Locks a store's folder. A read-only file system is not locked, because no process can write there. `LockedDisk.take`
 * has already checked for a writer that has it mounted elsewhere.
 */
async function lockStoreDir(
  disk: Disk,
  { dir, log }: { readonly dir: string; readonly log: LogDirs | undefined },
  notify: (text: string) => void,
): Promise<LockedDisk> {
  const logger: Logger = {
    debug: () => undefined,
    info: () => undefined,
    warn: (_fields, text) => notify(text),
    error: (_fields, text) => notify(text),
  }
  try {
    const [commitLogDir, ...moreLogDirs] = log ? allLogDirs(log) : []
    return await LockedDisk.take(disk, { rootDir: dir, commitLogDir, moreLogDirs }, logger)
  } catch (error) {
    if (errnoOf(error) !== 'EROFS') throw error
    return LockedDisk.unlocked(disk, dir)
  }
}

/** Runs `write` with a private umask, so that other users of this machine cannot read the secrets that it writes. */
async function withPrivateUmask<Result>(write: () => Promise<Result>): Promise<Result> {
  const mask = process.umask(0o077)
  try {
    return await write()
  } finally {
    process.umask(mask)
  }
}
