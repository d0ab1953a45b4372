import type { DiskOp } from '#ternmq/base/host/simulated/disk-faults.ts'

/** The jobs that write segments, by their frames in a stack trace. The first match counts. */
const FRAMES = {
  migration: /\/carrying\//,
  compaction: /\/compaction\//,
  copy: /\/replication\/segments\//,
  rewrite: /ReclaimStep\.rewrite/,
  decision: /ReclaimStep\.resolveTransactions/,
  sort: /ReclaimStep\.sort/,
} as const

export type Job = keyof typeof FRAMES

export const JOBS = Object.keys(FRAMES) as Job[]

/** The job that begins a segment with this call. Ask during the call. */
export function jobOf({ kind, path }: DiskOp): Job | undefined {
  if (kind !== 'create' || !path.includes('/segments/')) return undefined
  const limit = Error.stackTraceLimit
  Error.stackTraceLimit = 40
  const { stack = '' } = new Error()
  Error.stackTraceLimit = limit
  const found = JOBS.find((job) => FRAMES[job].test(stack))
  // this fails the run. The program would take an exception for a fault of the disk
  if (!found) void Promise.reject(new Error(`an unknown job writes a segment: ${stack}`))
  return found
}

/** Whether a call writes segments, or deletes what they replace. */
export function isStep({ index, kind, path }: DiskOp): boolean {
  return index >= 0 && (path.includes('/segment') || kind === 'unlink')
}
