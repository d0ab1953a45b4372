import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import { TestCluster } from '../test-kit/test-cluster.ts'

describe('PopConsumer', () => {
  it('does not join its group if it is closed while the route is loading', async () => {
    const cluster = await TestCluster.of('a')
    cluster.topic('orders', 2)
    const client = await cluster.client()
    const consumer = client.pop({ group: 'g', topic: 'orders' })
    const pulled = consumer.pull()
    await consumer.close()
    assert.deepEqual(await cluster.result(pulled), [])
    await cluster.result(client.producer().send({ topic: 'orders', body: 'for a heartbeat to the broker' }))
    await cluster.clock.advance(60_000)
    const { heartbeats, requests } = cluster.broker('a')
    assert.ok(heartbeats.length > 0)
    assert.deepEqual(
      heartbeats.flatMap(({ consumers }) => consumers),
      [],
    )
    assert.ok(!requests.some(({ code }) => code === RequestCode.POP_MESSAGE))
    await cluster.close()
  })

  it('receives the first message of a topic that its client has just created, before the NameServer has the route', async () => {
    const cluster = await TestCluster.of('a')
    cluster.topic('TBW102', 4)
    const broker = cluster.broker('a')
    broker.intercept.set(RequestCode.POP_MESSAGE, () => ({ code: ResponseCode.POLLING_TIMEOUT }))
    const client = await cluster.client()
    cluster.clock.after(1500, () => cluster.topic('new', 4))
    // the broker has stored the message, but has not registered the topic yet
    const extFields = { msgId: '0A0000010000277F0000000000000001', queueId: '0', queueOffset: '0' }
    broker.intercept.set(RequestCode.SEND_MESSAGE_V2, () => ({ extFields }))
    await cluster.result(client.producer().send({ topic: 'new', body: 'first' }))
    assert.deepEqual(await cluster.result(client.pop({ group: 'g', topic: 'new' }).pull({ waitMs: 0 })), [])
    assert.equal(broker.countOf(RequestCode.POP_MESSAGE), 1)
    const absent = client.pop({ group: 'g', topic: 'absent' }).pull({ waitMs: 0 })
    await assert.rejects(cluster.result(absent), { code: 'topicNotExist' })
    await cluster.close()
  })

  it('fails a pull if the route lists no broker', async () => {
    const cluster = await TestCluster.of('a')
    cluster.topic('orders', 2)
    cluster.emptyRoutes.add('orders')
    const consumer = (await cluster.client()).pop({ group: 'g', topic: 'orders' })
    await assert.rejects(cluster.result(consumer.pull()), { code: 'connectionLost' })
    await cluster.close()
  })

  it('fails with a ClientError if its heartbeat gets no response', async () => {
    const cluster = await TestCluster.of('a')
    cluster.topic('orders', 2)
    cluster.broker('a').intercept.set(RequestCode.HEART_BEAT, () => new Promise(() => undefined))
    const consumer = (await cluster.client()).pop({ group: 'g', topic: 'orders' })
    await assert.rejects(cluster.result(consumer.pull()), { name: 'ClientError', retriable: true })
    await cluster.close()
  })

  it('unregisters when the last consumer of its group in this client is closed', async () => {
    const cluster = await TestCluster.of('a')
    cluster.topic('orders', 2)
    const broker = cluster.broker('a')
    broker.intercept.set(RequestCode.POP_MESSAGE, () => ({ code: ResponseCode.POLLING_TIMEOUT }))
    const client = await cluster.client()
    const consumers = [1, 2].map(() => client.pop({ group: 'g', topic: 'orders' }))
    for (const consumer of consumers) await cluster.result(consumer.pull({ waitMs: 0 }))
    assert.equal(broker.clientIds('g').length, 1)
    await cluster.result(Promise.resolve(consumers[0]?.close()))
    assert.equal(broker.clientIds('g').length, 1)
    await cluster.result(Promise.resolve(consumers[1]?.close()))
    assert.deepEqual(broker.clientIds('g'), [])
    await cluster.close()
  })
})
