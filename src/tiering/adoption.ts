import type { Bucket } from '../base/bucket.ts'
import { pushAll } from '../base/lists.ts'
import { sideBySide } from '../base/side-by-side.ts'
import type { MessageStore } from '../store/message-store.ts'
import { entryOf, type ManifestEntry } from '../store/segments/manifest.ts'
import type { Segment } from '../store/segments/run.ts'
import { logEndOf } from '../store/segments/segment-files.ts'
import { ObjectFault, orFault, readDirectory } from './format/manifest-log.ts'
import type { HistoryEntry, Published } from './format/tier-manifest.ts'
import { historyUpTo } from './history/unfold.ts'

const READS = 16
/** In the manifest of the segments: the number of the last manifest of the bucket that has changed it. */
export const SEEN_NOTE = 'tierManifest'

type Found = Awaited<ReturnType<typeof readDirectory>> & { readonly entry: HistoryEntry }

/** Makes the history of the bucket a part of this store. Its runs replace those that this store has sorted itself. */
export class Adoption {
  /** The objects of the history whose directory it could not read, and since when. */
  unread: ReadonlyMap<string, number> = new Map()
  readonly #store: MessageStore
  readonly #bucket: Bucket
  /** Objects that this store has had. If it lacks one now, its records are dead. */
  #taken = new Set<string>()
  #complete: Published['history'] | undefined
  #split:
    | { readonly of: Published['history']; readonly end: number; readonly members: HistoryEntry[] }
    | undefined

  constructor(store: MessageStore, bucket: Bucket) {
    this.#store = store
    this.#bucket = bucket
  }

  get seenNumber(): number {
    return Number(this.#store.segments.notes[SEEN_NOTE] ?? 0)
  }

  /**
   * One call at a time.
   * @param sharedEnd offset up to which the history is about this log
   * @param splitsVolumes whether it takes the older members of volumes that reach into its log
   * @returns whether the store has all of it that can be read
   * @throws BucketError; the disk's error
   */
  async apply({ history, manifest }: Published, sharedEnd: number, splitsVolumes = false): Promise<boolean> {
    if (history === this.#complete) return true
    const { clock, log } = this.#store
    // a run would hide earlier records of its queue that are only in the log here
    const end = Math.min(log.files.isEmpty ? log.end : log.minOffset, sharedEnd)
    const due = history.filter(({ name }) => logEndOf(name) <= end)
    const isComplete = due.length === history.length
    if (splitsVolumes) pushAll(due, await this.#membersBefore(history, end))
    const fresh = due.filter(({ object }) => !this.#taken.has(object))
    const notes = { [SEEN_NOTE]: String(manifest.number) }
    const { cut, unknown } = await this.#markOwn(fresh, notes)
    const found = await this.#read(unknown)
    // without an unreadable segment, this store still needs what that would have replaced
    const isWhole = isComplete && found.length === unknown.length
    // whole segments return if this store has dropped them early. Without their neighbours, a queue would have a gap
    if (isWhole) pushAll(found, await this.#read(cut))
    const objects = new Set(due.map(({ object }) => object))
    await this.#commit(found, { objects, isWhole, notes })
    const read = new Set(found.map(({ entry }) => entry))
    const unread = unknown.filter((entry) => !read.has(entry)).map(({ object }) => object)
    this.unread = new Map(unread.map((object) => [object, this.unread.get(object) ?? clock.monoMs()]))
    for (const object of unread) objects.delete(object)
    this.#taken = objects
    this.#complete = isWhole ? history : undefined
    if (fresh.some(({ object }) => objects.has(object))) this.#store.tierChanged()
    return isComplete
  }

  /** Each costs a request, and a copy asks once per page of queues. The records of a damaged volume are copied instead. */
  async #membersBefore(history: Published['history'], end: number): Promise<HistoryEntry[]> {
    if (this.#split?.of === history && this.#split.end === end) return this.#split.members
    const members: HistoryEntry[] = []
    for (const entry of history.filter(({ name }) => logEndOf(name) > end)) {
      const older = await orFault(historyUpTo(this.#bucket, [entry], end))
      if (!(older instanceof ObjectFault)) pushAll(members, older)
    }
    this.#split = { of: history, end, members }
    return members
  }

  /** Leaves out what the bucket has lost. Otherwise one object would keep all brokers from becoming the owner. */
  async #read(entries: readonly HistoryEntry[]): Promise<Found[]> {
    const found = await sideBySide(entries, READS, async (entry) => {
      try {
        return { entry, ...(await readDirectory(this.#bucket, entry.object, entry)) }
      } catch (error) {
        if (!(error instanceof ObjectFault)) throw error
        return []
      }
    })
    return found.flat()
  }

  /** @param history `objects`: all that are due. `isWhole`: whether the store then has all of it */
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
        const add = await sideBySide(found, READS, (each) => segments.remote.take(each.entry, each))
        await segments.remote.sync()
        await segments.commit({ add, dropSegments: segments.all.filter(isGone), notes })
      }),
    )
  }

  /**
   * Notes the keys of the segments that this store has. That changes no run, so it need not wait for a sort.
   * @returns the entries of which it has other runs, and those that it lacks
   */
  async #markOwn(
    entries: readonly HistoryEntry[],
    notes: Record<string, string>,
  ): Promise<Record<'cut' | 'unknown', HistoryEntry[]>> {
    const { segments } = this.#store
    await segments.settled()
    const own = new Map(segments.all.map((segment) => [segment.name, segment]))
    const objects = new Map<Segment, string>()
    for (const { name, object } of entries) {
      const segment = own.get(name)
      if (segment && segment.object !== object) objects.set(segment, object)
    }
    if (objects.size > 0) await segments.beforeStop(() => segments.commit({ objects, notes }))
    for (const segment of objects.keys()) {
      segments.remote.protect(segment)
      if (!segments.damage.isIntact(segment)) segments.remote.dropDamaged(segment)
    }
    const isCut = (entry: HistoryEntry): boolean => {
      const segment = own.get(entry.name)
      return (
        segment !== undefined &&
        !objects.has(segment) &&
        runsOf(entry) !== runsOf(entryOf(segment, segment.runs))
      )
    }
    return { cut: entries.filter(isCut), unknown: entries.filter(({ name }) => !own.has(name)) }
  }
}

function runsOf({ parts, whole }: ManifestEntry): string {
  return JSON.stringify([whole, parts])
}
