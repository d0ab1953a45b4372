import { messageOf } from '../../base/errors.ts'
import type { DiskSpace, Host, Timer } from '../../base/host.ts'
import { WorkSlices } from '../../base/work-slices.ts'
import { firstFew } from '../../base/written/first-few.ts'
import type { CommitLog } from '../commit-log/commit-log.ts'
import type { StoreOwner } from '../store-owner.ts'
import type { RetentionSettings, StoreSettings } from '../store-settings.ts'
import { planEarlySort } from './early-sort-plan.ts'
import type { Keeper } from './keeper.ts'
import { LogAges, type TimedStore } from './log-ages.ts'
import { QueuePacker } from './queue-packer.ts'
import { bytesBelow } from './reclaim-plan.ts'
import { type Loss, type ReclaimedStore, Reclaimer, type ReclaimerParts } from './reclaimer.ts'
import type { RecordAges } from './record-ages.ts'
import {
  type FileState,
  logSpaceOf,
  planRetention,
  type RetentionPlan,
  reservedMsOf,
  usedRatioOf,
} from './retention-plan.ts'
import { type SortedFile, sortedFilesOf } from './sorted-files.ts'

const INTERVAL_MS = 10_000

/** Growth of the log that makes a run due early, as a share of a file or of the free space. */
const GROWTH_PART = 1 / 4

/** Size of the entries at which an index file ends while the log is sorted early, as a share of a log file. */
const INDEX_PART = 1 / 8

/** Dead bytes that an index file may keep, as a share of a log file. */
const DEAD_INDEX_PART = 1 / 4

/** Space for sorting records, as a multiple of their size. */
const SORT_SPACE_FACTOR = 1.5

const LARGE_FILE_TEXT =
  'One log file does not fit, so no retention can free space. Add space, or begin a new store with a smaller mappedFileSizeCommitLog'

interface Parts extends ReclaimerParts {
  readonly store: ReclaimedStore & TimedStore & { readonly owner: StoreOwner }
  /** Ends the newest log file, unless the log cannot be written. */
  readonly endFile: () => void
  readonly recordAges: RecordAges
  /** Called before log files are deleted, with the first offset that is kept. */
  readonly beforeDeletion: (minOffset: number) => void
  /** Called with the end of each file, just before its deletion. */
  readonly beforeFile: (end: number) => void
  /** Called after files were deleted. */
  readonly afterDeletion: () => void
  /** See `MessageStore.onDeleted`. */
  readonly deleted: () => Promise<void>
}

/** The files that have not expired, oldest first: the sorted ones, and then those of the log. */
interface Unexpired {
  readonly sorted: readonly SortedFile[]
  readonly starts: readonly number[]
  readonly agesMs: readonly number[]
}

/**
 * Deletes log files that have expired, or whose space a full disk needs, after `Reclaimer` has freed what it can.
 * Then deletes the queue and index files that point only to them.
 */
export class Retention {
  /** Whether the disk was so full at the start or the last run that unexpired messages would have to go. */
  needsSpace = false
  readonly #parts: Parts
  readonly #host: Host
  readonly #log: CommitLog
  readonly #settings: StoreSettings
  readonly #ages: LogAges
  readonly #reclaimer: Reclaimer
  readonly #packer: QueuePacker
  /** Undefined during a periodic run. */
  #timer: Timer | undefined
  #isHurried = false
  #isStopped = false
  #running: Promise<unknown> = Promise.resolve()
  /** End of the log when the last run began. */
  #seenEnd = 0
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

  /** See `MessageStore.expiredEnd`. */
  get expiredEnd(): number {
    const { minOffset } = this.#log
    return Math.min(this.#parts.store.segments.expiredEnd ?? minOffset, minOffset)
  }

  /** Deletions of topics before this log offset can be forgotten. Later ones still hide timers or runs. */
  get deletionsFrom(): number {
    const { damage, segments } = this.#parts.store
    return damage.sorted.isIncomplete ? 0 : Math.min(this.expiredEnd, segments.deletionsNeededFrom())
  }

  /** See `MessageStore.expiryTime`. */
  expiryTime(retentionMs: number): number {
    return this.#ages.timeBefore(retentionMs)
  }

  /** Free space that sends must leave, because no log file could be freed without it. */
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
      this.#unexpired()
      this.#ages.warnAboutClock()
      // the next record hides the gap from a later start
      if (this.#ages.hasNewGap) this.#running = this.#ages.save()
      const space = logSpaceOf(this.#host.disk, this.#settings)
      this.needsSpace = this.#mustDelete(usedRatioOf(space)) && !this.#reclaimer.keeper
      if (this.#log.files.isEmpty) this.#checkFileSize(space)
    } catch (error) {
      this.#host.log.warn({ error: messageOf(error) }, 'could not read the ages of log files; retrying')
    }
    this.#arm(INTERVAL_MS)
  }

  #mustDelete(usedRatio: number): boolean {
    return this.#parts.store.deletesForSpace && usedRatio > this.#settings.retention.cleanForciblyRatio
  }

  /** Whether the newest log file may end early. A replica would store its unused rest as zeros. */
  get #mayEndFile(): boolean {
    const { copyRule, deletesForSpace, keeper } = this.#parts.store
    const isAlone =
      !copyRule || (!copyRule.isRevocable && (copyRule.sortableEnd?.(false) ?? 0) > this.#log.end)
    return isAlone && !deletesForSpace && keeper?.canSort === true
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

  /** The newest log file is never freed, so it must be able to end. */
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

  /** Called each second. A busy topic can fill a disk between two periodic runs. */
  measured(freeBytes: number, isRefusing: boolean): void {
    const { end, files } = this.#log
    const hasGrown = end - this.#seenEnd > GROWTH_PART * Math.min(files.fileBytes, freeBytes)
    const isDue = hasGrown || (this.needsSpace && this.#hasFreed)
    const isWatched = this.#reclaimer.keeper !== undefined || !this.#parts.store.deletesForSpace
    // the refusal should soon name the holders
    if ((isDue && this.#timer && isWatched) || (isRefusing && !this.#isRefusing)) this.hurry()
    this.#isRefusing = isRefusing
    // the run under way can be waiting for a bucket that does not respond
    if (!this.#timer && this.#parts.store.tier?.isOn && !this.#isStopped)
      this.#reclaimer
        .evictIfFilling()
        .catch((error) =>
          this.#host.log.warn({ error: messageOf(error) }, 'could not delete an uploaded segment'),
        )
  }

  /** Begins the next run as soon as possible. */
  hurry(): void {
    this.#isHurried = !this.#timer
    if (!this.#timer) return
    this.#timer.cancel()
    this.#arm(0)
  }

  #arm(delayMs: number): void {
    if (this.#isStopped) return
    this.#timer = this.#host.clock.after(delayMs, () => {
      this.#timer = undefined
      this.#isHurried = false
      this.run(false)
        .catch((error) => {
          if (!this.#isStopped)
            this.#host.log.warn({ error: messageOf(error) }, 'could not delete expired files; retrying')
        })
        .finally(() => this.#arm(this.#isHurried ? 0 : INTERVAL_MS))
    })
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  /** Waits for the current run. */
  async stopped(): Promise<void> {
    await this.#running
  }

  usedRatio(): number {
    return usedRatioOf(logSpaceOf(this.#host.disk, this.#settings))
  }

  /**
   * Deletes the files that are due. Only one run is active at a time.
   * @param isAsked whether to delete expired files at any hour, and to free dead bytes as on a filling disk
   * @returns the number of deleted log files
   * @throws the disk's error
   */
  run(isAsked: boolean): Promise<number> {
    const run = this.#running.then(() => this.#run(isAsked))
    this.#running = run.catch(() => 0)
    return run
  }

  async #run(isAsked: boolean): Promise<number> {
    const { store } = this.#parts
    if (!this.#log.files.isEmpty) await this.#ages.save()
    if (store.tier) await this.#reclaimer.evict()
    this.#seenEnd = this.#log.end
    this.#hasFreed = false
    const { minOffset } = this.#log
    if (store.keeper?.hasRules || this.#isFileTooLarge)
      this.#checkFileSize(logSpaceOf(this.#host.disk, this.#settings))
    this.#sortEarlyIfDue()
    const isFilling = this.#isRefusing || this.#reclaimer.pressure() !== 'none'
    if (store.keeper?.hasRules && (isAsked || isFilling)) await store.keeper.moveStarts()
    if (isFilling) await this.#findHolders()
    const { keeper } = this.#reclaimer
    if (keeper) return this.#runWith(keeper, isAsked)
    await this.#expire({ isAsked, mayForce: true })
    return this.#tidy(minOffset)
  }

  async #findHolders(): Promise<void> {
    await this.#parts.store.owner.holders?.update().catch((error) => {
      if (!this.#isStopped)
        this.#host.log.warn({ error: messageOf(error) }, 'could not find out what fills the disk')
    })
  }

  async #runWith(keeper: Keeper, isAsked: boolean): Promise<number> {
    // a compaction can take long
    let count = this.#reclaimer.pressure() === 'full' ? await this.#reclaim(keeper, isAsked) : 0
    await this.#compact(keeper, isAsked)
    count += await this.#reclaim(keeper, isAsked)
    // a compaction may have lacked the space that is free now
    for (let before = Number.POSITIVE_INFINITY; this.needsSpace && this.usedRatio() < before; ) {
      before = this.usedRatio()
      if (await this.#compact(keeper, isAsked)) count += await this.#reclaim(keeper, isAsked)
    }
    // an incomplete replica would copy the deleted messages again
    if (!this.needsSpace || this.#parts.store.damage.sorted.isIncomplete) return count
    const forcedFrom = this.#log.minOffset
    await this.#expire({ isAsked, mayForce: true })
    return count + (await this.#tidy(forcedFrom))
  }

  #compact(keeper: Keeper, isAsked: boolean): Promise<boolean> {
    const { checkpointer } = this.#parts
    const pressure = this.#reclaimer.pressure()
    return keeper.compact({
      urgency: isAsked ? 'asked' : pressure,
      hasFilled: () => pressure !== 'full' && this.#reclaimer.pressure() === 'full',
      whenDurable: async (end) => {
        if (end > checkpointer.neededFrom) await checkpointer.hurry()
        return end <= Math.min(checkpointer.neededFrom, this.#log.durableEnd)
      },
    })
  }

  /** Frees all that is dead, and sets `needsSpace`. @returns the number of deleted log files */
  async #reclaim(keeper: Keeper, isAsked: boolean): Promise<number> {
    const { files, minOffset } = this.#log
    await this.#expire({ isAsked, mayForce: false })
    const isExhausted = await this.#reclaimer.reclaim(keeper, isAsked, async () => {
      this.#parts.beforeDeletion(files.firstOffset + files.fileBytes)
      await this.#deleteFirst('sorted')
      this.#parts.store.index?.endFileAbove(files.fileBytes * INDEX_PART)
      // passes on what is known about changes of the clock during this file
      this.#unexpired()
    })
    // queue and index files can free enough
    const count = await this.#tidy(minOffset)
    if (this.#parts.store.segments.expiredEnd !== undefined && !this.#isStopped) await this.#freeEntries()
    this.needsSpace = isExhausted && this.#mustDelete(this.usedRatio())
    return count
  }

  /** Frees the dead entries in index and queue files that cannot be deleted yet. */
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
    await index?.trim(minOffset, files.fileBytes * INDEX_PART)
    await index?.pack(minOffset, files.fileBytes * DEAD_INDEX_PART).catch(report)
    await this.#packer.run().catch(report)
  }

  /** Moves `expiredEnd` over the files that are due. */
  async #expire({ isAsked, mayForce }: { isAsked: boolean; mayForce: boolean }): Promise<void> {
    const { checkpointer, recordAges } = this.#parts
    const { clock } = this.#host
    const { files } = this.#log
    const retention = this.#expirySettings()
    const { hour } = clock.localTime(clock.nowMs())
    const neededFrom = Math.max(checkpointer.neededFrom, files.firstOffset)
    const { agesMs, sorted, starts } = this.#unexpired()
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
    // `waitingFrom` holds kept records only while they cannot be sorted, and an older replica can lower the level
    const { keeper } = this.#parts.store
    const couldSort = keeper?.canSort
    const isOutdated = (): boolean => this.#isStopped || keeper?.canSort !== couldSort
    // with a bucket, a full disk costs no waiting message either
    const isForced = reason !== 'expired' && !this.#parts.store.isTiered
    const free = await this.#withoutWaiting(ends.slice(0, due), isForced)
    // deletes no more unexpired files than the disk needs
    const isDue = (): boolean => reason === 'expired' || this.usedRatio() > retention.cleanForciblyRatio
    const dir = files.dirOf(files.firstOffset)
    const losses: Loss[] = []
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

  /** Until the feature level allows a bucket that is set, the log must keep what the bucket would. */
  #expirySettings(): RetentionSettings {
    const { retention } = this.#settings
    const { deletesForSpace, tier } = this.#parts.store
    if (tier?.isOn !== false) return { ...retention, isCleanForciblyEnabled: deletesForSpace }
    const fileReservedHours = Math.max(retention.fileReservedHours, retention.tieredHours ?? 0)
    return { ...retention, fileReservedHours, isCleanForciblyEnabled: false }
  }

  /** @returns undefined if the file must stay */
  async #expireTo(end: number, reason: string): Promise<Loss | undefined> {
    const { keeper } = this.#reclaimer
    if (keeper) return this.#reclaimer.expire(keeper, end, () => this.#deleteFirst(reason))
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
   * Deletes what has depended on deleted log files.
   * @returns the number of these since the log began at `formerStart`
   */
  async #tidy(formerStart: number): Promise<number> {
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

  /** @throws the disk's error */
  #unexpired(): Unexpired {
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
  #warnAboutUnexpired(dir: string, losses: readonly Loss[]): void {
    const logFiles = losses.filter(({ topics }) => topics?.length !== 0).length
    if (logFiles === 0) return
    const names = [...new Set(losses.flatMap(({ topics }) => topics ?? []))]
    const named = losses.every(({ topics }) => topics) && { topics: firstFew(names).join(', ') }
    const { cleanForciblyRatio, fileReservedHours } = this.#settings.retention
    const limit = `${Math.round(cleanForciblyRatio * 100)} % (diskSpaceCleanForciblyRatio)`
    this.#host.log.warn(
      { dir, logFiles, minOffset: this.#log.minOffset, ...named },
      `the disk was more than ${limit} full: deleted ${logFiles} log ${logFiles === 1 ? 'file' : 'files'} with messages ` +
        `that were younger than ${fileReservedHours} hours (fileReservedTime)${this.#parts.store.keeper?.hasRules ? '. Topics with a retention of their own keep theirs' : ''}`,
    )
  }

  /**
   * Returns those of these file ends before which no message waits for its delivery, and calls `beforeDeletion`. They
   * are fewer if a full disk has no space for the data that this call saves.
   * @throws the disk's error when no file can be deleted
   */
  async #withoutWaiting(ends: readonly number[], isForced: boolean): Promise<number[]> {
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
