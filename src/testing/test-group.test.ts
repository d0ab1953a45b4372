import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { createTestBroker, type TestBroker } from './test-broker.ts'

function texts(broker: TestBroker, topic: string): string[] {
  return broker.messages(topic).map(({ text }) => text)
}

describe('a test broker with replicas', () => {
  it('continues with its messages when the leader stops, and after a stop of all', async () => {
    await using broker = await createTestBroker({ replicas: 3, topics: ['orders'] })
    const producer = (await broker.connect()).producer()
    await producer.send({ topic: 'orders', body: 'a' })
    const { address, leader } = broker
    await broker.stopMember()
    assert.match(broker.leader ?? '', /^n[012]$/)
    assert.notEqual(broker.leader, leader)
    assert.notEqual(broker.address, address)
    await producer.send({ topic: 'orders', body: 'b' })
    assert.deepEqual(texts(broker, 'orders'), ['a', 'b'])
    await broker.stop()
    assert.throws(() => broker.messages('orders'), /is stopped/)
    await broker.start()
    assert.deepEqual(texts(broker, 'orders'), ['a', 'b'])
    assert.equal(broker.lag('nobody', 'orders'), 2)
  })

  it('accepts no messages without a majority [sweep]', async () => {
    await using broker = await createTestBroker({ replicas: 3, topics: ['orders'] })
    await broker.stopMember()
    await broker.stopMember()
    assert.equal(broker.leader, undefined)
    assert.throws(() => broker.messages('orders'), /no leader: a majority/)
    await broker.start()
    await (await broker.connect()).producer().send({ topic: 'orders', body: 'a' })
    assert.equal((await broker.waitFor('orders')).length, 1)
  })

  it('moves hours forward without an election, and delivers a delayed message at its time [sweep]', async () => {
    await using broker = await createTestBroker({ replicas: 3, topics: ['reminders'] })
    const producer = (await broker.connect()).producer()
    await producer.send({ topic: 'reminders', body: 'a', delayMs: 3 * 3_600_000 })
    await broker.stopMember()
    await broker.start()
    const { leader } = broker
    await broker.advance('179m')
    assert.deepEqual(texts(broker, 'reminders'), [])
    await broker.advance('2m')
    assert.deepEqual(texts(broker, 'reminders'), ['a'])
    assert.equal(broker.leader, leader)
  })

  it('refuses invalid numbers and names of members', async () => {
    for (const replicas of [0, 1.5, 10]) await assert.rejects(createTestBroker({ replicas }), /from 1 to 9/)
    await using single = await createTestBroker()
    await assert.rejects(single.stopMember(), /replicas: 3/)
    await using one = await createTestBroker({ replicas: 1 })
    await assert.rejects(one.stopMember('n1'), /one of n0/)
  })
})
