// `npm run test:faults`: runs a broker in its own process, and causes failures of machine and disks
// on the real kernel. Suites are skipped if their requirements (root, a program) are missing.
//
//     node dist/test/faults/run.js [--only pause,failed-sync,worn-disk,full-disk,kafka-full-disk,power-cut] [--cycles N] [--keep]
import { parseArgs } from 'node:util'
import { type Report, runSuite } from '../harness/report.ts'
import { Lab } from './lab.ts'
import { suites } from './suites.ts'
import { missingOf } from './tool.ts'

const help = `npm run test:faults -- [options]
  --only a,b    run only these suites
  --cycles N    number of repetitions within a suite
  --keep        keep the directories of stores and logs

${suites.map(({ name, about, needs }) => `  ${name.padEnd(15)} ${about}; requires ${needs.join(', ') || 'nothing else'}`).join('\n')}

npm run test:faults -- simulation runs a store, and a cluster with clients, on simulated machines.
npm run test:faults -- engine compares the WebAssembly modules with new builds, and Raft with etcd's.
npm run test:faults -- h2spec checks the HTTP/2 conformance of the port for gRPC.
npm run test:faults -- cluster causes faults in Raft groups, under the load of official clients.

Exit code: 0 all passed, 1 some failed, 2 some were skipped.
`

const { values } = parseArgs({
  options: {
    only: { type: 'string', default: suites.map(({ name }) => name).join(',') },
    cycles: { type: 'string' },
    keep: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})

const names = values.only.split(',')
const unknown = names.find((name) => !suites.some((each) => each.name === name))

if (values.help) process.stdout.write(help)
else if (unknown !== undefined) {
  const known = suites.map(({ name }) => name).join(', ')
  process.stderr.write(`--only: there is no suite ${unknown}. Suites: ${known}\n`)
  process.exitCode = 2
} else await runSuite('faults', runChosen)

async function runChosen(report: Report): Promise<void> {
  const chosen = names.flatMap((name) => suites.filter((each) => each.name === name))
  const lab = new Lab({
    cycles: values.cycles === undefined ? undefined : Number(values.cycles),
    isKept: values.keep,
    report,
  })
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    process.once(signal, () => void lab.cleanUp().then(() => process.exit(130)))
  }
  let skippedCount = 0
  try {
    for (const suite of chosen) {
      const missing = missingOf(suite.needs)
      if (missing.length > 0) {
        skippedCount++
        report.skip(suite.name, `missing ${missing.join(', ')}`)
      } else await lab.run(suite.name, suite.run)
    }
  } finally {
    await lab.cleanUp()
  }
  if (skippedCount > 0 && !report.hasFailed) process.exitCode = 2
}
