import type { LimitCheck } from '../measure/limits.ts'
import { type Machine, machineLine } from '../measure/machine.ts'
import type { Recorded } from '../measure/records.ts'
import { table } from '../measure/report.ts'
import { cases } from './cases.ts'
import type { Cost } from './grown-server.ts'

/** One case at one size. */
export interface GrowthResult extends Recorded, Cost {
  readonly record: 'growth'
  readonly name: string
  readonly size: number
  readonly limitMs: number
}

export function isGrowthResult(record: Recorded): record is GrowthResult {
  return record.record === 'growth'
}

export function growthCheck({ limitMs, ms, name, size }: GrowthResult): LimitCheck {
  return {
    name: `${name}, size ${size}`,
    text: `${timeText(ms)} (limit: ${timeText(limitMs)})`,
    isPassed: ms < limitMs,
  }
}

/** Markdown report with one row for each case. */
export function growthReport(machines: readonly Machine[], results: readonly GrowthResult[]): string {
  const rows = cases.flatMap(({ name, about, sizes }) => {
    const own = results.filter((result) => result.name === name)
    const largest = own.at(-1)
    if (!largest) return []
    const cells = sizes.map((size) => {
      const result = own.findLast((each) => each.size === size)
      return result ? `${size.toLocaleString('en-US')}: ${timeText(result.ms)}` : '-'
    })
    const cpu = [largest.brokerCpuMs, largest.commandCpuMs].map((ms) => (ms > 0 ? timeText(ms) : '-'))
    return [[about, ...cells, ...cpu]]
  })
  return [
    ...machines.map((machine) => `${machineLine(machine)}. Command: \`${machine.command}\`.`),
    table(['case', 'small', 'medium', 'large', "broker's CPU", "command's CPU"], rows),
  ].join('\n\n')
}

function timeText(ms: number): string {
  return ms < 1000 ? `${Number(ms.toFixed(ms < 10 ? 1 : 0))} ms` : `${Number((ms / 1000).toFixed(2))} s`
}
