import type { Bucket } from '../../base/bucket.ts'
import { messageOf } from '../../base/errors.ts'
import type { File, Logger } from '../../base/host.ts'
import type { MessageStore } from '../../store/message-store.ts'
import type { Segment } from '../../store/segments/run.ts'
import { highestLogEndOf } from '../../store/segments/segment-files.ts'
import { writeSpare } from '../format/spares.ts'
import type { HistoryEntry } from '../format/tier-manifest.ts'
import { planVolumeMerge } from './fold-plan.ts'
import { hasDeletedRuns } from './history-entries.ts'
import { extractFirstMember, salvageVolume } from './unfold.ts'
import { VolumeWriter } from './volume-writer.ts'

/** A segment is rewritten when less than this fraction of its bytes is still needed. */
const LIVE_FRACTION_MIN = 1 / 4
/** Fraction of the free disk space that a new volume may use. It is written to disk before its upload. */
const FREE_SPACE_FRACTION = 1 / 8
const ROW_BYTES = 100
const ROWS_MAX = 32_000_000

interface HistoryMaintenanceParts {
  readonly store: MessageStore
  readonly log: Logger
  readonly bucket: Bucket
  readonly settings: { readonly deleteDelayMs: number; readonly runsMax: number }
  /** Whether the last listing of the bucket found the object with this key to be missing. */
  readonly isLost: (key: string | undefined) => boolean
  /** Uploads a volume, and returns its object key. */
  readonly uploadVolume: (file: File, bytes: number) => Promise<string>
}

/** The result of merging or splitting volumes. The owner publishes it before using it, so that a crash is safe. */
export interface Regrouping {
  readonly old: readonly Segment[]
  readonly entries: readonly HistoryEntry[]
}

/** Keeps the history small: merges segments into volumes to save memory, and picks mostly dead ones to rewrite. */
export class HistoryMaintenance {
  /** Object key of the last uploaded volume. It must not be deleted, because the next manifest may list it. */
  volumeKey: string | undefined
  readonly #parts: HistoryMaintenanceParts
  /** When each segment with much garbage is due for a rewrite, by name. Most segments expire before then. */
  #rewriteDueMs = new Map<string, number>()
  /** Segments that were taken out of a volume that was due for a rewrite. They are rewritten without delay. */
  readonly #extractedMembers = new Set<string>()
  /** Until when to skip a segment, so that an unreadable one does not block the others. */
  readonly #postponedUntilMs = new WeakMap<Segment, number>()
  #dueVolume: Segment | undefined
  #segmentsAtLastPlan: readonly Segment[] | undefined
  #finishedRegrouping: (Regrouping & { readonly mark: string }) | undefined
  #isBusy = false

  constructor(parts: HistoryMaintenanceParts) {
    this.#parts = parts
  }

  /** Chooses a segment in the bucket to rewrite, because it is mostly garbage or has records of a deleted topic. */
  segmentToRewrite(liveBytes: ReadonlyMap<Segment, number>): Segment | undefined {
    const { settings, store } = this.#parts
    const nowMs = store.clock.monoMs()
    const all = [...liveBytes].flatMap(([segment, bytes]) =>
      segment.object !== undefined && isWasteful(segment, bytes) ? segment : [],
    )
    const firstDueMs = (name: string): number =>
      this.#extractedMembers.has(name) ? nowMs : nowMs + settings.deleteDelayMs
    this.#rewriteDueMs = new Map(
      all.map(({ name }) => [name, this.#rewriteDueMs.get(name) ?? firstDueMs(name)]),
    )
    for (const { name } of liveBytes.keys()) this.#extractedMembers.delete(name)
    const due = all.filter(
      (each) => (this.#rewriteDueMs.get(each.name) ?? nowMs) <= nowMs && !this.#isPostponed(each),
    )
    const plain = due.find(({ members }) => !members)
    if (plain) this.#postpone([plain])
    // Split only one member off a volume at a time, because each member's runs cost memory.
    this.#dueVolume = plain ? undefined : due[0]
    if (this.#dueVolume && !this.#isBusy) store.tier?.hurry()
    return plain
  }

  /** Returns a finished merge or split of volumes, to be published at once. If there is none, starts the next one. */
  pollRegrouping(): Regrouping | undefined {
    const ready = this.#finishedRegrouping
    this.#finishedRegrouping = undefined
    if (ready && ready.mark === fingerprintOf(ready.old)) return ready
    if (!this.#isBusy) this.#beginNextRegrouping()
    return undefined
  }

  #beginNextRegrouping(): void {
    const { bucket, isLost, settings, store } = this.#parts
    const [{ all }, volume] = [store.segments, this.#dueVolume]
    this.volumeKey = undefined
    this.#dueVolume = undefined
    const lost = all.find(
      (each) => each.members && each.isRemote && isLost(each.object) && !this.#isPostponed(each),
    )
    if (lost) {
      // Retry this lost volume only later, because it stays listed if one of its member segments is lost too.
      this.#postpone([lost])
      return void this.#runRegrouping([lost], () => salvageVolume(bucket, lost))
    }
    if (volume && volume.runs.length > 0)
      return void this.#runRegrouping([volume], () => this.#splitVolume(volume))
    if (all === this.#segmentsAtLastPlan) return
    const sound = all.filter(
      (each) =>
        each.object !== undefined &&
        !isLost(each.object) &&
        !this.#rewriteDueMs.has(each.name) &&
        !hasDeletedRuns(each) &&
        !this.#isPostponed(each),
    )
    const old = planVolumeMerge(
      sound,
      settings.runsMax,
      Math.min((store.diskSpace().freeBytes * FREE_SPACE_FRACTION) / ROW_BYTES, ROWS_MAX),
    )
    if (old.length > 0) void this.#runRegrouping(old, () => this.#mergeIntoVolume(old))
    else this.#segmentsAtLastPlan = all
  }

  async #runRegrouping(old: readonly Segment[], job: () => Promise<HistoryEntry[]>): Promise<void> {
    const { log, store } = this.#parts
    const mark = fingerprintOf(old)
    this.#isBusy = true
    try {
      this.#finishedRegrouping = { old, mark, entries: await job() }
      store.tier?.hurry()
    } catch (error) {
      this.#postpone(old)
      if (store.isOpen)
        log.warn({ error: messageOf(error) }, 'could not write an index of the bucket; retrying later')
    }
    this.#isBusy = false
  }

  #mergeIntoVolume(old: readonly Segment[]): Promise<HistoryEntry[]> {
    const { bucket, store, uploadVolume } = this.#parts
    return store.segments.remote.withTemporaryFile(highestLogEndOf(old), async (draft) => {
      const { directory, entry } = await new VolumeWriter(store, draft).write(old)
      this.volumeKey = await uploadVolume(draft.file, entry.bytes)
      await writeSpare(bucket, this.volumeKey, directory)
      return [{ ...entry, object: this.volumeKey }]
    })
  }

  async #splitVolume(volume: Segment): Promise<HistoryEntry[]> {
    const entries = await extractFirstMember(this.#parts.store.segments, this.#parts.bucket, volume)
    for (const { name } of entries) this.#extractedMembers.add(name)
    return entries
  }

  #postpone(segments: readonly Segment[]): void {
    const { settings, store } = this.#parts
    for (const segment of segments)
      this.#postponedUntilMs.set(segment, store.clock.monoMs() + settings.deleteDelayMs)
  }

  #isPostponed(segment: Segment): boolean {
    return (this.#postponedUntilMs.get(segment) ?? 0) > this.#parts.store.clock.monoMs()
  }
}

/** Returns a fingerprint that changes when a segment gets a new key or loses a run (rewrite, topic deletion). */
function fingerprintOf(segments: readonly Segment[]): string {
  return segments.map(({ object, runs }) => `${object} ${runs.length}`).join()
}

function isWasteful(segment: Segment, liveBytes: number): boolean {
  // Only a segment with more blocks than runs can shrink: the dead part of a single batch cannot be freed.
  const canShrink = segment.layout.blockCount > segment.named.length
  return hasDeletedRuns(segment) || (canShrink && liveBytes < segment.recordBytes * LIVE_FRACTION_MIN)
}
