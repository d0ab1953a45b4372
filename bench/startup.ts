// Measures the time from exec of the built program to its first stored message, and its cost when
// idle. A process that already runs starts the server on an empty store and sends raw requests
// every 3 ms: first for the route, then one send to a topic that the send creates. RocketMQ's
// broker is started when the port of its NameServer accepts connections, as a user's script would
// do. Memory is measured 30 s later; idle CPU is that of the last 10 s. 2 servers x 3 runs take 4
// minutes.
import { parseArgs } from 'node:util'
import { cpuS, memoryMiB } from './measure/process-stats.ts'
import { measureAndReport } from './measure/recorded-report.ts'
import { appendRecord } from './measure/records.ts'
import { logProgress } from './measure/report.ts'
import { beginResults } from './measure/result-file.ts'
import { pause } from './peer/interruption.ts'
import { MeasuredServer } from './peer/measured-server.ts'
import { chosenPlans, serverOptions } from './peer/server-choice.ts'
import type { ServerPlan } from './peer/server-plan.ts'
import { runProgram } from './peer/server-processes.ts'
import { isStartupResult, type StartupResult, startupReport } from './startup/startup-result.ts'

const help = `npm run bench -- startup [options]
  --runs 3               starts of each server, alternating
  --idle 30              seconds between the first stored message and the measurement of memory
  --quick                one run, 3 s idle
  --servers a,b          ternmq, rocketmq or both (default: both)
  --heap normal          heap of RocketMQ: normal, stock or small
  --ternmq-command '...' see npm run bench -- --help
  --store-dir DIR        folder on the disk to use (default: the folder for temporary files)
  --write FILE           writes the report between <!-- bench:startup --> and <!-- /bench:startup -->
  --from FILE            reports earlier results without measuring (may be repeated)
`

const { values: options } = parseArgs({
  options: {
    runs: { type: 'string' },
    idle: { type: 'string' },
    quick: { type: 'boolean', default: false },
    servers: { type: 'string', default: 'ternmq,rocketmq' },
    ...serverOptions,
  },
})

const runs = Number(options.runs ?? (options.quick ? 1 : 3))
const idleS = Number(options.idle ?? (options.quick ? 3 : 30))
const idleCpuS = Math.min(10, idleS)

if (options.help) process.stdout.write(help)
else await runProgram(main)

async function main(): Promise<void> {
  await measureAndReport(options, {
    section: 'startup',
    measure,
    isResult: isStartupResult,
    report: startupReport,
  })
}

async function measure(): Promise<string> {
  const file = beginResults('startup')
  for (let run = 1; run <= runs; run++) {
    for (const plan of await chosenPlans(options)) {
      const result = await measureOnce(run, plan)
      appendRecord(file, result)
      logProgress(
        `run ${run} ${result.label.padEnd(9)} first stored message ${result.firstStoredMs} ms, ${result.rssMiB.toFixed(0)} MiB idle`,
      )
    }
  }
  return file
}

async function measureOnce(run: number, plan: ServerPlan): Promise<StartupResult> {
  const server = await MeasuredServer.start(plan)
  await pause((idleS - idleCpuS) * 1000)
  const pids = server.allPids()
  const cpuBeforeS = cpuS(pids)
  await pause(idleCpuS * 1000)
  const result: StartupResult = {
    record: 'startup',
    label: server.label,
    about: plan.about,
    run,
    ...server.times,
    idleS,
    brokerRssMiB: memoryMiB(server.brokerPids(), 'VmRSS'),
    rssMiB: memoryMiB(pids, 'VmRSS'),
    anonMiB: memoryMiB(pids, 'RssAnon'),
    idleCpuPercent: ((cpuS(pids) - cpuBeforeS) / idleCpuS) * 100,
  }
  await server.stop()
  return result
}
