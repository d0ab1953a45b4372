import { type Machine, machineLine } from '../measure/machine.ts'
import type { Recorded } from '../measure/records.ts'
import { table } from '../measure/report.ts'
import { formatSpread, ratiosOf, spreadOf } from '../measure/spread.ts'
import { isTernmq, ratioTitleOf } from '../peer/server-name.ts'

/** One value of one figure. */
export interface Figure extends Recorded {
  readonly label: string
  readonly figure: string
  readonly value: number
  readonly goal: string
}

/**
 * Markdown report: the figures beside the peers with their ratios in the same run, then those of TernMQ alone.
 * @param peers their titles by their labels
 */
export function figuresReport(
  peers: Readonly<Record<string, string>>,
  machines: readonly Machine[],
  results: readonly Figure[],
): string {
  const measured = Object.keys(peers).filter((label) => results.some((result) => result.label === label))
  const own = ['ternmq', ...measured.filter(isTernmq)]
  const others = Object.keys(peers).filter((label) => !isTernmq(label))
  const compared: string[][] = []
  const alone: string[][] = []
  for (const [figure, goal] of new Map(results.map((result) => [result.figure, result.goal]))) {
    const valuesOf = (label: string): number[] =>
      results.filter((result) => result.figure === figure && result.label === label).map(({ value }) => value)
    const ours = own.map(valuesOf)
    const cells = others
      .map(valuesOf)
      .flatMap((theirs) => [cell(theirs), ...ours.map((values) => cell(ratiosOf(values, theirs)))])
    if (others.flatMap(valuesOf).length > 0) compared.push([figure, ...ours.map(cell), ...cells, goal])
    else alone.push([figure, ...ours.map(cell), goal])
  }
  const head = ['figure', ...own.map((label) => peers[label] ?? 'TernMQ')]
  const titles = others.flatMap((label) => [peers[label] ?? label, ...own.map(ratioTitleOf)])
  return [
    ...machines.map((machine) => `${machineLine(machine)}. Command: \`${machine.command}\`.`),
    ...(compared.length > 0 ? [table([...head, ...titles, 'goal for the ratio'], compared)] : []),
    ...(alone.length > 0 ? [table([...head, 'goal'], alone)] : []),
  ].join('\n\n')
}

function cell(values: readonly number[]): string {
  const digits = values.some((value) => value >= 10) ? 1 : 2
  return formatSpread(spreadOf(values), values.every(Number.isInteger) ? 0 : digits)
}
