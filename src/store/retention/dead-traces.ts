import { STEPS_PER_READING, WorkSlices } from '../../base/work-slices.ts'
import { RecordScan, recordsIn } from '../../protocol/message/record-scan.ts'
import { endOf } from '../consume-queue/queue-entry.ts'
import { TRACE_QUEUE } from '../damage/record-traces.ts'
import type { Run, Segment } from '../segments/run.ts'
import type { SortJob } from './file-sorter.ts'

/** Size of the traces from which on they are read, as a share of a log file. */
const TRACES_PART = 1 / 8

/** Dead share of a segment that justifies rewriting it. */
const DEAD_SHARE_MIN = 1 / 4

/** Share of the time for reading traces. */
const READING_PART = 1 / 50

const traced = new RecordScan()

/** A `lasting` trace lives until its log file expires. A `passing` one can die earlier, as that of a deduplication key. */
export function lifeOfTrace({ keeper, rules }: SortJob, trace: RecordScan): 'lasting' | 'passing' | 'dead' {
  traced.readChecked(trace.buffer, trace.bodyAt)
  if (keeper.isTraced(traced, false)) return 'lasting'
  const isKept = trace.queueOffset >= rules.deletedEnd(traced.topic) && endOf(traced) > rules.startOf(traced)
  return keeper.isTraced(traced, isKept) ? 'passing' : 'dead'
}

/** Finds the segments with many dead traces. */
export class DeadTraces {
  /** Runs with too few traces that can die early. */
  readonly #lasting = new WeakSet<Run>()
  #restsUntilMs = 0

  /** The runs that `find` should read now. */
  due({ host, store }: Pick<SortJob, 'host' | 'store'>): Run[] {
    if (host.clock.monoMs() < this.#restsUntilMs) return []
    const runs = store.segments.runsOf(TRACE_QUEUE).filter((run) => !this.#lasting.has(run))
    const bytes = runs.reduce((sum, run) => sum + run.bytes, 0)
    return bytes > store.log.files.fileBytes * TRACES_PART ? runs : []
  }

  /**
   * Returns these segments with their live bytes. Call it in `Segments.exclusive`.
   * @throws the disk's error, AwaitsRepair
   */
  async find(job: SortJob): Promise<Map<Segment, number>> {
    const { clock } = job.host
    const beganMs = clock.monoMs()
    const slices = new WorkSlices(clock)
    const found = new Map<Segment, number>()
    for (const run of this.due(job)) {
      const bytes = await bytesByLife(job, run, slices)
      if (!job.store.isOpen) return new Map()
      const bytesMin = run.segment.recordBytes * DEAD_SHARE_MIN
      if (bytes.dead > bytesMin) found.set(run.segment, run.segment.recordBytes - bytes.dead)
      else if (bytes.dead + bytes.passing <= bytesMin) this.#lasting.add(run)
    }
    this.#restsUntilMs = beganMs + (clock.monoMs() - beganMs) / READING_PART
    return found
  }
}

async function bytesByLife(
  job: SortJob,
  run: Run,
  slices: WorkSlices,
): Promise<Record<ReturnType<typeof lifeOfTrace>, number>> {
  const bytes = { lasting: 0, passing: 0, dead: 0 }
  for await (const block of job.store.segments.reads.records(run)) {
    for (const trace of recordsIn(block)) bytes[lifeOfTrace(job, trace)] += trace.bytes
    if (slices.isDue(STEPS_PER_READING)) await slices.pause()
    if (!job.store.isOpen) break
  }
  return bytes
}
