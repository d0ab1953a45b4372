import { MqError } from '../base/errors.ts'
import type { Host } from '../base/host.ts'
import { firstFew } from '../base/written/first-few.ts'
import { AcceptedDamage } from './accepted-damage.ts'
import { BackupFolder, type BackupPlace } from './backup-folder.ts'
import { readStored } from './check-backup.ts'
import type { Job } from './job.ts'
import { damageIn, shortLogsIn } from './make-backup.ts'
import type { Manifest, Piece, SavedFile } from './manifest.ts'
import { type Restored, RestoreRun, type RunOrder } from './restore-run.ts'
import { type Content, presenceOf, type RestoreSource } from './restore-source.ts'
import { RestoreTarget } from './restore-target.ts'
import { refuseNested } from './store-layout.ts'

export interface RestoreOrder extends RunOrder, BackupPlace {
  /** Undefined for the newest. */
  readonly number: number | undefined
}

export interface RestoreResult extends Restored {
  readonly number: number
  readonly manifest: Manifest
  /** Records that were damaged in the store already. */
  readonly knownProblems: readonly string[]
}

/**
 * Restores a backup into an empty store, and builds its queues and key index. No broker starts there before
 * that is complete.
 * @throws MqError; the disk's error
 */
export async function restoreBackup(host: Host, job: Job, order: RestoreOrder): Promise<RestoreResult> {
  const { config, configFile, dir } = order
  const folder = await BackupFolder.open(host, order)
  const { manifest, number } = await chosen(folder, order.number)
  refuseNested(host.disk, config, dir)
  const dirs = manifest.stores.map((store) => store.dir)
  const target = new RestoreTarget(config, dirs, configFile)
  target.checkEmpty(host.disk)
  const run = await RestoreRun.checked(host, job, order, sourceOf(folder, job, manifest, order))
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
  order: RunOrder,
): RestoreSource {
  const readable = <Saved extends Piece | SavedFile>(
    all: readonly Saved[],
    fileBytes = 0,
  ): (Saved & Content)[] =>
    all.map((saved): Saved & Content => ({
      ...saved,
      bytes: saved.bytes,
      presence: presenceOf(folder.sizeOf(saved), saved.bytes),
      read: (take) => readStored({ folder, job }, saved, { fileBytes, take }),
    }))
  return {
    streams: folder.shelf.streams,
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
async function chosen(
  folder: BackupFolder,
  wanted: number | undefined,
): Promise<{ number: number; manifest: Manifest }> {
  const numbers = folder.requireNumbers()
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
