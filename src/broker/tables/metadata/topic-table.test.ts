import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { BrokerFixture } from '../../test-kit/broker-fixture.ts'

describe('TopicTable', () => {
  it('recreates topics that a new store folder does not list, with the queues found in the log', async () => {
    const test = BrokerFixture.open({ store: { commitLogDir: '/ssd/log' } })
    test.topic('orders', 3)
    for (const queueId of [0, 2]) await test.send({ topic: 'orders', queueId, body: `m${queueId}` })
    await test.close()
    const store = { commitLogDir: '/ssd/log', rootDir: '/new' }
    const refusal = {
      kind: 'badSetting',
      message: /^the log in \/ssd\/log was in use, but \/new has no topics/,
    }
    assert.throws(() => BrokerFixture.open({ host: test.host, store }), refusal)
    assert.deepEqual(test.host.disk.listSync('/new'), [])
    const moved = BrokerFixture.open({ host: test.host, store: { ...store, acceptsLostLog: true } })
    assert.equal(moved.broker.topics.get('orders')?.config.readQueueNums, 3)
    assert.deepEqual([await moved.bodies('orders', 0), await moved.bodies('orders', 2)], [['m0'], ['m2']])
    await moved.close()
  })

  it('knows which groups can have a retry topic for pops, in both namings and after a restart', async (t) => {
    const test = BrokerFixture.open()
    const { topics } = test.broker
    for (const name of ['a_b_orders', 'c+orders', 'c_jobs', 'd']) topics.ensure(`%RETRY%${name}`, {})
    const found = ({ broker }: BrokerFixture): string[] =>
      ['a_b', 'c', 'd', 'e'].filter((group) => broker.topics.mayHavePopRetries(group))
    assert.deepEqual(found(test), ['a_b', 'c'])
    await test.close()
    const restarted = BrokerFixture.open({ host: test.host })
    t.after(() => restarted.close())
    assert.deepEqual(found(restarted), ['a_b', 'c'])
    restarted.broker.topics.deleteAll(['%RETRY%a_b_orders', '%RETRY%c_jobs'])
    assert.deepEqual(found(restarted), ['c'])
  })

  it('creates a topic for all types of messages, but none of a group or of the system', async (t) => {
    const test = BrokerFixture.open()
    t.after(() => test.close())
    const { topics } = test.broker
    const { attributes, perm, writeQueueNums } = topics.forAllTypes('orders').config
    assert.deepEqual([[...attributes], perm, writeQueueNums], [[['message.type', 'MIXED']], 6, 8])
    assert.equal(topics.forAllTypes(test.topic('known', 2).name).config.attributes.size, 0)
    for (const name of ['%DLQ%billing', '%RETRY%billing', 'rmq_sys_new'])
      assert.throws(() => topics.forAllTypes(name), { kind: 'topicNotExist' })
    assert.throws(() => topics.forAllTypes('a b'), { kind: 'invalidParameter' })
  })
})
