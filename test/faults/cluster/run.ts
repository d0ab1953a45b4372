// `npm run test:faults -- cluster`: Raft groups of real processes under faults (../README.md).
//
// The program builds the clients, and then starts itself again with `--inside`, in namespaces of its own: its
// network, mounts and processes end with it, also after a kill.
import { randomInt } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { runInNamespaces } from '../../harness/namespaces.ts'
import { exitAfterReport, print, type Report, runSuite } from '../../harness/report.ts'
import { Lab } from '../lab.ts'
import { DISK_NEEDS } from '../small-disk.ts'
import { missingOf } from '../tool.ts'
import { buildChecker } from './checker.ts'
import { interop } from './interop.ts'
import { Network } from './network.ts'
import { PARTITION_NAMES } from './partitions.ts'
import { scenarios } from './scenarios.ts'

const help = `npm run test:faults -- cluster [options]
  --changes N   changes of the leader in the scenarios faults, queues and mqtt; faults in exactly-once. Default: 200
  --rounds N    running machines that the scenario replace drains. Default: 4
  --down N      seconds without the keeper in the scenario keeper-down. Default: 600
  --election N  raftElectionTimeoutMs in the scenarios with several groups, for a slow machine. Default: 800
  --faults a,b  faults in the scenario partitions. Default: ${PARTITION_NAMES.join()}
  --short       most faults once, and no scenario with a *
  --only a,b    run only these scenarios
  --seed TEXT   determines the order of the faults
  --keep        keep stores and logs also if all checks pass

${scenarios.map(({ about, isLong, name }) => `  ${name.padEnd(12)}${isLong ? '*' : ' '} ${about}`).join('\n')}
`

const { values } = parseArgs({
  options: {
    changes: { type: 'string', default: '200' },
    rounds: { type: 'string', default: '4' },
    down: { type: 'string', default: '600' },
    election: { type: 'string', default: '800' },
    faults: { type: 'string', default: PARTITION_NAMES.join() },
    short: { type: 'boolean', default: false },
    only: { type: 'string' },
    seed: { type: 'string', default: String(randomInt(1_000_000_000)) },
    keep: { type: 'boolean', default: false },
    inside: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})
const known = scenarios.map(({ name }) => name)
const names = values.only?.split(',')
const unknown = names?.find((name) => !known.includes(name))
const chosen = scenarios.filter(({ isLong, name }) => names?.includes(name) ?? !(values.short && isLong))
const faultNames = values.faults.split(',')
const invalid = (['changes', 'rounds', 'down', 'election'] as const).find(
  (name) => !/^[1-9]\d*$/.test(values[name]),
)

if (values.help) process.stdout.write(help)
else if (unknown !== undefined)
  refuse(`--only: there is no scenario ${unknown}. Scenarios: ${known.join(', ')}`)
else if (faultNames.some((name) => !PARTITION_NAMES.includes(name)))
  refuse(`--faults must be some of ${PARTITION_NAMES.join(', ')}`)
else if (invalid) refuse(`--${invalid} must be a number, at least 1`)
else if (values.inside) await runSuite('cluster', runScenarios).then(exitAfterReport)
else await buildAndEnter().catch((error) => runSuite('cluster', (report) => report.fail('start', error)))

function refuse(reason: string): void {
  process.stderr.write(`${reason}\n`)
  process.exitCode = 2
}

async function buildAndEnter(): Promise<void> {
  const missing = missingOf([...DISK_NEEDS, 'fallocate', 'unshare', 'nsenter', 'ip', 'ss'])
  if (missing.length > 0) throw new Error(`missing ${missing.join(', ')}`)
  await interop.checkTools()
  const logDir = mkdtempSync(join(tmpdir(), 'ternmq-build-'))
  await Promise.all([interop.buildJava(logDir), interop.buildGo(logDir), buildChecker(logDir)])
  for (const { install } of chosen) await install?.(logDir)
  rmSync(logDir, { recursive: true })
  process.exitCode = await runInNamespaces(import.meta.url)
}

async function runScenarios(report: Report): Promise<void> {
  // elsewhere, the test would change the network of the machine
  if (process.pid !== 1) throw new Error('--inside is for the program itself')
  const lab = new Lab({ cycles: undefined, isKept: true, report })
  const { keep, seed, short } = values
  const changeCount = short ? undefined : Number(values.changes)
  const plan = {
    network: new Network(lab.cleanup),
    seed,
    changeCount,
    replacementCount: Number(values.rounds),
    downMs: 1000 * Number(values.down),
    electionMs: Number(values.election),
    faultNames,
    print,
  }
  print(`seed ${seed}, stores and logs: ${lab.dir}`)
  for (const { name, run } of chosen) {
    await lab.run(name, () => run(lab, plan))
    await lab.cleanUp()
  }
  if (!report.hasFailed && !keep) rmSync(lab.dir, { recursive: true, force: true })
}
