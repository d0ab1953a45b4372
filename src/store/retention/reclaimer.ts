import { isBusy, isDiskFull, messageOf } from '../../base/errors.ts'
import type { Host } from '../../base/host.ts'
import { WorkSlices } from '../../base/work-slices.ts'
import type { ReplicationPolicy } from '../append/durability.ts'
import type { TopicDeletions } from '../consume-queue/topic-deletions.ts'
import type { IndexService } from '../index/index-service.ts'
import { overlap, type Run, type Segment } from '../segments/run.ts'
import { SEGMENTS } from '../segments/segment-files.ts'
import { spaceOf } from '../segments/segment-space.ts'
import { DeadTraces } from './dead-traces.ts'
import { FileSorter, type SortedStore } from './file-sorter.ts'
import {
  bytesBelow,
  type DiskPressure,
  isSortWorthwhile,
  planReclaim,
  pressureOf,
  type ReclaimState,
  type Usage,
} from './reclaim-plan.ts'
import { type ReclaimContext, ReclaimStep } from './reclaim-step.ts'
import { logSpaceOf, usedRatioOf } from './retention-plan.ts'
import type { RetentionRules } from './retention-rules.ts'
import { surveySegments } from './segment-survey.ts'
import { smallSegmentsOf } from './small-segments.ts'
import { TierSpace } from './tier-space.ts'

/** How long the deletion of unexpired messages waits for garbage that cannot be freed yet. */
const FORCED_DELETION_DELAY_MS = 60_000

/** Maximum fraction of time for measuring an idle store's live bytes, which is slow with many queues. */
const MEASURING_TIME_FRACTION = 1 / 100
const MEASURING_PAUSE_MS_MAX = 120_000

/** Worst-case size of segments as a multiple of their records: empty messages, each in a queue of its own. */
const SPACE_FACTOR_MAX = 6

/** The parts of a store that reclaiming uses. */
export interface ReclaimedStore extends SortedStore {
  readonly index: IndexService | undefined
  readonly retentionRules: RetentionRules | undefined
  readonly copyRule: ReplicationPolicy | undefined
  readonly deletions: TopicDeletions
  readonly expiredEnd: number
  readonly refusal: string | undefined
  readonly deletesForSpace: boolean
}

export interface ReclaimerParts {
  readonly host: Host
  readonly store: ReclaimedStore
  /** Gives the log offset that recovery still needs, and triggers a checkpoint to advance it. */
  readonly checkpointer: { readonly neededFrom: number; hurry(): Promise<void> }
}

/** What the expiry of one file has deleted. */
export interface ExpiryResult {
  /** The topics that had live records. Undefined if the file was deleted without reading it. */
  topics?: readonly string[]
}

/** Result of freeing space. `held`: more can be freed later. `growing`: more once the newest log file is full. */
type ReclaimOutcome = 'freed' | 'held' | 'growing' | 'exhausted'

/** Frees the space of dead records that share files with live ones (src/store/retention/README.md). */
export class Reclaimer {
  /** Whether the log is sorted before the disk is full, because a full disk would lack the space for it. */
  sortsEarly = false
  /** Sizes of the live and dead records in the log, as of the last step. */
  liveLogBytes = 0
  deadLogBytes = 0
  readonly #parts: ReclaimerParts
  /** Garbage that a rewrite could not remove from a segment, as in a partly deleted batch. Undefined until measured. */
  readonly #unreclaimableBytes = new WeakMap<Segment, number | undefined>()
  /** Cached disk space needed to sort the oldest log file, keyed by whether it has expired. Valid for one `state`. */
  readonly #measuredSortBytes = new Map<boolean, { readonly state: string; readonly bytes: number }>()
  readonly #traces = new DeadTraces()
  readonly #tierSpace: TierSpace
  #liveBytes = 0
  /** The confirmed log end when the live bytes were measured. Later records are assumed to be live. */
  #measuredEnd = 0
  #pausedUntilMs = 0
  #heldSinceMs: number | undefined
  #loggedReason: string | undefined

  constructor(parts: ReclaimerParts) {
    this.#parts = parts
    this.#tierSpace = new TierSpace(parts)
  }

  /** Deletes local copies of uploaded segments: those past their local retention, and more while the disk fills. */
  evict(): Promise<void> {
    return this.#tierSpace.evict(() => this.pressure() !== 'none')
  }

  /** Deletes local copies of uploaded segments, only under disk pressure. May run during another reclaim step. */
  async evictIfFilling(): Promise<void> {
    if (this.pressure() !== 'none') await this.evict()
  }

  /** The broker's retention rules, if records can die before or after their log files expire; else undefined. */
  get retentionRules(): RetentionRules | undefined {
    const { deletions, retentionRules, settings } = this.#parts.store
    const hasDeleted = deletions.all.size > 0 && settings.retention.freesDeletedTopics !== false
    const isEarly = this.sortsEarly && this.#parts.store.log.files.fileCount > 1
    return retentionRules?.canSort && (this.#hasSorted || hasDeleted || isEarly || retentionRules.hasRules)
      ? retentionRules
      : undefined
  }

  get #hasSorted(): boolean {
    const { segments } = this.#parts.store
    return !segments.isEmpty || segments.expiredEnd !== undefined
  }

  /**
   * Pressure on the fuller of the store's and the log's disk, because sorting also frees queue and index files.
   * @throws the disk's error
   */
  pressure(limits = this.#parts.store.settings.retention): DiskPressure {
    const { disk } = this.#parts.host
    const { damage, settings } = this.#parts.store
    const [own, log] = [disk.space(settings.rootDir), logSpaceOf(disk, settings)]
    const space = usedRatioOf(own) > usedRatioOf(log) ? own : log
    const pressure = pressureOf(space, settings.commitLogFileBytes, limits)
    // A segment copy that failed for lack of space has freed that space, but needs it again for its retry.
    return pressure === 'none' && damage.sorted.needsSpace ? 'filling' : pressure
  }

  /** Disk pressure without diskMaxUsedSpaceRatio, which is too soft a limit to delete what a slow replica needs. */
  #hardLimitPressure(): DiskPressure {
    return this.pressure({ ...this.#parts.store.settings.retention, maxUsedRatio: 1 })
  }

  /**
   * Expires the log up to `end`, the end of an already sorted file or of the oldest one, which `deleteFile` deletes.
   * @returns undefined if that must wait
   * @throws the disk's error
   */
  async expire(
    retentionRules: RetentionRules,
    end: number,
    deleteFile: () => Promise<void>,
  ): Promise<ExpiryResult | undefined> {
    const loss: ExpiryResult = {}
    const outcome = await this.#runReclaimJob(() => this.#expire(retentionRules, end, deleteFile, loss))
    return outcome === 'freed' ? loss : undefined
  }

  async #expire(
    retentionRules: RetentionRules,
    end: number,
    deleteFile: () => Promise<void>,
    loss: ExpiryResult,
  ): Promise<ReclaimOutcome> {
    const { log } = this.#parts.store
    const isInLog = end > log.minOffset
    if (isInLog && end > (await retentionRules.heldFrom(true))) return 'held'
    if (isInLog && this.#parts.store.tier && !(await this.#saveState(retentionRules, end))) return 'held'
    if (isInLog) await retentionRules.findDead(this.#hardLimitPressure())
    const basis = await this.#buildContext(retentionRules, end, true)
    if (isInLog && basis.rules.hasProtected) {
      if (!(await this.#hasRoomToSort(basis))) return 'exhausted'
      loss.topics = [...basis.survey.expiredTopics, ...(await new ReclaimStep(basis).sort())]
    } else if (this.#hasSorted) await new ReclaimStep(basis).drop()
    if (isInLog && !basis.rules.hasProtected && retentionRules.rules().hasProtected) return 'held'
    if (isInLog) await deleteFile()
    else loss.topics = [...basis.survey.expiredTopics]
    return 'freed'
  }

  /**
   * Drops, sorts and rewrites files until `planReclaim` finds no more work.
   * @param isAsked whether to free as much as on a filling disk
   * @param deleteFile deletes the oldest log file
   * @returns whether only the deletion of unexpired messages can free more
   */
  async reclaim(
    retentionRules: RetentionRules,
    isAsked: boolean,
    deleteFile: () => Promise<void>,
  ): Promise<boolean> {
    const { host, store } = this.#parts
    // Enable segments now, because replicas with smaller disks may need them and can use them only after the master.
    if (store.copyRule && store.log.files.fileCount > 1 && retentionRules.canSort && retentionRules.hasRules)
      store.features.use(SEGMENTS)
    await this.#resolveUndecidedRuns(retentionRules)
    if (!isAsked && this.#isPaused) return false
    if (this.#traces.runsToScan(this.#parts).length > 0)
      await this.#runReclaimJob(() => this.#dropTraces(retentionRules))
    let outcome: ReclaimOutcome = 'freed'
    // Limit the number of steps, because producers can add files as fast as they are sorted.
    let left = 2 * store.log.files.fileCount + store.segments.all.length + 1
    for (; outcome === 'freed' && left > 0; left--) {
      outcome = await this.#runReclaimJob(() => this.#step(retentionRules, isAsked, deleteFile))
      if (outcome !== 'held') this.#heldSinceMs = undefined
    }
    if (outcome !== 'held') return outcome === 'exhausted'
    const nowMs = host.clock.monoMs()
    this.#heldSinceMs = this.pressure() === 'full' ? (this.#heldSinceMs ?? nowMs) : undefined
    return nowMs - (this.#heldSinceMs ?? nowMs) >= FORCED_DELETION_DELAY_MS
  }

  /** Rewrites the runs that had open transactions, once these have ended, in offset order for each queue. */
  async #resolveUndecidedRuns(retentionRules: RetentionRules): Promise<void> {
    const { damage, queues, segments } = this.#parts.store
    if (damage.sorted.isIncomplete) return
    const isDue = (run: Run): boolean => {
      const queue = queues.existing(run.topic, run.queueId)
      return (
        queue !== undefined &&
        retentionRules.isDecided(queue, run.end) &&
        !segments.damage.waiting.some((each) => overlap(each, run))
      )
    }
    const step = async (): Promise<ReclaimOutcome> => {
      const due = segments.firstUndecided().filter(isDue)
      const [first] = due
      if (!first) return 'exhausted'
      const basis = await this.#buildContext(retentionRules, this.#parts.store.expiredEnd, false)
      const { classOf } = basis.rules
      const runs = due.filter((run) => run.segment === first.segment && classOf(run) === classOf(first))
      const bytes = runs.reduce((sum, run) => sum + run.bytes, 0)
      if (!this.#hasRoom(spaceOf(first.segment, bytes))) return 'exhausted'
      await new ReclaimStep(basis).resolveTransactions(first.segment, runs)
      return 'freed'
    }
    while (segments.firstUndecided().length > 0 && (await this.#runReclaimJob(step)) === 'freed');
  }

  async #dropTraces(retentionRules: RetentionRules): Promise<ReclaimOutcome> {
    const basis = await this.#buildContext(retentionRules, this.#parts.store.expiredEnd, false)
    for (const [segment, liveBytes] of await this.#traces.find(basis))
      if (this.#hasRoom(spaceOf(segment, liveBytes))) await new ReclaimStep(basis).rewrite([segment])
    return 'exhausted'
  }

  async #runReclaimJob(job: () => Promise<ReclaimOutcome>): Promise<ReclaimOutcome> {
    const { store } = this.#parts
    try {
      const outcome = await store.segments.exclusive(async () => (store.isOpen ? job() : 'held'))
      if (outcome === 'freed') this.#loggedReason = undefined
      return outcome
    } catch (error) {
      if (store.isOpen) this.#logReclaimFailure(isBusy(error) ? 'info' : 'warn', messageOf(error))
      return isDiskFull(error) ? 'exhausted' : 'held'
    }
  }

  #logReclaimFailure(level: 'info' | 'warn', reason: string): void {
    if (reason !== this.#loggedReason)
      this.#parts.host.log[level]({ reason }, 'could not free the space of old messages; retrying')
    this.#loggedReason = reason
  }

  async #step(
    retentionRules: RetentionRules,
    isAsked: boolean,
    deleteFile: () => Promise<void>,
  ): Promise<ReclaimOutcome> {
    const { expiredEnd, log, segments } = this.#parts.store
    if (this.#parts.store.tier) await this.evict()
    const measured = this.pressure()
    const pressure = isAsked && measured === 'none' ? 'filling' : measured
    if (log.files.fileCount < 2 && segments.isEmpty && pressure === 'none') return 'exhausted'
    const isCurrent = await this.#measureLiveBytes(retentionRules, isAsked)
    const basis = await this.#buildContext(retentionRules, expiredEnd, false)
    if (basis.survey.dead.length > 0) return new ReclaimStep(basis).drop().then(() => 'freed')
    const state = this.#stateOf(basis, pressure, measured !== 'none')
    this.liveLogBytes = state.log.liveBytes
    this.deadLogBytes = state.log.deadBytes
    const plan = planReclaim(state)
    const sorts = (plan.sorts && log.files.fileCount > 1) || this.#tierSpace.isSortDue(pressure)
    const sorted = sorts ? await this.#attemptSort(basis, measured !== 'none') : 'exhausted'
    if (sorted === 'freed') {
      this.deadLogBytes = 0
      return deleteFile().then(() => sorted)
    }
    if (await this.#rewrite(basis, plan.rewrite?.segment)) return 'freed'
    if (!sorts && isSortWorthwhile(state) && this.#canCompleteFile()) return 'growing'
    return isCurrent ? sorted : 'held'
  }

  /**
   * Rewrites the planned segment, or else one with damaged tables, or else merges small ones. @returns whether it did
   */
  async #rewrite(basis: ReclaimContext, planned: Segment | undefined): Promise<boolean> {
    const { liveBytes } = basis.survey
    const { segments, tier } = basis.store
    const worn = planned
      ? undefined
      : [...liveBytes.keys()].find((segment) => this.#needsRewriteForDamage(segment))
    const single = planned ?? worn ?? tier?.wasteful(liveBytes)
    const old = single ? [single] : smallSegmentsOf(basis)
    const bytes = old.reduce((sum, segment) => sum + spaceOf(segment, liveBytes.get(segment)), 0)
    if (old.length === 0) return tier !== undefined && this.#separateTieredRuns(basis)
    if (!this.#hasRoom(bytes)) return false
    // Download the whole segment first, because reading it run by run would take one request per run.
    if (tier && single?.isRemote && this.#hasRoom(2 * (bytes + single.bytes)))
      await segments.remote.download(single, tier)
    for (const added of await new ReclaimStep(basis).rewrite(
      old,
      () => !worn || this.#needsRewriteForDamage(worn),
    ))
      if (added.runs.some((run) => !basis.rules.liveOf(run))) this.#unreclaimableBytes.set(added, undefined)
    return true
  }

  /** Splits a segment that has both runs for the bucket and local-only runs. @returns whether it wrote a segment */
  async #separateTieredRuns(basis: ReclaimContext): Promise<boolean> {
    const runs = this.#tierSpace.runsToSeparate(basis.rules)
    const segment = runs[0]?.segment
    const bytes = runs.reduce((sum, run) => sum + run.bytes, 0)
    if (!segment || !this.#hasRoom(spaceOf(segment, bytes))) return false
    await new ReclaimStep(basis).separate(segment, runs)
    return true
  }

  /**
   * Whether a segment with damaged tables should be rewritten. Not with lost records: they may still be recoverable.
   */
  #needsRewriteForDamage(segment: Segment): boolean {
    const { segments } = this.#parts.store
    const { damage } = segments
    if (segment.object !== undefined || !damage.needingRewrite.includes(segment)) return false
    const hasLost = segment.runs.some((run) => damage.stateOf(run, run) === 'lost')
    return !hasLost || segments.missingPaths().some((path) => path.endsWith(segment.name))
  }

  /** Finds unneeded records and measures the live bytes. @returns false if more records may become free later */
  async #measureLiveBytes(retentionRules: RetentionRules, isAsked: boolean): Promise<boolean> {
    const { clock } = this.#parts.host
    const beganMs = clock.monoMs()
    const shortage = this.#hardLimitPressure()
    const isCurrent = await retentionRules.findDead(isAsked && shortage === 'none' ? 'asked' : shortage)
    this.#measuredEnd = this.#parts.store.confirmedEnd
    this.#liveBytes = await retentionRules.liveBytes()
    this.#pausedUntilMs =
      beganMs + Math.min((clock.monoMs() - beganMs) / MEASURING_TIME_FRACTION, MEASURING_PAUSE_MS_MAX)
    return isCurrent
  }

  get #isPaused(): boolean {
    const { host, store } = this.#parts
    const isCalm = store.confirmedEnd - this.#measuredEnd < store.log.files.fileBytes / 4
    if (this.#tierSpace.isSortDue('none')) return false
    return isCalm && host.clock.monoMs() < this.#pausedUntilMs && this.pressure() !== 'full'
  }

  async #buildContext(
    retentionRules: RetentionRules,
    expiredEnd: number,
    isExpired: boolean,
  ): Promise<ReclaimContext> {
    const { host, store } = this.#parts
    const rules = retentionRules.rules()
    const survey = await surveySegments(store.segments, { rules, expiredEnd }, new WorkSlices(host.clock))
    const isBulk = this.pressure() === 'none'
    // With a bucket, every log file is sorted, so sort at low priority unless the disk is filling.
    const isGentle = store.tier !== undefined && isBulk
    return { host, store, retentionRules, rules, expiredEnd, isExpired, isBulk, isGentle, survey }
  }

  #stateOf(
    { rules, survey }: ReclaimContext,
    pressure: DiskPressure,
    isFilling: boolean,
  ): ReclaimState<Usage & { readonly segment: Segment }> {
    const { index, log, segments, settings } = this.#parts.store
    const { fileBytes } = log.files
    const logBytes = this.#measuredEnd - log.minOffset
    const liveBytes = Math.min(Math.max(this.#liveBytes - survey.messageBytes, 0), logBytes)
    const { totalBytes } = logSpaceOf(this.#parts.host.disk, settings)
    const spareBytes = totalBytes * (1 - settings.retention.warningRatio)
    const all = [...survey.liveBytes]
    const remoteBytes = all.reduce((sum, [{ isRemote }, bytes]) => (isRemote ? sum + bytes : sum), 0)
    const own = all.filter(([{ object }]) => object === undefined)
    return {
      pressure,
      fileBytes,
      storeBytes: logBytes + segments.bytes + (index?.entryBytes ?? 0),
      liveBytes: liveBytes + survey.messageBytes - remoteBytes,
      log: { liveBytes, deadBytes: logBytes - liveBytes },
      segments: own.map(([segment, bytes]) => ({
        segment,
        ...this.#usageOf(segment, bytes),
      })),
      isTight: this.sortsEarly || (isFilling && rules.hasProtected && spareBytes < 2 * fileBytes),
    }
  }

  #usageOf(segment: Segment, liveBytes: number): Usage {
    const left = this.#unreclaimableBytes
    const deadBytes = segment.recordBytes - liveBytes
    if (left.has(segment)) left.set(segment, left.get(segment) ?? deadBytes)
    return { liveBytes, deadBytes: deadBytes - (left.get(segment) ?? 0) }
  }

  /** Tries to sort the oldest log file into segments before it expires. */
  async #attemptSort(basis: ReclaimContext, isFilling: boolean): Promise<ReclaimOutcome> {
    const { checkpointer, store } = this.#parts
    const { log } = store
    const end = log.minOffset + log.files.fileBytes
    // Sort at once if the bucket's former owner has already sorted this file, because the new owner must catch up.
    const isUrgent =
      (isFilling && this.#hardLimitPressure() !== 'none') || end <= (store.tier?.sortedEnd ?? 0)
    const isCopied = (): boolean => end <= (store.copyRule?.sortableEnd?.(isUrgent) ?? end)
    if (end > store.confirmedEnd || !isCopied() || end > (await basis.retentionRules.heldFrom(isFilling)))
      return 'held'
    if (store.tier && !(await this.#saveState(basis.retentionRules, end))) return 'held'
    if (end > checkpointer.neededFrom) await checkpointer.hurry()
    if (end > Math.min(checkpointer.neededFrom, log.durableEnd)) return 'held'
    try {
      if (!(await this.#hasRoomToSort(basis))) return 'exhausted'
      await new ReclaimStep(basis).sort()
    } catch (error) {
      if (!isBusy(error)) throw error
      this.#logReclaimFailure('info', messageOf(error))
      return 'held'
    }
    // Check again, because a new replica may have begun to copy this file during the sort.
    return isCopied() ? 'freed' : 'held'
  }

  /** Saves the state derived from the log before `end`. Forces up to two checkpoints if the saving needs them. */
  async #saveState(retentionRules: RetentionRules, end: number, checkpoints = 2): Promise<boolean> {
    if (await retentionRules.saveStateBefore(end)) return true
    if (checkpoints === 0) return false
    await this.#parts.checkpointer.hurry()
    return this.#saveState(retentionRules, end, checkpoints - 1)
  }

  /** Whether the disk has room for the sort, which must not starve other writes. A nearly full disk needs a dry run. */
  async #hasRoomToSort(basis: ReclaimContext): Promise<boolean> {
    const { index, log } = this.#parts.store
    const recordBytes = Math.min(log.files.fileBytes, this.#liveBytes + log.end - this.#measuredEnd)
    // Add the index size, because a compressed batch can have more keys than bytes.
    const bytesMax = SPACE_FACTOR_MAX * recordBytes + (index?.entryBytes ?? 0)
    if (this.#hasRoom(Math.max(bytesMax, log.files.fileBytes))) return true
    // With a bucket, records expire while still in the log, so the cached measurement must expire too.
    const period = basis.store.isTiered ? Math.floor(basis.host.clock.monoMs() / FORCED_DELETION_DELAY_MS) : 0
    const state = `${log.minOffset} ${log.end} ${this.#liveBytes} ${period}`
    const known = this.#measuredSortBytes.get(basis.isExpired)
    const bytes = known?.state === state ? known.bytes : await new FileSorter(basis).measure()
    this.#measuredSortBytes.set(basis.isExpired, { state, bytes })
    if (this.#hasRoom(bytes)) return true
    this.#logReclaimFailure(
      'warn',
      'the disk has no space for the messages that the oldest log file must keep',
    )
    return false
  }

  #hasRoom(bytes: number): boolean {
    const { host, store } = this.#parts
    return bytes <= logSpaceOf(host.disk, store.settings).freeBytes
  }

  /** Whether the newest log file becomes complete before messages are refused. */
  #canCompleteFile(): boolean {
    const { log, refusal, settings } = this.#parts.store
    const space = logSpaceOf(this.#parts.host.disk, settings)
    return (
      refusal === undefined &&
      log.files.endOffset - log.end < bytesBelow(space, settings.retention.warningRatio)
    )
  }
}
