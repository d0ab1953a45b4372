// TERN_CALL_GROUP and TERN_RAISE_CATALOGUE_LEVEL

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import kafkajs, { type Admin } from 'kafkajs'
import { kafkaState } from '#ternmq/modules/kafka/model/kafka-state.ts'
import { jsonCall } from '#ternmq/protocol/catalogue/calls.ts'
import { planOf } from '#ternmq/protocol/catalogue/slot-plan.ts'
import { eventually, until } from '../../harness/eventually.ts'
import { JoinedCluster } from '../../harness/joined-cluster.ts'
import { GUARDED } from '../guarded.ts'

const KAFKA = { kafkaListenPort: '0' }

const WHO = jsonCall(
  1,
  () => ({}),
  (fields) => ({ name: fields.text('name') }),
)

function adminAt(cluster: JoinedCluster, group: string): Admin {
  const brokers = [cluster.leader(group).system?.listeners?.port('kafka').address ?? '']
  return new kafkajs.Kafka({ brokers, logLevel: kafkajs.logLevel.NOTHING }).admin()
}

async function described(cluster: JoinedCluster, group: string): Promise<[string, number]> {
  const admin = adminAt(cluster, group)
  const { brokers, clusterId } = await admin.describeCluster().finally(() => admin.disconnect())
  return [clusterId, new Set(brokers.map(({ nodeId }) => nodeId)).size]
}

describe('a Kafka cluster of several groups', { concurrency: true }, () => {
  it('ends a call that hangs at a former leader, and calls the next one', async (t) => {
    const cluster = await JoinedCluster.start(
      t,
      { a: 1, b: 3 },
      { ...KAFKA, ...GUARDED, haSecret: 'the secret of the members' },
    )
    const { peers } = cluster.broker('a').feature(kafkaState)
    await until(() => peers.has('b'))
    const former = cluster.leader('b')
    let hangs = false
    for (const { broker, name } of cluster.members('b'))
      broker?.feature(kafkaState).peers.serve(WHO, () => {
        if (!hangs || name !== former.name) return { name }
        former.cutOff(cluster.members('b').map(({ raftPort }) => raftPort))
        return new Promise<never>(() => undefined)
      })
    const call = (): Promise<{ name: string }> => peers.call('b', WHO, {}, 3_600_000)
    assert.equal((await eventually(call)).name, former.name)
    hangs = true
    await assert.rejects(call(), { kind: 'timeout' })
    assert.notEqual((await eventually(call)).name, former.name)
  })

  it('keeps a follower ready that gets the port before its leader [sweep]', async (t) => {
    const cluster = await JoinedCluster.start(t, { a: 1 })
    await cluster.add('a', 1, { ...KAFKA, brokerRole: 'SLAVE', brokerId: '1' })
    const listeners = cluster.members('a')[1]?.system?.listeners
    await until(() => listeners?.port('kafka').gateway?.holdReason !== undefined)
    assert.equal(listeners?.holdReason, undefined)
  })

  it('merges with the upgrade when only one group has clients, and takes in a later port [sweep]', async (t) => {
    const cluster = await JoinedCluster.start(t, {})
    const run = async (line: string, exitCode = 0): Promise<string> => {
      const result = await cluster.cli.run(...line.split(' '))
      assert.equal(result.exitCode, exitCode, result.out + result.error)
      return (result.out + result.error).replace(/\s+/g, ' ')
    }
    for (const group of 'abc') await cluster.prepare(group, 1, group === 'c' ? {} : KAFKA)
    await cluster.start(...'abc')
    await eventually(() => run('cluster upgrade --dry-run --expect a,b,c'))
    const [a, b] = [adminAt(cluster, 'a'), adminAt(cluster, 'b')]
    t.after(() => Promise.all([a.disconnect(), b.disconnect()]))
    await a.createTopics({ topics: [{ topic: 'of-a' }] })
    await b.createTopics({ topics: [{ topic: 'of-b' }] })
    const { clusterId } = await b.describeCluster()
    assert.match(await run('cluster upgrade --yes', 1), /b would merge with the Kafka cluster of a/)
    await a.disconnect()
    assert.match(await eventually(() => run('cluster upgrade --yes')), /clients of a get another cluster id/)
    await eventually(async () => assert.deepEqual(await described(cluster, 'a'), [clusterId, 2]))
    await eventually(async () => assert.deepEqual((await b.listTopics()).sort(), ['of-a', 'of-b']))
    assert.match(await run('cluster upgrade --dry-run'), /nothing to upgrade/)
    assert.match(await run('doctor --read-only --json'), /is outside the Kafka cluster/)

    const c = cluster.leader('c')
    await c.stop()
    await c.start(KAFKA)
    assert.deepEqual(await described(cluster, 'c'), [clusterId, 3])
    const slotsOfC = (): number | undefined => planOf(cluster.broker('a').catalogue).countsOf('c')?.owned
    await until(() => slotsOfC() === 341)
    await c.stop()
    await c.start({ kafkaListenPort: '-1' })
    await eventually(async () =>
      assert.match(await run('doctor --read-only --json', 1), /is in the Kafka cluster but has no port/),
    )
    await until(() => slotsOfC() === 0)
    await b.createTopics({ topics: [{ topic: 'later', numPartitions: 3 }], waitForLeaders: false })
    assert.equal(cluster.broker('c').topics.get('later'), undefined)
    await c.stop()
    await c.start(KAFKA)
    await until(() => slotsOfC() === 341)
  })
})
