import { basename, dirname, resolve } from 'node:path'
import { backupOf } from '../base/atomic-file.ts'
import type { Disk, File, Host } from '../base/host.ts'
import { sideBySide } from '../base/side-by-side.ts'
import { TwinnedFile } from '../base/twinned-file.ts'
import { CLAIM_KEY, newClaimTable } from '../broker/tables/tier/tier-state.ts'
import { RESTORED_FILE } from '../broker/topics/replication/log-takeover.ts'
import { FIRST_LEVEL } from '../protocol/model/group-features.ts'
import { offsetName, writeAll } from '../store/files/file-sequence.ts'
import { HandlePool } from '../store/files/handle-pool.ts'
import { deletesForSpace, logSpaceOf, usedRatioOf } from '../store/retention/retention-plan.ts'
import { ManifestFile } from '../store/segments/manifest-file.ts'
import { OfflineSegments } from '../store/segments/offline-segments.ts'
import { RUNS_FOLDER } from '../store/segments/segment-files.ts'
import { SegmentFolder } from '../store/segments/segment-folder.ts'
import { checkStoreFormat } from '../store/store-format.ts'
import { allLogDirs, type StoreSettings, writableLogDirs } from '../store/store-settings.ts'
import type { BackupSettings } from './backup-settings.ts'
import type { Job } from './job.ts'
import { bytesIn } from './manifest.ts'
import { type KeyedStore, type KeyOrder, withKeys } from './password-keys.ts'
import { rebuildQueues } from './rebuild-queues.ts'
import { RESTORED_SETTINGS_FOLDER } from './restore-mark.ts'
import {
  bulkOf,
  type Content,
  type RestoreSource,
  type SourceFile,
  type SourceLog,
  type SourcePiece,
  type SourceSegments,
  type SourceStore,
  type Take,
} from './restore-source.ts'
import { dropCatalogue, markRestored } from './saved-catalogue.ts'
import { readTable } from './saved-table.ts'

const SMALL_FILE_BYTES = 16 * 1024 * 1024

export interface RunOrder extends KeyOrder {
  /** Says where the store goes. */
  readonly config: BackupSettings
  readonly configFile: string | undefined
  /** Whether the restore continues if files of the source are damaged or missing. */
  readonly acceptsDamage: boolean
  /** Whether the restored brokers work without their cluster. Default: false. */
  readonly leavesCatalogue?: boolean
}

export interface Restored {
  /** Messages in the restored logs. A batch counts as one, unless an intact piece says more. */
  readonly records: number
  /** Files that were outside of the store. */
  readonly settingFiles: readonly { readonly setting: string; readonly was: string; readonly path: string }[]
  /** Damage of the source that was accepted. */
  readonly problems: readonly string[]
  /** What was left out, and what a start would do to the restored messages. */
  readonly warnings: readonly string[]
}

/** A broker that deletes for space and has no bucket does so within seconds of its start if their disk is too full. */
function spaceWarnings(host: Host, config: BackupSettings, { stores }: RestoreSource): string[] {
  const { disk } = host
  const percent = (ratio: number): string => `${Math.round(ratio * 100)} %`
  for (const { dir } of stores.filter(({ log }) => log && log.files.length > 0)) {
    const settings = config.storeAt(dir)
    const { cleanForciblyRatio } = settings.retention
    const space = logSpaceOf(disk, settings)
    if (
      deletesForSpace(settings.retention, checkStoreFormat(host, settings.rootDir) ?? FIRST_LEVEL) &&
      usedRatioOf(space) > cleanForciblyRatio &&
      !readTable(disk, settings.rootDir, newClaimTable)?.get(CLAIM_KEY)
    )
      return [
        `Warning: the disk of ${space.dir} is ${percent(usedRatioOf(space))} full. Above ${percent(cleanForciblyRatio)} (diskSpaceCleanForciblyRatio), ` +
          'the broker deletes the oldest messages. Free space before you start it.',
      ]
  }
  return []
}

/** Writes stores into empty folders, and builds their queues and key indexes. */
export class RestoreRun {
  readonly #host: Host
  readonly #job: Job
  readonly #order: RunOrder
  readonly #source: RestoreSource
  /** Those of the source, with their password keys. */
  readonly #stores: KeyedStore[] = []
  readonly #damaged = new Set<Content>()
  /** Folders whose names are not durable yet. */
  readonly #dirs = new Set<string>()

  private constructor(host: Host, job: Job, order: RunOrder, source: RestoreSource) {
    this.#host = host
    this.#job = job
    this.#order = order
    this.#source = source
  }

  /**
   * Finds what can be found quickly, and writes nothing.
   * @throws MqError storeUnreadable, badSetting
   */
  static async checked(host: Host, job: Job, order: RunOrder, source: RestoreSource): Promise<RestoreRun> {
    const run = new RestoreRun(host, job, order, source)
    const { settingFiles, stores, streams } = source
    const all = [
      ...settingFiles,
      ...stores.flatMap(({ files }) => files),
      ...stores.flatMap(bulkOf).filter(({ presence }) => presence !== 'whole'),
    ]
    job.begin('checking tables', bytesIn(all))
    await sideBySide(all, streams, (content) => run.#read(content))
    for (const store of stores) {
      const keyed = await withKeys(host, store, order)
      // a decrypted file has the damage of its original
      for (const file of keyed.store.files) if (!store.files.includes(file)) await run.#read(file)
      run.#stores.push(keyed)
    }
    return run
  }

  /** What is known so far. */
  get findings(): Pick<Restored, 'problems' | 'warnings'> {
    return {
      problems: this.#source.damage.problems,
      warnings: this.#stores.flatMap(({ warnings }) => warnings),
    }
  }

  /** Call it within `RestoreTarget.fill`. */
  async write(disk: Disk): Promise<Restored> {
    const { config } = this.#order
    let records = 0
    for (const { store } of this.#stores) records += await this.#writeStore(disk, store)
    const settingFiles = []
    for (const saved of this.#source.settingFiles) {
      const { path: was, setting } = saved
      const path = `${RESTORED_SETTINGS_FOLDER.pathIn(config.storePathRootDir)}/${setting}/${basename(was.replaceAll('\\', '/'))}`
      if (await this.#writeFile(disk, saved, path)) settingFiles.push({ setting, was, path: resolve(path) })
    }
    if (this.#order.leavesCatalogue) config.unmarkNamesrv?.(disk, settingFiles)
    for (const dir of this.#dirs) disk.syncDirSync(dir)
    const { problems, warnings } = this.findings
    return {
      records,
      settingFiles,
      problems,
      warnings: [...warnings, ...spaceWarnings(this.#host, config, this.#source)],
    }
  }

  /** @returns the number of records */
  async #writeStore(disk: Disk, { dir, files, log, segments }: SourceStore): Promise<number> {
    const { config } = this.#order
    const settings = config.storeAt(dir)
    const paths = new Set(files.map(({ path }) => path))
    // a start falls back to the previous version of a file, but might not notice damage of the newest
    const usable = files.filter((saved) => !this.#damaged.has(saved) || !paths.has(backupOf(saved.path)))
    const writeFiles = async (isForRebuild: boolean): Promise<void> => {
      const some = usable.filter(
        ({ path }) => (config.files.backupFateOf(path) === 'restoredFirst') === isForRebuild,
      )
      this.#job.begin('restoring tables', bytesIn(some))
      await sideBySide(some, this.#source.streams, (saved) =>
        this.#writeFile(disk, saved, `${settings.rootDir}/${saved.path}`),
      )
    }
    await writeFiles(true)
    if (segments) await this.#writeSegments(disk, settings, segments)
    const records = log && log.files.length > 0 ? await this.#writeLog(disk, settings, log) : 0
    await writeFiles(false)
    if (this.#order.leavesCatalogue) dropCatalogue(disk, settings.rootDir)
    else markRestored(disk, settings.rootDir)
    if (log) {
      const sign = RESTORED_FILE.pathIn(settings.rootDir)
      this.#makeDir(disk, dirname(sign))
      await writing(disk, sign, () => Promise.resolve())
    }
    return records
  }

  async #writeSegments(disk: Disk, settings: StoreSettings, { files, list }: SourceSegments): Promise<void> {
    const dirs = writableLogDirs(settings)
    for (const dir of dirs) this.#makeDir(disk, dir)
    const emptier = (one: string, other: string): string =>
      disk.space(other).freeBytes > disk.space(one).freeBytes ? other : one
    this.#job.begin('restoring segments', bytesIn(files))
    await sideBySide(files, this.#source.streams, async (saved) => {
      const dir = saved.path.startsWith(RUNS_FOLDER.pattern) ? settings.rootDir : dirs.reduce(emptier)
      await this.#writeFile(disk, saved, `${dir}/${saved.path}`)
    })
    // a start would report a missing copy of a directory as damage
    const handles = new HandlePool(disk, 1)
    try {
      const folder = new SegmentFolder({ disk, log: this.#host.log }, settings, handles)
      for (const entry of list.segments) {
        folder.copyDirectory(entry)
        await this.#job.breathe()
      }
    } finally {
      handles.closeAll()
    }
    const written = new OfflineSegments(disk, settings, { entries: list.segments })
    written.close()
    const file = new ManifestFile(disk, settings.rootDir)
    this.#makeDir(disk, file.dir)
    // their loss was reported, and no broker would start with them
    file.writeSync({ ...list, segments: list.segments.filter(({ name }) => !written.unreadable.has(name)) })
  }

  /** @returns the number of records */
  async #writeLog(disk: Disk, settings: StoreSettings, log: SourceLog): Promise<number> {
    const { fileBytes, pieces } = log
    const dirs = writableLogDirs(settings)
    const pathOf = (start: number): string =>
      `${dirs[(start / fileBytes) % dirs.length]}/${offsetName(start)}`
    for (const dir of allLogDirs(settings)) this.#makeDir(disk, dir)
    const byFile = new Map<number, SourcePiece[]>(log.files.map(({ start }) => [start, []]))
    for (const piece of pieces) {
      const start = piece.from - (piece.from % fileBytes)
      byFile.set(start, [...(byFile.get(start) ?? []), piece])
    }
    this.#job.begin('restoring the log', bytesIn(pieces))
    let batchedMessages = 0
    const { streams } = this.#source
    // small log files have one piece each
    const fileStreams = fileBytes > SMALL_FILE_BYTES ? 1 : streams
    await sideBySide([...byFile], fileStreams, ([start, own]) =>
      writing(disk, pathOf(start), async (file) => {
        file.truncateSync(fileBytes)
        await sideBySide(own, streams, async (piece) => {
          const take = (chunk: Buffer, at: number): void => writeAll(file, chunk, piece.from - start + at)
          if (await this.#read(piece, take)) batchedMessages += piece.batchedMessages ?? 0
        })
      }),
    )
    this.#makeDir(disk, `${settings.rootDir}/ternmq`)
    const records = await rebuildQueues({ ...this.#host, disk }, this.#job, settings, log)
    // retention counts from these times
    for (const { modifiedMs, start } of log.files)
      if (disk.statSync(pathOf(start))) this.#host.disk.setModifiedSync?.(pathOf(start), modifiedMs)
    return records + batchedMessages
  }

  /** @returns false if the source lacks it */
  async #writeFile(disk: Disk, saved: SourceFile, path: string): Promise<boolean> {
    if (saved.presence === 'missing') return this.#read(saved)
    // the rebuild of the queues may have written this file
    new TwinnedFile(disk, path).twin.delete()
    this.#makeDir(disk, dirname(path))
    await writing(disk, path, async (file) => {
      await this.#read(saved, (chunk, at) => writeAll(file, chunk, at))
    })
    return true
  }

  /**
   * @returns whether it is intact
   * @throws MqError storeUnreadable if it is not, unless that is accepted
   */
  async #read(content: Content, take?: Take): Promise<boolean> {
    const problem = await content.read(take)
    if (problem === undefined) return true
    this.#source.damage.add(problem)
    this.#damaged.add(content)
    return false
  }

  /** Also notes the folders above it, up to the one that has the store or its log. */
  #makeDir(disk: Disk, dir: string): void {
    const { config } = this.#order
    disk.mkdirSync(dir)
    const tops = [config.storePathRootDir, ...allLogDirs(config.storeAt(''))]
    for (
      let each = dir;
      tops.some((top) => each.startsWith(top)) && !this.#dirs.has(each);
      each = dirname(each)
    )
      this.#dirs.add(each)
  }
}

/** Writes a new file, or replaces the content of one, and syncs it. */
async function writing(disk: Disk, path: string, write: (file: File) => Promise<void>): Promise<void> {
  const file = disk.openSync(path, 'create')
  try {
    file.truncateSync(0)
    await write(file)
    await file.datasync(true)
  } finally {
    file.closeSync()
  }
}
