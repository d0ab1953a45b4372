// Compares how many messages `ternmq/client` and the official Java client send and consume per
// second of their CPU time. One TernMQ broker serves both. Each load runs through one client and
// right after it through the other, each in a new process, in an order that alternates between
// runs. The loads: 512 sends in flight over one connection, with bodies of 100 bytes and of 1 KiB;
// and a push consumer with default settings that drains a backlog. 4 loads x 2 clients x 3 runs x
// (4 s warm-up + 5 s window, or prefill and drain) take about 6 minutes.
import { tmpdir } from 'node:os'
import { parseArgs } from 'node:util'
import { buildLoadDriver } from './load/load-driver.ts'
import { describeMachine, givenOptions, machineLine } from './measure/machine.ts'
import { newResultFile } from './measure/paths.ts'
import { measureAndReport, reportOptions } from './measure/recorded-report.ts'
import { appendRecord } from './measure/records.ts'
import { logProgress } from './measure/report.ts'
import { MeasuredServer } from './peer/measured-server.ts'
import { heapOf } from './peer/rocketmq.ts'
import { plansOf } from './peer/server-plans.ts'
import { runProgram } from './peer/server-processes.ts'
import { runJava, runSdk } from './sdk/sdk-driver.ts'
import { isSdkResult, sdkLine, sdkReport } from './sdk/sdk-result.ts'

const help = `npm run bench -- sdk [options]
  --loads a,b            send-async-100, send-async, consume-backlog-128, consume-backlog-1k (default: all)
  --clients sdk,java     a single client gives no ratios
  --runs 3               runs of all loads; the order of the clients alternates
  --secs 5 --warm 4      window and warm-up of a send load, seconds
  --backlog 300000       messages drained in the window
  --server ternmq        ternmq or rocketmq
  --cpu-prof             write a V8 CPU profile of each SDK process to bench/out/
  --store-dir DIR        folder for the broker's store (default: the folder for temporary files)
  --write FILE           writes the report between <!-- bench:sdk --> and <!-- /bench:sdk -->
  --from FILE            reports earlier results without measuring (may be repeated)
`

const { values: options } = parseArgs({
  options: {
    loads: { type: 'string', default: 'send-async-100,send-async,consume-backlog-128,consume-backlog-1k' },
    clients: { type: 'string', default: 'sdk,java' },
    runs: { type: 'string', default: '3' },
    secs: { type: 'string', default: '5' },
    warm: { type: 'string', default: '4' },
    backlog: { type: 'string', default: '300000' },
    server: { type: 'string', default: 'ternmq' },
    'cpu-prof': { type: 'boolean', default: false },
    'store-dir': { type: 'string', default: tmpdir() },
    ...reportOptions,
  },
})

const settings = {
  windowS: Number(options.secs),
  warmS: Number(options.warm),
  backlog: Number(options.backlog),
  topics: 1,
}

if (options.help) process.stdout.write(help)
else await runProgram(main)

async function main(): Promise<void> {
  await measureAndReport(options, { section: 'sdk', measure, isResult: isSdkResult, report: sdkReport })
}

async function measure(): Promise<string> {
  const clients = options.clients.split(',').map((name) => (name === 'java' ? runJava : runSdk))
  if (clients.includes(runJava)) buildLoadDriver()
  const file = newResultFile('sdk')
  const machine = describeMachine(`npm run bench -- sdk ${givenOptions()}`)
  appendRecord(file, machine)
  logProgress(machineLine(machine))
  const [plan] = await plansOf({
    servers: options.server,
    storeParent: options['store-dir'],
    flushDiskType: 'ASYNC_FLUSH',
    heap: heapOf('normal'),
    ternmqCommand: undefined,
  })
  if (!plan) throw new RangeError('no server')
  const server = await MeasuredServer.start(plan)
  const nodeArgv = options['cpu-prof'] ? ['--cpu-prof', '--cpu-prof-dir=bench/out'] : []
  for (let run = 1; run <= Number(options.runs); run++) {
    const order = run % 2 === 0 ? clients.toReversed() : clients
    for (const scenario of options.loads.split(',')) {
      for (const client of order) {
        const result = await client({ scenario, run, server, settings, nodeArgv })
        appendRecord(file, result)
        logProgress(sdkLine(result))
      }
    }
  }
  await server.stop()
  return file
}
