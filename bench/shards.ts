// Compares the throughput of two shards with that of one, with a load that costs almost nothing.
// Each shard gets its own C generator with 4 connections x 64 outstanding sends of 100 bytes. Each
// window has new servers with the same warm-up, so that V8 has compiled as much in both cases. The
// order alternates between runs. 3 runs take about a minute.
import { tmpdir } from 'node:os'
import { parseArgs } from 'node:util'
import { describeMachine, givenOptions, machineLine } from './measure/machine.ts'
import { table } from './measure/report.ts'
import { ReportTarget } from './measure/report-target.ts'
import { formatSpread, spreadOf } from './measure/spread.ts'
import { MeasuredServer } from './peer/measured-server.ts'
import { runProgram } from './peer/server-processes.ts'
import { ternmqPlan } from './peer/ternmq.ts'
import { buildGenerator, type GeneratorResult, generate } from './raw/generator.ts'

const { values: options } = parseArgs({
  options: {
    runs: { type: 'string', default: '3' },
    secs: { type: 'string', default: '6' },
    warm: { type: 'string', default: '5' },
    quick: { type: 'boolean', default: false },
    'store-dir': { type: 'string', default: tmpdir() },
    write: { type: 'string' },
  },
})

const runs = options.quick ? 1 : Number(options.runs)
const times = options.quick
  ? { warm: 1, seconds: 2 }
  : { warm: Number(options.warm), seconds: Number(options.secs) }

/** One window of all shards. CPU times are per message. */
interface Window {
  readonly rate: number
  readonly brokerUs: number
  readonly generatorUs: number
}

await runProgram(async () => {
  const target = new ReportTarget(options, 'shards')
  buildGenerator()
  const machine = describeMachine(`npm run bench -- shards ${givenOptions()}`)
  const windows: Record<1 | 2, Window[]> = { 1: [], 2: [] }
  for (let run = 1; run <= runs; run++) {
    const counts: readonly (1 | 2)[] = run % 2 === 1 ? [1, 2] : [2, 1]
    for (const count of counts) windows[count].push(await measure(count))
  }
  const gain = spreadOf(windows[2].map(({ rate }, run) => rate / (windows[1][run]?.rate ?? Number.NaN)))
  const head = ['shards', 'runs', 'msgs/s', 'brokers CPU us/msg', 'generators CPU us/msg', 'cores in use']
  const parts = [
    `${machineLine(machine)}. Command: \`${machine.command}\`.`,
    table(
      head,
      Object.entries(windows).map(([count, each]) => [count, ...cellsOf(each)]),
    ),
    `Two shards have ${formatSpread(gain, 2)} times the throughput of one.`,
  ]
  target.write(parts.join('\n\n'))
})

/** A shard is a broker with its own process and store, so two shards are two servers. */
async function measure(shardCount: number): Promise<Window> {
  const plan = {
    storeParent: options['store-dir'],
    flushDiskType: 'ASYNC_FLUSH',
    ternmqCommand: undefined,
  } as const
  const servers: MeasuredServer[] = []
  while (servers.length < shardCount) servers.push(await MeasuredServer.start(await ternmqPlan(plan)))
  const load = { ...times, kind: 'bin', topic: 'shards', queues: 4, body: 100 } as const
  const results = await Promise.all(
    servers.map(async (server) =>
      generate({ ...load, port: await server.brokerPort(), pids: server.brokerPids().join(',') }),
    ),
  )
  for (const server of servers) await server.stop()
  const rate = results.reduce((sum, { messagesPerS }) => sum + messagesPerS, 0)
  const weighted = (us: keyof GeneratorResult): number =>
    results.reduce((sum, result) => sum + result[us] * result.messagesPerS, 0) / rate
  return {
    rate,
    brokerUs: weighted('serverCpuUsPerMessage'),
    generatorUs: weighted('generatorCpuUsPerMessage'),
  }
}

function cellsOf(windows: readonly Window[]): string[] {
  const cell = (read: (window: Window) => number): string => formatSpread(spreadOf(windows.map(read)), 2)
  return [
    String(windows.length),
    cell(({ rate }) => rate),
    cell(({ brokerUs }) => brokerUs),
    cell(({ generatorUs }) => generatorUs),
    cell(({ brokerUs, generatorUs, rate }) => ((brokerUs + generatorUs) * rate) / 1e6),
  ]
}
