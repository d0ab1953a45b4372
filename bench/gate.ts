// Fails if the broker's CPU time per message has grown by more than a quarter. The whole broker
// runs in this process, with a disk in memory and connections within the process, so neither the
// kernel nor other processes are measured. Loads of sends and pulls alternate with a reference load
// of fixed work (JSON.parse and a copy of the same headers). A shared machine changes its speed
// within seconds, so each run is divided by the faster of the two references around it. Takes about
// 20 s. `--write` stores the ratios of this machine as the baseline for later runs.

import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setImmediate as turn } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { BrokerLoad } from './gate/broker-load.ts'
import { reportLimits } from './measure/limits.ts'
import { benchDir } from './measure/paths.ts'
import { table } from './measure/report.ts'
import { requireCommittedTree } from './measure/source-tree.ts'

/** Growth at which the check fails. */
const GROWTH_MAX = 1.25

const ROUNDS_MIN = 40

/**
 * Maximum number of rounds. A load that is above its limit is measured again, in case the machine
 * was busy.
 */
const ROUNDS_MAX = 320

/** The run that counts, among those sorted by their ratio. Page faults and garbage collection disturb most others. */
const QUANTILE = 0.05

const baselinePath = join(benchDir, 'gate-baseline.json')
const { values: options } = parseArgs({ options: { write: { type: 'boolean', default: false } } })
if (options.write) requireCommittedTree()

type Baseline = Readonly<Record<string, number>>

const load = await BrokerLoad.start()
const runs = new Map<string, { us: number; ratio: number }[]>()
let referenceUs = await cpuUs(() => load.reference())

/** CPU time per message. */
async function cpuUs(run: () => void): Promise<number> {
  const before = process.cpuUsage()
  run()
  while (load.isBusy) await turn()
  // the turn in which the broker writes and responds
  await turn()
  const { user, system } = process.cpuUsage(before)
  return (user + system) / load.messagesARun
}

async function measure(name: string, run: () => void): Promise<void> {
  const beforeUs = referenceUs
  const us = await cpuUs(run)
  referenceUs = await cpuUs(() => load.reference())
  runs.set(name, [...(runs.get(name) ?? []), { us, ratio: us / Math.min(beforeUs, referenceUs) }])
}

function counted(name: string): { us: number; ratio: number } {
  const sorted = (runs.get(name) ?? []).toSorted((one, other) => one.ratio - other.ratio)
  return sorted[Math.floor(sorted.length * QUANTILE)] ?? assert.fail(`${name} has not run`)
}

function ratios(): Map<string, number> {
  return new Map([...runs.keys()].map((name) => [name, counted(name).ratio]))
}

const baseline: Baseline = options.write ? {} : JSON.parse(readFileSync(baselinePath, 'utf8'))
const isAbove = ([name, ratio]: [string, number]): boolean =>
  ratio > (baseline[name] ?? Number.POSITIVE_INFINITY) * GROWTH_MAX
for (let round = 0; round < ROUNDS_MIN || (round < ROUNDS_MAX && [...ratios()].some(isAbove)); round++) {
  await measure('send, JSON header', () => load.sendJson())
  await measure('send, binary header', () => load.sendBinary())
  await measure('send, batches of 32', () => load.sendBatches())
  await measure('pull of 32', () => load.pull())
}
load.check()
await load.stop()

const rows = [...ratios()].map(([name, ratio]) => {
  const bound = (baseline[name] ?? ratio) * GROWTH_MAX
  return [
    name,
    counted(name).us.toFixed(2),
    ratio.toFixed(2),
    (baseline[name] ?? ratio).toFixed(2),
    bound.toFixed(2),
  ]
})
process.stdout.write(`${table(['load', 'CPU us/message', 'ratio', 'baseline', 'fails above'], rows)}\n`)
if (options.write)
  writeFileSync(
    baselinePath,
    `${JSON.stringify(Object.fromEntries([...ratios()].map(([name, ratio]) => [name, Number(ratio.toFixed(2))])), undefined, 2)}\n`,
  )
await reportLimits(
  'gate',
  [...ratios()].map(([name, ratio]) => ({
    name,
    text: `${(ratio / (baseline[name] ?? ratio)).toFixed(2)} times the baseline (limit: ${GROWTH_MAX})`,
    isPassed: !isAbove([name, ratio]),
  })),
)
