import assert from 'node:assert/strict'
import { forBothTypes, QUORUM } from './scene.mjs'

export const deadLetterChecks = {
  ...forBothTypes('dead-rejected', async (s, type) => {
    const exchange = await s.exchange('fanout')
    const [dead, queue] = [
      await s.boundQueue(exchange),
      await s.queue({ ...type, 'x-dead-letter-exchange': exchange }),
    ]
    await s.send(queue, 'a', { expiration: 600_000, CC: ['copy'], headers: { own: 1 } })
    s.channel.reject(await s.next(queue), false)
    const [{ fields, properties }] = await s.holds(dead, ['a'])
    assert.deepEqual([fields.exchange, fields.routingKey, fields.redelivered], [exchange, queue, false])
    assert.equal(properties.expiration, undefined)
    const time = { '!': 'timestamp', value: properties.headers['x-death'][0].time.value }
    const death = { count: 1, reason: 'rejected', queue, time, exchange: '', 'routing-keys': [queue, 'copy'] }
    assert.deepEqual(properties.headers, {
      ...{ own: 1, CC: ['copy'], 'x-death': [{ ...death, 'original-expiration': '600000' }] },
      ...{ 'x-first-death-exchange': '', 'x-first-death-queue': queue, 'x-first-death-reason': 'rejected' },
      ...{ 'x-last-death-exchange': '', 'x-last-death-queue': queue, 'x-last-death-reason': 'rejected' },
    })
  }),

  ...forBothTypes('dead-expired-and-maxlen', async (s, type) => {
    const dead = await s.queue()
    const expiring = await s.queue({ ...type, ...into(dead), 'x-message-ttl': 50 }, 'a')
    assert.deepEqual(deathsOf(await s.next(dead)), [[expiring, 'expired', 1]])
    const short = await s.queue({ ...type, ...into(dead), 'x-max-length': 1 }, 'bc')
    assert.deepEqual(deathsOf((await s.holds(dead, ['b']))[0]), [[short, 'maxlen', 1]])
  }),

  async 'delivery-limit'(s) {
    for (const limit of [2, undefined]) {
      const dead = await s.queue()
      const queue = await s.queue({ ...QUORUM, ...into(dead), 'x-delivery-limit': limit }, 'a')
      const counts = []
      await s.channel.consume(queue, (message) => {
        counts.push(message.properties.headers['x-delivery-count'])
        s.channel.reject(message)
      })
      assert.deepEqual(deathsOf(await s.next(dead)), [[queue, 'delivery_limit', 1]])
      assert.deepEqual(counts, [undefined, ...Array.from({ length: limit ?? 20 }, (_, at) => at + 1)])
    }
  },

  async 'retry-loop'(s) {
    const waiting = await s.queue({ ...into(s.name), 'x-message-ttl': 10 })
    const { queue } = await s.channel.assertQueue(s.name, { arguments: into(waiting) })
    await s.send(queue, 'a', { CC: 'copy' })
    for (let round = 0; round < 3; round++) s.channel.reject(await s.next(queue), false)
    const message = await s.next(queue)
    assert.deepEqual(deathsOf(message), [
      [waiting, 'expired', 3],
      [queue, 'rejected', 3],
    ])
    const { headers } = message.properties
    const keys = headers['x-death'].map((death) => death['routing-keys'])
    assert.deepEqual([headers.CC, ...keys], [['copy'], [waiting], [queue, 'copy']])
    assert.deepEqual([headers['x-first-death-queue'], headers['x-last-death-queue']], [queue, waiting])
  },

  async 'dead-cycle'(s) {
    const exchange = await s.exchange('fanout')
    const witness = await s.boundQueue(exchange)
    const queue = await s.queue({ 'x-dead-letter-exchange': exchange, 'x-max-length': 1 })
    await s.channel.bindQueue(queue, exchange, '')
    for (const body of 'ab') await s.send(queue, body)
    await s.holds(witness, ['a'])
    await s.holds(queue, ['b'])
  },

  async 'dead-without-exchange'(s) {
    await s.holds(await s.queue({ 'x-dead-letter-exchange': 'missing', 'x-max-length': 1 }, 'ab'), ['b'])
  },

  async 'dead-at-least-once'(s) {
    const dead = await s.queue(QUORUM)
    const strategy = { 'x-dead-letter-strategy': 'at-least-once', 'x-overflow': 'reject-publish' }
    await s.queue({ ...QUORUM, ...into(dead), ...strategy, 'x-message-ttl': 50 }, 'abc')
    await s.holds(dead, [...'abc'])
  },
}

/** An empty name means the default exchange. */
function into(queue) {
  return { 'x-dead-letter-exchange': '', 'x-dead-letter-routing-key': queue }
}

function deathsOf({ properties }) {
  return properties.headers['x-death'].map(({ queue, reason, count }) => [queue, reason, count])
}
