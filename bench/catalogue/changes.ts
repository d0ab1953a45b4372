// Three Raft groups of three with users: changes under a light load, and then the members at rest.
import assert from 'node:assert/strict'
import type { BrokerProcess } from '../../test/harness/broker-process.ts'
import { cpuS, memoryMiB } from '../measure/process-stats.ts'
import { type Bench, withServers } from '../parts/bench.ts'
import { pause } from '../peer/interruption.ts'
import { type Remoting, sendFields } from '../peer/remoting.ts'
import { USER_SETTINGS } from '../peer/security.ts'
import { ask, type BenchRequest } from '../turns/bench-client.ts'
import { appliedAt, Groups, KEEPER, pidsOf, putSharedTopics, secondsOf } from './groups.ts'

const AUTH_CREATE_USER = 3001
const SEND_MESSAGE_V2 = 310
const WINDOW_MS = 8000
const SEND_EVERY_MS = 50
const IDLE_MS = 3000
const TOPIC = 'load'
const SETTINGS = { ...USER_SETTINGS, haSecret: 'the-secret-of-the-bench' }

export function measureChanges(bench: Bench): Promise<void> {
  return withServers(async (t) => {
    const groups = await Groups.start(t, bench.storeParent)
    const started = await Promise.all(
      [KEEPER, 'broker-b', 'broker-c'].map((name) => groups.startGroup(name, SETTINGS)),
    )
    const connectTo = (brokers: readonly BrokerProcess[]): Promise<Remoting[]> =>
      Promise.all(brokers.map(({ ports }) => groups.connect(ports.broker)))
    const members = started.flatMap(({ brokers }) => brokers)
    const leaders = await Promise.all(started.map((group) => group.leader()))
    const [atMembers, atLeaders] = [await connectTo(members), await connectTo(leaders)]
    const admin = atLeaders.at(-1) ?? assert.fail('there is no group')
    await ask(admin, putSharedTopics([TOPIC]))
    await underLoad(await connectTo(leaders), async () => {
      for (let run = 0; run < bench.runs; run++) {
        await timeChanges(bench, 'new user at all 9 members', admin, atMembers, (index) => {
          const username = `user-${run}-${index}`
          return [AUTH_CREATE_USER, { username }, { username, password: 'bench-secret', userType: 'Normal' }]
        })
        await timeChanges(bench, 'new topic at all 3 leaders', admin, atLeaders, (index) =>
          putSharedTopics([`topic-${run}-${index}`]),
        )
      }
    })
    await measureIdle(bench, pidsOf(members))
  })
}

/** A response confirms that the change has reached the brokers. `reached` are asked whether that is true. */
async function timeChanges(
  { note, scaled }: Bench,
  name: string,
  admin: Remoting,
  reached: readonly Remoting[],
  changeOf: (index: number) => BenchRequest,
): Promise<void> {
  const timesMs: number[] = []
  for (const endMs = performance.now() + scaled(WINDOW_MS); performance.now() < endMs; ) {
    const before = await appliedAt(admin)
    timesMs.push(1000 * (await secondsOf(() => ask(admin, changeOf(timesMs.length)))))
    const applied = await Promise.all(reached.map(appliedAt))
    assert.ok(Math.min(...applied) > before, `${name}: the revisions are ${applied}, and were ${before}`)
  }
  timesMs.sort((one, other) => one - other)
  const at = (share: number): number => timesMs[Math.floor(share * timesMs.length)] ?? Number.NaN
  note('ternmq', `${name}: changes`, timesMs.length)
  note('ternmq', `${name}: p50, ms`, at(0.5))
  note('ternmq', `${name}: p99, ms`, at(0.99), 'at most 1,000')
}

/** @throws Error if a send fails */
async function underLoad(leaders: readonly Remoting[], work: () => Promise<void>): Promise<void> {
  const send: BenchRequest = [SEND_MESSAGE_V2, sendFields(TOPIC, 0), Buffer.alloc(1024, 'm')]
  let isOver = false
  const sending = leaders.map(async (leader) => {
    while (!isOver) await Promise.all([ask(leader, send), pause(SEND_EVERY_MS)])
  })
  const working = work().finally(() => {
    isOver = true
  })
  await Promise.all([working, ...sending])
}

async function measureIdle({ note, runs, scaled }: Bench, pids: readonly number[]): Promise<void> {
  await pause(scaled(IDLE_MS))
  for (let run = 0; run < runs; run++) {
    const beforeS = cpuS(pids)
    const seconds = await secondsOf(() => pause(scaled(IDLE_MS)))
    note('ternmq', 'idle member: CPU, % of a core', (100 * (cpuS(pids) - beforeS)) / seconds / pids.length)
    note('ternmq', 'idle member: RSS, MiB', memoryMiB(pids, 'VmRSS') / pids.length)
  }
}
