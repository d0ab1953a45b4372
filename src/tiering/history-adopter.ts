import type { Bucket } from '../base/bucket.ts'
import { pushAll } from '../base/lists.ts'
import { mapConcurrently } from '../base/map-concurrently.ts'
import type { MessageStore } from '../store/message-store.ts'
import { entryOf, type ManifestEntry } from '../store/segments/manifest.ts'
import type { Segment } from '../store/segments/run.ts'
import { logEndOf } from '../store/segments/segment-files.ts'
import { ObjectFault, orFault, readDirectory } from './format/manifest-log.ts'
import type { HistoryEntry, LoadedManifest } from './format/tier-manifest.ts'
import { historyUpTo } from './history/unfold.ts'

const PARALLEL_READS = 16
/** Key under which the store's segment manifest saves the number of the last bucket manifest applied to it. */
export const SEEN_MANIFEST_KEY = 'tierManifest'

type Found = Awaited<ReturnType<typeof readDirectory>> & { readonly entry: HistoryEntry }

/** Adds the bucket's history segments to this store. Their runs replace those that the store sorted itself. */
export class HistoryAdopter {
  /** Bucket segments whose table of contents could not be read, each with the time of the first failure. */
  unread: ReadonlyMap<string, number> = new Map()
  readonly #store: MessageStore
  readonly #bucket: Bucket
  /** Keys of the bucket segments added so far, so that one which has since expired here is not added again. */
  #adoptedKeys = new Set<string>()
  #fullyAdoptedHistory: LoadedManifest['history'] | undefined
  #cachedMembers:
    | { readonly of: LoadedManifest['history']; readonly end: number; readonly members: HistoryEntry[] }
    | undefined

  constructor(store: MessageStore, bucket: Bucket) {
    this.#store = store
    this.#bucket = bucket
  }

  get seenManifestNumber(): number {
    return Number(this.#store.segments.notes[SEEN_MANIFEST_KEY] ?? 0)
  }

  /**
   * Adopts a manifest's history. Calls must not overlap.
   * @param sharedEnd offset up to which the history matches this store's log
   * @param splitsVolumes whether to adopt the older members of volumes that overlap the local log
   * @returns whether the store now has all readable history
   * @throws BucketError; the disk's error
   */
  async apply(
    { history, manifest }: LoadedManifest,
    sharedEnd: number,
    splitsVolumes = false,
  ): Promise<boolean> {
    if (history === this.#fullyAdoptedHistory) return true
    const { clock, log } = this.#store
    // Adopt only segments before the local log: a later run would hide earlier records that are only in the log.
    const end = Math.min(log.files.isEmpty ? log.end : log.minOffset, sharedEnd)
    const due = history.filter(({ name }) => logEndOf(name) <= end)
    const isComplete = due.length === history.length
    if (splitsVolumes) pushAll(due, await this.#membersBefore(history, end))
    const fresh = due.filter(({ object }) => !this.#adoptedKeys.has(object))
    const notes = { [SEEN_MANIFEST_KEY]: String(manifest.number) }
    const { cut, unknown } = await this.#recordObjectKeys(fresh, notes)
    const found = await this.#readDirectories(unknown)
    // Count the import as incomplete if a segment is unreadable, so that the store keeps those it would replace.
    const isWhole = isComplete && found.length === unknown.length
    // Restore runs that this store dropped early only if all segments were read, or a queue could have a gap.
    if (isWhole) pushAll(found, await this.#readDirectories(cut))
    const objects = new Set(due.map(({ object }) => object))
    await this.#commit(found, { objects, isWhole, notes })
    const read = new Set(found.map(({ entry }) => entry))
    const unread = unknown.filter((entry) => !read.has(entry)).map(({ object }) => object)
    this.unread = new Map(unread.map((object) => [object, this.unread.get(object) ?? clock.monoMs()]))
    for (const object of unread) objects.delete(object)
    this.#adoptedKeys = objects
    this.#fullyAdoptedHistory = isWhole ? history : undefined
    if (fresh.some(({ object }) => objects.has(object))) this.#store.tierChanged()
    return isComplete
  }

  /**
   * Returns the segments inside volumes that precede log offset `end`. Cached, because each costs a request and a
   * copying replica asks often. Skips damaged volumes, whose records are copied from a replica instead.
   */
  async #membersBefore(history: LoadedManifest['history'], end: number): Promise<HistoryEntry[]> {
    if (this.#cachedMembers?.of === history && this.#cachedMembers.end === end)
      return this.#cachedMembers.members
    const members: HistoryEntry[] = []
    for (const entry of history.filter(({ name }) => logEndOf(name) > end)) {
      const older = await orFault(historyUpTo(this.#bucket, [entry], end))
      if (!(older instanceof ObjectFault)) pushAll(members, older)
    }
    this.#cachedMembers = { of: history, end, members }
    return members
  }

  /** Reads the segments' tables of contents. Skips lost objects, so that one loss does not block the bucket. */
  async #readDirectories(entries: readonly HistoryEntry[]): Promise<Found[]> {
    const found = await mapConcurrently(entries, PARALLEL_READS, async (entry) => {
      try {
        return { entry, ...(await readDirectory(this.#bucket, entry.object, entry)) }
      } catch (error) {
        if (!(error instanceof ObjectFault)) throw error
        return []
      }
    })
    return found.flat()
  }

  /** Adds bucket segments to the store and drops those they replace. `isWhole`: no bucket segment is left out. */
  async #commit(
    found: readonly Found[],
    history: { objects: ReadonlySet<string>; isWhole: boolean; notes: Record<string, string> },
  ): Promise<void> {
    const { segments } = this.#store
    const { isWhole, notes, objects } = history
    const replaced = new Set(found.map(({ entry }) => entry.name))
    const folded = new Set(
      found.flatMap(({ directory: { members = [] } }) => members.map(({ name }) => name)),
    )
    const isGone = ({ name, object }: Segment): boolean =>
      replaced.has(name) || ((isWhole || folded.has(name)) && object !== undefined && !objects.has(object))
    if (found.length === 0 && !segments.all.some(isGone)) return
    await segments.exclusive(() =>
      segments.beforeStop(async () => {
        const add = await mapConcurrently(found, PARALLEL_READS, (each) =>
          segments.remote.importSegment(each.entry, each),
        )
        await segments.remote.sync()
        await segments.commit({ add, dropSegments: segments.all.filter(isGone), notes })
      }),
    )
  }

  /**
   * Records the object keys of segments that this store has too. No run changes, so it need not wait for sorting.
   * @returns `cut`: entries for which the store has other runs. `unknown`: entries that it lacks
   */
  async #recordObjectKeys(
    entries: readonly HistoryEntry[],
    notes: Record<string, string>,
  ): Promise<Record<'cut' | 'unknown', HistoryEntry[]>> {
    const { segments } = this.#store
    const names = new Set(entries.map(({ name }) => name))
    const uploaded = segments.all.filter(({ name, object }) => object === undefined && names.has(name))
    if (uploaded.length > 0) await segments.beforeStop(() => segments.remote.prepareDirectories(uploaded))
    await segments.settled()
    const own = new Map(segments.all.map((segment) => [segment.name, segment]))
    const objects = new Map<Segment, string>()
    for (const { name, object } of entries) {
      const segment = own.get(name)
      if (segment && segment.object !== object) objects.set(segment, object)
    }
    if (objects.size > 0) await segments.beforeStop(() => segments.commit({ objects, notes }))
    for (const segment of objects.keys()) {
      segments.remote.backUpDirectory(segment)
      if (!segments.damage.isIntact(segment)) segments.remote.dropDamaged(segment)
    }
    const isCut = (entry: HistoryEntry): boolean => {
      const segment = own.get(entry.name)
      return (
        segment !== undefined &&
        !objects.has(segment) &&
        runsFingerprintOf(entry) !== runsFingerprintOf(entryOf(segment, segment.runs))
      )
    }
    return { cut: entries.filter(isCut), unknown: entries.filter(({ name }) => !own.has(name)) }
  }
}

function runsFingerprintOf({ parts, whole }: ManifestEntry): string {
  return JSON.stringify([whole, parts])
}
