// Measures whether the cost of an operation grows faster than its work: seven cases at three sizes
// each (bench/growth/cases.ts). Fails if a case exceeds its limit at any size. Most figures are wall
// times, so the machine must be quiet.

import { tmpdir } from 'node:os'
import { parseArgs } from 'node:util'
import { cases } from './growth/cases.ts'
import { GrownServer } from './growth/grown-server.ts'
import { growthCheck, growthReport, isGrowthResult } from './growth/growth-result.ts'
import { reportLimits } from './measure/limits.ts'
import { measureAndReport, reportOptions } from './measure/recorded-report.ts'
import { appendRecord } from './measure/records.ts'
import { logProgress } from './measure/report.ts'
import { beginResults } from './measure/result-file.ts'
import { runProgram } from './peer/server-processes.ts'

const names = cases.map(({ name }) => name)

const help = `npm run bench -- growth [options]
  --only a,b           ${names.join(', ')} (default: all)
  --quick              only the smallest size of each case
  --store-dir DIR      folder on the disk to use (default: the folder for temporary files)
  --write FILE         writes the report between <!-- bench:growth --> and <!-- /bench:growth -->
  --from FILE          reports earlier results without measuring (may be repeated)
`

const { values: options } = parseArgs({
  options: {
    only: { type: 'string', default: names.join(',') },
    quick: { type: 'boolean', default: false },
    'store-dir': { type: 'string', default: tmpdir() },
    ...reportOptions,
  },
})

if (options.help) process.stdout.write(help)
else await runProgram(main)

async function main(): Promise<void> {
  const results = await measureAndReport(options, {
    section: 'growth',
    measure,
    isResult: isGrowthResult,
    report: growthReport,
  })
  await reportLimits('growth', results.map(growthCheck))
}

async function measure(): Promise<string> {
  const chosen = options.only.split(',')
  const unknown = chosen.find((name) => !names.includes(name))
  if (unknown !== undefined) throw new RangeError(`--only must be ${names.join(', ')}, got "${unknown}"`)
  const file = beginResults('growth')
  for (const { name, sizes, limitMs, measure } of cases.filter((each) => chosen.includes(each.name))) {
    const server = await GrownServer.start(options['store-dir'])
    for (const size of options.quick ? sizes.slice(0, 1) : sizes) {
      const cost = await measure(server, size)
      const result = { record: 'growth', name, size, limitMs, ...cost }
      appendRecord(file, result)
      logProgress(`${name} ${size}: ${cost.ms.toFixed(0)} ms`)
    }
    await server.stop()
  }
  return file
}
