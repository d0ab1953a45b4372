// Measures what a message costs that a majority of a Raft group of three must have before its send
// is confirmed, with 64 synchronous producers. The CPU time is that of all three brokers. Takes
// about 5 minutes, half of it for the warm-up of RocketMQ.
import { parseArgs } from 'node:util'
import { flushesPerS } from './measure/flush-rate.ts'
import { runServerBench } from './peer/server-bench.ts'
import { serverOptions } from './peer/server-choice.ts'
import { baseNameOf } from './peer/server-name.ts'
import type { ServerPlan } from './peer/server-plan.ts'
import { runProgram } from './peer/server-processes.ts'
import { GROUPS, groupPlans, isDledger } from './raft/group-plans.ts'
import { MeasuredGroup } from './raft/measured-group.ts'
import { isRaftResult, type RaftResult, raftReport } from './raft/raft-result.ts'
import { buildGenerator } from './raw/generator.ts'
import { type SendFigures, synchronousSends } from './replication/synchronous-sends.ts'

const SERVERS = [GROUPS.pageCache, GROUPS.dledger, GROUPS.disk].join(',')
const WARM_S = 3
/** Three JVMs compile their code on the same cores. That takes so long that one group serves all runs. */
const JVM_WARM_S = 150
/** Until the connections of the window are open. */
const CONNECT_S = 0.5

const help = `npm run bench -- raft [options]
  --runs 3                runs, each with new groups of TernMQ. One group of RocketMQ serves all
  --secs 8 --warm ${WARM_S}       window and warm-up, seconds
  --jvm-warm ${JVM_WARM_S}          warm-up of RocketMQ, seconds
  --body 100              size of a message body, bytes
  --quick                 one run with a window of 2 s and no longer warm-up for RocketMQ
  --servers a,b           ${Object.values(GROUPS).join(', ')}
                          (default: ${SERVERS}). With the ending -node24, TernMQ runs on Node.js 24
  --heap normal           heap of RocketMQ: normal, stock or small
  --store-dir DIR         folder on the disk to use (default: the folder for temporary files)
  --write FILE            writes the report between <!-- bench:raft --> and <!-- /bench:raft -->
  --from FILE             reports earlier results without measuring (may be repeated)
`

const { values: options } = parseArgs({
  options: {
    runs: { type: 'string' },
    secs: { type: 'string' },
    warm: { type: 'string', default: String(WARM_S) },
    'jvm-warm': { type: 'string' },
    body: { type: 'string', default: '100' },
    quick: { type: 'boolean', default: false },
    servers: { type: 'string', default: SERVERS },
    ...serverOptions,
  },
})

const runs = Number(options.runs ?? (options.quick ? 1 : 3))
/** Results of the last group of each server. */
const measured = new Map<string, readonly RaftResult[]>()
const jvmWarmS = Number(options['jvm-warm'] ?? (options.quick ? options.warm : JVM_WARM_S))

if (options.help) process.stdout.write(help)
else await runProgram(main)

async function main(): Promise<void> {
  if (!options.from) buildGenerator()
  await runServerBench({
    name: 'raft',
    options,
    runs,
    plans: () => groupPlans(options),
    measure: measureOnce,
    isResult: isRaftResult,
    report: raftReport,
    progress: ({ cpuUsPerMessage, messagesPerS, p99Us }) =>
      `${cpuUsPerMessage.toFixed(1)} us/msg of 3 brokers, ${messagesPerS} msgs/s, p99 ${p99Us} us`,
  })
}

async function measureOnce(run: number, plan: ServerPlan): Promise<RaftResult> {
  const { label } = plan
  if (!isDledger(label) || run === 1)
    measured.set(label, await measureGroup(plan, run, isDledger(label) ? runs : 1))
  await plan.processes.stop()
  const result = measured.get(label)?.find((each) => each.run === run)
  if (!result) throw new Error(`${label} has no result for run ${run}`)
  return result
}

/** Starts a group, warms it up, and measures one window for each of `count` runs. */
async function measureGroup(plan: ServerPlan, firstRun: number, count: number): Promise<RaftResult[]> {
  const { label, about } = plan
  const disk = baseNameOf(label) === GROUPS.disk && { flushesPerS: flushesPerS(plan.processes.dir) }
  const group = await MeasuredGroup.start(plan)
  const leader = await group.whole()
  const load = { port: leader.port, pids: group.pids(), body: Number(options.body) }
  const seconds = Number(options.secs ?? (options.quick ? 2 : 8))
  const warmS = isDledger(label) ? jvmWarmS : Number(options.warm)
  // the end of the warm-up shows whether the cost still falls
  const lastS = Math.min(warmS / 2, seconds)
  const warmEnd = await synchronousSends({ ...load, warm: warmS - lastS, seconds: lastS })
  const windows: SendFigures[] = []
  while (windows.length < count) windows.push(await synchronousSends({ ...load, warm: CONNECT_S, seconds }))
  // also shows that all three members have copied the messages
  const hasLeaderChanged = (await group.whole()) !== leader
  await group.stop()
  const common = { label, about, ...disk, hasLeaderChanged, warmCpuUsPerMessage: warmEnd.cpuUsPerMessage }
  return windows.map((figures, index) => ({ record: 'raft', run: firstRun + index, ...common, ...figures }))
}
