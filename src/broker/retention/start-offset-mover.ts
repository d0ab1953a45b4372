import { messageOf } from '../../base/errors.ts'
import { firstIndexAsync } from '../../base/first-index.ts'
import type { Clock, Logger, Timer } from '../../base/host.ts'
import type { Scope } from '../../base/scope.ts'
import type { StepRunner } from '../../base/steps.ts'
import { STEPS_PER_CLOCK_READ, WorkSlices } from '../../base/work-slices.ts'
import { isSystemTopic } from '../../protocol/model/names.ts'
import type { ConsumeQueue } from '../../store/consume-queue/consume-queue.ts'
import { UnreadableQueueError } from '../../store/consume-queue/unreadable-queues.ts'
import type { MessageStore } from '../../store/message-store.ts'
import { usesSegments } from '../../store/segments/segment-files.ts'
import type { BrokerFeature, ReplicaKind, Takeover } from '../tables/lifecycle/broker-feature.ts'
import type { TopicTable } from '../tables/metadata/topic-table.ts'
import type { QueueViews } from '../topics/view/queue-views.ts'
import type { CarriedRecords } from './carried-records.ts'
import { reconcileExpiredQueues } from './reconcile-expired-queues.ts'
import { RecordTimeStarts } from './record-time-starts.ts'
import { beforeGap, RemoteStarts } from './remote-starts.ts'
import { usedQueuesOf } from './retained-queues.ts'
import { keptMsOf } from './retention-rule.ts'
import { StartSearches } from './start-searches.ts'
import type { TopicPolicies, TopicPolicy } from './topic-policies.ts'
import type { TopicSizes } from './topic-sizes.ts'

const INTERVAL_MS = 30_000
/** How long a waiting message may keep log files from expiring before the messages around it expire separately. */
const EXPIRY_BLOCKED_MS_MAX = 60_000
const DAY_MS = 86_400_000

interface StartOffsetMoverParts {
  readonly store: MessageStore
  readonly clock: Clock
  readonly scope: Scope
  readonly log: Logger
  readonly topics: TopicTable
  readonly policies: TopicPolicies
  readonly retained: CarriedRecords
  readonly views: QueueViews
  readonly sizes: TopicSizes
}

/**
 * Applies retention at a master by advancing the queues' start offsets. It also records start offsets that file
 * deletion has advanced, so that slaves keep no file for records that are gone here.
 */
export class StartOffsetMover implements BrokerFeature {
  readonly #parts: StartOffsetMoverParts
  readonly #steps: StepRunner
  /** Store time of the first record of each queue, when it was last looked up. */
  readonly #firstStoredMs = new WeakMap<ConsumeQueue, number>()
  readonly #searches: StartSearches
  readonly #remote: RemoteStarts
  readonly #byRecordTime: RecordTimeStarts
  #timer: Timer | undefined
  #isActive = false
  #lastPass: Promise<void> = Promise.resolve()
  #isPassWaiting = false
  #expiryBlock: { readonly at: number; readonly sinceMs: number } | undefined
  /** Whether the next pass also applies fileReservedTime to the topics without retention settings. */
  #expiresAllTopics = false

  constructor(parts: StartOffsetMoverParts) {
    this.#parts = parts
    this.#searches = new StartSearches(parts.store, {
      onFound: () => void this.moveNow(),
      onError: (error) => this.#logFailure(error),
    })
    this.#remote = new RemoteStarts(parts.store, this.#searches)
    this.#byRecordTime = new RecordTimeStarts(parts, this.#searches)
    this.#steps = parts.scope.runner()
  }

  /** A Raft follower reads the seals of carried parts in advance, because a new leader must respond quickly. */
  follow(kind: ReplicaKind): void {
    if (kind === 'follower' && this.#isUsed)
      this.#steps.begin(this.#parts.retained.parts.updating(), (error) => this.#logFailure(error))
  }

  /** Starts applying retention. The log and the tables are known to match only after a Raft election. */
  start({ isElected: isWhole }: Takeover): void {
    this.#isActive = true
    this.#parts.policies.onSet = () => this.#schedulePass()
    if (this.#parts.store.tier) this.#schedulePass()
    if (!this.#isUsed) return
    try {
      const ends = reconcileExpiredQueues(this.#parts, isWhole)
      if (ends.length > 0)
        this.#parts.store.expiredQueues.continueAt(ends).catch((error) => this.#logFailure(error))
    } catch (error) {
      if (!isWhole && !(error instanceof UnreadableQueueError)) throw error
      this.#logFailure(error)
    }
    this.#schedulePass()
  }

  /** Advances the start offsets of all topics in a pass that begins after this call. A replica does nothing. */
  moveNow(): Promise<void> {
    const hasWork = this.#isUsed || this.#expiresAllTopics || this.#parts.store.tier !== undefined
    if (!this.#isActive || !hasWork || this.#isPassWaiting) return this.#lastPass
    this.#isPassWaiting = true
    this.#lastPass = this.#lastPass.then(() => {
      this.#isPassWaiting = false
      return this.#moveAll()
        .catch((error) => this.#logFailure(error))
        .finally(() => void this.#searches.search())
    })
    return this.#lastPass
  }

  /**
   * Called while a waiting message blocks log expiry at an offset. The other messages then expire by start offsets, so
   * that the store sorts these files. A store without segments starts using them only if its disk is filling.
   */
  expireAround(at: number): void {
    const { clock, store } = this.#parts
    if (this.#expiryBlock?.at !== at) this.#expiryBlock = { at, sinceMs: clock.monoMs() }
    const isFilling = store.diskUsedRatio() > store.settings.retention.maxUsedRatio
    if (
      !isFilling &&
      (clock.monoMs() - this.#expiryBlock.sinceMs < EXPIRY_BLOCKED_MS_MAX || !usesSegments(store))
    )
      return
    // Skip a store with a bucket, which expires separately, and a retention of 0, which would expire even new messages.
    if (store.isTiered || store.keptMs === 0 || !store.retentionRules?.canSort) return
    this.#expiresAllTopics = true
    void this.moveNow()
  }

  get #isUsed(): boolean {
    const { retained, policies } = this.#parts
    return policies.isUsed || retained.starts.table.all.size > 0
  }

  #schedulePass(): void {
    if (this.#timer) return
    this.#timer = this.#parts.scope.after(INTERVAL_MS, () => {
      void this.moveNow().finally(() => {
        this.#timer = undefined
        if (this.#parts.policies.isUsed || this.#parts.store.tier) this.#schedulePass()
      })
    })
  }

  async #moveAll(): Promise<void> {
    const { clock, retained, policies } = this.#parts
    if (this.#parts.scope.isClosed) return
    const slices = new WorkSlices(clock)
    const own = [...policies.topics()].filter((topic) => policies.of(topic).ownsExpiry)
    const all = this.#expiresAllTopics ? this.#parts.topics.all().map(({ name }) => name) : []
    const overdue = new Set(all.filter((name) => !isSystemTopic(name)))
    this.#expiresAllTopics = false
    for (const topic of new Set([...own, ...retained.parts.topics, ...overdue])) {
      if (slices.isDue(STEPS_PER_CLOCK_READ)) await slices.pause()
      if (this.#parts.scope.isClosed) return
      await this.#moveTopicStarts(topic, slices, overdue.has(topic)).catch((error) => this.#logFailure(error))
    }
    if (this.#parts.store.tier) await this.#moveInVolumes(slices)
  }

  /** Applies fileReservedTime daily to records in bucket volumes, which expire as a whole and can span weeks. */
  async #moveInVolumes(slices: WorkSlices): Promise<void> {
    const { policies, retained, scope, store, topics } = this.#parts
    const dayMs = (): number => Math.floor(store.expiryTime(store.keptMs) / DAY_MS) * DAY_MS
    const limitMs = dayMs()
    const volumes = store.segments.all.filter(
      ({ layout, members }) => members && layout.firstStoredMs < limitMs,
    )
    const rules = volumes.length > 0 ? store.retentionRules?.rules() : undefined
    const names = new Set(volumes.flatMap(({ runs }) => runs.map(({ topic }) => topic)))
    for (const name of [...names].filter((each) => rules?.expiryOf(each))) {
      const [topic, starts] = [topics.get(name), new Map<number, number>()]
      for (const queue of usedQueuesOf(this.#parts, name)) {
        starts.set(queue.queueId, this.#remote.of(queue, limitMs) ?? 0)
        if (slices.isDue(STEPS_PER_CLOCK_READ)) await slices.pause()
        if (scope.isClosed) return
      }
      if (!topic?.isDeleted && !policies.of(name).ownsExpiry && dayMs() >= limitMs)
        retained.starts.raise(name, starts)
    }
  }

  async #moveTopicStarts(name: string, slices: WorkSlices, isOverdue: boolean): Promise<void> {
    const { retained, policies, sizes, store, topics, views } = this.#parts
    const [topic, policy] = [topics.get(name), policies.of(name)]
    const { ownsExpiry, retentionBytes } = policy
    const retentionMs = keptMsOf(policy, ownsExpiry || isOverdue ? store.keptMs : Number.POSITIVE_INFINITY)
    const starts = new Map<number, number>()
    for (const queue of usedQueuesOf(this.#parts, name)) {
      const byTime = await this.#startOf(queue, policy, retentionMs)
      const bySize = Number.isFinite(retentionBytes)
        ? await sizes.startOffsetForSize(queue, retentionBytes, this.#remote)
        : 0
      // Never move the start offset past the records of an open transaction.
      starts.set(queue.queueId, Math.min(Math.max(byTime, bySize), views.of(queue, 'topic').stableEnd))
      if (slices.isDue(STEPS_PER_CLOCK_READ)) await slices.pause()
      if (this.#parts.scope.isClosed) return
    }
    if (!topic?.isDeleted && policies.of(name) === policy) retained.starts.raise(name, starts)
  }

  async #startOf(queue: ConsumeQueue, policy: TopicPolicy, retentionMs: number): Promise<number> {
    const { retained, store, views } = this.#parts
    const { start } = views.of(queue, 'topic')
    if (start === queue.maxOffset || retentionMs >= store.time.nowMs()) return start
    const limitMs = store.expiryTime(retentionMs)
    if (policy.countsFromRecords) return Math.max(start, this.#byRecordTime.of(queue, policy, limitMs))
    if ((this.#firstStoredMs.get(queue) ?? 0) >= limitMs) return start
    const { localStart } = queue
    const first = await retained.firstSince(queue, limitMs)
    const remote = first ? undefined : this.#remote.of(queue, limitMs)
    if (remote !== undefined) return Math.max(start, remote)
    const offset = first?.offset ?? (await this.#firstSince(queue, start, limitMs))
    const firstMs = first?.storedMs ?? (await store.search.storedMsAt(queue, offset)) ?? 0
    // Keep offsets of compacted or aborted records, or a consumer group at one of them would be out of range.
    const end =
      offset > localStart
        ? await beforeGap(store, queue, offset, store.sealed.remoteEnd(queue))
        : Math.min(offset, await retained.endBefore(queue, limitMs))
    // Give up if records were carried forward meanwhile: neither the search of the log nor that of the copies saw them.
    if (queue.localStart !== localStart) return start
    this.#firstStoredMs.set(queue, firstMs)
    return Math.max(start, end)
  }

  /** Finds the first unexpired offset. It rechecks earlier ones, as a damaged entry can mislead a binary search. */
  async #firstSince(queue: ConsumeQueue, start: number, limitMs: number): Promise<number> {
    const { search } = this.#parts.store
    const isKept = async (offset: number): Promise<boolean> =>
      ((await search.storedMsAt(queue, offset)) ?? limitMs) >= limitMs
    let first = await search.offsetByTime(queue, limitMs, 'LOWER')
    // Recheck only offsets in the log, because segments verify what they read.
    const from = Math.max(start, queue.logStart, queue.sealedEnd)
    for (let distance = 2; first - distance >= from; distance *= 2) {
      if (!(await isKept(first - distance))) continue
      first = await firstIndexAsync(from, first - distance, isKept)
      distance = 1
    }
    return first
  }

  #logFailure(error: unknown): void {
    if (!this.#parts.scope.isClosed)
      this.#parts.log.warn({ error: messageOf(error) }, 'could not update the start offsets of a topic')
  }
}
