import type { Host } from '../../base/host.ts'
import type { Run, Segment } from '../segments/run.ts'
import type { SortedStore } from './file-sorter.ts'
import type { DiskPressure } from './reclaim-plan.ts'
import { logSpaceOf, reservedMsOf } from './retention-plan.ts'
import type { RetentionRules, RetentionSnapshot } from './retention-rules.ts'

/** Maximum age of log data not yet in segments. This and the next limits bound what a restore must download. */
const UNSORTED_LOG_MS_MAX = 3_600_000
const UNSORTED_LOG_BYTES_MAX = 8 * 1024 ** 3
const UNSORTED_LOG_DISK_FRACTION = 1 / 8

interface Parts {
  readonly host: Pick<Host, 'clock' | 'disk'>
  readonly store: SortedStore & { readonly retentionRules: RetentionRules | undefined }
}

/** Decides when a store with a bucket sorts its log, and deletes local segments. */
export class TierSpace {
  readonly #parts: Parts

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Whether the oldest log file should be sorted now, so that its records can be uploaded to the bucket. */
  isSortDue(pressure: DiskPressure): boolean {
    const { clock, disk } = this.#parts.host
    const { damage, log, settings, tier } = this.#parts.store
    const { fileBytes, fileCount, firstOffset } = log.files
    if (!tier?.isOn || fileCount < 2) return false
    if (pressure !== 'none' || firstOffset < tier.sortedEnd) return true
    const bytesMax = Math.min(
      UNSORTED_LOG_BYTES_MAX,
      logSpaceOf(disk, settings).totalBytes * UNSORTED_LOG_DISK_FRACTION,
    )
    const ageMsMax = Math.min(UNSORTED_LOG_MS_MAX, reservedMsOf(settings.retention))
    return (
      log.end - firstOffset - fileBytes > bytesMax ||
      clock.nowMs() - damage.appendedMs(firstOffset) >= ageMsMax
    )
  }

  /**
   * The runs to move out of a segment that mixes runs for the bucket with local-only runs, so that it can be uploaded.
   * Segments copied from a replica, and older ones, can have such a mix.
   */
  runsToSeparate({ isTiered, mayHaveLocal }: RetentionSnapshot): readonly Run[] {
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

  /**
   * Deletes local copies of uploaded segments: those past their local retention, then the oldest while the disk fills.
   */
  async evict(isFilling: () => boolean): Promise<void> {
    const { store } = this.#parts
    const { segments, tier } = store
    if (!tier) return
    const uploaded = segments.local.filter(({ object }) => object !== undefined)
    const due = this.#pastLocalRetention(uploaded.sort((one, other) => one.logEnd - other.logEnd))
    for (const segment of new Set([...due, ...uploaded])) {
      if (!store.isOpen || !(due.has(segment) || isFilling())) return
      // Check again, because an overlapping call may already have evicted the segment.
      if (!segment.isRemote && segment.named.length > 0) await segments.remote.evict(segment)
    }
  }

  /** Returns the uploaded segments that are past their local retention. Input and result are oldest first. */
  #pastLocalRetention(uploaded: readonly Segment[]): Set<Segment> {
    const { retentionRules, segments, settings } = this.#parts.store
    const [nowMs, reservedMs] = [this.#parts.host.clock.nowMs(), reservedMsOf(settings.retention)]
    const isOld = ({ layout }: Segment, ms = reservedMs): boolean => layout.lastStoredMs <= nowMs - ms
    const limits = retentionRules?.localLimits()
    if (!limits?.size) return new Set(uploaded.filter((segment) => isOld(segment)))
    // A topic's queues share segment files, so pool their limits. Otherwise a quiet queue would keep all files.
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
