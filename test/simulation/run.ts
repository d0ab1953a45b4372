// `npm run test:faults -- simulation`: simulates a store, and brokers with their clients, on
// simulated clocks, disks and networks. Each schedule is derived from a seed. Then it plants bugs,
// each of which the simulation must find. The last line is `N passed, N failed`.
import { availableParallelism } from 'node:os'
import { parseArgs } from 'node:util'
import type { Logger } from '#ternmq/base/host.ts'
import { runMatrix, SHORT_CELL_COUNT } from './matrix/matrix-run.ts'
import { plantedBugs } from './planted/planted-bugs.ts'
import { findPlantedBugs } from './planted/planted-run.ts'
import { type ScheduleKind, SHORT_COUNT_MIN } from './schedule-kind.ts'
import { scheduleKind, scheduleKinds } from './schedule-kinds.ts'
import { runOnThreads } from './schedule-threads.ts'
import { type Failure, type Report, runSchedules } from './schedules.ts'

/** A part ends after this many failures. */
const FAILURES_MAX = 5

const PARTS = [...scheduleKinds.map(({ name }) => name), 'matrix', 'planted']

const help = `npm run test:faults -- simulation [options]
  --only a,b     run only these parts
  --seed N       run only the schedule of this seed, and print the log; with --count, start with this seed
  --from N       start each part with this seed instead of 0
  --count N      number of schedules per part, or of cells
  --short        run fewer schedules and cells, and no planted bugs; CI does
  --first        end a part after its first failure
  --keep-going   run a part to its end, and list all seeds that have failed
  --threads N    number of threads for schedules. Default: one per core
  --cell REGEX   run only the cells of the matrix whose names match; one cell prints the log.
                 A REGEX that contains with-log selects from cells that also damage a log file
  --list         print the cells of the matrix instead of running them
  --bug TEXT     run only the planted bugs whose names contain this text
  --all          with --seed: also print each call that changes the disk
  --counts       print how often each event has happened
  --hashes       print a hash of the events of each schedule; uses one thread

${scheduleKinds.map(({ name, about, count }) => `  ${name.padEnd(10)} ${about} (${count})`).join('\n')}
  matrix     each store file with each fault, at a replica in each role
  planted    bugs in a copy of the program: each must be found
`

const { values } = parseArgs({
  options: {
    only: { type: 'string' },
    seed: { type: 'string' },
    from: { type: 'string' },
    count: { type: 'string' },
    short: { type: 'boolean', default: false },
    first: { type: 'boolean', default: false },
    'keep-going': { type: 'boolean', default: false },
    threads: { type: 'string' },
    cell: { type: 'string', default: '' },
    list: { type: 'boolean', default: false },
    bug: { type: 'string' },
    all: { type: 'boolean', default: false },
    counts: { type: 'boolean', default: false },
    hashes: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
})

const printed: Logger = {
  debug: (fields, text) => (values.all ? print(`     ${text} ${JSON.stringify(fields)}`) : undefined),
  info: (fields, text) => print(`info ${text} ${JSON.stringify(fields)}`),
  warn: (fields, text) => print(`warn ${text} ${JSON.stringify(fields)}`),
  error: (fields, text) => print(`error ${text} ${JSON.stringify(fields)}`),
}

const failuresMax = values['keep-going'] ? Number.POSITIVE_INFINITY : values.first ? 1 : FAILURES_MAX
const from = Number(values.seed ?? values.from ?? 0)
const parts = values.only?.split(',') ?? PARTS.filter((name) => !values.short || name !== 'planted')
const problem = problemOf(parts, values.bug)
if (values.help) print(help)
else if (problem === undefined) process.exitCode = await main()
else {
  process.stderr.write(`${problem}\n`)
  process.exitCode = 2
}

/** What is wrong with the options. */
function problemOf(names: readonly string[], bug = ''): string | undefined {
  for (const [option, min] of [
    ['seed', 0],
    ['from', 0],
    ['count', 1],
    ['threads', 1],
  ] as const) {
    const value = Number(values[option] ?? min)
    if (!Number.isInteger(value) || value < min)
      return `--${option} must be an integer of at least ${min}, got ${values[option]}`
  }
  const unknown = names.find((name) => !PARTS.includes(name))
  if (unknown !== undefined) return `--only: there is no part ${unknown}. Parts: ${PARTS.join(', ')}`
  if (plantedBugs.some(({ name }) => name.includes(bug))) return undefined
  const bugs = plantedBugs.map(({ name }) => name).join('\n  ')
  return `--bug: no planted bug has "${bug}" in its name. Planted bugs:\n  ${bugs}`
}

function print(line: string): void {
  process.stdout.write(`${line}\n`)
}

async function main(): Promise<number> {
  let passedCount = 0
  let failedCount = 0
  for (const name of parts) {
    const { passed, failed } = await runPart(name)
    passedCount += passed
    failedCount += failed
  }
  print(`${passedCount} passed, ${failedCount} failed`)
  return failedCount > 0 ? 1 : 0
}

async function runPart(name: string): Promise<{ passed: number; failed: number }> {
  if (name === 'planted') return findPlantedBugs(print, values.bug)
  if (name !== 'matrix') return runKind(scheduleKind(name))
  const count = values.count ?? (values.short ? SHORT_CELL_COUNT : undefined)
  const failed = await runMatrix(print, {
    pattern: new RegExp(values.cell),
    seed: from,
    count: count === undefined ? undefined : Number(count),
    failuresMax,
    isListing: values.list,
    log: printed,
  })
  return { passed: failed === 0 ? 1 : 0, failed }
}

async function runKind(kind: ScheduleKind): Promise<{ passed: number; failed: number }> {
  const startMs = performance.now()
  const seeds: number[] = []
  const onFailed = ({ seed, text }: Failure): boolean => {
    print(`not ok ${kind.name}, seed ${seed}: ${text}`)
    print(`  to repeat: npm run test:faults -- simulation --only ${kind.name} --seed ${seed}`)
    return seeds.push(seed) < failuresMax
  }
  const { tally, count, twiceCount } = await schedulesOf(kind, onFailed)
  const seconds = ((performance.now() - startMs) / 1000).toFixed(0)
  print(`${kind.name}: ${count} schedules in ${seconds} s, ${twiceCount} of them run twice`)
  let failed = seeds.length
  if (failed > 0) print(`${kind.name}: failed seeds: ${seeds.sort((one, other) => one - other).join(' ')}`)
  if (kind.summary && count > 1) print(kind.summary(tally).join('\n'))
  if (values.counts) print(tally.lines.map((line) => `  ${line}`).join('\n'))
  const isWhole = values.seed === undefined && values.count === undefined && failed === 0
  const expected = [...kind.expected, ...((!values.short && kind.rare) || [])]
  for (const what of isWhole ? tally.missing(expected) : []) {
    print(`not ok ${kind.name}: "${what}" never happened, so it was not tested`)
    failed++
  }
  return { passed: failed === 0 ? 1 : 0, failed }
}

/** A single schedule runs on this thread with its log. Many run on all cores without logs. */
function schedulesOf(kind: ScheduleKind, failed: (failure: Failure) => boolean): Promise<Report> {
  const ended = (seed: number, hash: string): void =>
    values.hashes ? print(`hash ${kind.name} ${seed} ${hash}`) : undefined
  if (values.seed !== undefined && values.count === undefined)
    return runSchedules(kind, { from, count: 1, step: 1 }, { failed, ended, log: printed })
  const count = Number(values.count ?? (values.short ? (kind.shortCount ?? SHORT_COUNT_MIN) : kind.count))
  const threads = values.hashes ? 1 : Number(values.threads ?? availableParallelism())
  // a thread would load the program again, for each planted bug
  if (count === 1 || threads === 1) return runSchedules(kind, { from, count, step: 1 }, { failed, ended })
  return runOnThreads(kind.name, { from, count }, { threads, failed })
}
