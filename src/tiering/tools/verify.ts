import type { Job } from '../../backup/job.ts'
import { bytesIn } from '../../backup/manifest.ts'
import { DOWNLOADS } from '../../backup/object-chunks.ts'
import { pushAll } from '../../base/lists.ts'
import { mapConcurrently } from '../../base/map-concurrently.ts'
import type { ManifestEntry } from '../../store/segments/manifest.ts'
import type { Segment } from '../../store/segments/run.ts'
import { ObjectFault, orFault, readDocument } from '../format/manifest-log.ts'
import { checkSegment } from '../format/segment-check.ts'
import { readSpare, spareKeysOf } from '../format/spares.ts'
import {
  type LoadedManifest,
  listedKeysOf,
  type Snapshot,
  type SnapshotBase,
} from '../format/tier-manifest.ts'
import { type BrokerFolder, findFolders, type OpenFolder } from './broker-folders.ts'
import { archiveGapsIn, overlapsIn } from './layout-faults.ts'
import { type BucketObjects, fileContent, pieceContent } from './object-contents.ts'
import { objectSizesIn, surveyManifests } from './survey.ts'

/** Maximum number of verification passes. Objects that the owner deletes during a pass can look like faults. */
const ATTEMPTS_MAX = 5

export interface TierVerifyOptions {
  readonly open: OpenFolder
  /** Names of the brokers to check; a sharded broker's name selects all shards. Empty for all. */
  readonly brokerNames: readonly string[]
  /** Whether to read all content, and not only object sizes and the segments' tables of contents. */
  readonly isFull: boolean
  /** Describes the queue ranges of a lost segment, if a store on this machine knows them. */
  readonly describe?: (entry: ManifestEntry) => string | undefined
}

export interface TierVerifyResult {
  readonly brokerName: string
  readonly url: string
  /** When the snapshot was taken. Undefined without a snapshot. */
  readonly snapshotMs: number | undefined
  readonly objects: number
  readonly bytes: number
  /** Number of objects that the manifest does not need: uploads in progress, and garbage that a sweep will delete. */
  readonly unneededObjects: number
  readonly unneededBytes: number
  readonly problems: readonly string[]
}

/** Checks the objects that the newest manifests list. Changes nothing. @throws MqError notFound; BucketError */
export async function verifyTier(job: Job, order: TierVerifyOptions): Promise<TierVerifyResult[]> {
  const folders = await findFolders(order.open, order.brokerNames)
  return mapConcurrently(folders, 1, (folder) => new Verification(folder, job, order).run())
}

/** Describes the damaged backup copies of list objects. A missing one is no fault, because the owner rewrites it. */
async function spareFaultsIn({ bucket, sizes }: BucketObjects, published: LoadedManifest): Promise<string[]> {
  const keys = [...new Set(spareKeysOf(published))].filter((key) => sizes.has(key))
  const faults = await mapConcurrently(keys, DOWNLOADS, async (key) => {
    const read = await orFault(readDocument(bucket, key))
    return read instanceof ObjectFault
      ? [`${read.finding}. Delete this spare, so that its broker writes it again`]
      : []
  })
  return faults.flat()
}

type SegmentResult = Awaited<ReturnType<typeof checkSegment>>

class Verification {
  readonly #folder: BrokerFolder
  readonly #job: Job
  readonly #options: TierVerifyOptions
  /** Cached segment results of earlier passes, keyed by the JSON of object key and manifest entry. */
  readonly #segmentResults = new Map<string, SegmentResult>()
  readonly #contentProblems = new Map<string, string | undefined>()

  constructor(folder: BrokerFolder, job: Job, order: TierVerifyOptions) {
    this.#folder = folder
    this.#job = job
    this.#options = order
  }

  /** Runs the check. Repeats it while it finds new problems, which concurrent changes by the owner can cause. */
  async run(): Promise<TierVerifyResult> {
    let last = await this.#check()
    for (let attempt = 1; attempt < ATTEMPTS_MAX && last.problems.length > 0; attempt++) {
      const known = new Set(last.problems)
      last = await this.#check()
      if (last.problems.every((problem) => known.has(problem))) break
    }
    return last
  }

  async #check(): Promise<TierVerifyResult> {
    const { bucket, name } = this.#folder
    const { fault, history = [], manifest } = await surveyManifests(bucket)
    const snapshot = manifest?.snapshot
    const read = snapshot && (await orFault(readDocument<SnapshotBase>(bucket, snapshot.base)))
    const objects = { bucket, job: this.#job, sizes: await objectSizesIn(bucket) }
    const problems =
      fault === undefined
        ? []
        : [`${fault}. If its broker cannot write, stop it and run: ternmq tier take-over`]
    const base =
      read instanceof ObjectFault ? snapshot && (await readSpare<SnapshotBase>(bucket, snapshot.base)) : read
    if (read instanceof ObjectFault)
      problems.push(`${read.finding}, so a restore ${base ? 'needs its spare' : 'is incomplete'}`)
    const published = manifest && { manifest, history, base }
    const needed = published ? await this.#checkSegments(objects, published, problems) : new Set()
    if (published) pushAll(problems, await spareFaultsIn(objects, published))
    if (snapshot) pushAll(problems, await this.#checkSnapshot(objects, snapshot))
    const all = [...objects.sizes].map(([key, bytes]) => ({ key, bytes }))
    const unneeded = all.filter(({ key }) => !needed.has(key))
    return {
      ...{ brokerName: name, url: bucket.url, snapshotMs: snapshot?.atMs, problems },
      ...{ objects: all.length - unneeded.length, bytes: bytesIn(all) - bytesIn(unneeded) },
      ...{ unneededObjects: unneeded.length, unneededBytes: bytesIn(unneeded) },
    }
  }

  /** Checks all segments, adds faults to `problems`, and returns the keys of all objects that the manifest needs. */
  async #checkSegments(
    objects: BucketObjects,
    published: LoadedManifest,
    problems: string[],
  ): Promise<Set<string>> {
    const { base, history } = published
    const { bucket, sizes } = objects
    const names = new Set(history.map(({ name }) => name))
    // Skip a snapshot segment that is gone from both the history and the bucket: a restore does not need it.
    const others = (base?.segments?.segments ?? []).filter(
      ({ name, object }) => !names.has(name) && (object === undefined || sizes.has(object)),
    )
    const entries = [...history, ...others]
    this.#job.begin(
      `checking the segments of ${this.#folder.name}`,
      this.#options.isFull ? bytesIn(entries) : 0,
    )
    const results = await mapConcurrently(entries, DOWNLOADS, (entry) =>
      this.#checkSegment(objects, entry.object ?? base?.copies[entry.name]?.key ?? entry.name, entry),
    )
    const segmentsOf = (some: readonly SegmentResult[]): Segment[] =>
      some.flatMap(({ segment }) => segment ?? [])
    const faults = [
      ...results.flatMap((result) => result.faults),
      ...overlapsIn(segmentsOf(results.slice(0, history.length))),
    ]
    for (const fault of new Set(faults)) problems.push(`${bucket.url}/${fault}`)
    const members = segmentsOf(results).flatMap((segment) => segment.members ?? [])
    return new Set([
      ...listedKeysOf(published),
      ...spareKeysOf(published),
      ...members.flatMap(({ object }) => object ?? []),
    ])
  }

  async #checkSegment(
    { bucket, job, sizes }: BucketObjects,
    key: string,
    entry: ManifestEntry,
  ): Promise<SegmentResult> {
    const { describe, isFull } = this.#options
    const id = JSON.stringify([key, entry])
    const parts = { bucket, listed: sizes, isFull, onRead: (bytes: number) => job.advance(bytes) }
    const result = this.#segmentResults.get(id) ?? (await checkSegment(parts, key, entry))
    this.#segmentResults.set(id, result)
    await job.yieldToEventLoop()
    const content = result.segment ? undefined : describe?.(entry)
    return content ? { faults: result.faults.map((fault) => `${fault}: ${content}`) } : result
  }

  async #checkSnapshot(objects: BucketObjects, { files, log }: Snapshot): Promise<string[]> {
    const due = [
      ...log.pieces.map((piece) => ({ id: piece.key, ...pieceContent(objects, piece) })),
      ...files.map((file) => ({ id: JSON.stringify(file), ...fileContent(objects, file) })),
    ].filter(({ presence }) => this.#options.isFull || presence !== 'whole')
    const unread = due.filter(({ id }) => !this.#contentProblems.has(id))
    this.#job.begin(`checking the snapshot of ${this.#folder.name}`, bytesIn(unread))
    await mapConcurrently(unread, DOWNLOADS, async ({ id, read }) =>
      this.#contentProblems.set(id, await read()),
    )
    return [
      ...archiveGapsIn(log).map(
        ({ end, from }) => `the snapshot in ${objects.bucket.url} lacks the log offsets ${from} to ${end}`,
      ),
      ...due.flatMap(({ id }) => this.#contentProblems.get(id) ?? []),
    ]
  }
}
