import { type Machine, machineLine } from '../measure/machine.ts'
import type { Recorded } from '../measure/records.ts'
import { table } from '../measure/report.ts'
import { formatSpread, spreadOf } from '../measure/spread.ts'
import { isDledger } from '../raft/group-plans.ts'
import { type Outage, PAUSE_MS, type Pause } from './leader-faults.ts'

/** All faults of the leaders of one group. */
export interface FailoverResult extends Recorded {
  readonly record: 'failover'
  readonly label: string
  readonly about: string
  readonly run: number
  readonly kills: readonly Outage[]
  readonly suspensions: readonly Outage[]
  readonly pauses: readonly Pause[]
  /** Absent in results of earlier releases. */
  readonly slowDisks?: readonly Outage[]
}

export function isFailoverResult(record: Recorded): record is FailoverResult {
  return record.record === 'failover'
}

const faultNames = {
  kills: 'kill -9',
  suspensions: 'SIGSTOP',
  pauses: `pause of ${PAUSE_MS} ms`,
  slowDisks: 'syncs of 1 s',
} as const

/** Markdown report: one row per group and fault, over all runs, and TernMQ's elections during pauses. */
export function failoverReport(machines: readonly Machine[], results: readonly FailoverResult[]): string {
  const rows: string[][] = []
  const elections: string[] = []
  for (const label of new Set(results.map((result) => result.label))) {
    const runs = results.filter((result) => result.label === label)
    for (const fault of ['kills', 'suspensions', 'pauses', 'slowDisks'] as const) {
      const outages = runs.flatMap((run): readonly Outage[] => run[fault] ?? [])
      if (outages.length > 0) rows.push([label, faultNames[fault], ...outageCells(outages)])
    }
    if (!isDledger(label)) elections.push(...electionLines(label, runs))
  }
  return [
    ...machines.map((machine) => `${machineLine(machine)}. Command: \`${machine.command}\`.`),
    table(
      ['server', 'fault of the leader', 'times', 'median ms', 'p99 ms', 'max ms', 'failed sends per fault'],
      rows,
    ),
    ...elections,
  ].join('\n\n')
}

function outageCells(outages: readonly Outage[]): string[] {
  const times = spreadOf(outages.map(({ ms }) => ms))
  return [
    String(outages.length),
    ...[times?.median, p99Ms(outages), times?.max].map(whole),
    formatSpread(spreadOf(outages.map(({ failedSends }) => failedSends)), 0),
  ]
}

function electionLines(label: string, runs: readonly FailoverResult[]): string[] {
  const pauses = runs.flatMap((run) => run.pauses)
  const elections = pauses.reduce((sum, each) => sum + each.elections, 0)
  return pauses.length > 0 ? [`${label}: ${elections} elections in ${pauses.length} pauses.`] : []
}

/** By nearest rank: the maximum, if there are fewer than 100 outages. */
function p99Ms(outages: readonly Outage[]): number | undefined {
  const sorted = outages.map(({ ms }) => ms).sort((a, b) => a - b)
  return sorted[Math.ceil(sorted.length * 0.99) - 1]
}

function whole(value: number | undefined): string {
  return formatSpread(spreadOf([value]), 0)
}
