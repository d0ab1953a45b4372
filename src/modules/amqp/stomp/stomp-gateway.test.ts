import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { amqpModel } from '../model/amqp-model.ts'
import { VERSIONS } from './codec/headers.ts'
import { TestStomp } from './test-kit/test-stomp.ts'

const [Q, T] = ['/queue/q', '/topic/a.b']
const SINGLY = { ack: 'client-individual' }

describe('STOMP messages', () => {
  it('keep their headers, and have content-length only as bytes', async (t) => {
    const stomp = await TestStomp.open(t)
    const client = await stomp.subscriber(Q)
    const sent = { 'a:b': ' \\ü\r\n', persistent: 'true', priority: '7', timestamp: '5', 'reply-to': 'any' }
    client.publish(Q, ['text'], { ...sent, subscription: 'x', redelivered: 'true', 'user-id': 'root' })
    client.publish(Q, ['by\0tes'], { 'content-length': 6 })
    await stomp.expect(client, 'text', 'by\0tes')
    const { 'message-id': id = '', ...headers } = client.headersOf('text')
    assert.match(id, /^ID:/)
    assert.deepEqual(headers, { ...sent, subscription: 's', destination: Q, expires: '0' })
  })

  it('end with a line feed, unless a setting turns that off', async (t) => {
    for (const stompTrailingLineFeed of [true, false]) {
      const stomp = await TestStomp.open(t, { stomp: { stompTrailingLineFeed } })
      const client = await stomp.subscriber(Q)
      client.publish(Q, ['a'])
      await stomp.expect(client, 'a')
      assert.deepEqual(client.text.match(/\0\n?/g), Array(2).fill(stompTrailingLineFeed ? '\0\n' : '\0'))
    }
  })

  it('follow the receipt of their subscription, also if that waits for a sync', async (t) => {
    const stomp = await TestStomp.open(t)
    const client = await stomp.connect()
    const release = stomp.holdSyncs()
    client.publish(Q, ['a'], { persistent: 'true' })
    client.send('SUBSCRIBE', { id: 's', destination: Q, receipt: 'r' })
    await stomp.expect(client)
    release()
    await stomp.expect(client, 'RECEIPT r', 'a')
  })

  it('follow priority, expiry and delay', async (t) => {
    const stomp = await TestStomp.open(t)
    const policy = {
      name: 'p',
      pattern: '',
      applyTo: 'all',
      priority: 0,
      definition: { 'jms-priorities': true },
    }
    stomp.test.broker.feature(amqpModel).vhosts.get('/').policies.put(policy)
    const sender = await stomp.connect()
    sender.publish(Q, ['low'], { priority: 1, expires: 0 })
    sender.publish(Q, ['usual'], { expires: stomp.clock.nowMs() + 60_000 })
    sender.publish(Q, ['high'], { priority: 200 })
    sender.publish(Q, ['dropped'], { expiration: 500 })
    sender.publish(Q, ['dead'], { expires: stomp.clock.nowMs() + 500, persistent: 'true' })
    sender.publish(Q, ['late'], { AMQ_SCHEDULED_DELAY: 5000, expiration: 4000 })
    await stomp.pass(2)
    const client = await stomp.subscriber(Q)
    await stomp.expect(client, 'high', 'usual', 'low')
    await stomp.pass(5)
    await stomp.expect(client, 'late')
    await stomp.expect(await stomp.subscriber('/queue/ActiveMQ.DLQ'), 'dead')
  })

  it('reach the destinations of both dialects, and wildcards', async (t) => {
    const stomp = await TestStomp.open(t)
    const cases = [
      ['/topic/a.>', '/exchange/amq.topic/a.b.c', '/topic/a.b.c'],
      ['/topic/a.#', '/topic/b,/topic/a.b', T],
      ['/exchange/amq.direct/a%2Fb', '/exchange/amq.direct/a%2fb', '/exchange/amq.direct/a%2Fb'],
      [Q, '/amq/queue/q', Q],
      ['/amq/queue/q', 'q', Q],
      ['/queue/*', Q, Q],
      ['/queue/new.>', '/queue/other,/queue/new.a', '/queue/new.a'],
      ['/queue/Consumer.A.VirtualTopic.x', '/topic/VirtualTopic.x', '/queue/Consumer.A.VirtualTopic.x'],
      ['/temp-topic/t', '/temp-topic/t', '/temp-topic/t'],
    ] as const
    for (const [subscribed, sent, shown] of cases) {
      const client = await stomp.subscriber(subscribed)
      client.publish(sent, [sent])
      await stomp.expect(client, sent)
      assert.equal(client.headersOf(sent).destination, shown)
      await stomp.leave(client)
    }
  })

  it('get replies at a temporary queue, with or without SUBSCRIBE', async (t) => {
    const stomp = await TestStomp.open(t)
    for (const id of ['/temp-queue/r', 'own']) {
      const [server, client] = [await stomp.subscriber(Q), await stomp.connect()]
      client.publish(Q, ['ask'], { 'reply-to': '/temp-queue/r' })
      if (id === 'own') client.send('SUBSCRIBE', { id, destination: '/temp-queue/r' })
      await stomp.expect(server, 'ask')
      const address = server.headersOf('ask')['reply-to'] ?? ''
      server.publish(address, 'ab')
      await stomp.expect(client, ...'ab')
      for (const body of 'ab') assert.equal(client.headersOf(body).subscription, id)
      await stomp.expect(await stomp.subscriber(address), 'ERROR destination', 'closed')
      await stomp.leave(client)
      server.publish(address, 'c', { receipt: 'r' })
      await stomp.expect(server, 'ERROR destination r', 'closed')
    }
  })
})

describe('a STOMP subscription', () => {
  for (const version of VERSIONS)
    it(`acknowledges singly or cumulatively within its prefetch in ${version}`, async (t) => {
      const stomp = await TestStomp.open(t)
      const connect = { 'accept-version': version }
      const first = await stomp.subscriber(Q, { ...SINGLY, 'prefetch-count': 2 }, connect)
      first.publish(Q, 'abcdef')
      await stomp.expect(first, ...'ab')
      first.settle('ACK', 'b')
      await stomp.expect(first, 'c')
      await stomp.leave(first)
      const second = await stomp.subscriber(Q, { ack: 'client', 'activemq.prefetchSize': 3 }, connect)
      await stomp.expect(second, ...'acd')
      assert.deepEqual(
        [...'cd'].map((body) => second.headersOf(body).redelivered),
        ['true', undefined],
      )
      second.settle('ACK', 'c')
      second.settle('ACK', 'a')
      await stomp.expect(second, ...'ef')
      second.send('UNSUBSCRIBE', { destination: Q })
      await stomp.expect(await stomp.subscriber(Q), ...'def')
    })

  it('has its own id for a message that the connection already holds', async (t) => {
    const stomp = await TestStomp.open(t)
    const order = { ...SINGLY, 'prefetch-count': 1 }
    const client = await stomp.subscriber(T, order, { 'accept-version': '1.0' })
    client.send('SUBSCRIBE', { ...order, destination: T })
    client.publish(T, 'ab')
    await stomp.expect(client, ...'aa')
    for (const { headers } of client.frames.slice(1))
      client.send('ACK', { 'message-id': headers['message-id'] })
    await stomp.expect(client, ...'bb')
  })

  it('gets a message again after NACK, unless requeue is false', async (t) => {
    const stomp = await TestStomp.open(t)
    const client = await stomp.subscriber(Q, SINGLY)
    client.publish(Q, 'a', { persistent: 'true', own: 'x' })
    await stomp.expect(client, 'a')
    client.settle('NACK', 'a')
    await stomp.expect(client, 'a')
    client.settle('NACK', 'a', { requeue: 'false' })
    await stomp.expect(client)
    const dead = await stomp.subscriber('/queue/ActiveMQ.DLQ')
    await stomp.expect(dead, 'a')
    assert.equal(dead.headersOf('a').own, 'x')
  })

  it('commits sends and acknowledgements together', async (t) => {
    const stomp = await TestStomp.open(t)
    const [client, watcher, tx] = [
      await stomp.subscriber(Q, SINGLY),
      await stomp.subscriber(T),
      { transaction: 't' },
    ]
    client.publish(Q, 'ab')
    await stomp.expect(client, ...'ab')
    for (const [ending, body] of [
      ['ABORT', 'a'],
      ['COMMIT', 'a'],
      ['DISCONNECT', 'b'],
    ] as const) {
      client.send('BEGIN', tx)
      client.settle('ACK', body, tx)
      client.publish(T, [ending], tx)
      await stomp.expect(watcher)
      client.send(ending, tx)
      await stomp.expect(watcher, ...(ending === 'COMMIT' ? [ending] : []))
    }
    await stomp.expect(await stomp.subscriber(Q), 'b')
  })

  it('selects by text, numbers and booleans', async (t) => {
    const stomp = await TestStomp.open(t)
    for (const destination of [Q, T]) {
      const client = await stomp.subscriber(destination, {
        selector: "n * 2 > 18 OR n = 3 OR n = '04' OR n = TRUE",
      })
      for (const n of ['9', '9.5', '10', '3', '4', '04', 'true', 'x']) client.publish(destination, [n], { n })
      await stomp.expect(client, '9.5', '10', '3', '04', 'true')
    }
  })

  it('browses without consuming', async (t) => {
    const stomp = await TestStomp.open(t)
    const sender = await stomp.connect()
    sender.publish(Q, 'ab')
    const browser = await stomp.subscriber(Q, { browser: 'true', ack: 'client', 'prefetch-count': 1 })
    sender.publish(Q, 'c')
    await stomp.expect(browser, 'a', 'b', 'end')
    await stomp.expect(await stomp.subscriber(Q), ...'abc')
  })

  it('skips its own messages with noLocal', async (t) => {
    const stomp = await TestStomp.open(t)
    const [client, other] = [await stomp.subscriber(T, { 'activemq.noLocal': 'true' }), await stomp.connect()]
    client.publish(T, 'a')
    other.publish(T, 'b')
    await stomp.expect(client, 'b')
  })

  it('gets all messages if it is exclusive, and all of a group', async (t) => {
    const stomp = await TestStomp.open(t)
    const [other, only] = [
      await stomp.subscriber(Q),
      await stomp.subscriber(Q, { 'activemq.exclusive': 'true' }),
    ]
    other.publish(Q, 'abc')
    await stomp.expect(only, ...'abc')
    await stomp.leave(only)
    other.publish(Q, 'd', { JMSXGroupID: 'g' })
    await stomp.subscriber(Q)
    other.publish(Q, 'efg', { JMSXGroupID: 'g' })
    await stomp.expect(other, ...'defg')
  })

  it('deletes its queue with auto-delete [sweep]', async (t) => {
    const stomp = await TestStomp.open(t)
    await stomp.leave(await stomp.subscriber(Q, { 'auto-delete': 'true' }))
    await stomp.expect(await stomp.subscriber('/amq/queue/q'), 'ERROR destination', 'closed')
  })

  for (const [dialect, order, connect] of [
    ['ActiveMQ', { 'activemq.subscriptionName': 'n' }, { 'client-id': 'c' }],
    ['RabbitMQ', { durable: 'true', 'auto-delete': 'false' }, {}],
  ] as const)
    it(`is durable until its removal, as in ${dialect} [sweep]`, async (t) => {
      const stomp = await TestStomp.open(t)
      for (const [removal, ...backlog] of [[{}], [order, 'a'], [{}]] as const) {
        const client = await stomp.subscriber(T, order, connect)
        await stomp.expect(client, ...backlog)
        client.send('UNSUBSCRIBE', { id: 's', ...removal })
        client.publish(T, 'a')
        await stomp.leave(client)
      }
    })
})
