import { resolve } from 'node:path'
import { errnoOf, MqError, messageOf } from '../base/errors.ts'
import type { File, Host } from '../base/host.ts'
import { pushAll } from '../base/lists.ts'
import { CLUSTER } from '../protocol/catalogue/cluster.ts'
import { offsetName } from '../store/files/file-sequence.ts'
import { logEndOf } from '../store/segments/segment-files.ts'
import { BackupFolder, type BackupLocation } from './backup-folder.ts'
import type { BackupSettings } from './backup-settings.ts'
import { alignCuts, type Cuts, maySplitCommit, revisionsOf } from './common-cut.ts'
import type { Job } from './job.ts'
import {
  type BackupLogPiece,
  blobsIn,
  bytesIn,
  formatOf,
  type Manifest,
  piecesIn,
  type SavedStore,
  type SegmentFile,
  type SettingFile,
  type StoredBlob,
  segmentFilesIn,
} from './manifest.ts'
import { refuseUnfinishedRestore } from './restore-mark.ts'
import { saveFile } from './state-files.ts'
import { type SavedCut, StoreBackup } from './store-backup.ts'
import { type BackupSource, isIncomplete, refuseNested, sourcesOf } from './store-layout.ts'

/** Maximum number of attempts to get a state that is consistent across all stores. */
const ROUNDS_MAX = 10

/** The settings that name files without secrets. Certificates are not listed, as their files can contain the key. */
const NON_SECRET_SETTINGS = ['kvConfigPath']

const SPLIT_COMMIT_WARNING =
  'a restore can have a part of a Kafka transaction: the shards changed too fast for a common cut. Stop the transactional producers, and back up again'

export interface BackupOptions extends BackupLocation {
  /** Settings of the broker. */
  readonly config: BackupSettings
  /** The broker's settings file. */
  readonly configFile: string | undefined
  /** Number of backups to keep, including the new one. */
  readonly keep: number
}

export interface BackupResult {
  readonly number: number
  readonly manifest: Manifest
  /** Bytes that this run has written. `keptBytes` are those reused from earlier backups. */
  readonly copiedBytes: number
  readonly keptBytes: number
  readonly deleted: { readonly numbers: readonly number[]; readonly bytes: number }
  /** Damage that this run has found. */
  readonly problems: readonly string[]
  /** Damaged records that an earlier backup has reported. */
  readonly knownProblems: readonly string[]
}

/**
 * Adds a backup of a store to a folder. The broker may be running.
 * @throws MqError; the disk's error. Earlier backups are intact then
 */
export async function makeBackup(host: Host, job: Job, order: BackupOptions): Promise<BackupResult> {
  const { disk } = host
  const { config, dir } = order
  const beganMs = host.clock.nowMs()
  refuseUnfinishedRestore(disk, config.storePathRootDir)
  refuseNested(disk, config, dir)
  const hasStore = sourcesOf(disk, config).some(({ hasBroker }) => hasBroker)
  if (!hasStore && !disk.statSync(`${config.storePathRootDir}/namesrv`))
    throw new MqError(
      'notFound',
      `there is no store in ${resolve(config.storePathRootDir)}: give the settings of the broker with -c, or --store-path-root-dir`,
    )
  return BackupFolder.withLock(host, order, (folder) => new BackupRun(host, job, order, folder).run(beganMs))
}

/** One backup run, from the moment when the backup folder is locked. */
class BackupRun {
  readonly #host: Host
  readonly #job: Job
  readonly #options: BackupOptions
  readonly #folder: BackupFolder
  readonly #problems: string[] = []
  /** Paths of the files that this run has written. */
  readonly #copiedPaths = new Set<string>()
  /** Paths of the files with secrets that a backup to a bucket leaves out. */
  readonly #omittedPaths = new Set<string>()
  #unfinished: Record<string, readonly (BackupLogPiece | SegmentFile)[]> = {}

  constructor(host: Host, job: Job, order: BackupOptions, folder: BackupFolder) {
    this.#host = host
    this.#job = job
    this.#options = order
    this.#folder = folder
  }

  async run(beganMs: number): Promise<BackupResult> {
    const { config, keep } = this.#options
    const folder = this.#folder
    this.#unfinished = { ...(await folder.readUnfinished()) }
    const previous = await this.#previousManifest()
    const backups = await this.#checkedStores(previous)
    // Prune before the backup, so that a lower `keep` frees a full disk. Skip this if a manifest is damaged, as that
    // backup would be kept in place of an intact one.
    const isOverfull = folder.backupNumbers.length > keep && this.#problems.length === 0
    const early = isOverfull
      ? await folder.prune(keep, { unfinished: this.#unfinished })
      : { numbers: [], bytes: 0 }
    const stores = await this.#saveStores(backups, previous)
    for (const { problems } of backups.values()) pushAll(this.#problems, problems)
    const manifest: Manifest = {
      ...{
        format: formatOf(stores, folder.target.takesSecrets),
        beganMs,
        storePathCommitLog: config.storePathCommitLog,
      },
      ...{ storePathRootDir: resolve(config.storePathRootDir), stores },
      settingFiles: await this.#saveSettingFiles(),
      ...(!folder.target.takesSecrets && { leftOut: [...this.#omittedPaths] }),
    }
    const number = await folder.finish(manifest)
    const late = await folder.prune(keep, { newest: manifest })
    for (const each of late.unreadable) this.#reportUnreadableManifest(each)
    const deleted = { numbers: [...early.numbers, ...late.numbers], bytes: early.bytes + late.bytes }
    const all = new Map(blobsIn(manifest).map((stored) => [folder.pathOf(stored), stored]))
    const copiedBytes = bytesIn(
      [...all].flatMap(([path, stored]) => (this.#copiedPaths.has(path) ? [stored] : [])),
    )
    const reported = new Set(previous ? [...piecesIn(previous), ...segmentFilesIn(previous)].map(keyOf) : [])
    return {
      ...{ number, manifest, deleted, copiedBytes, keptBytes: bytesIn([...all.values()]) - copiedBytes },
      problems: [
        ...this.#problems,
        ...shortLogsIn(manifest),
        ...damageIn(manifest, (each) => !reported.has(keyOf(each))),
      ],
      knownProblems: damageIn(manifest, (each) => reported.has(keyOf(each))),
    }
  }

  /** Backs up all stores, in rounds until they are consistent. A later round copies little, so it takes less time. */
  async #saveStores(
    backups: ReadonlyMap<string, StoreBackup>,
    previous: Manifest | undefined,
  ): Promise<SavedStore[]> {
    const all = [...backups.values()]
    for (let round = 1; ; round++) {
      const before = await revisionsOf(all)
      const cuts = await this.#backUpEachStore(backups, previous)
      let common: Cuts | undefined = cuts
      // Do not extend the logs to a common time after round 1, whose copied tables can be hours older than the logs.
      if (await maySplitCommit(cuts)) common = round > 1 ? await alignCuts(cuts) : undefined
      const { slots, topics } = await revisionsOf(all)
      if (!common || slots !== before.slots || (common !== cuts && topics !== before.topics)) {
        if (round < ROUNDS_MAX) continue
        this.#problems.push(SPLIT_COMMIT_WARNING)
      }
      return all.flatMap((backup) => (common ?? cuts).get(backup)?.store ?? [])
    }
  }

  async #backUpEachStore(
    backups: ReadonlyMap<string, StoreBackup>,
    previous: Manifest | undefined,
  ): Promise<Cuts> {
    const cuts = new Map<StoreBackup, SavedCut>()
    for (const [dir, backup] of await catalogueKeeperLast(backups)) {
      const saved = previous?.stores.find((each) => each.dir === dir)
      const pieces = this.#unfinished[dir]?.filter((each) => 'from' in each) ?? saved?.log?.pieces
      const segments =
        this.#unfinished[`${dir}/segments`]?.filter((each) => 'path' in each) ?? saved?.segments?.files
      cuts.set(backup, await backup.run(pieces ?? [], segments ?? []))
    }
    return cuts
  }

  /** The newest backup that can be read. */
  async #previousManifest(): Promise<Manifest | undefined> {
    for (const number of this.#folder.backupNumbers.toReversed()) {
      const manifest = await this.#folder.manifestOf(number)
      if (manifest) return manifest
      this.#reportUnreadableManifest(number)
    }
    return undefined
  }

  #reportUnreadableManifest(number: number): void {
    const problem = `${this.#folder.manifestPathOf(number)} is damaged: that backup cannot be restored, and no space is freed while it is kept`
    if (!this.#problems.includes(problem)) this.#problems.push(problem)
  }

  /**
   * Refuses a different store, whose backups would gradually replace the older ones. That includes the empty store of a
   * broker that has lost its disk.
   * @returns the stores by `SavedStore.dir`
   */
  async #checkedStores(previous: Manifest | undefined): Promise<Map<string, StoreBackup>> {
    const { disk } = this.#host
    const { config } = this.#options
    const backups = new Map<string, StoreBackup>()
    for (const source of sourcesOf(disk, config)) {
      if (this.#isStillMovingHere(source, previous)) continue
      const onCopied = async (
        stored: StoredBlob,
        all?: readonly (BackupLogPiece | SegmentFile)[],
      ): Promise<void> => {
        this.#copiedPaths.add(this.#folder.pathOf(stored))
        if (!all) return
        this.#unfinished['from' in stored ? source.dir : `${source.dir}/segments`] = all
        await this.#folder.saveUnfinished(this.#unfinished)
      }
      const backup = new StoreBackup(
        {
          disk,
          folder: this.#folder,
          job: this.#job,
          files: config.files,
          leftOut: this.#omittedPaths,
          onCopied,
        },
        source,
      )
      await backup.check()
      backups.set(source.dir, backup)
    }
    for (const saved of previous?.stores.filter(
      ({ dir, log }) => log && config.fateOf?.(dir) !== 'removed',
    ) ?? []) {
      if (await backups.get(saved.dir)?.isSameAs(saved)) continue
      const [was, is] = [previous?.storePathRootDir, config.storePathRootDir].map((root) =>
        saved.dir === '' ? root : `${root}/${saved.dir}`,
      )
      throw new MqError(
        'badSetting',
        `${this.#folder.dir} has backups of another store: ${is} does not continue the log that ${saved.brokerName || 'a broker'} had in ${was}. ` +
          'Give each store a folder of its own. If this broker has lost its messages, stop it and use ternmq restore',
      )
    }
    return backups
  }

  /** Whether a store belongs to a Raft member that is still being moved here. It must not block the other backups. */
  #isStillMovingHere({ dir, settings: { rootDir } }: BackupSource, previous: Manifest | undefined): boolean {
    const isNew = !previous?.stores.some((saved) => saved.dir === dir && saved.raftTerm !== undefined)
    const isArriving =
      isNew && this.#options.config.fateOf?.(dir) === 'assigned' && isIncomplete(this.#host.disk, rootDir)
    if (isArriving) this.#problems.push(`${rootDir} is not in the backup: its member still copies its group`)
    return isArriving
  }

  /** Copies the settings file, and the files that settings name. */
  async #saveSettingFiles(): Promise<SettingFile[]> {
    const { config, configFile = '' } = this.#options
    const saved: SettingFile[] = []
    const named = Object.entries({ configFile, ...config.namedFiles }).flatMap(([setting, paths]) =>
      [paths].flat().map((path) => ({ setting, path })),
    )
    for (const { path, setting } of named.filter((each) => each.path !== '')) {
      if (!this.#folder.target.takesSecrets && !NON_SECRET_SETTINGS.includes(setting)) {
        this.#omittedPaths.add(resolve(path))
        continue
      }
      const file = this.#openSettingFile(setting, path)
      if (!file) continue
      try {
        const source = { path, file, bytes: file.sizeSync() }
        const { isNew, stored } = await saveFile({ folder: this.#folder, job: this.#job }, source)
        if (isNew) this.#copiedPaths.add(this.#folder.pathOf(stored))
        saved.push({ setting, path: resolve(path), ...stored })
      } finally {
        file.closeSync()
      }
    }
    return saved
  }

  #openSettingFile(setting: string, path: string): File | undefined {
    try {
      return this.#host.disk.openSync(path, 'read')
    } catch (error) {
      if (errnoOf(error) === undefined) throw error
      this.#problems.push(`${resolve(path)} (${setting}) is not in the backup: ${messageOf(error)}`)
      return undefined
    }
  }
}

/**
 * Sorts the catalogue keeper's store last. A restored shard can catch up with a newer catalogue, but refuses an older
 * one.
 */
async function catalogueKeeperLast(
  backups: ReadonlyMap<string, StoreBackup>,
): Promise<[string, StoreBackup][]> {
  const all = [...backups]
  if (all.length === 1) return all
  for (const each of all)
    if ((await each[1].readCatalogue())?.get(CLUSTER, '')?.keeper === each[1].brokerName)
      return [...all.filter((other) => other !== each), each]
  return all
}

/** Returns an identity key for a copied file. A segment's has its path, as all missing segments have equal content. */
function keyOf(copy: BackupLogPiece | SegmentFile): string {
  return 'path' in copy ? `${copy.path} ${copy.sha256}` : copy.sha256
}

/** Describes the records that were damaged in the store when they were copied. */
export function damageIn(
  manifest: Manifest,
  isChosen: (copy: BackupLogPiece | SegmentFile) => boolean,
): string[] {
  const inSegments = manifest.stores.flatMap(({ dir, segments }) =>
    (segments?.files ?? [])
      .filter((file) => file.fault !== undefined && isChosen(file))
      .map(
        ({ fault, path }) =>
          `${path} of ${dir || 'the store'} is damaged or missing: ${fault}. The backup has all other messages`,
      ),
  )
  return [...logDamageIn(manifest, isChosen), ...inSegments]
}

/** Describes each backed-up log that ends before the offset that its segments refer to. */
export function shortLogsIn({ stores }: Manifest): string[] {
  return stores.flatMap(({ dir, log, segments }) => {
    if (!log || !segments) return []
    const { end, fileBytes } = log
    // Compare with the end of the log file, because a segment may refer to the padding after the last record.
    const fileEnd = end - (end % fileBytes) + fileBytes
    const isShort = segments.list.segments
      .map(({ name }) => logEndOf(name))
      .some((at) => at > end && at !== fileEnd)
    return isShort
      ? `the log of ${dir || 'the store'} has lost its end after offset ${end}. Compacted topics can lack keys that an earlier backup has`
      : []
  })
}

function logDamageIn(manifest: Manifest, isChosen: (piece: BackupLogPiece) => boolean): string[] {
  return manifest.stores.flatMap(({ dir, log }) =>
    (log?.pieces ?? [])
      .filter(isChosen)
      .flatMap(({ damage }) => damage)
      .map(({ end, from, reason }) => {
        const file = offsetName(from - (from % (log?.fileBytes ?? 1)))
        return `the log of ${dir || 'the store'} is damaged from offset ${from} to ${end}, in its file ${file}: ${reason}. The backup has all other messages`
      }),
  )
}
