/** Milliseconds on a clock that all processes of the machine share. V8's profiles use it too. */
export function machineMs(): number {
  return Number(process.hrtime.bigint()) / 1e6
}

/** One turn of a broker's event loop. */
export interface Turn {
  /** See `machineMs`. */
  readonly beginMs: number
  readonly endMs: number
  /** Its duration without the wait for events, and without garbage collection. */
  readonly wallMs: number
  /** CPU time of the event loop's thread, without the share of garbage collection. */
  readonly cpuMs: number
  /** Time in which that thread was ready to run, but had no core. */
  readonly queuedMs: number
  readonly gcMs: number
  /** The code that ran longest in it, if the turn is long and the broker was profiled. */
  readonly code?: string
}

/** A period in which the garbage collector has the event loop's thread. */
export interface GcPause {
  readonly beginMs: number
  readonly durationMs: number
}

/** What the probe in a broker has measured. */
export interface TurnRecord {
  readonly turns: readonly Turn[]
  readonly gcPauses: readonly GcPause[]
}

/** Environment of the probe: the file for its record, and whether it profiles. */
export const RECORD_FILE = 'BENCH_TURNS_FILE'
export const IS_PROFILED = 'BENCH_TURNS_PROFILE'

/** If this is set, the probe keeps only turns with at least so much CPU time, and so needs almost no memory. */
export const CPU_MS_MIN = 'BENCH_TURNS_CPU_MS_MIN'

/** The first signal starts the measurement, the second one writes the record. */
export const PROBE_SIGNAL = 'SIGUSR2'
