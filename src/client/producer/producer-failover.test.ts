import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { RequestCode } from '../../protocol/frame/request-code.ts'
import { ResponseCode } from '../../protocol/frame/response-code.ts'
import { slaveRefusalFields } from '../../protocol/frame/slave-refusal.ts'
import { parseProperties } from '../../protocol/message/message-properties.ts'
import { ClientError } from '../client-error.ts'
import { NAMESRV, TestCluster } from '../test-kit/test-cluster.ts'
import type { Producer, ProducerOptions, SendOptions } from './producer.ts'

const { SEND_MESSAGE_V2 } = RequestCode

async function producerOf(cluster: TestCluster, options: ProducerOptions = {}): Promise<Producer> {
  return (await cluster.client()).producer(options)
}

describe('Producer with failing brokers', () => {
  const again = [
    ...[ResponseCode.TOPIC_NOT_EXIST, ResponseCode.SERVICE_NOT_AVAILABLE, ResponseCode.SYSTEM_ERROR],
    ...[ResponseCode.SYSTEM_BUSY, ResponseCode.NO_PERMISSION, ResponseCode.NO_BUYER_ID],
    ...[ResponseCode.NOT_IN_CURRENT_UNIT, ResponseCode.GO_AWAY],
  ]

  it('retries at another broker after the same response codes as RocketMQ', async () => {
    for (const code of again) {
      const cluster = await TestCluster.of('a', 'b')
      cluster.topic('orders', 4)
      const producer = await producerOf(cluster)
      cluster.broker('a').intercept.set(SEND_MESSAGE_V2, () => ({ code, remark: 'not here' }))
      for (let i = 0; i < 4; i++) {
        const { queue } = await cluster.result(producer.send({ topic: 'orders', body: 'x' }))
        assert.equal(queue.brokerName, 'b', `code ${code}`)
      }
      const ids = [
        ...cluster.broker('a').requestsOf(SEND_MESSAGE_V2),
        ...cluster.broker('b').requestsOf(SEND_MESSAGE_V2),
      ].map((request) => parseProperties(request.text('i')).get('UNIQ_KEY'))
      assert.equal(new Set(ids).size, 4, 'a message keeps its id through all attempts')
    }
  })

  it('does not retry after any other code', async () => {
    const others = [
      ResponseCode.MESSAGE_ILLEGAL,
      ResponseCode.INVALID_PARAMETER,
      ResponseCode.SUBSCRIPTION_GROUP_NOT_EXIST,
    ]
    for (const code of others) {
      const cluster = await TestCluster.of('a', 'b')
      cluster.topic('orders', 4)
      const producer = await producerOf(cluster)
      for (const broker of cluster.brokers.values()) {
        broker.intercept.set(SEND_MESSAGE_V2, () => ({ code, remark: 'no' }))
      }
      const error = await cluster.result(
        producer.send({ topic: 'orders', body: 'x' }).catch((thrown) => thrown),
      )
      assert(error instanceof ClientError)
      assert.equal(error.responseCode, code)
      assert.equal(
        cluster.broker('a').countOf(SEND_MESSAGE_V2) + cluster.broker('b').countOf(SEND_MESSAGE_V2),
        1,
      )
    }
  })

  it('reports a lost connection although its retry is refused, because the message may be stored', async () => {
    const cluster = await TestCluster.of('a')
    cluster.topic('orders', 1)
    const [producer, broker] = [await producerOf(cluster), cluster.broker('a')]
    broker.intercept.set(SEND_MESSAGE_V2, () => {
      if (broker.countOf(SEND_MESSAGE_V2) === 1) broker.dropConnections()
      return { code: ResponseCode.SERVICE_NOT_AVAILABLE, remark: 'starting' }
    })
    await assert.rejects(cluster.result(producer.send({ topic: 'orders', body: 'x' })), {
      code: 'connectionLost',
      message: /The retry has failed too: .*starting/,
    })
  })

  it('fails with the last error after its retries', async () => {
    const cluster = await TestCluster.of('a', 'b')
    cluster.topic('orders', 4)
    const producer = await producerOf(cluster, { retries: 3 })
    for (const broker of cluster.brokers.values()) {
      broker.intercept.set(SEND_MESSAGE_V2, () => ({ code: ResponseCode.SYSTEM_BUSY, remark: 'too much' }))
    }
    await assert.rejects(cluster.result(producer.send({ topic: 'orders', body: 'x' })), {
      code: 'busy',
      retriable: true,
    })
    assert.equal(
      cluster.broker('a').countOf(SEND_MESSAGE_V2) + cluster.broker('b').countOf(SEND_MESSAGE_V2),
      4,
    )
  })

  it('does not change a queue that the program has chosen', async () => {
    const cluster = await TestCluster.of('a', 'b')
    cluster.topic('orders', 2)
    const producer = await producerOf(cluster)
    cluster.broker('a').intercept.set(SEND_MESSAGE_V2, () => ({ code: ResponseCode.SYSTEM_BUSY }))
    const chosen = producer.send({ topic: 'orders', body: 'x' }, { queueIndex: 0 })
    await assert.rejects(cluster.result(chosen), { code: 'busy' })
    assert.equal(cluster.broker('b').countOf(SEND_MESSAGE_V2), 0)
  })

  it('uses another broker if one refuses connections, and avoids that one for 10 s', async () => {
    const cluster = await TestCluster.of('a', 'b')
    cluster.topic('orders', 4)
    const producer = await producerOf(cluster)
    cluster.network.refuse('10.0.0.1', true)
    for (let i = 0; i < 8; i++) {
      assert.equal(
        (await cluster.result(producer.send({ topic: 'orders', body: 'x' }))).queue.brokerName,
        'b',
      )
    }
    cluster.network.refuse('10.0.0.1', false)
    for (let i = 0; i < 8; i++) {
      assert.equal(
        (await cluster.result(producer.send({ topic: 'orders', body: 'x' }))).queue.brokerName,
        'b',
      )
    }
    await cluster.clock.advance(10_000)
    const names = new Set<string>()
    for (let i = 0; i < 8; i++) {
      names.add((await cluster.result(producer.send({ topic: 'orders', body: 'x' }))).queue.brokerName)
    }
    assert.deepEqual([...names].sort(), ['a', 'b'])
  })

  it('leaves the broker the whole time limit, however long the search for the route took', async () => {
    const cluster = await TestCluster.of('a')
    cluster.topic('orders', 1)
    const producer = await producerOf(cluster)
    const [client, namesrv] = ['10.0.1.1', NAMESRV.split(':')[0] ?? '']
    cluster.network.partition(client, namesrv)
    const startMs = cluster.clock.monoMs()
    const sent = producer.send({ topic: 'orders', body: 'x' }, { timeoutMs: 1000 })
    await cluster.clock.advance(2000)
    cluster.network.heal(client, namesrv)
    assert.equal((await cluster.result(sent)).status, 'SEND_OK')
    assert(cluster.clock.monoMs() - startMs >= 2000)
  })

  it('uses a slow broker if there is no other', async () => {
    const cluster = await TestCluster.of('a')
    cluster.topic('orders', 2)
    const producer = await producerOf(cluster)
    cluster.network.refuse('10.0.0.1', true)
    await assert.rejects(cluster.result(producer.send({ topic: 'orders', body: 'x' })), {
      code: 'connectionLost',
      retriable: true,
    })
    cluster.network.refuse('10.0.0.1', false)
    const queueIds: number[] = []
    for (let i = 0; i < 4; i++)
      queueIds.push((await cluster.result(producer.send({ topic: 'orders', body: 'x' }))).queue.queueId)
    assert.deepEqual(queueIds.sort(), [0, 0, 1, 1], 'all of its queues in turn')
  })

  it('fails with timeout if there is no response in time, regardless of its retries', async () => {
    const cluster = await TestCluster.of('a', 'b')
    cluster.topic('orders', 2)
    const producer = await producerOf(cluster, { timeoutMs: 2000 })
    for (const broker of cluster.brokers.values()) {
      broker.intercept.set(SEND_MESSAGE_V2, () => new Promise(() => undefined))
    }
    const startMs = cluster.clock.monoMs()
    await assert.rejects(cluster.result(producer.send({ topic: 'orders', body: 'x' })), { code: 'timeout' })
    assert(cluster.clock.monoMs() - startMs < 2200)
  })

  it('uses another broker if the connection closes before the response', async () => {
    const cluster = await TestCluster.of('a', 'b')
    cluster.topic('orders', 2)
    const producer = await producerOf(cluster)
    cluster.broker('a').intercept.set(SEND_MESSAGE_V2, () => {
      cluster.broker('a').dropConnections()
      return {}
    })
    for (let i = 0; i < 2; i++) {
      assert.equal(
        (await cluster.result(producer.send({ topic: 'orders', body: 'x' }))).queue.brokerName,
        'b',
      )
    }
  })

  it('uses the new queues of a broker after a route has changed', async () => {
    const cluster = await TestCluster.of('a')
    cluster.topic('orders', 1)
    const producer = await producerOf(cluster)
    await cluster.result(producer.send({ topic: 'orders', body: 'x' }))
    cluster.topic('orders', 3)
    await cluster.clock.advance(31_000)
    const ids = new Set<number>()
    for (let i = 0; i < 6; i++) {
      ids.add((await cluster.result(producer.send({ topic: 'orders', body: 'x' }))).queue.queueId)
    }
    assert.deepEqual([...ids].sort(), [0, 1, 2])
  })

  it('keeps its route if the NameServers have none', async () => {
    const cluster = await TestCluster.of('a')
    cluster.topic('orders', 1)
    const producer = await producerOf(cluster)
    await cluster.result(producer.send({ topic: 'orders', body: 'x' }))
    cluster.hidden.add('a')
    await cluster.clock.advance(65_000)
    assert.equal((await cluster.result(producer.send({ topic: 'orders', body: 'x' }))).status, 'SEND_OK')
  })

  it('finds a master that starts again at once, although the route has only a slave', async () => {
    const cluster = await TestCluster.of('a')
    cluster.topic('orders', 1)
    const client = await cluster.client()
    const send = () => client.producer().send({ topic: 'orders', body: 'x' })
    await cluster.result(send())
    cluster.withoutMaster.add('a')
    await cluster.clock.advance(31_000)
    await assert.rejects(cluster.result(send()), { code: 'connectionLost', retriable: true })
    // offsets can also be requested from the slave
    assert.equal(
      await cluster.result(client.admin.maxOffset({ topic: 'orders', brokerName: 'a', queueId: 0 })),
      1,
    )
    cluster.withoutMaster.clear()
    await cluster.clock.advance(600)
    await cluster.result(send())
  })
})

describe('Producer while a slave becomes the master', () => {
  const ways: readonly (readonly [string, ProducerOptions, SendOptions])[] = [
    ['a queue of the client', {}, {}],
    ['a queueIndex', {}, { queueIndex: 1 }],
    ['a queue', {}, { queue: { topic: 'orders', brokerName: 'a', queueId: 1 } }],
    ['a queueIndex, in batches', { linger: { ms: 1 } }, { queueIndex: 1 }],
  ]
  for (const [what, options, choice] of ways) {
    it(`waits within its time limit, and keeps the order, with ${what}`, async () => {
      const cluster = await TestCluster.of('a')
      cluster.topic('orders', 2)
      const producer = await producerOf(cluster, options)
      await cluster.result(producer.send({ topic: 'orders', body: 'x' }))
      cluster.withoutMaster.add('a')
      await cluster.clock.advance(31_000)

      const startMs = cluster.clock.monoMs()
      await assert.rejects(cluster.result(producer.send({ topic: 'orders', body: 'x' }, choice)), {
        code: 'connectionLost',
        message: 'no master with topic orders is available',
      })
      const failedMs = cluster.clock.monoMs() - startMs
      assert(failedMs >= 3000 && failedMs < 3600, `failed after ${failedMs} ms`)

      const sends = ['1', '2', '3'].map((body) => producer.send({ topic: 'orders', body }, choice))
      await cluster.clock.advance(1000)
      cluster.withoutMaster.clear()
      const offsets = (await cluster.result(Promise.all(sends), 1000)).map(({ queueOffset }) => queueOffset)
      // otherwise the messages go to both queues
      if (Object.keys(choice).length > 0) assert.deepEqual(offsets, [...offsets].sort())
      await cluster.close()
    })
  }

  it('finds the master for a program that sends again at once after each failure', async () => {
    const cluster = await TestCluster.of('a')
    cluster.topic('orders', 1)
    const producer = await producerOf(cluster)
    await cluster.result(producer.send({ topic: 'orders', body: 'x' }))
    cluster.withoutMaster.add('a')
    await cluster.clock.advance(31_000)
    // failures without any pause would let no response of a NameServer arrive
    let failures = 0
    const sending = (async () => {
      while (failures < 1000) {
        try {
          return await producer.send({ topic: 'orders', body: 'x' })
        } catch {
          failures++
        }
      }
      return undefined
    })()
    await cluster.clock.advance(5000)
    cluster.withoutMaster.clear()
    assert.equal((await cluster.result(sending, 1000))?.status, 'SEND_OK')
    assert.equal(failures, 1)
  })

  it('neither returns no queues, nor calls a recall handle invalid', async () => {
    const cluster = await TestCluster.of('a')
    cluster.topic('orders', 2)
    cluster.withoutMaster.add('a')
    const producer = await producerOf(cluster)
    const handle = Buffer.from('v1 orders a 0 id').toString('base64url')
    await assert.rejects(cluster.result(producer.recall('orders', handle)), { code: 'connectionLost' })
    const queues = producer.queues('orders')
    await cluster.clock.advance(1000)
    cluster.withoutMaster.clear()
    assert.equal((await cluster.result(queues, 1000)).length, 2)
  })

  it('waits with a message that would create its topic', async () => {
    const cluster = await TestCluster.of('a')
    cluster.topic('TBW102', 4)
    cluster.withoutMaster.add('a')
    const sent = (await producerOf(cluster)).send({ topic: 'new', body: 'x' })
    await cluster.clock.advance(1000)
    cluster.withoutMaster.clear()
    assert.equal((await cluster.result(sent, 1000)).status, 'SEND_OK')
  })

  for (const choice of [{}, { queueIndex: 0 }]) {
    it(`follows a master that has become a slave, with ${JSON.stringify(choice)}`, async () => {
      const cluster = await TestCluster.of('a')
      cluster.topic('orders', 1)
      const producer = await producerOf(cluster)
      await cluster.result(producer.send({ topic: 'orders', body: 'x' }))
      const refusal = { code: ResponseCode.SYSTEM_BUSY, extFields: slaveRefusalFields }
      cluster.broker('a').intercept.set(SEND_MESSAGE_V2, () => refusal)
      const successor = await cluster.startBroker('a')
      cluster.topic('orders', 1)
      await cluster.result(producer.send({ topic: 'orders', body: 'x' }, choice), 1000)
      assert.equal(successor.countOf(SEND_MESSAGE_V2), 1)
    })
  }

  it('follows a master of RocketMQ, whose slaves only say that they are busy, after one failure', async () => {
    const cluster = await TestCluster.of('a')
    cluster.topic('orders', 1)
    const producer = await producerOf(cluster)
    await cluster.result(producer.send({ topic: 'orders', body: 'x' }))
    await cluster.clock.advance(1000)
    cluster.broker('a').intercept.set(SEND_MESSAGE_V2, () => ({ code: ResponseCode.SYSTEM_BUSY }))
    await cluster.startBroker('a')
    cluster.topic('orders', 1)
    await cluster.result(producer.send({ topic: 'orders', body: 'x' }).catch(() => undefined))
    await cluster.clock.advance(100)
    await cluster.result(producer.send({ topic: 'orders', body: 'x' }))
  })
})
