// The entry of the bundle for `ternmq backup` and `ternmq restore` (scripts/bundle-commands.mjs).

import type { BackupCommand, BackupOutcome, BackupTerminal } from '../../backup/backup-command.ts'
import { BackupFolder } from '../../backup/backup-folder.ts'
import { checkBackups } from '../../backup/check-backup.ts'
import { Job } from '../../backup/job.ts'
import { makeBackup } from '../../backup/make-backup.ts'
import { backupOutcome, checkOutcome, listOutcome, restoreOutcome } from '../../backup/outcomes.ts'
import { restoreBackup } from '../../backup/restore-backup.ts'
import { errnoOf, isDiskFull, MqError, messageOf } from '../../base/errors.ts'
import { realHost } from '../../base/host/real/real-host.ts'
import type { Host } from '../../base/host.ts'
import { SILENT_LOG } from '../../base/silent-log.ts'
import { loadConfig } from '../config/load-config.ts'
import { ownerAdvice, refuseRoot } from './backup-owners.ts'
import { backupSettingsOf } from './backup-settings.ts'

/** What holds after a command has stopped halfway. */
const AFTERMATH: Readonly<Record<BackupCommand['kind'], string>> = {
  backup: 'The earlier backups are intact, and the next one continues with what was copied',
  restore: 'The restore is not finished: run it again',
  check: 'The check is not finished',
  list: 'The list is not complete',
}

/** @throws MqError */
export async function runBackupCommand(
  command: BackupCommand,
  terminal: BackupTerminal,
): Promise<BackupOutcome> {
  // other users of this machine may read neither messages nor secrets
  process.umask(0o077)
  const host = realHost(SILENT_LOG)
  const job = new Job({ ...terminal, clock: host.clock, bytesPerSecond: command.bytesPerSecond })
  try {
    return await run(host, job, command)
  } catch (cause) {
    if (errnoOf(cause) === undefined && !terminal.signal.aborted) throw cause
    if (errnoOf(cause) === 'EACCES')
      throw new MqError(
        'notWritable',
        `${messageOf(cause)}. Run this command as the user of the broker, and give that user the folders of the store and of the backups (chown -R)`,
        { cause },
      )
    if (errnoOf(cause) === 'ENOTDIR')
      throw new MqError(
        'badSetting',
        `${messageOf(cause)}. A part of this path is a file: give folders for the store, its log and the backups`,
        { cause },
      )
    const fewer = command.kind === 'backup' ? ', or use a lower --keep' : ''
    const advice = isDiskFull(cause) ? ` Free space on that disk${fewer}.` : ''
    throw new MqError('notWritable', `${messageOf(cause)}.${advice} ${AFTERMATH[command.kind]}`, { cause })
  }
}

async function run(host: Host, job: Job, command: BackupCommand): Promise<BackupOutcome> {
  const { clock, disk } = host
  const { configFile: file, dir, flags } = command
  if (command.kind !== 'backup' && command.kind !== 'restore') {
    const folder = new BackupFolder(disk, dir)
    return command.kind === 'list'
      ? listOutcome(clock, folder)
      : checkOutcome(await checkBackups(folder, job))
  }
  // nothing listens, so no address is insecure
  const line = { flags, file, isInsecureOpen: true, environment: process.env, hasBroker: false }
  const config = backupSettingsOf(host, (await loadConfig(host, line)).values)
  const { storePathCommitLog, storePathRootDir } = config
  if (command.kind === 'backup') {
    refuseRoot(dir, storePathRootDir)
    return backupOutcome(clock, dir, await makeBackup(host, job, { ...command, config }))
  }
  const order = { ...command, config }
  const outcome = restoreOutcome(clock, order, await restoreBackup(host, job, order))
  const advice = ownerAdvice([storePathRootDir, storePathCommitLog].filter((path) => path !== ''))
  return { ...outcome, lines: [...outcome.lines, ...advice] }
}
