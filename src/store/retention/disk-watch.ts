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

const CHECK_INTERVAL_MS = 1000

/** The disk is checked early when the log has grown by this fraction of the free space. */
const EARLY_CHECK_GROWTH_FRACTION = 1 / 16

const TOO_MANY_OPEN_FILES_TEXT =
  'no file can be opened, as too many are open: raise ulimit -n, or the limit of the system'

/** Maximum size of the space reserved for metadata, and its maximum share of the disk (1/256). */
const RESERVE_BYTES_MAX = 4 * 1024 * 1024
const RESERVE_DIVISOR = 256
const PAGE_BYTES = 4096

/** Maximum disk space reserved so that the broker can start on a full disk; at most half of the free space. */
const START_RESERVE_BYTES_MAX = 64 * 1024

/** Maximum space that is preallocated for consumer offsets, and again in the log for acknowledgements. */
const PREALLOCATED_BYTES_MAX = 1024 * 1024
const PREALLOCATED_PAGES_MIN = 4

/** This many of the preallocated log bytes are set aside for records that are already in flight. */
const PREALLOCATED_BYTES_MIN = 64 * 1024

/** Below this free space, the log preallocates before each write, as other programs could take the rest at once. */
const LOW_SPACE_BYTES = 1024 * 1024 * 1024

/** Free space needed to accept small urgent records (`hasSomeSpace`). The rest is left to tables and checkpoints. */
const SMALL_RECORDS_FREE_BYTES_MIN = 128 * 1024

/**
 * Free space that each step of delivering a due timer message must leave: a number of log files, or a fraction of the
 * space above the usage limit if that is less. The first step leaves more, so that it cannot block the second.
 */
const FREE_SPACE_BY_STEP = { timer: { files: 2, part: 1 / 3 }, routing: { files: 1, part: 1 / 4 } } as const

export type TimerDeliveryStep = keyof typeof FREE_SPACE_BY_STEP

/** Checks every second whether the store's disks have free space, and reserves some for metadata. */
export class DiskWatch {
  readonly journalReserve: ReserveFile
  readonly #host: Host
  readonly #settings: StoreSettings
  readonly #gate: DiskGate
  readonly #metadataReserve: ReserveFile
  readonly #startReserve: ReserveFile
  readonly #log: CommitLog
  readonly #onChange: () => void
  readonly #onMeasured: ((freeBytes: number, isRefusing: boolean) => void) | undefined
  readonly #shouldPreallocate: (() => boolean) | undefined
  readonly #sortBytes: (() => number) | undefined
  #timer: Timer | undefined
  /** The refusal that was logged last; undefined once it was logged that messages are accepted again. */
  #loggedRefusal: string | undefined
  /** Whether the log may be unable to grow although its disk has space. */
  #mayBeUnableToGrow = false
  #growthRefusal: string | undefined
  /** Whether a call has failed because too many files were open, and no check has succeeded since. */
  #mayBeOutOfFiles = false
  #filesRefusal: string | undefined
  /** Free disk space at the last check; 0 if a write has failed for lack of space since. */
  #freeBytes = 0
  #totalBytes = 0
  #checkedEnd = 0

  /**
   * @param parts `onChange`: called whenever `refusal` may have changed. `sortBytes`: free space needed to sort a log
   * file. `ownsBlocks`: whether acknowledgements need no other file than this log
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
    this.#metadataReserve = new ReserveFile(parts.host.disk, RESERVE_FILE.pathIn(rootDir))
    this.#startReserve = startReserveOf(parts.host.disk, rootDir)
    this.journalReserve = new ReserveFile(parts.host.disk, JOURNAL_RESERVE_FILE.pathIn(rootDir))
    this.#shouldPreallocate = parts.ownsBlocks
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

  /** Whether a write has failed for lack of disk space, or would fail now. */
  get isOutOfSpace(): boolean {
    return this.#gate.refusal !== undefined && !this.#gate.isOnlyAboveLimit
  }

  /** Why messages are rejected, with advice for the operator if the reason is a full disk. */
  refusalWith(source: { readonly advice: string }): string | undefined {
    return this.#gate.refusal === undefined ? this.refusal : this.#gate.refusal + source.advice
  }

  /** Whether a few small records can be written, although messages may be rejected. */
  get hasSomeSpace(): boolean {
    if (this.refusal === undefined || this.isOnlyAboveLimit) return true
    const hasBlocks = this.#log.allocatedEnd - this.#log.end > PREALLOCATED_BYTES_MIN
    return (
      (hasBlocks || this.#freeBytes >= SMALL_RECORDS_FREE_BYTES_MIN) &&
      !this.#mayBeUnableToGrow &&
      this.#filesRefusal === undefined
    )
  }

  /**
   * Whether new messages are rejected, but acknowledgements and retries may use the space above the usage limit. They
   * must leave enough to free a log file: its size, or half of that space if that is less.
   */
  get hasSpareSpace(): boolean {
    return (
      this.isOnlyAboveLimit &&
      this.#estimatedFreeBytes > Math.min(this.#log.files.fileBytes, this.#aboveLimitBytes / 2)
    )
  }

  /** Whether the space above the usage limit is down to two log files, or to three quarters of it if that is less. */
  get isSpareSpaceLow(): boolean {
    return (
      this.isOutOfSpace || (this.isOnlyAboveLimit && this.#estimatedFreeBytes <= this.#lowSpareSpaceBytes)
    )
  }

  /**
   * Whether copying a message of this size must wait. This can be true while messages are accepted, because the copies
   * of one turn can use up the space above the usage limit before the next check.
   */
  lacksSpaceToCopy(bytes: number): boolean {
    return (
      this.#totalBytes > 0 &&
      this.#estimatedFreeBytes <= Math.max(this.#lowSpareSpaceBytes, bytes + SMALL_RECORDS_FREE_BYTES_MIN)
    )
  }

  get #lowSpareSpaceBytes(): number {
    return Math.min(2 * this.#log.files.fileBytes, 0.75 * this.#aboveLimitBytes)
  }

  /** Whether messages are rejected, but this step of timer delivery may use the space above the usage limit. */
  hasSpaceFor(step: TimerDeliveryStep): boolean {
    const { files, part } = FREE_SPACE_BY_STEP[step]
    const { fileBytes, fileCount } = this.#log.files
    const bytesMin = Math.min(files * fileBytes, part * this.#aboveLimitBytes)
    // Leave space for writing segments, because these copies can be freed only after all older log files are.
    const sortBytes = fileCount > 1 ? (1 + part) * fileBytes : 0
    return this.isOnlyAboveLimit && this.#estimatedFreeBytes > Math.max(bytesMin, sortBytes)
  }

  /** Estimated free space: the last measurement minus the log's growth since then. */
  get #estimatedFreeBytes(): number {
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
    if (this.#freeForStart()) this.#tryToReserve(() => this.#keepStartReserve(0))
  }

  /** On a full disk, frees the rest of the space reserved for start-up, for the small files that a start writes. */
  finishRecovery(): void {
    this.#freeForStart()
  }

  /** Frees the reserve files if the disk is full. @returns whether the disk is full */
  #freeForStart(): boolean {
    this.#refuseIfFull()
    if (this.refusal === undefined) return false
    this.#release(this.#startReserve)
    return true
  }

  start(): void {
    this.#check()
    // Reserve the space for the next start now, because the disk can fill before the first periodic check.
    this.#tryToReserve(() => this.#keepStartReserve(FREE_BYTES_MIN))
    this.#scheduleCheck()
  }

  stop(): void {
    this.#timer?.cancel()
    // Restore the reserves for the next start: this start may have freed them less than a second ago.
    if (this.#timer && this.#gate.refusal !== undefined) this.#keepReserves()
  }

  /** Checks early if the log has taken a part of the free space: a fast writer can fill a small disk within a second. */
  checkIfGrown(): void {
    if (
      this.#timer &&
      this.#log.writtenEnd - this.#checkedEnd > this.#freeBytes * EARLY_CHECK_GROWTH_FRACTION
    )
      this.#check()
  }

  /**
   * If free space is low, preallocates log blocks again, so that acknowledgements fit even when the disk fills.
   * @throws the disk's error
   */
  beforeWrite(): void {
    if (this.#freeBytes < LOW_SPACE_BYTES && this.refusal === undefined) this.#allocateLog()
  }

  /** Called after a failed write of the log. Rejects messages from now on if the disk is full. */
  writeFailed(error: unknown): void {
    this.accessFailed(error)
    if (errnoOf(error) === 'EFBIG' || errnoOf(error) === 'EDQUOT') this.#mayBeUnableToGrow = true
    if (!isDiskFull(error)) return
    this.#freeBytes = 0
    this.#refuse(this.#newestLogDir())
    // The log may have lost its preallocated blocks. Allocate them again, now that the reserve file was freed.
    this.#tryToReserve(() => this.#allocateLog())
  }

  /** Called when a file could not be opened. The next check tests whether the process is out of file descriptors. */
  accessFailed(error: unknown): void {
    if (isOutOfFiles(error)) this.#mayBeOutOfFiles = true
  }

  /** Called when the next log file could not be created. The next periodic check tests whether the log can grow. */
  extendFailed(): void {
    this.#mayBeUnableToGrow = true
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

  #scheduleCheck(): void {
    this.#timer = this.#host.clock.after(CHECK_INTERVAL_MS, () => {
      this.#check()
      this.#keepReserves()
      this.#onMeasured?.(this.#freeBytes, this.#gate.refusal !== undefined)
      this.#scheduleCheck()
    })
  }

  #check(): void {
    this.#checkedEnd = this.#log.writtenEnd
    if (this.#mayBeOutOfFiles) this.#checkOpenFileLimit()
    try {
      const space = this.#measureSpace()
      this.#freeBytes = space.freeBytes
      this.#totalBytes = space.totalBytes
      const missingBytes = this.#metadataReserve.sizeBytes > 0 ? 0 : reserveBytesOf(space)
      this.#gate.updateFromSpace(space, FREE_BYTES_MIN + missingBytes, this.#sortBytes?.())
      if (space.freeBytes < FREE_BYTES_MIN) this.#refuse(space.dir)
      if (this.#mayBeUnableToGrow && this.#gate.refusal === undefined) {
        this.#growthRefusal = growthProblem(this.#log, FREE_BYTES_MIN + missingBytes)
        this.#mayBeUnableToGrow = this.#growthRefusal !== undefined
      }
    } catch (error) {
      this.#host.log.warn({ error: messageOf(error) }, 'could not measure the free space of the disk')
    }
    this.#reportRefusalChange()
  }

  #checkOpenFileLimit(): void {
    try {
      this.#host.disk.listSync(this.#settings.rootDir)
      this.#mayBeOutOfFiles = false
    } catch (error) {
      this.#mayBeOutOfFiles = isOutOfFiles(error)
    }
    this.#filesRefusal = this.#mayBeOutOfFiles ? TOO_MANY_OPEN_FILES_TEXT : undefined
  }

  #newestLogDir(): string {
    const { files } = this.#log
    return files.dirOf(files.starts.at(-1) ?? 0)
  }

  #refuseIfFull(): void {
    try {
      const { dir, freeBytes } = this.#measureSpace()
      if (freeBytes < FREE_BYTES_MIN) this.#refuse(dir)
    } catch (error) {
      this.#host.log.warn({ error: messageOf(error) }, 'could not measure the free space of the disk')
    }
  }

  #refuse(dir: string): void {
    this.#gate.refused(dir)
    this.#release(this.#metadataReserve)
    this.#reportRefusalChange()
  }

  #release(reserve: ReserveFile): void {
    try {
      reserve.release()
    } catch (error) {
      this.#host.log.warn({ error: messageOf(error) }, 'could not free the space reserved for metadata')
    }
  }

  /** Logs when a refusal begins or ends, and calls `onChange` each time. */
  #reportRefusalChange(): void {
    const { refusal } = this
    const before = this.#loggedRefusal
    this.#loggedRefusal = refusal
    if (before === undefined && refusal !== undefined)
      this.#host.log.error({}, `rejecting messages: ${refusal}`)
    if (before !== undefined && refusal === undefined) {
      const change =
        before === TOO_MANY_OPEN_FILES_TEXT ? 'files can be opened again' : 'the disk has space again'
      this.#host.log.info({}, `${change}; accepting messages`)
    }
    this.#onChange()
  }

  #keepReserves(): void {
    this.#tryToReserve(() => {
      if (this.refusal === undefined && this.#metadataReserve.sizeBytes === 0)
        this.#metadataReserve.allocate(reserveBytesOf(this.#measureSpace()))
      this.#keepStartReserve(0)
      this.#growReserve(this.journalReserve, this.#preallocationBytes, SMALL_RECORDS_FREE_BYTES_MIN)
      this.#allocateLog(Math.min(this.#preallocationBytes, Math.floor(this.#freeBytes / 2)))
    })
  }

  get #preallocationBytes(): number {
    const pages = Math.ceil(reserveBytesOf({ totalBytes: this.#totalBytes, freeBytes: 0 }) / 2 / PAGE_BYTES)
    return Math.min(PREALLOCATED_BYTES_MAX, Math.max(pages, PREALLOCATED_PAGES_MIN) * PAGE_BYTES)
  }

  #allocateLog(bytes = this.#preallocationBytes): void {
    const isUseful = bytes > PREALLOCATED_BYTES_MIN && this.#log.files.fileBytes >= PREALLOCATED_BYTES_MAX
    if (isUseful && !this.#mayBeUnableToGrow && !this.#mayBeOutOfFiles && this.#shouldPreallocate?.())
      this.#log.allocateAhead(bytes)
  }

  #keepStartReserve(freeBytesMin: number): void {
    this.#growReserve(this.#startReserve, START_RESERVE_BYTES_MAX, freeBytesMin)
  }

  /**
   * Enlarges a reserve, to at most half of the free space.
   * @param freeBytesMin with less free space, the reserve stays as it is
   */
  #growReserve(reserve: ReserveFile, bytesMax: number, freeBytesMin: number): void {
    const { sizeBytes } = reserve
    if (sizeBytes >= bytesMax || this.#mayBeOutOfFiles || this.#mayBeUnableToGrow) return
    const space = spaceOf(this.#host.disk, this.#settings.rootDir)
    if (space.freeBytes < freeBytesMin) return
    const halfBytes = Math.floor(space.freeBytes / 2 / PAGE_BYTES) * PAGE_BYTES
    const bytes = Math.min(halfBytes, reserveBytesOf(space), bytesMax)
    if (bytes > sizeBytes) reserve.allocate(bytes)
  }

  #tryToReserve(take: () => void): void {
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
  #measureSpace(): FolderSpace {
    const { disk } = this.#host
    const [store, log] = [spaceOf(disk, this.#settings.rootDir), logSpaceOf(disk, this.#settings)]
    const fuller = usedRatioOf(log) > usedRatioOf(store) ? log : store
    if (!this.#settings.commitLogDirs) return fuller
    const newest = spaceOf(disk, this.#newestLogDir())
    return newest.freeBytes < FREE_BYTES_MIN ? newest : fuller
  }
}

/** Size of the metadata reserve. A full disk accepts messages again with this much free above `FREE_BYTES_MIN`. */
export function reserveBytesOf(space: DiskSpace): number {
  const part = space.totalBytes / RESERVE_DIVISOR
  return Math.min(RESERVE_BYTES_MAX, Math.ceil(part / PAGE_BYTES) * PAGE_BYTES)
}
