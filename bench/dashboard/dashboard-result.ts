import type { LimitCheck } from '../measure/limits.ts'
import { type Machine, machineLine } from '../measure/machine.ts'
import type { Recorded } from '../measure/records.ts'
import { table } from '../measure/report.ts'
import { formatSpread, type Spread, spreadOf } from '../measure/spread.ts'

const ROWS_LIMIT_MS = 1000
const INPUT_LIMIT_MS = 200

/** The actions in the order of the report, with their limits. */
const limitsMs = {
  'Topics: click in the menu': ROWS_LIMIT_MS,
  'Topics: first load': ROWS_LIMIT_MS,
  'Groups: click in the menu': ROWS_LIMIT_MS,
  'Groups: first load': ROWS_LIMIT_MS,
  'Overview: click in the menu': ROWS_LIMIT_MS,
  'Overview: first load': ROWS_LIMIT_MS,
  'Topics: key in the filter': INPUT_LIMIT_MS,
  'Topics: sort': INPUT_LIMIT_MS,
} as const

export type Action = keyof typeof limitsMs

/** One action, until its rows are painted. */
export interface Timing {
  readonly action: Action
  readonly ms: number
  /** Until the rows also have their figures. */
  readonly figuresMs: number
  /** CPU time until then. */
  readonly serversCpuMs: number
  readonly browserCpuMs: number
}

/** The process that serves the page, during a minute. */
export interface Load {
  readonly cpuSPerMinute: number
  /** The part of its event loop, which handles the messages. */
  readonly loopCpuSPerMinute: number
  readonly lagMaxMs: number
  readonly memoryMiB: number
  readonly othersCpuS: number
}

/** One run. */
export interface DashboardResult extends Recorded {
  readonly record: 'dashboard'
  readonly timings: readonly Timing[]
  readonly memoryBeforeMiB: number
  readonly open: Load
  /** Undefined in a quick run. */
  readonly closed: Load | undefined
}

export function isDashboardResult(record: Recorded): record is DashboardResult {
  return record.record === 'dashboard'
}

export function dashboardChecks(results: readonly DashboardResult[]): LimitCheck[] {
  return timeRows(results).map(({ check }) => check)
}

export function dashboardReport(machines: readonly Machine[], results: readonly DashboardResult[]): string {
  const cell = (figure: (result: DashboardResult) => number | undefined, digits = 0): string =>
    formatSpread(spreadOf(results.map(figure)), digits)
  const loadRow = (title: string, name: keyof Load, digits = 0): string[] => [
    title,
    name === 'memoryMiB' ? cell(({ memoryBeforeMiB }) => memoryBeforeMiB) : '-',
    cell(({ open }) => open[name], digits),
    cell(({ closed }) => closed?.[name], digits),
  ]
  return [
    ...machines.map((machine) => `${machineLine(machine)}. Command: \`${machine.command}\`.`),
    table(
      ['until the rows are painted', 'ms', 'with figures', "servers' CPU ms", "browser's CPU ms"],
      timeRows(results).map(({ cells }) => cells),
    ),
    table(
      ['the broker that serves the page', 'before the first request', 'Topics is open', 'after it is closed'],
      [
        loadRow('RSS, MiB', 'memoryMiB'),
        loadRow('CPU s per minute', 'cpuSPerMinute', 2),
        loadRow('of it the event loop', 'loopCpuSPerMinute', 2),
        loadRow('longest delay of the loop, ms', 'lagMaxMs'),
        loadRow("others' CPU s", 'othersCpuS', 1),
      ],
    ),
  ].join('\n\n')
}

function timeRows(results: readonly DashboardResult[]): { cells: string[]; check: LimitCheck }[] {
  return Object.entries(limitsMs).flatMap(([action, limitMs]) => {
    const own = results.flatMap(({ timings }) => timings.filter((timing) => timing.action === action))
    const spread = (name: Exclude<keyof Timing, 'action'>): Spread | undefined =>
      spreadOf(own.map((timing) => timing[name]))
    const time = spread('ms')
    if (!time) return []
    const text = `${time.median.toFixed(0)} ms (limit: ${limitMs})`
    const figures = [time, spread('figuresMs'), spread('serversCpuMs'), spread('browserCpuMs')].map((each) =>
      formatSpread(each, 0),
    )
    return [{ check: { name: action, text, isPassed: time.median < limitMs }, cells: [action, ...figures] }]
  })
}
