import { tableText } from '../../output/table-text.ts'
import { done, JsonOnly, type Output, type Row, table } from '../../verb.ts'
import type { CapacityQuery, CapacityResult } from './capacity.ts'
import { DISK_SHARE, type Resource, SECONDS_PER_DAY } from './sizing.ts'
import type { SendFigures } from './trial-load.ts'

/** If other programs use more than this share of the CPU, they distort the result. */
const BUSY_SHARE_MAX = 0.25

const RESOURCE_LABELS: Readonly<Record<Resource, string>> = {
  cpu: 'CPU',
  diskSpace: 'disk space',
  diskSpeed: 'disk speed',
  network: 'network',
}

const NETWORK_SOURCE_LABELS: Readonly<Record<CapacityResult['networkFrom'], string>> = {
  option: 'from --network-mbit',
  link: 'as the interface states',
  assumed: 'assumed: set --network-mbit',
  loopback: 'no more than on loopback',
}

/** Builds the capacity report: measurements, calculation and recommendation. JSON has the unrounded figures. */
export function capacityReport(capacity: CapacityResult): Output {
  const parts = [machineLines, tableLines, loadLines, calculationLines, recommendationLines]
  const lines = parts.flatMap((part, index) => [...(index > 0 ? [''] : []), ...part(capacity)])
  const fields = Object.entries(capacity).map(([name, value]) => [name, new JsonOnly(value)])
  return done(lines, Object.fromEntries(fields))
}

function machineLines({ disk, facts, loopbackBytesPerS }: CapacityResult): string[] {
  const { cores, dir, diskBytes, isDiskInMemory, link, memoryBytes } = facts
  const stated = link ? `${link.name} has ${numberText(link.mbit)} Mbit/s` : 'no interface states its speed'
  return [
    'This machine',
    `  CPU      ${countText(cores, 'core')}, ${bytesText(memoryBytes)} of memory`,
    `  disk     ${bytesText(diskBytes)} in ${dir}; writes ${bytesText(disk.writeBytesPerS)}/s; ${numberText(disk.syncsPerS)} syncs/s`,
    ...(isDiskInMemory
      ? ['           This folder is in memory. Choose one on the disk of the store with --dir.']
      : []),
    `  network  ${mbitText(loopbackBytesPerS)} on loopback; ${stated}`,
  ]
}

function tableLines({ question, table: rows }: CapacityResult): string[] {
  return [`Sends to a single broker with ${question.flushDiskType}`, ...sendLines(rows)]
}

function loadLines({ cost, load, question }: CapacityResult): string[] {
  const shape = deploymentText(question, 1).replace(/^1 /, 'a ')
  return [
    `Your messages, sent to ${shape} on this machine`,
    ...sendLines([load]),
    `  Reading a message costs ${numberText(cost.readUs)} us. The broker had ${bytesText(load.residentBytes)} of memory.`,
  ]
}

function sendLines(all: readonly SendFigures[]): string[] {
  return linesOf(
    all.map(({ cpuUs, messagesPerS, p50Ms, p99Ms, producers, size }) => ({
      size: bytesText(size),
      producers,
      'messages/s': Math.round(messagesPerS),
      'MiB/s': rounded((messagesPerS * size) / 1024 ** 2),
      'p50 ms': rounded(p50Ms),
      'p99 ms': rounded(p99Ms),
      'CPU us': rounded(cpuUs),
    })),
  )
}

function calculationLines({ cost, networkFrom, question, sizing, supply }: CapacityResult): string[] {
  const { days, groups, loadShare, peakRate, rate, size } = question
  const { copiesOut, limits, storedBytes } = sizing
  const [peak, share] = [`${withThousandsCommas(peakRate)}/s`, `${Math.round(loadShare * 100)} %`]
  const perSecond = (bytes: number): string => `${bytesText(bytes)}/s`
  const steps = (resource: Resource, text: (value: number) => string, from: readonly string[]): string[] => {
    const { machines, needed, perMachine } = limits[resource]
    return [
      `  ${RESOURCE_LABELS[resource].padEnd(10)}  needed       ${from[0]} = ${text(needed)}`,
      `              per machine  ${from[1]} = ${text(perMachine)}`,
      `              machines     ${(Math.ceil(machines * 100) / 100).toFixed(2)}`,
    ]
  }
  const atPeak = peakRate === rate ? '' : ` (peak ${withThousandsCommas(peakRate)})`
  return [
    `Calculation for ${withThousandsCommas(rate)} messages/s${atPeak} of ${bytesText(size)}, kept for ${countText(days, 'day')}, read by ${countText(groups, 'group')}`,
    ...steps('cpu', (cores) => countText(cores, 'core'), [
      `${peak} x (${numberText(cost.sendUs)} us + ${groups} x ${numberText(cost.readUs)} us)`,
      `${countText(supply.cores, 'core')} x ${share}`,
    ]),
    ...steps('diskSpace', bytesText, [
      `${withThousandsCommas(rate)}/s x ${withThousandsCommas(Math.round(SECONDS_PER_DAY * days))} s x ${withThousandsCommas(storedBytes)} B`,
      `${bytesText(supply.diskBytes)} x ${DISK_SHARE * 100} %`,
    ]),
    ...steps('diskSpeed', perSecond, [
      `${peak} x ${withThousandsCommas(storedBytes)} B`,
      `${perSecond(supply.writeBytesPerS)} x ${share}`,
    ]),
    ...steps('network', mbitText, [
      `${peak} x ${withThousandsCommas(cost.recordBytes)} B x ${copiesOut}`,
      `${mbitText(supply.networkBytesPerS)} (${NETWORK_SOURCE_LABELS[networkFrom]}) x ${share}`,
    ]),
    `  The highest number, rounded up, times the replicas: ${withThousandsCommas(sizing.sets)} x ${question.replicas} = ${countText(sizing.machines, 'machine')}`,
  ]
}

function recommendationLines(capacity: CapacityResult): string[] {
  const { question, sizing } = capacity
  const { brokers, limits, machines, sets, shards, tightest } = sizing
  const shape = question.replicas === 1 ? '' : `: ${deploymentText(question, sets * shards)}`
  const start = shards === 1 ? '' : ` Start each machine with --shards ${shards}.`
  return [
    `You need ${countText(brokers, 'broker')} on ${countText(machines, 'machine')}${shape}.${start}`,
    `The first limit is the ${RESOURCE_LABELS[tightest]}. Each machine stores ${bytesText(limits.diskSpace.needed / sets)}.`,
    ...largerDiskHint(capacity),
    ...producersHint(capacity),
    ...accuracyWarnings(capacity),
  ]
}

/** Suggests larger disks if they would reduce the number of machines, since disks are cheaper. */
function largerDiskHint({ question, sizing: { limits, sets } }: CapacityResult): string[] {
  const fewer = Math.ceil(Math.max(limits.cpu.machines, limits.diskSpeed.machines, limits.network.machines))
  if (fewer >= sets) return []
  const gib = Math.ceil(limits.diskSpace.needed / fewer / DISK_SHARE / 1024 ** 3)
  return [
    `With disks of ${withThousandsCommas(gib)} GiB you need ${countText(fewer * question.replicas, 'machine')} (--disk-size ${gib}GiB).`,
  ]
}

/** Warns if the calculated cluster size assumes more throughput per broker than the benchmark has reached. */
function producersHint({ load, question, sizing: { sets, shards } }: CapacityResult): string[] {
  const perBroker = question.peakRate / sets / shards
  if (load.messagesPerS >= perBroker) return []
  return [
    `Each broker must take ${withThousandsCommas(Math.round(perBroker))} messages/s, and the trial reached ${withThousandsCommas(Math.round(load.messagesPerS))} with ${countText(load.producers, 'producer')}.`,
    'There, producers and brokers shared the cores, and each producer waited for each send.',
    'Try more --producers, and confirm the result on the real cluster with ternmq bench TOPIC.',
  ]
}

function accuracyWarnings({ facts, question }: CapacityResult): string[] {
  const isShort = question.warmSeconds < 2 || question.seconds < 5
  return [
    ...(isShort
      ? ['So short a trial overstates the CPU time. Use the default --seconds and --warm-seconds.']
      : []),
    ...(facts.busyShare > BUSY_SHARE_MAX
      ? [
          `Other programs used ${Math.round(facts.busyShare * 100)} % of the CPU before the trial. Repeat it on a quiet machine.`,
        ]
      : []),
  ]
}

function deploymentText({ replicas }: CapacityQuery, count: number): string {
  if (replicas === 1) return countText(count, 'single broker')
  return replicas === 2
    ? `${countText(count, 'master')} with ${count === 1 ? 'a slave' : 'a slave each'}`
    : `${countText(count, 'Raft group')} of ${replicas}`
}

function linesOf(rows: readonly Row[]): string[] {
  const text = tableText(table(rows), { isTerminal: false, width: 0, variables: {} })
  return text.split('\n').map((line) => `  ${line}`)
}

function countText(count: number, what: string): string {
  return `${numberText(count)} ${what}${count === 1 ? '' : 's'}`
}

function bytesText(bytes: number): string {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB']
  const power = Math.min(Math.max(Math.floor(Math.log2(bytes) / 10), 0), units.length - 1)
  return `${numberText(bytes / 1024 ** power)} ${units[power]}`
}

function mbitText(bytesPerS: number): string {
  return `${numberText((bytesPerS * 8) / 1e6)} Mbit/s`
}

/** Rounds to three significant digits, but keeps all digits before the decimal point. */
function rounded(value: number): number {
  return value >= 100 ? Math.round(value) : Number(value.toPrecision(3))
}

function numberText(value: number): string {
  return value >= 100
    ? withThousandsCommas(rounded(value))
    : rounded(value)
        .toFixed(10)
        .replace(/\.?0+$/, '')
}

function withThousandsCommas(value: number): string {
  return String(value).replace(/\B(?=(\d{3})+$)/g, ',')
}
