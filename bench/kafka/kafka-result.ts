import assert from 'node:assert/strict'
import { type Machine, machineLine } from '../measure/machine.ts'
import type { Recorded } from '../measure/records.ts'
import { table } from '../measure/report.ts'
import { formatSpread, ratiosOf, spreadOf } from '../measure/spread.ts'
import { ON_NODE_20, ratioTitleOf } from '../peer/server-name.ts'
import { PACED_PER_S, type ProducerFigures } from './producer-load.ts'
import type { ShapeFigures } from './shape-load.ts'

/** One start of TernMQ or Kafka, and the loads of the Java client. */
export interface ServerResult extends Recorded, ProducerFigures {
  readonly record: 'kafka-server'
  readonly label: string
  readonly about: string
  readonly run: number
  readonly firstConfirmMs: number
  readonly idleRssMiB: number
  readonly lastRssMiB: number
  readonly shapes: readonly ShapeFigures[]
}

interface Figure {
  readonly name: string
  readonly digits: number
  readonly read: (result: ServerResult) => number
}

const FIGURES: readonly Figure[] = [
  { name: 'records/s', digits: 0, read: ({ full }) => full.messagesPerS },
  { name: 'server CPU us/record', digits: 2, read: ({ full }) => full.cpuUsPerMessage },
  { name: 'first stored record, ms', digits: 0, read: (each) => each.firstConfirmMs },
  { name: 'idle RSS, MiB', digits: 0, read: ({ idleRssMiB }) => idleRssMiB },
  { name: 'RSS after the loads, MiB', digits: 0, read: ({ lastRssMiB }) => lastRssMiB },
  { name: `p99 at ${PACED_PER_S} records/s, ms`, digits: 2, read: ({ paced }) => paced.p99Us / 1000 },
  { name: `p50 at ${PACED_PER_S} records/s, ms`, digits: 2, read: ({ paced }) => paced.p50Us / 1000 },
  { name: `server CPU us/record at that rate`, digits: 1, read: ({ paced }) => paced.cpuUsPerMessage },
  { name: 'p99 with a flush per record, ms', digits: 2, read: ({ flushed }) => flushed.p99Us / 1000 },
  { name: 'p50 with a flush per record, ms', digits: 2, read: ({ flushed }) => flushed.p50Us / 1000 },
  { name: 'p99 at full load, ms', digits: 1, read: ({ full }) => full.p99Us / 1000 },
  { name: 'RSS at full load, MiB', digits: 0, read: ({ full }) => full.rssMiB },
  { name: 'client CPU us/record', digits: 2, read: ({ full }) => full.clientCpuUsPerMessage },
]

const SHAPE_FIGURES: readonly (readonly [
  name: string,
  digits: number,
  read: (shape: ShapeFigures) => number | undefined,
])[] = [
  ['bytes on disk', 0, ({ diskBytes }) => diskBytes],
  ['produce, CPU us', 2, ({ produce }) => produce.cpuUsPerMessage],
  ['backlog, CPU us', 2, ({ backlog }) => backlog.cpuUsPerMessage],
  ['backlog, bytes sent', 0, ({ backlog }) => backlog.fetchedBytes],
  ['live, CPU us', 1, ({ live }) => live?.cpuUsPerMessage],
  ['live, bytes sent', 0, ({ live }) => live?.fetchedBytes],
]

function figuresOf(shape: ShapeFigures): Figure[] {
  return SHAPE_FIGURES.filter(([, , read]) => read(shape) !== undefined).map(([title, digits, read]) => ({
    name: `${shape.name}: ${title}`,
    digits,
    read: ({ label, shapes }) => {
      const same = shapes.find(({ name }) => name === shape.name)
      return (same && read(same)) ?? assert.fail(`a run of ${label} lacks the load "${shape.name}"`)
    },
  }))
}

export function isKafkaResult(record: Recorded): record is ServerResult {
  return record.record === 'kafka-server'
}

/** Markdown report with the figures of both servers and their ratios. */
export function kafkaReport(machines: readonly Machine[], results: readonly ServerResult[]): string {
  const lines = machines.map((machine) => `${machineLine(machine)}. Command: \`${machine.command}\`.`)
  return [...lines, ...comparison(results)].join('\n\n')
}

function comparison(results: readonly ServerResult[]): string[] {
  const of = (name: string): ServerResult[] => results.filter(({ label }) => label === name)
  const own = Object.entries({ ternmq: 'TernMQ', ...ON_NODE_20 }).filter(
    ([label]) => label === 'ternmq' || of(label).length > 0,
  )
  const [ours, peer] = [own.map(([label]) => of(label)), of('kafka')]
  const head = [...own.map(([, title]) => title), 'Kafka', ...own.map(([label]) => ratioTitleOf(label))]
  const cell = (readings: readonly number[], digits: number): string =>
    formatSpread(spreadOf(readings), digits)
  const valuesOf = ({ digits, name, read }: Figure): string[] => [
    name,
    ...[...ours, peer].map((runs) => cell(runs.map(read), digits)),
  ]
  const rowOf = (figure: Figure): string[] => [
    ...valuesOf(figure),
    ...ours.map((runs) => cell(ratiosOf(runs.map(figure.read), peer.map(figure.read)), 2)),
  ]
  const otherCpu = valuesOf({ name: "others' CPU s", digits: 1, read: ({ full }) => full.otherCpuS })
  return [
    table(['figure', ...head], [...FIGURES.map(rowOf), otherCpu]),
    table(['per record', ...head], (results[0]?.shapes ?? []).flatMap(figuresOf).map(rowOf)),
    [...new Set(results.map(({ about, label }) => `- ${label}: ${about}`))].join('\n'),
  ]
}
