import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { startCluster } from '../harness/cluster.ts'
import { eventually } from '../harness/eventually.ts'
import { MAIN } from '../harness/server-process.ts'
import { TestCli } from '../harness/test-cli.ts'
import { SETTINGS } from './group.ts'
import { V0_2 } from './releases.ts'
import type { Scenario } from './scenario.ts'

/** 0.2.0 stores the retries of both in one queue. */
const OWNERS = [
  { group: 'app', topic: 'vip_events' },
  { group: 'app_vip', topic: 'events' },
]
const SHARED = { topic: '%RETRY%app_vip_events', brokerName: SETTINGS.brokerName, queueId: 0 }

export const ownerScenarios: readonly Scenario[] = [
  {
    release: V0_2,
    name: 'gives each pending retry of a shared queue to its own group',
    run: separateRetries,
  },
  { release: V0_2, name: 'rolls back after deletions of a topic and a group', run: rollBackDeletions },
]

async function separateRetries(t: TestContext): Promise<void> {
  const cluster = await startCluster({ t, shape: 'single', main: V0_2.main, settings: SETTINGS })
  const client = await cluster.client()
  for (const { topic } of OWNERS) {
    await new TestCli(cluster).json('topic', 'create', topic, '--queues', '1')
    await client.producer().send({ topic, body: topic })
  }
  const popAll = (invisibleMs: number) =>
    Promise.all(
      OWNERS.map(async (owner) =>
        (await client.pop({ ...owner, invisibleMs }).pull({ waitMs: 20_000 })).map(({ text }) => text),
      ),
    )
  assert.deepEqual(await popAll(5000), [['vip_events'], ['events']])
  await eventually(async () => assert.equal(await client.admin.maxOffset(SHARED), 2))
  const broker = await cluster.leader()
  await broker.restart({ main: MAIN })
  await new TestCli(cluster).json('cluster', 'upgrade', '--yes')
  for (const queue of ['shared', 'separate'])
    assert.deepEqual(await popAll(5000), [['vip_events'], ['events']], queue)
  await broker.stop()
  assert.match((await broker.spawn({ main: V0_2.main }).ended).stderr, /has format 4/)
}

async function rollBackDeletions(t: TestContext): Promise<void> {
  const cluster = await startCluster({ t, shape: 'single', settings: SETTINGS })
  const [broker, cli, client] = [await cluster.leader(), new TestCli(cluster), await cluster.client()]
  const [group, topic] = ['billing', 'orders']
  const passes = async (body: string): Promise<void> => {
    await client.producer().send({ topic, body })
    const consumer = client.pop({ group, topic, invisibleMs: 600_000 })
    assert.deepEqual(
      (await consumer.pull({ waitMs: 20_000 })).map(({ text }) => text),
      [body],
    )
  }
  await cli.json('topic', 'create', topic, '--queues', '1')
  await passes('deleted')
  await cli.json('group', 'delete', group, '--offsets', '--yes')
  await cli.json('topic', 'delete', topic, '--yes')
  await cli.json('topic', 'create', topic, '--queues', '1')
  await broker.restart({ main: V0_2.main })
  await passes('after the rollback')
  await broker.restart({ main: MAIN })
  await passes('after the upgrade')
}
