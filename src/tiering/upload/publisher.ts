import type { Bucket } from '../../base/bucket.ts'
import { MqError } from '../../base/errors.ts'
import type { FileCatalogue } from '../../base/file-catalogue.ts'
import type { Random } from '../../base/host.ts'
import type { Broker } from '../../broker/broker.ts'
import { COMPACTED_CLASS } from '../../broker/retention/keep-rules.ts'
import { tierRulesOf } from '../../broker/retention/tier-rules.ts'
import type { Segment } from '../../store/segments/run.ts'
import { lastManifestNumberIn, writeManifest } from '../format/manifest-log.ts'
import type { HistoryEntry, LoadedManifest, Snapshot } from '../format/tier-manifest.ts'
import { historyEntriesOf } from '../history/history-entries.ts'
import { HistoryMaintenance } from '../history/history-maintenance.ts'
import { FileArchive } from './file-archive.ts'
import { prepareDeletedTopicCleanup } from './local-topic-filter.ts'
import { LogArchive } from './log-archive.ts'
import { ObjectWriter } from './object-writer.ts'
import { OpenFiles } from './open-files.ts'
import { SegmentUploads } from './segment-uploads.ts'
import { SnapshotUploader } from './snapshot-uploader.ts'
import { StandIns } from './stand-ins.ts'
import { BucketSweeper } from './sweeper.ts'

/** Size limit of one upload step, because the step keeps its files open, which delays freeing their space. */
const UPLOAD_STEP_BYTES = 512 * 1024 * 1024
const UPLOAD_STEP_FILES = 64

interface BucketPublisherParts {
  readonly broker: Broker
  readonly bucket: Bucket
  readonly random: Random
  readonly catalogue: FileCatalogue
  readonly settings: { readonly deleteDelayMs: number; readonly runsMax: number }
}

/** Thrown when another owner has written a newer manifest, so that this broker has lost the bucket. */
export class SupersededError extends Error {}

/**
 * Uploads and writes manifests for one owner epoch. Only `offer` and `replace` may overlap with other calls. All
 * methods can throw `SupersededError` and `BucketError`.
 */
export class BucketPublisher {
  published: LoadedManifest
  readonly sweeper: BucketSweeper
  readonly maintenance: HistoryMaintenance
  readonly #parts: BucketPublisherParts
  readonly #writer: ObjectWriter
  readonly #uploads: SegmentUploads
  readonly #standIns: StandIns
  readonly #logArchive: LogArchive
  readonly #fileArchive: FileArchive
  readonly #snapshots: SnapshotUploader
  /** A manifest whose write was not confirmed, so the bucket may or may not have it. */
  #unconfirmedManifest: LoadedManifest | undefined
  /** The segments and topic deletions from which the published history was built, to detect changes. */
  #historyInputs: { readonly segments: unknown; readonly rest: string } | undefined

  /** @param claimed the first manifest of the epoch */
  constructor(parts: BucketPublisherParts, claimed: LoadedManifest) {
    const { broker, bucket, catalogue, random, settings } = parts
    const { host, store } = broker
    const { epoch, snapshot } = claimed.manifest
    const writer = new ObjectWriter(bucket, { clock: host.clock, random }, epoch)
    this.published = claimed
    this.sweeper = new BucketSweeper({ clock: host.clock, segments: store.segments, bucket, settings })
    this.maintenance = new HistoryMaintenance({
      store,
      bucket,
      settings,
      log: host.log,
      isLost: (key) => this.sweeper.lost.has(key),
      uploadVolume: async (file, bytes) =>
        (await writer.parts('volume', [{ bytes, read: (target, at) => file.read(target, at) }])).key,
    })
    this.#parts = parts
    this.#writer = writer
    this.#uploads = new SegmentUploads(
      {
        disk: host.disk,
        segments: store.segments,
        writer,
        rules: () => tierRulesOf({ ...broker, sizes: broker.retention.sizes }),
      },
      claimed.base?.copies ?? {},
    )
    this.#standIns = new StandIns(broker, this.#uploads)
    this.#logArchive = new LogArchive(
      broker,
      writer,
      snapshot && !snapshot.isOutdated ? snapshot.log.pieces : [],
    )
    this.#fileArchive = new FileArchive(
      { clock: host.clock, log: host.log, rootDir: store.settings.rootDir, catalogue, writer },
      snapshot?.hidesHashes ? snapshot.files : [],
    )
    this.#snapshots = new SnapshotUploader({
      broker,
      writer,
      log: this.#logArchive,
      files: this.#fileArchive,
      uploads: this.#uploads,
      standIns: this.#standIns,
    })
  }

  /**
   * Checks that this broker still owns the bucket, at the start of each round. `published` is then the newest manifest.
   */
  async confirmOwnership(): Promise<void> {
    const { number } = this.published.manifest
    if (this.#unconfirmedManifest) return this.#write(this.#unconfirmedManifest)
    const last = await lastManifestNumberIn(this.#parts.bucket, number)
    if (last > number) throw new SupersededError()
    if (last < number) await this.#publish(this.published)
  }

  offer(segments: readonly Segment[]): Promise<void> {
    return this.#uploads.upload(this.#uploads.uploadableOf(segments))
  }

  async replace(segments: readonly Segment[]): Promise<void> {
    await this.#uploads.upload(segments)
    if (!segments.every((segment) => this.#uploads.copies.get(segment)?.isIntact))
      throw new MqError('busy', 'a new segment is damaged')
    for (const segment of segments) segment.isSuccessor = true
  }

  /**
   * Adds uploaded segments to the bucket's manifest. The store must already have all that the manifest lists.
   * @returns whether more segments are waiting
   */
  async publishHistory(): Promise<boolean> {
    const { deletions, log, segments } = this.#parts.broker.store
    const lost = segments.local.filter(
      (each) => this.sweeper.lost.has(each.object) && !this.#uploads.copies.has(each),
    )
    const waiting = [...lost, ...this.#uploads.missing.filter(this.#historyFilter())]
    const step = itemsOfOneStep(waiting, ({ bytes }) => bytes)
    await this.#uploads.upload(step)
    const isHistory = this.#historyFilter()
    const added = new Map(
      [...this.#uploads.copies].filter(([segment, { isIntact }]) => isIntact && isHistory(segment)),
    )
    const basis = { segments: segments.all, rest: `${log.minOffset} ${[...deletions.all].join()}` }
    const isSame = basis.segments === this.#historyInputs?.segments && basis.rest === this.#historyInputs.rest
    const { entries = [], old = [] } = this.maintenance.pollRegrouping() ?? {}
    // Compare the segment counts, because this store may have published a volume change but failed to apply it.
    const isAdopted =
      this.published.history.length === segments.all.filter(({ object }) => object !== undefined).length
    if (added.size > 0 || old.length > 0 || !isSame || !isAdopted) {
      const kept = segments.all.filter((segment) => !old.includes(segment))
      const history = [
        ...kept.flatMap((segment) =>
          historyEntriesOf(segment, { object: added.get(segment)?.key ?? segment.object }),
        ),
        ...entries,
      ]
      await this.#publishHistory(history, log.minOffset)
      this.#historyInputs = basis
    }
    return step.length < waiting.length
  }

  /** Whether new segments may have transactional records whose commit markers the bucket's log copy still lacks. */
  get lacksCommitMarkers(): boolean {
    return this.#parts.broker.store.segments.decidedAt > (this.published.manifest.snapshot?.log.end ?? 0)
  }

  /** Whether this store has sorted less of its log than the former owner, and so still relies on obsolete objects. */
  get isBehind(): boolean {
    const { log, segments } = this.#parts.broker.store
    const { history, manifest } = this.published
    if (log.minOffset >= manifest.sortedEnd) return false
    const listed = new Set(history.map(({ object }) => object))
    return segments.all.some(({ object }) => object !== undefined && !listed.has(object))
  }

  /** Publishes a snapshot of the store. Returns false if it has only uploaded a part of a large backlog. */
  async publishSnapshot(): Promise<boolean> {
    const forget = prepareDeletedTopicCleanup(this.#parts.broker)
    if (await this.#uploadAhead()) return false
    const { manifest } = this.published
    const last = manifest.snapshot
    const { base, snapshot } = await this.#snapshots.take(
      this.sweeper.lost.has(last?.base) ? undefined : last?.base,
    )
    if (!last || fingerprintOf(last) !== fingerprintOf(snapshot))
      await this.#publish({ ...this.published, base, manifest: { ...manifest, snapshot } })
    forget(snapshot)
    return true
  }

  /** Runs a step of deleting unneeded objects, and schedules lost ones for upload. Call it after `confirmOwnership`. */
  async sweep(): Promise<void> {
    const { sweeper } = this
    const { lost } = sweeper
    this.#uploads.prune()
    await sweeper.step(this.published, () => this.#unpublishedKeys())
    if (sweeper.lost !== lost && sweeper.lost.size > 0) this.#uploadAgain(sweeper.lost)
  }

  #unpublishedKeys(): string[] {
    const stored = [...this.#uploads.copies.values(), ...this.#logArchive.pieces]
    const extents = this.#fileArchive.files.flatMap((file) => file.extents)
    return [
      this.maintenance.volumeKey ?? '',
      ...this.#writer.keysInProgress,
      ...this.#standIns.keys,
      ...stored.map(({ key }) => key),
      ...extents.map(([key]) => key),
    ]
  }

  #uploadAgain(lost: BucketSweeper['lost']): void {
    const { broker, bucket } = this.#parts
    broker.host.log.error(
      { count: lost.size, first: [...lost][0] },
      `${bucket.url} has lost objects. Remove any rule that expires them`,
    )
    this.#logArchive.pieces = this.#logArchive.pieces.filter(({ key }) => !lost.has(key))
    this.#fileArchive.files = this.#fileArchive.files.filter(
      ({ extents }) => !extents.some(([key]) => lost.has(key)),
    )
    for (const [segment, { key }] of this.#uploads.copies)
      if (lost.has(key) && !segment.isSuccessor) this.#uploads.copies.delete(segment)
    this.#historyInputs = undefined
  }

  #historyFilter(): (segment: Segment) => boolean {
    const { store } = this.#parts.broker
    const { rules: keeper } = this.#parts.broker.retention
    let rules: ReturnType<typeof keeper.rules> | undefined
    return (segment) => {
      if (segment.isSuccessor || segment.object !== undefined) return true
      // Never publish compacted segments: replicas compact separately, and mixing results could revive deleted keys.
      if (segment.logEnd > store.log.minOffset || segment.label === COMPACTED_CLASS) return false
      if (this.lacksCommitMarkers) return false
      rules ??= keeper.rules()
      return segment.runs.every(rules.isTiered) && !rules.mayHaveLocal(segment)
    }
  }

  async #publishHistory(history: readonly HistoryEntry[], sortedEnd: number): Promise<void> {
    const { manifest, ...last } = this.published
    const isSame =
      !this.sweeper.lost.has(manifest.history) && JSON.stringify(history) === JSON.stringify(last.history)
    if (isSame && sortedEnd === manifest.sortedEnd) return
    const key = isSame ? manifest.history : await this.#writer.writeDocument(history)
    await this.#publish({ ...last, history, manifest: { ...manifest, history: key, sortedEnd } })
  }

  /** Uploads one batch of a large backlog ahead of the snapshot that needs it. Returns false without such a backlog. */
  async #uploadAhead(): Promise<boolean> {
    const { host, store } = this.#parts.broker
    await this.#standIns.loadUploaded(this.#parts.bucket, this.published.base)
    this.#standIns.prune(this.sweeper.lost)
    const replaced = this.#standIns.missing
    const step = itemsOfOneStep(replaced, ({ bytes }) => bytes)
    for (const segment of step) await this.#standIns.upload(segment)
    if (step.length < replaced.length) return true
    const { missing } = this.#uploads
    const segments = itemsOfOneStep(missing, ({ bytes }) => bytes)
    const ranges = this.#logArchive.planUploads(Math.min(store.confirmedEnd, store.log.durableEnd))
    // Upload the newest ranges first: the oldest log files may be sorted into segments before they are reached.
    const newest = itemsOfOneStep(ranges.toReversed(), ({ end, from }) => end - from)
    if (segments.length < missing.length) await this.#uploads.upload(segments)
    else if (newest.length < ranges.length)
      await OpenFiles.withOpenFiles(host.disk, (files) => this.#logArchive.prepare(newest, files)())
    else return false
    return true
  }

  #publish(next: LoadedManifest): Promise<void> {
    return this.#write({
      ...next,
      manifest: { ...next.manifest, number: this.published.manifest.number + 1 },
    })
  }

  async #write(next: LoadedManifest): Promise<void> {
    this.#unconfirmedManifest = next
    if (!(await writeManifest(this.#parts.bucket, next.manifest))) throw new SupersededError()
    this.#unconfirmedManifest = undefined
    this.published = next
  }
}

function fingerprintOf(snapshot: Snapshot): string {
  return JSON.stringify({ ...snapshot, atMs: 0 })
}

/** Returns the first items that fit into one upload step. */
function itemsOfOneStep<Item>(items: readonly Item[], bytesOf: (item: Item) => number): Item[] {
  let bytes = 0
  return items.slice(0, UPLOAD_STEP_FILES).filter((item) => {
    const fits = bytes < UPLOAD_STEP_BYTES
    bytes += bytesOf(item)
    return fits
  })
}
