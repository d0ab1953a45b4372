import type { Job } from '../../backup/job.ts'
import { bytesIn } from '../../backup/manifest.ts'
import { DOWNLOADS } from '../../backup/object-chunks.ts'
import { pushAll } from '../../base/lists.ts'
import { sideBySide } from '../../base/side-by-side.ts'
import type { ManifestEntry } from '../../store/segments/manifest.ts'
import type { Segment } from '../../store/segments/run.ts'
import { ObjectFault, orFault, readDocument } from '../format/manifest-log.ts'
import { checkSegment } from '../format/segment-check.ts'
import { readSpare, spareKeysOf } from '../format/spares.ts'
import { keysOf, type Published, type Snapshot, type SnapshotBase } from '../format/tier-manifest.ts'
import { type BrokerFolder, findFolders, type OpenFolder } from './broker-folders.ts'
import { archiveGapsIn, overlapsIn } from './layout-faults.ts'
import { fileContent, type Objects, pieceContent } from './object-contents.ts'
import { sizesIn, surveyOf } from './survey.ts'

/** How often a check begins again because the owner has deleted what it was about to read. */
const ATTEMPTS_MAX = 5

export interface VerifyOrder {
  readonly open: OpenFolder
  /** See `findFolders`. */
  readonly brokerNames: readonly string[]
  /** Whether to read all content. */
  readonly isFull: boolean
  /** Says which messages a segment had, if a store of this machine knows it. */
  readonly describe?: (entry: ManifestEntry) => string | undefined
}

export interface Verified {
  readonly brokerName: string
  readonly url: string
  /** Undefined without a snapshot. */
  readonly snapshotMs: number | undefined
  readonly objects: number
  readonly bytes: number
  /** Uploads under way, and what a sweep will delete. */
  readonly unneededObjects: number
  readonly unneededBytes: number
  readonly problems: readonly string[]
}

/** Checks what the last manifests name. Changes nothing. @throws MqError notFound; BucketError */
export async function verifyTier(job: Job, order: VerifyOrder): Promise<Verified[]> {
  const folders = await findFolders(order.open, order.brokerNames)
  return sideBySide(folders, 1, (folder) => new Verification(folder, job, order).run())
}

/** A missing spare is no fault: a sweep writes it. */
async function spareFaultsIn({ bucket, sizes }: Objects, published: Published): Promise<string[]> {
  const keys = [...new Set(spareKeysOf(published))].filter((key) => sizes.has(key))
  const faults = await sideBySide(keys, DOWNLOADS, async (key) => {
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
  readonly #order: VerifyOrder
  /** Results of earlier attempts, by the JSON of what a manifest says. */
  readonly #segments = new Map<string, SegmentResult>()
  readonly #contents = new Map<string, string | undefined>()

  constructor(folder: BrokerFolder, job: Job, order: VerifyOrder) {
    this.#folder = folder
    this.#job = job
    this.#order = order
  }

  /** A problem counts if the manifest after the check has it too. */
  async run(): Promise<Verified> {
    let last = await this.#check()
    for (let attempt = 1; attempt < ATTEMPTS_MAX && last.problems.length > 0; attempt++) {
      const known = new Set(last.problems)
      last = await this.#check()
      if (last.problems.every((problem) => known.has(problem))) break
    }
    return last
  }

  async #check(): Promise<Verified> {
    const { bucket, name } = this.#folder
    const { fault, history = [], manifest } = await surveyOf(bucket)
    const snapshot = manifest?.snapshot
    const read = snapshot && (await orFault(readDocument<SnapshotBase>(bucket, snapshot.base)))
    const objects = { bucket, job: this.#job, sizes: await sizesIn(bucket) }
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

  /** @returns all needed keys */
  async #checkSegments(objects: Objects, published: Published, problems: string[]): Promise<Set<string>> {
    const { base, history } = published
    const { bucket, sizes } = objects
    const names = new Set(history.map(({ name }) => name))
    // a restore does without a segment that has left the history
    const others = (base?.segments?.segments ?? []).filter(
      ({ name, object }) => !names.has(name) && (object === undefined || sizes.has(object)),
    )
    const entries = [...history, ...others]
    this.#job.begin(
      `checking the segments of ${this.#folder.name}`,
      this.#order.isFull ? bytesIn(entries) : 0,
    )
    const results = await sideBySide(entries, DOWNLOADS, (entry) =>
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
      ...keysOf(published),
      ...spareKeysOf(published),
      ...members.flatMap(({ object }) => object ?? []),
    ])
  }

  async #checkSegment(
    { bucket, job, sizes }: Objects,
    key: string,
    entry: ManifestEntry,
  ): Promise<SegmentResult> {
    const { describe, isFull } = this.#order
    const id = JSON.stringify([key, entry])
    const parts = { bucket, listed: sizes, isFull, onRead: (bytes: number) => job.advance(bytes) }
    const result = this.#segments.get(id) ?? (await checkSegment(parts, key, entry))
    this.#segments.set(id, result)
    await job.breathe()
    const content = result.segment ? undefined : describe?.(entry)
    return content ? { faults: result.faults.map((fault) => `${fault}: ${content}`) } : result
  }

  async #checkSnapshot(objects: Objects, { files, log }: Snapshot): Promise<string[]> {
    const due = [
      ...log.pieces.map((piece) => ({ id: piece.key, ...pieceContent(objects, piece) })),
      ...files.map((file) => ({ id: JSON.stringify(file), ...fileContent(objects, file) })),
    ].filter(({ presence }) => this.#order.isFull || presence !== 'whole')
    const unread = due.filter(({ id }) => !this.#contents.has(id))
    this.#job.begin(`checking the snapshot of ${this.#folder.name}`, bytesIn(unread))
    await sideBySide(unread, DOWNLOADS, async ({ id, read }) => this.#contents.set(id, await read()))
    return [
      ...archiveGapsIn(log).map(
        ({ end, from }) => `the snapshot in ${objects.bucket.url} lacks the log offsets ${from} to ${end}`,
      ),
      ...due.flatMap(({ id }) => this.#contents.get(id) ?? []),
    ]
  }
}
