import { counter, gauge, type Metric, singleSample, withDistinctLabels } from '../base/metric.ts'
import type { EventLoopStats, ProcessUsage } from '../base/process-usage.ts'
import type { MemoryBudget } from '../transport/memory-budget.ts'

type Reading = EventLoopStats & {
  readonly usage: ProcessUsage
  readonly lostLogLines: number
  readonly memory: MemoryBudget | undefined
}

/** The metrics of a process, with or without a broker. */
export const processMetrics: readonly Metric<Reading>[] = [
  // Mark the labels as distinct to skip summing the samples, which would report 0 if the value is unavailable.
  withDistinctLabels(
    gauge('process_resident_memory_bytes', 'Resident memory of the process', [], ({ usage }) => {
      const bytes = usage.residentBytes()
      return bytes === undefined ? [] : singleSample(bytes)
    }),
  ),
  counter('process_cpu_seconds_total', 'CPU time of the process', [], ({ usage }) =>
    singleSample(usage.cpuSeconds()),
  ),
  gauge(
    'ternmq_event_loop_lag_seconds',
    'Delay of the event loop: the highest value of any 10 s in the last minute',
    ['quantile'],
    ({ lag }) =>
      Object.entries({ 1: lag.max, 0.5: lag.p50, 0.99: lag.p99, 0.999: lag.p999 }).flatMap(
        ([quantile, value]) => singleSample(value, { quantile }),
      ),
  ),
  counter('ternmq_gc_pauses_total', 'Pauses of the garbage collector', [], ({ gc }) =>
    singleSample(gc.count),
  ),
  counter('ternmq_gc_pause_seconds_total', 'Total time of garbage collector pauses', [], ({ gc }) =>
    singleSample(gc.totalSeconds),
  ),
  gauge('ternmq_gc_pause_max_seconds', 'Longest garbage collector pause in the last minute', [], ({ gc }) =>
    singleSample(gc.maxSeconds),
  ),
  counter(
    'ternmq_lost_log_lines_total',
    'Lines of the log that were lost because standard output was closed, full or not read',
    [],
    ({ lostLogLines }) => singleSample(lostLogLines),
  ),
  gauge(
    'ternmq_memory_used_bytes',
    'Estimated memory of what clients make the process keep',
    ['kind'],
    ({ memory }) =>
      Object.entries(memory?.heap.usage() ?? {}).flatMap(([kind, bytes]) => singleSample(bytes, { kind })),
  ),
  gauge('ternmq_memory_limit_bytes', 'The part of memoryBytesMax for that', [], ({ memory }) =>
    singleSample(memory?.heap.limitBytes ?? 0),
  ),
  counter(
    'ternmq_memory_refusals_total',
    'New items that were refused for lack of that memory',
    [],
    ({ memory }) => singleSample(memory?.heap.refusedCount ?? 0),
  ),
  gauge(
    'ternmq_connection_memory_bytes',
    'Memory for unfinished requests and unread responses',
    [],
    ({ memory }) => singleSample(memory?.usedBytes ?? 0),
  ),
  gauge(
    'ternmq_connection_memory_limit_bytes',
    'The limit of that memory: connectionMemoryBytes, or less',
    [],
    ({ memory }) => singleSample(memory?.limitBytes ?? 0),
  ),
  counter(
    'ternmq_connection_memory_waits_total',
    'Large requests and responses that waited for memory',
    [],
    ({ memory }) => singleSample(memory?.waitedCount ?? 0),
  ),
  counter(
    'ternmq_connection_memory_closes_total',
    'Connections that were closed to free memory',
    [],
    ({ memory }) => singleSample(memory?.evictedCount ?? 0),
  ),
]
