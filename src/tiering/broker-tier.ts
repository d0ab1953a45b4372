import { StoreChangedError } from '../backup/live-log.ts'
import type { Bucket, ByteRange } from '../base/bucket.ts'
import { MqError, messageOf } from '../base/errors.ts'
import type { FileCatalogue } from '../base/file-catalogue.ts'
import type { Random, Timer } from '../base/host.ts'
import { waitUntil } from '../base/wait-until.ts'
import type { Broker, FeatureFactory } from '../broker/broker.ts'
import type { BrokerFeature, ReplicaKind, Takeover } from '../broker/tables/lifecycle/broker-feature.ts'
import type { Tiering, TierStatus } from '../broker/tables/tier/tier-status.ts'
import type { Segment } from '../store/segments/run.ts'
import { TIERED, type Tier } from '../store/segments/tier.ts'
import { ArchiveCatchUp } from './archive-catch-up.ts'
import { lastManifestNumberIn, readLatestManifest } from './format/manifest-log.ts'
import type { LoadedManifest } from './format/tier-manifest.ts'
import { HistoryAdopter } from './history-adopter.ts'
import { BucketOwnership } from './owner/ownership.ts'
import { probeBucket } from './owner/probe.ts'
import { archiveEndOf, CLAIM_REFUSALS } from './owner/verdict.ts'
import { BucketPublisher, SupersededError } from './upload/publisher.ts'

/** Short pause between tiering rounds: while a replica waits for new uploads, and as the first error backoff. */
const SHORT_PAUSE_MS = 1000
/** How long a shutdown waits for the last snapshot to be uploaded. */
const STOP_TIMEOUT_MS = 3000

export interface TierSettings {
  readonly intervalMs: number
  readonly deleteDelayMs: number
  readonly isSingleWriter: boolean
  readonly runsMax: number
}

interface BrokerTierParts {
  /** Opens a broker group's folder in the bucket. */
  readonly open: (folder: string) => Bucket
  readonly catalogue: FileCatalogue
  readonly settings: TierSettings
}

/** Returns the factory that adds tiered storage to each broker of a process. */
export function tierFeature(parts: BrokerTierParts): FeatureFactory {
  return { name: 'tiered storage', create: (broker) => new BrokerTier(broker, parts) }
}

/** A broker's tiered storage: periodic rounds in which it reads or writes its bucket (src/tiering/README.md). */
class BrokerTier implements BrokerFeature, Tier, Tiering {
  problem: string | undefined
  readonly #broker: Broker
  readonly #parts: BrokerTierParts
  readonly #bucket: Bucket
  readonly #random: Random
  readonly #ownership: BucketOwnership
  readonly #faultsByObject = new Map<string, { readonly at: number; readonly fault: string }>()
  #adopter: HistoryAdopter
  #publisher: BucketPublisher | undefined
  /** The newest manifest read from the bucket. `#groupManifest` is the newest one that this broker group wrote. */
  #latestManifest: LoadedManifest | undefined
  #groupManifest: LoadedManifest | undefined
  #isSlave = false
  #lastJob: Promise<unknown> = Promise.resolve()
  /** The timer for the next round. Undefined during a round. */
  #timer: Timer | undefined
  #isRoundRequested = false
  #roundRequestedMs = Number.NEGATIVE_INFINITY
  #failedRoundCount = 0
  /** When the last snapshot began. */
  #lastSnapshotMs: number | undefined
  #ledSinceMs = 0

  constructor(broker: Broker, parts: BrokerTierParts) {
    const { host, settings, store } = broker
    this.#broker = broker
    this.#parts = parts
    this.#bucket = parts.open(settings.brokerName)
    // Use the host's generator, not a fork: after a simulated restart, a fork would repeat the same object keys.
    this.#random = host.random
    this.#ownership = new BucketOwnership({
      broker,
      bucket: this.#bucket,
      random: this.#random,
      ...parts.settings,
    })
    this.#adopter = new HistoryAdopter(store, this.#bucket)
    store.tier = this
    broker.tiering = this
  }

  get isOn(): boolean {
    return this.#broker.store.features.state.used.includes(TIERED.name)
  }

  /** The publisher, or undefined during a bucket outage, so that sorting does not wait for uploads. */
  get #healthyPublisher(): BucketPublisher | undefined {
    return this.problem === undefined && !this.#broker.scope.isClosed ? this.#publisher : undefined
  }

  get sortedEnd(): number {
    return this.#groupManifest?.manifest.sortedEnd ?? 0
  }

  get deletionsFrom(): number {
    return Math.max(this.sortedEnd - 1, 0)
  }

  get refusal(): string | undefined {
    const { role, tierState } = this.#broker
    return tierState.claim?.isReplaced && !role.isSlave
      ? `${this.#bucket.url} ${CLAIM_REFUSALS.replaced}`
      : undefined
  }

  opened(): void {
    // Start the tiering rounds as soon as the store opens, because a master awaiting a repair gets no later call.
    this.#scheduleRound(this.#parts.settings.intervalMs)
  }

  follow(kind: ReplicaKind): void {
    this.#isSlave = kind === 'slave' && this.#broker.role.brokerId !== 0
    this.hurry()
  }

  start({ isElected }: Takeover): void {
    const { host, store } = this.#broker
    this.#ledSinceMs = host.clock.monoMs()
    try {
      this.#ownership.lead(isElected)
    } catch (error) {
      this.#reportProblem(messageOf(error))
    }
    store.tierChanged()
    this.#failedRoundCount = 0
    this.hurry()
  }

  /** Uploads a last snapshot at shutdown. Raft members skip that, because the next leader uploads the rest. */
  async stop(): Promise<void> {
    const { host, settings } = this.#broker
    if (!this.#publisher || this.problem !== undefined || settings.isRaftMember) return
    let isDone = false
    void this.#serialized(async () => {
      await this.#publisher?.confirmOwnership()
      if (this.#publisher?.isBehind) throw new MqError('busy', 'the log is not sorted as far as the bucket')
      await this.#publisher?.publishSnapshot()
    })
      .catch((error) =>
        host.log.warn({ error: messageOf(error) }, 'the bucket lacks the last messages until the next start'),
      )
      .finally(() => {
        isDone = true
      })
    await waitUntil(host.clock, () => isDone, STOP_TIMEOUT_MS)
  }

  close(): void {
    this.#bucket.close()
  }

  read(object: string, range: ByteRange): Promise<Buffer | undefined> {
    return this.#bucket.get(object, range)
  }

  reportRead(object: string, at: number, fault?: string): void {
    const known = this.#faultsByObject.get(object)
    if (fault !== undefined) this.#faultsByObject.set(object, { at, fault })
    else if (known?.at === at) this.#faultsByObject.delete(object)
    if (fault !== undefined && !known)
      this.#broker.host.log.error({}, `${this.#bucket.url}/${object} ${fault}. Run: ternmq tier verify`)
  }

  wasteful(liveBytes: ReadonlyMap<Segment, number>): Segment | undefined {
    return this.#healthyPublisher?.maintenance.segmentToRewrite(liveBytes)
  }

  async offer(segments: readonly Segment[]): Promise<void> {
    await this.#healthyPublisher?.offer(segments).catch((error) => this.#reportProblem(messageOf(error)))
  }

  async replace(segments: readonly Segment[]): Promise<void> {
    const publisher = this.#publisher
    await publisher?.replace(segments)
    if (!publisher || publisher !== this.#publisher)
      throw new MqError('busy', 'this broker does not own the bucket')
  }

  hurry(): void {
    if (this.#failedRoundCount > 0) return
    this.#roundRequestedMs = this.#broker.host.clock.monoMs()
    this.#isRoundRequested = true
    if (this.#timer) this.#scheduleRound(0)
  }

  async catchUp(): Promise<void> {
    if (this.#broker.tierState.claim?.owners.length && !this.#publisher)
      await this.#serialized(() => this.#readAndAdopt({ splitsVolumes: true }))
  }

  async fetchRest(): Promise<number> {
    const { store, tierState } = this.#broker
    const published = await readLatestManifest(this.#bucket, this.#latestManifest)
    // Reject an empty bucket that this group has used before, because it may only be an unmounted folder.
    if (!published && tierState.claim?.owners.length)
      throw new MqError('busy', `${this.#bucket.url} has no manifest, but this group has used a bucket`)
    const { end } = store.log
    const { snapshot, storeId } = published?.manifest ?? {}
    // Ignore a snapshot with a shorter log: a slave gets table changes before later messages, so it has them all.
    if (!snapshot || snapshot.isOutdated || storeId !== tierState.claim?.storeId || snapshot.log.end < end)
      return 0
    await new ArchiveCatchUp(this.#broker, this.#bucket, snapshot).fetch().catch((cause) => {
      throw new MqError('refused', `the archive is ahead of this store: ${messageOf(cause)}`, { cause })
    })
    return store.log.end - end
  }

  status(): TierStatus {
    const { host, role, store } = this.#broker
    const history = store.segments.all
      .filter(({ object }) => object !== undefined)
      .flatMap((segment) => [segment, ...(segment.members ?? [])])
    const archiveEnd = this.#groupManifest ? archiveEndOf(this.#groupManifest) : 0
    const leads = this.#publisher ? 'owner' : 'waiting'
    return {
      url: this.#bucket.url,
      role: role.isSlave ? 'replica' : leads,
      problem: this.problem ?? this.#publisher?.sweeper.problem,
      lagBytes: role.isSlave ? 0 : Math.max(store.confirmedEnd - (archiveEnd || store.log.minOffset), 0),
      lagMs: role.isSlave ? 0 : Math.round(host.clock.monoMs() - (this.#lastSnapshotMs ?? this.#ledSinceMs)),
      intervalMs: this.#parts.settings.intervalMs,
      historyBytes: history.reduce((sum, { bytes }) => sum + bytes, 0),
      archiveBytes:
        this.#groupManifest?.manifest.snapshot?.log.pieces.reduce((sum, { bytes }) => sum + bytes, 0) ?? 0,
      faults: [...history.map(({ object = '' }) => object), ...this.#adopter.unread.keys()].flatMap(
        (object) => this.#faultOf(object),
      ),
      requests: this.#bucket.requests,
    }
  }

  async probe(isReadOnly = false): Promise<string | undefined> {
    try {
      await lastManifestNumberIn(this.#bucket, this.#groupManifest?.manifest.number)
      if (this.#publisher && !isReadOnly)
        await probeBucket(this.#bucket, this.#random, this.#parts.settings.isSingleWriter)
      return undefined
    } catch (error) {
      return messageOf(error)
    }
  }

  #faultOf(object: string): string[] {
    const url = `${this.#bucket.url}/${object}`
    if (this.#publisher?.sweeper.lost.has(object)) return [`${url} is missing`]
    if (this.#adopter.unread.has(object)) return [`${url} is missing, or has a damaged directory`]
    const known = this.#faultsByObject.get(object)
    return known ? [`${url} ${known.fault}`] : []
  }

  /** Whether to keep waiting for an operator to restore unreadable objects, before local segments replace them. */
  #awaitsObjects(): boolean {
    const { clock, log } = this.#broker.host
    const { unread } = this.#adopter
    if ([...unread.values()].some((sinceMs) => clock.monoMs() - sinceMs < this.#parts.settings.deleteDelayMs))
      return true
    for (const object of unread.keys()) log.error({ object }, 'giving up a lost object of the bucket')
    return false
  }

  #scheduleRound(delayMs: number): void {
    this.#timer?.cancel()
    this.#timer = this.#broker.scope.after(delayMs, () => {
      this.#timer = undefined
      this.#isRoundRequested = false
      void this.#serialized(() => this.#round()).then((pauseMs) =>
        this.#scheduleRound(this.#isRoundRequested && this.#failedRoundCount === 0 ? 0 : pauseMs),
      )
    })
  }

  #serialized<Result>(job: () => Promise<Result>): Promise<Result> {
    const result = this.#lastJob.then(job)
    this.#lastJob = Promise.allSettled([result])
    return result
  }

  /** Runs one round, and returns the pause before the next one in milliseconds. */
  async #round(): Promise<number> {
    const { intervalMs } = this.#parts.settings
    try {
      const pauseMs = await (this.#broker.role.isSlave ? this.#replicaRound() : this.#ownerRound())
      this.#failedRoundCount = 0
      this.#reportProblem(undefined)
      return Math.min(pauseMs, intervalMs)
    } catch (error) {
      if (error instanceof SupersededError) this.#publisher = undefined
      if (error instanceof SupersededError || error instanceof StoreChangedError) return 0
      this.#reportProblem(messageOf(error))
      return Math.min(SHORT_PAUSE_MS * 2 ** this.#failedRoundCount++, intervalMs)
    }
  }

  async #replicaRound(): Promise<number> {
    const { intervalMs } = this.#parts.settings
    this.#ownership.follow(this.#isSlave, this.#groupManifest)
    await this.#readAndAdopt()
    // Poll sooner after this store has written segments, because the bucket's owner will soon upload the same range.
    return this.#broker.host.clock.monoMs() - this.#roundRequestedMs < intervalMs
      ? SHORT_PAUSE_MS
      : intervalMs
  }

  async #readAndAdopt({ splitsVolumes = false } = {}): Promise<void> {
    this.#latestManifest = await readLatestManifest(this.#bucket, this.#latestManifest)
    if (this.#latestManifest && this.#latestManifest.manifest.number >= this.#adopter.seenManifestNumber)
      await this.#adoptHistory(this.#latestManifest, splitsVolumes)
  }

  /** Adds the segments that a bucket manifest lists to the store, and returns whether the store now has them all. */
  async #adoptHistory(published: LoadedManifest, splitsVolumes = false): Promise<boolean> {
    const { scope, store } = this.#broker
    const sharedEnd = this.#ownership.sharedEndWith(published)
    if (sharedEnd === undefined || scope.isClosed) return false
    this.#groupManifest = published
    // Make the store catch up with the owner's sorting, or it would keep using objects that the owner deletes.
    if (this.sortedEnd > store.log.minOffset) store.tierChanged()
    return this.#adopter.apply(published, sharedEnd, splitsVolumes)
  }

  async #ownerRound(): Promise<number> {
    const { clock } = this.#broker.host
    const publisher = this.#publisher ?? (await this.#claimBucket())
    await publisher.confirmOwnership()
    await publisher.sweep()
    // Publish only once the store has all the bucket's segments, or the new list would lack some that others need.
    const isCurrent = (await this.#adoptHistory(publisher.published)) && !this.#awaitsObjects()
    const hasMore = isCurrent && (await publisher.publishHistory())
    await this.#adoptHistory(publisher.published)
    if (hasMore) return 0
    if (publisher.isBehind) return SHORT_PAUSE_MS
    const beganMs = clock.monoMs()
    const dueMs = (): number =>
      (this.#lastSnapshotMs ?? Number.NEGATIVE_INFINITY) + this.#parts.settings.intervalMs
    const { lacksCommitMarkers } = publisher
    if ((beganMs >= dueMs() || lacksCommitMarkers) && (await publisher.publishSnapshot()))
      this.#lastSnapshotMs = beganMs
    this.#groupManifest = publisher.published
    // Start the next round at once, because new segments were waiting for this snapshot's transaction markers.
    if (lacksCommitMarkers && !publisher.lacksCommitMarkers) return 0
    return Math.max(Math.ceil(dueMs() - clock.monoMs()), 0)
  }

  async #claimBucket(): Promise<BucketPublisher> {
    const [broker, bucket] = [this.#broker, this.#bucket]
    this.#ownership.lead()
    await this.#readAndAdopt()
    const claimed = await this.#ownership.claim(this.#latestManifest, this.#adopter.seenManifestNumber)
    // Import all the bucket's segments again, because other replicas may need some that this store has dropped.
    this.#adopter = new HistoryAdopter(broker.store, bucket)
    this.#publisher = new BucketPublisher({ ...this.#parts, broker, bucket, random: this.#random }, claimed)
    broker.store.tierChanged()
    broker.host.log.info(
      { url: bucket.url, epoch: claimed.manifest.epoch },
      'this broker now writes to the bucket',
    )
    return this.#publisher
  }

  #reportProblem(problem: string | undefined): void {
    const { host, scope } = this.#broker
    if (scope.isClosed || problem === this.problem) return
    if (problem === undefined) host.log.info({}, 'tiered storage works again')
    else if (this.problem === undefined || this.#failedRoundCount % 60 === 0)
      host.log.error({}, `tiered storage does not work: ${problem}`)
    this.problem = problem
  }
}
