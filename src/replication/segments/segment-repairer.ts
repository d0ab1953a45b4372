import { isDiskFull, MqError, messageOf } from '../../base/errors.ts'
import type { Timer } from '../../base/host.ts'
import { highestOf } from '../../base/lists.ts'
import { waitUntil } from '../../base/wait-until.ts'
import { LocalRecords, within } from '../../store/copy/local-records.ts'
import { deleteReplaced } from '../../store/copy/replaced-files.ts'
import { RangeSet } from '../../store/files/range-set.ts'
import { pressureOf } from '../../store/retention/reclaim-plan.ts'
import type { QueueRange } from '../../store/segments/run.ts'
import { backfill } from './backfill.ts'
import { type CopyParts, RangeCopy } from './range-copy.ts'
import { serveRecords } from './record-calls.ts'
import { ASK_AGAIN_MS, awaiting, type RepairParts } from './repair-parts.ts'
import { serveRoom } from './room-call.ts'
import { type Calls, Sources } from './sources.ts'

const ROUND_MS = 500

/** Pause after a full disk. Each attempt fills it again, which can make other writes fail. */
const FULL_MS = 15_000

/** A replica that runs connects within this time after a start, so it does not count as absent before. */
const CONNECT_MS_MAX = 10_000

/** A replica asks at least this often while it lacks something. */
const LACKING_MS = 2000

/** Fetches from other replicas what the segments of this store lack, and gives them what theirs lack. */
export class SegmentRepairer {
  readonly #parts: RepairParts
  readonly #own: LocalRecords
  readonly #failing = new Set<string>()
  readonly #askedMs = new Map<string, number>()
  /** End of the damaged log files that another replica has sorted. */
  #wantedEnd = 0
  /** The replicas of the last round. */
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
    this.#own = new LocalRecords(store, isMaster)
    store.damage.sorted.waiting = () => store.segments.damage.waiting
    serveRoom(calls, store)
    serveRecords(calls, (peer) => {
      this.#askedMs.set(peer, host.clock.monoMs())
      return this.#own
    })
  }

  /** The store must be open. While nothing is missing, no timer runs. */
  start(): void {
    this.#startedMs = this.#parts.host.clock.monoMs()
    this.#parts.store.segments.damage.onWaiting = () => this.#arm(0)
    this.#arm(0)
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  /** How long damage has been waiting without a break. */
  get waitingMs(): number {
    return this.#waitingSinceMs === undefined ? 0 : this.#parts.host.clock.monoMs() - this.#waitingSinceMs
  }

  /** Whether a replica is copying or repairing segments. */
  isLacking(peer: string): boolean {
    const askedMs = this.#askedMs.get(peer)
    return askedMs !== undefined && this.#parts.host.clock.monoMs() - askedMs < LACKING_MS
  }

  /** Fetches the live records before a log offset into segments, and then raises `LogDamage.expiredEnd` to it. */
  replaceLogBefore(end: number): void {
    this.#wantedEnd = Math.max(this.#wantedEnd, end)
    this.#arm(0)
  }

  get #isOver(): boolean {
    return this.#isStopped || !this.#parts.store.isOpen
  }

  get #needsBackfill(): boolean {
    const { damage } = this.#parts.store
    return (
      damage.sorted.isIncomplete ||
      (this.#wantedEnd > damage.expiredEnd && damage.overlaps(0, this.#wantedEnd))
    )
  }

  #arm(delayMs: number): void {
    const { host, store } = this.#parts
    const { isWaiting, lost } = store.segments.damage
    this.#waitingSinceMs = isWaiting ? (this.#waitingSinceMs ?? host.clock.monoMs()) : undefined
    const hasDamage =
      isWaiting || store.damage.sorted.needed.length > 0 || (lost.length > 0 && store.damage.hasReplicas())
    if (!this.#isOver && (hasDamage || this.#needsBackfill))
      this.#timer ??= host.clock.after(delayMs, () => void this.#run())
  }

  async #run(): Promise<void> {
    const { host, store } = this.#parts
    const { sorted } = store.damage
    let obstacle: string | undefined
    let isFull = false
    for (const step of [() => this.#repair(), () => this.#backfill()]) {
      if (this.#isOver) return
      try {
        const awaited = await step()
        if (awaited !== undefined) obstacle ??= awaiting(awaited)
      } catch (error) {
        obstacle = `the copy fails: ${messageOf(error)}. It is tried again`
        if (isDiskFull(error)) sorted.needsSpace = sorted.isIncomplete
        isFull ||= isDiskFull(error) || sorted.needsSpace
      }
    }
    if (this.#isOver) return
    if (obstacle !== undefined && obstacle !== sorted.obstacle)
      host.log.warn({}, `messages in segments are missing, and ${obstacle}`)
    sorted.obstacle = obstacle
    store.damage.tryToSave()
    this.#wasFull = isFull
    this.#timer = undefined
    this.#arm(isFull ? FULL_MS : ROUND_MS)
  }

  /** @returns the absent replicas that it waits for */
  async #backfill(): Promise<string | undefined> {
    if (!this.#needsBackfill) return undefined
    const { host, store } = this.#parts
    const { damage, log, segments } = store
    this.#makeRoom()
    if (this.#wasFull && damage.sorted.needsSpace) await store.deleteExpired()
    if (this.#isOver) return undefined
    const wantedEnd = this.#wantedEnd
    const before = Math.max(log.files.isEmpty ? log.end : log.minOffset, wantedEnd)
    const end = highestOf([before, ...segments.all.map(({ logEnd }) => logEnd)])
    const parts = await this.#copyParts(end, this.#limitedCalls())
    // the start of an empty log can still change
    if (log.files.isEmpty ? parts.sources.best : before < log.minOffset) return undefined
    const isComplete = await backfill(parts, before)
    if (this.#isOver) return undefined
    if (isComplete) {
      host.log.info({ before }, 'copied the segments of other replicas')
      deleteReplaced(host.disk, store.settings)
    } else {
      if (parts.sources.pending.size > 0) return undefined
      const absent = this.#absent(parts.sources)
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

  /** @returns the absent replicas that it waits for */
  async #repair(): Promise<string | undefined> {
    const { host, isCompacted, store } = this.#parts
    const { damage, segments } = store
    const needed = damage.sorted.needed
    const waiting = [...segments.damage.waiting, ...needed]
    const ranges = [...waiting, ...(this.#mayAskAgain() ? segments.damage.lost : [])]
    if (ranges.length === 0) return undefined
    const runs = ranges.flatMap((range) =>
      isCompacted(range.topic) ? segments.runsOf(range) : within(range, segments.runsOf(range)),
    )
    const parts = await this.#copyParts(highestOf([0, ...runs.map(({ segment }) => segment.logEnd)]))
    const holes = await RangeCopy.run(parts, async (copy) => {
      for (const [queue, damaged] of byQueue(ranges))
        await copy.add(
          queue,
          new RangeSet(segments.runsOf(queue).flatMap((run) => damaged.inside(run))).ranges,
        )
    })
    if (this.#isOver) return undefined
    const left = holes.filter((hole) => within(hole, waiting).length > 0)
    damage.sorted.needed = left.filter((hole) => within(hole, needed).length > 0)
    if (holes.length === 0)
      host.log.warn({ ranges: ranges.length }, 'repaired segments from other replicas; check the disk')
    if (left.length === 0 || parts.sources.pending.size > 0) return undefined
    const absent = this.#absent(parts.sources)
    if (absent === undefined) await this.#giveUp(left)
    return absent
  }

  async #giveUp(ranges: readonly QueueRange[]): Promise<void> {
    const { host, store } = this.#parts
    const { damage, segments } = store
    for (const range of ranges) segments.damage.giveUp(range)
    host.log.error(
      { count: ranges.length, first: ranges[0] },
      'no replica has a damaged part of a segment: consumers skip its messages',
    )
    // the next start would find them again, and be held again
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

  #absent({ answered }: Sources): string | undefined {
    const { host, isMaster, othersThan, store, waitsForAbsent } = this.#parts
    // a new replica must not pass for complete because its connection was lost for a moment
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
        await waitUntil(host.clock, () => this.#isOver || !copyLimit.isExceeded(), Number.POSITIVE_INFINITY)
        const response = await calls.call(peer, name, request)
        copyLimit.count(response.length)
        return response
      },
    }
  }

  async #copyParts(logEnd: number, calls: Calls = this.#parts.calls): Promise<CopyParts> {
    const { host, isCompacted, store } = this.#parts
    const sources = await Sources.find({ store, calls, log: host.log, failing: this.#failing }, logEnd)
    return { store, sources, logEnd, isCompacted, own: this.#own, beforeWrite: this.#beforeWrite }
  }

  readonly #beforeWrite = (bytes: number): void => {
    const { host, store } = this.#parts
    if (this.#isOver) throw new MqError('shuttingDown', 'the store is closed')
    this.#makeRoom()
    if (!store.hasSomeSpace) throw new MqError('notWritable', 'the disk is full or fails')
    if (!host.fileRepairs || store.damage.sorted.isIncomplete) return
    host.fileRepairs.fetchedBytes += bytes
    host.fileRepairs.segmentBytes = (host.fileRepairs.segmentBytes ?? 0) + bytes
  }

  /** @throws MqError busy once, because a running copy keeps the store from freeing space */
  #makeRoom(): void {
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
