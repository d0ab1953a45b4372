// Measures the dashboard in Chromium, on the cluster of the browser tests with 10,000 topics and 50,000
// queues: the time until rows are painted, and what an open page costs its broker. Fails if the median
// of a time exceeds its limit. The times are wall times, so the machine must be quiet.

import { parseArgs } from 'node:util'
import { launchChromium } from '../test/browser/chromium.ts'
import { dashboardChecks, dashboardReport, isDashboardResult } from './dashboard/dashboard-result.ts'
import { measureRun } from './dashboard/dashboard-run.ts'
import { reportLimits } from './measure/limits.ts'
import { measureAndReport, reportOptions } from './measure/recorded-report.ts'
import { appendRecord } from './measure/records.ts'
import { logProgress } from './measure/report.ts'
import { beginResults } from './measure/result-file.ts'
import { runProgram } from './peer/server-processes.ts'

const help = `npm run bench -- dashboard [options]
  --runs N             number of runs, each with fresh servers and nearly 3 minutes long (default: 3)
  --quick              one run with short windows, which does not wait for the end of the worker
  --write FILE         writes the report between <!-- bench:dashboard --> and <!-- /bench:dashboard -->
  --from FILE          reports earlier results without measuring (may be repeated)
`

const { values: options } = parseArgs({
  options: {
    runs: { type: 'string', default: '3' },
    quick: { type: 'boolean', default: false },
    ...reportOptions,
  },
})

if (options.help) process.stdout.write(help)
else await runProgram(main)

async function main(): Promise<void> {
  const results = await measureAndReport(options, {
    section: 'dashboard',
    measure,
    isResult: isDashboardResult,
    report: dashboardReport,
  })
  await reportLimits('dashboard', dashboardChecks(results))
}

async function measure(): Promise<string> {
  if (!/^[1-9]\d*$/.test(options.runs))
    throw new RangeError(`--runs must be a number of runs, got "${options.runs}"`)
  const runCount = options.quick ? 1 : Number(options.runs)
  const file = beginResults('dashboard')
  const browser = await launchChromium()
  try {
    for (let run = 1; run <= runCount; run++) {
      logProgress(`run ${run} of ${runCount}`)
      appendRecord(file, await measureRun(browser, options.quick))
    }
  } finally {
    await browser.close()
  }
  return file
}
