import assert from 'node:assert/strict'
import { becomes, forBothTypes } from './scene.mjs'

const REPLY_TO = 'amq.rabbitmq.reply-to'

export const consumerChecks = {
  ...forBothTypes('prefetch', async (s, type) => {
    const queue = await s.queue(type, 'abcdefg')
    const { channel, has } = await s.consume(queue, { prefetch: 2 })
    channel.ack((await has([...'ab']))[1])
    channel.ack((await has([...'abc']))[2], true)
    await has([...'abcde'])
    await s.holds(queue, [...'fg'])
  }),

  async 'prefetch-of-each-consumer'(s) {
    const queue = await s.queue({}, 'abcde')
    const { channel, has } = await s.consume(queue, { prefetch: 1 })
    await (await s.consume(queue, { channel, prefetch: 2 })).has(['b', 'c'])
    await (await s.consume(queue, { channel, prefetch: 1, noAck: true })).has(['d', 'e'])
    await has(['a'])
  },

  async 'prefetch-of-channel'(s) {
    const [one, other, channel] = [await s.queue({}, 'ab'), await s.queue({}, 'cdef'), await s.newChannel()]
    await channel.prefetch(3, true)
    const [held] = await (await s.consume(one, { channel })).has(['a', 'b'])
    const { has } = await s.consume(other, { channel })
    await has(['c'])
    channel.ack(held)
    await has([...'cd'])
    await channel.prefetch(4, true)
    await has([...'cde'])
    await s.holds(other, ['f'])
  },

  async 'prefetch-of-channel-pauses-no-ack'(s) {
    const [one, other, channel] = [await s.queue({}, 'a'), await s.queue(), await s.newChannel()]
    await channel.prefetch(1, true)
    const [held] = await (await s.consume(one, { channel })).has(['a'])
    const { has } = await s.consume(other, { channel, noAck: true })
    for (const body of 'bcd') await s.send(other, body)
    await s.counts(other, 3)
    channel.ack(held)
    await has([...'bcd'])
  },

  async 'round-robin'(s) {
    const queue = await s.queue()
    const [first, second] = [await s.consume(queue), await s.consume(queue)]
    for (const body of 'abcd') await s.send(queue, body)
    await first.has(['a', 'c'])
    await second.has(['b', 'd'])
    assert.match(first.tag, /^amq\.ctag-/)
  },

  ...forBothTypes('consumer-priority', async (s, type) => {
    const queue = await s.queue(type)
    const [low, high] = [
      await s.consume(queue, { priority: -1 }),
      await s.consume(queue, { priority: 5, prefetch: 2 }),
    ]
    for (const body of 'abc') await s.send(queue, body)
    await high.has(['a', 'b'])
    await low.has(['c'])
  }),

  ...forBothTypes('single-active-consumer', async (s, type) => {
    const queue = await s.queue({ ...type, 'x-single-active-consumer': true })
    const [active, waiting] = [await s.consume(queue, { prefetch: 1 }), await s.consume(queue)]
    for (const body of 'ab') await s.send(queue, body)
    await active.has(['a'])
    await s.counts(queue, 1)
    await active.channel.close()
    await waiting.has(['a', 'b'])
  }),

  ...forBothTypes('cancel', async (s, type) => {
    const queue = await s.queue(type, 'a')
    const { channel, has, tag } = await s.consume(queue)
    const [held] = await has(['a'])
    for (const each of [tag, 'unknown']) await channel.cancel(each)
    await s.send(queue, 'b')
    channel.ack(held)
    await channel.close()
    await s.holds(queue, ['b'])
  }),

  ...forBothTypes('cancel-notification', async (s, type) => {
    const queue = await s.queue(type, 'a')
    const consumer = await s.consume(queue)
    const [held] = await consumer.has(['a'])
    await s.channel.deleteQueue(queue)
    await becomes(() => consumer.isCancelled, true)
    consumer.channel.ack(held)
    await consumer.channel.prefetch(1)
  }),

  async 'cancel-notification-after-delete-ok'(s) {
    const [queue, connection] = [await s.queue(), await s.connect()]
    const channel = await s.newChannel(connection)
    let closing
    await channel.consume(queue, () => {
      closing = connection.close()
    })
    assert.deepEqual(await channel.deleteQueue(queue), { messageCount: 0 })
    await becomes(() => closing !== undefined, true)
    await closing
  },

  async 'requeue-in-place'(s) {
    const queue = await s.queue({}, 'abcd')
    const [a, b, c] = [await s.next(queue), await s.next(queue), await s.next(queue)]
    s.channel.reject(c)
    s.channel.ack(b)
    s.channel.nack(a)
    assert.deepEqual(redelivered(await s.holds(queue, [...'acd'])), [true, true, false])
  },

  ...forBothTypes('redelivery', async (s, type) => {
    const ends = [
      (channel) => channel.recover(),
      (channel) => channel.nackAll(),
      (channel) => channel.close(),
      (_, connection) => connection.close(),
      (_, connection) => s.drop(connection),
    ]
    const queue = await s.queue(type)
    for (const end of ends) {
      for (const body of 'ab') await s.send(queue, body)
      const connection = await s.connect()
      const channel = await s.newChannel(connection)
      await s.next(queue, channel)
      await end(channel, connection)
      assert.deepEqual(redelivered(await s.holds(queue, ['a', 'b'])), [true, false])
    }
  }),

  async 'ack-timeout'(s) {
    const queue = await s.queue({ 'x-consumer-timeout': 1000 }, 'a')
    await s.consume(queue)
    await becomes(() => s.closes.length, 1)
    assert.match(
      s.closes[0],
      /^406 0\.0 PRECONDITION_FAILED - delivery acknowledgement on channel 2 timed out/,
    )
    await s.holds(queue, ['a'])
  },

  async 'direct-reply-to'(s) {
    const [queue, channel] = [await s.queue(), await s.newChannel(await s.connect())]
    assert.deepEqual(await channel.checkQueue(REPLY_TO), {
      queue: REPLY_TO,
      messageCount: 0,
      consumerCount: 1,
    })
    const replies = await s.consume(REPLY_TO, { channel, noAck: true })
    channel.sendToQueue(queue, Buffer.from('question'), { replyTo: REPLY_TO })
    const { replyTo } = (await s.next(queue)).properties
    assert.ok(replyTo.startsWith(`${REPLY_TO}.`), replyTo)
    assert.equal((await s.channel.checkQueue(replyTo)).consumerCount, 1)
    await s.send(replyTo, 'answer', { correlationId: '7' })
    assert.equal((await replies.has(['answer']))[0].properties.correlationId, '7')
    await channel.close()
    await s.send(replyTo, 'too late')
  },
}

function redelivered(messages) {
  return messages.map(({ fields }) => fields.redelivered)
}
