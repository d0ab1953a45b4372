import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { SimulatedNetwork } from '#ternmq/base/host/simulated/simulated-net.ts'
import { FAILURE } from '../kafka/kafka-schedule.ts'
import { SimulationClock } from '../machine/simulation-clock.ts'
import type { Notes, ScheduleKind } from '../schedule-kind.ts'
import { timedLog } from '../timed-log.ts'
import { watchedLog } from '../watched-log.ts'
import { requestFaults } from './faulty-bucket.ts'
import { failRun, type RunPlan } from './stage.ts'
import { stories } from './stories.ts'
import { AIMS, faults } from './tiering-faults.ts'
import { TieringRun } from './tiering-run.ts'

const START_MS = 1_795_000_000_000

type Layout = readonly [RunPlan['shape'], keyof typeof stories]

/** Each cycle of seeds begins with these, which cost the most CPU time. */
const REPLICATED: readonly Layout[] = [
  ['group', 'plain'],
  ['pair', 'failover'],
  ['group', 'emptyReplica'],
  ['pair', 'emptyReplica'],
  ['pair', 'failover'],
  ['group', 'replacement'],
]
const CYCLE = 300
const LONE = ['plain', 'replacement', 'plain', 'stranger', 'plain', 'plain', 'plain'] as const
/** It has no factor in common with the other two cycles, so each layout gets volumes. */
const FOLD_CYCLE = 101

/** From this seed on, all runs are long, and most have replicas or volumes. */
const LONG_FROM = 1_000_000

/** Schedules of tiered storage. */
export const tieringSchedules: ScheduleKind = {
  name: 'tiering',
  about: 'brokers with a bucket that is slow, fails and damages objects, and changes of its owner',
  count: 500,
  expected: [
    'new history',
    'swept segment',
    'fold',
    'powerLoss',
    'reading at a replica',
    'trim',
    'recreate',
    'queue ack',
  ],
  rare: [
    ...Object.keys(faults),
    ...Object.keys(AIMS).map((aim) => `crash at ${aim}`),
    ...Object.keys(requestFaults).flatMap((fault) => [`${fault} request`, `${fault} manifest`]),
    ...['flipped', 'truncated', 'missing'].map((fault) => `${fault} object`),
    ...['dead', 'paused', 'running'].map((fate) => `replacement of a ${fate} owner`),
    ...['unfold', 'copied store', 'empty store', 'empty replica with history', 'repeated restore'],
    ...['promotion of a lagging slave', 'reading of a damaged object', 'remote history of a small disk'],
  ],
  run: runSchedule,
}

async function runSchedule(seed: number, notes: Notes): Promise<void> {
  const random = new SeededRandom(`tiering ${seed}`)
  const clock = new SimulationClock(START_MS)
  const log = watchedLog(timedLog(notes.log, clock), {
    failure: FAILURE,
    tally: notes.tally,
    failed: failRun,
  })
  const network = new SimulatedNetwork(clock, random.fork('network'), { cutShare: 0 })
  const isLong = seed >= LONG_FROM
  const [shape, story] = REPLICATED[seed % (isLong ? 10 : CYCLE)] ?? [
    'single',
    LONE[seed % LONE.length] ?? 'plain',
  ]
  const folds = isLong
    ? randomBelow(random, shape === 'single' ? 2 : 6) === 0
    : seed % FOLD_CYCLE === REPLICATED.length
  const isBrief = shape === 'single' && !isLong && !folds && randomBelow(random, 16) > 0
  const plan = { shape, folds, isBrief, isSmall: !isBrief && randomBelow(random, 3) === 0 }
  log.info({ ...plan, story }, 'PLAN')
  const run = new TieringRun({ ...notes, clock, log, network, random }, plan)
  await stories[story](run)
  await run.end()
}
