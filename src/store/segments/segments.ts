import { MqError, messageOf } from '../../base/errors.ts'
import type { Host } from '../../base/host.ts'
import { runToEnd, type Steps } from '../../base/steps.ts'
import { WorkSlices } from '../../base/work-slices.ts'
import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import { HandlePool } from '../files/handle-pool.ts'
import type { StoreDirs } from '../store-settings.ts'
import {
  EMPTY_MANIFEST,
  entryOf,
  type Manifest,
  type ManifestEntry,
  type QueueStart,
  segmentOf,
} from './manifest.ts'
import { ManifestFile } from './manifest-file.ts'
import { RemoteSegments } from './remote-segments.ts'
import type { Run, Segment } from './run.ts'
import { RunChange, type SegmentChange } from './run-change.ts'
import { RunTable } from './run-table.ts'
import type { KeysOf } from './segment-builder.ts'
import { SegmentDamage } from './segment-damage.ts'
import { SegmentFolder } from './segment-folder.ts'
import { SegmentPieces } from './segment-pieces.ts'
import { SegmentReads } from './segment-reads.ts'
import { SegmentWriter, type WriterOptions } from './segment-writer.ts'
import type { Tier } from './tier.ts'

interface Parts {
  readonly host: Pick<Host, 'clock' | 'disk' | 'fileRepairs' | 'log' | 'random'>
  readonly place: StoreDirs
  readonly handles?: HandlePool
  readonly log?: { readonly minOffset: number; readonly end: number }
  /** End of the log when a topic was last deleted. */
  readonly deletedEnd?: (topic: string) => number | undefined
  /** Whether a queue's end offset has reached `offset`. */
  readonly reaches?: (queue: TopicQueue, offset: number) => boolean
  readonly hasReplicas?: () => boolean
  readonly tier?: () => Pick<Tier, 'deletionsFrom' | 'hurry' | 'reportRead' | 'read'> | undefined
  readonly keysOf?: KeysOf | undefined
  /** Called before any segment file or manifest is written. */
  readonly beforeUse?: () => void
}

const RUNS_PER_SLICE = 4096

/** The records of a store that were sorted by queue (src/store/segments/README.md). */
export class Segments {
  /** Log end when this process last removed aborted records from runs, based on the transaction markers before it. */
  decidedAt = 0
  readonly reads: SegmentReads
  readonly damage: SegmentDamage
  readonly remote: RemoteSegments
  readonly #parts: Parts
  readonly #handles: HandlePool
  readonly #folder: SegmentFolder
  readonly #manifestTwins: ManifestFile
  readonly #table: RunTable
  readonly #pieces: SegmentPieces
  /** Segment files of failed commits. The manifest on disk may list them until another commit succeeds. */
  readonly #filesOfFailedCommits = new Set<string>()
  /** Segments whose separate copy of the table of contents is missing or damaged, and must be written again. */
  #lackingDirectoryCopy: Segment[] = []
  #manifest: Manifest | undefined
  #lastJob: Promise<unknown> | undefined
  #lastCommit: Promise<unknown> | undefined
  #commitCount = 0
  readonly #externalJobs = new Set<Promise<void>>()
  #isStopping = false

  constructor(parts: Parts) {
    const { deletedEnd, hasReplicas = () => false, host, place } = parts
    this.#parts = parts
    this.#handles = parts.handles ?? new HandlePool(host.disk)
    this.#folder = new SegmentFolder(host, place, this.#handles)
    this.#manifestTwins = new ManifestFile(host.disk, place.rootDir)
    this.#table = new RunTable(({ lastPosition, topic }) => lastPosition < (deletedEnd?.(topic) ?? -1))
    this.#pieces = new SegmentPieces(this.#folder, {
      clock: host.clock,
      reader: () => parts.tier?.(),
      onDamaged: (segment) => this.remote.dropDamaged(segment),
    })
    this.damage = new SegmentDamage(host.log, hasReplicas)
    this.remote = new RemoteSegments({
      log: host.log,
      random: host.random,
      table: this.#table,
      folder: this.#folder,
      damage: this.damage,
      prepare: () => this.#prepareFirstWrite(),
    })
    this.reads = new SegmentReads({
      clock: host.clock,
      table: this.#table,
      folder: this.#folder,
      pieces: this.#pieces,
      damage: this.damage,
    })
  }

  get all(): readonly Segment[] {
    return this.#table.segments
  }

  get isEmpty(): boolean {
    return this.all.length === 0
  }

  /** The segments that have a file on this machine. */
  get local(): readonly Segment[] {
    return this.all.filter(({ isRemote }) => !isRemote)
  }

  /** Total size of the local segment files. */
  get bytes(): number {
    return this.local.reduce((sum, { bytes }) => sum + bytes, 0)
  }

  get expiredEnd(): number | undefined {
    return this.#manifest?.expiredEnd
  }

  /** The current manifest; each commit replaces it. Undefined if the store has never written segments. */
  get manifest(): Manifest | undefined {
    return this.#manifest
  }

  get notes(): Manifest['notes'] {
    return (this.#manifest ?? EMPTY_MANIFEST).notes
  }

  get isClosed(): boolean {
    return this.#folder.isClosed
  }

  /** Paths of the segments whose file is missing or empty. */
  missingPaths(): string[] {
    const folder = this.#folder
    return this.damage.needingRewrite.flatMap(({ name }) =>
      folder.sizeOf(name) === 0 ? folder.pathOf(name) : [],
    )
  }

  /** The runs of each queue that has some. */
  *queues(): Generator<readonly Run[]> {
    for (const queue of this.#table.queues()) if (this.runsOf(queue).length > 0) yield queue.runs
  }

  topics(): string[] {
    return [...this.#table.topics.keys()].filter((topic) => this.queueIdsOf(topic).length > 0)
  }

  queueIdsOf(topic: string): number[] {
    const queueIds = [...(this.#table.topics.get(topic)?.keys() ?? [])]
    return queueIds.filter((queueId) => this.sealedEnd({ topic, queueId }) > 0)
  }

  /** Whether the manifest has any runs of this queue, or a start offset for it. */
  knows(queue: TopicQueue): boolean {
    return this.#table.findLive(queue) !== undefined
  }

  /** A queue's runs, ascending by offset and without overlaps. */
  runsOf(queue: TopicQueue): readonly Run[] {
    return this.#table.runsOf(queue)
  }

  /** Queue offset at which the queue's runs end, or 0. Earlier offsets are read from segments, not from the log. */
  sealedEnd(queue: TopicQueue): number {
    return this.runsOf(queue).at(-1)?.end ?? 0
  }

  /** A queue's runs that still have transaction markers and aborted records (`UNDECIDED`), ascending. */
  undecidedOf(queue: TopicQueue): readonly Run[] {
    return this.#table.undecidedOf(queue)
  }

  /** For each queue, its first run that has unresolved transactions, if there is one. */
  firstUndecided(): Run[] {
    return [...this.#table.queues()].flatMap((queue) => this.undecidedOf(queue)[0] ?? [])
  }

  /** The start offset that the manifest has for a queue whose first messages were deleted; otherwise 0. */
  raisedStartOf(queue: TopicQueue): number {
    return this.#table.findLive(queue)?.start?.offset ?? 0
  }

  /** First offset of a queue on this machine. */
  startOf(queue: TopicQueue & { readonly maxOffset: number }, logStart: number): number {
    const sealed = this.#table.findLive(queue)
    if (!sealed) return logStart
    return Math.min(sealed.runs[0]?.from ?? Math.max(sealed.start?.offset ?? 0, logStart), queue.maxOffset)
  }

  /** Log offset from which on topic deletions must be remembered, because segments still have the deleted records. */
  deletionsNeededFrom(): number {
    const { deletedEnd, log } = this.#parts
    let from = Math.min(log?.minOffset ?? 0, this.#parts.tier?.()?.deletionsFrom ?? Number.POSITIVE_INFINITY)
    for (const queue of this.#table.queues())
      if (this.#table.isHidden(queue)) from = Math.min(from, (deletedEnd?.(queue.topic) ?? 0) - 1)
    return from
  }

  /**
   * Reads the manifest and the directories, and completes what a crash has interrupted.
   * @throws MqError storeUnreadable
   */
  *opening(): Steps {
    yield* this.#loading()
    if (!this.#manifest) return
    const { fileRepairs, log } = this.#parts.host
    try {
      this.#folder.makeDirs()
      this.#manifestTwins.syncFound()
      const damaged = this.#manifestTwins.findDamaged()
      // Rewrite both copies even if they look equal: after a failed sync, the device may have other content.
      this.#manifestTwins.writeSync(this.#manifest)
      for (const path of damaged) fileRepairs?.add(path)
      this.#deleteUnlistedFiles()
      for (const segment of this.#lackingDirectoryCopy.splice(0)) yield this.repairDirectoryCopy(segment)
    } catch (error) {
      log.warn({ error: messageOf(error) }, 'could not write the manifest of the segments; retrying later')
      for (const name of this.#folder.list()) this.#filesOfFailedCommits.add(name)
    }
  }

  /** Resolves when no commit is under way. */
  async settled(): Promise<void> {
    while (this.#commitCount > 0) await this.#lastCommit
  }

  /**
   * Runs a disk job and makes `stop` wait for it, because a reopened store may use the same files.
   * @throws MqError shuttingDown after `stop`
   */
  async beforeStop(job: () => Promise<void>): Promise<void> {
    if (this.#isStopping) throw new MqError('shuttingDown', 'the store is being closed')
    const work = job()
    this.#externalJobs.add(work)
    await work.finally(() => this.#externalJobs.delete(work))
  }

  /** Waits for commits, and for the jobs of `beforeStop`. */
  async stop(): Promise<void> {
    this.#isStopping = true
    if (this.#externalJobs.size > 0) await Promise.allSettled(this.#externalJobs)
    await this.settled()
  }

  close(): void {
    this.#folder.isClosed = true
    if (!this.#parts.handles) this.#handles.closeAll()
  }

  /** Runs a job after the earlier ones, so that the runs that it has read are still valid at its commit. */
  exclusive<Result>(job: () => Promise<Result>): Promise<Result> {
    const result = Promise.resolve(this.#lastJob).then(job)
    this.#lastJob = Promise.allSettled([result])
    return result
  }

  /** The second argument has the parameters of its `WorkSlices`. */
  writer(options: WriterOptions, { stepsPerSlice = RUNS_PER_SLICE, isBulk = false } = {}): SegmentWriter {
    const { host, keysOf } = this.#parts
    const slices = new WorkSlices(host.clock, stepsPerSlice, isBulk)
    const { isDeleted } = this.#table
    return new SegmentWriter(
      {
        folder: this.#folder,
        slices,
        random: host.random,
        keysOf,
        isDeleted,
        prepare: () => this.#prepareFirstWrite(),
      },
      options,
    )
  }

  /**
   * Makes a change durable, shows it to readers, and deletes the files without runs.
   * @throws the disk's error. Readers see no change then, but the next start may find all of it
   */
  async commit(change: SegmentChange): Promise<void> {
    const steps = this.#planChange(change, this.#startsOf(change))
    await this.#runCommitSerially(async () => {
      const slices = new WorkSlices(this.#parts.host.clock, RUNS_PER_SLICE)
      let step = steps.next()
      for (; !step.done; step = steps.next()) if (slices.isDue()) await slices.pause()
      const { manifest, runs } = step.value
      this.#prepareFor(change)
      await this.#manifestTwins.write(manifest)
      this.#onCommitted(manifest, runs.apply())
    })
    if (change.add?.length) this.#parts.tier?.()?.hurry()
    await this.#folder.sweep()
  }

  /** Like `commit`, but synchronous. No other commit may be under way. */
  commitSync(change: SegmentChange): void {
    this.#throwIfCommitting()
    const { manifest, runs } = runToEnd(this.#planChange(change, this.#startsOf(change)))
    this.#prepareFor(change)
    this.#manifestTwins.writeSync(manifest)
    this.#onCommitted(manifest, runs.apply())
    this.#folder.sweepSync()
  }

  /** Writes the manifest again if a copy is damaged. */
  async repairManifest(): Promise<void> {
    await this.#runCommitSerially(async () => {
      const manifest = this.#manifest
      const damaged = manifest ? this.#manifestTwins.findDamaged() : []
      if (!manifest || damaged.length === 0) return
      this.#folder.makeDirs()
      await this.#manifestTwins.write(manifest)
      for (const path of damaged) this.#reportRepairedFile(path)
    })
  }

  /** Rewrites the separate copy of a segment's table of contents if it is damaged. */
  repairDirectoryCopy(segment: Segment): void {
    if (segment.named.length === 0) return
    for (const path of this.#folder.copyDirectory(entryOf(segment))) this.#reportRepairedFile(path)
  }

  #reportRepairedFile(path: string): void {
    const { fileRepairs, log } = this.#parts.host
    log.warn({ path }, 'the file was damaged or missing; restored it from its copy')
    fileRepairs?.add(path)
  }

  *#loading(): Steps {
    const manifest = this.#manifestTwins.read()
    // The first manifest is durable before the first segment is created, so segments without one mean it is lost.
    if (!manifest && this.#folder.list().size > 0) throw this.#manifestTwins.lostError()
    if (!manifest) return
    const segments: Segment[] = []
    this.#lackingDirectoryCopy = []
    for (const entry of manifest.segments) {
      segments.push(this.#segmentOf(entry))
      yield
    }
    this.#fill(manifest, segments)
  }

  #segmentOf(entry: ManifestEntry): Segment {
    const { directory, isCopied } = this.#folder.directoryOf(entry)
    const segment = segmentOf(entry, directory, this.#table.isDeleted)
    segment.isRemote = this.#folder.isRemote(entry)
    if (!isCopied) this.#lackingDirectoryCopy.push(segment)
    return segment
  }

  #fill(manifest: Manifest, segments: readonly Segment[]): void {
    const dropped = this.all
    this.#table.fill(segments, manifest.starts)
    this.#onCommitted(manifest, dropped)
    for (const segment of this.local) {
      const bytes = this.#folder.sizeOf(segment.name)
      if (bytes < segment.bytes) this.damage.markTablesDamaged(segment)
      // The file is so short that no table is left, so all its runs count as damaged.
      if (bytes <= segment.layout.recordBytes)
        for (const run of segment.named) if (run.bytes > 0) this.damage.add(run, run)
    }
  }

  #startsOf({ starts = [] }: SegmentChange): QueueStart[] {
    const { deletedEnd, log, reaches } = this.#parts
    const lastPosition = (log?.end ?? Number.MAX_SAFE_INTEGER) - 1
    // Ignore a start offset beyond its queue's end: the topic was recreated, and its new messages must stay visible.
    const reached = starts.filter(
      (start) => deletedEnd?.(start.topic) === undefined || reaches?.(start, start.offset),
    )
    return reached.map(({ offset, queueId, topic }) => ({ topic, queueId, offset, lastPosition }))
  }

  *#planChange(
    change: SegmentChange,
    starts: readonly QueueStart[],
  ): Steps<{ manifest: Manifest; runs: RunChange }> {
    const runs = new RunChange(this.#table)
    yield* runs.forgetBefore(this.#parts.log?.minOffset ?? 0)
    yield* runs.stage(change, starts)
    const { expiredEnd = this.expiredEnd, notes } = change
    return { runs, manifest: { ...(yield* runs.result()), expiredEnd, notes: { ...this.notes, ...notes } } }
  }

  #prepareFirstWrite(): void {
    this.#folder.throwIfClosed()
    this.#parts.beforeUse?.()
    if (this.#manifest) return
    if (this.#manifestTwins.read()?.segments.length)
      throw new MqError('internal', `${this.#manifestTwins.dir} names segments that were not loaded`)
    this.#folder.makeDirs()
    this.#manifestTwins.writeSync(EMPTY_MANIFEST)
    this.#manifest = EMPTY_MANIFEST
  }

  #prepareFor({ add = [] }: SegmentChange): void {
    this.#prepareFirstWrite()
    for (const { name } of add) {
      if (!this.#folder.uncommitted.delete(name) && !this.#filesOfFailedCommits.has(name))
        throw new MqError('internal', `the segment ${name} was committed or deleted before`)
      this.#filesOfFailedCommits.add(name)
    }
  }

  #onCommitted(manifest: Manifest, dropped: readonly Segment[]): void {
    const { obsolete } = this.#folder
    this.#manifest = manifest
    this.#pieces.onSegmentsDropped(dropped)
    for (const segment of dropped) this.damage.forget(segment)
    for (const name of [...this.#filesOfFailedCommits, ...dropped.map((segment) => segment.name)])
      obsolete.add(name)
    for (const { name } of this.all) obsolete.delete(name)
    this.#filesOfFailedCommits.clear()
  }

  #deleteUnlistedFiles(): void {
    const folder = this.#folder
    const named = new Set(this.all.map(({ name }) => name))
    for (const name of folder.list())
      if (!named.has(name) && !folder.uncommitted.has(name)) folder.obsolete.add(name)
    folder.sweepSync()
  }

  #runCommitSerially(write: () => Promise<void>): Promise<void> {
    this.#commitCount++
    const done = Promise.resolve(this.#lastCommit)
      .then(write)
      .finally(() => this.#commitCount--)
    this.#lastCommit = Promise.allSettled([done])
    return done
  }

  #throwIfCommitting(): void {
    if (this.#commitCount > 0) throw new MqError('busy', 'the manifest of the segments is being written')
  }
}
