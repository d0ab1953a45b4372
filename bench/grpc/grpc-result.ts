import { type Machine, machineLine } from '../measure/machine.ts'
import type { Recorded } from '../measure/records.ts'
import { table } from '../measure/report.ts'
import { formatSpread, spreadOf } from '../measure/spread.ts'
import type { LoadOptions, WindowFigures } from './grpc-load.ts'
import { MORE_CONSUMERS, WAITING_CONSUMERS } from './grpc-server.ts'

type Load = LoadOptions['kind'] | 'wait-more'

/** One window of one server. */
export interface GrpcResult extends Recorded, WindowFigures {
  readonly record: 'grpc'
  readonly label: string
  readonly load: Load
  readonly run: number
}

export function isGrpcResult(record: Recorded): record is GrpcResult {
  return record.record === 'grpc'
}

interface Column {
  readonly title: string
  readonly digits: number
  readonly read: (result: GrpcResult) => number
}

const rate: Column = { title: 'msgs/s', digits: 0, read: (r) => r.messages / r.seconds }
const cpu: Column = { title: 'CPU us/msg', digits: 1, read: (r) => (1e6 * r.serverCpuS) / r.messages }
const p99: Column = { title: 'p99 ms', digits: 1, read: (r) => r.p99Us / 1000 }
const memory: Column = {
  title: 'KiB per consumer',
  digits: 1,
  read: (r) => (1024 * r.residentMiB) / (r.load === 'wait' ? WAITING_CONSUMERS : MORE_CONSUMERS),
}
const columns: readonly Column[] = [
  rate,
  cpu,
  { title: 'of it JIT %', digits: 0, read: (r) => (100 * r.jitCpuS) / r.serverCpuS },
  { title: 'p50 ms', digits: 1, read: (r) => r.p50Us / 1000 },
  p99,
  { title: "load's CPU us/msg", digits: 1, read: (r) => (1e6 * r.loadCpuS) / r.messages },
  { title: "others' CPU s", digits: 1, read: (r) => Math.max(0, r.machineCpuS - r.serverCpuS - r.loadCpuS) },
]

/** The main figures of a window, in one line. */
export function grpcProgress(result: GrpcResult): string {
  const shown = result.load.startsWith('wait') ? [memory] : [rate, cpu, p99]
  return shown.map(({ title, digits, read }) => `${read(result).toFixed(digits)} ${title}`).join(', ')
}

/** Markdown report: the figures, the ratios, and the calls that have failed. */
export function grpcReport(machines: readonly Machine[], results: readonly GrpcResult[]): string {
  return [
    ...machines.map((machine) => `${machineLine(machine)}. Command: \`${machine.command}\`.`),
    ...figureTable(results, ['send', 'receive'], columns),
    ...figureTable(results, ['wait', 'wait-more'], [memory]),
    ...[...new Set(results.map(({ label }) => label))].flatMap((label) =>
      label === 'rocketmq' ? [] : ratioTable(results, label),
    ),
    ...results
      .filter(({ refused }) => refused > 0)
      .map(
        (r) => `Run ${r.run}, ${r.load}, ${r.label}: ${r.refused} calls failed. The first: ${r.firstRefusal}`,
      ),
  ].join('\n\n')
}

function figureTable(
  results: readonly GrpcResult[],
  loads: readonly Load[],
  shown: readonly Column[],
): string[] {
  const labels = [...new Set(results.map(({ label }) => label))]
  const rows = loads.flatMap((load) =>
    labels.flatMap((label) => {
      const runs = resultsOf(results, load, label)
      const cells = shown.map(({ digits, read }) => formatSpread(spreadOf(runs.map(read)), digits))
      return runs.length === 0 ? [] : [[load, label, String(runs.length), ...cells]]
    }),
  )
  return rows.length === 0
    ? []
    : [table(['load', 'server', 'runs', ...shown.map(({ title }) => title)], rows)]
}

/** A ratio compares the two windows of one run. */
function ratioTable(results: readonly GrpcResult[], label: string): string[] {
  const compared = [rate, cpu, p99]
  const rows = (['send', 'receive'] as const).flatMap((load) => {
    const pairs = resultsOf(results, load, label).flatMap((ours) =>
      resultsOf(results, load, 'rocketmq')
        .filter(({ run }) => run === ours.run)
        .map((theirs) => ({ ours, theirs })),
    )
    const cell = ({ read }: Column): string =>
      formatSpread(spreadOf(pairs.map(({ ours, theirs }) => read(ours) / read(theirs))), 2)
    return pairs.length === 0 ? [] : [[load, ...compared.map(cell)]]
  })
  return rows.length === 0
    ? []
    : [table([`${label} / rocketmq`, ...compared.map(({ title }) => title)], rows)]
}

function resultsOf(results: readonly GrpcResult[], load: Load, label: string): GrpcResult[] {
  return results.filter((result) => result.load === load && result.label === label)
}
