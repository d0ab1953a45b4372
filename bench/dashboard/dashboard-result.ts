import { type Machine, machineLine } from '../measure/machine.ts'
import type { Recorded } from '../measure/records.ts'
import { table } from '../measure/report.ts'
import { formatSpread, type Spread, spreadOf } from '../measure/spread.ts'

const ROWS_GOAL_MS = 1000
const INPUT_GOAL_MS = 200

/** The actions in the order of the report, with their goals. */
const goalsMs = {
  'Topics: click in the menu': ROWS_GOAL_MS,
  'Topics: first load': ROWS_GOAL_MS,
  'Groups: click in the menu': ROWS_GOAL_MS,
  'Groups: first load': ROWS_GOAL_MS,
  'Overview: click in the menu': ROWS_GOAL_MS,
  'Overview: first load': ROWS_GOAL_MS,
  'Topics: key in the filter': INPUT_GOAL_MS,
  'Topics: sort': INPUT_GOAL_MS,
} as const

export type Action = keyof typeof goalsMs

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

export function meetsGoals(results: readonly DashboardResult[]): boolean {
  return timeRows(results).every(({ isMet }) => isMet)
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
      [
        'until the rows are painted',
        'ms',
        'with figures',
        "servers' CPU ms",
        "browser's CPU ms",
        'goal',
        'verdict',
      ],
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

function timeRows(results: readonly DashboardResult[]): { cells: string[]; isMet: boolean }[] {
  return Object.entries(goalsMs).flatMap(([action, goalMs]) => {
    const own = results.flatMap(({ timings }) => timings.filter((timing) => timing.action === action))
    const spread = (name: Exclude<keyof Timing, 'action'>): Spread | undefined =>
      spreadOf(own.map((timing) => timing[name]))
    const time = spread('ms')
    if (!time) return []
    const isMet = time.median < goalMs
    const figures = [time, spread('figuresMs'), spread('serversCpuMs'), spread('browserCpuMs')].map((each) =>
      formatSpread(each, 0),
    )
    return [{ isMet, cells: [action, ...figures, `< ${goalMs} ms`, isMet ? 'met' : 'MISSED'] }]
  })
}
