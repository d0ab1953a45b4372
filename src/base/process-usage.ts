/** Delays of the event loop and pauses of the garbage collector, in seconds. */
export interface EventLoopStats {
  readonly lag: { readonly p50: number; readonly p99: number; readonly p999: number; readonly max: number }
  readonly gc: { readonly count: number; readonly totalSeconds: number; readonly maxSeconds: number }
}

/** What a process uses of its machine. */
export interface ProcessUsage {
  uptimeMs(): number
  cpuSeconds(): number
  /** Resident memory (RSS). Undefined while it cannot be read. */
  residentBytes(): number | undefined
  /** Number and limit of open files and sockets. Undefined while they cannot be read. */
  files(): { readonly count: number; readonly countMax: number } | undefined
  /** Returns event loop statistics. Measuring starts with the first call. */
  loop(): EventLoopStats
}
