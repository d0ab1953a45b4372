import { type Machine, machineLine } from '../measure/machine.ts'
import { table } from '../measure/report.ts'
import { formatSpread, type Spread, spreadOf } from '../measure/spread.ts'
import type { LoadFailure, LoadRecord, LoadResult } from './load-result.ts'
import { partsOf } from './scenarios.ts'

/** A column of the tables: its title, how to read its value and how to round it. */
interface Figure {
  readonly title: string
  readonly digits: number
  readonly read: (result: LoadResult) => number | undefined
}

const milliseconds = (us: number | undefined) => (us === undefined ? undefined : us / 1000)

const cpu: Figure = { title: 'broker CPU us/msg', digits: 2, read: (r) => r.brokerCpuUsPerMessage }
const rate: Figure = { title: 'msgs/s', digits: 0, read: (r) => r.messagesPerS }
const p50: Figure = { title: 'p50 ms', digits: 2, read: (r) => milliseconds(r.latencyP50Us) }
const p99: Figure = { title: 'p99 ms', digits: 2, read: (r) => milliseconds(r.latencyP99Us) }
const rss: Figure = { title: 'RSS MiB', digits: 0, read: (r) => r.brokerRssMiB }

const compared = [cpu, rate, p50, p99, rss]

const shown: readonly Figure[] = [
  ...[cpu, rate, p50, p99],
  { title: 'p99.9 ms', digits: 2, read: (r) => milliseconds(r.latencyP999Us) },
  { title: 'JIT % of broker CPU', digits: 0, read: (r) => r.brokerJitPercent },
  { title: 'client CPU us/msg', digits: 2, read: (r) => r.clientCpuUsPerMessage },
  rss,
  { title: 'of it anon', digits: 0, read: (r) => r.brokerAnonMiB },
  { title: 'disk flushes/s', digits: 0, read: (r) => r.diskFlushesPerS },
  { title: "others' CPU s", digits: 1, read: (r) => r.otherCpuS },
  { title: 'errors', digits: 0, read: (r) => r.errors },
]

/**
 * Pairs of scenarios that are compared within one server: the rate of the first relative to the
 * second.
 */
const siblings: readonly (readonly [string, string])[] = [['many-topics', 'send-sync-64']]

/** Progress line of one result. */
export function loadLine(result: LoadRecord): string {
  const what = `run ${result.run} ${result.scenario.padEnd(24)} ${result.label.padEnd(13)}`
  if (result.record === 'failure') return `${what} ${failureText(result)}`
  const { messagesPerS, brokerCpuUsPerMessage, latencyP50Us, latencyP99Us, otherCpuS, problems } = result
  const latency = latencyP50Us === undefined ? '' : `  p50/p99 ${latencyP50Us}/${latencyP99Us} us`
  return (
    `${what} ${brokerCpuUsPerMessage.toFixed(2).padStart(9)} us/msg ${messagesPerS.toFixed(0).padStart(8)} msgs/s` +
    `${latency}  JIT ${(result.brokerJitPercent ?? 0).toFixed(0)} %  others ${otherCpuS.toFixed(1)} s${problems.map((problem) => `  PROBLEM ${problem}`).join('')}`
  )
}

/** Markdown report: ratios first, then the figures, then problems and errors. */
export function loadReport(machines: readonly Machine[], records: readonly LoadRecord[]): string {
  const measured = records.filter((record) => record.scenario !== 'prewarm')
  const results = measured.filter((record): record is LoadResult => record.record === 'load')
  const scenarios = [...new Set(results.map((result) => result.scenario))]
  const labels = [...new Set(results.map((result) => result.label))].sort(ternmqFirst)
  const peer = labels.at(-1) ?? ''
  const parts = machines.map((machine) => `${machineLine(machine)}. Command: \`${machine.command}\`.`)
  const ofPeer = scenarios.filter((name) => results.some((r) => r.scenario === name && r.label === peer))
  for (const ours of labels.slice(0, -1)) {
    parts.push(
      `Ratios ${ours} : ${peer}, median (min..max) over the runs. Each run measures the servers one after the other.`,
      ratioTable(results, ofPeer, [ours, peer]),
    )
  }
  parts.push(...securityParts(results, scenarios, labels))
  parts.push('Figures, median (min..max) over the runs.', figureTable(results, scenarios, labels))
  parts.push(...siblingLines(results, labels))
  const notes = measured.flatMap(notesOf)
  if (notes.length > 0) parts.push(['Problems:', '', ...notes].join('\n'))
  return parts.join('\n\n')
}

function ratioTable(
  results: readonly LoadResult[],
  scenarios: readonly string[],
  [ours, peer]: readonly [string, string],
): string {
  const rows = scenarios.map((scenario) => {
    const of = (label: string) => results.filter((r) => r.scenario === scenario && r.label === label)
    return [scenario, ...compared.map((figure) => formatSpread(ratios(of(ours), of(peer), figure), 2))]
  })
  return table(
    ['scenario', ...compared.map(({ title }) => `${title.replace(/ (us\/msg|ms|MiB)$/, '')} ratio`)],
    rows,
  )
}

/** What users and TLS cost on each server, for the loads that were also measured without them. */
function securityParts(
  results: readonly LoadResult[],
  scenarios: readonly string[],
  labels: readonly string[],
): string[] {
  const rows = scenarios.flatMap((scenario) =>
    labels.flatMap((label) => {
      const { load } = partsOf(scenario)
      const of = (name: string) => results.filter((r) => r.scenario === name && r.label === label)
      const spreads = [cpu, rate, p99].map((figure) => ratios(of(scenario), of(load), figure))
      return load !== scenario && spreads[0]
        ? [[scenario, label, ...spreads.map((each) => formatSpread(each, 2))]]
        : []
    }),
  )
  if (rows.length === 0) return []
  return [
    'Ratios to the same load without users and TLS, median (min..max) over the runs.',
    table(['scenario', 'server', 'broker CPU : plain', 'msgs/s : plain', 'p99 : plain'], rows),
  ]
}

/** Ratios between the results of the same run. */
function ratios(
  ours: readonly LoadResult[],
  peers: readonly LoadResult[],
  figure: Figure,
): Spread | undefined {
  return spreadOf(
    ours.map((our) => {
      const peer = peers.find(({ run }) => run === our.run)
      const [value, other] = [figure.read(our), peer && figure.read(peer)]
      return value === undefined || !other ? undefined : value / other
    }),
  )
}

function figureTable(
  results: readonly LoadResult[],
  scenarios: readonly string[],
  labels: readonly string[],
): string {
  const peer = labels.at(-1)
  const rows = scenarios.flatMap((scenario) =>
    labels.map((label) => {
      const of = (name = '') => results.filter((r) => r.scenario === scenario && r.label === name)
      const readings = of(label)
      const ratio = label === peer ? undefined : ratios(readings, of(peer), cpu)
      const cells = shown.map(({ read, digits }) => formatSpread(spreadOf(readings.map(read)), digits))
      return [scenario, label, String(readings.length), ...cells, formatSpread(ratio, 2)]
    }),
  )
  return table(['scenario', 'server', 'runs', ...shown.map(({ title }) => title), 'CPU : peer'], rows)
}

/** One sentence for each pair of `siblings` and each server that ran both scenarios. */
function siblingLines(results: readonly LoadResult[], labels: readonly string[]): string[] {
  return siblings.flatMap(([scenario, than]) =>
    labels.flatMap((label) => {
      const of = (name: string) => results.filter((r) => r.scenario === name && r.label === label)
      const ratio = ratios(of(scenario), of(than), rate)
      return ratio
        ? [`${label}: the rate of ${scenario} is ${formatSpread(ratio, 2)} times that of ${than}.`]
        : []
    }),
  )
}

function notesOf(record: LoadRecord): string[] {
  const where = `- ${record.scenario}, ${record.label}, run ${record.run}:`
  if (record.record === 'failure') return [`${where} ${failureText(record)}`]
  const notes = record.problems.map((problem) => `${where} ${problem}`)
  if (record.errors > 0)
    notes.push(`${where} ${record.errors} errors, first error: ${record.firstError ?? '?'}`)
  return notes
}

function failureText(failure: LoadFailure): string {
  return `failed: ${failure.reason.replace(/\s+/g, ' ').slice(0, 300)}`
}

function ternmqFirst(a: string, b: string): number {
  return Number(b.startsWith('ternmq')) - Number(a.startsWith('ternmq')) || a.localeCompare(b)
}
