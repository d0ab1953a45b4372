import type { Host } from '../../base/host.ts'
import type { Segment } from '../segments/run.ts'
import type { SortedStore } from './file-sorter.ts'
import type { Pressure } from './reclaim-plan.ts'
import { logSpaceOf, reservedMsOf } from './retention-plan.ts'
import type { SegmentSurvey } from './segment-survey.ts'

/** A replacement restores all of the log. So that has a limit in time, in bytes, and as a share of its disk. */
const WINDOW_MS = 3_600_000
const WINDOW_BYTES = 8 * 1024 ** 3
const WINDOW_PART = 1 / 8
/** Live share of an object below which it is written again. */
const LIVE_SHARE_MIN = 1 / 4

interface Parts {
  readonly host: Pick<Host, 'clock' | 'disk'>
  readonly store: SortedStore
}

/** Decides when a store with a bucket sorts its log, deletes local segments, and rewrites objects. */
export class TierSpace {
  readonly #parts: Parts
  readonly #wastefulSinceMs = new WeakMap<Segment, number>()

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

  /** Deletes the files that the bucket has: after fileReservedTime, and the oldest ones while the disk fills. */
  async evict(isFilling: () => boolean): Promise<void> {
    const { host, store } = this.#parts
    const { segments, settings, tier } = store
    if (!tier) return
    const oldMs = host.clock.nowMs() - reservedMsOf(settings.retention)
    const uploaded = segments.local.filter(({ object }) => object !== undefined)
    for (const segment of uploaded.sort((one, other) => one.logEnd - other.logEnd)) {
      const isOld = segment.named.every(({ lastStoredMs }) => lastStoredMs <= oldMs)
      if (!store.isOpen || !(isOld || isFilling())) return
      await segments.remote.evict(segment)
    }
  }

  /** A segment of the bucket that has a deleted topic, or is mostly dead, and has not simply expired after some time. */
  wastefulIn({ liveBytes }: SegmentSurvey): Segment | undefined {
    const { host, store } = this.#parts
    if (!store.tier?.isWriting) return undefined
    const nowMs = host.clock.monoMs()
    const due: Segment[] = []
    for (const [segment, bytes] of liveBytes) {
      if (segment.object === undefined || !isWasteful(segment, bytes)) continue
      const sinceMs = this.#wastefulSinceMs.get(segment) ?? nowMs
      this.#wastefulSinceMs.set(segment, sinceMs)
      if (nowMs - sinceMs >= store.tier.deleteDelayMs) due.push(segment)
    }
    // one that cannot be read must not block the others
    if (due[0]) this.#wastefulSinceMs.delete(due[0])
    return due[0]
  }
}

function isWasteful({ hasDeleted, layout, named, runs }: Segment, liveBytes: number): boolean {
  // the dead part of a single batch cannot be freed
  const isMostlyDead = layout.blockCount > runs.length && liveBytes < layout.recordBytes * LIVE_SHARE_MIN
  return hasDeleted || runs.length < named.length || isMostlyDead
}
