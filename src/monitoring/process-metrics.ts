import { counter, distinct, gauge, type Metric, one } from '../base/metric.ts'
import type { LoopFigures, ProcessUsage } from '../base/process-usage.ts'
import type { MemoryBudget } from '../transport/memory-budget.ts'

type Reading = LoopFigures & {
  readonly usage: ProcessUsage
  readonly lostLogLines: number
  readonly memory: MemoryBudget | undefined
}

/** The metrics of a process, with or without a broker. */
export const processMetrics: readonly Metric<Reading>[] = [
  // `distinct`, as a sum of no samples would be 0
  distinct(
    gauge('process_resident_memory_bytes', 'Resident memory of the process', [], ({ usage }) => {
      const bytes = usage.residentBytes()
      return bytes === undefined ? [] : one(bytes)
    }),
  ),
  counter('process_cpu_seconds_total', 'CPU time of the process', [], ({ usage }) => one(usage.cpuSeconds())),
  gauge(
    'ternmq_event_loop_lag_seconds',
    'Delay of the event loop: the highest value of any 10 s in the last minute',
    ['quantile'],
    ({ lag }) =>
      Object.entries({ 1: lag.max, 0.5: lag.p50, 0.99: lag.p99, 0.999: lag.p999 }).flatMap(
        ([quantile, value]) => one(value, { quantile }),
      ),
  ),
  counter('ternmq_gc_pauses_total', 'Pauses of the garbage collector', [], ({ gc }) => one(gc.count)),
  counter('ternmq_gc_pause_seconds_total', 'Total time of garbage collector pauses', [], ({ gc }) =>
    one(gc.totalSeconds),
  ),
  gauge('ternmq_gc_pause_max_seconds', 'Longest garbage collector pause in the last minute', [], ({ gc }) =>
    one(gc.maxSeconds),
  ),
  counter(
    'ternmq_lost_log_lines_total',
    'Lines of the log that were lost because standard output was closed, full or not read',
    [],
    ({ lostLogLines }) => one(lostLogLines),
  ),
  gauge(
    'ternmq_memory_used_bytes',
    'Estimated memory of what clients make the process keep',
    ['kind'],
    ({ memory }) =>
      Object.entries(memory?.heap.usage() ?? {}).flatMap(([kind, bytes]) => one(bytes, { kind })),
  ),
  gauge('ternmq_memory_limit_bytes', 'The part of memoryBytesMax for that', [], ({ memory }) =>
    one(memory?.heap.limitBytes ?? 0),
  ),
  counter(
    'ternmq_memory_refusals_total',
    'New items that were refused for lack of that memory',
    [],
    ({ memory }) => one(memory?.heap.refusedCount ?? 0),
  ),
  gauge(
    'ternmq_connection_memory_bytes',
    'Memory for unfinished requests and unread responses',
    [],
    ({ memory }) => one(memory?.usedBytes ?? 0),
  ),
  gauge(
    'ternmq_connection_memory_limit_bytes',
    'The limit of that memory: connectionMemoryBytes, or less',
    [],
    ({ memory }) => one(memory?.limitBytes ?? 0),
  ),
  counter(
    'ternmq_connection_memory_waits_total',
    'Large requests and responses that waited for memory',
    [],
    ({ memory }) => one(memory?.waitedCount ?? 0),
  ),
  counter(
    'ternmq_connection_memory_closes_total',
    'Connections that were closed to free memory',
    [],
    ({ memory }) => one(memory?.evictedCount ?? 0),
  ),
]
