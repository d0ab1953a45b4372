import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MqError } from '../../../base/errors.ts'
import type { CatalogueEdit } from '../../../broker/tables/catalogue/section.ts'
import { jsonCall } from '../../../protocol/catalogue/calls.ts'
import { CLUSTER } from '../../../protocol/catalogue/cluster.ts'
import { GROUPS } from '../../../protocol/catalogue/groups.ts'
import { TestKafkaCluster } from '../test-kit/test-kafka-cluster.ts'
import { GET_GROUP_VIEW } from './cluster/group-views.ts'
import { Refusal } from './refusal.ts'
import { DescribeCluster } from './topics/cluster-calls.ts'

const ECHO = jsonCall(
  1,
  (fields) => ({ text: fields.text('text') }),
  (fields) => ({ text: fields.text('text') }),
)

async function described(cluster: TestKafkaCluster, group: string): Promise<string> {
  await cluster.clock.advance(100)
  const { brokers, clusterId } = await cluster.at(group).ask(DescribeCluster, {})
  return `${clusterId} ${brokers.map(({ host, id }) => `${id}=${host}`)}`
}

async function change(cluster: TestKafkaCluster, edit: CatalogueEdit<void>): Promise<void> {
  await cluster.catalogue.run(cluster.at('a').test.broker.catalogue.change(edit))
  await cluster.clock.advance(2000)
}

describe('the groups of a Kafka cluster', () => {
  it('list the same brokers under the id of the first, also after crashes and without the keeper', async (t) => {
    const cluster = await TestKafkaCluster.open(t, ['a', 'b', 'c'])
    const id = cluster.stateOf('a').producerIds.clusterId
    await cluster.restart('b', 'lost')
    for (const group of 'abc') assert.equal(await described(cluster, group), `${id} 0=a,1=b,2=c`)
    cluster.crash('a')
    assert.equal(await described(cluster, 'b'), `${id} 0=a,1=b,2=c`)
    assert.deepEqual(cluster.at('b').cluster.downIds, [0])
    await cluster.clock.advance(30_000)
    assert.equal(await described(cluster, 'b'), `${id} 1=b,2=c`)
    await cluster.start('a')
    assert.equal(await described(cluster, 'b'), `${id} 0=a,1=b,2=c`)
  })

  it('respond with the last view while a group hangs', async (t) => {
    const cluster = await TestKafkaCluster.open(t)
    const before = await described(cluster, 'a')
    cluster.intercept = () => new Promise(() => undefined)
    assert.equal(await described(cluster, 'a'), before)
    assert.equal(cluster.at('a').cluster.viewOf('b').leaderId, 1)
    await cluster.clock.advance(3000)
    assert.equal(cluster.at('a').cluster.viewOf('b').leaderId, -1)
  })

  it('log once that two brokers have one node id', async (t) => {
    const cluster = await TestKafkaCluster.open(t)
    const warn = t.mock.method(cluster.at('a').test.broker.host.log, 'warn')
    cluster.stateOf('b').peers.serve(GET_GROUP_VIEW, () => cluster.at('a').cluster.viewOf('a'))
    for (const _ of ['first', 'second']) await described(cluster, 'a')
    assert.equal(
      warn.mock.calls.filter((call) => /same Kafka node id/.test(String(call.arguments[1]))).length,
      1,
    )
  })

  it('stay alone until the upgrade, which names the first [sweep]', async (t) => {
    const cluster = new TestKafkaCluster(t)
    cluster.catalogue.level = 7
    for (const group of 'ab') await cluster.add(group)
    await cluster.clock.advance(5000)
    const alone = await described(cluster, 'b')
    assert.deepEqual(cluster.at('b').test.broker.store.features.state.used, ['catalogue'])
    await change(cluster, (draft) =>
      draft.set(CLUSTER, '', { id: '', keeper: 'a', ...draft.get(CLUSTER, ''), level: 8, first: 'b' }),
    )
    assert.equal(await described(cluster, 'a'), `${alone},1=a`)
  })

  it('never give the number of a removed group again', async (t) => {
    const cluster = await TestKafkaCluster.open(t)
    await cluster.stop('b')
    await change(cluster, (draft) => draft.delete(GROUPS, 'b'))
    assert.deepEqual(cluster.stateOf('a').peers.groups, ['a'])
    await cluster.add('b')
    assert.equal(cluster.stateOf('b').peers.number, 2)
  })

  it('are alone again when they leave the catalogue', async (t) => {
    const cluster = await TestKafkaCluster.open(t)
    cluster.at('b').test.broker.catalogue.table.clear()
    const { groups, isMember, number } = cluster.stateOf('b').peers
    assert.deepEqual([groups, isMember, number], [['b'], false, 0])
  })

  it('pass on results and errors, and tell an unknown outcome from a call without effect', async (t) => {
    const cluster = await TestKafkaCluster.open(t)
    const call = (text: string): Promise<unknown> =>
      cluster.catalogue.run(cluster.stateOf('a').peers.call('b', ECHO, { text }, 1000))
    await assert.rejects(call('early'), { kind: 'busy' })
    cluster.stateOf('b').peers.serve(ECHO, ({ text }) => {
      if (text === 'refusal') throw new Refusal(47, 'fenced')
      if (text === 'error') throw new MqError('notFound', 'gone')
      return { text }
    })
    assert.deepEqual(await call('hello'), { text: 'hello' })
    await assert.rejects(call('refusal'), { name: 'Refusal', code: 47, message: 'fenced' })
    await assert.rejects(call('error'), { kind: 'notFound', message: 'gone' })
    cluster.intercept = ({ way }) => way === 'response' && 'lost'
    await assert.rejects(call('hello'), { kind: 'timeout' })
  })
})
