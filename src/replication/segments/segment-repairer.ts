import { isDiskFull, MqError, messageOf } from '../../base/errors.ts'
import type { Timer } from '../../base/host.ts'
import { highestOf } from '../../base/lists.ts'
import { waitUntil } from '../../base/wait-until.ts'
import { LocalRecords, overlappingRanges } from '../../store/copy/local-records.ts'
import { deleteReplaced } from '../../store/copy/replaced-files.ts'
import { RangeSet } from '../../store/files/range-set.ts'
import { pressureOf } from '../../store/retention/reclaim-plan.ts'
import type { QueueRange } from '../../store/segments/run.ts'
import { backfill } from './backfill.ts'
import { serveFreeSpace } from './free-space-call.ts'
import { type CopyParts, RangeCopy } from './range-copy.ts'
import { serveRecords } from './record-calls.ts'
import { ASK_AGAIN_MS, awaitedReplicasText, type RepairParts } from './repair-parts.ts'
import { type Calls, SourceReplicas } from './source-replicas.ts'

const ROUND_MS = 500

/** Retry delay after a full disk. Each attempt fills the disk again, which can make other writes fail. */
const FULL_DISK_RETRY_MS = 15_000

/** The time after a start within which running replicas are expected to connect. Until then, none counts as absent. */
const CONNECT_MS_MAX = 10_000

/** A replica counts as repairing its segments for this long after each request. It sends at least one in this time. */
const REPAIRING_MS = 2000

/** Fetches missing segment data from other replicas, and serves their requests for such data. */
export class SegmentRepairer {
  readonly #parts: RepairParts
  readonly #localRecords: LocalRecords
  readonly #failingReplicas = new Set<string>()
  readonly #lastRequestMs = new Map<string, number>()
  /** The log offset after the damaged files whose live records must be fetched from another replica's segments. */
  #backfillEnd = 0
  /** The replicas that were connected in the last repair round. */
  #peers: readonly string[] = []
  #askAgainMs = 0
  #startedMs = 0
  #waitingSinceMs: number | undefined
  #timer: Timer | undefined
  /** Whether the last round has failed on a full disk. */
  #wasFull = false
  #isStopped = false

  constructor(parts: RepairParts) {
    const { calls, host, isMaster = false, store } = parts
    this.#parts = parts
    this.#localRecords = new LocalRecords(store, isMaster)
    store.damage.sorted.waiting = () => store.segments.damage.waiting
    serveFreeSpace(calls, store)
    serveRecords(calls, (peer) => {
      this.#lastRequestMs.set(peer, host.clock.monoMs())
      return this.#localRecords
    })
  }

  /** Starts repairing. The store must be open. No timer runs while nothing is missing. */
  start(): void {
    this.#startedMs = this.#parts.host.clock.monoMs()
    this.#parts.store.segments.damage.onWaiting = () => this.#scheduleRound(0)
    this.#scheduleRound(0)
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  /** How long segment damage has been continuously waiting for repair. */
  get waitingMs(): number {
    return this.#waitingSinceMs === undefined ? 0 : this.#parts.host.clock.monoMs() - this.#waitingSinceMs
  }

  /** Whether a replica is copying or repairing segments, judging by its recent requests. */
  isRepairing(peer: string): boolean {
    const askedMs = this.#lastRequestMs.get(peer)
    return askedMs !== undefined && this.#parts.host.clock.monoMs() - askedMs < REPAIRING_MS
  }

  /** Replaces the damaged log before `end`: fetches its live records into segments, then marks it as expired. */
  replaceLogBefore(end: number): void {
    this.#backfillEnd = Math.max(this.#backfillEnd, end)
    this.#scheduleRound(0)
  }

  get #isStoppedOrClosed(): boolean {
    return this.#isStopped || !this.#parts.store.isOpen
  }

  get #needsBackfill(): boolean {
    const { damage } = this.#parts.store
    return (
      damage.sorted.isIncomplete ||
      (this.#backfillEnd > damage.expiredEnd && damage.overlaps(0, this.#backfillEnd))
    )
  }

  #scheduleRound(delayMs: number): void {
    const { host, store } = this.#parts
    const { isWaiting, lost } = store.segments.damage
    this.#waitingSinceMs = isWaiting ? (this.#waitingSinceMs ?? host.clock.monoMs()) : undefined
    const hasDamage =
      isWaiting || store.damage.sorted.needed.length > 0 || (lost.length > 0 && store.damage.hasReplicas())
    if (!this.#isStoppedOrClosed && (hasDamage || this.#needsBackfill))
      this.#timer ??= host.clock.after(delayMs, () => void this.#run())
  }

  async #run(): Promise<void> {
    const { host, store } = this.#parts
    const { sorted } = store.damage
    let obstacle: string | undefined
    let isFull = false
    for (const step of [() => this.#repair(), () => this.#backfill()]) {
      if (this.#isStoppedOrClosed) return
      try {
        const awaited = await step()
        if (awaited !== undefined) obstacle ??= awaitedReplicasText(awaited)
      } catch (error) {
        obstacle = `the copy fails: ${messageOf(error)}. It is tried again`
        if (isDiskFull(error)) sorted.needsSpace = sorted.isIncomplete
        isFull ||= isDiskFull(error) || sorted.needsSpace
      }
    }
    if (this.#isStoppedOrClosed) return
    if (obstacle !== undefined && obstacle !== sorted.obstacle)
      host.log.warn({}, `messages in segments are missing, and ${obstacle}`)
    sorted.obstacle = obstacle
    store.damage.tryToSave()
    this.#wasFull = isFull
    this.#timer = undefined
    this.#scheduleRound(isFull ? FULL_DISK_RETRY_MS : ROUND_MS)
  }

  /** Copies the records that are older than the local log. Returns the absent replicas that it must wait for. */
  async #backfill(): Promise<string | undefined> {
    if (!this.#needsBackfill) return undefined
    const { host, store } = this.#parts
    const { damage, log, segments } = store
    this.#freeDiskSpace()
    if (this.#wasFull && damage.sorted.needsSpace) await store.deleteExpired()
    if (this.#isStoppedOrClosed) return undefined
    const wantedEnd = this.#backfillEnd
    const before = Math.max(log.files.isEmpty ? log.end : log.minOffset, wantedEnd)
    const end = highestOf([before, ...segments.all.map(({ logEnd }) => logEnd)])
    const parts = await this.#copyParts(end, this.#limitedCalls())
    // Wait while the log is empty and a replica is available, because the log's start offset can still change.
    if (log.files.isEmpty ? parts.sources.best : before < log.minOffset) return undefined
    const isComplete = await backfill(parts, before)
    if (this.#isStoppedOrClosed) return undefined
    if (isComplete) {
      host.log.info({ before }, 'copied the segments of other replicas')
      deleteReplaced(host.disk, store.settings)
    } else {
      if (parts.sources.pending.size > 0) return undefined
      const absent = this.#awaitedReplicas(parts.sources)
      if (absent !== undefined) return absent
      host.log.error(
        { before },
        'no replica is sure to have all older messages: consumers skip the missing ones',
      )
    }
    damage.sorted.isIncomplete = false
    damage.sorted.needsSpace = false
    damage.expiredEnd = Math.max(damage.expiredEnd, wantedEnd)
    return undefined
  }

  /** Repairs damaged segment ranges. Returns the absent replicas that it must wait for. */
  async #repair(): Promise<string | undefined> {
    const { host, isCompacted, store } = this.#parts
    const { damage, segments } = store
    const needed = damage.sorted.needed
    const waiting = [...segments.damage.waiting, ...needed]
    const ranges = [...waiting, ...(this.#mayAskAgain() ? segments.damage.lost : [])]
    if (ranges.length === 0) return undefined
    const runs = ranges.flatMap((range) =>
      isCompacted(range.topic) ? segments.runsOf(range) : overlappingRanges(range, segments.runsOf(range)),
    )
    const parts = await this.#copyParts(highestOf([0, ...runs.map(({ segment }) => segment.logEnd)]))
    const holes = await RangeCopy.run(parts, async (copy) => {
      for (const [queue, damaged] of byQueue(ranges))
        await copy.add(
          queue,
          new RangeSet(segments.runsOf(queue).flatMap((run) => damaged.inside(run))).ranges,
        )
    })
    if (this.#isStoppedOrClosed) return undefined
    const left = holes.filter((hole) => overlappingRanges(hole, waiting).length > 0)
    damage.sorted.needed = left.filter((hole) => overlappingRanges(hole, needed).length > 0)
    if (holes.length === 0)
      host.log.warn({ ranges: ranges.length }, 'repaired segments from other replicas; check the disk')
    if (left.length === 0 || parts.sources.pending.size > 0) return undefined
    const absent = this.#awaitedReplicas(parts.sources)
    if (absent === undefined) await this.#giveUp(left)
    return absent
  }

  async #giveUp(ranges: readonly QueueRange[]): Promise<void> {
    const { host, store } = this.#parts
    const { damage, segments } = store
    for (const range of ranges) segments.damage.markLost(range)
    host.log.error(
      { count: ranges.length, first: ranges[0] },
      'no replica has a damaged part of a segment: consumers skip its messages',
    )
    // Remove the unrepairable ranges from the segments, or the next start would wait for their repair again.
    const drop = [...damage.sorted.needed]
    if (drop.length > 0) await segments.exclusive(() => segments.commit({ drop }))
    damage.sorted.needed = []
  }

  #mayAskAgain(): boolean {
    const { calls, host } = this.#parts
    const [peers, nowMs] = [calls.peers(), host.clock.monoMs()]
    const isDue = nowMs >= this.#askAgainMs || peers.some((peer) => !this.#peers.includes(peer))
    if (isDue) this.#askAgainMs = nowMs + ASK_AGAIN_MS
    this.#peers = peers
    return isDue
  }

  #awaitedReplicas({ answered }: SourceReplicas): string | undefined {
    const { host, isMaster, othersThan, store, waitsForAbsent } = this.#parts
    // A new replica must not count as complete just because it was briefly disconnected.
    const isCutOff = store.damage.sorted.isIncomplete && answered.length === 0 && !isMaster
    const isEarly = host.clock.monoMs() - this.#startedMs < CONNECT_MS_MAX
    return waitsForAbsent() || isCutOff || isEarly ? othersThan(answered) : undefined
  }

  #limitedCalls(): Calls {
    const { calls, copyLimit, host, store } = this.#parts
    if (!copyLimit || !store.damage.sorted.isIncomplete) return calls
    return {
      peers: () => calls.peers(),
      call: async (peer, name, request) => {
        await waitUntil(
          host.clock,
          () => this.#isStoppedOrClosed || !copyLimit.isExceeded(),
          Number.POSITIVE_INFINITY,
        )
        const response = await calls.call(peer, name, request)
        copyLimit.count(response.length)
        return response
      },
    }
  }

  async #copyParts(logEnd: number, calls: Calls = this.#parts.calls): Promise<CopyParts> {
    const { host, isCompacted, store } = this.#parts
    const sources = await SourceReplicas.find(
      { store, calls, log: host.log, failing: this.#failingReplicas },
      logEnd,
    )
    return { store, sources, logEnd, isCompacted, own: this.#localRecords, beforeWrite: this.#beforeWrite }
  }

  readonly #beforeWrite = (bytes: number): void => {
    const { host, store } = this.#parts
    if (this.#isStoppedOrClosed) throw new MqError('shuttingDown', 'the store is closed')
    this.#freeDiskSpace()
    if (!store.hasSomeSpace) throw new MqError('notWritable', 'the disk is full or fails')
    if (!host.fileRepairs || store.damage.sorted.isIncomplete) return
    host.fileRepairs.fetchedBytes += bytes
    host.fileRepairs.segmentBytes = (host.fileRepairs.segmentBytes ?? 0) + bytes
  }

  /** Frees disk space for the initial segment copy. Throws MqError busy once to end the copy, which blocks cleanup. */
  #freeDiskSpace(): void {
    const { host, store } = this.#parts
    const { damage, settings } = store
    const isFull = (): boolean =>
      pressureOf(store.diskSpace(), settings.commitLogFileBytes, settings.retention) === 'full'
    if (!damage.sorted.isIncomplete || !isFull()) return
    deleteReplaced(host.disk, settings)
    if (damage.sorted.needsSpace || !isFull()) return
    damage.sorted.needsSpace = true
    throw new MqError('busy', 'the disk is nearly full, so dead records are freed first')
  }
}

function byQueue(ranges: readonly QueueRange[]): Iterable<[QueueRange, RangeSet]> {
  const queues = new Map<string, [QueueRange, RangeSet]>()
  for (const range of ranges) {
    const key = `${range.topic} ${range.queueId}`
    const entry = queues.get(key) ?? [range, new RangeSet()]
    entry[1].add(range)
    queues.set(key, entry)
  }
  return queues.values()
}
