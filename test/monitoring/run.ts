// `npm run test:monitoring`: a real Prometheus and an OTLP receiver read real brokers.
import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { type Report, runSuite } from '../harness/report.ts'
import { Ending, testFolder } from '../harness/test-end.ts'
import type { Checks } from './check.ts'
import { failoverChecks, valueChecks } from './cluster-checks.ts'
import { EXPORTER_BOARDS, exporterChecks } from './exporter-checks.ts'
import { otlpChecks, Receiver } from './otlp-checks.ts'
import { Prometheus } from './prometheus.ts'
import { startScene } from './scene.ts'
import { fileChecks, shippedChecks } from './shipped-checks.ts'

const HELP = `npm run test:monitoring -- [options]
Checks /metrics, the boards and rules in deploy/, and the export to OpenTelemetry.
Requires prometheus and promtool (Debian's package prometheus), and Python 3 with pip.
  --boards FOLDER   a checkout of apache/rocketmq-exporter: also runs each query of its two boards
`

const { values } = parseArgs({ options: { boards: { type: 'string' }, help: { type: 'boolean' } } })

if (values.help) process.stdout.write(HELP)
else await runSuite('monitoring', runToEnd)

async function runToEnd(report: Report): Promise<void> {
  const ending = new Ending()
  for (const signal of ['SIGINT', 'SIGTERM'])
    process.once(signal, () => void ending.run().then(() => process.exit(1)))
  try {
    checkNeeds(values.boards)
    await runAll(report, ending, values.boards)
  } finally {
    await ending.run()
  }
}

function checkNeeds(boards: string | undefined): void {
  const tool = ['prometheus', 'promtool', 'python3'].find((each) => spawnSync(each, ['--version']).error)
  if (tool) throw new Error(`missing tool: ${tool}. See --help`)
  const file = EXPORTER_BOARDS.find((each) => boards !== undefined && !existsSync(join(boards, each)))
  if (file)
    throw new Error(`${boards} has no ${file}: --boards must be a checkout of apache/rocketmq-exporter`)
}

async function runAll(report: Report, ending: Ending, boards: string | undefined): Promise<void> {
  const dir = testFolder(ending)
  const receiver = await Receiver.prepare(ending)
  const scene = await startScene(ending, dir, receiver.targets)
  const prometheus = await Prometheus.start(ending, dir, scene.brokers)
  await run(report, fileChecks(dir))
  await run(report, valueChecks(prometheus, scene))
  await run(report, exporterChecks(prometheus, scene, boards))
  await run(report, shippedChecks(prometheus, scene))
  await run(report, otlpChecks(receiver, scene))
  await run(report, failoverChecks(prometheus, scene))
}

async function run(report: Report, checks: Checks): Promise<void> {
  for (const [name, check] of Object.entries(checks)) await report.check(name, check)
}
