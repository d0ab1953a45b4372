// Measures confirmed sends beside NATS JetStream: large bodies on one server, and small ones in a group of
// three. The C generator drives both. The servers of a load take turns. With three runs, each stores 7 GiB.
import { execFileSync } from 'node:child_process'
import { tmpdir } from 'node:os'
import { parseArgs } from 'node:util'
import { STREAM } from './alternatives/nats-publisher.ts'
import { touchMemory } from './measure/page-cache.ts'
import { machineBusyS } from './measure/process-stats.ts'
import { measureAndReport, reportOptions } from './measure/recorded-report.ts'
import { appendRecord } from './measure/records.ts'
import { logProgress } from './measure/report.ts'
import { beginResults } from './measure/result-file.ts'
import { LOADS, type Load, loadNamed } from './nats/loads.ts'
import { isNatsResult, type NatsResult, natsReport, type WindowFigures } from './nats/nats-result.ts'
import { FLOOR, startTarget, type Target } from './nats/target.ts'
import { runProgram } from './peer/server-processes.ts'
import { buildGenerator, generate } from './raw/generator.ts'
import { sendFiguresOf } from './replication/synchronous-sends.ts'

const LOAD_NAMES = LOADS.map(({ name }) => name).join(',')
/** A Raft group of TernMQ is warm after about 10,000 entries. */
const WARM_WINDOWS = 4
/** No server stores more than this beside a body. */
const STORED_BYTES_MAX = 512
const QUICK_SHARE = 1 / 8

const help = `npm run bench -- nats [options]
  --servers a,b      ternmq, nats, floor, and ternmq-node24 for another Node.js (default: ternmq,nats,floor)
  --loads a,b        default: ${LOAD_NAMES}
  --runs 3           windows of each server for each load, alternating
  --quick            one run with an eighth of the messages: a trial, not a measurement
  --store-dir DIR    folder on the disk to use (default: the folder for temporary files)
  --write FILE       writes the report between <!-- bench:nats --> and <!-- /bench:nats -->
  --from FILE        reports earlier results without measuring (may be repeated)
`

const { values: options } = parseArgs({
  options: {
    servers: { type: 'string', default: 'ternmq,nats,floor' },
    loads: { type: 'string', default: LOAD_NAMES },
    runs: { type: 'string' },
    quick: { type: 'boolean', default: false },
    'store-dir': { type: 'string', default: tmpdir() },
    ...reportOptions,
  },
})

if (options.help) process.stdout.write(help)
else await runProgram(main)

async function main(): Promise<void> {
  await measureAndReport(options, { section: 'nats', measure, isResult: isNatsResult, report: natsReport })
}

async function measure(): Promise<string> {
  const loads = options.loads.split(',').map(loadNamed)
  buildGenerator()
  const file = beginResults('nats')
  for (const load of loads)
    await measureLoad(options.quick ? { ...load, count: load.count * QUICK_SHARE } : load, file)
  return file
}

async function measureLoad(load: Load, file: string): Promise<void> {
  const targets = new Map<string, Target>()
  for (const label of options.servers.split(',')) {
    if (label === FLOOR && load.replicas > 1) continue
    const target = await startTarget(label, load.replicas, options['store-dir'])
    targets.set(label, target)
    await measureWindow(target, { ...load, count: load.count * (options.quick ? 1 : WARM_WINDOWS) })
  }
  for (let run = 1; run <= Number(options.runs ?? (options.quick ? 1 : 3)); run++)
    for (const [label, target] of targets) {
      const figures = await measureWindow(target, load)
      const result: NatsResult = {
        record: 'nats',
        load: load.name,
        label,
        about: target.about,
        run,
        ...figures,
      }
      appendRecord(file, result)
      logProgress(`run ${run} ${load.name} ${label}: ${figures.cpuUsPerMessage.toFixed(1)} us/msg`)
    }
  for (const { processes } of targets.values()) {
    await processes.end('SIGKILL')
    await processes.stop()
  }
}

async function measureWindow({ kind, leaderPort, processes }: Target, load: Load): Promise<WindowFigures> {
  const { bodyBytes: body, count, producers: connections } = load
  const port = await leaderPort()
  const pids = processes.pids().join(',')
  touchMemory(processes.dir, load.replicas * count * (body + STORED_BYTES_MAX))
  const busyBeforeS = machineBusyS()
  const figures = await generate({ port, kind, topic: STREAM, connections, window: 1, body, count, pids })
  // TernMQ syncs within the window. NATS leaves that work to threads of the kernel
  execFileSync('sync', ['--file-system', processes.dir])
  const busyUs = (machineBusyS() - busyBeforeS) * 1e6
  return {
    ...sendFiguresOf(figures),
    machineUsPerMessage: busyUs / figures.messages - figures.generatorCpuUsPerMessage,
    hasLeaderChanged: (await leaderPort()) !== port,
  }
}
