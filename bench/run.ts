// Compares the CPU time and latency of a message on TernMQ and on the real RocketMQ, through the
// official Java client. A run starts both servers on new stores and warms both up. Every scenario
// measures one server and then the other, in an order that alternates between runs. The other
// server is suspended meanwhile. 8 scenarios x 2 servers x 3 runs x (4 s warm-up + 8 s window +
// JVM) take about 17 minutes. bench/README.md describes the scenarios and the accuracy of the
// figures.

import { tmpdir } from 'node:os'
import { parseArgs } from 'node:util'
import { buildLoadDriver, type LoadSettings, runScenario } from './load/load-driver.ts'
import { loadLine, loadReport } from './load/load-report.ts'
import { isLoadRecord, type LoadRecord } from './load/load-result.ts'
import { LoadServers } from './load/load-servers.ts'
import { defaultScenarios, partsOf, scenarioNames } from './load/scenarios.ts'
import { describeMachine, givenOptions, isMachine, machineLine } from './measure/machine.ts'
import { newResultFile } from './measure/paths.ts'
import { reportOptions } from './measure/recorded-report.ts'
import { appendRecord, readRecords } from './measure/records.ts'
import { logProgress } from './measure/report.ts'
import { ReportTarget } from './measure/report-target.ts'
import type { MeasuredServer } from './peer/measured-server.ts'
import { heapOf } from './peer/rocketmq.ts'
import { runProgram } from './peer/server-processes.ts'

const help = `npm run bench -- [options]
  --scenarios a,b        scenarios of bench/README.md, or all, secure, omb (default: ${defaultScenarios.join(',')})
  --peer-scenarios a,b   those of them that RocketMQ runs too (default: each)
  --runs 3               runs, each with new servers
  --secs 8 --warm 4      window and warm-up of a scenario, seconds
  --warm-max 0           the warm-up continues up to this length while client or broker compiles
  --prewarm 20           load on a new server before its first scenario, seconds; 0: none
  --warm-peer            keeps RocketMQ for all runs, and repeats each scenario until its broker is warm
  --quick                one run of 3 s windows: a trial, not a measurement
  --servers a,b          ternmq, rocketmq (default: these two), ternmq-node24
  --heap normal          heap of RocketMQ: normal, stock or small
  --ternmq-command '...' another command to start TernMQ, with {namesrvPort} {listenPort} {httpPort} {storeDir} {flushDiskType}
  --store-dir DIR        folder on the disk to measure (default: the folder for temporary files)
  --backlog 500000       messages drained in the window of a backlog scenario
  --topics 1000          number of topics in the scenario many-topics
  --write FILE           writes the report between <!-- bench:load --> and <!-- /bench:load -->
  --section load         another name for these markers, such as load-single
  --from FILE            reports earlier results without measuring (may be repeated)
`

const { values: options } = parseArgs({
  options: {
    scenarios: { type: 'string', default: defaultScenarios.join(',') },
    'peer-scenarios': { type: 'string' },
    'warm-peer': { type: 'boolean', default: false },
    runs: { type: 'string' },
    secs: { type: 'string' },
    warm: { type: 'string' },
    'warm-max': { type: 'string', default: '0' },
    prewarm: { type: 'string' },
    quick: { type: 'boolean', default: false },
    servers: { type: 'string', default: 'ternmq,rocketmq' },
    heap: { type: 'string', default: 'normal' },
    'ternmq-command': { type: 'string' },
    'store-dir': { type: 'string', default: tmpdir() },
    backlog: { type: 'string' },
    topics: { type: 'string', default: '1000' },
    section: { type: 'string', default: 'load' },
    ...reportOptions,
  },
})

const PEER = 'rocketmq'

/** A broker counts as warm if its compilers take at most this share of its CPU time. */
const JIT_PERCENT_MAX = 10
const ATTEMPTS_MAX = 6

const settings: LoadSettings & { readonly runs: number; readonly prewarmS: number } = {
  runs: Number(options.runs ?? (options.quick ? 1 : 3)),
  windowS: Number(options.secs ?? (options.quick ? 3 : 8)),
  warmS: Number(options.warm ?? (options.quick ? 1 : 4)),
  warmSMax: Number(options['warm-max']),
  prewarmS: Number(options.prewarm ?? (options.quick ? 3 : 20)),
  backlog: Number(options.backlog ?? (options.quick ? 50_000 : 500_000)),
  topics: Number(options.topics),
}

if (options.help) process.stdout.write(help)
else await runProgram(main)

async function main(): Promise<void> {
  const target = new ReportTarget(options, options.section)
  target.write(report(options.from ?? [await measure()]))
}

function report(files: readonly string[]): string {
  return loadReport(readRecords(files, isMachine), readRecords(files, isLoadRecord))
}

/** Runs all requested scenarios. The result file is complete after each scenario. */
async function measure(): Promise<string> {
  const scenarios = scenarioNames(options.scenarios)
  const ofPeer = scenarioNames(options['peer-scenarios'] ?? options.scenarios)
  buildLoadDriver()
  const file = newResultFile('load')
  const machine = describeMachine(`npm run bench -- ${givenOptions()}`)
  appendRecord(file, machine)
  logProgress(`${machineLine(machine)}\nwriting results to ${file}`)
  const servers = new LoadServers({
    storeParent: options['store-dir'],
    heap: heapOf(options.heap),
    ternmqCommand: options['ternmq-command'],
    hasTls: scenarios.some((scenario) => partsOf(scenario).hasTls),
  })
  const names = options.servers.split(',')
  for (let run = 1; run <= settings.runs; run++) {
    for (const scenario of scenarios) {
      const chosen = names.filter((name) => name !== PEER || ofPeer.includes(scenario))
      for (const server of await prewarmed(servers, chosen, scenario, run))
        record(file, await measureWarm(servers, server, scenario, run))
    }
    await servers.stop(options['warm-peer'] ? PEER : undefined)
    names.reverse()
  }
  return file
}

/** Returns the servers for a scenario. New ones get load first. */
async function prewarmed(
  servers: LoadServers,
  names: readonly string[],
  scenario: string,
  run: number,
): Promise<MeasuredServer[]> {
  const times = { ...settings, warmS: settings.prewarmS, windowS: 2 }
  const ready: MeasuredServer[] = []
  for (const name of names) {
    const { isNew, server } = await servers.of(name, scenario)
    if (isNew && settings.prewarmS > 0)
      logProgress(loadLine(await servers.alone(server, () => runScenario('prewarm', run, server, times))))
    ready.push(server)
  }
  return ready
}

/** Repeats also warm a broker for the loads whose warm-up is a number of messages. */
async function measureWarm(
  servers: LoadServers,
  server: MeasuredServer,
  scenario: string,
  run: number,
): Promise<LoadRecord> {
  for (let attempt = 1; ; attempt++) {
    const result = await servers.alone(server, () => runScenario(scenario, run, server, settings))
    const isCold = result.record === 'load' && (result.brokerJitPercent ?? 0) > JIT_PERCENT_MAX
    if (!isCold || !options['warm-peer'] || attempt === ATTEMPTS_MAX) return result
    logProgress(`${loadLine(result)}  not warm yet`)
  }
}

function record(file: string, result: LoadRecord): void {
  appendRecord(file, result)
  logProgress(loadLine(result))
}
