import { RABBITMQ_VERSION } from '../../test/harness/rabbitmq.ts'
import { type Machine, machineLine } from '../measure/machine.ts'
import type { Recorded } from '../measure/records.ts'
import { table } from '../measure/report.ts'
import { formatSpread, spreadOf } from '../measure/spread.ts'
import type { Label } from './servers.ts'

/** One value of one figure. */
export interface AmqpResult extends Recorded {
  readonly record: 'amqp'
  readonly label: Label
  readonly figure: string
  readonly value: number
  readonly goal: string
}

/** What each part of the bench gets. */
export interface Bench {
  readonly labels: readonly Label[]
  readonly runs: number
  readonly storeParent: string
  /** Reduces a count or a duration with `--quick`. */
  scaled(full: number): number
  note(label: Label, figure: string, value: number, goal?: string): void
}

export function isAmqpResult(record: Recorded): record is AmqpResult {
  return record.record === 'amqp'
}

/** Markdown report: the figures beside RabbitMQ with their ratios in the same run, then those of TernMQ alone. */
export function amqpReport(machines: readonly Machine[], results: readonly AmqpResult[]): string {
  const compared: string[][] = []
  const alone: string[][] = []
  for (const [figure, goal] of new Map(results.map((result) => [result.figure, result.goal]))) {
    const valuesOf = (label: Label): number[] =>
      results.filter((result) => result.figure === figure && result.label === label).map(({ value }) => value)
    const [ours, theirs] = [valuesOf('ternmq'), valuesOf('rabbitmq')]
    const ratios = ours.map((value, run) => value / (theirs[run] ?? Number.NaN))
    if (theirs.length > 0) compared.push([figure, cell(ours), cell(theirs), cell(ratios), goal])
    else alone.push([figure, cell(ours), goal])
  }
  return [
    ...machines.map((machine) => `${machineLine(machine)}. Command: \`${machine.command}\`.`),
    ...(compared.length > 0
      ? [table(['figure', 'TernMQ', `RabbitMQ ${RABBITMQ_VERSION}`, 'ratio', 'goal for the ratio'], compared)]
      : []),
    ...(alone.length > 0 ? [table(['figure', 'TernMQ', 'goal'], alone)] : []),
  ].join('\n\n')
}

function cell(values: readonly number[]): string {
  const digits = values.some((value) => value >= 10) ? 1 : 2
  return formatSpread(spreadOf(values), values.every(Number.isInteger) ? 0 : digits)
}
