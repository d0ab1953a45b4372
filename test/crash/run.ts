// `npm run test:crash`: kills a broker under load repeatedly (kill -9). All acknowledged messages
// must be kept.
//
//     node dist/test/crash/run.js [--cycles 100] [--flush async|sync|both] [--features] [--seed TEXT]
//
// `--features` adds delay, timers, retry, transactions, pop (also in order), ordered consumers and
// deduplication.

import assert from 'node:assert/strict'
import { parseArgs } from 'node:util'
import { runSuite } from '../harness/report.ts'
import { Ending } from '../harness/test-end.ts'
import { runCrashCycles } from './crash-cycles.ts'
import { featureTable } from './features/feature-tally.ts'
import { type Ledger, summaryText } from './ledger.ts'
import { runRetentionKills } from './retention-kills.ts'

const help = `npm run test:crash -- [--cycles COUNT] [--flush async|sync|both] [--features] [--seed TEXT]
npm run test:crash -- --retention   kills a broker while it sorts and compacts; takes --cycles and --seed
npm run test:crash -- loss          runs the audit of the client during crashes, with TernMQ and with RocketMQ
npm run test:crash -- replication   kills, suspends and disconnects a master and its slave, which then takes over
`

const { values } = parseArgs({
  options: {
    cycles: { type: 'string', default: '100' },
    flush: { type: 'string', default: 'both' },
    features: { type: 'boolean', default: false },
    retention: { type: 'boolean', default: false },
    seed: { type: 'string' },
    help: { type: 'boolean', default: false },
  },
})
const cycles = Number(values.cycles)
const modes = (['async', 'sync'] as const).filter((mode) => values.flush === mode || values.flush === 'both')
if (values.help) {
  process.stdout.write(help)
  process.exit()
}
if (!Number.isSafeInteger(cycles) || cycles < 1 || modes.length === 0) {
  process.stderr.write(help)
  process.exit(2)
}
await runSuite('crash', async (report) => {
  if (values.retention) await report.check('retention', runRetention)
  else for (const flush of modes) await report.check(`${flush} flush`, () => runCycles(flush))
})

function runRetention(): Promise<string> {
  const ending = new Ending()
  return runRetentionKills(ending, { cycles, seed: values.seed }).finally(() => ending.run())
}

async function runCycles(flush: (typeof modes)[number]): Promise<string> {
  const onCycle = ({ summary }: Ledger): void => {
    if (summary.cycles % 10 === 0) process.stderr.write(`${flush}: ${summaryText(summary)}\n`)
  }
  const { features: hasFeatures, seed } = values
  const options = { flush, cycles, hasFeatures, onCycle, ...(seed !== undefined && { seed }) }
  const { ledger, tallies, isClean, findings } = await runCrashCycles(options)
  for (const note of ledger.notes.slice(0, 5)) process.stderr.write(`logged by the broker: ${note}\n`)
  if (tallies.length > 0) process.stdout.write(`${featureTable(tallies)}\n`)
  const summary = summaryText(ledger.summary)
  assert.ok(isClean, [summary, ...findings.slice(0, 40)].join('\n'))
  return summary
}
