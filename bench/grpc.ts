// Measures what a message and a waiting consumer cost over gRPC, on RocketMQ with its proxy and on
// TernMQ. Each server is started and warmed up once, because the JVMs need minutes for that. Then the
// servers take turns. All servers and 3 runs take about 8 minutes.
import { parseArgs } from 'node:util'
import { buildLoad } from './grpc/grpc-load.ts'
import { type GrpcResult, grpcProgress, grpcReport, isGrpcResult } from './grpc/grpc-result.ts'
import { GrpcServer } from './grpc/grpc-server.ts'
import { processTree, startTicks } from './measure/process-stats.ts'
import { measureAndReport } from './measure/recorded-report.ts'
import { appendRecord } from './measure/records.ts'
import { logProgress } from './measure/report.ts'
import { beginResults } from './measure/result-file.ts'
import { chosenPlans, serverOptions } from './peer/server-choice.ts'
import { runProgram } from './peer/server-processes.ts'

const help = `npm run bench -- grpc [options]
  --servers a,b           rocketmq, ternmq, ternmq-node24 (default: the first two)
  --loads a,b             wait, send, receive (default: all)
  --runs 3                windows of send and of receive for each server
  --seconds 8             length of a window. Each has 2 s of load before it
  --warm 60               first warm-up of RocketMQ with each load, seconds. The others get a quarter
  --quick                 one run with a warm-up and a window of 2 s
  --endpoint HOST:PORT    loads a server that already runs, instead of --servers
  --pid PID               a process of that server (may be repeated)
  --heap normal           heap of RocketMQ's broker: normal, stock or small
  --ternmq-command CMD    starts TernMQ. The flag for the port of gRPC is added
  --store-dir DIR         folder on the disk to use (default: the folder for temporary files)
  --write FILE            writes the report between <!-- bench:grpc --> and <!-- /bench:grpc -->
  --from FILE             reports earlier results without measuring (may be repeated)
`

const { values: options } = parseArgs({
  options: {
    servers: { type: 'string', default: 'rocketmq,ternmq' },
    loads: { type: 'string', default: 'wait,send,receive' },
    runs: { type: 'string' },
    seconds: { type: 'string' },
    warm: { type: 'string' },
    quick: { type: 'boolean', default: false },
    endpoint: { type: 'string' },
    pid: { type: 'string', multiple: true },
    ...serverOptions,
  },
})

const SHORT_WARM_S = 2
const loads = options.loads.split(',')
const messageLoads = (['send', 'receive'] as const).filter((load) => loads.includes(load))

if (options.help) process.stdout.write(help)
else await runProgram(main)

async function main(): Promise<void> {
  await measureAndReport(options, { section: 'grpc', measure, isResult: isGrpcResult, report: grpcReport })
}

/** @returns path of the result file */
async function measure(): Promise<string> {
  if (!loads.every((load) => ['wait', 'send', 'receive'].includes(load)))
    throw new RangeError(`--loads must be wait, send or receive, got "${options.loads}"`)
  const runs = positive('runs', options.quick ? 1 : 3)
  const seconds = positive('seconds', options.quick ? 2 : 8)
  const jvmWarmS = positive('warm', options.quick ? SHORT_WARM_S : 60)
  buildLoad()
  const file = beginResults('grpc')
  const servers: GrpcServer[] = []
  for await (const server of chosenServers()) {
    // before other loads, whose freed memory the consumers would use
    if (loads.includes('wait')) record(file, server, { load: 'wait', run: 1, ...(await server.wait()) })
    if (loads.includes('wait'))
      record(file, server, { load: 'wait-more', run: 1, ...(await server.waitMore()) })
    await warmUp(server, server.access.label === 'rocketmq' ? jvmWarmS : jvmWarmS / 4)
    server.access.processes?.freeze()
    servers.push(server)
  }
  for (let run = 1; run <= runs; run++) await measureRun(file, servers, run, seconds)
  return file
}

async function warmUp(server: GrpcServer, warmS: number): Promise<void> {
  await server.join()
  // the second half shows the rate, from which `receive` computes its backlog
  for (const load of messageLoads) await server[load]({ warm: warmS / 2, seconds: warmS / 2 })
}

async function measureRun(
  file: string,
  servers: readonly GrpcServer[],
  run: number,
  seconds: number,
): Promise<void> {
  for (const load of messageLoads) {
    for (const server of servers) {
      server.access.processes?.thaw()
      record(file, server, { load, run, ...(await server[load]({ warm: SHORT_WARM_S, seconds })) })
      server.access.processes?.freeze()
    }
  }
}

function record(file: string, server: GrpcServer, window: Omit<GrpcResult, 'record' | 'label'>): void {
  const result: GrpcResult = { record: 'grpc', label: server.access.label, ...window }
  appendRecord(file, result)
  logProgress(`run ${result.run} ${result.load.padEnd(7)} ${result.label.padEnd(9)} ${grpcProgress(result)}`)
}

/** Starts each server when it is needed. */
async function* chosenServers(): AsyncGenerator<GrpcServer> {
  const { endpoint } = options
  if (endpoint === undefined) {
    for (const plan of await chosenPlans(options)) yield await GrpcServer.start(plan)
    return
  }
  const pids = (options.pid ?? []).map(Number)
  if (pids.length === 0 || pids.some((pid) => startTicks(pid) === undefined))
    throw new RangeError('--endpoint requires --pid with the id of a running process')
  yield new GrpcServer({ label: endpoint, endpoint, pids: [...new Set(pids.flatMap(processTree))] })
}

function positive(name: 'runs' | 'seconds' | 'warm', byDefault: number): number {
  const value = Number(options[name] ?? byDefault)
  if (!(value > 0)) throw new RangeError(`--${name} must be a number above 0, got "${options[name]}"`)
  return value
}
