import { table } from '../measure/report.ts'

/** What one load has shown. A figure is undefined if the broker died before it was measured. */
export interface TrialResult {
  readonly load: string
  readonly limitMiB: number
  outcome: string
  peakMiB: number
  heapMiB?: number
  buffersMiB?: number
  /** By kind of state, as the broker reports it. */
  readonly chargedMiB: Record<string, number>
  readonly deaths: string[]
  failedStart?: string | undefined
  startMs?: number
  startPeakMiB?: number
  leaderChanges: number
  lostCount: number
  /** Failed requests of the quiet clients, and those of the load that must not fail. */
  readonly failures: string[]
  /** The errors in the logs of the brokers. */
  readonly errors: string[]
  turnMs?: number | undefined
  turnCode?: string | undefined
  p99Ms?: number | undefined
  slowestMs?: number | undefined
}

const TURN_MS_MAX = 25
const P99_MS_MAX = 100

const whole = (value: number | undefined): string => value?.toFixed(0) ?? '-'

const COLUMNS: Readonly<Record<string, (result: TrialResult) => number | undefined>> = {
  'limit MiB': ({ limitMiB }) => limitMiB,
  'peak MiB': ({ peakMiB }) => peakMiB,
  'heap MiB': ({ heapMiB }) => heapMiB,
  'buffers MiB': ({ buffersMiB }) => buffersMiB,
  'charged MiB': ({ chargedMiB }) => {
    const values = Object.values(chargedMiB)
    return values.length > 0 ? values.reduce((sum, value) => sum + value) : undefined
  },
  deaths: ({ deaths }) => deaths.length,
  'failed starts': ({ failedStart }) => Number(failedStart !== undefined),
  'leader changes': ({ leaderChanges }) => leaderChanges,
  lost: ({ lostCount }) => lostCount,
  failed: ({ failures }) => failures.length,
  'turn ms': ({ turnMs }) => turnMs,
  'p99 ms': ({ p99Ms }) => p99Ms,
  'slowest ms': ({ slowestMs }) => slowestMs,
  'restart ms': ({ startMs }) => startMs,
  'restart peak MiB': ({ startPeakMiB }) => startPeakMiB,
}

export function emptyResult(load: string, limitMiB: number): TrialResult {
  const counts = { peakMiB: 0, leaderChanges: 0, lostCount: 0 }
  return { load, limitMiB, outcome: '', chargedMiB: {}, deaths: [], failures: [], errors: [], ...counts }
}

/** The goals that a trial has missed. Those for times count only if `isTimed`. */
export function missedGoals(result: TrialResult, isTimed: boolean): string[] {
  const { deaths, failedStart, failures, leaderChanges, lostCount, p99Ms = 0, turnMs = 0 } = result
  return [
    ...deaths.map((death) => `death: ${death}`),
    failedStart !== undefined && `failed start: ${failedStart}`,
    leaderChanges > 0 && `${leaderChanges} leader changes`,
    lostCount > 0 && `${lostCount} lost messages`,
    failures.length > 0 && `${failures.length} failed requests${deaths[0] ? '' : `: ${failures.join('; ')}`}`,
    isTimed && turnMs > TURN_MS_MAX && `a turn of ${whole(turnMs)} ms (limit: ${TURN_MS_MAX})`,
    isTimed && p99Ms > P99_MS_MAX && `a p99 of ${whole(p99Ms)} ms (limit: ${P99_MS_MAX})`,
  ].filter((text) => text !== false)
}

/** The lines that are printed as soon as a trial has ended. */
export function progressOf(result: TrialResult, missed: readonly string[]): string {
  const kinds = Object.entries(result.chargedMiB).filter(([, mib]) => mib >= 0.5)
  return [
    `${missed.length > 0 ? '✖' : '✔'} ${result.load}: ${result.outcome}`,
    Object.entries(COLUMNS)
      .map(([name, pick]) => `${name} ${whole(pick(result))}`)
      .join(', '),
    kinds.length > 0 && `charged MiB: ${kinds.map(([kind, mib]) => `${kind} ${whole(mib)}`).join(', ')}`,
    result.turnCode && `longest turn: ${result.turnCode}`,
    result.errors[0] && `${result.errors.length} errors in the log, first: ${result.errors[0].slice(0, 600)}`,
    ...missed,
  ]
    .filter(Boolean)
    .join('\n    ')
}

export function reportOf(results: readonly TrialResult[]): string {
  const rows = results.map((each) => [
    each.load,
    ...Object.values(COLUMNS).map((pick) => whole(pick(each))),
    // the progress lines have the texts of the refusals
    each.outcome.replaceAll(/\((?!time is up|waits|\d+ ms).*?\)(?=; |$)/gs, '(refused)'),
  ])
  return table(['load', ...Object.keys(COLUMNS), 'outcome'], rows)
}
