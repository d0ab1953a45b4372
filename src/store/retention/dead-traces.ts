import { STEPS_PER_CLOCK_READ, WorkSlices } from '../../base/work-slices.ts'
import { RecordScan, recordsIn } from '../../protocol/message/record-scan.ts'
import { endOf } from '../consume-queue/queue-entry.ts'
import { TRACE_QUEUE } from '../damage/record-traces.ts'
import type { Run, Segment } from '../segments/run.ts'
import type { SortJob } from './file-sorter.ts'

/** Traces (bodiless record copies) are scanned for obsolete ones once they total this fraction of a log file. */
const SCAN_THRESHOLD_FRACTION = 1 / 8

/** Fraction of obsolete bytes from which on a segment is rewritten. */
const DEAD_SHARE_MIN = 1 / 4

/** Maximum fraction of time spent on scanning traces. */
const SCAN_TIME_FRACTION = 1 / 50

const tracedRecord = new RecordScan()

/** How long a trace (bodiless record copy) is needed: `lasting` until its log file expires, `passing` for less. */
export function traceLifetimeOf(
  { retentionRules, rules }: SortJob,
  trace: RecordScan,
): 'lasting' | 'passing' | 'dead' {
  tracedRecord.readChecked(trace.buffer, trace.bodyAt)
  if (retentionRules.isTraced(tracedRecord, false)) return 'lasting'
  const isKept =
    trace.queueOffset >= rules.deletedEnd(tracedRecord.topic) &&
    endOf(tracedRecord) > rules.startOf(tracedRecord)
  return retentionRules.isTraced(tracedRecord, isKept) ? 'passing' : 'dead'
}

/** Finds the segments with many obsolete traces (bodiless record copies that recovery no longer needs). */
export class DeadTraces {
  /** Runs that need no further scan, because few of their traces become obsolete before their log file expires. */
  readonly #longLivedRuns = new WeakSet<Run>()
  #pausedUntilMs = 0

  /** Returns the runs of traces that are due to be scanned for obsolete ones. */
  runsToScan({ host, store }: Pick<SortJob, 'host' | 'store'>): Run[] {
    if (host.clock.monoMs() < this.#pausedUntilMs) return []
    const runs = store.segments.runsOf(TRACE_QUEUE).filter((run) => !this.#longLivedRuns.has(run))
    const bytes = runs.reduce((sum, run) => sum + run.bytes, 0)
    return bytes > store.log.files.fileBytes * SCAN_THRESHOLD_FRACTION ? runs : []
  }

  /**
   * Returns the segments with many obsolete traces, with their live bytes. Call it in `Segments.exclusive`.
   * @throws the disk's error, AwaitsRepair
   */
  async find(job: SortJob): Promise<Map<Segment, number>> {
    const { clock } = job.host
    const beganMs = clock.monoMs()
    const slices = new WorkSlices(clock)
    const found = new Map<Segment, number>()
    for (const run of this.runsToScan(job)) {
      const bytes = await bytesByLifetime(job, run, slices)
      if (!job.store.isOpen) return new Map()
      const bytesMin = run.segment.recordBytes * DEAD_SHARE_MIN
      if (bytes.dead > bytesMin) found.set(run.segment, run.segment.recordBytes - bytes.dead)
      else if (bytes.dead + bytes.passing <= bytesMin) this.#longLivedRuns.add(run)
    }
    this.#pausedUntilMs = beganMs + (clock.monoMs() - beganMs) / SCAN_TIME_FRACTION
    return found
  }
}

async function bytesByLifetime(
  job: SortJob,
  run: Run,
  slices: WorkSlices,
): Promise<Record<ReturnType<typeof traceLifetimeOf>, number>> {
  const bytes = { lasting: 0, passing: 0, dead: 0 }
  for await (const block of job.store.segments.reads.records(run)) {
    for (const trace of recordsIn(block)) bytes[traceLifetimeOf(job, trace)] += trace.bytes
    if (slices.isDue(STEPS_PER_CLOCK_READ)) await slices.pause()
    if (!job.store.isOpen) break
  }
  return bytes
}
