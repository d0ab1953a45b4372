// `npm run test:crash -- replication`: a master and its slave under load. Both are killed and
// suspended, their disks fill up, and their connection fails. Then the master's store is deleted,
// and the slave becomes the master. All messages with SEND_OK must be there.
//
//     node dist/test/crash/replication/run.js [--cycles 1] [--seed TEXT] [--port FIRST]
import { randomInt } from 'node:crypto'
import { rmSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { randomBelow, randomFraction } from '#ternmq/base/host/simulated/random-range.ts'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { Lab } from '../../faults/lab.ts'
import { DISK_NEEDS } from '../../faults/small-disk.ts'
import { missingOf } from '../../faults/tool.ts'
import { TEST_PORTS } from '../../harness/free-ports.ts'
import { print, type Report, runSuite } from '../../harness/report.ts'
import { Cluster } from './cluster.ts'
import { faultsOf } from './faults.ts'
import { takeOver } from './takeover.ts'

const help = `npm run test:crash -- replication [options]
  --cycles N    number of times that the slave becomes the master. Default: 1
  --seed TEXT   determines order and times of the faults
  --port N      the brokers use free ports of the 900 from this one on. Default: any free ports
`

/** Share of the faults after which the next one does not wait until the brokers have recovered. */
const AT_ONCE_SHARE = 0.25

/** Longest time without a fault after the brokers have recovered. */
const CALM_MS_MAX = 1500

/** Ports of a run with `--port`. */
const PORT_COUNT = 900

const { values } = parseArgs({
  options: {
    cycles: { type: 'string', default: '1' },
    seed: { type: 'string', default: String(randomInt(1_000_000_000)) },
    port: { type: 'string' },
    help: { type: 'boolean', default: false },
  },
})
const cycleCount = Number(values.cycles)
const isValid = Number.isSafeInteger(cycleCount) && cycleCount > 0 && /^\d{0,5}$/.test(values.port ?? '')
if (values.help) process.stdout.write(help)
else if (isValid) await runSuite('replication', main)
else {
  process.stderr.write(help)
  process.exitCode = 2
}

async function main(report: Report): Promise<void> {
  // kept after a failure
  const lab = new Lab({ cycles: cycleCount, isKept: true, report })
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    process.once(signal, () => void lab.cleanUp().then(() => process.exit(130)))
  }
  const missing = missingOf([...DISK_NEEDS, 'fallocate'])
  if (missing.length > 0) report.skip('full disks', `missing ${missing.join(', ')}`)
  try {
    await lab.run('replication', (suite) => runCycles(suite, report, missing.length === 0))
  } finally {
    await lab.cleanUp()
  }
  if (report.hasFailed) print(`seed ${values.seed}, stores and logs: ${lab.dir}`)
  else rmSync(lab.dir, { recursive: true, force: true })
}

async function runCycles(lab: Lab, report: Report, hasDisks: boolean): Promise<void> {
  const random = new SeededRandom(values.seed)
  const first = Number(values.port)
  const ports = values.port === undefined ? TEST_PORTS : { first, count: PORT_COUNT }
  const cluster = await Cluster.start(lab, { hasDisks, ports })
  try {
    for (let cycle = 1; cycle <= cycleCount && !report.hasFailed; cycle++) {
      await cluster.begin(cycle, randomBelow(random, 2) === 0 ? 'ASYNC_FLUSH' : 'SYNC_FLUSH')
      for (const { run, title } of faultsOf(cluster, random, cycle)) {
        await lab.check(`cycle ${cycle}, ${title}`, async () => {
          await run()
          if (randomFraction(random) < AT_ONCE_SHARE) return 'the next fault follows at once'
          const backMs = await cluster.untilCopied()
          await pause(randomBelow(random, CALM_MS_MAX))
          return `messages are copied again after ${backMs} ms`
        })
      }
      await lab.check(`cycle ${cycle}, the slave becomes the master`, () => takeOver(cluster, random))
    }
  } finally {
    await cluster.close()
  }
}
