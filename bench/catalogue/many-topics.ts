// Brokers catch up with 50,000 topics. Each Raft group begins with one member, so that few processes share the cores.
import assert from 'node:assert/strict'
import { statSync } from 'node:fs'
import { join } from 'node:path'
import type { BrokerProcess } from '../../test/harness/broker-process.ts'
import { accepts } from '../../test/harness/free-ports.ts'
import { type TestEnd, testFolder } from '../../test/harness/test-end.ts'
import { type Bench, withServers } from '../parts/bench.ts'
import { TurnProbe } from '../parts/turn-probe.ts'
import { pause, poll } from '../peer/interruption.ts'
import { MemoryProbe } from '../soak/memory-probe.ts'
import type { MemorySample } from '../soak/memory-sample.ts'
import { ask, askMany } from '../turns/bench-client.ts'
import { topicName } from '../turns/tables.ts'
import { appliedAt, Groups, inSync, KEEPER, putSharedTopics, secondsOf } from './groups.ts'

const TOPICS = 50_000
const LIST_LENGTH = 500
const NAME = '50,000 topics'
const RETURNING = 'broker-b'
const GET_ROUTE = 105
const TOPIC_NOT_EXIST = 17
/** A broker still writes its tables after it has caught up. These turns count too. */
const AFTERMATH_MS = 1000

export async function measureManyTopics(bench: Bench): Promise<void> {
  for (let run = 0; run < bench.runs; run++) await withServers((t) => measureOnce(t, bench))
}

async function measureOnce(t: TestEnd, bench: Bench): Promise<void> {
  const { note, scaled, storeParent } = bench
  const [groups, probe, count] = [await Groups.start(t, storeParent), new TurnProbe(t), scaled(TOPICS)]
  const [keeper, returning] = [await groups.member(KEEPER), await groups.member(RETURNING)]
  const [joining, second] = [await groups.member('broker-c'), await groups.member(RETURNING, [returning])]
  keeper.spawn(probe.options)
  const empty = await memoryAfterStart(t, returning)
  const admin = await groups.connect(keeper.ports.broker)
  const creationS = await secondsOf(async () => {
    await askMany(admin, { count: count / LIST_LENGTH, window: 1 }, (list) =>
      putSharedTopics(
        Array.from({ length: LIST_LENGTH }, (_, index) => topicName(list * LIST_LENGTH + index)),
      ),
    )
    await routed(groups, topicName(count - 1), KEEPER)
  })
  note('ternmq', `${NAME}: creation, s`, creationS)
  const revision = await appliedAt(admin)
  const caughtUp = async (broker: BrokerProcess): Promise<void> => {
    await inSync(broker)
    const applied = await appliedAt(await groups.connect(broker.ports.broker))
    assert.ok(applied >= revision, `${broker.address} serves with revision ${applied} of ${revision}`)
  }
  await pause(AFTERMATH_MS)
  await probe.during({ broker: keeper }, { note, name: `${NAME}, keeper` }, async () => {
    await timeStart(t, bench, 'new group', joining, caughtUp)
    await timeStart(t, bench, 'returning group', returning, async () => {
      await caughtUp(returning)
      await routed(groups, topicName(count - 1), RETURNING)
    })
    await timeStart(t, bench, 'new member', second, caughtUp)
  })
  // this group has no queues of the topics, so only its copy has grown
  await joining.stop()
  const full = await memoryAfterStart(t, joining)
  const fileBytes = statSync(join(joining.dir, 'config/catalogue.json')).size
  note('ternmq', `${NAME}, a copy: file, MiB`, fileBytes / 2 ** 20)
  note('ternmq', `${NAME}, a copy: live heap, MiB`, (full.heapBytes - empty.heapBytes) / 2 ** 20)
  note('ternmq', `${NAME}, a copy: RSS after a start, MiB`, (full.rssBytes - empty.rssBytes) / 2 ** 20)
}

/** The time counts from the exec, and the turns from the opening of the port. */
async function timeStart(
  t: TestEnd,
  { note }: Bench,
  role: string,
  broker: BrokerProcess,
  serves: (broker: BrokerProcess) => Promise<void>,
): Promise<void> {
  const [probe, name, beganMs] = [new TurnProbe(t), `${NAME}, ${role}`, performance.now()]
  await broker.spawn(probe.options).reached(() => accepts(broker.ports.broker), 'listening')
  await probe.during({ broker }, { note, name }, async () => {
    await serves(broker)
    note('ternmq', `${name}: start until it serves, s`, (performance.now() - beganMs) / 1000, 'at most 10')
    await pause(AFTERMATH_MS)
  })
}

/** Stops the broker again. */
async function memoryAfterStart(t: TestEnd, broker: BrokerProcess): Promise<MemorySample> {
  const probe = new MemoryProbe(join(testFolder(t), 'memory'))
  const server = broker.spawn(probe.options)
  await inSync(broker)
  const sample = await probe.sample(server.pid)
  await broker.stop()
  return sample
}

async function routed(groups: Groups, topic: string, group: string): Promise<void> {
  const namesrv = await groups.connect(groups.nameServer.ports.namesrv)
  await poll(
    async () => (await ask(namesrv, [GET_ROUTE, { topic }], [0, TOPIC_NOT_EXIST])).body.includes(group),
    { what: `a route to ${group}`, everyMs: 50 },
  )
}
