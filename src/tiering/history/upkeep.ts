import type { Bucket } from '../../base/bucket.ts'
import { messageOf } from '../../base/errors.ts'
import type { File, Logger } from '../../base/host.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { Segment } from '../../store/segments/run.ts'
import { highestLogEndOf } from '../../store/segments/segment-files.ts'
import { writeSpare } from '../format/spares.ts'
import type { HistoryEntry } from '../format/tier-manifest.ts'
import { planFold } from './fold-plan.ts'
import { hasDeletedIn } from './history-entries.ts'
import { salvage, unfold } from './unfold.ts'
import { VolumeWriter } from './volume-writer.ts'

/** Live share of a segment below which it is written again. */
const LIVE_SHARE_MIN = 1 / 4
/** A volume is written to the disk first. It may take this share of the free space. */
const SPACE_PART = 1 / 8
const ROW_BYTES = 100
const ROWS_MAX = 32_000_000

interface Parts {
  readonly store: MessageStore
  readonly log: Logger
  readonly bucket: Bucket
  readonly settings: { readonly deleteDelayMs: number; readonly runsMax: number }
  /** See `Sweeper.lost`. */
  readonly isLost: (key: string | undefined) => boolean
  /** @returns its key */
  readonly uploadVolume: (file: File, bytes: number) => Promise<string>
}

/** Other entries for the same records. The owner adopts them as all replicas do, so a crash leaves nothing half done. */
export interface Regrouping {
  readonly old: readonly Segment[]
  readonly entries: readonly HistoryEntry[]
}

/** Keeps the history small: in memory by volumes, and in the bucket by rewrites. */
export class Upkeep {
  /** The key of the last volume, which a manifest may still get. */
  volumeKey: string | undefined
  readonly #parts: Parts
  /** When the segments with much dead content are written again, by name. Most expire before. */
  #dueMs = new Map<string, number>()
  /** Members that were taken out of a volume which was due. */
  readonly #unfolded = new Set<string>()
  /** Segments that could not be read, and must not block the others. */
  readonly #restsUntilMs = new WeakMap<Segment, number>()
  #dueVolume: Segment | undefined
  #planned: readonly Segment[] | undefined
  #ready: (Regrouping & { readonly mark: string }) | undefined
  #isBusy = false

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** See `Tier.wasteful`. */
  wasteful(liveBytes: ReadonlyMap<Segment, number>): Segment | undefined {
    const { settings, store } = this.#parts
    const nowMs = store.clock.monoMs()
    const all = [...liveBytes].flatMap(([segment, bytes]) =>
      segment.object !== undefined && isWasteful(segment, bytes) ? segment : [],
    )
    const firstDueMs = (name: string): number =>
      this.#unfolded.has(name) ? nowMs : nowMs + settings.deleteDelayMs
    this.#dueMs = new Map(all.map(({ name }) => [name, this.#dueMs.get(name) ?? firstDueMs(name)]))
    for (const { name } of liveBytes.keys()) this.#unfolded.delete(name)
    const due = all.filter((each) => (this.#dueMs.get(each.name) ?? nowMs) <= nowMs && !this.#rests(each))
    const plain = due.find(({ members }) => !members)
    if (plain) this.#rest([plain])
    // one member at a time, because each has its own runs in memory
    this.#dueVolume = plain ? undefined : due[0]
    if (this.#dueVolume && !this.#isBusy) store.tier?.hurry()
    return plain
  }

  /** Returns a finished regrouping, which must be published at once. Else it begins the next one. */
  take(): Regrouping | undefined {
    const ready = this.#ready
    this.#ready = undefined
    if (ready && ready.mark === markOf(ready.old)) return ready
    if (!this.#isBusy) this.#beginNext()
    return undefined
  }

  #beginNext(): void {
    const { bucket, isLost, settings, store } = this.#parts
    const [{ all }, volume] = [store.segments, this.#dueVolume]
    this.volumeKey = undefined
    this.#dueVolume = undefined
    const lost = all.find(
      (each) => each.members && each.isRemote && isLost(each.object) && !this.#rests(each),
    )
    if (lost) {
      // it stays in the history if a member is lost too
      this.#rest([lost])
      return void this.#run([lost], () => salvage(bucket, lost))
    }
    if (volume && volume.runs.length > 0) return void this.#run([volume], () => this.#unfold(volume))
    if (all === this.#planned) return
    const sound = all.filter(
      (each) =>
        each.object !== undefined &&
        !isLost(each.object) &&
        !this.#dueMs.has(each.name) &&
        !hasDeletedIn(each) &&
        !this.#rests(each),
    )
    const old = planFold(
      sound,
      settings.runsMax,
      Math.min((store.diskSpace().freeBytes * SPACE_PART) / ROW_BYTES, ROWS_MAX),
    )
    if (old.length > 0) void this.#run(old, () => this.#fold(old))
    else this.#planned = all
  }

  async #run(old: readonly Segment[], job: () => Promise<HistoryEntry[]>): Promise<void> {
    const { log, store } = this.#parts
    const mark = markOf(old)
    this.#isBusy = true
    try {
      this.#ready = { old, mark, entries: await job() }
      store.tier?.hurry()
    } catch (error) {
      this.#rest(old)
      if (store.isOpen)
        log.warn({ error: messageOf(error) }, 'could not write an index of the bucket; retrying later')
    }
    this.#isBusy = false
  }

  #fold(old: readonly Segment[]): Promise<HistoryEntry[]> {
    const { bucket, store, uploadVolume } = this.#parts
    return store.segments.remote.withDraft(highestLogEndOf(old), async (draft) => {
      const { directory, entry } = await new VolumeWriter(store, draft).write(old)
      this.volumeKey = await uploadVolume(draft.file, entry.bytes)
      await writeSpare(bucket, this.volumeKey, directory)
      return [{ ...entry, object: this.volumeKey }]
    })
  }

  async #unfold(volume: Segment): Promise<HistoryEntry[]> {
    const entries = await unfold(this.#parts.store.segments, this.#parts.bucket, volume)
    for (const { name } of entries) this.#unfolded.add(name)
    return entries
  }

  #rest(segments: readonly Segment[]): void {
    const { settings, store } = this.#parts
    for (const segment of segments)
      this.#restsUntilMs.set(segment, store.clock.monoMs() + settings.deleteDelayMs)
  }

  #rests(segment: Segment): boolean {
    return (this.#restsUntilMs.get(segment) ?? 0) > this.#parts.store.clock.monoMs()
  }
}

/** Changes when a segment gets another key or loses a run, as by a rewrite or the deletion of a topic. */
function markOf(segments: readonly Segment[]): string {
  return segments.map(({ object, runs }) => `${object} ${runs.length}`).join()
}

function isWasteful(segment: Segment, liveBytes: number): boolean {
  // the dead part of a single batch cannot be freed
  const canShrink = segment.layout.blockCount > segment.named.length
  return hasDeletedIn(segment) || (canShrink && liveBytes < segment.recordBytes * LIVE_SHARE_MIN)
}
