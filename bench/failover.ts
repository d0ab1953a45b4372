// Measures how long a Raft group of three accepts no message after a fault of its leader: from the
// signal to the next acknowledged send of `ternmq/client`. Also counts the elections that short
// pauses of the leader cause. Takes about 7 minutes.
import { parseArgs } from 'node:util'
import { type FailoverResult, failoverReport, isFailoverResult } from './failover/failover-result.ts'
import { LeaderFaults, type Outage, PAUSE_MS } from './failover/leader-faults.ts'
import { withSlowSync } from './failover/slow-sync.ts'
import { SteadySender } from './failover/steady-sender.ts'
import { logProgress } from './measure/report.ts'
import { runServerBench } from './peer/server-bench.ts'
import { serverOptions } from './peer/server-choice.ts'
import type { ServerPlan } from './peer/server-plan.ts'
import { runProgram } from './peer/server-processes.ts'
import { GROUPS, groupPlans, isDledger } from './raft/group-plans.ts'
import { MeasuredGroup } from './raft/measured-group.ts'

const SERVERS = [GROUPS.disk, GROUPS.dledger].join(',')
const TOPIC = 'bench_failover'
const COUNTS = { kills: 50, suspensions: 10, pauses: 15, 'slow-disks': 3, 'rocketmq-kills': 3 } as const
const QUICK_COUNTS = { kills: 3, suspensions: 2, pauses: 2, 'slow-disks': 1, 'rocketmq-kills': 1 } as const

const help = `npm run bench -- failover [options]
  --kills ${COUNTS.kills}             how often TernMQ's leader gets kill -9
  --suspensions ${COUNTS.suspensions}        how often it gets SIGSTOP until the next acknowledged send
  --pauses ${COUNTS.pauses}             how often it gets SIGSTOP for ${PAUSE_MS} ms
  --slow-disks ${COUNTS['slow-disks']}          how often each of its syncs takes 1 s
  --rocketmq-kills ${COUNTS['rocketmq-kills']}      how often RocketMQ's leader gets kill -9
  --runs 1                runs, each with new servers. The report combines their faults
  --quick                 one to three faults of each kind
  --servers a,b           ${Object.values(GROUPS).join(', ')}
                          (default: ${SERVERS})
  --heap normal           heap of RocketMQ: normal, stock or small
  --store-dir DIR         folder on the disk to use (default: the folder for temporary files)
  --write FILE            writes the report between <!-- bench:failover --> and <!-- /bench:failover -->
  --from FILE             reports earlier results without measuring (may be repeated)
`

const { values: options } = parseArgs({
  options: {
    kills: { type: 'string' },
    suspensions: { type: 'string' },
    pauses: { type: 'string' },
    'slow-disks': { type: 'string' },
    'rocketmq-kills': { type: 'string' },
    runs: { type: 'string', default: '1' },
    quick: { type: 'boolean', default: false },
    servers: { type: 'string', default: SERVERS },
    ...serverOptions,
  },
})

if (options.help) process.stdout.write(help)
else await runProgram(main)

function main(): Promise<void> {
  return runServerBench({
    name: 'failover',
    options,
    runs: Number(options.runs),
    plans: () => groupPlans(options),
    measure: measureOnce,
    isResult: isFailoverResult,
    report: failoverReport,
    progress: ({ kills, suspensions, pauses }) =>
      `${kills.length} kills, ${suspensions.length} suspensions, ${pauses.length} pauses`,
  })
}

async function measureOnce(run: number, plan: ServerPlan): Promise<FailoverResult> {
  const { label, about } = plan
  const isOurs = !isDledger(label)
  const group = await MeasuredGroup.start(isOurs ? withSlowSync(plan) : plan)
  await group.createTopic(TOPIC, 4)
  const sender = await SteadySender.start(group.server.namesrv, TOPIC)
  try {
    const faults = await LeaderFaults.prepare(group, sender)
    const kills = await repeat(isOurs ? 'kills' : 'rocketmq-kills', () => faults.kill())
    const suspensions = isOurs ? await repeat('suspensions', () => faults.suspend()) : []
    const pauses = isOurs ? await repeat('pauses', () => faults.pause()) : []
    const slowDisks = isOurs ? await repeat('slow-disks', () => faults.slowDisk()) : []
    return { record: 'failover', label, about, run, kills, suspensions, pauses, slowDisks }
  } finally {
    await sender.stop()
    await group.stop()
  }
}

/** @param option has the number of repetitions */
async function repeat<T extends Outage>(option: keyof typeof COUNTS, fault: () => Promise<T>): Promise<T[]> {
  const count = Number(options[option] ?? (options.quick ? QUICK_COUNTS : COUNTS)[option])
  const outages: T[] = []
  while (outages.length < count) {
    const outage = await fault()
    outages.push(outage)
    logProgress(
      `${option} ${outages.length}/${count}: ${outage.ms.toFixed(0)} ms, ${outage.failedSends} failed sends`,
    )
    for (const reason of outage.reasons.slice(0, 3)) logProgress(`  ${reason}`)
  }
  return outages
}
