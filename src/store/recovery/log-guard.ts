import { messageOf } from '../../base/errors.ts'
import type { Disk, Host } from '../../base/host.ts'
import { checksummedEnd } from '../checksums/saved-checksums.ts'
import type { LogHoles } from '../commit-log/log-holes.ts'
import { hasFiles } from '../files/file-folders.ts'
import type { FileSequence } from '../files/file-sequence.ts'
import { allLogDirs, type StoreSettings } from '../store-settings.ts'
import { type CheckpointWriter, NOTHING_DISPATCHED } from './checkpoint-writer.ts'
import { refuseOtherLog } from './foreign-log.ts'
import { refuseForeignStore } from './foreign-store.ts'
import { saveLogFolders } from './log-folders.ts'
import { findLostLog, type LostLog, lostLogError } from './lost-log.ts'
import { fitsLog, type Positions } from './recovery-positions.ts'

/** Ensures that a store is opened only with its complete log, unless an operator has accepted the rest as lost. */
export class LogGuard {
  readonly #host: Host
  readonly #lossTolerantDisk: Disk
  readonly #settings: StoreSettings
  readonly #files: FileSequence
  readonly #holes: LogHoles
  readonly #checkpointer: CheckpointWriter

  /** @param parts `worn`: the disk wrapper for queue and index files, which tolerates data lost by the device */
  constructor(parts: {
    host: Host
    worn: Disk
    settings: StoreSettings
    files: FileSequence
    holes: LogHoles
    checkpointer: CheckpointWriter
  }) {
    this.#host = parts.host
    this.#lossTolerantDisk = parts.worn
    this.#settings = parts.settings
    this.#files = parts.files
    this.#holes = parts.holes
    this.#checkpointer = parts.checkpointer
  }

  /**
   * Checks for signs that the log has more files than those in `storePathCommitLog`. Changes nothing.
   * @param isFetching whether other replicas provide missing files
   * @returns the lost part, if the operator has accepted the loss, or if it must be fetched and no checkpoint covers it
   * @throws MqError badSetting when files are missing
   */
  check(isFetching = false): LostLog | undefined {
    const { disk } = this.#host
    const savedEnd = this.#checkpointer.readPositions()?.dispatched
    const worn = this.#lossTolerantDisk
    refuseForeignStore(worn, this.#settings, savedEnd !== undefined)
    if (isFetching && savedEnd !== undefined) return undefined
    const lostLog = findLostLog({ disk, worn }, this.#settings, savedEnd)
    // Trust the lost end only near the checksummed end, because a damaged queue entry can point anywhere.
    if (lostLog && isFetching && lostLog.end <= this.checksummedEnd() + this.#files.fileBytes) return lostLog
    if (lostLog && !this.#settings.acceptsLostLog) throw lostLogError(allLogDirs(this.#settings), lostLog)
    return lostLog
  }

  /** Log offset up to which the last process saved checksums, which proves that length. Call it before recovery. */
  checksummedEnd(): number {
    const { disk, log: logger } = this.#host
    return checksummedEnd({ disk, logger, rootDir: this.#settings.rootDir, fileBytes: this.#files.fileBytes })
  }

  /**
   * Checks that the loaded files of the log are those to which the queues point.
   * @param noted positions of the last process
   * @throws MqError badSetting
   */
  checkQueues(noted: Positions | undefined): void {
    if (!noted) this.#warnAboutEmptyFolders()
    if (this.#settings.acceptsLostLog || (noted && fitsLog(noted, this.#files))) return
    refuseOtherLog(this.#host.disk, this.#settings, this.#files)
  }

  /**
   * Continues after the end of the lost log, or of its lost part. The lost messages count as
   * expired, and queues and consumers keep their offsets.
   * @param noted positions of the last process
   * @returns positions that fit the current state
   */
  continueAfter({ sign, end, isPart }: LostLog, noted: Positions | undefined): Positions | undefined {
    const files = this.#files
    const foundEnd = files.endOffset
    if (isPart && end <= foundEnd) return noted
    const start = files.startOf(end) + files.fileBytes
    this.#host.log.error({ sign, start }, 'the log and its messages are lost; a new log begins after it')
    let positions = noted
    if (isPart && (noted?.dispatched ?? end) >= foundEnd) {
      // Checkpoint the new log start now, so that an interrupted start does not truncate queues that reach past the old
      // log.
      positions = { ...NOTHING_DISPATCHED, ...noted, dispatched: start, lastRecordAt: -1 }
      this.#checkpointer.replacePositions(positions)
    }
    files.create(start)
    // The files between the remaining part of the log and the new file are missing. Accept them as lost.
    if (isPart) this.#holes.load(undefined, true)
    files.syncNames()
    return positions
  }

  /**
   * Warns about empty folders. If only RocketMQ has used the log, nothing shows whether its oldest
   * files are missing: they may be on a disk that is not mounted.
   */
  #warnAboutEmptyFolders(): void {
    const { disk, log } = this.#host
    const { firstOffset, isEmpty } = this.#files
    const empty = allLogDirs(this.#settings).filter((dir) => !hasFiles(disk, dir))
    if (isEmpty || firstOffset === 0 || empty.length === 0) return
    log.warn(
      { empty, firstOffset },
      'a folder of the log has no file, and the log does not begin at 0. If a disk is not mounted there, stop the broker now and mount it: its messages are missing',
    )
  }

  /** Saves the folders of the log: the next start checks them too. */
  saveFolders(): void {
    saveLogFolders(this.#host.disk, this.#settings, this.#files)
  }

  /**
   * Saves which folders are about to become empty, so that the next start does not treat them as
   * missing.
   * @param minOffset offset from which on files are kept
   * @throws the disk's error: fewer files can be deleted then
   */
  saveFoldersBeforeDeletion(minOffset: number): void {
    if (!this.#settings.commitLogDirs) return
    try {
      saveLogFolders(this.#host.disk, this.#settings, this.#files, minOffset)
    } catch (error) {
      // Throw only if a folder becomes empty and would look like a missing disk. Otherwise go on, because a full disk
      // gets space only through deletions.
      if (this.#wouldEmptyFolder(minOffset)) throw error
      this.#host.log.warn({ error: messageOf(error) }, 'could not save the folders of the log')
    }
  }

  #wouldEmptyFolder(minOffset: number): boolean {
    const { starts } = this.#files
    const kept = new Set(
      starts.filter((start) => start >= minOffset).map((start) => this.#files.dirOf(start)),
    )
    return starts.some((start) => !kept.has(this.#files.dirOf(start)))
  }
}
