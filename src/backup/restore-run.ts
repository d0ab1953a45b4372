import { basename, dirname, resolve } from 'node:path'
import { backupPathOf } from '../base/atomic-file.ts'
import type { Disk, File, Host } from '../base/host.ts'
import { mapConcurrently } from '../base/map-concurrently.ts'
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
import { type PasswordKeyOptions, type StoreWithKeys, withPasswordKeys } from './password-keys.ts'
import { rebuildQueues } from './rebuild-queues.ts'
import { RESTORED_SETTINGS_FOLDER } from './restore-mark.ts'
import {
  type ChunkConsumer,
  messageContentsOf,
  type RestoreSource,
  type SourceContent,
  type SourceFile,
  type SourceLog,
  type SourcePiece,
  type SourceSegments,
  type SourceStore,
} from './restore-source.ts'
import { dropCatalogue, markRestored } from './saved-catalogue.ts'
import { readTable } from './saved-table.ts'

const SMALL_FILE_BYTES = 16 * 1024 * 1024

export interface RestoreRunOptions extends PasswordKeyOptions {
  /** The broker's settings, which determine where the store is restored. */
  readonly config: BackupSettings
  readonly configFile: string | undefined
  /** Whether the restore continues if files of the source are damaged or missing. */
  readonly acceptsDamage: boolean
  /** Whether the restored brokers work without their cluster. Default: false. */
  readonly leavesCatalogue?: boolean
}

export interface RestoreSummary {
  /** Number of restored messages. A batch counts as one, unless the backup has recorded its message count. */
  readonly records: number
  /** Restored files that came from outside the store, such as the settings file. */
  readonly settingFiles: readonly { readonly setting: string; readonly was: string; readonly path: string }[]
  /** Damage in the backup that the operator has accepted. */
  readonly problems: readonly string[]
  /** What was left out, and what starting the broker would do to the restored messages. */
  readonly warnings: readonly string[]
}

/** Warns if the disk is so full that a broker without a bucket would delete messages seconds after its start. */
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
  readonly #order: RestoreRunOptions
  readonly #source: RestoreSource
  /** The stores to restore, with their password keys. */
  readonly #stores: StoreWithKeys[] = []
  readonly #damaged = new Set<SourceContent>()
  /** New folders that have not been synced yet. */
  readonly #dirs = new Set<string>()

  private constructor(host: Host, job: Job, order: RestoreRunOptions, source: RestoreSource) {
    this.#host = host
    this.#job = job
    this.#order = order
    this.#source = source
  }

  /**
   * Runs the quick checks on the source and prepares a restore. Writes nothing.
   * @throws MqError storeUnreadable, badSetting
   */
  static async createChecked(
    host: Host,
    job: Job,
    order: RestoreRunOptions,
    source: RestoreSource,
  ): Promise<RestoreRun> {
    const run = new RestoreRun(host, job, order, source)
    const { settingFiles, stores, streams } = source
    const all = [
      ...settingFiles,
      ...stores.flatMap(({ files }) => files),
      ...stores.flatMap(messageContentsOf).filter(({ presence }) => presence !== 'whole'),
    ]
    job.begin('checking tables', bytesIn(all))
    await mapConcurrently(all, streams, (content) => run.#read(content))
    for (const store of stores) {
      const keyed = await withPasswordKeys(host, store, order)
      // Check the decrypted files too, because they inherit the damage of their originals.
      for (const file of keyed.store.files) if (!store.files.includes(file)) await run.#read(file)
      run.#stores.push(keyed)
    }
    return run
  }

  /** The problems and warnings found so far. */
  get findings(): Pick<RestoreSummary, 'problems' | 'warnings'> {
    return {
      problems: this.#source.damage.problems,
      warnings: this.#stores.flatMap(({ warnings }) => warnings),
    }
  }

  /** Writes all stores. Must be called inside `RestoreTarget.fill`. */
  async write(disk: Disk): Promise<RestoreSummary> {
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
    // Skip a damaged file that has a previous version: a broker falls back to that, but might not notice the damage.
    const usable = files.filter((saved) => !this.#damaged.has(saved) || !paths.has(backupPathOf(saved.path)))
    const writeFiles = async (isForRebuild: boolean): Promise<void> => {
      const some = usable.filter(
        ({ path }) => (config.files.backupPolicyOf(path) === 'restoredFirst') === isForRebuild,
      )
      this.#job.begin('restoring tables', bytesIn(some))
      await mapConcurrently(some, this.#source.streams, (saved) =>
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
      await writeAndSync(disk, sign, () => Promise.resolve())
    }
    return records
  }

  async #writeSegments(disk: Disk, settings: StoreSettings, { files, list }: SourceSegments): Promise<void> {
    const dirs = writableLogDirs(settings)
    for (const dir of dirs) this.#makeDir(disk, dir)
    const emptier = (one: string, other: string): string =>
      disk.space(other).freeBytes > disk.space(one).freeBytes ? other : one
    this.#job.begin('restoring segments', bytesIn(files))
    await mapConcurrently(files, this.#source.streams, async (saved) => {
      const dir = saved.path.startsWith(RUNS_FOLDER.pattern) ? settings.rootDir : dirs.reduce(emptier)
      await this.#writeFile(disk, saved, `${dir}/${saved.path}`)
    })
    // Copy each segment's directory, because a starting broker reports a missing copy as damage.
    const handles = new HandlePool(disk, 1)
    try {
      const folder = new SegmentFolder({ disk, log: this.#host.log }, settings, handles)
      for (const entry of list.segments) {
        folder.copyDirectory(entry)
        await this.#job.yieldToEventLoop()
      }
    } finally {
      handles.closeAll()
    }
    const written = new OfflineSegments(disk, settings, { entries: list.segments })
    written.close()
    const file = new ManifestFile(disk, settings.rootDir)
    this.#makeDir(disk, file.dir)
    // Remove unreadable segments from the list, or no broker would start. Their loss has been reported.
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
    // Write small log files in parallel, because each is a single backup piece that cannot be split.
    const fileStreams = fileBytes > SMALL_FILE_BYTES ? 1 : streams
    await mapConcurrently([...byFile], fileStreams, ([start, own]) =>
      writeAndSync(disk, pathOf(start), async (file) => {
        file.truncateSync(fileBytes)
        await mapConcurrently(own, streams, async (piece) => {
          const take = (chunk: Buffer, at: number): void => writeAll(file, chunk, piece.from - start + at)
          if (await this.#read(piece, take)) batchedMessages += piece.batchedMessages ?? 0
        })
      }),
    )
    this.#makeDir(disk, `${settings.rootDir}/ternmq`)
    const records = await rebuildQueues({ ...this.#host, disk }, this.#job, settings, log)
    // Restore the modification times, because retention is based on them.
    for (const { modifiedMs, start } of log.files)
      if (disk.statSync(pathOf(start))) this.#host.disk.setModifiedSync?.(pathOf(start), modifiedMs)
    return records + batchedMessages
  }

  /** @returns false if the file is missing from the backup */
  async #writeFile(disk: Disk, saved: SourceFile, path: string): Promise<boolean> {
    if (saved.presence === 'missing') return this.#read(saved)
    // Delete the stale twin, because the queue rebuild may already have written this file.
    new TwinnedFile(disk, path).twin.delete()
    this.#makeDir(disk, dirname(path))
    await writeAndSync(disk, path, async (file) => {
      await this.#read(saved, (chunk, at) => writeAll(file, chunk, at))
    })
    return true
  }

  /**
   * @returns whether the content is intact
   * @throws MqError storeUnreadable if it is damaged, unless the operator accepts damage
   */
  async #read(content: SourceContent, take?: ChunkConsumer): Promise<boolean> {
    const problem = await content.read(take)
    if (problem === undefined) return true
    this.#source.damage.add(problem)
    this.#damaged.add(content)
    return false
  }

  /** Creates a folder, and records it and its parents up to the store or log root for a later sync. */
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
async function writeAndSync(disk: Disk, path: string, write: (file: File) => Promise<void>): Promise<void> {
  const file = disk.openSync(path, 'create')
  try {
    file.truncateSync(0)
    await write(file)
    await file.datasync(true)
  } finally {
    file.closeSync()
  }
}
