import type { Bucket } from '../base/bucket.ts'
import { sideBySide } from '../base/side-by-side.ts'
import type { MessageStore } from '../store/message-store.ts'
import type { Segment } from '../store/segments/run.ts'
import { logEndOf } from '../store/segments/segment-files.ts'
import { readDirectory } from './format/manifest-log.ts'
import type { HistoryEntry, Published } from './format/tier-manifest.ts'

const READS = 16
/** In the manifest of the segments: the number of the last manifest of the bucket that has changed it. */
export const SEEN_NOTE = 'tierManifest'

/** Makes the history of the bucket a part of this store. Its runs replace those that this store has sorted itself. */
export class Adoption {
  readonly #store: MessageStore
  readonly #bucket: Bucket
  /** Objects that this store has had. If it lacks one now, its records are dead. */
  #taken = new Set<string>()
  #complete: Published['history'] | undefined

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
   * @returns whether the store has all of it
   * @throws BucketError; the disk's error
   */
  async apply({ history, manifest }: Published, sharedEnd: number): Promise<boolean> {
    if (history === this.#complete) return true
    const { log, segments } = this.#store
    // a run would hide earlier records of its queue that are only in the log here
    const end = Math.min(log.files.isEmpty ? log.end : log.minOffset, sharedEnd)
    const due = history.filter(({ name }) => logEndOf(name) <= end)
    const fresh = due.filter(({ object }) => !this.#taken.has(object))
    const notes = { [SEEN_NOTE]: String(manifest.number) }
    const unknown = await this.#markOwn(fresh, notes)
    const add = await sideBySide(unknown, READS, async (entry) =>
      segments.remote.take(entry, await readDirectory(this.#bucket, entry.object, entry)),
    )
    const isComplete = due.length === history.length
    const objects = new Set(due.map(({ object }) => object))
    const folded = new Set(add.flatMap(({ members = [] }) => members.map(({ object }) => object)))
    const isGone = ({ object }: Segment): boolean =>
      (isComplete || folded.has(object)) && object !== undefined && !objects.has(object)
    if (add.length > 0) await segments.remote.sync()
    if (add.length > 0 || segments.all.some(isGone))
      await segments.exclusive(() =>
        segments.commit({ add, dropSegments: segments.all.filter(isGone), notes }),
      )
    this.#taken = objects
    this.#complete = isComplete ? history : undefined
    if (fresh.length > 0) this.#store.tierChanged()
    return isComplete
  }

  /**
   * Notes the keys of the segments that this store has. That changes no run, so it need not wait for a sort.
   * @returns the other entries
   */
  async #markOwn(entries: readonly HistoryEntry[], notes: Record<string, string>): Promise<HistoryEntry[]> {
    const { segments } = this.#store
    await segments.settled()
    const own = new Map(segments.all.map((segment) => [segment.name, segment]))
    const objects = new Map<Segment, string>()
    for (const { name, object } of entries) {
      const segment = own.get(name)
      if (segment && segment.object !== object) objects.set(segment, object)
    }
    if (objects.size > 0) await segments.commit({ objects, notes })
    for (const segment of objects.keys()) {
      segments.remote.protect(segment)
      if (!segments.damage.isIntact(segment)) segments.remote.dropDamaged(segment)
    }
    return entries.filter(({ name }) => !own.has(name))
  }
}
