// `ternmq start` without a catalogue, in turns with another checkout.
import assert from 'node:assert/strict'
import { resolve } from 'node:path'
import { MAIN } from '../../test/harness/server-process.ts'
import { memoryMiB } from '../measure/process-stats.ts'
import { spreadOf } from '../measure/spread.ts'
import type { Bench } from '../parts/bench.ts'
import { pause } from '../peer/interruption.ts'
import { MeasuredServer } from '../peer/measured-server.ts'
import { ternmqPlan } from '../peer/ternmq.ts'
import { buildGenerator, type GeneratorOptions, generate } from '../raw/generator.ts'
import { loadOf } from '../raw/raw-load.ts'

const GOAL = 'at most 1.05'
const REST_MS = 3000
const BODY = 100
/** Starts and windows of each server in a run, which reports their median. */
const STARTS = 7
const WINDOWS = 3
const LOADS = [
  ['send', 'json'],
  ['pull', 'pulljson'],
] as const

type Label = 'ternmq' | 'other'

export async function measureLoneBroker(bench: Bench<Label>): Promise<void> {
  const { note, otherCheckout, runs, scaled } = bench
  const labels = bench.labels.filter((label) => label === 'ternmq' || otherCheckout !== undefined)
  buildGenerator()
  for (let run = 0; run < runs; run++, labels.reverse()) {
    const starts = labels.map((label) => ({ label, measure: () => timeStart(bench, label) }))
    await inTurns(bench, 'start until a message is stored, ms', STARTS, starts)
    const servers = new Map<Label, MeasuredServer>()
    for (const label of labels) servers.set(label, await start(bench, label))
    await pause(scaled(REST_MS))
    for (const [label, server] of servers)
      note(label, 'lone broker: idle RSS, MiB', memoryMiB(server.allPids(), 'VmRSS'), GOAL)
    for (const [name, kind] of LOADS) {
      const windows = [...servers].map(async ([label, server]) => {
        const shape = await loadOf(kind, await server.brokerPort(), { body: BODY, preload: scaled(100_000) })
        const load = { ...shape, body: BODY, pids: server.allPids().join(), warm: 0, seconds: scaled(0.8) }
        await cpuUsOf({ ...load, seconds: scaled(2) })
        return { label, measure: () => cpuUsOf(load) }
      })
      await inTurns(bench, `${name}, CPU us/message`, WINDOWS, await Promise.all(windows))
    }
    for (const server of servers.values()) await server.stop()
  }
}

async function inTurns(
  { note }: Bench<Label>,
  figure: string,
  count: number,
  sides: readonly { readonly label: Label; measure(): Promise<number> }[],
): Promise<void> {
  const series = sides.map((side) => ({ ...side, values: [] as number[] }))
  for (let turn = 0; turn < count; turn++)
    for (const { measure, values } of series) values.push(await measure())
  for (const { label, values } of series)
    note(label, `lone broker: ${figure}`, spreadOf(values)?.median ?? Number.NaN, GOAL)
}

async function start(
  { otherCheckout = '', storeParent }: Bench<Label>,
  label: Label,
): Promise<MeasuredServer> {
  const main = label === 'other' ? resolve(otherCheckout, 'dist/program/main.js') : MAIN
  return MeasuredServer.start(
    await ternmqPlan({ main, storeParent, flushDiskType: 'ASYNC_FLUSH', ternmqCommand: undefined }),
  )
}

async function timeStart(bench: Bench<Label>, label: Label): Promise<number> {
  const server = await start(bench, label)
  await server.stop()
  return server.times.firstStoredMs
}

async function cpuUsOf(load: GeneratorOptions): Promise<number> {
  const { refused, serverCpuUsPerMessage } = await generate(load)
  assert.equal(refused, 0, `${refused} requests were refused`)
  return serverCpuUsPerMessage
}
