// Measures what a message costs that two brokers must have before its send is confirmed
// (SYNC_MASTER with inSyncReplicas=2). 64 connections of the C generator have one outstanding send
// each, like 64 synchronous producers. The CPU time is that of master and slave together. Two
// servers x 3 runs x (start + warm-up + 8 s) take about 4 minutes.
import { parseArgs } from 'node:util'
import { MeasuredServer } from './peer/measured-server.ts'
import { runServerBench } from './peer/server-bench.ts'
import { serverOptions } from './peer/server-choice.ts'
import type { ServerPlan } from './peer/server-plan.ts'
import { runProgram } from './peer/server-processes.ts'
import { buildGenerator } from './raw/generator.ts'
import {
  isReplicationResult,
  type ReplicationResult,
  replicationReport,
} from './replication/replication-result.ts'
import { synchronousSends } from './replication/synchronous-sends.ts'

const help = `npm run bench -- replication [options]
  --runs 3                runs, each with new servers
  --secs 8 --warm 3       window and warm-up, seconds. A JVM gets a warm-up of 20 s
  --body 100              size of a message body, bytes
  --quick                 one run with a window of 2 s
  --servers a,b           ternmq, rocketmq or both (default: both)
  --heap normal           heap of RocketMQ: normal, stock or small
  --store-dir DIR         folder on the disk to use (default: the folder for temporary files)
  --write FILE            writes the report between <!-- bench:replication --> and <!-- /bench:replication -->
  --from FILE             reports earlier results without measuring (may be repeated)
`

const { values: options } = parseArgs({
  options: {
    runs: { type: 'string' },
    secs: { type: 'string' },
    warm: { type: 'string' },
    body: { type: 'string', default: '100' },
    quick: { type: 'boolean', default: false },
    servers: { type: 'string', default: 'ternmq,rocketmq' },
    ...serverOptions,
  },
})

const JVM_WARM_S = 20
const seconds = Number(options.secs ?? (options.quick ? 2 : 8))

if (options.help) process.stdout.write(help)
else await runProgram(main)

async function main(): Promise<void> {
  if (!options.from) buildGenerator()
  await runServerBench({
    name: 'replication',
    options,
    runs: Number(options.runs ?? (options.quick ? 1 : 3)),
    masterRole: 'SYNC_MASTER',
    measure: measureOnce,
    isResult: isReplicationResult,
    report: replicationReport,
    progress: ({ cpuUsPerMessage, messagesPerS, p99Us }) =>
      `${cpuUsPerMessage.toFixed(1)} us/msg of both brokers, ${messagesPerS} msgs/s, p99 ${p99Us} us`,
  })
}

async function measureOnce(run: number, plan: ServerPlan): Promise<ReplicationResult> {
  // its first confirmed send shows that the slave copies
  const server = await MeasuredServer.start(plan)
  const brokers = plan.commands.filter(({ name }) => name !== 'namesrv')
  const figures = await synchronousSends({
    port: await server.brokerPort(),
    pids: brokers.flatMap(({ name }) => plan.processes.pids(name)),
    body: Number(options.body),
    warm: Number(options.warm ?? (server.label === 'rocketmq' ? JVM_WARM_S : 3)),
    seconds,
  })
  await server.stop()
  return { record: 'replication', label: server.label, about: plan.about, run, ...figures }
}
