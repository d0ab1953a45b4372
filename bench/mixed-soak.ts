// Runs traffic of all protocols through one broker, with transactions, retention and tiered storage.
// Fails if its memory, its store or its bucket grows in the second half of the run.

import { setMaxListeners } from 'node:events'
import { appendFileSync, mkdirSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { parseArgs } from 'node:util'
import { BrokerProcess } from '../test/harness/broker-process.ts'
import { expectExit } from '../test/harness/report.ts'
import { Ending, testFolder } from '../test/harness/test-end.ts'
import { within } from '../test/harness/within.ts'
import { reportLimits } from './measure/limits.ts'
import { describeMachine, machineLine } from './measure/machine.ts'
import { memoryMiB } from './measure/process-stats.ts'
import { logProgress, table } from './measure/report.ts'
import { ReportTarget } from './measure/report-target.ts'
import { FIGURES, type Figure, flatnessOf } from './mixed-soak/flatness.ts'
import { type Session, TRAFFIC, type Traffic } from './mixed-soak/traffic.ts'
import { type AllPorts, allPorts, portSettings } from './peer/all-protocols.ts'
import { interrupted, pause } from './peer/interruption.ts'
import { runProgram } from './peer/server-processes.ts'
import { diskBytes } from './soak/disk-bytes.ts'
import { MemoryProbe } from './soak/memory-probe.ts'

const help = `npm run bench -- mixed-soak [options]
  --minutes 120      duration, with a sample per minute, and at least 12 samples
  --rate 3           steps per second of each kind of traffic
  --samples FILE     gets each sample at once, as a line of JSON (default: bench/out/mixed-soak.jsonl)
  --store-dir DIR    folder for the store and the bucket (default: the folder for temporary files)
  --write FILE       writes the report between <!-- bench:mixed-soak --> and <!-- /bench:mixed-soak -->
`

const { values: options } = parseArgs({
  options: {
    minutes: { type: 'string', default: '120' },
    rate: { type: 'string', default: '3' },
    samples: { type: 'string', default: 'bench/out/mixed-soak.jsonl' },
    'store-dir': { type: 'string', default: tmpdir() },
    write: { type: 'string' },
    help: { type: 'boolean', default: false },
  },
})

const MIB = 2 ** 20
const STEPS_PER_CONNECTION = 200
const STEP_MS_MAX = 60_000
const REPORT_ROWS = 12

/** Files are small and expire as soon as the bucket has them, so that the first half of a run has many deletions. */
const SETTINGS = {
  mappedFileSizeCommitLog: 4 * MIB,
  mappedFileSizeConsumeQueue: 20_000,
  fileReservedTime: 0,
  deleteWhen: Array.from({ length: 24 }, (_, hour) => String(hour).padStart(2, '0')).join(';'),
  tieredStoreFileReservedTime: 0,
  tieredStoreDeleteDelayMs: 60_000,
}

type Sample = Record<Figure | 'minute' | 'steps' | 'failed' | 'cpuS' | 'openFiles', number>

const counts = { steps: 0, failed: 0 }
let isOver = false

if (options.help) process.stdout.write(help)
else {
  const ending = new Ending()
  await runProgram(() => main(ending).finally(() => ending.run()))
  expectExit()
}

async function main(t: Ending): Promise<void> {
  // a driver adds listeners for each message of a connection
  setMaxListeners(0)
  const minutes = Number(options.minutes)
  if (!(minutes > 0)) throw new RangeError(`--minutes must be above 0, got "${options.minutes}"`)
  const target = new ReportTarget(options, 'mixed-soak')
  const machine = machineLine(describeMachine(`npm run bench -- mixed-soak --minutes ${minutes}`))
  const dir = testFolder(t, options['store-dir'])
  const [store, bucket, probe] = [
    join(dir, 'store'),
    join(dir, 'bucket'),
    new MemoryProbe(join(dir, 'probe')),
  ]
  for (const folder of [bucket, dirname(options.samples)]) mkdirSync(folder, { recursive: true })
  const ports = await allPorts()
  const settings = { ...SETTINGS, ...portSettings(ports), tieredStoreUrl: pathToFileURL(bucket).href }
  const logPath = join(dir, 'broker.log')
  const broker = await BrokerProcess.start(t, { ...probe.options, dir: store, ports, settings, logPath })
  const { pid = 0 } = broker.process
  const running = Promise.all(TRAFFIC.map((traffic) => run(traffic, ports)))
  t.after(() => {
    isOver = true
    return running
  })
  writeFileSync(options.samples, '')
  const samples: Sample[] = []
  const [startMs, count] = [performance.now(), Math.max(REPORT_ROWS, Math.round(minutes))]
  while (samples.length < count) {
    const minute = ((samples.length + 1) * minutes) / count
    await pause(Math.max(0, startMs + minute * 60_000 - performance.now()))
    if (!broker.isAlive) throw new Error(`the broker has ended: ${broker.process.tail}`)
    const anon = memoryMiB([pid], 'RssAnon')
    const { bufferBytes, cpuS, heapBytes, openFiles } = await probe.sample(pid)
    const memory = { anon, heap: heapBytes / MIB, buffers: bufferBytes / MIB }
    const disk = { store: diskBytes(store, ['reserve']) / MIB, bucket: diskBytes(bucket) / MIB }
    const sample = { minute, ...memory, ...disk, ...counts, cpuS, openFiles }
    const line = JSON.stringify(sample, (_, value) => (typeof value === 'number' ? +value.toFixed(2) : value))
    samples.push(sample)
    appendFileSync(options.samples, `${line}\n`)
    logProgress(line)
  }
  const errors = broker.process.log().filter(({ level }) => level >= 50)
  target.write(`${machine}\n\n${tableOf(samples)}`)
  await reportLimits('mixed-soak', [
    ...flatnessOf(samples),
    {
      name: 'traffic',
      text: `${counts.failed} of ${counts.steps} steps failed`,
      isPassed: counts.failed === 0,
    },
    {
      name: 'log',
      text: `${errors.length} errors ${JSON.stringify(errors.slice(0, 3))}`,
      isPassed: !errors[0],
    },
  ])
}

/** Repeats the steps of one kind of traffic. It connects again after some of them, and after a failure. */
async function run(traffic: Traffic, ports: AllPorts): Promise<void> {
  let session: Session | undefined
  for (let number = 1; !isOver && !interrupted.aborted; number++) {
    const next = new Promise((resolve) => setTimeout(resolve, 1000 / Number(options.rate)))
    let isKept = number % STEPS_PER_CONNECTION !== 0
    try {
      counts.steps++
      session ??= await within(STEP_MS_MAX, traffic.open(ports), () => 'a connection')
      await within(STEP_MS_MAX, session.step(number), () => 'a step')
    } catch (error) {
      counts.failed++
      isKept = false
      logProgress(`${traffic.name}: step ${number} has failed: ${error}`)
    }
    if (!isKept) {
      await session?.close()
      session = undefined
    }
    await next
  }
  await session?.close()
}

function tableOf(samples: readonly Sample[]): string {
  const step = Math.ceil(samples.length / REPORT_ROWS)
  const rows = samples
    .filter((_, index) => (samples.length - 1 - index) % step === 0)
    .map((each) => [each.minute, ...FIGURES.map((name) => each[name]), each.cpuS].map((n) => n.toFixed(1)))
  return table(['minute', ...FIGURES.map((name) => `${name} MiB`), 'CPU s'], rows)
}
