import assert from 'node:assert/strict'
import { becomes, bodiesOf } from './scene.mjs'

const LONG_KEY = `${'0.'.repeat(28)}c`
const KEYS = ['', 'a', 'a.b', 'a.b.c', 'a..c', 'b.c', 'a.', LONG_KEY]
const MATCHES = {
  '': [''],
  '#': KEYS,
  '#.#': KEYS,
  '*': ['a'],
  'a.b': ['a.b'],
  'a*': [],
  'a.*': ['a.b', 'a.'],
  'a.#': ['a', 'a.b', 'a.b.c', 'a..c', 'a.'],
  'a.*.c': ['a.b.c', 'a..c'],
  '#.c': ['a.b.c', 'a..c', 'b.c', LONG_KEY],
  '#.b.#': ['a.b', 'a.b.c', 'b.c'],
  [`${'*.'.repeat(27)}0.#`]: [LONG_KEY],
}

export const exchangeChecks = {
  async direct(s) {
    const exchange = await s.exchange('direct')
    const [one, both] = [await s.boundQueue(exchange, 'a'), await s.boundQueue(exchange, 'a')]
    for (const key of ['b', 'b']) await s.channel.bindQueue(both, exchange, key)
    for (const key of 'abc') await s.publish(exchange, key, key)
    for (const key of ['b', 'never bound']) await s.channel.unbindQueue(both, exchange, key)
    await s.publish(exchange, 'b', 'unbound')
    await s.holds(both, ['a', 'b'])
    const [{ fields }] = await s.holds(one, ['a'])
    assert.deepEqual(fields, {
      deliveryTag: 3,
      redelivered: false,
      exchange,
      routingKey: 'a',
      messageCount: 0,
    })
  },

  async fanout(s) {
    const exchange = await s.exchange('fanout')
    const queues = [await s.boundQueue(exchange, 'a'), await s.boundQueue(exchange, 'b')]
    await s.publish(exchange, 'c', 'all')
    for (const queue of queues) await s.holds(queue, ['all'])
  },

  async topic(s) {
    const [exchange, queues] = [await s.exchange('topic'), new Map()]
    for (const pattern of Object.keys(MATCHES)) queues.set(pattern, await s.boundQueue(exchange, pattern))
    for (const key of KEYS) await s.publish(exchange, key, key)
    for (const [pattern, queue] of queues) await s.holds(queue, MATCHES[pattern])
  },

  async headers(s) {
    const messages = {
      none: {},
      a: { a: 1 },
      ab: { a: { '!': 'long', value: 1 }, b: 'b' },
      ax: { a: 1, 'x-c': 1 },
      text: { a: '1' },
    }
    const cases = [
      [{}, Object.keys(messages)],
      [{ a: 1, b: 'b' }, ['ab']],
      [{ a: null }, ['a', 'ab', 'ax', 'text']],
      [{ 'x-match': 'all', a: 1, 'x-c': 1 }, ['a', 'ab', 'ax']],
      [{ 'x-match': 'all-with-x', a: 1, 'x-c': 1 }, ['ax']],
      [{ 'x-match': 'any' }, []],
      [{ 'x-match': 'any', b: 'b', 'x-c': 1 }, ['ab']],
      [{ 'x-match': 'any-with-x', b: 'b', 'x-c': 1 }, ['ab', 'ax']],
    ]
    const exchange = await s.exchange('headers')
    const queues = await Promise.all(cases.map(([args]) => s.boundQueue(exchange, '', args)))
    for (const [body, headers] of Object.entries(messages)) await s.publish(exchange, '', body, { headers })
    for (const [at, [, bodies]] of cases.entries()) await s.holds(queues[at], bodies)
  },

  async 'standard-exchanges'(s) {
    const types = { direct: 'direct', fanout: 'fanout', topic: 'topic', headers: 'headers', match: 'headers' }
    for (const [name, type] of Object.entries(types)) {
      const { exchange } = await s.channel.assertExchange(`amq.${name}`, type)
      const queue = await s.boundQueue(exchange, s.name)
      await s.publish(exchange, s.name, name)
      await s.holds(queue, [name])
    }
  },

  async 'exchange-bindings'(s) {
    const [outer, inner] = [await s.exchange('fanout'), await s.exchange('topic', { internal: true })]
    await s.channel.bindExchange(inner, outer, '')
    await s.channel.bindExchange(outer, inner, '#')
    const [behind, atBoth] = [await s.boundQueue(inner, 'a'), await s.boundQueue(inner, '#')]
    await s.channel.bindQueue(atBoth, outer, '')
    await s.publish(outer, 'a', 'bound')
    await s.channel.unbindExchange(inner, outer, '')
    await s.publish(outer, 'a', 'unbound')
    await s.holds(atBoth, ['bound', 'unbound'])
    assert.equal((await s.holds(behind, ['bound']))[0].fields.exchange, outer)
  },

  async 'alternate-exchange'(s) {
    const alternateExchange = await s.exchange('direct')
    const exchange = await s.exchange('direct', { alternateExchange })
    const [main, rest, returned] = [
      await s.boundQueue(exchange, 'a'),
      await s.boundQueue(alternateExchange, 'b'),
      [],
    ]
    await s.channel.bindQueue(rest, alternateExchange, 'a')
    s.channel.on('return', (message) => returned.push(message))
    for (const key of 'abc') await s.publish(exchange, key, key, { mandatory: true })
    await s.holds(main, ['a'])
    await s.holds(rest, ['b'])
    assert.deepEqual(bodiesOf(returned), ['c'])
  },

  async 'auto-delete-exchange'(s) {
    const exchange = await s.exchange('fanout', { autoDelete: true })
    const [first, last] = [await s.boundQueue(exchange), await s.boundQueue(exchange)]
    await s.channel.unbindQueue(first, exchange, '')
    await s.channel.checkExchange(exchange)
    await s.channel.deleteQueue(last)
    assert.match(await s.refusal((channel) => channel.checkExchange(exchange)), /^404 /)
  },

  async 'delete-exchange'(s) {
    const exchange = await s.exchange('fanout')
    const queue = await s.boundQueue(exchange)
    for (let round = 0; round < 2; round++) await s.channel.deleteExchange(exchange)
    await s.channel.assertExchange(exchange, 'direct')
    await s.publish(exchange, '', 'a')
    await s.holds(queue, [])
  },

  async 'delayed-exchange'(s, context) {
    if (!s.traits.hasDelayedExchange) return context.skip('see differences.mjs')
    const exchange = await s.exchange('x-delayed-message', { arguments: { 'x-delayed-type': 'topic' } })
    const queue = await s.boundQueue(exchange, 'a.*')
    await Promise.all([
      s.publish(exchange, 'a.b', 'in an hour', { headers: { 'x-delay': 3_600_000 } }),
      s.publish(exchange, 'b.b', 'unrouted', { headers: { 'x-delay': 100 } }),
      s.publish(exchange, 'a.b', 'later', { headers: { 'x-delay': 1500 } }),
      s.publish(exchange, 'a.b', 'now'),
    ])
    await s.holds(queue, ['now', 'later'])
  },

  async 'consistent-hash'(s) {
    const exchange = await s.exchange('x-consistent-hash')
    const light = await s.consume(await s.boundQueue(exchange, '2'))
    const heavy = await s.consume(await s.boundQueue(exchange, '8'))
    const keys = Array.from({ length: 400 }, (_, at) => `key-${at % 200}`)
    await Promise.all(keys.map((key) => s.publish(exchange, key, key)))
    await becomes(() => light.messages.length + heavy.messages.length, keys.length)
    const [few, many] = [light, heavy].map(({ messages }) => new Set(bodiesOf(messages)).size)
    assert.equal(few + many, 200, 'each key has one queue')
    assert.ok(few > 0 && few < many, `${few} and ${many} keys`)
  },
}
