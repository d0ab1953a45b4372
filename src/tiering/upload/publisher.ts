import type { Bucket } from '../../base/bucket.ts'
import { MqError } from '../../base/errors.ts'
import type { FileCatalogue } from '../../base/file-catalogue.ts'
import type { Random } from '../../base/host.ts'
import type { Broker } from '../../broker/broker.ts'
import { COMPACTED_CLASS } from '../../broker/retention/keep-rules.ts'
import { tierRulesOf } from '../../broker/retention/tier-rules.ts'
import type { Segment } from '../../store/segments/run.ts'
import { lastNumberIn, writeManifest } from '../format/manifest-log.ts'
import type { HistoryEntry, Published, Snapshot } from '../format/tier-manifest.ts'
import { historyOf } from '../history/history-entries.ts'
import { Upkeep } from '../history/upkeep.ts'
import { FileArchive } from './file-archive.ts'
import { LogArchive } from './log-archive.ts'
import { ObjectWriter } from './object-writer.ts'
import { OpenFiles } from './open-files.ts'
import { SegmentUploads } from './segment-uploads.ts'
import { Snapshots } from './snapshots.ts'
import { StandIns } from './stand-ins.ts'
import { Sweeper } from './sweeper.ts'
import { forgettingDeleted } from './withholding.ts'

/** Limits of one step. Its files stay open, and nothing is freed before it ends. */
const STEP_BYTES = 512 * 1024 * 1024
const STEP_FILES = 64

interface Parts {
  readonly broker: Broker
  readonly bucket: Bucket
  readonly random: Random
  readonly catalogue: FileCatalogue
  readonly settings: { readonly deleteDelayMs: number; readonly runsMax: number }
}

/** Another owner has written a manifest. */
export class Superseded extends Error {}

/** Writes the manifests of one epoch. Only `offer` and `replace` may run beside other calls. All throw `Superseded` and `BucketError`. */
export class Publisher {
  published: Published
  readonly sweeper: Sweeper
  readonly upkeep: Upkeep
  readonly #parts: Parts
  readonly #writer: ObjectWriter
  readonly #uploads: SegmentUploads
  readonly #standIns: StandIns
  readonly #log: LogArchive
  readonly #files: FileArchive
  readonly #snapshots: Snapshots
  /** A manifest that the bucket may have. */
  #doubted: Published | undefined
  /** The segments and deletions from which the published history follows. */
  #basis: { readonly segments: unknown; readonly rest: string } | undefined

  /** @param claimed the first manifest of the epoch */
  constructor(parts: Parts, claimed: Published) {
    const { broker, bucket, catalogue, random, settings } = parts
    const { host, store } = broker
    const { epoch, snapshot } = claimed.manifest
    const writer = new ObjectWriter(bucket, random, epoch)
    this.published = claimed
    this.sweeper = new Sweeper({ clock: host.clock, segments: store.segments, bucket, settings })
    this.upkeep = new Upkeep({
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
    this.#log = new LogArchive(broker, writer, snapshot && !snapshot.isOutdated ? snapshot.log.pieces : [])
    this.#files = new FileArchive(
      { clock: host.clock, log: host.log, rootDir: store.settings.rootDir, catalogue, writer },
      snapshot?.hidesHashes ? snapshot.files : [],
    )
    this.#snapshots = new Snapshots({
      broker,
      writer,
      log: this.#log,
      files: this.#files,
      uploads: this.#uploads,
      standIns: this.#standIns,
    })
  }

  /** Begins each round. Afterwards `published` is the last manifest. */
  async confirm(): Promise<void> {
    const { number } = this.published.manifest
    if (this.#doubted) return this.#write(this.#doubted)
    const last = await lastNumberIn(this.#parts.bucket, number)
    if (last > number) throw new Superseded()
    if (last < number) await this.#publish(this.published)
  }

  offer(segments: readonly Segment[]): Promise<void> {
    return this.#uploads.upload(this.#uploads.allowedOf(segments))
  }

  async replace(segments: readonly Segment[]): Promise<void> {
    await this.#uploads.upload(segments)
    if (!segments.every((segment) => this.#uploads.copies.get(segment)?.isIntact))
      throw new MqError('busy', 'a new segment is damaged')
    for (const segment of segments) segment.isSuccessor = true
  }

  /**
   * Publishes the segments that may leave this machine. The store must have all of the last history.
   * @returns whether more is left
   */
  async publishHistory(): Promise<boolean> {
    const { deletions, log, segments } = this.#parts.broker.store
    const lost = segments.local.filter(
      (each) => this.sweeper.lost.has(each.object) && !this.#uploads.copies.has(each),
    )
    const waiting = [...lost, ...this.#uploads.missing.filter(this.#historyTest())]
    const step = firstOf(waiting, ({ bytes }) => bytes)
    await this.#uploads.upload(step)
    const isHistory = this.#historyTest()
    const added = new Map(
      [...this.#uploads.copies].filter(([segment, { isIntact }]) => isIntact && isHistory(segment)),
    )
    const basis = { segments: segments.all, rest: `${log.minOffset} ${[...deletions.all].join()}` }
    const isSame = basis.segments === this.#basis?.segments && basis.rest === this.#basis.rest
    const { entries = [], old = [] } = this.upkeep.take() ?? {}
    // the two differ if this store could not adopt its own regrouping
    const isAdopted =
      this.published.history.length === segments.all.filter(({ object }) => object !== undefined).length
    if (added.size > 0 || old.length > 0 || !isSame || !isAdopted) {
      const kept = segments.all.filter((segment) => !old.includes(segment))
      const history = [
        ...kept.flatMap((segment) =>
          historyOf(segment, { object: added.get(segment)?.key ?? segment.object }),
        ),
        ...entries,
      ]
      await this.#publishHistory(history, log.minOffset)
      this.#basis = basis
    }
    return step.length < waiting.length
  }

  /** Whether new history could have records whose commit a replacement would not find in the archive. */
  get lacksMarkers(): boolean {
    return this.#parts.broker.store.segments.decidedAt > (this.published.manifest.snapshot?.log.end ?? 0)
  }

  /** Whether the store must first sort as far as the former owner. Until then, it names objects that may be deleted. */
  get isBehind(): boolean {
    const { log, segments } = this.#parts.broker.store
    const { history, manifest } = this.published
    if (log.minOffset >= manifest.sortedEnd) return false
    const listed = new Set(history.map(({ object }) => object))
    return segments.all.some(({ object }) => object !== undefined && !listed.has(object))
  }

  /** Publishes the store as it is now. @returns false if it has only come closer to that */
  async publishSnapshot(): Promise<boolean> {
    const forget = forgettingDeleted(this.#parts.broker)
    if (await this.#uploadAhead()) return false
    const { manifest } = this.published
    const last = manifest.snapshot
    const { base, snapshot } = await this.#snapshots.take(
      this.sweeper.lost.has(last?.base) ? undefined : last?.base,
    )
    if (!last || contentOf(last) !== contentOf(snapshot))
      await this.#publish({ ...this.published, base, manifest: { ...manifest, snapshot } })
    forget(snapshot)
    return true
  }

  /** Call it after `confirm`. */
  async sweep(): Promise<void> {
    const { sweeper } = this
    const { lost } = sweeper
    this.#uploads.prune()
    await sweeper.step(this.published, () => this.#unpublished())
    if (sweeper.lost !== lost && sweeper.lost.size > 0) this.#uploadAgain(sweeper.lost)
  }

  #unpublished(): string[] {
    const stored = [...this.#uploads.copies.values(), ...this.#log.pieces]
    const extents = this.#files.files.flatMap((file) => file.extents)
    return [
      this.upkeep.volumeKey ?? '',
      ...this.#writer.begun,
      ...this.#standIns.keys,
      ...stored.map(({ key }) => key),
      ...extents.map(([key]) => key),
    ]
  }

  #uploadAgain(lost: Sweeper['lost']): void {
    const { broker, bucket } = this.#parts
    broker.host.log.error(
      { count: lost.size, first: [...lost][0] },
      `${bucket.url} has lost objects. Remove any rule that expires them`,
    )
    this.#log.pieces = this.#log.pieces.filter(({ key }) => !lost.has(key))
    this.#files.files = this.#files.files.filter(({ extents }) => !extents.some(([key]) => lost.has(key)))
    for (const [segment, { key }] of this.#uploads.copies)
      if (lost.has(key) && !segment.isSuccessor) this.#uploads.copies.delete(segment)
    this.#basis = undefined
  }

  #historyTest(): (segment: Segment) => boolean {
    const { store } = this.#parts.broker
    const { keeper } = this.#parts.broker.retention
    let rules: ReturnType<typeof keeper.rules> | undefined
    return (segment) => {
      if (segment.isSuccessor || segment.object !== undefined) return true
      // replicas compact by themselves, and a mix of their results could bring back deleted keys
      if (segment.logEnd > store.log.minOffset || segment.label === COMPACTED_CLASS) return false
      if (this.lacksMarkers) return false
      rules ??= keeper.rules()
      return segment.runs.every(rules.isTiered) && !rules.mayHaveLocal(segment)
    }
  }

  async #publishHistory(history: readonly HistoryEntry[], sortedEnd: number): Promise<void> {
    const { manifest, ...last } = this.published
    const isSame =
      !this.sweeper.lost.has(manifest.history) && JSON.stringify(history) === JSON.stringify(last.history)
    if (isSame && sortedEnd === manifest.sortedEnd) return
    const key = isSame ? manifest.history : await this.#writer.document(history)
    await this.#publish({ ...last, history, manifest: { ...manifest, history: key, sortedEnd } })
  }

  /** Uploads a part of what a snapshot needs, if that is too much for one step. @returns whether it has */
  async #uploadAhead(): Promise<boolean> {
    const { host, store } = this.#parts.broker
    await this.#standIns.recall(this.#parts.bucket, this.published.base)
    this.#standIns.prune(this.sweeper.lost)
    const replaced = this.#standIns.missing
    const step = firstOf(replaced, ({ bytes }) => bytes)
    for (const segment of step) await this.#standIns.upload(segment)
    if (step.length < replaced.length) return true
    const { missing } = this.#uploads
    const segments = firstOf(missing, ({ bytes }) => bytes)
    const ranges = this.#log.plan(Math.min(store.confirmedEnd, store.log.durableEnd))
    // the oldest files may be sorted before their turn
    const newest = firstOf(ranges.toReversed(), ({ end, from }) => end - from)
    if (segments.length < missing.length) await this.#uploads.upload(segments)
    else if (newest.length < ranges.length)
      await OpenFiles.during(host.disk, (files) => this.#log.prepare(newest, files)())
    else return false
    return true
  }

  #publish(next: Published): Promise<void> {
    return this.#write({
      ...next,
      manifest: { ...next.manifest, number: this.published.manifest.number + 1 },
    })
  }

  async #write(next: Published): Promise<void> {
    this.#doubted = next
    if (!(await writeManifest(this.#parts.bucket, next.manifest))) throw new Superseded()
    this.#doubted = undefined
    this.published = next
  }
}

function contentOf(snapshot: Snapshot): string {
  return JSON.stringify({ ...snapshot, atMs: 0 })
}

/** The items of one step. */
function firstOf<Item>(items: readonly Item[], bytesOf: (item: Item) => number): Item[] {
  let bytes = 0
  return items.slice(0, STEP_FILES).filter((item) => {
    const fits = bytes < STEP_BYTES
    bytes += bytesOf(item)
    return fits
  })
}
