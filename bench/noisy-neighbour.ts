// Runs heavy but legal loads, each on a new broker in a small container, beside a quiet client of each
// protocol. Fails if the broker dies or does not start again, or if the quiet clients notice.

import { tmpdir } from 'node:os'
import { parseArgs } from 'node:util'
import { expectExit } from '../test/harness/report.ts'
import { type LimitCheck, reportLimits } from './measure/limits.ts'
import { describeMachine, givenOptions, machineLine } from './measure/machine.ts'
import { logProgress } from './measure/report.ts'
import { ReportTarget } from './measure/report-target.ts'
import { LOADS } from './noisy-neighbour/loads/all-loads.ts'
import { runTrial } from './noisy-neighbour/trial.ts'
import { missedGoals, progressOf, reportOf, type TrialResult } from './noisy-neighbour/trial-result.ts'
import { runProgram } from './peer/server-processes.ts'

const help = `npm run bench -- noisy-neighbour [options]
  --limits 256,1024  memory of the container in MiB
  --loads a,b        some of the loads below (default: all)
  --replicas 3       a Raft group instead of one broker
  --seconds 15       CPU time of the broker after which a phase of a load ends, for each 256 MiB
  --untimed          does not judge turns and latencies, which depend on the machine
  --program FILE     measures another build (default: dist/program/main.js)
  --store-dir DIR    folder for the stores (default: the folder for temporary files)
  --write FILE       writes the report between <!-- bench:noisy-neighbour --> and <!-- /bench:noisy-neighbour -->
With BENCH_TURNS_PROFILE=1, it names the code of the longest turn. The profile needs memory in the broker.
Loads: ${Object.keys(LOADS).join(', ')}
`

const { values: options } = parseArgs({
  options: {
    limits: { type: 'string', default: '256,1024' },
    loads: { type: 'string', default: Object.keys(LOADS).join(',') },
    replicas: { type: 'string', default: '1' },
    seconds: { type: 'string', default: '15' },
    untimed: { type: 'boolean', default: false },
    program: { type: 'string' },
    'store-dir': { type: 'string', default: tmpdir() },
    write: { type: 'string' },
    help: { type: 'boolean', default: false },
  },
})

if (options.help) process.stdout.write(help)
else {
  await runProgram(main)
  expectExit()
}

async function main(): Promise<void> {
  const replicas = Number(options.replicas)
  if (replicas !== 1 && replicas !== 3)
    throw new RangeError(`--replicas must be 1 or 3, got "${options.replicas}"`)
  const limits = options.limits.split(',').map((text) => positive('--limits', text))
  const loads = options.loads.split(',').map((name) => {
    const load = LOADS[name]
    if (!load) throw new RangeError(`--loads must be some of ${Object.keys(LOADS).join(', ')}, got "${name}"`)
    return { name, load }
  })
  const common = {
    cpuSMax: positive('--seconds', options.seconds),
    storeParent: options['store-dir'],
    ...(options.program && { main: options.program }),
  }
  const target = new ReportTarget(options, 'noisy-neighbour')
  const machine = describeMachine(`npm run bench -- noisy-neighbour ${givenOptions()}`)
  const [results, checks]: [TrialResult[], LimitCheck[]] = [[], []]
  for (const limitMiB of limits) {
    for (const { load, name } of loads) {
      const result = await runTrial(name, load, { ...common, replicas, limitMiB })
      const missed = missedGoals(result, !options.untimed)
      logProgress(progressOf(result, missed))
      results.push(result)
      checks.push({ name: `${name} in ${limitMiB} MiB`, text: missed.join('; '), isPassed: !missed[0] })
    }
  }
  target.write(`${machineLine(machine)}\n\n${reportOf(results)}`)
  await reportLimits('noisy-neighbour', checks)
}

function positive(option: string, text: string): number {
  if (Number(text) > 0) return Number(text)
  throw new RangeError(`${option} must be above 0, got "${text}"`)
}
