import { messageOf } from '../../base/errors.ts'
import type { Host, Timer } from '../../base/host.ts'
import { WorkSlices } from '../../base/work-slices.ts'
import type { CommitLog } from '../commit-log/commit-log.ts'
import type { ConsumeQueueTable } from '../consume-queue/consume-queue-table.ts'
import type { IndexService } from '../index/index-service.ts'
import type { RetentionSettings, StoreSettings } from '../store-settings.ts'
import { AGES_FILE, type AgesNote } from './ages-note.ts'
import { FileAges } from './file-ages.ts'
import type { RecordAges } from './record-ages.ts'
import {
  type FileState,
  isNearlyFull,
  logSpaceOf,
  planRetention,
  type RetentionPlan,
  reservedMsOf,
  usedRatioOf,
} from './retention-plan.ts'

const INTERVAL_MS = 10_000

/**
 * Part of the retention time that a broker may have been stopped, if a wrong clock cannot be ruled
 * out.
 */
const BELIEVED_PART = 1 / 3

/**
 * Deletes log files that have expired, or whose space a full disk needs. Then deletes the queue and
 * index files that point only to them.
 */
export class Retention {
  /** Whether the disk was so full at the start or the last run that unexpired messages would have to go. */
  needsSpace = false
  readonly #host: Host
  readonly #log: CommitLog
  readonly #queues: ConsumeQueueTable
  readonly #index: IndexService | undefined
  readonly #settings: StoreSettings
  readonly #recordAges: RecordAges
  readonly #neededFrom: () => number
  readonly #startedAheadMs: () => number
  readonly #waitingFrom: (minOffset: number, isForced: boolean) => Promise<number>
  readonly #forcibleEnd: () => number
  readonly #beforeDeletion: (minOffset: number) => void
  readonly #beforeFile: (end: number) => void
  readonly #appendedMs: (start: number) => number
  readonly #afterDeletion: () => void
  readonly #deleted: () => Promise<void>
  #ages: FileAges | undefined
  #noted: AgesNote | undefined
  #timer: Timer | undefined
  #isStopped = false
  #running: Promise<unknown> = Promise.resolve()

  constructor(parts: {
    host: Host
    log: CommitLog
    queues: ConsumeQueueTable
    index: IndexService | undefined
    settings: StoreSettings
    recordAges: RecordAges
    /** Offset of the log from which on its files must be kept. */
    neededFrom: () => number
    /** See `GroupClock`. */
    startedAheadMs: () => number
    /** See `MessageStore.waitingFrom`. */
    waitingFrom: (minOffset: number, isForced: boolean) => Promise<number>
    /** See `CopyRule.forcibleEnd`. */
    forcibleEnd: () => number
    /** Called before log files are deleted, with the first offset that is kept. */
    beforeDeletion: (minOffset: number) => void
    /** See `LogDamage.appendedMs`. */
    appendedMs: (start: number) => number
    /** Called with the end of each file, just before its deletion. */
    beforeFile: (end: number) => void
    /** Called after files were deleted. */
    afterDeletion: () => void
    /** See `MessageStore.onDeleted`. */
    deleted: () => Promise<void>
  }) {
    this.#host = parts.host
    this.#log = parts.log
    this.#queues = parts.queues
    this.#index = parts.index
    this.#settings = parts.settings
    this.#recordAges = parts.recordAges
    this.#startedAheadMs = parts.startedAheadMs
    this.#neededFrom = parts.neededFrom
    this.#waitingFrom = parts.waitingFrom
    this.#forcibleEnd = parts.forcibleEnd
    this.#beforeDeletion = parts.beforeDeletion
    this.#beforeFile = parts.beforeFile
    this.#appendedMs = parts.appendedMs
    this.#afterDeletion = parts.afterDeletion
    this.#deleted = parts.deleted
  }

  start(): void {
    try {
      this.#agesOf(this.#log.files.starts)
      this.#warnAboutClock(this.#ages?.doubtedMs ?? 0)
      this.needsSpace = isNearlyFull(this.usedRatio(), this.#settings.retention)
    } catch (error) {
      this.#host.log.warn({ error: messageOf(error) }, 'could not read the ages of log files; retrying')
    }
    this.#arm()
  }

  #warnAboutClock(doubtedMs: number): void {
    const hours = Math.round(doubtedMs / 3_600_000)
    if (hours === 0) return
    this.#host.log.warn(
      { nowMs: this.#host.clock.nowMs(), hours },
      `the clock shows ${hours} h more than when the last message was stored. If it is wrong, correct it. If the broker was ` +
        'stopped that long, this time does not count towards fileReservedTime',
    )
  }

  #arm(): void {
    if (this.#isStopped) return
    this.#timer = this.#host.clock.after(INTERVAL_MS, () => {
      this.run(false)
        .catch((error) =>
          this.#host.log.warn({ error: messageOf(error) }, 'could not delete expired files; retrying'),
        )
        .finally(() => this.#arm())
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
   * @param isAnyHour whether to delete expired files outside the hours of `deleteWhen` too
   * @returns the number of deleted log files
   * @throws the disk's error
   */
  run(isAnyHour: boolean): Promise<number> {
    const run = this.#running.then(() => this.#run(isAnyHour))
    this.#running = run.catch(() => 0)
    return run
  }

  async #run(isAnyHour: boolean): Promise<number> {
    await this.#note()
    const { clock, log: logger } = this.#host
    const { files } = this.#log
    const { retention } = this.#settings
    const nowMs = clock.nowMs()
    const { hour } = clock.localTime(nowMs)
    const neededFrom = this.#neededFrom()
    const { starts } = files
    const agesMs = this.#agesOf(starts)
    const states = starts.map((start, index) => ({
      ageMs: agesMs[index] as number,
      mayBeDeleted: start + files.fileBytes <= neededFrom,
    }))
    const settings = isAnyHour ? { ...retention, deleteWhen: [hour] } : retention
    const { count: old, reason } = this.#plan(states, hour, settings)
    const due =
      reason === 'expired' ? this.#recordAges.expiredCount(starts, old, reservedMsOf(retention)) : old
    const planned = await this.#withoutWaiting(starts, due, reason !== 'expired')
    const count = this.#prepare(planned)
    let deleted = 0
    let unexpired = 0
    // deletes no more unexpired files than the disk needs
    const isDue = (): boolean => reason === 'expired' || this.usedRatio() > retention.cleanForciblyRatio
    const dir = files.dirOf(files.firstOffset)
    try {
      while (deleted < count && !this.#isStopped && isDue()) {
        logger.info({ path: files.pathOf(files.firstOffset), reason }, 'log file deleted')
        this.#beforeFile(files.firstOffset + files.fileBytes)
        await files.deleteFirst()
        if ((states[deleted]?.ageMs ?? 0) < reservedMsOf(retention)) unexpired++
        deleted++
      }
    } finally {
      if (unexpired > 0) this.#warnAboutUnexpired(dir, unexpired)
    }
    if (deleted === 0 || this.#isStopped) return deleted
    this.#afterDeletion()
    const queueFiles = await this.#queues.removal.deleteBefore(
      this.#log.minOffset,
      new WorkSlices(this.#host.clock),
    )
    await this.#index?.deleteBefore(this.#log.minOffset)
    logger.info({ logFiles: deleted, queueFiles, minOffset: this.#log.minOffset }, 'deleted old messages')
    await this.#deleted()
    return deleted
  }

  #plan(states: readonly FileState[], hour: number, settings: RetentionSettings): RetentionPlan {
    const now = { hour, usedRatio: this.usedRatio() }
    const plan = planRetention(states, now, settings)
    this.needsSpace = plan.reason !== 'expired'
    if (!this.needsSpace) return plan
    const { fileBytes, starts } = this.#log.files
    const end = this.#forcibleEnd()
    const count = Math.min(plan.count, starts.filter((start) => start + fileBytes <= end).length)
    return count > 0
      ? { ...plan, count }
      : planRetention(states, now, { ...settings, isCleanForciblyEnabled: false })
  }

  /**
   * @returns the time since the last write to each file, in ms
   * @throws the disk's error
   */
  #agesOf(starts: readonly number[]): number[] {
    const { bootId, clock, disk, log: logger } = this.#host
    const { retention, rootDir } = this.#settings
    if (!this.#ages) {
      try {
        this.#noted = AGES_FILE.in(disk, rootDir).read()
      } catch (error) {
        logger.warn(
          { error: messageOf(error) },
          'could not read whether the clock was set; old messages are kept longer',
        )
      }
      this.#ages = new FileAges(bootId, this.#noted)
    }
    const files = starts.map((start) => ({ start, modifiedMs: this.#appendedMs(start) }))
    const time = { monoMs: clock.monoMs() + (clock.sleptMs?.() ?? 0), nowMs: clock.nowMs() }
    this.#ages.startedAhead(this.#startedAheadMs())
    return this.#ages.agesOf(files, time, reservedMsOf(retention) * BELIEVED_PART)
  }

  /** Saves the state of the clock for the next start. */
  async #note(): Promise<void> {
    const note = this.#ages?.note
    if (!note || note === this.#noted || this.#log.files.isEmpty) return
    try {
      await AGES_FILE.in(this.#host.disk, this.#settings.rootDir).replace(note)
      this.#noted = note
    } catch (error) {
      // a full disk has no space for it until files are deleted
      this.#host.log.debug({ error: messageOf(error) }, 'could not save the state of the clock; retrying')
    }
  }

  /** Logs the deletion of unexpired messages: consumers may still need them. */
  #warnAboutUnexpired(dir: string, logFiles: number): void {
    const { cleanForciblyRatio, fileReservedHours } = this.#settings.retention
    const limit = `${Math.round(cleanForciblyRatio * 100)} % (diskSpaceCleanForciblyRatio)`
    this.#host.log.warn(
      { dir, logFiles, minOffset: this.#log.minOffset },
      `the disk was more than ${limit} full: deleted ${logFiles} log ${logFiles === 1 ? 'file' : 'files'} with messages ` +
        `that were younger than ${fileReservedHours} hours (fileReservedTime)`,
    )
  }

  /** @returns how many of the first `count` files have no message that waits for its delivery */
  async #withoutWaiting(starts: readonly number[], count: number, isForced: boolean): Promise<number> {
    const end = starts[count]
    if (count === 0 || end === undefined) return 0
    const waitingFrom = await this.#waitingFrom(end, isForced)
    const { fileBytes } = this.#log.files
    return starts.slice(0, count).filter((start) => start + fileBytes <= waitingFrom).length
  }

  /**
   * Calls `beforeDeletion`.
   * @returns how many files can be deleted: fewer than planned if a full disk has no space for the
   *   data that must be saved before
   * @throws the disk's error when none can be deleted
   */
  #prepare(planned: number): number {
    const { starts } = this.#log.files
    for (let count = planned; count > 0; count--) {
      try {
        this.#beforeDeletion(starts[count] ?? 0)
        return count
      } catch (error) {
        if (count === 1) throw error
      }
    }
    return 0
  }
}
