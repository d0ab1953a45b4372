import { type Machine, machineLine } from '../measure/machine.ts'
import type { Recorded } from '../measure/records.ts'
import { table } from '../measure/report.ts'
import { formatSpread, spreadOf } from '../measure/spread.ts'
import { sendCells, sendHead } from '../replication/send-columns.ts'
import type { SendFigures } from '../replication/synchronous-sends.ts'
import { GROUPS, isDledger } from './group-plans.ts'

/** Sends that wait until a majority of three brokers has the message. */
export interface RaftResult extends Recorded, SendFigures {
  readonly record: 'raft'
  readonly label: string
  readonly about: string
  readonly run: number
  /** Rate of `fdatasync` of the disk, just before. Only for a group that waits for the disk. */
  readonly flushesPerS?: number
  /** CPU time per message at the end of the warm-up. */
  readonly warmCpuUsPerMessage: number
  /** Whether another member was the leader after the load. */
  readonly hasLeaderChanged: boolean
}

export function isRaftResult(record: Recorded): record is RaftResult {
  return record.record === 'raft'
}

/** A JVM whose cost falls below this share of that at the end of its warm-up still compiles. */
const WARM_SHARE_MIN = 0.85

const RATIOS: readonly [name: string, figure: keyof SendFigures][] = [
  ['CPU per message', 'cpuUsPerMessage'],
  ['messages per second', 'messagesPerS'],
  ['p99', 'p99Us'],
]

/** Markdown report: one row per group, and the ratios to each group of RocketMQ. */
export function raftReport(machines: readonly Machine[], results: readonly RaftResult[]): string {
  const labels = [...new Set(results.map(({ label }) => label))]
  const of = (label: string) => results.filter((result) => result.label === label)
  const rows = labels.map((label) => [
    label,
    ...sendCells(of(label)),
    formatSpread(spreadOf(of(label).map(({ flushesPerS }) => flushesPerS)), 0),
  ])
  const compared = labels.includes(GROUPS.pageCache) ? labels.filter(isDledger) : []
  return [
    ...machines.map((machine) => `${machineLine(machine)}. Command: \`${machine.command}\`.`),
    table(['server', ...sendHead('3 brokers'), 'fdatasync/s of the disk'], rows),
    ...compared.map((label) => ratioTable(of(GROUPS.pageCache), of(label), label)),
    ...results.flatMap(warnings),
  ].join('\n\n')
}

/** Each ratio compares the two windows with the same number of run. */
function ratioTable(ours: readonly RaftResult[], theirs: readonly RaftResult[], label: string): string {
  const rows = RATIOS.map(([name, figure]) => {
    const ratios = spreadOf(ours.map((our, index) => our[figure] / (theirs[index]?.[figure] ?? Number.NaN)))
    return [name, formatSpread(ratios, 2)]
  })
  return table(['figure', `${GROUPS.pageCache} / ${label}`], rows)
}

/** Reasons not to trust a result. */
function warnings(result: RaftResult): string[] {
  const { label, run, cpuUsPerMessage, warmCpuUsPerMessage } = result
  const isCold = isDledger(label) && cpuUsPerMessage < warmCpuUsPerMessage * WARM_SHARE_MIN
  return [
    ...(result.hasLeaderChanged ? ['the leader changed. Repeat the measurement'] : []),
    ...(result.refused > 0 ? ['sends were refused. Repeat the measurement'] : []),
    ...(isCold
      ? [`the cost still fell, from ${warmCpuUsPerMessage.toFixed(0)} us/msg. Raise \`--jvm-warm\``]
      : []),
  ].map((warning) => `Run ${run} of ${label}: ${warning}.`)
}
