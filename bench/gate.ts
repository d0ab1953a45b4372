// Fails if the broker's CPU time per message has grown. The whole broker runs in this process, with
// a disk in memory and connections within the process, so neither the kernel nor other processes are
// measured. The loads alternate with a fixed reference loop. A shared machine changes its speed within
// seconds, so each run is divided by the fastest of the latest references. Takes about 25 s.
// `--write` stores the ratios as the baseline for all CPU models. Run it with Node.js 20.

import assert from 'node:assert/strict'
import { cpus } from 'node:os'
import { parseArgs } from 'node:util'
import { growthOf, writeBaseline } from './gate/baseline.ts'
import type { LoadGroup } from './gate/gate-broker.ts'
import { grpcLoads } from './gate/grpc-loads.ts'
import { fetchLoads, produceLoads, wideFetchLoads } from './gate/kafka-loads.ts'
import { mqttLoads } from './gate/mqtt-loads.ts'
import { type Parts, referenceUs } from './gate/reference.ts'
import { backlogLoads, largeLoads, signedLoads, smallLoads } from './gate/remoting-loads.ts'
import { type LimitCheck, reportLimits } from './measure/limits.ts'
import { table } from './measure/report.ts'
import { requireCommittedTree } from './measure/source-tree.ts'

const { values: options } = parseArgs({ options: { write: { type: 'boolean', default: false } } })
if (options.write) requireCommittedTree()

const GROUPS = [
  ...[smallLoads, largeLoads, backlogLoads, signedLoads],
  ...[produceLoads, fetchLoads, wideFetchLoads, grpcLoads, mqttLoads],
]

/**
 * Limits for the growth of one load, and for the geometric mean of all. A false failure blocks every change, so they
 * are above the known differences between CPU models. Relative to `JSON.parse`, sends cost 1.08 times as much on a
 * Xeon as on an EPYC (commit fd18f4bf9), and pulls, which mostly copy, up to 1.65 times. One load passes with that
 * factor even if the reference's copies offset none of it. A busy machine adds up to 27 % to one load and
 * 6 % to the mean, before any repeats.
 */
const GROWTH_MAX = 1.75
const MEAN_GROWTH_MAX = 1.3

const ROUNDS_MIN = options.write ? 60 : 20

/** A load above the limit of the mean, or above its own, is measured again, in case the machine was busy. */
const ROUNDS_ABOVE_MEAN_MAX = 60
const ROUNDS_MAX = 300

/**
 * The run that counts, among those sorted by their ratio. Page faults and garbage collection disturb most others.
 * The lowest ratios can come from disturbed references, so later runs could not reach them as a baseline.
 */
const QUANTILE = options.write ? 0.1 : 0.05

const REFERENCE_WARM_RUNS = 50

/** The references that a run is compared with. Of only two, both are often disturbed, which hides a third of a load's time. */
const RECENT_COUNT = 8

/** The CPU time per message of a run, and its ratios to the parts of the reference. */
type Run = Parts & { readonly us: number }

const runs = new Map<string, Run[]>()
for (let run = 0; run < REFERENCE_WARM_RUNS; run++) referenceUs()
for (const start of GROUPS) await measure(await start())
const names = [...runs.keys()]

const rows = names.map((name) => {
  const figures = [counted(name, 'us'), counted(name, 'compute'), counted(name, 'copy'), growth(name)]
  return [name, ...figures.map((each) => each.toFixed(2))]
})
const titles = ['load', 'CPU us/message', 'ratio to compute', 'ratio to copy', 'growth']
process.stdout.write(`${cpus()[0]?.model}, Node.js ${process.versions.node}\n${table(titles, rows)}\n`)

if (options.write) writeBaseline(Object.fromEntries(names.map((name) => [name, ratiosOf(name)])))
else {
  const mean = names.reduce((product, name) => product * growth(name), 1) ** (1 / names.length)
  await reportLimits('gate', [
    ...names.map((name) => check(name, growth(name), GROWTH_MAX)),
    check('geometric mean', mean, MEAN_GROWTH_MAX),
  ])
}

async function measure({ gate, loads, warmRounds }: LoadGroup): Promise<void> {
  for (let round = 0; round < warmRounds; round++) for (const load of Object.values(loads)) await load()
  const references = Array.from({ length: RECENT_COUNT }, referenceUs)
  const fastestUs = (part: keyof Parts): number =>
    Math.min(...references.slice(-RECENT_COUNT).map((each) => each[part]))
  for (let round = 0; round < ROUNDS_MIN || isInDoubt(Object.keys(loads), round); round++)
    for (const [name, load] of Object.entries(loads)) {
      const us = await load()
      references.push(referenceUs())
      const run = { us, compute: us / fastestUs('compute'), copy: us / fastestUs('copy') }
      runs.set(name, [...(runs.get(name) ?? []), run])
    }
  await gate.stop()
}

function isInDoubt(loads: readonly string[], round: number): boolean {
  const limit = round < ROUNDS_ABOVE_MEAN_MAX ? MEAN_GROWTH_MAX : GROWTH_MAX
  return !options.write && round < ROUNDS_MAX && loads.some((name) => growth(name) > limit)
}

function counted(name: string, figure: keyof Run): number {
  const sorted = (runs.get(name) ?? []).map((run) => run[figure]).sort((one, other) => one - other)
  return sorted[Math.floor(sorted.length * QUANTILE)] ?? assert.fail(`${name} has not run`)
}

function ratiosOf(name: string): Parts {
  return { compute: counted(name, 'compute'), copy: counted(name, 'copy') }
}

function growth(name: string): number {
  return growthOf(name, ratiosOf(name))
}

function check(name: string, factor: number, limit: number): LimitCheck {
  const text = Number.isNaN(factor)
    ? 'a baseline is missing; record it with --write'
    : `${factor.toFixed(2)} times the baseline (limit: ${limit})`
  return { name, text, isPassed: factor <= limit }
}
