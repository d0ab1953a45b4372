import { type Machine, machineLine } from '../measure/machine.ts'
import type { Recorded } from '../measure/records.ts'
import { table } from '../measure/report.ts'
import { formatSpread, spreadOf } from '../measure/spread.ts'
import { sendCells, sendHead } from '../replication/send-columns.ts'
import type { SendFigures } from '../replication/synchronous-sends.ts'

/** One window of one load on one server. */
export interface NatsResult extends Recorded, WindowFigures {
  readonly record: 'nats'
  readonly load: string
  readonly label: string
  readonly about: string
  readonly run: number
}

export interface WindowFigures extends SendFigures {
  /** CPU time of the whole machine without the generator, until the disk has the messages. */
  readonly machineUsPerMessage: number
  readonly hasLeaderChanged: boolean
}

export function isNatsResult(record: Recorded): record is NatsResult {
  return record.record === 'nats'
}

const RATIOS = [
  ['CPU of servers', 'cpuUsPerMessage'],
  ['CPU of the machine', 'machineUsPerMessage'],
  ['msgs/s', 'messagesPerS'],
  ['p99', 'p99Us'],
] as const

/** Markdown report: one row per load and server, and the ratios to NATS in the same run. */
export function natsReport(machines: readonly Machine[], results: readonly NatsResult[]): string {
  const figures: string[][] = []
  const ratios: string[][] = []
  for (const load of new Set(results.map((result) => result.load))) {
    const ofLoad = results.filter((result) => result.load === load)
    const theirs = ofLoad.filter(({ label }) => label === 'nats')
    for (const label of new Set(ofLoad.map((result) => result.label))) {
      const runs = ofLoad.filter((result) => result.label === label)
      const machine = formatSpread(spreadOf(runs.map((run) => run.machineUsPerMessage)), 1)
      figures.push([load, label, ...sendCells(runs), machine])
      if (label !== 'nats' && theirs.length > 0) ratios.push([load, label, ...ratioCells(runs, theirs)])
    }
  }
  return [
    ...machines.map((machine) => `${machineLine(machine)}. Command: \`${machine.command}\`.`),
    table(['load', 'server', ...sendHead('servers'), 'CPU us/msg of the machine'], figures),
    ...(ratios.length > 0 ? [table(['load', 'ratio to NATS', ...RATIOS.map(([name]) => name)], ratios)] : []),
    [...new Set(results.map(({ label, about }) => `- ${label}: ${about}`))].join('\n'),
    ...results.flatMap(warnings),
  ].join('\n\n')
}

function ratioCells(ours: readonly NatsResult[], theirs: readonly NatsResult[]): string[] {
  return RATIOS.map(([, figure]) =>
    formatSpread(
      spreadOf(ours.map((our, index) => our[figure] / (theirs[index]?.[figure] ?? Number.NaN))),
      2,
    ),
  )
}

function warnings({ hasLeaderChanged, label, load, refused, run }: NatsResult): string[] {
  return [
    ...(hasLeaderChanged ? ['the leader changed'] : []),
    ...(refused > 0 ? ['sends were refused'] : []),
  ].map((warning) => `Run ${run} of ${load} on ${label}: ${warning}. Repeat the measurement.`)
}
