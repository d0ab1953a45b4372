// Looks for leaks. Each cycle creates topics, groups, clients and subscriptions, uses them, and
// deletes them. After each round of cycles all processes collect their garbage and report their
// memory. Fails if that of a server, or of the long-lived clients, grows with the cycles after the
// warm-up. Three setups run side by side: one broker, a master with a slave, and a Raft group.

import { tmpdir } from 'node:os'
import { parseArgs } from 'node:util'
import { expectExit } from '../test/harness/report.ts'
import { type LimitCheck, reportLimits } from './measure/limits.ts'
import { describeMachine, givenOptions, machineLine } from './measure/machine.ts'
import { logProgress } from './measure/report.ts'
import { ReportTarget } from './measure/report-target.ts'
import { pause } from './peer/interruption.ts'
import { runProgram } from './peer/server-processes.ts'
import { type MemorySample, ownSample } from './soak/memory-sample.ts'
import { type Series, soakReport, verdictsOf } from './soak/soak-result.ts'
import { SETUPS, SoakSetup } from './soak/soak-setup.ts'

const help = `npm run bench -- soak [options]
  --minutes 10       duration, with one cycle per setup every two seconds
  --short            about 100 cycles per setup without pauses; CI runs it
  --setups a,b       some of ${SETUPS.join(', ')} (default: all)
  --program FILE     measures the servers of another build (default: dist/program/main.js)
  --snapshots DIR    writes a heap snapshot of each process after the warm-up and at the end
  --store-dir DIR    folder for the stores (default: the folder for temporary files)
  --write FILE       writes the report between <!-- bench:soak --> and <!-- /bench:soak -->
`

const { values: options } = parseArgs({
  options: {
    minutes: { type: 'string', default: '10' },
    short: { type: 'boolean', default: false },
    setups: { type: 'string', default: SETUPS.join(',') },
    program: { type: 'string' },
    snapshots: { type: 'string' },
    'store-dir': { type: 'string', default: tmpdir() },
    write: { type: 'string' },
    help: { type: 'boolean', default: false },
  },
})

/** Both forms count cycles, not time, so that a busy machine changes only their duration. */
interface Plan {
  readonly rounds: number
  /** Further rounds follow up to this number while a limit is exceeded. The warm-up grows with them. */
  readonly roundsMax: number
  readonly warmRounds: number
  readonly cyclesPerRound: number
  /** Time between the beginnings of two cycles. */
  readonly cycleMs: number
  /** Largest growth of heap and buffers together. */
  readonly bytesPerCycleMax: number
}

const PACED_CYCLE_MS = 2000

/** A broker frees the rest of a deleted topic a second later. */
const SETTLE_MS = 1300

if (options.help) process.stdout.write(help)
else {
  await runProgram(main)
  expectExit()
}

function planOf(): Plan {
  if (options.short)
    return { rounds: 6, roundsMax: 20, warmRounds: 2, cyclesPerRound: 16, cycleMs: 0, bytesPerCycleMax: 3072 }
  const minutes = Number(options.minutes)
  if (!(minutes >= 2)) throw new RangeError(`--minutes must be 2 or more, got "${options.minutes}"`)
  const rounds = minutes < 20 ? 12 : 60
  // the last cycles of a round and its samples take the time of two more
  const cyclesPerRound = Math.round((minutes * 60_000) / rounds / PACED_CYCLE_MS) - 2
  // bounded tables grow by up to a megabyte before they are full
  const bytesPerCycleMax = Math.max(1024, Math.round(1_000_000 / (rounds * cyclesPerRound)))
  return {
    rounds,
    roundsMax: rounds,
    warmRounds: rounds / 3,
    cyclesPerRound,
    cycleMs: PACED_CYCLE_MS,
    bytesPerCycleMax,
  }
}

async function main(): Promise<void> {
  const plan = planOf()
  const target = new ReportTarget(options, 'soak')
  const machine = machineLine(describeMachine(`npm run bench -- soak ${givenOptions()}`))
  const common = { storeParent: options['store-dir'], program: options.program, isShort: options.short }
  const starts = await Promise.allSettled(
    options.setups.split(',').map((name) => SoakSetup.start(name, common)),
  )
  const setups = starts.flatMap((start) => (start.status === 'fulfilled' ? [start.value] : []))
  try {
    for (const start of starts) if (start.status === 'rejected') throw start.reason
    const series: Series = new Map()
    const startMs = performance.now()
    let verdicts: readonly LimitCheck[] = []
    for (let round = 1; round <= plan.roundsMax; round++) {
      await runRound({ setups, plan, series, startMs }, round)
      if (round < plan.rounds) continue
      const warmRounds = plan.warmRounds + round - plan.rounds
      const latest = verdictsOf(series, setups, { ...plan, warmRounds })
      // a process with a leak is never flat
      verdicts = latest.map((verdict, index) => (verdicts[index]?.isPassed ? verdicts[index] : verdict))
      if (verdicts.every(({ isPassed }) => isPassed)) break
    }
    target.write(`${machine}\n\n${soakReport(series, verdicts, plan.warmRounds)}`)
    await reportLimits('soak', verdicts)
  } finally {
    await Promise.all(setups.map((setup) => setup.stop().catch(failStop)))
  }
}

/** Does not throw, because that would hide the error of a round. */
function failStop(error: unknown): void {
  logProgress(`✖ ${error}`)
  process.exitCode = 1
}

/** What the rounds share. */
interface Run {
  readonly setups: readonly SoakSetup[]
  readonly plan: Plan
  readonly series: Series
  readonly startMs: number
}

/** Runs the cycles of a round, and adds a sample of each process to the series. */
async function runRound({ plan, series, setups, startMs }: Run, round: number): Promise<void> {
  await Promise.all(setups.map((setup) => setup.runCycles(plan.cyclesPerRound, plan.cycleMs)))
  await pause(SETTLE_MS)
  const isKept = options.snapshots !== undefined && (round === plan.warmRounds || round === plan.rounds)
  const snapshot = isKept ? `${options.snapshots}/round-${round}` : undefined
  const ofServers = await Promise.all(setups.map((setup) => setup.sample(snapshot)))
  const cycles = round * plan.cyclesPerRound
  const seconds = (performance.now() - startMs) / 1000
  const add = (name: string, sample: MemorySample, count: number): void => {
    series.set(name, [...(series.get(name) ?? []), { ...sample, cycles: count, seconds }])
  }
  for (const [name, sample] of ofServers.flat()) add(name, sample, cycles)
  add('SDK clients', ownSample(snapshot && `${snapshot}-clients`), cycles * setups.length)
  const heaps = Array.from(series.values(), (each) => ((each.at(-1)?.heapBytes ?? 0) / 2 ** 20).toFixed(2))
  logProgress(`round ${round}, ${seconds.toFixed(0)} s, heaps in MiB: ${heaps.join(' ')}`)
}
