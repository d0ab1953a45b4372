// The entry of the bundle for `ternmq backup`, `ternmq restore` and `ternmq tier` (scripts/bundle-commands.mjs).

import { tmpdir } from 'node:os'
import { fileURLToPath } from 'node:url'
import type {
  BackupCommand,
  BackupOutcome,
  BackupTerminal,
  OfflineCommand,
} from '../../backup/backup-command.ts'
import { BackupFolder, type BackupLocation } from '../../backup/backup-folder.ts'
import { checkBackups } from '../../backup/check-backup.ts'
import { Job } from '../../backup/job.ts'
import { makeBackup } from '../../backup/make-backup.ts'
import { backupOutcome, checkOutcome, listOutcome, restoreOutcome } from '../../backup/outcomes.ts'
import { restoreBackup } from '../../backup/restore-backup.ts'
import { type Bucket, BucketError, type OpenBucket } from '../../base/bucket.ts'
import { errnoOf, isDiskFull, MqError, messageOf } from '../../base/errors.ts'
import { realBuckets } from '../../base/host/real/buckets/open-bucket.ts'
import { realHost } from '../../base/host/real/real-host.ts'
import { withSlashes } from '../../base/host/real/slashes.ts'
import type { Host, Timer } from '../../base/host.ts'
import { SILENT_LOG } from '../../base/silent-log.ts'
import type { LiveConfig } from '../config/live-config.ts'
import { loadConfig } from '../config/load-config.ts'
import { bucketSettingsOf } from '../config/tier-settings.ts'
import { refuseBackupAsRoot, withOwnerAdvice } from './backup-owners.ts'
import { backupSettingsOf } from './backup-settings.ts'
import { runTierCommand, type ToolParts } from './tier-runs.ts'

/** For each command, the text that tells the user what state an interrupted run has left behind. */
const INTERRUPTION_ADVICE: Readonly<Record<OfflineCommand['kind'], string>> = {
  backup: 'The earlier backups are intact, and the next one continues with what was copied',
  restore: 'The restore is not finished: run it again',
  check: 'The check is not finished',
  replace: 'The restore is not finished: run it again',
  'take-over': 'The take-over is not finished: run it again',
  verify: 'The check is not finished',
  list: 'The list is not complete',
}

/** The time that an interrupted command gets to release its bucket lease. Then pending bucket requests are aborted. */
const INTERRUPT_GRACE_MS = 3000

/**
 * Runs a backup, restore or tier command.
 * @throws MqError
 */
export async function runBackupCommand(
  command: OfflineCommand,
  terminal: BackupTerminal,
): Promise<BackupOutcome> {
  // Create files as private, so that other users of this machine can read neither messages nor secrets.
  process.umask(0o077)
  const host = realHost(SILENT_LOG)
  const job = new Job({ ...terminal, clock: host.clock, bytesPerSecond: command.bytesPerSecond })
  const [open, buckets] = [realBuckets(process.env, host, terminal.notify), new Set<Bucket>()]
  const openBucket: OpenBucket = (settings, folder) => {
    const bucket = open(settings, folder)
    buckets.add(bucket)
    return bucket
  }
  const close = (): void => {
    for (const bucket of buckets) bucket.close()
  }
  let timer: Timer | undefined
  const onAbort = (): void => {
    timer = host.clock.after(INTERRUPT_GRACE_MS, close)
  }
  terminal.signal.addEventListener('abort', onAbort)
  const parts = { host, job, openBucket, notify: terminal.notify }
  try {
    return await ('place' in command
      ? run(parts, command)
      : runTierCommand(parts, await configOf(host, command), command))
  } catch (cause) {
    throw errnoOf(cause) === undefined && !terminal.signal.aborted ? cause : errorWithAdvice(cause, command)
  } finally {
    terminal.signal.removeEventListener('abort', onAbort)
    timer?.cancel()
    close()
  }
}

function errorWithAdvice(cause: unknown, command: OfflineCommand): MqError {
  if (errnoOf(cause) === 'EACCES')
    return new MqError(
      'notWritable',
      `${messageOf(cause)}. Run this command as the user of the broker, and give that user the folders of the store and of the backups (chown -R)`,
      { cause },
    )
  if (errnoOf(cause) === 'ENOTDIR')
    return new MqError(
      'badSetting',
      `${messageOf(cause)}. A part of this path is a file: give folders for the store, its log and the backups`,
      { cause },
    )
  const other =
    'isUrl' in command && command.isUrl ? `, or replace ${tmpdir()} with TMPDIR` : ', or use a lower --keep'
  const fewer = command.kind === 'backup' ? other : ''
  const advice = isDiskFull(cause) ? ` Free space on that disk${fewer}.` : ''
  const text = cause instanceof BucketError ? 'interrupted' : messageOf(cause)
  return new MqError('notWritable', `${text}.${advice} ${INTERRUPTION_ADVICE[command.kind]}`, { cause })
}

async function run(parts: ToolParts, command: BackupCommand): Promise<BackupOutcome> {
  const { host, job } = parts
  const place = command.isUrl ? await remoteLocationOf(parts, command) : { dir: command.place }
  if (command.kind !== 'backup' && command.kind !== 'restore') {
    const folder = await BackupFolder.open(host, place)
    return command.kind === 'list'
      ? listOutcome(host.clock, folder)
      : checkOutcome(await checkBackups(folder, job))
  }
  const config = backupSettingsOf(host, (await configOf(host, command)).values)
  if (command.kind === 'backup') {
    refuseBackupAsRoot(place.dir, config.storePathRootDir)
    return backupOutcome(
      host.clock,
      command.place,
      await makeBackup(host, job, { ...command, ...place, config }),
    )
  }
  const order = { ...command, ...place, config }
  return withOwnerAdvice(restoreOutcome(host.clock, order, await restoreBackup(host, job, order)), config)
}

async function remoteLocationOf(
  { host, openBucket }: ToolParts,
  command: BackupCommand,
): Promise<BackupLocation> {
  const { values } = await configOf(host, command)
  const bucket = openBucket({ ...bucketSettingsOf(values), url: command.place })
  return {
    dir: bucket.url.startsWith('file:') ? withSlashes(fileURLToPath(bucket.url)) : '',
    remote: { bucket, scratchDir: withSlashes(tmpdir()), isSingleWriter: values.tieredStoreSingleWriter },
  }
}

function configOf(host: Host, { configFile: file, flags }: OfflineCommand): Promise<LiveConfig> {
  // This command opens no port, so skip the check for insecure listen addresses.
  return loadConfig(host, { flags, file, isInsecureOpen: true, environment: process.env, hasBroker: false })
}
