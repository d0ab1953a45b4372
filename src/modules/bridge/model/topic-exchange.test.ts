import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { TestProducers } from '../../../broker/test-kit/test-producers.ts'
import { OPERATOR } from '../../amqp/model/types/clients.ts'
import { DEMAND_SHIFT, ROUTED, syncNeedOf } from '../../amqp/model/types/outcome.ts'
import { TEST_FORMAT, testMessage } from '../../amqp/test-kit/test-hosts.ts'
import { STRANGER, TestBridge } from '../test-kit/test-bridge.ts'
import { bridgeModel } from './topic-bridge.ts'

/** The id of a message, followed by the property with that of its batch. */
const IDS_IN_BATCH = 'id\u0002UNIQ_KEY\u0001batch'

function withOrders(t: TestContext, queueCount = 1): TestBridge {
  const test = new TestBridge(t)
  test.fixture.topic('orders', queueCount)
  return test
}

describe('from amq.topic to topics', () => {
  it('stores a message once, with its tag, key and headers, and without system properties', async (t) => {
    const test = withOrders(t)
    const headers = { 'x-key': 'k1', region: 'eu', count: 3, DELAY: '5', TAGS: 'forged', UNIQ_KEY: 'forged' }
    assert.equal(
      test.send('amq.topic', 'orders.paid.card', 'one', { headers, contentType: 'text/plain' }),
      ROUTED,
    )
    await test.pass(0)
    const [stored] = await test.fixture.messages('orders')
    assert.equal(String(stored?.body), 'one')
    assert.deepEqual(
      Object.fromEntries([...(stored?.properties ?? [])].filter(([name]) => !name.startsWith('TERN_'))),
      {
        KEYS: 'k1',
        TAGS: 'paid.card',
        region: 'eu',
        count: '3',
        'content-type': 'text/plain',
      },
    )
    assert.equal(test.broker.queues.state.coveredEnd, 0)
  })

  it('keeps the messages of a key in one queue', async (t) => {
    const test = withOrders(t, 2)
    for (const tag of 'abcdefabcdef') test.send('amq.topic', `orders.${tag}`, tag)
    await test.pass(0)
    for (const queueId of [0, 1])
      assert.match((await test.fixture.bodies('orders', queueId)).join(''), /^(.+)\1$/)
  })

  it('reaches no missing topic, none of the broker, and none from another host', (t) => {
    const test = withOrders(t)
    test.fixture.topic('%DLQ%group')
    test.queue('s', { 'x-queue-type': 'stream' })
    for (const key of ['missing.a', 'rmq_sys_wheel_timer', '%DLQ%group', 'amq%stream%s'])
      assert.equal(test.publish('amq.topic', key), 0, key)
    test.hosts.put('other')
    assert.equal(test.hosts.get('other').publisher.publish(testMessage('amq.topic', ['orders']), OPERATOR), 0)
  })

  it('gives queues nothing that the permissions, settings or quota of the topic refuse', async (t) => {
    const test = withOrders(t)
    const { policies, topics } = test.broker
    test.subscribe('q', '#')
    assert.throws(() => test.send('amq.topic', 'orders', 'a', {}, STRANGER), /no Pub for orders/)
    policies.set('orders', new Map([['max.message.bytes', '3']]))
    assert.throws(() => test.send('amq.topic', 'orders', 'long'), /max.message.bytes 3/)
    test.broker.quotas.setRules('send topic:orders 1/s')
    assert.throws(
      () => {
        for (const body of 'bcde') test.send('amq.topic', 'orders', body)
      },
      { kind: 'busy' },
    )
    topics.put({ ...topics.require('orders').config, perm: 4 })
    assert.throws(() => test.send('amq.topic', 'orders', 'f'), /not writable/)
    assert.deepEqual(await test.bodies('q'), await test.fixture.bodies('orders'))
  })

  it('syncs as flush.messages and flush.ms require', async (t) => {
    const test = withOrders(t)
    const { policies, store } = test.broker
    for (const [name, isSynced] of [
      ['flush.messages', false],
      ['flush.messages', true],
      ['flush.ms', true],
    ] as const) {
      policies.set('orders', new Map([[name, '2']]))
      assert.equal(test.send('amq.topic', 'orders', 'a'), isSynced ? ROUTED | (1 << DEMAND_SHIFT) : ROUTED)
      const { end } = store.log
      await test.pass(1)
      assert.equal(store.log.durableEnd >= end, isSynced)
    }
  })

  it('confirms only with the copies of min.insync.replicas', async (t) => {
    const test = withOrders(t)
    const { confirmations, policies, queues, store } = test.broker
    const ends: number[] = []
    const results: boolean[] = []
    Object.defineProperty(confirmations, 'replicaCount', { value: 2 })
    const value = { waits: false, replicaEnds: () => ends, stored: (end: number) => store.confirm(end) }
    Object.defineProperty(store, 'copyRule', { value })
    policies.set('orders', new Map([['min.insync.replicas', '2']]))
    assert.throws(() => test.send('amq.topic', 'orders', 'a'), { kind: 'busy' })
    ends.push(0)
    test.run.topic('synced', { 'flush.messages': '1' })
    for (const isCopied of [false, true]) {
      const outcome = test.send('amq.topic', 'orders', 'a')
      assert.equal(outcome, ROUTED | (2 << DEMAND_SHIFT))
      queues.whenStored((isStored) => results.push(isStored), syncNeedOf(outcome))
      const unrelated: boolean[] = []
      for (const need of [true, syncNeedOf(test.send('amq.topic', 'synced', 'b'))])
        queues.whenStored((isStored) => unrelated.push(isStored), need)
      await test.pass(100)
      assert.deepEqual([results, unrelated], [[], [true, true]])
      if (isCopied) ends[0] = store.log.end
      await test.pass(store.settings.syncFlushTimeoutMs)
      assert.deepEqual(results.splice(0), [isCopied])
    }
  })

  it('leaves out the destinations that were deleted before a commit', async (t) => {
    const test = withOrders(t)
    const { broker, host } = test
    test.queue('q')
    test.queue('s', { 'x-queue-type': 'stream' })
    test.exchange('later', 'x-delayed-message', { arguments: { 'x-delayed-type': 'direct' } })
    for (const name of ['q', 's', 'later']) test.bind('amq.topic', name, '#')
    const message = testMessage('amq.topic', ['orders'], { headers: { 'x-delay': 5 } })
    const route = host.publisher.route(message)
    broker.deletions.deleteTopic('orders')
    host.queues.delete('s', OPERATOR)
    host.exchanges.delete('later')
    const { count } = broker.topics
    host.publisher.storeAll([route], OPERATOR)
    assert.deepEqual([broker.topics.count, await test.bodies('q')], [count, ['']])
  })

  for (const hasUsers of [false, true])
    it(`${hasUsers ? 'keeps dead letters from' : 'passes dead letters to'} topics ${hasUsers ? 'with' : 'without'} users`, async (t) => {
      const test = withOrders(t)
      Object.assign(test.broker.settings, { hasUsers })
      test.queue('orders.late', { 'x-message-ttl': 1, 'x-dead-letter-exchange': 'amq.topic' })
      test.send('', 'orders.late', 'dead')
      await test.pass(1000)
      assert.deepEqual(await test.fixture.bodies('orders'), hasUsers ? [] : ['dead'])
      assert.equal(test.broker.queues.totals.unroutable, Number(hasUsers))
    })
})

describe('from topics to amq.topic', () => {
  it('routes new messages to the bindings that name the topic, and repeats none of the exchange', async (t) => {
    const test = withOrders(t)
    await test.fixture.send({ topic: 'orders', body: 'old' })
    for (const key of ['orders.#', 'orders.paid', '#', '*.paid']) test.subscribe(key, key)
    test.send('amq.topic', 'orders.paid', 'own')
    test.fixture.put({
      topic: 'orders',
      body: 'paid',
      properties: { TAGS: 'paid', KEYS: 'k', a: 'b', UNIQ_KEY: IDS_IN_BATCH },
    })
    test.fixture.put({
      topic: 'orders',
      body: 'copied',
      properties: { TERN_ROUTED: '1', TAGS: 'x'.repeat(255) },
    })
    assert.deepEqual(await test.bodies('orders.#'), ['own', 'paid', 'copied'])
    assert.deepEqual(await test.bodies('orders.paid'), ['own', 'paid'])
    assert.deepEqual([await test.bodies('#'), await test.bodies('*.paid')], [['own'], ['own']])
    const [, paid, copied] = await test.messages('orders.#')
    assert.deepEqual([paid?.exchange, paid?.key, copied?.key], ['amq.topic', 'orders.paid', 'orders'])
    assert.deepEqual(paid && TEST_FORMAT.propertiesOf(paid), {
      deliveryMode: 2,
      messageId: 'id',
      timestamp: Math.floor(test.fixture.clock.nowMs() / 1000),
      headers: { a: 'b', 'x-key': 'k' },
    })
  })

  it('routes messages when they are committed or due', async (t) => {
    const test = withOrders(t)
    const producers = new TestProducers(test.fixture)
    test.subscribe('q', 'orders')
    test.fixture.put({ topic: 'orders', body: 'due', properties: { TIMER_DELAY_SEC: '5' } })
    await producers.sendOpen(1, 'aborted')
    await producers.sendOpen(2, 'committed')
    await producers.end(2, 'commit')
    assert.deepEqual(await test.bodies('q'), [])
    await producers.end(1, 'abort')
    await test.pass(6000)
    assert.deepEqual(await test.bodies('q'), ['committed', 'due'])
  })

  it('follows a topic that is created, extended and replaced, but not while it is unbound', async (t) => {
    const test = new TestBridge(t)
    const { fixture } = test
    test.queue('q')
    const binding = test.bind('amq.topic', 'q', 'orders')
    for (const [body, queueId] of [
      ['first', 0],
      ['extended', 1],
      ['replaced', 0],
    ] as const) {
      if (body === 'replaced') test.broker.deletions.deleteTopic('orders')
      fixture.topic('orders', queueId + 1)
      await fixture.send({ topic: 'orders', queueId, body })
    }
    test.host.bindings.remove(binding, OPERATOR)
    await fixture.send({ topic: 'orders', body: 'unbound' })
    test.host.bindings.add(binding, OPERATOR)
    await fixture.send({ topic: 'orders', body: 'bound' })
    assert.deepEqual(await test.bodies('q'), ['first', 'extended', 'replaced', 'bound'])
  })

  it('requires Sub, also of a binding that is older than its topic', async (t) => {
    const test = new TestBridge(t)
    test.subscribe('early', 'orders.#', STRANGER)
    test.subscribe('allowed', 'orders.#')
    test.fixture.topic('orders')
    assert.throws(() => test.subscribe('late', 'orders.#', STRANGER), /no Sub for orders/)
    await test.fixture.send({ topic: 'orders', body: 'a' })
    await test.crash()
    await test.fixture.send({ topic: 'orders', body: 'b' })
    assert.deepEqual([await test.bodies('early'), await test.bodies('allowed')], [[], ['a', 'b']])
  })

  it('counts a message that a full queue refuses', async (t) => {
    const test = withOrders(t)
    test.queue('q', { 'x-max-length': 1, 'x-overflow': 'reject-publish' })
    test.bind('amq.topic', 'q', 'orders')
    for (const body of 'ab') await test.fixture.send({ topic: 'orders', body })
    assert.deepEqual([await test.bodies('q'), test.broker.queues.totals.refused], [['a'], 1])
  })

  it('refuses to bind a topic that another broker has too', (t) => {
    const test = withOrders(t)
    test.broker.feature(bridgeModel).access.spread = {
      lookUp: async () => undefined,
      groupsOf: () => ['other'],
      prepare: () => undefined,
      isPartlyRead: () => false,
      refuse: () => assert.fail(),
      partlyRead: [],
    }
    assert.throws(() => test.subscribe('q', 'orders.#'), /must be on broker-a alone/)
  })

  it('waits while the topic is not readable or the queues are not writable', async (t) => {
    const test = withOrders(t)
    test.subscribe('q', 'orders')
    test.fixture.put({ topic: 'orders', body: 'a' })
    for (const brokerPermission of [2, 4, 6]) {
      Object.assign(test.broker.settings, { brokerPermission })
      await test.pass(2000)
      assert.deepEqual(await test.bodies('q'), brokerPermission === 6 ? ['a'] : [])
    }
  })

  it('routes each stored message exactly once, whenever the broker crashes [sweep]', async (t) => {
    const test = withOrders(t)
    test.subscribe('q', 'orders')
    await test.pass(2000)
    for (let round = 0; round < 12; round++) {
      // the feed is behind in some rounds
      if (round % 4 === 1) test.broker.quotas.setRules('pull topic:orders 1/s')
      for (let batch = 0; batch < 3; batch++) await test.run.send('orders', 20, 100)
      await test.crash(round % 3 === 0 ? 'kill' : `torn ${round}`)
      await test.pass(100)
      assert.deepEqual(await test.bodies('q'), await test.fixture.bodies('orders'), `round ${round}`)
    }
    assert.ok((await test.bodies('q')).length >= 240)
  })
})
