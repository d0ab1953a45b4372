// A drain uses TERN_GET_DRAIN_OBSTACLES, TERN_GET_READERS, TERN_ADD_READERS, TERN_GET_COPIES, TERN_GET_REMAINS and TERN_VACATE_HOSTS.

import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { runToEnd } from '#ternmq/base/steps.ts'
import { topicChange } from '#ternmq/broker/admin/definitions.ts'
import { amqpModel } from '#ternmq/modules/amqp/model/amqp-model.ts'
import { topicOf } from '#ternmq/modules/kafka/gateway/kafka-topic.ts'
import { rocketmqModel } from '#ternmq/modules/rocketmq/model/rocketmq-model.ts'
import { GROUPS } from '#ternmq/protocol/catalogue/groups.ts'
import { OPERATIONS } from '#ternmq/protocol/catalogue/operations.ts'
import { TOPICS } from '#ternmq/protocol/catalogue/topics.ts'
import { eventually, until } from '../harness/eventually.ts'
import { JoinedCluster } from '../harness/joined-cluster.ts'
import { kafkaUser } from '../harness/kafka-user.ts'

function toolsOf(cluster: JoinedCluster) {
  const run = (line: string) => cluster.cli.run(...line.split(' '))
  const ok = async (line: string): Promise<string> =>
    JSON.stringify(await cluster.cli.json(...line.split(' ')))
  return {
    ok,
    refused: async (line: string, reason: RegExp) => assert.match((await run(line)).error, reason),
    waitsFor: (text: RegExp) => eventually(async () => assert.match(await ok('cluster operations'), text)),
    shares: (at: string) =>
      cluster
        .broker(at)
        .catalogue.get(TOPICS, 'orders')
        ?.shares.map(({ group, perm }) => `${group} ${perm}`),
  }
}

describe('the drain of a broker group', { concurrency: true }, () => {
  it('moves the sends, waits for the backlog across a restart, and hands over the catalogue', async (t) => {
    const cluster = await JoinedCluster.start(t, { a: 1, b: 1 })
    const { ok, refused, shares, waitsFor } = toolsOf(cluster)
    await ok('topic create orders --broker a --queues 1')
    await ok('group create billing')
    cluster.broker('a').offsets.of('billing', 'orders').commit(0, 0)
    const stale = (await cluster.client()).producer()
    await stale.send({ topic: 'orders', body: 'before' })
    await ok('cluster drain-group a --grace 0')
    await waitsFor(/backlog: 1 in orders for billing/)
    await stale.send({ topic: 'orders', body: 'stale' })
    await cluster.stop('a')
    await cluster.start('a')
    await cluster.settled()
    const client = await cluster.client()
    const fresh = client.producer()
    for (const body of ['one', 'two']) await fresh.send({ topic: 'orders', body })
    assert.deepEqual(cluster.leader('b').texts().slice(-2), ['one', 'two'])
    assert.equal(cluster.broker('b').offsets.find('billing', 'orders')?.get(0), 0)
    const got = new Set<string>()
    const consumer = client.consumer({ group: 'billing', topic: 'orders' })
    void consumer.run(({ text }) => void got.add(text))
    await until(() => got.size === 4)
    await consumer.close()
    await ok('cluster wait 1')
    await until(() => cluster.broker('b').catalogue.isKeeper)
    assert.throws(
      () =>
        cluster
          .broker('a')
          .feature(rocketmqModel)
          .sends.checkWritable(cluster.broker('a').topics.require('orders')),
      /a is drained/,
    )
    await eventually(() => refused('cluster drain-group b', /no other broker group/))
    await ok('cluster remove-group a --yes --wait')
    assert.deepEqual([shares('b'), cluster.broker('b').catalogue.get(GROUPS, 'a')], [['b 6'], undefined])
  })

  it('waits for a consumer group that only another group knows, and counts again at the removal [sweep]', async (t) => {
    const cluster = await JoinedCluster.start(t, { a: 1, b: 1 })
    const { ok, waitsFor } = toolsOf(cluster)
    const [a, b] = [cluster.broker('a'), cluster.broker('b')]
    await ok('topic create orders --broker b --queues 1')
    await ok('message send orders text')
    await ok('topic create orders --broker a --queues 1')
    for (const group of ['billing', 'audit']) await ok(`group create ${group}`)
    b.offsets.of('billing', 'orders').commit(0, 1)
    a.offsets.of('audit', 'orders').commit(0, 0)
    await ok('cluster drain-group b --grace 0')
    await waitsFor(/backlog: 1 in orders for audit/)
    b.offsets.of('audit', 'orders').commit(0, 1)
    await ok('cluster wait 1')
    // a backlog appears between the plan and its first step
    a.catalogue.watch(OPERATIONS, (id) => {
      if (id === '2') b.offsets.of('audit', 'orders').commit(0, 0)
    })
    await ok('cluster remove-group b --yes')
    await waitsFor(/removal waits.*backlog: 1 in orders for audit/)
    await ok('cluster drain-group b --undo --wait')
    b.offsets.of('audit', 'orders').commit(0, 1)
    await waitsFor(/removal waits.*b is not drained/)
  })

  it('is undone by a cancellation [sweep]', async (t) => {
    const cluster = await JoinedCluster.start(t, { a: 1, b: 1 })
    const { ok, shares, waitsFor } = toolsOf(cluster)
    await ok('topic create orders --broker b --queues 1')
    await ok('message send orders later --delay-seconds 3600')
    for (const [id, grace, state, after] of [
      [1, '1h', /to find the new queues/, ['b 6']],
      [2, '0', /timers: 1. The last is due at/, ['b 6', 'a 4']],
    ] as const) {
      await ok(`cluster drain-group b --grace ${grace}`)
      await waitsFor(state)
      await ok(`cluster cancel ${id} --wait`)
      const { catalogue, topics } = cluster.broker('b')
      assert.deepEqual(
        [shares('a'), catalogue.get(GROUPS, 'b')?.state, topics.closure],
        [after, 'active', undefined],
      )
    }
  })

  it('waits for consumed messages that a topic keeps, and is undone after its end [sweep]', async (t) => {
    const cluster = await JoinedCluster.start(t, { a: 1, b: 1 })
    const { ok, refused, shares, waitsFor } = toolsOf(cluster)
    await ok('topic create orders --broker a --queues 1')
    await ok('group create billing')
    const kept = [
      ['state', 'cleanup.policy', 'compact'],
      ['events', 'retention.ms', '-1'],
    ] as const
    for (const [topic, name, value] of kept) {
      await ok(`topic create ${topic} --broker a --queues 1`)
      await ok(`message send ${topic} text`)
      const change = topicChange(topic, () => ({ configs: new Map([[name, value]]) }))
      await runToEnd(cluster.broker('a').definitions.puttingTopics([change], 'cluster'))
      cluster.broker('a').offsets.of('billing', topic).commit(0, 1)
    }
    await refused('cluster drain-group a', /older ones: state\./)
    await ok('cluster drain-group a --grace 0 --allow-reorder')
    await waitsFor(/after their consumption: 1 in state, 1 in events/)
    for (const [topic] of kept) await ok(`topic delete ${topic} --broker a --yes`)
    await ok('cluster wait 1')
    await eventually(() => ok('cluster drain-group a --undo --wait'))
    assert.deepEqual(shares('b'), ['a 6', 'b 4'])
    await cluster.settled()
    await ok('message send orders again')
    assert.deepEqual(cluster.leader('a').texts(), ['again'])
  })

  it('names what cannot move, and what the removal of a dead group loses [sweep]', async (t) => {
    const cluster = await JoinedCluster.start(t, { a: 1, b: 1 }, { kafkaListenPort: '0' })
    const { ok, refused, shares } = toolsOf(cluster)
    await ok('topic create orders --broker b --attributes +message.type=FIFO')
    await refused('cluster drain-group b', /drain of b is refused.*older ones: orders/)
    assert.match(
      await ok('cluster drain-group b --allow-reorder --dry-run'),
      /add queues on other groups for orders/,
    )
    // this creates the topic web.clicks
    const { close } = await kafkaUser(cluster.leader('b').system?.listeners?.port('kafka').address ?? '')
    await close()
    await cluster
      .broker('b')
      .feature(amqpModel)
      .vhostDirectory.put('shop', () => ({}), 'b')
    await ok('queue create jobs --vhost shop')
    await refused(
      'cluster drain-group b --allow-reorder',
      /cannot move: shop.*Kafka clients have used cannot move: web\.clicks/s,
    )
    const partitionCount = () => topicOf(cluster.broker('a'), 'web%clicks')?.count
    const countBefore = partitionCount()
    await cluster.stop('b')
    await refused(
      'cluster remove-group b --yes',
      /lose all messages: orders\..*some queues: web%clicks.*sessions: shop/s,
    )
    await refused('cluster remove-group b --yes', /accept-loss: \(1\) b is not drained[^\\]*$/)
    await ok('cluster remove-group b --yes --accept-loss --wait')
    assert.deepEqual(
      [shares('a'), cluster.broker('a').feature(amqpModel).vhosts.find('shop')?.name],
      [['a 6'], 'shop'],
    )
    assert.deepEqual(
      [partitionCount(), cluster.broker('a').topics.get('web%clicks')?.readQueueNums],
      [countBefore, countBefore],
    )
    // its name is free for a new store
    cluster.members('b').length = 0
    await cluster.add('b')
    await ok('topic create next --broker b')
    await eventually(() => ok('message send next text'))
    assert.equal(cluster.broker('b').topics.closure, undefined)
  })
})
