// Fails if the broker's CPU time per message has grown by more than a quarter. The whole broker
// runs in this process, with a disk in memory and connections within the process, so neither the
// kernel nor other processes are measured. The loads alternate with a reference load of fixed work
// (JSON.parse and a copy of the headers of sends). A shared machine changes its speed within
// seconds, so each run is divided by the faster of the two references around it. Takes about 25 s.
// `--write` stores the ratios as the baseline for this CPU model and Node.js version. Without such a
// baseline, the loads with bodies of 1 KiB fail only at twice the ratio of another machine.

import assert from 'node:assert/strict'
import { parseArgs } from 'node:util'
import { baselineOf, MACHINE, writeBaseline } from './gate/baseline.ts'
import type { LoadGroup } from './gate/gate-broker.ts'
import { grpcLoads } from './gate/grpc-loads.ts'
import { fetchLoads, produceLoads } from './gate/kafka-loads.ts'
import { SMALL_BODY, sendFrame } from './gate/remoting-frames.ts'
import { backlogLoads, largeLoads, signedLoads, smallLoads } from './gate/remoting-loads.ts'
import { reportLimits } from './measure/limits.ts'
import { table } from './measure/report.ts'
import { requireCommittedTree } from './measure/source-tree.ts'

const { values: options } = parseArgs({ options: { write: { type: 'boolean', default: false } } })
if (options.write) requireCommittedTree()

const GROUPS = [smallLoads, largeLoads, backlogLoads, signedLoads, produceLoads, fetchLoads, grpcLoads]

const ROUNDS_MIN = options.write ? 60 : 20

/**
 * Maximum number of rounds. A load that is above its limit is measured again, in case the machine
 * was busy.
 */
const ROUNDS_MAX = 300

/**
 * The run that counts, among those sorted by their ratio. Page faults and garbage collection disturb most others.
 * The lowest ratios can come from disturbed references, so later runs could not reach them as a baseline.
 */
const QUANTILE = options.write ? 0.25 : 0.05

const REFERENCE_COUNT = 5120
const REFERENCE_HEADER = sendFrame(0).toString('latin1').slice(8, -SMALL_BODY.length)

const runs = new Map<string, { us: number; ratio: number }[]>()
for (const start of GROUPS) await measure(await start())
const names = [...runs.keys()]

const rows = names.map((name) => {
  const { growthMax, ratio } = baselineOf(name)
  return [
    name,
    ...[counted(name).us, counted(name).ratio, ratio, ratio * growthMax].map((each) => each.toFixed(2)),
  ]
})
process.stdout.write(
  `${MACHINE}\n${table(['load', 'CPU us/message', 'ratio', 'baseline', 'fails above'], rows)}\n`,
)
if (options.write)
  writeBaseline(Object.fromEntries(names.map((name) => [name, Number(counted(name).ratio.toFixed(2))])))
else
  await reportLimits(
    'gate',
    names.map((name) => {
      const { growthMax, ratio } = baselineOf(name)
      const text = `${(counted(name).ratio / ratio).toFixed(2)} times the baseline (limit: ${growthMax})`
      return {
        name,
        text: ratio > 0 ? text : 'it has no baseline; record one with --write',
        isPassed: !isAbove(name),
      }
    }),
  )

async function measure({ gate, loads, warmRounds }: LoadGroup): Promise<void> {
  for (let round = 0; round < warmRounds; round++) for (const load of Object.values(loads)) await load()
  const isInDoubt = (): boolean => !options.write && Object.keys(loads).some(isAbove)
  let beforeUs = referenceUs()
  for (let round = 0; round < ROUNDS_MIN || (round < ROUNDS_MAX && isInDoubt()); round++)
    for (const [name, load] of Object.entries(loads)) {
      const us = await load()
      const afterUs = referenceUs()
      runs.set(name, [...(runs.get(name) ?? []), { us, ratio: us / Math.min(beforeUs, afterUs) }])
      beforeUs = afterUs
    }
  await gate.stop()
}

/** CPU time for fixed work that is similar to a send, and does not depend on the broker's code. */
function referenceUs(): number {
  const before = process.cpuUsage()
  let length = 0
  for (let i = 0; i < REFERENCE_COUNT; i++)
    length += Buffer.from(JSON.parse(REFERENCE_HEADER).extFields.i).length
  const { user, system } = process.cpuUsage(before)
  assert.ok(length > 0)
  return (user + system) / REFERENCE_COUNT
}

function counted(name: string): { us: number; ratio: number } {
  const sorted = (runs.get(name) ?? []).toSorted((one, other) => one.ratio - other.ratio)
  return sorted[Math.floor(sorted.length * QUANTILE)] ?? assert.fail(`${name} has not run`)
}

function isAbove(name: string): boolean {
  const { growthMax, ratio } = baselineOf(name)
  return counted(name).ratio > ratio * growthMax
}
