import { MqError } from '../base/errors.ts'
import type { Host } from '../base/host.ts'
import { firstFew } from '../base/written/first-few.ts'
import { AcceptedDamage } from './accepted-damage.ts'
import { BackupFolder, type BackupLocation } from './backup-folder.ts'
import { verifyStoredFile } from './check-backup.ts'
import type { Job } from './job.ts'
import { damageIn, shortLogsIn } from './make-backup.ts'
import type { BackupLogPiece, Manifest, SavedFile } from './manifest.ts'
import { RestoreRun, type RestoreRunOptions, type RestoreSummary } from './restore-run.ts'
import { presenceOf, type RestoreSource, type SourceContent } from './restore-source.ts'
import { RestoreTarget } from './restore-target.ts'
import { refuseNested } from './store-layout.ts'

export interface RestoreOptions extends RestoreRunOptions, BackupLocation {
  /** Number of the backup to restore. Undefined for the newest. */
  readonly number: number | undefined
}

export interface RestoreResult extends RestoreSummary {
  readonly number: number
  readonly manifest: Manifest
  /** Records that were already damaged in the store when they were backed up. */
  readonly knownProblems: readonly string[]
}

/**
 * Restores a backup into an empty store, and builds its queues and key index. No broker can start on the store until
 * the restore is complete.
 * @throws MqError; the disk's error
 */
export async function restoreBackup(host: Host, job: Job, order: RestoreOptions): Promise<RestoreResult> {
  const { config, configFile, dir } = order
  const folder = await BackupFolder.open(host, order)
  const { manifest, number } = await chooseBackup(folder, order.number)
  refuseNested(host.disk, config, dir)
  const dirs = manifest.stores.map((store) => store.dir)
  const target = new RestoreTarget(config, dirs, configFile)
  target.checkEmpty(host.disk)
  const run = await RestoreRun.createChecked(host, job, order, sourceOf(folder, job, manifest, order))
  const restored = await target.fill(host, (disk) => run.write(disk))
  return {
    number,
    manifest,
    ...restored,
    knownProblems: [...shortLogsIn(manifest), ...damageIn(manifest, () => true)],
  }
}

function sourceOf(
  folder: BackupFolder,
  job: Job,
  { settingFiles, stores }: Manifest,
  order: RestoreRunOptions,
): RestoreSource {
  const readable = <Saved extends BackupLogPiece | SavedFile>(
    all: readonly Saved[],
    fileBytes = 0,
  ): (Saved & SourceContent)[] =>
    all.map((saved): Saved & SourceContent => ({
      ...saved,
      bytes: saved.bytes,
      presence: presenceOf(folder.sizeOf(saved), saved.bytes),
      read: (take) => verifyStoredFile({ folder, job }, saved, { fileBytes, take }),
    }))
  return {
    streams: folder.target.streams,
    settingFiles: readable(settingFiles),
    stores: stores.map(({ dir, files, log, segments }) => ({
      dir,
      files: readable(files),
      log: log && { ...log, pieces: readable(log.pieces, log.fileBytes) },
      segments: segments && { ...segments, files: readable(segments.files) },
    })),
    damage: new AcceptedDamage(
      order.acceptsDamage,
      (problem) =>
        `the backup is damaged: ${problem}. Add --accept-damage to restore all that is intact, or choose with --number a backup that ternmq backup --check finds intact`,
    ),
  }
}

/** @throws MqError notFound, storeUnreadable */
async function chooseBackup(
  folder: BackupFolder,
  wanted: number | undefined,
): Promise<{ number: number; manifest: Manifest }> {
  const numbers = folder.requireBackupNumbers()
  const number = wanted ?? numbers.at(-1) ?? 0
  if (!numbers.includes(number))
    throw new MqError(
      'notFound',
      `${folder.dir} has no backup ${number}, only ${firstFew(numbers.toReversed().map(String)).join(', ')}`,
    )
  const manifest = await folder.manifestOf(number)
  if (manifest) return { number, manifest }
  throw new MqError(
    'storeUnreadable',
    `${folder.manifestPathOf(number)} is damaged. Choose another backup with --number; ternmq backup --list shows them`,
  )
}
