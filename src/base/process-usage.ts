/** Delays of the event loop and pauses of the garbage collector, in seconds. */
export interface LoopFigures {
  readonly lag: { readonly p50: number; readonly p99: number; readonly p999: number; readonly max: number }
  readonly gc: { readonly count: number; readonly totalSeconds: number; readonly maxSeconds: number }
}

/** What a process uses of its machine. */
export interface ProcessUsage {
  uptimeMs(): number
  cpuSeconds(): number
  /** Undefined while the system cannot tell. */
  residentBytes(): number | undefined
  /** Open files and sockets. Undefined while the system cannot tell. */
  files(): { readonly count: number; readonly countMax: number } | undefined
  /** Nothing is measured before the first call. */
  loop(): LoopFigures
}
