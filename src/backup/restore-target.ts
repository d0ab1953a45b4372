import { dirname, resolve } from 'node:path'
import { readFile, writeWhole } from '../base/atomic-file.ts'
import { MqError } from '../base/errors.ts'
import { STATE_DIRS } from '../base/file-catalogue.ts'
import type { Disk, Host } from '../base/host.ts'
import { deleteBelow } from '../store/files/delete-below.ts'
import { filesIn, isSequenceFileName } from '../store/files/file-folders.ts'
import { syncOuterDir } from '../store/files/store-dirs.ts'
import { INDEX_FOLDER, LOG_FOLDER, QUEUES_FOLDER } from '../store/files/store-layout.ts'
import { ABORT_FILE } from '../store/recovery/abort-file.ts'
import { CHECKPOINT_FILE } from '../store/recovery/rocketmq-checkpoint.ts'
import { isSegmentName, segmentDirIn } from '../store/segments/segment-files.ts'
import { allLogDirs } from '../store/store-settings.ts'
import type { BackupSettings } from './backup-settings.ts'
import { lockFolder } from './folder-lock.ts'
import { RESTORE_MARK_FILE, RESTORED_SETTINGS_FOLDER } from './restore-mark.ts'

const BUILT_BY_RESTORE = [
  RESTORED_SETTINGS_FOLDER,
  LOG_FOLDER,
  QUEUES_FOLDER,
  INDEX_FOLDER,
  ABORT_FILE,
  CHECKPOINT_FILE,
]

/** Matches the paths that a restore writes into `storePathRootDir`. */
const RESTORED_PATHS = new RegExp(
  `^(${[...STATE_DIRS, ...BUILT_BY_RESTORE.map(({ path }) => path)].join('|')}|(shard|replica)-\\d+)$`,
)

/** The folders into which a backup is restored. */
export class RestoreTarget {
  readonly #rootDir: string
  readonly #storeDirs: readonly string[]
  readonly #logDirs: readonly string[]
  readonly #configFile: string | undefined

  /**
   * @param dirs the stores' folders, relative to `storePathRootDir`
   * @param configFile the settings file, which may be inside the store
   */
  constructor(config: BackupSettings, dirs: readonly string[], configFile: string | undefined) {
    const places = ['', ...dirs].map((dir) => config.storeAt(dir))
    this.#rootDir = config.storePathRootDir
    this.#storeDirs = [...new Set(places.map(({ rootDir }) => rootDir))]
    this.#logDirs = [...new Set(places.flatMap(allLogDirs).map((dir) => resolve(dir)))]
    this.#configFile = configFile && resolve(configFile)
  }

  /**
   * Accepts only empty folders, and those of a restore that was not finished.
   * @throws MqError badSetting
   */
  checkEmpty(disk: Disk): void {
    const begun = this.#begunLogDirs(disk)
    const inLogs = this.#logDirs
      .filter((dir) => !begun?.includes(dir))
      .flatMap((dir) => [...filesIn(disk, dir).map((name) => `${dir}/${name}`), ...segmentsIn(disk, dir)])
    const found = (begun ? undefined : this.#firstFileBelow(disk, this.#rootDir)) ?? inLogs[0]
    if (found === undefined) return
    throw new MqError(
      'badSetting',
      `the store is not empty: there is ${found}. Restore into a new folder, or stop the broker and move its store away. Nothing was changed`,
    )
  }

  /**
   * Locks the folders and runs `write`. No broker can start on them unless `write` has succeeded.
   * @throws MqError; the disk's error
   */
  async fill<Result>(host: Host, write: (disk: Disk) => Promise<Result>): Promise<Result> {
    const disk = await lockFolder(
      host,
      this.#rootDir,
      `a broker or another restore uses ${this.#rootDir}: stop it first`,
    )
    try {
      this.checkEmpty(disk)
      this.#begin({ disk, log: host.log })
      const result = await write(disk)
      this.#finish(disk)
      return result
    } finally {
      disk.release()
    }
  }

  /** Whether the folders have an unfinished restore, which `fill` deletes. */
  hasUnfinishedRestore(disk: Disk): boolean {
    return this.#begunLogDirs(disk) !== undefined
  }

  /** Marks the store as incomplete, and removes what an unfinished restore has left. */
  #begin({ disk, log }: Pick<Host, 'disk' | 'log'>): void {
    const begun = this.#begunLogDirs(disk)
    for (const dir of begun ?? []) this.#emptyLog(disk, dir)
    for (const name of begun ? disk.listSync(this.#rootDir).filter((each) => RESTORED_PATHS.test(each)) : [])
      this.#remove(disk, `${this.#rootDir}/${name}`)
    for (const dir of this.#storeDirs) {
      disk.mkdirSync(dir)
      // Write the marker in place: a temporary file left by a kill would make the folder count as used.
      const file = disk.openSync(RESTORE_MARK_FILE.pathIn(dir), 'create')
      try {
        file.truncateSync(0)
        writeWhole(file, Buffer.from(this.#logDirs.map((each) => `${each}\n`).join('')))
        file.datasyncSync()
      } finally {
        file.closeSync()
      }
      disk.syncDirSync(dir)
      // Sync the parent too, or a power loss could lose the unfinished-restore file but keep a log stored elsewhere.
      syncOuterDir({ disk, log }, dirname(dir))
    }
  }

  /** Marks the restore as complete. Called when all files are durable. */
  #finish(disk: Disk): void {
    for (const dir of this.#storeDirs.toReversed()) {
      disk.syncDirSync(dir)
      disk.unlinkSync(RESTORE_MARK_FILE.pathIn(dir))
      disk.syncDirSync(dir)
    }
  }

  /** Returns the log folders of an unfinished restore, or undefined if no restore has begun here. */
  #begunLogDirs(disk: Disk): string[] | undefined {
    return readFile(disk, RESTORE_MARK_FILE.pathIn(this.#rootDir))?.toString().split('\n').slice(0, -1)
  }

  /** Empties a log folder, but only one in the current settings. Others may belong to another store by now. */
  #emptyLog(disk: Disk, dir: string): void {
    if (!this.#logDirs.includes(dir) || !disk.statSync(dir)) return
    for (const path of segmentsIn(disk, dir)) this.#remove(disk, path)
    for (const name of disk.listSync(dir).filter(isSequenceFileName)) disk.unlinkSync(`${dir}/${name}`)
    disk.syncDirSync(dir)
  }

  /** Deletes the files below a path. Keeps the top-level folders, which may be mount points. */
  #remove(disk: Disk, path: string): void {
    if (this.#mustKeep(path)) return
    if (!disk.statSync(path)?.isDirectory) disk.unlinkSync(path)
    else if (path.endsWith('/consumequeue')) deleteBelow(disk, path)
    else for (const name of disk.listSync(path)) this.#remove(disk, `${path}/${name}`)
    disk.syncDirSync(dirname(path))
  }

  #firstFileBelow(disk: Disk, dir: string): string | undefined {
    for (const name of disk.listSync(dir)) {
      const path = `${dir}/${name}`
      if (this.#mustKeep(path)) continue
      const found = disk.statSync(path)?.isDirectory ? this.#firstFileBelow(disk, path) : path
      if (found !== undefined) return found
    }
    return undefined
  }

  /** Whether a path must not be deleted: the store's lock files and the settings file. */
  #mustKeep(path: string): boolean {
    const below = path.slice(this.#rootDir.length + 1)
    return /^(lock|\.gitignore|ternmq\/lock-owner.*)$/.test(below) || resolve(path) === this.#configFile
  }
}

function segmentsIn(disk: Disk, commitLogDir: string): string[] {
  const dir = segmentDirIn(commitLogDir)
  return disk
    .listSync(dir)
    .filter(isSegmentName)
    .map((name) => `${dir}/${name}`)
}
