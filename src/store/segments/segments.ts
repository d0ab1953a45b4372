import { MqError, messageOf } from '../../base/errors.ts'
import type { Host } from '../../base/host.ts'
import { runToEnd, type Steps } from '../../base/steps.ts'
import { WorkSlices } from '../../base/work-slices.ts'
import type { TopicQueue } from '../../protocol/model/topic-queue.ts'
import { HandlePool } from '../files/handle-pool.ts'
import type { StorePlace } from '../store-settings.ts'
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
  readonly place: StorePlace
  readonly handles?: HandlePool
  readonly log?: { readonly minOffset: number; readonly end: number }
  /** End of the log when a topic was last deleted. */
  readonly deletedEnd?: (topic: string) => number | undefined
  /** Whether a queue has come as far as an offset. */
  readonly reaches?: (queue: TopicQueue, offset: number) => boolean
  readonly hasReplicas?: () => boolean
  readonly tier?: () => Pick<Tier, 'deletionsFrom' | 'hurry' | 'noteRead' | 'read'> | undefined
  readonly keysOf?: KeysOf | undefined
  /** Called before anything is written. */
  readonly beforeUse?: () => void
}

const RUNS_PER_SLICE = 4096

/** The records of a store that were sorted by queue (docs/internals/segments.md). */
export class Segments {
  /** End of the log when this process last replaced undecided runs. Their successors depend on the markers before it. */
  decidedAt = 0
  readonly reads: SegmentReads
  readonly damage: SegmentDamage
  readonly remote: RemoteSegments
  readonly #parts: Parts
  readonly #handles: HandlePool
  readonly #folder: SegmentFolder
  readonly #copies: ManifestFile
  readonly #table: RunTable
  readonly #pieces: SegmentPieces
  /** Files of failed commits. The disk may name them until another commit succeeds. */
  readonly #doubted = new Set<string>()
  /** Segments whose directory has no intact copy. */
  #uncopied: Segment[] = []
  #manifest: Manifest | undefined
  #lastJob: Promise<unknown> | undefined
  #lastCommit: Promise<unknown> | undefined
  #commitCount = 0
  readonly #awaited = new Set<Promise<void>>()
  #isStopping = false

  constructor(parts: Parts) {
    const { deletedEnd, hasReplicas = () => false, host, place } = parts
    this.#parts = parts
    this.#handles = parts.handles ?? new HandlePool(host.disk)
    this.#folder = new SegmentFolder(host, place, this.#handles)
    this.#copies = new ManifestFile(host.disk, place.rootDir)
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
      prepare: () => this.#prepare(),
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

  /** Those that have a file on this machine. */
  get local(): readonly Segment[] {
    return this.all.filter(({ isRemote }) => !isRemote)
  }

  /** Size of `local`. */
  get bytes(): number {
    return this.local.reduce((sum, { bytes }) => sum + bytes, 0)
  }

  get expiredEnd(): number | undefined {
    return this.#manifest?.expiredEnd
  }

  /** Each commit replaces it. Undefined if the store has never sorted. */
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
    return this.damage.worn.flatMap(({ name }) => (folder.sizeOf(name) === 0 ? folder.pathOf(name) : []))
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

  /** Whether a queue has runs, or a raised start. */
  knows(queue: TopicQueue): boolean {
    return this.#table.visible(queue) !== undefined
  }

  /** Ascending and disjoint. */
  runsOf(queue: TopicQueue): readonly Run[] {
    return this.#table.runsOf(queue)
  }

  /** Segments serve the offsets before this one, also if the log has them. 0 if the queue has no run. */
  sealedEnd(queue: TopicQueue): number {
    return this.runsOf(queue).at(-1)?.end ?? 0
  }

  /** Ascending. See `UNDECIDED`. */
  undecidedOf(queue: TopicQueue): readonly Run[] {
    return this.#table.undecidedOf(queue)
  }

  /** The first undecided run of each queue that has one. */
  firstUndecided(): Run[] {
    return [...this.#table.queues()].flatMap((queue) => this.undecidedOf(queue)[0] ?? [])
  }

  /** No run can begin before this offset, which a commit has set. */
  raisedStartOf(queue: TopicQueue): number {
    return this.#table.visible(queue)?.start?.offset ?? 0
  }

  /** First offset of a queue on this machine. */
  startOf(queue: TopicQueue & { readonly maxOffset: number }, logStart: number): number {
    const sealed = this.#table.visible(queue)
    if (!sealed) return logStart
    return Math.min(sealed.runs[0]?.from ?? Math.max(sealed.start?.offset ?? 0, logStart), queue.maxOffset)
  }

  /** Deletions of topics after this log position still hide something, and must not be forgotten. */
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
      this.#copies.syncFound()
      const damaged = this.#copies.findDamaged()
      // also if the copies look equal: after a failed sync, the device may have other content
      this.#copies.writeSync(this.#manifest)
      for (const path of damaged) fileRepairs?.add(path)
      this.#sweepUnnamed()
      for (const segment of this.#uncopied.splice(0)) yield this.mendDirectory(segment)
    } catch (error) {
      log.warn({ error: messageOf(error) }, 'could not write the manifest of the segments; retrying later')
      for (const name of this.#folder.list()) this.#doubted.add(name)
    }
  }

  /** Resolves when no commit is under way. */
  async settled(): Promise<void> {
    while (this.#commitCount > 0) await this.#lastCommit
  }

  /**
   * Runs disk work for a caller outside of the store. The next store of this process may use the same files.
   * @throws MqError shuttingDown after `stop`
   */
  async beforeStop(job: () => Promise<void>): Promise<void> {
    if (this.#isStopping) throw new MqError('shuttingDown', 'the store is being closed')
    const work = job()
    this.#awaited.add(work)
    await work.finally(() => this.#awaited.delete(work))
  }

  /** Waits for commits, and for the jobs of `beforeStop`. */
  async stop(): Promise<void> {
    this.#isStopping = true
    if (this.#awaited.size > 0) await Promise.allSettled(this.#awaited)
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

  writer(options: WriterOptions, stepsPerSlice = RUNS_PER_SLICE): SegmentWriter {
    const { host, keysOf } = this.#parts
    const slices = new WorkSlices(host.clock, stepsPerSlice)
    const { isDeleted } = this.#table
    return new SegmentWriter(
      {
        folder: this.#folder,
        slices,
        random: host.random,
        keysOf,
        isDeleted,
        prepare: () => this.#prepare(),
      },
      options,
    )
  }

  /**
   * Makes a change durable, shows it to readers, and deletes the files without runs.
   * @throws the disk's error. Readers see no change then, but the next start may find all of it
   */
  async commit(change: SegmentChange): Promise<void> {
    const steps = this.#planning(change, this.#startsOf(change))
    await this.#inOrder(async () => {
      const slices = new WorkSlices(this.#parts.host.clock, RUNS_PER_SLICE)
      let step = steps.next()
      for (; !step.done; step = steps.next()) if (slices.isDue()) await slices.pause()
      const { manifest, runs } = step.value
      this.#prepareFor(change)
      await this.#copies.write(manifest)
      this.#committed(manifest, runs.apply())
    })
    if (change.add?.length) this.#parts.tier?.()?.hurry()
    await this.#folder.sweep()
  }

  /** Like `commit`, while no other is under way. */
  commitSync(change: SegmentChange): void {
    this.#refuseBusy()
    const { manifest, runs } = runToEnd(this.#planning(change, this.#startsOf(change)))
    this.#prepareFor(change)
    this.#copies.writeSync(manifest)
    this.#committed(manifest, runs.apply())
    this.#folder.sweepSync()
  }

  /** Writes the manifest again if a copy is damaged. */
  async mendManifest(): Promise<void> {
    await this.#inOrder(async () => {
      const manifest = this.#manifest
      const damaged = manifest ? this.#copies.findDamaged() : []
      if (!manifest || damaged.length === 0) return
      this.#folder.makeDirs()
      await this.#copies.write(manifest)
      for (const path of damaged) this.#repaired(path)
    })
  }

  /** Writes the copy of a directory again if it is damaged. */
  mendDirectory(segment: Segment): void {
    if (segment.named.length === 0) return
    for (const path of this.#folder.copyDirectory(entryOf(segment))) this.#repaired(path)
  }

  #repaired(path: string): void {
    const { fileRepairs, log } = this.#parts.host
    log.warn({ path }, 'the file was damaged or missing; restored it from its copy')
    fileRepairs?.add(path)
  }

  *#loading(): Steps {
    const manifest = this.#copies.read()
    // the first manifest is durable before the first segment is created
    if (!manifest && this.#folder.list().size > 0) throw this.#copies.lostError()
    if (!manifest) return
    const segments: Segment[] = []
    this.#uncopied = []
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
    if (!isCopied) this.#uncopied.push(segment)
    return segment
  }

  #fill(manifest: Manifest, segments: readonly Segment[]): void {
    const dropped = this.all
    this.#table.fill(segments, manifest.starts)
    this.#committed(manifest, dropped)
    for (const segment of this.local) {
      const bytes = this.#folder.sizeOf(segment.name)
      if (bytes < segment.bytes) this.damage.addWorn(segment)
      // no table is left
      if (bytes <= segment.layout.recordBytes)
        for (const run of segment.named) if (run.bytes > 0) this.damage.add(run, run)
    }
  }

  #startsOf({ starts = [] }: SegmentChange): QueueStart[] {
    const { deletedEnd, log, reaches } = this.#parts
    const lastPosition = (log?.end ?? Number.MAX_SAFE_INTEGER) - 1
    // the start of a topic that was deleted meanwhile must not hide the messages of its successor
    const reached = starts.filter(
      (start) => deletedEnd?.(start.topic) === undefined || reaches?.(start, start.offset),
    )
    return reached.map(({ offset, queueId, topic }) => ({ topic, queueId, offset, lastPosition }))
  }

  *#planning(
    change: SegmentChange,
    starts: readonly QueueStart[],
  ): Steps<{ manifest: Manifest; runs: RunChange }> {
    const runs = new RunChange(this.#table)
    yield* runs.forgetBefore(this.#parts.log?.minOffset ?? 0)
    yield* runs.take(change, starts)
    const { expiredEnd = this.expiredEnd, notes } = change
    return { runs, manifest: { ...(yield* runs.result()), expiredEnd, notes: { ...this.notes, ...notes } } }
  }

  #prepare(): void {
    this.#folder.refuseClosed()
    this.#parts.beforeUse?.()
    if (this.#manifest) return
    if (this.#copies.read()?.segments.length)
      throw new MqError('internal', `${this.#copies.dir} names segments that were not loaded`)
    this.#folder.makeDirs()
    this.#copies.writeSync(EMPTY_MANIFEST)
    this.#manifest = EMPTY_MANIFEST
  }

  #prepareFor({ add = [] }: SegmentChange): void {
    this.#prepare()
    for (const { name } of add) {
      if (!this.#folder.drafts.delete(name) && !this.#doubted.has(name))
        throw new MqError('internal', `the segment ${name} was committed or deleted before`)
      this.#doubted.add(name)
    }
  }

  #committed(manifest: Manifest, dropped: readonly Segment[]): void {
    const { obsolete } = this.#folder
    this.#manifest = manifest
    this.#pieces.changed(dropped)
    for (const segment of dropped) this.damage.forget(segment)
    for (const name of [...this.#doubted, ...dropped.map((segment) => segment.name)]) obsolete.add(name)
    for (const { name } of this.all) obsolete.delete(name)
    this.#doubted.clear()
  }

  #sweepUnnamed(): void {
    const folder = this.#folder
    const named = new Set(this.all.map(({ name }) => name))
    for (const name of folder.list())
      if (!named.has(name) && !folder.drafts.has(name)) folder.obsolete.add(name)
    folder.sweepSync()
  }

  #inOrder(write: () => Promise<void>): Promise<void> {
    this.#commitCount++
    const done = Promise.resolve(this.#lastCommit)
      .then(write)
      .finally(() => this.#commitCount--)
    this.#lastCommit = Promise.allSettled([done])
    return done
  }

  #refuseBusy(): void {
    if (this.#commitCount > 0) throw new MqError('busy', 'the manifest of the segments is being written')
  }
}
