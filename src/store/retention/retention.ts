import { messageOf } from '../../base/errors.ts'
import type { DiskSpace, Host, Timer } from '../../base/host.ts'
import { WorkSlices } from '../../base/work-slices.ts'
import { firstFew } from '../../base/written/first-few.ts'
import type { CommitLog } from '../commit-log/commit-log.ts'
import type { StoreOwner } from '../store-owner.ts'
import type { RetentionSettings, StoreSettings } from '../store-settings.ts'
import { planEarlySort } from './early-sort-plan.ts'
import { LogAges, type TimedStore } from './log-ages.ts'
import { QueuePacker } from './queue-packer.ts'
import { bytesBelow } from './reclaim-plan.ts'
import { type ExpiryResult, type ReclaimedStore, Reclaimer, type ReclaimerParts } from './reclaimer.ts'
import type { RecordAges } from './record-ages.ts'
import {
  type FileState,
  logSpaceOf,
  planRetention,
  type RetentionPlan,
  reservedMsOf,
  usedRatioOf,
} from './retention-plan.ts'
import type { RetentionRules } from './retention-rules.ts'
import { type SortedFile, sortedFilesOf } from './sorted-files.ts'

const PASS_INTERVAL_MS = 10_000

/** Log growth that triggers an early retention pass, as a fraction of a log file or of the free space. */
const EARLY_PASS_GROWTH_FRACTION = 1 / 4

/** While the log is sorted for space, a new index file begins once the entries reach this fraction of a log file. */
const INDEX_FILE_FRACTION = 1 / 8

/** Size of the expired entries that an index file may keep, as a fraction of a log file's size. */
const DEAD_INDEX_FRACTION = 1 / 4

/** Space for sorting records, as a multiple of their size. */
const SORT_SPACE_FACTOR = 1.5

const LARGE_FILE_TEXT =
  'One log file does not fit, so no retention can free space. Add space, or begin a new store with a smaller mappedFileSizeCommitLog'

interface Parts extends ReclaimerParts {
  readonly store: ReclaimedStore & TimedStore & { readonly owner: StoreOwner }
  /** Rolls the log over to a new file, unless the log cannot be written. */
  readonly endFile: () => void
  readonly recordAges: RecordAges
  /** Called before log files are deleted, with the first offset that is kept. */
  readonly beforeDeletion: (minOffset: number) => void
  /** Called with the end offset of each log file, just before that file is deleted. */
  readonly beforeFile: (end: number) => void
  /** Called after files were deleted. */
  readonly afterDeletion: () => void
  /** Called after old messages were deleted, so that the broker can clean up what depends on them. */
  readonly deleted: () => Promise<void>
}

/** The log files that have not expired, oldest first: those already sorted into segments, then those on disk. */
interface UnexpiredFiles {
  readonly sorted: readonly SortedFile[]
  readonly starts: readonly number[]
  readonly agesMs: readonly number[]
}

/**
 * Deletes log files that have expired, or whose space a full disk needs, after `Reclaimer` has freed what it can.
 * Then deletes the queue and index files that point only to them.
 */
export class Retention {
  /** Whether the disk was so full at the start or the last pass that unexpired messages would have to be deleted. */
  needsSpace = false
  readonly #parts: Parts
  readonly #host: Host
  readonly #log: CommitLog
  readonly #settings: StoreSettings
  readonly #ages: LogAges
  readonly #reclaimer: Reclaimer
  readonly #packer: QueuePacker
  /** Timer for the next periodic pass; undefined while that pass runs. */
  #timer: Timer | undefined
  #isNextPassUrgent = false
  #isStopped = false
  #running: Promise<unknown> = Promise.resolve()
  /** End of the log when the last retention pass began. */
  #logEndAtLastPass = 0
  #hasFreed = false
  #isFileTooLarge = false
  /** Whether the disk was so full at the last check that messages are refused. */
  #isRefusing = false

  constructor(parts: Parts) {
    this.#parts = parts
    this.#host = parts.host
    this.#log = parts.store.log
    this.#settings = parts.store.settings
    this.#ages = new LogAges(parts.host, parts.store)
    this.#reclaimer = new Reclaimer(parts)
    this.#packer = new QueuePacker(parts.host, parts.store)
  }

  /** Log offset before which the records of topics without their own retention have expired. */
  get expiredEnd(): number {
    const { minOffset } = this.#log
    return Math.min(this.#parts.store.segments.expiredEnd ?? minOffset, minOffset)
  }

  /** Topic deletions before this log offset can be forgotten. Later ones still apply to timers or segments. */
  get deletionsFrom(): number {
    const { damage, segments } = this.#parts.store
    return damage.sorted.isIncomplete ? 0 : Math.min(this.expiredEnd, segments.deletionsNeededFrom())
  }

  /** Store time before which records are older than `retentionMs`. Time added by a wrong clock does not count. */
  expiryTime(retentionMs: number): number {
    return this.#ages.timeBefore(retentionMs)
  }

  /** Disk space that sends must leave free, because freeing a log file first writes its live records to segments. */
  get sortBytes(): number {
    const { fileBytes, fileCount } = this.#log.files
    if (this.#parts.store.isTiered) return SORT_SPACE_FACTOR * fileBytes
    const isDue = this.#reclaimer.sortsEarly && fileCount > 1 && this.#mayEndFile
    return isDue ? SORT_SPACE_FACTOR * Math.min(fileBytes, this.#reclaimer.liveLogBytes) : 0
  }

  /** What an operator can do about a full disk, to be added to its refusal. */
  get advice(): string {
    if (this.#isFileTooLarge) return `. ${LARGE_FILE_TEXT}`
    const {
      owner: { holders },
      tier,
    } = this.#parts.store
    if (tier?.problem) return `. Its messages cannot be uploaded: ${tier.problem}`
    const waiting = tier ? '. Uploads to the bucket free space: see ternmq doctor' : ''
    return waiting + (holders?.advice ? `. ${holders.advice}` : '')
  }

  start(): void {
    try {
      this.#listUnexpiredFiles()
      this.#ages.warnAboutClock()
      // Save a newly found jump of the store time now, because a later start could no longer detect it.
      if (this.#ages.hasNewGap) this.#running = this.#ages.save()
      const space = logSpaceOf(this.#host.disk, this.#settings)
      this.needsSpace = this.#mustDeleteUnexpired(usedRatioOf(space)) && !this.#reclaimer.retentionRules
      if (this.#log.files.isEmpty) this.#checkFileSize(space)
    } catch (error) {
      this.#host.log.warn({ error: messageOf(error) }, 'could not read the ages of log files; retrying')
    }
    this.#schedulePass(PASS_INTERVAL_MS)
  }

  #mustDeleteUnexpired(usedRatio: number): boolean {
    return this.#parts.store.deletesForSpace && usedRatio > this.#settings.retention.cleanForciblyRatio
  }

  /** Whether the log may roll over early. Not with replicas, which would store the file's unused rest as zeros. */
  get #mayEndFile(): boolean {
    const { copyRule, deletesForSpace, retentionRules } = this.#parts.store
    const isAlone =
      !copyRule || (!copyRule.isRevocable && (copyRule.sortableEnd?.(false) ?? 0) > this.#log.end)
    return isAlone && !deletesForSpace && retentionRules?.canSort === true
  }

  #sortEarlyIfDue(): void {
    const { deletesForSpace } = this.#parts.store
    const { end, files } = this.#log
    const { fileBytes, fileCount } = files
    const space = logSpaceOf(this.#host.disk, this.#settings)
    const state = { space, fileBytes, fileCount, newestBytes: end % fileBytes, isRefusing: this.#isRefusing }
    const deadBytes = this.#reclaimer.deadLogBytes
    const { endsFile, sorts } = planEarlySort({ ...state, deadBytes }, this.#settings.retention)
    this.#reclaimer.sortsEarly = sorts && !deletesForSpace
    if (endsFile && this.#mayEndFile) this.#parts.endFile()
  }

  /** Warns if the disk cannot hold one full log file. The newest file is never freed, so it must be able to fill up. */
  #checkFileSize(space: DiskSpace): void {
    const { end, files, minOffset } = this.#log
    const ownBytes = end - minOffset + this.#parts.store.segments.bytes
    const usableBytes = Math.round(bytesBelow(space, this.#settings.retention.warningRatio)) + ownBytes
    const isTooLarge =
      files.fileCount <= 1 &&
      usableBytes > 0 &&
      usableBytes < files.fileBytes &&
      space.totalBytes > 0 &&
      !this.#mayEndFile
    if (isTooLarge && !this.#isFileTooLarge)
      this.#host.log.warn(
        { fileBytes: files.fileBytes, usableBytes },
        `the disk is too small. ${LARGE_FILE_TEXT}`,
      )
    this.#isFileTooLarge = isTooLarge
  }

  /**
   * Called each second with the free space. Starts a pass early, because a busy topic can fill a disk between passes.
   */
  onDiskMeasured(freeBytes: number, isRefusing: boolean): void {
    const { end, files } = this.#log
    const hasGrown =
      end - this.#logEndAtLastPass > EARLY_PASS_GROWTH_FRACTION * Math.min(files.fileBytes, freeBytes)
    const isDue = hasGrown || (this.needsSpace && this.#hasFreed)
    const isWatched = this.#reclaimer.retentionRules !== undefined || !this.#parts.store.deletesForSpace
    // Also start a pass when messages begin to be refused, so that the error soon says what fills the disk.
    if ((isDue && this.#timer && isWatched) || (isRefusing && !this.#isRefusing)) this.hurry()
    this.#isRefusing = isRefusing
    // Delete local copies of uploaded segments here too, because the running pass may hang on the bucket.
    if (!this.#timer && this.#parts.store.tier?.isOn && !this.#isStopped)
      this.#reclaimer
        .evictIfFilling()
        .catch((error) =>
          this.#host.log.warn({ error: messageOf(error) }, 'could not delete an uploaded segment'),
        )
  }

  /** Starts the next retention pass as soon as possible. */
  hurry(): void {
    this.#isNextPassUrgent = !this.#timer
    if (!this.#timer) return
    this.#timer.cancel()
    this.#schedulePass(0)
  }

  #schedulePass(delayMs: number): void {
    if (this.#isStopped) return
    this.#timer = this.#host.clock.after(delayMs, () => {
      this.#timer = undefined
      this.#isNextPassUrgent = false
      this.run(false)
        .catch((error) => {
          if (!this.#isStopped)
            this.#host.log.warn({ error: messageOf(error) }, 'could not delete expired files; retrying')
        })
        .finally(() => this.#schedulePass(this.#isNextPassUrgent ? 0 : PASS_INTERVAL_MS))
    })
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  /** Waits for the current retention pass to end. */
  async stopped(): Promise<void> {
    await this.#running
  }

  usedRatio(): number {
    return usedRatioOf(logSpaceOf(this.#host.disk, this.#settings))
  }

  /**
   * Deletes the files that are due. Only one pass is active at a time.
   * @param isAsked whether to delete expired files at any hour, and to free dead bytes as on a filling disk
   * @returns the number of deleted log files
   * @throws the disk's error
   */
  run(isAsked: boolean): Promise<number> {
    const run = this.#running.then(() => this.#runPass(isAsked))
    this.#running = run.catch(() => 0)
    return run
  }

  async #runPass(isAsked: boolean): Promise<number> {
    const { store } = this.#parts
    if (!this.#log.files.isEmpty) await this.#ages.save()
    if (store.tier) await this.#reclaimer.evict()
    this.#logEndAtLastPass = this.#log.end
    this.#hasFreed = false
    const { minOffset } = this.#log
    if (store.retentionRules?.hasRules || this.#isFileTooLarge)
      this.#checkFileSize(logSpaceOf(this.#host.disk, this.#settings))
    this.#sortEarlyIfDue()
    const isFilling = this.#isRefusing || this.#reclaimer.pressure() !== 'none'
    if (store.retentionRules?.hasRules && (isAsked || isFilling))
      await store.retentionRules.advanceStartOffsets()
    if (isFilling) await this.#updateDiskUsageSurvey()
    const { retentionRules } = this.#reclaimer
    if (retentionRules) return this.#runWithRules(retentionRules, isAsked)
    await this.#expire({ isAsked, mayForce: true })
    return this.#deleteDependentFiles(minOffset)
  }

  async #updateDiskUsageSurvey(): Promise<void> {
    await this.#parts.store.owner.holders?.update().catch((error) => {
      if (!this.#isStopped)
        this.#host.log.warn({ error: messageOf(error) }, 'could not find out what fills the disk')
    })
  }

  async #runWithRules(retentionRules: RetentionRules, isAsked: boolean): Promise<number> {
    // On a full disk, reclaim first, because a compaction can take long.
    let count = this.#reclaimer.pressure() === 'full' ? await this.#reclaim(retentionRules, isAsked) : 0
    await this.#compact(retentionRules, isAsked)
    count += await this.#reclaim(retentionRules, isAsked)
    // Repeat while the usage falls, because a compaction may have lacked the space that is free now.
    for (let before = Number.POSITIVE_INFINITY; this.needsSpace && this.usedRatio() < before; ) {
      before = this.usedRatio()
      if (await this.#compact(retentionRules, isAsked)) count += await this.#reclaim(retentionRules, isAsked)
    }
    // A replica that is still copying segments deletes nothing for space, because it would copy the messages again.
    if (!this.needsSpace || this.#parts.store.damage.sorted.isIncomplete) return count
    const forcedFrom = this.#log.minOffset
    await this.#expire({ isAsked, mayForce: true })
    return count + (await this.#deleteDependentFiles(forcedFrom))
  }

  #compact(retentionRules: RetentionRules, isAsked: boolean): Promise<boolean> {
    const { checkpointer } = this.#parts
    const pressure = this.#reclaimer.pressure()
    return retentionRules.compact({
      urgency: isAsked ? 'asked' : pressure,
      hasFilled: () => pressure !== 'full' && this.#reclaimer.pressure() === 'full',
      whenDurable: async (end) => {
        if (end > checkpointer.neededFrom) await checkpointer.hurry()
        return end <= Math.min(checkpointer.neededFrom, this.#log.durableEnd)
      },
    })
  }

  /** Frees all unneeded records, and sets `needsSpace`. @returns the number of deleted log files */
  async #reclaim(retentionRules: RetentionRules, isAsked: boolean): Promise<number> {
    const { files, minOffset } = this.#log
    await this.#expire({ isAsked, mayForce: false })
    const isExhausted = await this.#reclaimer.reclaim(retentionRules, isAsked, async () => {
      this.#parts.beforeDeletion(files.firstOffset + files.fileBytes)
      await this.#deleteFirst('sorted')
      this.#parts.store.index?.endFileAbove(files.fileBytes * INDEX_FILE_FRACTION)
      // Update the file ages, so that the clock changes recorded for the deleted file carry over.
      this.#listUnexpiredFiles()
    })
    // Clean up first, because deleting queue and index files may already free enough space.
    const count = await this.#deleteDependentFiles(minOffset)
    if (this.#parts.store.segments.expiredEnd !== undefined && !this.#isStopped) await this.#freeEntries()
    this.needsSpace = isExhausted && this.#mustDeleteUnexpired(this.usedRatio())
    return count
  }

  /** Compacts the index and queue files that have expired entries but cannot be deleted yet. */
  async #freeEntries(): Promise<void> {
    const { index } = this.#parts.store
    const { files, minOffset } = this.#log
    const report = (error: unknown): void => {
      if (!this.#isStopped)
        this.#host.log.warn(
          { error: messageOf(error) },
          'could not free the entries of old messages; retrying',
        )
    }
    await index?.trim(minOffset, files.fileBytes * INDEX_FILE_FRACTION)
    await index?.pack(minOffset, files.fileBytes * DEAD_INDEX_FRACTION).catch(report)
    await this.#packer.run().catch(report)
  }

  /** Expires the log files that are due, and advances `expiredEnd` past them. */
  async #expire({ isAsked, mayForce }: { isAsked: boolean; mayForce: boolean }): Promise<void> {
    const { checkpointer, recordAges } = this.#parts
    const { clock } = this.#host
    const { files } = this.#log
    const retention = this.#expirySettings()
    const { hour } = clock.localTime(clock.nowMs())
    const neededFrom = Math.max(checkpointer.neededFrom, files.firstOffset)
    const { agesMs, sorted, starts } = this.#listUnexpiredFiles()
    const ends = starts.map((start) => start + files.fileBytes)
    const states = ends.map((end, index) => ({
      ageMs: agesMs[index] as number,
      mayBeDeleted: end <= neededFrom,
    }))
    const settings = {
      ...retention,
      deleteWhen: isAsked ? [hour] : retention.deleteWhen,
      isCleanForciblyEnabled: mayForce && retention.isCleanForciblyEnabled,
    }
    const { count: old, reason } = this.#plan(states, ends, hour, settings)
    const reservedMs = reservedMsOf(retention)
    const due = reason === 'expired' ? recordAges.expiredCount(starts, sorted, old, reservedMs) : old
    // Stop if the use of segments becomes allowed or disallowed, because that changes which files must be kept.
    const { retentionRules } = this.#parts.store
    const couldSort = retentionRules?.canSort
    const isOutdated = (): boolean => this.#isStopped || retentionRules?.canSort !== couldSort
    // With a bucket, even a full disk does not delete messages that still wait for their delivery.
    const isForced = reason !== 'expired' && !this.#parts.store.isTiered
    const free = await this.#deletableFileEnds(ends.slice(0, due), isForced)
    // Delete no more unexpired files than the disk needs.
    const isDue = (): boolean => reason === 'expired' || this.usedRatio() > retention.cleanForciblyRatio
    const dir = files.dirOf(files.firstOffset)
    const losses: ExpiryResult[] = []
    try {
      for (const [index, end] of free.entries()) {
        const loss = !isOutdated() && isDue() && (await this.#expireTo(end, reason))
        if (!loss) break
        this.#hasFreed = true
        if (isForced && (agesMs[index] ?? 0) < reservedMs) losses.push(loss)
      }
    } finally {
      this.#warnAboutUnexpired(dir, losses)
    }
  }

  /** The retention settings in effect. While a configured bucket is unusable, the log keeps messages in its place. */
  #expirySettings(): RetentionSettings {
    const { retention } = this.#settings
    const { deletesForSpace, tier } = this.#parts.store
    if (tier?.isOn !== false) return { ...retention, isCleanForciblyEnabled: deletesForSpace }
    const fileReservedHours = Math.max(retention.fileReservedHours, retention.tieredHours ?? 0)
    return { ...retention, fileReservedHours, isCleanForciblyEnabled: false }
  }

  /** Expires the log up to `end`. @returns what was deleted; undefined if the file must stay */
  async #expireTo(end: number, reason: string): Promise<ExpiryResult | undefined> {
    const { retentionRules } = this.#reclaimer
    if (retentionRules) return this.#reclaimer.expire(retentionRules, end, () => this.#deleteFirst(reason))
    if (end <= this.#log.minOffset) return undefined
    await this.#deleteFirst(reason)
    return {}
  }

  async #deleteFirst(reason: string): Promise<void> {
    const { files } = this.#log
    this.#host.log.info({ path: files.pathOf(files.firstOffset), reason }, 'log file deleted')
    this.#parts.beforeFile(files.firstOffset + files.fileBytes)
    await files.deleteFirst()
    this.#parts.store.tier?.hurry()
    this.#hasFreed = true
  }

  /**
   * Deletes the queue and index files that only pointed to deleted log files.
   * @returns the number of log files deleted since the log began at `formerStart`
   */
  async #deleteDependentFiles(formerStart: number): Promise<number> {
    if (!this.#hasFreed) return 0
    const { afterDeletion, deleted, store } = this.#parts
    const { files, minOffset } = this.#log
    const logFiles = (minOffset - formerStart) / files.fileBytes
    if (this.#isStopped) return logFiles
    afterDeletion()
    const queueFiles = await store.queues.removal.deleteBefore(minOffset, new WorkSlices(this.#host.clock))
    await store.index?.deleteBefore(minOffset)
    this.#host.log.info({ logFiles, queueFiles, minOffset }, 'deleted old messages')
    await deleted()
    return logFiles
  }

  #plan(
    states: readonly FileState[],
    ends: readonly number[],
    hour: number,
    settings: RetentionSettings,
  ): RetentionPlan {
    const now = { hour, usedRatio: this.usedRatio() }
    const plan = planRetention(states, now, settings)
    if (settings.isCleanForciblyEnabled || !this.#parts.store.deletesForSpace)
      this.needsSpace = plan.reason !== 'expired'
    if (plan.reason === 'expired') return plan
    const forcibleEnd = this.#parts.store.copyRule?.forcibleEnd?.() ?? Number.POSITIVE_INFINITY
    const count = Math.min(plan.count, ends.filter((end) => end <= forcibleEnd).length)
    return count > 0
      ? { ...plan, count }
      : planRetention(states, now, { ...settings, isCleanForciblyEnabled: false })
  }

  /** Lists the unexpired log files with their ages. @throws the disk's error */
  #listUnexpiredFiles(): UnexpiredFiles {
    const { damage, segments } = this.#parts.store
    const { fileBytes, firstOffset, starts } = this.#log.files
    const sorted = sortedFilesOf(segments.all, { from: this.expiredEnd, end: firstOffset, fileBytes })
    const files = [
      ...sorted.map(({ start, storedMs }) => ({ start, modifiedMs: storedMs })),
      ...starts.map((start) => ({ start, modifiedMs: damage.appendedMs(start) })),
    ]
    return {
      sorted,
      starts: files.map(({ start }) => start),
      agesMs: this.#ages.of(files),
    }
  }

  /** Logs the deletion of unexpired messages: consumers may still need them. */
  #warnAboutUnexpired(dir: string, losses: readonly ExpiryResult[]): void {
    const logFiles = losses.filter(({ topics }) => topics?.length !== 0).length
    if (logFiles === 0) return
    const names = [...new Set(losses.flatMap(({ topics }) => topics ?? []))]
    const named = losses.every(({ topics }) => topics) && { topics: firstFew(names).join(', ') }
    const { cleanForciblyRatio, fileReservedHours } = this.#settings.retention
    const limit = `${Math.round(cleanForciblyRatio * 100)} % (diskSpaceCleanForciblyRatio)`
    this.#host.log.warn(
      { dir, logFiles, minOffset: this.#log.minOffset, ...named },
      `the disk was more than ${limit} full: deleted ${logFiles} log ${logFiles === 1 ? 'file' : 'files'} with messages ` +
        `that were younger than ${fileReservedHours} hours (fileReservedTime)${this.#parts.store.retentionRules?.hasRules ? '. Topics with a retention of their own keep theirs' : ''}`,
    )
  }

  /**
   * Returns the file ends before which no message waits for its delivery, and calls `beforeDeletion`. Returns fewer if
   * a full disk has no space for the data that `beforeDeletion` saves.
   * @throws the disk's error when no file can be deleted
   */
  async #deletableFileEnds(ends: readonly number[], isForced: boolean): Promise<number[]> {
    const last = ends.at(-1)
    if (last === undefined) return []
    const waitingFrom = (await this.#parts.store.owner.waitingFrom?.(last, isForced)) ?? last
    for (const free = ends.filter((end) => end <= waitingFrom); free.length > 0; free.pop()) {
      try {
        this.#parts.beforeDeletion(free.at(-1) ?? 0)
        return free
      } catch (error) {
        if (free.length === 1) throw error
      }
    }
    return []
  }
}
