import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { tx } from './methods.mjs'
import { forBothTypes } from './scene.mjs'

const NUMBERS = {
  int8: -8,
  uint8: 200,
  int16: -300,
  uint16: 60_000,
  int32: -70_000,
  uint32: 4e9,
  int64: -(2 ** 40),
  float: 1.5,
  double: 0.1,
}
const OTHER_FIELDS = {
  ...{ yes: true, nothing: null, text: 'grüß', bytes: Buffer.from([0, 255]) },
  ...{ list: [1, 'a', [false]], table: { inner: { a: 1 } } },
  decimal: { '!': 'decimal', value: { places: 2, digits: 314 } },
  time: { '!': 'timestamp', value: 1_700_000_000 },
}

export const publishingChecks = {
  ...forBothTypes('confirms', async (s, type) => {
    const queue = await s.queue(type)
    const bodies = Array.from({ length: 1000 }, (_, at) => `${at}`)
    await Promise.all(bodies.map((body, at) => s.send(queue, body, { persistent: at % 3 === 0 })))
    await (await s.consume(queue, { noAck: true })).has(bodies)
  }),

  async properties(s) {
    const properties = {
      ...{ contentType: 'text/plain', contentEncoding: 'identity', deliveryMode: 2, priority: 3 },
      ...{ correlationId: 'c', replyTo: 'r', expiration: '600000', messageId: 'm', timestamp: 1234 },
      ...{ type: 't', userId: 'guest', appId: 'a', clusterId: undefined, headers: { a: 'b' } },
    }
    const queue = await s.queue()
    await s.send(queue, '', properties)
    assert.deepEqual((await s.holds(queue, ['']))[0].properties, properties)
  },

  async 'field-types'(s) {
    const typed = Object.entries(NUMBERS).map(([type, value]) => [type, { '!': type, value }])
    const queue = await s.queue()
    // BCC makes the broker decode the table, and encode it again
    for (const BCC of [undefined, ['nowhere']]) {
      await s.send(queue, 'a', { BCC, headers: { ...Object.fromEntries(typed), ...OTHER_FIELDS } })
      assert.deepEqual((await s.next(queue)).properties.headers, { ...NUMBERS, ...OTHER_FIELDS })
    }
  },

  async 'largest-message'(s) {
    const [queue, body] = [await s.queue(), randomBytes(s.traits.bodyBytesMax)]
    await s.send(queue, body, { headers: { more: 'x'.repeat(40_000) } })
    assert.ok(body.equals((await s.next(queue)).content))
    const refusal = await s.refusal((channel) => channel.sendToQueue(queue, Buffer.alloc(body.length + 1)))
    assert.match(
      refusal,
      new RegExp(`^406 60.40 PRECONDITION_FAILED - message size ${body.length + 1} is larger`),
    )
    assert.match(refusal, s.traits.tooLargeText)
  },

  async mandatory(s) {
    const events = []
    s.channel.on('return', ({ fields, content, properties }) =>
      events.push([fields, `${content}`, properties.type]),
    )
    s.channel.on('ack', ({ deliveryTag }) => events.push(deliveryTag))
    await s.send('nowhere', 'dropped')
    await s.send('nowhere', 'returned', { mandatory: true, type: 't' })
    await s.send(await s.queue(), 'routed', { mandatory: true })
    const fields = { replyCode: 312, replyText: 'NO_ROUTE', exchange: '', routingKey: 'nowhere' }
    assert.deepEqual(events, [1, [fields, 'returned', 't'], 2, 3])
  },

  async 'cc-and-bcc'(s) {
    const [to, copy, blind] = [await s.queue(), await s.queue(), await s.queue()]
    await s.send(to, 'a', { CC: [copy, to], BCC: [blind] })
    for (const queue of [to, copy, blind]) {
      const [{ fields, properties }] = await s.holds(queue, ['a'])
      assert.deepEqual([fields.routingKey, properties.headers], [to, { CC: [copy, to] }])
    }
  },

  async 'transaction-routes-at-publish'(s) {
    const [exchange, channel] = [await s.exchange('fanout'), await s.newChannel()]
    const [early, deleted, late] = [
      await s.boundQueue(exchange),
      await s.boundQueue(exchange),
      await s.queue(),
    ]
    const stream = await s.queue({ 'x-queue-type': 'stream' })
    await tx.select(channel)
    channel.sendToQueue(stream, Buffer.from('s'))
    channel.publish(exchange, '', Buffer.from('a'))
    await channel.bindQueue(late, exchange, '')
    await channel.deleteExchange(exchange)
    if (s.traits.commitsWithoutDeletedQueue) await channel.deleteQueue(deleted)
    await tx.commit(channel)
    await s.holds(early, ['a'])
    await s.holds(late, [])
    await (await s.consume(stream, { prefetch: 1, arguments: { 'x-stream-offset': 'first' } })).has(['s'])
  },

  async 'partial-transaction'(s) {
    const [full, returned] = [await s.queue({ 'x-max-length': 0, 'x-overflow': 'reject-publish' }), []]
    const refusal = await s.refusal(async (channel) => {
      channel.on('return', ({ fields }) => returned.push(fields.routingKey))
      await tx.select(channel)
      for (const key of [full, 'nowhere']) channel.sendToQueue(key, Buffer.from('a'), { mandatory: true })
      await tx.commit(channel)
    })
    assert.deepEqual(
      [refusal, returned],
      ['406 90.20 PRECONDITION_FAILED - partial tx completion', ['nowhere']],
    )
  },

  ...forBothTypes('transactions', async (s, type) => {
    const [from, to, channel] = [await s.queue(type, 'ab'), await s.queue(type), await s.newChannel()]
    await tx.select(channel)
    for (const end of [tx.rollback, tx.commit]) {
      const message = await s.next(from, channel)
      channel.ack(message)
      channel.sendToQueue(to, message.content)
      assert.equal(await channel.get(to), false)
      await end(channel)
    }
    await s.counts(from, 0)
    channel.sendToQueue(to, Buffer.from('never committed'))
    await channel.close()
    await s.holds(from, ['a'])
    await s.holds(to, ['b'])
  }),
}

export const fullDiskChecks = {
  async blocked(s) {
    const publisher = await s.connect()
    const [channel, blocked] = [await s.newChannel(publisher), once(publisher, 'blocked')]
    const queue = await s.queue()
    const publishing = setInterval(() => channel.sendToQueue(queue, Buffer.from('a')), 100)
    channel.on('close', () => clearInterval(publishing))
    assert.match((await blocked)[0], /disk/)
    // a connection that does not publish is still served
    await s.consume(queue)
    assert.deepEqual(s.closes, [])
  },
}
