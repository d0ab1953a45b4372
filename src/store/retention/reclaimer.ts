import { isBusy, isDiskFull, messageOf } from '../../base/errors.ts'
import type { Host } from '../../base/host.ts'
import { WorkSlices } from '../../base/work-slices.ts'
import type { CopyRule } from '../append/durability.ts'
import type { TopicDeletions } from '../consume-queue/topic-deletions.ts'
import type { IndexService } from '../index/index-service.ts'
import { overlap, type Run, type Segment } from '../segments/run.ts'
import { SEGMENTS } from '../segments/segment-files.ts'
import { spaceOf } from '../segments/segment-space.ts'
import { DeadTraces } from './dead-traces.ts'
import { FileSorter, type SortedStore } from './file-sorter.ts'
import type { Keeper } from './keeper.ts'
import {
  bytesBelow,
  hasDeadLog,
  type Pressure,
  planReclaim,
  pressureOf,
  type ReclaimState,
  type Usage,
} from './reclaim-plan.ts'
import { ReclaimStep, type StepBasis } from './reclaim-step.ts'
import { logSpaceOf, usedRatioOf } from './retention-plan.ts'
import { surveySegments } from './segment-survey.ts'
import { smallSegmentsOf } from './small-segments.ts'
import { TierSpace } from './tier-space.ts'

/** How long dead bytes that cannot be freed yet delay the deletion of unexpired messages. */
const PATIENCE_MS = 60_000

/** Share of the time for measuring a calm store, which takes long with very many queues, and the longest pause. */
const MEASURING_PART = 1 / 100
const REST_MS_MAX = 120_000

/** Space for segments as a multiple of their records, if each is an empty message in a queue of its own. */
const SPACE_FACTOR_MAX = 6

/** The parts of a store that reclaiming uses. */
export interface ReclaimedStore extends SortedStore {
  readonly index: IndexService | undefined
  readonly keeper: Keeper | undefined
  readonly copyRule: CopyRule | undefined
  readonly deletions: TopicDeletions
  readonly expiredEnd: number
  readonly refusal: string | undefined
  readonly deletesForSpace: boolean
}

export interface ReclaimerParts {
  readonly host: Host
  readonly store: ReclaimedStore
  /** See `CheckpointWriter`. */
  readonly checkpointer: { readonly neededFrom: number; hurry(): Promise<void> }
}

/** What the expiry of one file has deleted. */
export interface Loss {
  /** The topics that had live records. Undefined if the file was deleted without reading it. */
  topics?: readonly string[]
}

/** `held`: dead bytes can be freed later. `growing`: they can when the newest log file is complete. */
type Outcome = 'freed' | 'held' | 'growing' | 'exhausted'

/** Frees the space of dead records that share files with live ones (docs/internals/store.md#reclaiming-space). */
export class Reclaimer {
  /** See `planEarlySort`. */
  sortsEarly = false
  /** Sizes of the live and dead records in the log, as of the last step. */
  liveLogBytes = 0
  deadLogBytes = 0
  readonly #parts: ReclaimerParts
  /** Dead bytes that a rewrite has left in a segment, as in a partly deleted batch. Undefined until the next survey. */
  readonly #leftBytes = new WeakMap<Segment, number | undefined>()
  /** Space for sorting the oldest file, by `isExpired`. It is valid while `state` is the same. */
  readonly #measured = new Map<boolean, { readonly state: string; readonly bytes: number }>()
  readonly #traces = new DeadTraces()
  readonly #tierSpace: TierSpace
  #liveBytes = 0
  /** The confirmed end before `#liveBytes` was measured. Later records must not count as dead. */
  #measuredEnd = 0
  #restsUntilMs = 0
  #heldSinceMs: number | undefined
  #reported: string | undefined

  constructor(parts: ReclaimerParts) {
    this.#parts = parts
    this.#tierSpace = new TierSpace(parts)
  }

  /** See `TierSpace.evict`. */
  evict(): Promise<void> {
    return this.#tierSpace.evict(() => this.pressure() !== 'none')
  }

  /** For a call beside a step, which may have just downloaded a segment. */
  async evictIfFilling(): Promise<void> {
    if (this.pressure() !== 'none') await this.evict()
  }

  /** The keeper, if records can die at another time than their log files. */
  get keeper(): Keeper | undefined {
    const { deletions, keeper, settings } = this.#parts.store
    const hasDeleted = deletions.all.size > 0 && settings.retention.freesDeletedTopics !== false
    const isEarly = this.sortsEarly && this.#parts.store.log.files.fileCount > 1
    return keeper?.canSort && (this.#hasSorted || hasDeleted || isEarly || keeper.hasRules)
      ? keeper
      : undefined
  }

  get #hasSorted(): boolean {
    const { segments } = this.#parts.store
    return !segments.isEmpty || segments.expiredEnd !== undefined
  }

  /**
   * That of the fuller disk: sorting also frees queues and index, which may not be on that of the log.
   * @throws the disk's error
   */
  pressure(limits = this.#parts.store.settings.retention): Pressure {
    const { disk } = this.#parts.host
    const { damage, settings } = this.#parts.store
    const [own, log] = [disk.space(settings.rootDir), logSpaceOf(disk, settings)]
    const space = usedRatioOf(own) > usedRatioOf(log) ? own : log
    const pressure = pressureOf(space, settings.commitLogFileBytes, limits)
    // a failed copy gives its space back, but needs it again
    return pressure === 'none' && damage.sorted.needsSpace ? 'filling' : pressure
  }

  /** Like `pressure`. A replica that is left behind copies the whole store, so diskMaxUsedSpaceRatio is no reason for that. */
  #shortage(): Pressure {
    return this.pressure({ ...this.#parts.store.settings.retention, maxUsedRatio: 1 })
  }

  /**
   * Lets the log expire up to the end of a sorted file, or of the oldest one, which `deleteFile` then deletes.
   * @returns undefined if that must wait
   * @throws the disk's error
   */
  async expire(keeper: Keeper, end: number, deleteFile: () => Promise<void>): Promise<Loss | undefined> {
    const loss: Loss = {}
    const outcome = await this.#attempt(() => this.#expire(keeper, end, deleteFile, loss))
    return outcome === 'freed' ? loss : undefined
  }

  async #expire(keeper: Keeper, end: number, deleteFile: () => Promise<void>, loss: Loss): Promise<Outcome> {
    const { log } = this.#parts.store
    const isInLog = end > log.minOffset
    if (isInLog && end > (await keeper.heldFrom(true))) return 'held'
    if (isInLog && this.#parts.store.tier && !(await this.#saveState(keeper, end))) return 'held'
    if (isInLog) await keeper.findDead(this.#shortage())
    const basis = await this.#basis(keeper, end, true)
    if (isInLog && basis.rules.hasProtected) {
      if (!(await this.#hasRoomToSort(basis))) return 'exhausted'
      loss.topics = [...basis.survey.expiredTopics, ...(await new ReclaimStep(basis).sort())]
    } else if (this.#hasSorted) await new ReclaimStep(basis).drop()
    if (isInLog && !basis.rules.hasProtected && keeper.rules().hasProtected) return 'held'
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
  async reclaim(keeper: Keeper, isAsked: boolean, deleteFile: () => Promise<void>): Promise<boolean> {
    const { host, store } = this.#parts
    // replicas sort only after their master has used the feature, and their disks may be smaller
    if (store.copyRule && store.log.files.fileCount > 1 && keeper.canSort && keeper.hasRules)
      store.features.use(SEGMENTS)
    await this.#decide(keeper)
    if (!isAsked && this.#isResting) return false
    if (this.#traces.due(this.#parts).length > 0) await this.#attempt(() => this.#dropTraces(keeper))
    let outcome: Outcome = 'freed'
    // producers can add files as fast as they are sorted
    let left = 2 * store.log.files.fileCount + store.segments.all.length + 1
    for (; outcome === 'freed' && left > 0; left--) {
      outcome = await this.#attempt(() => this.#step(keeper, isAsked, deleteFile))
      if (outcome !== 'held') this.#heldSinceMs = undefined
    }
    if (outcome !== 'held') return outcome === 'exhausted'
    const nowMs = host.clock.monoMs()
    this.#heldSinceMs = this.pressure() === 'full' ? (this.#heldSinceMs ?? nowMs) : undefined
    return nowMs - (this.#heldSinceMs ?? nowMs) >= PATIENCE_MS
  }

  /** Replaces the undecided runs whose transactions have ended. Those of a queue go in their order. */
  async #decide(keeper: Keeper): Promise<void> {
    const { damage, queues, segments } = this.#parts.store
    if (damage.sorted.isIncomplete) return
    const isDue = (run: Run): boolean => {
      const queue = queues.existing(run.topic, run.queueId)
      return (
        queue !== undefined &&
        keeper.isDecided(queue, run.end) &&
        !segments.damage.waiting.some((each) => overlap(each, run))
      )
    }
    const step = async (): Promise<Outcome> => {
      const due = segments.firstUndecided().filter(isDue)
      const [first] = due
      if (!first) return 'exhausted'
      const basis = await this.#basis(keeper, this.#parts.store.expiredEnd, false)
      const { classOf } = basis.rules
      const runs = due.filter((run) => run.segment === first.segment && classOf(run) === classOf(first))
      const bytes = runs.reduce((sum, run) => sum + run.bytes, 0)
      if (!this.#hasRoom(spaceOf(first.segment, bytes))) return 'exhausted'
      await new ReclaimStep(basis).decide(first.segment, runs)
      return 'freed'
    }
    while (segments.firstUndecided().length > 0 && (await this.#attempt(step)) === 'freed');
  }

  async #dropTraces(keeper: Keeper): Promise<Outcome> {
    const basis = await this.#basis(keeper, this.#parts.store.expiredEnd, false)
    for (const [segment, liveBytes] of await this.#traces.find(basis))
      if (this.#hasRoom(spaceOf(segment, liveBytes))) await new ReclaimStep(basis).rewrite([segment])
    return 'exhausted'
  }

  async #attempt(job: () => Promise<Outcome>): Promise<Outcome> {
    const { store } = this.#parts
    try {
      const outcome = await store.segments.exclusive(async () => (store.isOpen ? job() : 'held'))
      if (outcome === 'freed') this.#reported = undefined
      return outcome
    } catch (error) {
      if (store.isOpen) this.#report(isBusy(error) ? 'info' : 'warn', messageOf(error))
      return isDiskFull(error) ? 'exhausted' : 'held'
    }
  }

  #report(level: 'info' | 'warn', reason: string): void {
    if (reason !== this.#reported)
      this.#parts.host.log[level]({ reason }, 'could not free the space of old messages; retrying')
    this.#reported = reason
  }

  async #step(keeper: Keeper, isAsked: boolean, deleteFile: () => Promise<void>): Promise<Outcome> {
    const { expiredEnd, log, segments } = this.#parts.store
    if (this.#parts.store.tier) await this.evict()
    const measured = this.pressure()
    const pressure = isAsked && measured === 'none' ? 'filling' : measured
    if (log.files.fileCount < 2 && segments.isEmpty && pressure === 'none') return 'exhausted'
    const isCurrent = await this.#measure(keeper, isAsked)
    const basis = await this.#basis(keeper, expiredEnd, false)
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
    if (!sorts && hasDeadLog(state) && this.#canCompleteFile()) return 'growing'
    return isCurrent ? sorted : 'held'
  }

  /** Rewrites the planned segment, or else a worn one, or else small ones. @returns whether it has */
  async #rewrite(basis: StepBasis, planned: Segment | undefined): Promise<boolean> {
    const { liveBytes } = basis.survey
    const { segments, tier } = basis.store
    const worn = planned ? undefined : [...liveBytes.keys()].find((segment) => this.#needsRenewal(segment))
    const single = planned ?? worn ?? tier?.wasteful(liveBytes)
    const old = single ? [single] : smallSegmentsOf(basis)
    const bytes = old.reduce((sum, segment) => sum + spaceOf(segment, liveBytes.get(segment)), 0)
    if (old.length === 0) return tier !== undefined && this.#separate(basis)
    if (!this.#hasRoom(bytes)) return false
    // reading run by run would take a request for each
    if (tier && single?.isRemote && this.#hasRoom(2 * (bytes + single.bytes)))
      await segments.remote.download(single, tier)
    for (const added of await new ReclaimStep(basis).rewrite(old, () => !worn || this.#needsRenewal(worn)))
      if (added.runs.some((run) => !basis.rules.liveOf(run))) this.#leftBytes.set(added, undefined)
    return true
  }

  /** See `TierSpace.holdingRuns`. @returns whether it has written a segment */
  async #separate(basis: StepBasis): Promise<boolean> {
    const runs = this.#tierSpace.holdingRuns(basis.rules)
    const segment = runs[0]?.segment
    const bytes = runs.reduce((sum, run) => sum + run.bytes, 0)
    if (!segment || !this.#hasRoom(spaceOf(segment, bytes))) return false
    await new ReclaimStep(basis).separate(segment, runs)
    return true
  }

  /** A worn file with lost records stays: it may still have their bytes, and an intact copy can take its place. */
  #needsRenewal(segment: Segment): boolean {
    const { segments } = this.#parts.store
    const { damage } = segments
    if (segment.object !== undefined || !damage.worn.includes(segment)) return false
    const hasLost = segment.runs.some((run) => damage.stateOf(run, run) === 'lost')
    return !hasLost || segments.missingPaths().some((path) => path.endsWith(segment.name))
  }

  /** @returns as `Keeper.findDead` */
  async #measure(keeper: Keeper, isAsked: boolean): Promise<boolean> {
    const { clock } = this.#parts.host
    const beganMs = clock.monoMs()
    const shortage = this.#shortage()
    const isCurrent = await keeper.findDead(isAsked && shortage === 'none' ? 'asked' : shortage)
    this.#measuredEnd = this.#parts.store.confirmedEnd
    this.#liveBytes = await keeper.liveBytes()
    this.#restsUntilMs = beganMs + Math.min((clock.monoMs() - beganMs) / MEASURING_PART, REST_MS_MAX)
    return isCurrent
  }

  get #isResting(): boolean {
    const { host, store } = this.#parts
    const isCalm = store.confirmedEnd - this.#measuredEnd < store.log.files.fileBytes / 4
    if (this.#tierSpace.isSortDue('none')) return false
    return isCalm && host.clock.monoMs() < this.#restsUntilMs && this.pressure() !== 'full'
  }

  async #basis(keeper: Keeper, expiredEnd: number, isExpired: boolean): Promise<StepBasis> {
    const { host, store } = this.#parts
    const rules = keeper.rules()
    const survey = await surveySegments(store.segments, { rules, expiredEnd }, new WorkSlices(host.clock))
    // with a bucket, each log file is sorted
    const isGentle = store.tier !== undefined && this.pressure() === 'none'
    return { host, store, keeper, rules, expiredEnd, isExpired, isGentle, survey }
  }

  #stateOf(
    { rules, survey }: StepBasis,
    pressure: Pressure,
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
    const left = this.#leftBytes
    const deadBytes = segment.recordBytes - liveBytes
    if (left.has(segment)) left.set(segment, left.get(segment) ?? deadBytes)
    return { liveBytes, deadBytes: deadBytes - (left.get(segment) ?? 0) }
  }

  /** Sorts the oldest file before it expires. If it must stay, segments can still be rewritten. */
  async #attemptSort(basis: StepBasis, isFilling: boolean): Promise<Outcome> {
    const { checkpointer, store } = this.#parts
    const { log } = store
    const end = log.minOffset + log.files.fileBytes
    // a new owner of the bucket must not wait for the former one, which has sorted this file already
    const isUrgent = (isFilling && this.#shortage() !== 'none') || end <= (store.tier?.sortedEnd ?? 0)
    const isCopied = (): boolean => end <= (store.copyRule?.sortableEnd?.(isUrgent) ?? end)
    if (end > store.confirmedEnd || !isCopied() || end > (await basis.keeper.heldFrom(isFilling)))
      return 'held'
    if (store.tier && !(await this.#saveState(basis.keeper, end))) return 'held'
    if (end > checkpointer.neededFrom) await checkpointer.hurry()
    if (end > Math.min(checkpointer.neededFrom, log.durableEnd)) return 'held'
    try {
      if (!(await this.#hasRoomToSort(basis))) return 'exhausted'
      await new ReclaimStep(basis).sort()
    } catch (error) {
      if (!isBusy(error)) throw error
      this.#report('info', messageOf(error))
      return 'held'
    }
    // a new replica may have begun to copy this file
    return isCopied() ? 'freed' : 'held'
  }

  /** The first checkpoint may only end the wait of an older state. */
  async #saveState(keeper: Keeper, end: number, checkpoints = 2): Promise<boolean> {
    if (await keeper.saveStateBefore(end)) return true
    if (checkpoints === 0) return false
    await this.#parts.checkpointer.hurry()
    return this.#saveState(keeper, end, checkpoints - 1)
  }

  /** A sort that runs out of space would make other writes fail. So a nearly full disk reads the file twice. */
  async #hasRoomToSort(basis: StepBasis): Promise<boolean> {
    const { index, log } = this.#parts.store
    const recordBytes = Math.min(log.files.fileBytes, this.#liveBytes + log.end - this.#measuredEnd)
    // a compressed batch can have more keys than bytes
    const bytesMax = SPACE_FACTOR_MAX * recordBytes + (index?.entryBytes ?? 0)
    if (this.#hasRoom(Math.max(bytesMax, log.files.fileBytes))) return true
    // with a bucket, records also expire within the log
    const period = basis.store.isTiered ? Math.floor(basis.host.clock.monoMs() / PATIENCE_MS) : 0
    const state = `${log.minOffset} ${log.end} ${this.#liveBytes} ${period}`
    const known = this.#measured.get(basis.isExpired)
    const bytes = known?.state === state ? known.bytes : await new FileSorter(basis).measure()
    this.#measured.set(basis.isExpired, { state, bytes })
    if (this.#hasRoom(bytes)) return true
    this.#report('warn', 'the disk has no space for the messages that the oldest log file must keep')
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
