import { errnoOf, isDiskFull, isOutOfFiles, messageOf } from '../../base/errors.ts'
import type { DiskSpace, Host, Timer } from '../../base/host.ts'
import type { CommitLog } from '../commit-log/commit-log.ts'
import type { StoreSettings } from '../store-settings.ts'
import { growthProblem } from './growth-check.ts'
import { JOURNAL_RESERVE_FILE, RESERVE_FILE, ReserveFile, startReserveOf } from './reserve-file.ts'
import {
  DiskGate,
  type FolderSpace,
  FREE_BYTES_MIN,
  logSpaceOf,
  spaceOf,
  usedRatioOf,
} from './retention-plan.ts'

const INTERVAL_MS = 1000

/** See `checkIfGrown`. */
const GROWTH_PART = 1 / 16

const OUT_OF_FILES =
  'no file can be opened, as too many are open: raise ulimit -n, or the limit of the system'

/** Maximum size of the space reserved for metadata, and its maximum share of the disk (1/256). */
const RESERVE_BYTES_MAX = 4 * 1024 * 1024
const RESERVE_PART = 256
const PAGE_BYTES = 4096

/** Maximum size of the reserve for a start. It takes at most half of the free space. */
const START_BYTES_MAX = 64 * 1024

/** Maximum size of the blocks for offsets, and of those for acknowledgements. */
const OWNED_BYTES_MAX = 1024 * 1024
const OWNED_PAGES_MIN = 4

/** The last allocated bytes of the log are left to the records that are on their way. */
const OWNED_BYTES_MIN = 64 * 1024

/** Another program can take this much between two checks. */
const TIGHT_BYTES = 1024 * 1024 * 1024

/** See `hasSomeSpace`. The rest is left to tables and checkpoints. */
const SOME_BYTES_MIN = 128 * 1024

/**
 * What each copy of a due message must leave: log files, or a part of the space above the limit if that is less. The
 * first leaves more, so that it cannot block the second.
 */
const LEFT_BY = { timer: { files: 2, part: 1 / 3 }, routing: { files: 1, part: 1 / 4 } } as const

export type DueStep = keyof typeof LEFT_BY

/**
 * Checks every second whether the store's disks have free space, and reserves some for metadata.
 */
export class DiskWatch {
  readonly journalReserve: ReserveFile
  readonly #host: Host
  readonly #settings: StoreSettings
  readonly #gate: DiskGate
  readonly #reserve: ReserveFile
  readonly #startReserve: ReserveFile
  readonly #log: CommitLog
  readonly #onChange: () => void
  readonly #onMeasured: ((freeBytes: number, isRefusing: boolean) => void) | undefined
  readonly #ownsBlocks: (() => boolean) | undefined
  readonly #sortBytes: (() => number) | undefined
  #timer: Timer | undefined
  /** The last refusal, while the log says that messages are rejected. */
  #reported: string | undefined
  /** Whether the log may be unable to grow although its disk has space. */
  #isGrowthInDoubt = false
  #growthRefusal: string | undefined
  /** Whether a call has failed because too many files were open, and no check has succeeded since. */
  #areFilesInDoubt = false
  #filesRefusal: string | undefined
  /** At the last check; 0 if a write has lacked space since. */
  #freeBytes = 0
  #totalBytes = 0
  #checkedEnd = 0

  /**
   * @param parts `onChange`: called whenever `refusal` may have changed. `sortBytes`: see `Retention.sortBytes`.
   *   `ownsBlocks`: whether acknowledgements need no other file than this log
   */
  constructor(parts: {
    host: Host
    settings: StoreSettings
    log: CommitLog
    onChange: () => void
    sortBytes?: () => number
    onMeasured?: (freeBytes: number, isRefusing: boolean) => void
    ownsBlocks?: () => boolean
  }) {
    const { rootDir, retention } = parts.settings
    this.#host = parts.host
    this.#settings = parts.settings
    this.#gate = new DiskGate(retention)
    this.#reserve = new ReserveFile(parts.host.disk, RESERVE_FILE.pathIn(rootDir))
    this.#startReserve = startReserveOf(parts.host.disk, rootDir)
    this.journalReserve = new ReserveFile(parts.host.disk, JOURNAL_RESERVE_FILE.pathIn(rootDir))
    this.#ownsBlocks = parts.ownsBlocks
    this.#log = parts.log
    this.#onChange = parts.onChange
    this.#sortBytes = parts.sortBytes
    this.#onMeasured = parts.onMeasured
  }

  /** Why messages are rejected; undefined while there is space. */
  get refusal(): string | undefined {
    return this.#gate.refusal ?? this.#filesRefusal ?? this.#growthRefusal
  }

  /** Whether messages are rejected only because of diskSpaceWarningLevelRatio, so that writes would succeed. */
  get isOnlyAboveLimit(): boolean {
    return this.#gate.isOnlyAboveLimit && (this.#filesRefusal ?? this.#growthRefusal) === undefined
  }

  /** Whether a write has lacked space, or would. */
  get isOutOfSpace(): boolean {
    return this.#gate.refusal !== undefined && !this.#gate.isOnlyAboveLimit
  }

  /** `refusal`, with advice if its reason is a full disk. */
  refusalWith(source: { readonly advice: string }): string | undefined {
    return this.#gate.refusal === undefined ? this.refusal : this.#gate.refusal + source.advice
  }

  /** Whether a few small records can be written, although messages may be rejected. */
  get hasSomeSpace(): boolean {
    if (this.refusal === undefined || this.isOnlyAboveLimit) return true
    const hasBlocks = this.#log.allocatedEnd - this.#log.end > OWNED_BYTES_MIN
    return (
      (hasBlocks || this.#freeBytes >= SOME_BYTES_MIN) &&
      !this.#isGrowthInDoubt &&
      this.#filesRefusal === undefined
    )
  }

  /**
   * Whether messages are rejected, but consumers may use the space above the limit. They must leave what it takes to
   * free a log file: the size of that file, or half of that space if that is less.
   */
  get hasSpareSpace(): boolean {
    return (
      this.isOnlyAboveLimit &&
      this.#leftBytes > Math.min(this.#log.files.fileBytes, this.#aboveLimitBytes / 2)
    )
  }

  /** Whether little or none of that is left: two log files, or three quarters of the space above the limit. */
  get isSpareSpaceLow(): boolean {
    return this.isOutOfSpace || (this.isOnlyAboveLimit && this.#leftBytes <= this.#lowBytes)
  }

  /**
   * Whether a copy of this size must wait, also while messages are accepted: the copies of one turn can exceed the space
   * above the limit before the next check.
   */
  lacksSpaceToCopy(bytes: number): boolean {
    return this.#totalBytes > 0 && this.#leftBytes <= Math.max(this.#lowBytes, bytes + SOME_BYTES_MIN)
  }

  get #lowBytes(): number {
    return Math.min(2 * this.#log.files.fileBytes, 0.75 * this.#aboveLimitBytes)
  }

  /** Whether messages are rejected, but this step may use the space above the limit. */
  hasSpaceFor(step: DueStep): boolean {
    const { files, part } = LEFT_BY[step]
    const { fileBytes, fileCount } = this.#log.files
    const bytesMin = Math.min(files * fileBytes, part * this.#aboveLimitBytes)
    // the copies can only be freed after all older log files are sorted
    const sortBytes = fileCount > 1 ? (1 + part) * fileBytes : 0
    return this.isOnlyAboveLimit && this.#leftBytes > Math.max(bytesMin, sortBytes)
  }

  /** The free space without what the log has taken since the last check. */
  get #leftBytes(): number {
    return this.#freeBytes - (this.#log.end - this.#checkedEnd)
  }

  get #aboveLimitBytes(): number {
    return this.#totalBytes * (1 - this.#settings.retention.warningRatio)
  }

  /**
   * Frees the reserves if the disk is full, because the start must write some data. Keeps a part for
   * `finishRecovery`: queues and the index take all space that they find.
   */
  prepareStart(): void {
    if (this.#freeForStart()) this.#reserving(() => this.#keepStartReserve(0))
  }

  /** Frees the rest, for the small files without which the start would fail. */
  finishRecovery(): void {
    this.#freeForStart()
  }

  /** @returns whether the disk is full */
  #freeForStart(): boolean {
    this.#refuseIfFull()
    if (this.refusal === undefined) return false
    this.#release(this.#startReserve)
    return true
  }

  start(): void {
    this.#check()
    // the disk can fill before the first interval ends. On a full disk, this start still needs the space
    this.#reserving(() => this.#keepStartReserve(FREE_BYTES_MIN))
    this.#arm()
  }

  stop(): void {
    this.#timer?.cancel()
    // the start may have freed its reserve less than a second ago
    if (this.#timer && this.#gate.refusal !== undefined) this.#keepReserves()
  }

  /** Checks early if the log has taken a part of the free space: a fast writer can fill a small disk within a second. */
  checkIfGrown(): void {
    if (this.#timer && this.#log.writtenEnd - this.#checkedEnd > this.#freeBytes * GROWTH_PART) this.#check()
  }

  /**
   * With little free space, replaces the blocks for acknowledgements before messages use them up.
   * @throws the disk's error
   */
  beforeWrite(): void {
    if (this.#freeBytes < TIGHT_BYTES && this.refusal === undefined) this.#allocateLog()
  }

  /** Called after a failed write of the log. Rejects messages from now on if the disk is full. */
  writeFailed(error: unknown): void {
    this.accessFailed(error)
    if (errnoOf(error) === 'EFBIG' || errnoOf(error) === 'EDQUOT') this.#isGrowthInDoubt = true
    if (!isDiskFull(error)) return
    this.#freeBytes = 0
    this.#refuse(this.#newestLogDir())
    // the log may lack its blocks, and the reserve was just freed
    this.#reserving(() => this.#allocateLog())
  }

  /** Called when a file or folder could not be accessed. The next check finds out whether any can be opened. */
  accessFailed(error: unknown): void {
    if (isOutOfFiles(error)) this.#areFilesInDoubt = true
  }

  /** Called when the next file of the log could not be created. The next check reports the result. */
  extendFailed(): void {
    this.#isGrowthInDoubt = true
  }

  /**
   * Called after a failed checkpoint. A device can run out of space although its file system has
   * free space. Messages are accepted then, because the log may be on another disk; if it is not,
   * its own writes fail.
   */
  checkpointFailed(error: unknown): void {
    this.accessFailed(error)
    if (errnoOf(error) === 'EDQUOT') this.#refuse(this.#settings.rootDir)
    else if (isDiskFull(error)) this.#refuseIfFull()
  }

  #arm(): void {
    this.#timer = this.#host.clock.after(INTERVAL_MS, () => {
      this.#check()
      this.#keepReserves()
      this.#onMeasured?.(this.#freeBytes, this.#gate.refusal !== undefined)
      this.#arm()
    })
  }

  #check(): void {
    this.#checkedEnd = this.#log.writtenEnd
    if (this.#areFilesInDoubt) this.#checkFiles()
    try {
      const space = this.#measure()
      this.#freeBytes = space.freeBytes
      this.#totalBytes = space.totalBytes
      const missingBytes = this.#reserve.sizeBytes > 0 ? 0 : reserveBytesOf(space)
      this.#gate.measured(space, FREE_BYTES_MIN + missingBytes, this.#sortBytes?.())
      if (space.freeBytes < FREE_BYTES_MIN) this.#refuse(space.dir)
      if (this.#isGrowthInDoubt && this.#gate.refusal === undefined) {
        this.#growthRefusal = growthProblem(this.#log, FREE_BYTES_MIN + missingBytes)
        this.#isGrowthInDoubt = this.#growthRefusal !== undefined
      }
    } catch (error) {
      this.#host.log.warn({ error: messageOf(error) }, 'could not measure the free space of the disk')
    }
    this.#report()
  }

  #checkFiles(): void {
    try {
      this.#host.disk.listSync(this.#settings.rootDir)
      this.#areFilesInDoubt = false
    } catch (error) {
      this.#areFilesInDoubt = isOutOfFiles(error)
    }
    this.#filesRefusal = this.#areFilesInDoubt ? OUT_OF_FILES : undefined
  }

  #newestLogDir(): string {
    const { files } = this.#log
    return files.dirOf(files.starts.at(-1) ?? 0)
  }

  #refuseIfFull(): void {
    try {
      const { dir, freeBytes } = this.#measure()
      if (freeBytes < FREE_BYTES_MIN) this.#refuse(dir)
    } catch (error) {
      this.#host.log.warn({ error: messageOf(error) }, 'could not measure the free space of the disk')
    }
  }

  #refuse(dir: string): void {
    this.#gate.refused(dir)
    this.#release(this.#reserve)
    this.#report()
  }

  #release(reserve: ReserveFile): void {
    try {
      reserve.release()
    } catch (error) {
      this.#host.log.warn({ error: messageOf(error) }, 'could not free the space reserved for metadata')
    }
  }

  /** Logs when a refusal begins or ends, and calls `onChange` each time. */
  #report(): void {
    const { refusal } = this
    const before = this.#reported
    this.#reported = refusal
    if (before === undefined && refusal !== undefined)
      this.#host.log.error({}, `rejecting messages: ${refusal}`)
    if (before !== undefined && refusal === undefined) {
      const change = before === OUT_OF_FILES ? 'files can be opened again' : 'the disk has space again'
      this.#host.log.info({}, `${change}; accepting messages`)
    }
    this.#onChange()
  }

  #keepReserves(): void {
    this.#reserving(() => {
      if (this.refusal === undefined && this.#reserve.sizeBytes === 0)
        this.#reserve.take(reserveBytesOf(this.#measure()))
      this.#keepStartReserve(0)
      this.#keepPart(this.journalReserve, this.#ownedBytes, SOME_BYTES_MIN)
      this.#allocateLog(Math.min(this.#ownedBytes, Math.floor(this.#freeBytes / 2)))
    })
  }

  get #ownedBytes(): number {
    const pages = Math.ceil(reserveBytesOf({ totalBytes: this.#totalBytes, freeBytes: 0 }) / 2 / PAGE_BYTES)
    return Math.min(OWNED_BYTES_MAX, Math.max(pages, OWNED_PAGES_MIN) * PAGE_BYTES)
  }

  #allocateLog(bytes = this.#ownedBytes): void {
    const isUseful = bytes > OWNED_BYTES_MIN && this.#log.files.fileBytes >= OWNED_BYTES_MAX
    if (isUseful && !this.#isGrowthInDoubt && !this.#areFilesInDoubt && this.#ownsBlocks?.())
      this.#log.allocateAhead(bytes)
  }

  #keepStartReserve(freeBytesMin: number): void {
    this.#keepPart(this.#startReserve, START_BYTES_MAX, freeBytesMin)
  }

  /**
   * Enlarges a reserve, to at most half of the free space.
   * @param freeBytesMin with less free space, the reserve stays as it is
   */
  #keepPart(reserve: ReserveFile, bytesMax: number, freeBytesMin: number): void {
    const { sizeBytes } = reserve
    if (sizeBytes >= bytesMax || this.#areFilesInDoubt || this.#isGrowthInDoubt) return
    const space = spaceOf(this.#host.disk, this.#settings.rootDir)
    if (space.freeBytes < freeBytesMin) return
    const halfBytes = Math.floor(space.freeBytes / 2 / PAGE_BYTES) * PAGE_BYTES
    const bytes = Math.min(halfBytes, reserveBytesOf(space), bytesMax)
    if (bytes > sizeBytes) reserve.take(bytes)
  }

  #reserving(take: () => void): void {
    try {
      take()
    } catch (error) {
      this.#host.log.warn({ error: messageOf(error) }, 'could not reserve space for metadata')
    }
  }

  /**
   * Space of the fuller disk, that of the store or that of the log. A full disk that the log is
   * writing to takes precedence.
   * @throws the disk's error
   */
  #measure(): FolderSpace {
    const { disk } = this.#host
    const [store, log] = [spaceOf(disk, this.#settings.rootDir), logSpaceOf(disk, this.#settings)]
    const fuller = usedRatioOf(log) > usedRatioOf(store) ? log : store
    if (!this.#settings.commitLogDirs) return fuller
    const newest = spaceOf(disk, this.#newestLogDir())
    return newest.freeBytes < FREE_BYTES_MIN ? newest : fuller
  }
}

/** Space for metadata. A full disk accepts messages again when it has this much above `FREE_BYTES_MIN`. */
export function reserveBytesOf(space: DiskSpace): number {
  const part = space.totalBytes / RESERVE_PART
  return Math.min(RESERVE_BYTES_MAX, Math.ceil(part / PAGE_BYTES) * PAGE_BYTES)
}
