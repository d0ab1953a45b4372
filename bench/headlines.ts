// Measures the README's figures beside RocketMQ and Kafka, and two shards, with three runs each. Takes over an
// hour, and needs the machine for itself. A bench that fails does not stop the others.
//
// --write    writes the reports into their pages, and the summaries
// --only     some of: startup, load, kafka, grpc, shards
// --prepare  only downloads and compiles the other servers and the loads. The measurement then needs no network
// --quick    a trial, which checks that the reports have all figures of the summaries
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { buildLoad } from './grpc/grpc-load.ts'
import { buildLoadDriver } from './load/load-driver.ts'
import { logProgress } from './measure/report.ts'
import { requireCommittedTree } from './measure/source-tree.ts'
import { interrupted } from './peer/interruption.ts'
import { mavenPackage } from './peer/maven.ts'
import { runProgram } from './peer/server-processes.ts'
import { buildGenerator } from './raw/generator.ts'
import { pageOf } from './summary/sections.ts'
import { headlines, NOT_MEASURED, publishedReport } from './summary/summaries.ts'

interface Step {
  readonly section: string
  /** The bench, and the options that choose its loads. */
  readonly bench: readonly [string, ...string[]]
  readonly times: readonly string[]
}

const STEPS: readonly Step[] = [
  { section: 'startup', bench: ['startup'], times: ['--idle', '15'] },
  {
    section: 'load',
    bench: ['run', '--scenarios', 'send-sync-64'],
    times: ['--prewarm', '30', '--warm', '75', '--secs', '5'],
  },
  { section: 'kafka', bench: ['kafka'], times: ['--secs', '2', '--warm', '30'] },
  { section: 'grpc', bench: ['grpc', '--loads', 'send,receive'], times: ['--seconds', '5', '--warm', '120'] },
  { section: 'shards', bench: ['shards'], times: ['--secs', '4'] },
]
const NAMES = STEPS.map(({ section }) => section)

const { values: options } = parseArgs({
  options: {
    write: { type: 'boolean', default: false },
    only: { type: 'string', default: NAMES.join() },
    prepare: { type: 'boolean', default: false },
    quick: { type: 'boolean', default: false },
  },
})

await runProgram(async () => {
  const chosen = options.only.split(',')
  if (!chosen.every((section) => NAMES.includes(section)))
    throw new RangeError(`--only must be some of ${NAMES.join(', ')}, got "${options.only}"`)
  if (options.write) requireCommittedTree()
  prepare()
  if (options.prepare) return
  const reports = new Map<string, string>()
  for (const step of STEPS.filter(({ section }) => chosen.includes(section)))
    reports.set(step.section, await measure(step))
  const summary = headlines((section) => reports.get(section) ?? publishedReport(section), 'en')
  process.stdout.write(`\n${summary}\n`)
  if (!summary.includes(NOT_MEASURED)) return
  logProgress(`the summary has figures that are ${NOT_MEASURED}: repeat their benches with --only`)
  process.exitCode = 1
})

function prepare(): void {
  for (const server of ['rocketmq', 'rocketmq-proxy', 'kafka']) mavenPackage(`peer/jars/${server}`, 'lib')
  buildLoadDriver()
  buildLoad()
  buildGenerator()
}

/** Runs a bench in its own process, and returns its report. */
async function measure({ bench: [name, ...loads], section, times }: Step): Promise<string> {
  const beganMs = performance.now()
  const argv = [
    fileURLToPath(new URL(`${name}.js`, import.meta.url)),
    ...loads,
    ...(options.quick ? ['--quick'] : ['--runs', '3', ...times]),
    ...(options.write ? ['--write', pageOf(section)] : []),
  ]
  const child = spawn(process.execPath, argv, { stdio: ['ignore', 'pipe', 'inherit'], signal: interrupted })
  const [report, [code]] = await Promise.all([text(child.stdout), once(child, 'close')])
  process.stdout.write(report)
  logProgress(`${section}: exit code ${code} after ${Math.round((performance.now() - beganMs) / 1000)} s`)
  if (code !== 0) process.exitCode = 1
  return report
}
