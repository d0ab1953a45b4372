import { StoreMoved } from '../backup/live-log.ts'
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
import { Adoption } from './adoption.ts'
import { ArchivedRest } from './archived-rest.ts'
import { lastNumberIn, readPublished } from './format/manifest-log.ts'
import type { Published } from './format/tier-manifest.ts'
import { Ownership } from './owner/ownership.ts'
import { probeBucket } from './owner/probe.ts'
import { archiveEndOf, REFUSALS } from './owner/verdict.ts'
import { Publisher, Superseded } from './upload/publisher.ts'

/** Pause of a replica that waits for history, and the first one after an error. */
const SHORT_MS = 1000
/** Time that a stop gives to the last snapshot. */
const STOP_MS = 3000

export interface TierSettings {
  readonly intervalMs: number
  readonly deleteDelayMs: number
  readonly isSingleWriter: boolean
  readonly runsMax: number
}

interface Parts {
  /** Opens the folder of a broker name. */
  readonly open: (folder: string) => Bucket
  readonly catalogue: FileCatalogue
  readonly settings: TierSettings
}

/** Gives each broker of a process its bucket. */
export function tierFeature(parts: Parts): FeatureFactory {
  return { name: 'tiered storage', create: (broker) => new BrokerTier(broker, parts) }
}

/** Runs the rounds in which a broker follows or writes its bucket (docs/internals/tiering.md). */
class BrokerTier implements BrokerFeature, Tier, Tiering {
  problem: string | undefined
  readonly #broker: Broker
  readonly #parts: Parts
  readonly #bucket: Bucket
  readonly #random: Random
  readonly #ownership: Ownership
  readonly #faults = new Map<string, { readonly at: number; readonly fault: string }>()
  #adoption: Adoption
  #publisher: Publisher | undefined
  /** The last manifest that was read, and the last one of this group. */
  #read: Published | undefined
  #own: Published | undefined
  #isSlave = false
  #lastJob: Promise<unknown> = Promise.resolve()
  /** Undefined during a round. */
  #timer: Timer | undefined
  #isHurried = false
  #hurriedMs = Number.NEGATIVE_INFINITY
  #failures = 0
  /** When the last snapshot began. */
  #savedMs: number | undefined
  #ledSinceMs = 0

  constructor(broker: Broker, parts: Parts) {
    const { host, settings, store } = broker
    this.#broker = broker
    this.#parts = parts
    this.#bucket = parts.open(settings.brokerName)
    // a fork would repeat its keys after a restart of a simulated broker
    this.#random = host.random
    this.#ownership = new Ownership({ broker, bucket: this.#bucket, random: this.#random, ...parts.settings })
    this.#adoption = new Adoption(store, this.#bucket)
    store.tier = this
    broker.tiering = this
  }

  get isOn(): boolean {
    return this.#broker.store.features.state.used.includes(TIERED.name)
  }

  /** Undefined during an outage, so that sorting does not wait for it. */
  get #writing(): Publisher | undefined {
    return this.problem === undefined && !this.#broker.scope.isClosed ? this.#publisher : undefined
  }

  get sortedEnd(): number {
    return this.#own?.manifest.sortedEnd ?? 0
  }

  get deletionsFrom(): number {
    return Math.max(this.sortedEnd - 1, 0)
  }

  get refusal(): string | undefined {
    const { role, tierState } = this.#broker
    return tierState.claim?.isReplaced && !role.isSlave
      ? `${this.#bucket.url} ${REFUSALS.replaced}`
      : undefined
  }

  opened(): void {
    // a master that waits for a repair is neither started nor a slave
    this.#arm(this.#parts.settings.intervalMs)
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
      this.#report(messageOf(error))
    }
    store.tierChanged()
    this.#failures = 0
    this.hurry()
  }

  /** A Raft group has another leader for that. */
  async stop(): Promise<void> {
    const { host, settings } = this.#broker
    if (!this.#publisher || this.problem !== undefined || settings.isRaftMember) return
    let isDone = false
    void this.#inTurn(async () => {
      await this.#publisher?.confirm()
      if (this.#publisher?.isBehind) throw new MqError('busy', 'the log is not sorted as far as the bucket')
      await this.#publisher?.publishSnapshot()
    })
      .catch((error) =>
        host.log.warn({ error: messageOf(error) }, 'the bucket lacks the last messages until the next start'),
      )
      .finally(() => {
        isDone = true
      })
    await waitUntil(host.clock, () => isDone, STOP_MS)
  }

  close(): void {
    this.#bucket.close()
  }

  read(object: string, range: ByteRange): Promise<Buffer | undefined> {
    return this.#bucket.get(object, range)
  }

  noteRead(object: string, at: number, fault?: string): void {
    const known = this.#faults.get(object)
    if (fault !== undefined) this.#faults.set(object, { at, fault })
    else if (known?.at === at) this.#faults.delete(object)
    if (fault !== undefined && !known)
      this.#broker.host.log.error({}, `${this.#bucket.url}/${object} ${fault}. Run: ternmq tier verify`)
  }

  wasteful(liveBytes: ReadonlyMap<Segment, number>): Segment | undefined {
    return this.#writing?.upkeep.wasteful(liveBytes)
  }

  async offer(segments: readonly Segment[]): Promise<void> {
    await this.#writing?.offer(segments).catch((error) => this.#report(messageOf(error)))
  }

  async replace(segments: readonly Segment[]): Promise<void> {
    const publisher = this.#publisher
    await publisher?.replace(segments)
    if (!publisher || publisher !== this.#publisher)
      throw new MqError('busy', 'this broker does not own the bucket')
  }

  hurry(): void {
    if (this.#failures > 0) return
    this.#hurriedMs = this.#broker.host.clock.monoMs()
    this.#isHurried = true
    if (this.#timer) this.#arm(0)
  }

  async catchUp(): Promise<void> {
    if (this.#broker.tierState.claim?.owners.length && !this.#publisher)
      await this.#inTurn(() => this.#look({ splitsVolumes: true }))
  }

  async fetchRest(): Promise<number> {
    const { store, tierState } = this.#broker
    const published = await readPublished(this.#bucket, this.#read)
    // a folder that is not mounted looks empty
    if (!published && tierState.claim?.owners.length)
      throw new MqError('busy', `${this.#bucket.url} has no manifest, but this group has used a bucket`)
    const { end } = store.log
    const { snapshot, storeId } = published?.manifest ?? {}
    // changes of tables reach a slave before the messages that follow them
    if (!snapshot || snapshot.isOutdated || storeId !== tierState.claim?.storeId || snapshot.log.end < end)
      return 0
    await new ArchivedRest(this.#broker, this.#bucket, snapshot).fetch().catch((cause) => {
      throw new MqError('refused', `the archive is ahead of this store: ${messageOf(cause)}`, { cause })
    })
    return store.log.end - end
  }

  status(): TierStatus {
    const { host, role, store } = this.#broker
    const history = store.segments.all
      .filter(({ object }) => object !== undefined)
      .flatMap((segment) => [segment, ...(segment.members ?? [])])
    const archiveEnd = this.#own ? archiveEndOf(this.#own) : 0
    const leads = this.#publisher ? 'owner' : 'waiting'
    return {
      url: this.#bucket.url,
      role: role.isSlave ? 'replica' : leads,
      problem: this.problem ?? this.#publisher?.sweeper.problem,
      lagBytes: role.isSlave ? 0 : Math.max(store.confirmedEnd - (archiveEnd || store.log.minOffset), 0),
      lagMs: role.isSlave ? 0 : Math.round(host.clock.monoMs() - (this.#savedMs ?? this.#ledSinceMs)),
      intervalMs: this.#parts.settings.intervalMs,
      historyBytes: history.reduce((sum, { bytes }) => sum + bytes, 0),
      archiveBytes: this.#own?.manifest.snapshot?.log.pieces.reduce((sum, { bytes }) => sum + bytes, 0) ?? 0,
      faults: [...history.map(({ object = '' }) => object), ...this.#adoption.unread.keys()].flatMap(
        (object) => this.#faultOf(object),
      ),
      requests: this.#bucket.requests,
    }
  }

  async probe(isReadOnly = false): Promise<string | undefined> {
    try {
      await lastNumberIn(this.#bucket, this.#own?.manifest.number)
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
    if (this.#adoption.unread.has(object)) return [`${url} is missing, or has a damaged directory`]
    const known = this.#faults.get(object)
    return known ? [`${url} ${known.fault}`] : []
  }

  /** An operator can put back an object that this store has not adopted. After some time, its own runs replace that. */
  #awaitsObjects(): boolean {
    const { clock, log } = this.#broker.host
    const { unread } = this.#adoption
    if ([...unread.values()].some((sinceMs) => clock.monoMs() - sinceMs < this.#parts.settings.deleteDelayMs))
      return true
    for (const object of unread.keys()) log.error({ object }, 'giving up a lost object of the bucket')
    return false
  }

  #arm(delayMs: number): void {
    this.#timer?.cancel()
    this.#timer = this.#broker.scope.after(delayMs, () => {
      this.#timer = undefined
      this.#isHurried = false
      void this.#inTurn(() => this.#round()).then((pauseMs) =>
        this.#arm(this.#isHurried && this.#failures === 0 ? 0 : pauseMs),
      )
    })
  }

  #inTurn<Result>(job: () => Promise<Result>): Promise<Result> {
    const result = this.#lastJob.then(job)
    this.#lastJob = Promise.allSettled([result])
    return result
  }

  /** @returns the pause before the next one */
  async #round(): Promise<number> {
    const { intervalMs } = this.#parts.settings
    try {
      const pauseMs = await (this.#broker.role.isSlave ? this.#followRound() : this.#leadRound())
      this.#failures = 0
      this.#report(undefined)
      return Math.min(pauseMs, intervalMs)
    } catch (error) {
      if (error instanceof Superseded) this.#publisher = undefined
      if (error instanceof Superseded || error instanceof StoreMoved) return 0
      this.#report(messageOf(error))
      return Math.min(SHORT_MS * 2 ** this.#failures++, intervalMs)
    }
  }

  async #followRound(): Promise<number> {
    const { intervalMs } = this.#parts.settings
    this.#ownership.follow(this.#isSlave, this.#own)
    await this.#look()
    // the owner uploads what this replica has just sorted
    return this.#broker.host.clock.monoMs() - this.#hurriedMs < intervalMs ? SHORT_MS : intervalMs
  }

  async #look({ splitsVolumes = false } = {}): Promise<void> {
    this.#read = await readPublished(this.#bucket, this.#read)
    if (this.#read && this.#read.manifest.number >= this.#adoption.seenNumber)
      await this.#adopt(this.#read, splitsVolumes)
  }

  /** @returns whether the store has all of its history */
  async #adopt(published: Published, splitsVolumes = false): Promise<boolean> {
    const { scope, store } = this.#broker
    const sharedEnd = this.#ownership.sharedEndWith(published)
    if (sharedEnd === undefined || scope.isClosed) return false
    this.#own = published
    // until it has sorted as far, it keeps the runs of objects that the owner deletes
    if (this.sortedEnd > store.log.minOffset) store.tierChanged()
    return this.#adoption.apply(published, sharedEnd, splitsVolumes)
  }

  async #leadRound(): Promise<number> {
    const { clock } = this.#broker.host
    const publisher = this.#publisher ?? (await this.#claim())
    await publisher.confirm()
    await publisher.sweep()
    // until then, a new list would lack segments that other replicas rely on
    const isCurrent = (await this.#adopt(publisher.published)) && !this.#awaitsObjects()
    const hasMore = isCurrent && (await publisher.publishHistory())
    await this.#adopt(publisher.published)
    if (hasMore) return 0
    if (publisher.isBehind) return SHORT_MS
    const beganMs = clock.monoMs()
    const dueMs = (): number => (this.#savedMs ?? Number.NEGATIVE_INFINITY) + this.#parts.settings.intervalMs
    const { lacksMarkers } = publisher
    if ((beganMs >= dueMs() || lacksMarkers) && (await publisher.publishSnapshot())) this.#savedMs = beganMs
    this.#own = publisher.published
    // the history has waited for this snapshot
    if (lacksMarkers && !publisher.lacksMarkers) return 0
    return Math.max(Math.ceil(dueMs() - clock.monoMs()), 0)
  }

  async #claim(): Promise<Publisher> {
    const [broker, bucket] = [this.#broker, this.#bucket]
    this.#ownership.lead()
    await this.#look()
    const claimed = await this.#ownership.claim(this.#read, this.#adoption.seenNumber)
    // what this store has dropped as a replica may be alive for the others
    this.#adoption = new Adoption(broker.store, bucket)
    this.#publisher = new Publisher({ ...this.#parts, broker, bucket, random: this.#random }, claimed)
    broker.store.tierChanged()
    broker.host.log.info(
      { url: bucket.url, epoch: claimed.manifest.epoch },
      'this broker now writes to the bucket',
    )
    return this.#publisher
  }

  #report(problem: string | undefined): void {
    const { host, scope } = this.#broker
    if (scope.isClosed || problem === this.problem) return
    if (problem === undefined) host.log.info({}, 'tiered storage works again')
    else if (this.problem === undefined || this.#failures % 60 === 0)
      host.log.error({}, `tiered storage does not work: ${problem}`)
    this.problem = problem
  }
}
