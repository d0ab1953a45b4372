import { type Machine, machineLine } from '../measure/machine.ts'
import type { Recorded } from '../measure/records.ts'
import { table } from '../measure/report.ts'
import { sendCells, sendHead } from './send-columns.ts'
import type { SendFigures } from './synchronous-sends.ts'

/** Sends that wait until two brokers have the message. */
export interface ReplicationResult extends Recorded, SendFigures {
  readonly record: 'replication'
  readonly label: string
  readonly about: string
  readonly run: number
}

export function isReplicationResult(record: Recorded): record is ReplicationResult {
  return record.record === 'replication'
}

/** Markdown report with one row per server. */
export function replicationReport(
  machines: readonly Machine[],
  results: readonly ReplicationResult[],
): string {
  const parts = machines.map((machine) => `${machineLine(machine)}. Command: \`${machine.command}\`.`)
  const rows = [...new Set(results.map(({ label }) => label))].map((label) => [
    label,
    ...sendCells(results.filter((result) => result.label === label)),
  ])
  return [...parts, table(['server', ...sendHead('both brokers')], rows)].join('\n\n')
}
