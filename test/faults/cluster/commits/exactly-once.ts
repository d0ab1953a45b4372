// Kafka Streams and Flink in exactly-once mode over three groups, with each fault at each step of a commit.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { setTimeout as pause } from 'node:timers/promises'
import type { Lab } from '../../lab.ts'
import type { Plan } from '../scenario.ts'
import { JOBS, TallyJobs } from './tally-jobs.ts'
import { type Member, ThreeGroups } from './three-groups.ts'

const COMMIT =
  'extended recorded preparing prepare-stored accepted prepared voted decided decision-durable ended'.split(
    ' ',
  )

/** The last steps need a pause after a commit. Only Flink has one, because each of its transactions has a new id. */
const STEPS = { streams: COMMIT, flink: [...COMMIT, 'end-durable', 'settled'] }

/** Most faults meet jobs that have not caught up yet. */
const FAULTS_IN_A_ROW = 10

/** Long enough for an election. */
const AWAY_ELECTIONS = 3

/** Each begins with a broker that is stopped at a step. */
const FAULTS: Record<string, (victim: Member, all: readonly Member[], plan: Plan) => Promise<unknown>> = {
  kill: ({ broker }) => broker.kill(),
  'kill of all': (_, all) => Promise.all(all.map(({ broker }) => broker.kill())),
  async pause({ broker }, _, { electionMs }) {
    await pause(AWAY_ELECTIONS * electionMs)
    broker.process.signal('SIGCONT')
  },
  /** Clients still reach it. */
  async partition(victim, all, { electionMs, network }) {
    network.cut(
      [victim.machine],
      all.filter((each) => each !== victim).map(({ machine }) => machine),
    )
    victim.broker.process.signal('SIGCONT')
    await pause(AWAY_ELECTIONS * electionMs)
    network.repair()
  },
}

export async function exactlyOnce(lab: Lab, plan: Plan): Promise<void> {
  const groups = await ThreeGroups.start(lab, plan)
  const jobs = new TallyJobs()
  await jobs.start(lab, groups.bootstrap)
  for (const job of JOBS) await jobs.progress(job)
  const cases = casesOf(plan.seed)
  const count = plan.changeCount ?? Object.keys(FAULTS).length
  await lab.check('the jobs continue under the faults', async () => {
    for (let index = 0; index < count; index++) {
      const [job, step, fault] = cases[index % cases.length] ?? assert.fail('there is no case')
      const victim = await groups.trap(job, step)
      assert.ok(
        groups.members.every(({ broker }) => broker.isAlive),
        'a broker has crashed',
      )
      plan.print(
        `${new Date().toISOString()} ${index + 1}: ${fault} at ${step} of ${job}, group ${victim.group}`,
      )
      await FAULTS[fault]?.(victim, groups.members, plan)
      await groups.recover()
      if (index % FAULTS_IN_A_ROW === 0) for (const each of JOBS) await jobs.progress(each)
    }
    return `${count} faults`
  })
  await lab.check('no transaction hangs', () => jobs.finish().then(() => ''))
  for (const job of JOBS) await lab.check(`${job}: nothing is lost or doubled`, async () => jobs.audit(job))
}

function casesOf(seed: string): (readonly [job: string, step: string, fault: string])[] {
  const rankOf = (each: readonly string[]): number =>
    createHash('sha256').update(`${seed} ${each}`).digest().readUInt32BE()
  return JOBS.flatMap((job) =>
    STEPS[job].flatMap((step) => Object.keys(FAULTS).map((fault) => [job, step, fault] as const)),
  ).sort((one, other) => rankOf(one) - rankOf(other))
}
