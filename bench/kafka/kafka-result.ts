import { type Machine, machineLine } from '../measure/machine.ts'
import type { Recorded } from '../measure/records.ts'
import { table } from '../measure/report.ts'
import { formatSpread, spreadOf } from '../measure/spread.ts'
import type { BatchFigures } from './batch-load.ts'
import { PACED_PER_S, type ProducerFigures } from './producer-load.ts'

/** One start of TernMQ or Kafka, and the loads of the Java client. */
export interface ServerResult extends Recorded, ProducerFigures, BatchFigures {
  readonly record: 'kafka-server'
  readonly label: string
  readonly about: string
  readonly run: number
  readonly firstConfirmMs: number
  readonly idleRssMiB: number
}

/** CPU time per record of the two ways to store a batch, in microseconds. */
export interface StorageResult extends Recorded {
  readonly record: 'kafka-storage'
  readonly run: number
  readonly singleUs: number
  readonly wholeUs: number
}

export type KafkaResult = ServerResult | StorageResult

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
  { name: 'RSS after the loads, MiB', digits: 0, read: ({ flushed }) => flushed.rssMiB },
  { name: `p99 at ${PACED_PER_S} records/s, ms`, digits: 2, read: ({ paced }) => paced.p99Us / 1000 },
  { name: `p50 at ${PACED_PER_S} records/s, ms`, digits: 2, read: ({ paced }) => paced.p50Us / 1000 },
  { name: `server CPU us/record at that rate`, digits: 1, read: ({ paced }) => paced.cpuUsPerMessage },
  { name: 'p99 with a flush per record, ms', digits: 2, read: ({ flushed }) => flushed.p99Us / 1000 },
  { name: 'p50 with a flush per record, ms', digits: 2, read: ({ flushed }) => flushed.p50Us / 1000 },
  { name: 'p99 at full load, ms', digits: 1, read: ({ full }) => full.p99Us / 1000 },
  { name: 'RSS at full load, MiB', digits: 0, read: ({ full }) => full.rssMiB },
  { name: 'client CPU us/record', digits: 2, read: ({ full }) => full.clientCpuUsPerMessage },
  ...rateAndCpu('lz4', 'compressed'),
  { name: 'lz4: bytes on disk/record', digits: 0, read: ({ diskBytes }) => diskBytes },
  ...rateAndCpu('backlog', 'backlog'),
  ...rateAndCpu('lz4 backlog', 'compressedBacklog'),
]

function rateAndCpu(title: string, window: Exclude<keyof BatchFigures, 'diskBytes'>): Figure[] {
  return [
    { name: `${title}: records/s`, digits: 0, read: (each) => each[window].messagesPerS },
    { name: `${title}: server CPU us/record`, digits: 2, read: (each) => each[window].cpuUsPerMessage },
  ]
}

export function isKafkaResult(record: Recorded): record is KafkaResult {
  return record.record === 'kafka-server' || record.record === 'kafka-storage'
}

/** Markdown report with the figures of both servers and their ratios. */
export function kafkaReport(machines: readonly Machine[], results: readonly KafkaResult[]): string {
  const servers = results.filter((result) => result.record === 'kafka-server')
  const storage = results.filter((result) => result.record === 'kafka-storage')
  return [
    ...machines.map((machine) => `${machineLine(machine)}. Command: \`${machine.command}\`.`),
    ...(servers.length > 0 ? comparison(servers) : []),
    ...(storage.length > 0 ? [storageTable(storage)] : []),
  ].join('\n\n')
}

function comparison(results: readonly ServerResult[]): string[] {
  const [own = [], others = []] = ['ternmq', 'kafka'].map((name) =>
    results.filter(({ label }) => label === name),
  )
  const cell = (readings: readonly number[], digits: number): string =>
    formatSpread(spreadOf(readings), digits)
  const rows = FIGURES.map(({ digits, name, read }) => {
    // a ratio compares the two servers of one run
    const ratios = own.flatMap((result, index) => (others[index] ? [read(result) / read(others[index])] : []))
    return [name, cell(own.map(read), digits), cell(others.map(read), digits), cell(ratios, 3)]
  })
  const otherCpu = [own, others].map((each) =>
    cell(
      each.map(({ full }) => full.otherCpuS),
      1,
    ),
  )
  return [
    table(['figure', 'TernMQ', 'Kafka', 'ratio'], [...rows, ["others' CPU s", ...otherCpu]]),
    [...new Set(results.map(({ about, label }) => `- ${label}: ${about}`))].join('\n'),
  ]
}

function storageTable(results: readonly StorageResult[]): string {
  const row = (name: string, read: (result: StorageResult) => number): string[] => [
    name,
    formatSpread(spreadOf(results.map(read)), 2),
  ]
  return table(
    ['a batch is stored as', 'server CPU us/record'],
    [row('single messages', ({ singleUs }) => singleUs), row('one entry', ({ wholeUs }) => wholeUs)],
  )
}
