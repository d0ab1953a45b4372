import assert from 'node:assert/strict'
import { queueRuleChecks } from './queue-rules.mjs'
import { becomes, forBothTypes } from './scene.mjs'

export const queueChecks = {
  ...queueRuleChecks,

  async 'server-named'(s) {
    const [first, { queue }] = [await s.channel.assertQueue(''), await s.channel.assertQueue('')]
    assert.match(queue, /^amq\.gen-[\w-]{22}$/)
    assert.notEqual(queue, first.queue)
    // an empty name means the channel's latest queue, also as the binding key
    const exchange = await s.exchange('direct')
    await s.channel.bindQueue('', exchange, '')
    await s.publish(exchange, queue, 'a')
    assert.equal(`${(await s.next('')).content}`, 'a')
  },

  async 'exclusive-queue'(s) {
    const owner = await s.connect()
    const { queue } = await (await s.newChannel(owner)).assertQueue(s.name, { exclusive: true })
    const locked = `RESOURCE_LOCKED - cannot obtain exclusive access to locked queue '${queue}' in vhost '/'`
    for (const act of ['assertQueue', 'checkQueue', 'get', 'consume', 'purgeQueue', 'deleteQueue'])
      assert.match(await s.refusal((channel) => channel[act](queue)), new RegExp(`^405 \\S+ ${locked}`))
    await s.send(queue, 'a')
    await s.next(queue, await s.newChannel(owner))
    s.drop(owner)
    await s.loses(queue)
  },

  async 'auto-delete-queue'(s) {
    const { queue } = await s.channel.assertQueue(s.name, { autoDelete: true })
    const [first, last] = [await s.consume(queue), await s.consume(queue)]
    await first.channel.cancel(first.tag)
    assert.equal((await s.channel.checkQueue(queue)).consumerCount, 1)
    await last.channel.close()
    await s.loses(queue)
  },

  async redeclare(s) {
    const declare = (args) =>
      s.channel.assertQueue(s.name, { durable: false, arguments: { 'x-queue-mode': 'lazy', ...args } })
    await declare({ 'x-max-length': 5, 'x-unknown': 1 })
    await s.send(s.name, 'a')
    const again = await declare({
      'x-max-length': { '!': 'long', value: 5 },
      'x-queue-type': 'classic',
      other: 2,
    })
    assert.deepEqual(again, { queue: s.name, messageCount: 1, consumerCount: 0 })
  },

  async 'queue-expiry'(s) {
    const used = await s.queue({ 'x-expires': 2000 })
    await s.consume(used)
    const [unused, returned] = [await s.queue({ 'x-expires': 2500 }), []]
    // a declaration would count as a use, but publishing does not
    s.channel.on('return', ({ fields }) => returned.push(fields.routingKey))
    await becomes(() => s.send(unused, 'a', { mandatory: true }).then(() => returned, String), [unused])
    await s.channel.checkQueue(used)
  },

  ...forBothTypes('purge-and-delete', async (s, type) => {
    const queue = await s.queue(type, 'abc')
    const held = await s.next(queue)
    assert.deepEqual(await s.channel.purgeQueue(queue), { messageCount: 2 })
    s.channel.nack(held)
    await s.counts(queue, 1)
    assert.deepEqual(await s.channel.deleteQueue(queue), { messageCount: 1 })
    assert.deepEqual(await s.channel.deleteQueue(queue), { messageCount: 0 })
    await s.channel.assertQueue(queue)
    await s.holds(queue, [])
  }),

  ...forBothTypes('message-expiry', async (s, type) => {
    const short = await s.queue({ ...type, 'x-message-ttl': 50 })
    const long = await s.queue({ ...type, 'x-message-ttl': 600_000 })
    await s.send(short, 'expires', { expiration: 600_000 })
    await s.send(long, 'expires', { expiration: 50 })
    await s.send(long, 'stays')
    await s.holds(short, [])
    await s.holds(long, ['stays'])
  }),

  async 'ttl-zero'(s) {
    const queue = await s.queue({ 'x-message-ttl': 0 }, ['missed'])
    await s.counts(queue, 0)
    const consumer = await s.consume(queue)
    await s.send(queue, 'awaited')
    await consumer.has(['awaited'])
  },

  ...forBothTypes('length-limits', async (s, type) => {
    const queue = await s.queue({ ...type, 'x-max-length': 2 }, ['unacknowledged'])
    await s.next(queue)
    for (const body of 'abc') await s.send(queue, body)
    await s.holds(queue, ['b', 'c'])
    await s.holds(await s.queue({ ...type, 'x-max-length-bytes': 5 }, ['a', 'bb', 'cc', 'ddd']), [
      'cc',
      'ddd',
    ])
  }),

  async overflow(s) {
    for (const [mode, letters] of Object.entries({ 'reject-publish': [], 'reject-publish-dlx': ['b'] })) {
      const exchange = await s.exchange('fanout')
      const [dead, other] = [await s.boundQueue(exchange), await s.queue()]
      const queue = await s.queue(
        { 'x-max-length': 1, 'x-overflow': mode, 'x-dead-letter-exchange': exchange },
        'a',
      )
      await assert.rejects(s.send(queue, 'b', { CC: other }), /nacked/)
      await s.holds(queue, ['a'])
      await s.holds(other, ['b'])
      await s.holds(dead, letters)
      await s.send(queue, 'c')
    }
  },

  async priorities(s) {
    const queue = await s.queue({ 'x-max-priority': 5 })
    for (const priority of [undefined, 1, 5, 0, 9, 3]) await s.send(queue, `${priority}`, { priority })
    await s.holds(queue, ['5', '9', '3', '1', 'undefined', '0'])
  },

  async policy(s) {
    const [plain, limited] = [await s.queue({}, 'abc'), await s.queue({ 'x-max-length': 1 })]
    await s.broker.api('PUT', 'policies/%2F/short', {
      pattern: '^policy\\.',
      definition: { 'max-length': 2 },
    })
    await s.holds(plain, ['b', 'c'])
    for (const body of 'ab') await s.send(limited, body)
    await s.holds(limited, ['b'])
  },

  async stream(s) {
    const queue = await s.queue({ 'x-queue-type': 'stream' }, 'abc')
    const from = (offset, prefetch = 10) =>
      s.consume(queue, { prefetch, arguments: { 'x-stream-offset': offset } })
    const first = await from('first', 2)
    first.channel.ack((await first.has(['a', 'b']))[1], true)
    await first.has([...'abc'])
    const [second, next, timed] = [
      await from(1),
      await from('next'),
      await from({ '!': 'timestamp', value: 1 }),
    ]
    await s.send(queue, 'd')
    await next.has(['d'])
    await timed.has([...'abcd'])
    const offsets = (await second.has([...'bcd'])).map(
      ({ properties }) => properties.headers['x-stream-offset'],
    )
    assert.deepEqual(offsets, [1, 2, 3])
  },
}
