// `npm run test:monitoring`: a real Prometheus and an OTLP receiver read real brokers.
import { spawnSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { messageOf } from '#ternmq/base/errors.ts'
import { testFolder } from '../harness/test-end.ts'
import { type Checks, Ending } from './check.ts'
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
const counts = { passed: 0, failed: 0 }

if (values.help) process.stdout.write(HELP)
else {
  const ending = new Ending()
  for (const signal of ['SIGINT', 'SIGTERM'])
    process.once(signal, () => void ending.run().then(() => process.exit(1)))
  try {
    checkNeeds(values.boards)
    await runAll(ending, values.boards)
  } catch (error) {
    report('start', error)
  } finally {
    await ending.run()
  }
  process.stdout.write(`${counts.passed} passed, ${counts.failed} failed\n`)
  process.exitCode = counts.failed === 0 ? 0 : 1
}

function checkNeeds(boards: string | undefined): void {
  const tool = ['prometheus', 'promtool', 'python3'].find((each) => spawnSync(each, ['--version']).error)
  if (tool) throw new Error(`missing tool: ${tool}. See --help`)
  const file = EXPORTER_BOARDS.find((each) => boards !== undefined && !existsSync(join(boards, each)))
  if (file)
    throw new Error(`${boards} has no ${file}: --boards must be a checkout of apache/rocketmq-exporter`)
}

async function runAll(ending: Ending, boards: string | undefined): Promise<void> {
  const dir = testFolder(ending)
  const receiver = await Receiver.prepare(ending)
  const scene = await startScene(ending, dir, receiver.targets)
  const prometheus = await Prometheus.start(ending, dir, scene.brokers)
  await run(fileChecks(dir))
  await run(valueChecks(prometheus, scene))
  await run(exporterChecks(prometheus, scene, boards))
  await run(shippedChecks(prometheus, scene))
  await run(otlpChecks(receiver, scene))
  await run(failoverChecks(prometheus, scene))
}

async function run(checks: Checks): Promise<void> {
  for (const [name, check] of Object.entries(checks)) {
    try {
      const note = await check()
      report(typeof note === 'string' ? `${name}: ${note}` : name)
    } catch (error) {
      report(name, error)
    }
  }
}

function report(name: string, error?: unknown): void {
  counts[error === undefined ? 'passed' : 'failed']++
  const reason = error === undefined ? '' : `${messageOf(error).replace(/^/gm, '    ')}\n`
  process.stdout.write(`${error === undefined ? 'ok' : 'not ok'} ${name}\n${reason}`)
}
