import type { Recorded } from '../measure/records.ts'

/**
 * Output of the load driver for one scenario. The Java class `Window` describes how each figure is
 * measured.
 */
export interface LoadResult extends Recorded {
  readonly record: 'load'
  readonly scenario: string
  readonly label: string
  readonly run: number
  readonly messages: number
  readonly windowS: number
  readonly messagesPerS: number
  /** utime + stime of the broker in the window, microseconds per message. */
  readonly brokerCpuUsPerMessage: number
  /** Share of a JVM's compilers in that time. Absent in older results. */
  readonly brokerJitPercent?: number
  readonly clientCpuUsPerMessage: number
  /** CPU time in the window of all other processes on the machine, seconds. */
  readonly otherCpuS: number
  /** Flushes per second completed by the machine's disks in the window. Absent in older results. */
  readonly diskFlushesPerS?: number
  readonly brokerRssMiB: number
  readonly brokerAnonMiB: number
  readonly latencyP50Us?: number
  readonly latencyP99Us?: number
  readonly latencyP999Us?: number
  readonly errors: number
  readonly firstError?: string
  /** Failed checks, such as lost messages. Results with problems are not valid figures. */
  readonly problems: readonly string[]
}

/** A scenario that failed before it returned figures. */
export interface LoadFailure extends Recorded {
  readonly record: 'failure'
  readonly scenario: string
  readonly label: string
  readonly run: number
  readonly reason: string
}

/** Record of one attempt to run a scenario. */
export type LoadRecord = LoadResult | LoadFailure

export function isLoadRecord(record: Recorded): record is LoadRecord {
  return record.record === 'load' || record.record === 'failure'
}
