import type { Host } from '../../base/host.ts'
import type { Run, Segment } from '../segments/run.ts'
import type { SortedStore } from './file-sorter.ts'
import type { Keeper, KeepRules } from './keeper.ts'
import type { Pressure } from './reclaim-plan.ts'
import { logSpaceOf, reservedMsOf } from './retention-plan.ts'

/** A replacement restores all of the log. So that has a limit in time, in bytes, and as a share of its disk. */
const WINDOW_MS = 3_600_000
const WINDOW_BYTES = 8 * 1024 ** 3
const WINDOW_PART = 1 / 8

interface Parts {
  readonly host: Pick<Host, 'clock' | 'disk'>
  readonly store: SortedStore & { readonly keeper: Keeper | undefined }
}

/** Decides when a store with a bucket sorts its log, and deletes local segments. */
export class TierSpace {
  readonly #parts: Parts

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Whether the oldest log file should become history. */
  isSortDue(pressure: Pressure): boolean {
    const { clock, disk } = this.#parts.host
    const { damage, log, settings, tier } = this.#parts.store
    const { fileBytes, fileCount, firstOffset } = log.files
    if (!tier?.isOn || fileCount < 2) return false
    if (pressure !== 'none' || firstOffset < tier.sortedEnd) return true
    const bytesMax = Math.min(WINDOW_BYTES, logSpaceOf(disk, settings).totalBytes * WINDOW_PART)
    const ageMsMax = Math.min(WINDOW_MS, reservedMsOf(settings.retention))
    return (
      log.end - firstOffset - fileBytes > bytesMax ||
      clock.nowMs() - damage.appendedMs(firstOffset) >= ageMsMax
    )
  }

  /**
   * The runs that must leave a segment before the bucket can get those that are tiered. Copies of replicas and older
   * segments can mix both kinds. A file keeps the bytes of runs that leave it.
   */
  holdingRuns({ isTiered, mayHaveLocal }: KeepRules): readonly Run[] {
    const { segments, tier } = this.#parts.store
    for (const segment of tier?.isOn ? segments.all : []) {
      if (segment.object !== undefined || segment.isSuccessor) continue
      const { runs } = segment
      const tiered = runs.filter(isTiered)
      if (tiered.length === 0 || !segments.damage.isIntact(segment)) continue
      if (mayHaveLocal(segment)) return tiered
      if (tiered.length < runs.length) return runs.filter((run) => !isTiered(run))
    }
    return []
  }

  /** Deletes the files that the bucket has: those that no topic keeps, and then the oldest ones while the disk fills. */
  async evict(isFilling: () => boolean): Promise<void> {
    const { store } = this.#parts
    const { segments, tier } = store
    if (!tier) return
    const uploaded = segments.local.filter(({ object }) => object !== undefined)
    const due = this.#dueAmong(uploaded.sort((one, other) => one.logEnd - other.logEnd))
    for (const segment of new Set([...due, ...uploaded])) {
      if (!store.isOpen || !(due.has(segment) || isFilling())) return
      // calls can overlap
      if (!segment.isRemote && segment.named.length > 0) await segments.remote.evict(segment)
    }
  }

  /** @param uploaded oldest first, as is the result */
  #dueAmong(uploaded: readonly Segment[]): Set<Segment> {
    const { keeper, segments, settings } = this.#parts.store
    const [nowMs, reservedMs] = [this.#parts.host.clock.nowMs(), reservedMsOf(settings.retention)]
    const isOld = ({ layout }: Segment, ms = reservedMs): boolean => layout.lastStoredMs <= nowMs - ms
    const limits = keeper?.localLimits()
    if (!limits?.size) return new Set(uploaded.filter((segment) => isOld(segment)))
    // queues share their files, so they share their limits. Otherwise a quiet queue would keep all files
    const leftBytes = new Map<string, number>()
    for (const [topic, { bytes }] of limits) leftBytes.set(topic, bytes * segments.queueIdsOf(topic).length)
    const due: Segment[] = []
    for (const segment of uploaded.toReversed()) {
      let isKept = false
      for (const { bytes, topic } of segment.runs) {
        const left = leftBytes.get(topic) ?? Number.POSITIVE_INFINITY
        isKept ||= left > 0 && !isOld(segment, limits.get(topic)?.ms)
        if (Number.isFinite(left)) leftBytes.set(topic, left - bytes)
      }
      if (!isKept) due.push(segment)
    }
    return new Set(due.reverse())
  }
}
