import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { RELEASE } from '../../../base/release.ts'
import { checkTopicRules } from '../../../broker/retention/topic-rules.ts'
import { textOf } from '../../../broker/test-kit/test-queues.ts'
import { sortEarly } from '../../../broker/test-kit/test-reclaim.ts'
import { type Actor, OPERATOR } from '../../amqp/model/types/clients.ts'
import type { MessageFormat, MessageProperties } from '../../amqp/model/types/message-format.ts'
import { ROUTED, syncNeedOf } from '../../amqp/model/types/outcome.ts'
import { TEST_FORMAT, testMessage } from '../../amqp/test-kit/test-hosts.ts'
import { mqttModel } from '../../mqtt/model/mqtt-model.ts'
import type { SessionLink } from '../../mqtt/model/types/client.ts'
import { mayReadOrigin } from '../../mqtt/model/types/foreign.ts'
import { SESSION_FORMAT } from '../../mqtt/model/types/names.ts'
import { type Qos, qosOf } from '../../mqtt/model/types/options.ts'
import { PERMIT_ALL, type SessionPermit } from '../../mqtt/model/types/permit.ts'
import { readMappings } from '../../mqtt/model/types/topic-mappings.ts'
import { STRANGER, TestBridge } from '../test-kit/test-bridge.ts'
import { isDoneFor } from './records/message-origin.ts'
import { bridgeModel } from './topic-bridge.ts'

const OPTIONS = { qos: 2, isNoLocal: false, keepsRetain: false, retainHandling: 0, identifier: 0 } as const
const REQUEST = {
  user: '',
  address: '',
  isCleanStart: false,
  expirySeconds: 3600,
  receiveMax: 999,
  will: undefined,
}

const FORMAT: MessageFormat = {
  ...TEST_FORMAT,
  id: SESSION_FORMAT,
  setProperties(message, properties) {
    TEST_FORMAT.setProperties(message, properties)
    message.format = SESSION_FORMAT
  },
}

const never = (): boolean => false

const sessionsOf = (test: TestBridge) => test.broker.feature(mqttModel).sessions

function atLevel11(t: TestContext): TestBridge {
  const test = new TestBridge(t)
  test.broker.store.features.admit({ ...RELEASE, version: '0.12.0', level: 11 })
  return test
}

function withOrders(t: TestContext): TestBridge {
  const test = new TestBridge(t)
  test.fixture.topic('orders', 1)
  return test
}

/** A persistent session, whose client id is its filter. */
function device(test: TestBridge, filter = 'none', limits: Partial<SessionPermit> = {}) {
  const got: string[] = []
  const permit: SessionPermit = {
    ...PERMIT_ALL,
    ...limits,
    mayReceive: (_, message) => mayReadOrigin(permit, message),
  }
  const link: SessionLink = {
    isWritable: true,
    send: (message, note) => got.push(`${message.key} ${qosOf(note)} ${textOf(message)}`) > 0,
    sendRelease: never,
    close: never,
    facts: () => ({
      address: '127.0.0.1:50000',
      protocol: 'MQTT 5.0',
      transport: 'tcp',
      keepAliveSeconds: 0,
    }),
  }
  test.hosts.formats.add(FORMAT)
  const client = test.broker
    .feature(mqttModel)
    .sessions.connect({ ...REQUEST, clientId: filter, permit }, link)
  client.resume()
  return {
    client,
    result: client.subscribe(filter, OPTIONS),
    got: () => test.pass(100).then(() => got),
    publish(name: string, body: string, qos: Qos = 1, properties: MessageProperties = {}) {
      const message = testMessage('', [name])
      FORMAT.setProperties(message, properties)
      message.setBody(Buffer.from(body))
      return client.publish(message, qos, false, 1)
    },
  }
}

describe('from sessions to topics and queues', () => {
  it('stores a message of any QoS once, with its key and tag, and without system properties', async (t) => {
    const test = withOrders(t)
    const { publish } = device(test)
    const headers = { region: 'eu', DELAY: '5', TAGS: 'forged', 'x-key': 'forged' }
    for (const qos of [0, 1, 2, 2] as const)
      assert.equal(publish('orders/paid/card', `${qos}`, qos, { headers }), 'accepted')
    for (const name of ['missing/a', 'orders.paid', 'rmq_sys_wheel_timer'])
      assert.equal(publish(name, 'x'), 'noSubscribers')
    await test.pass(0)
    assert.deepEqual(await test.fixture.bodies('orders'), ['0', '1', '2'])
    const shown = [...((await test.fixture.messages('orders'))[0]?.properties ?? [])].filter(
      ([name]) => !name.startsWith('TERN_'),
    )
    assert.deepEqual(Object.fromEntries(shown), { KEYS: 'orders/paid/card', TAGS: 'paid.card', region: 'eu' })
  })

  it('converts names and heads, also for dead letters, and counts a name that is too long', async (t) => {
    const test = withOrders(t)
    test.queue('dead')
    test.queue('q', { 'x-message-ttl': 0, 'x-dead-letter-exchange': 'amq.fanout' })
    test.bind('amq.fanout', 'dead')
    test.bind('amq.topic', 'q', '#')
    const { publish } = device(test)
    for (const name of ['a/b/c', 'a.b/c', '$own/a', 'é'.repeat(128)]) publish(name, 'x')
    await test.pass(1000)
    assert.deepEqual(
      (await test.messages('dead')).map(({ format, key }) => `${format} ${key}`),
      ['1 a.b.c', '1 a/b.c'],
    )
    assert.equal(test.broker.queues.totals.unroutable, 1)
  })

  it('follows the first mapping, and only mappings while topics are open', async (t) => {
    const test = withOrders(t)
    test.fixture.topic('all', 1)
    test.broker.feature(bridgeModel).sessions.mappings = readMappings('a=b/# = missing; +/up=all;') ?? []
    for (const hasOpenTopics of [false, true])
      for (const name of ['a=b/up', 'd7/up', 'orders/up', 'orders/down'])
        device(test, 'none', { hasOpenTopics }).publish(name, name)
    await test.pass(0)
    assert.deepEqual(
      (await test.fixture.messages('all')).map(({ properties }) => properties.get('TAGS')),
      ['d7.up', 'd7.up', 'orders.up'],
    )
    assert.deepEqual(await test.fixture.bodies('orders'), ['orders/up', 'orders/down'])
    assert.equal(test.broker.queues.totals.unroutable, 3)
    for (const text of ['a', '=a', 'a=', 'a#=b', 'a=b c', '$share/g/a=b'])
      assert.equal(readMappings(text), undefined, text)
  })

  it('counts the messages that stay away from an open topic or exchange', (t) => {
    const test = withOrders(t)
    test.subscribe('q', 'bound.#')
    const { publish } = device(test, 'none', { hasOpenTopics: true, mayUseExchange: never })
    for (const [count, name] of ['own/a', 'orders/a', 'bound/a'].entries()) {
      publish(name, 'x')
      assert.equal(test.broker.queues.totals.unroutable, count, name)
    }
  })

  it('gives nobody a message that a topic or a stream refuses', async (t) => {
    const test = withOrders(t)
    test.subscribe('q', '#')
    test.queue('s', { 'x-queue-type': 'stream' })
    test.bind('amq.topic', 's', '#')
    const { got, publish } = device(test, '#')
    assert.equal(device(test, 'none', { mayUseTopic: never }).publish('orders', 'x'), 'denied')
    for (const topic of ['amq%stream%s', 'orders']) {
      test.broker.policies.set(topic, new Map([['max.message.bytes', '3']]))
      assert.throws(() => publish('orders', 'long'), new RegExp(`3 of topic ${topic}`))
    }
    assert.deepEqual([await got(), await test.bodies('q'), await test.fixture.bodies('orders')], [[], [], []])
  })

  it('reports the sync that a topic or a quorum queue needs', (t) => {
    const test = withOrders(t)
    test.broker.policies.set('orders', new Map([['flush.messages', '1']]))
    test.queue('q', { 'x-queue-type': 'quorum' })
    test.bind('amq.topic', 'q', 'safe')
    const { client, publish } = device(test)
    assert.deepEqual(
      ['orders', 'safe', 'a'].map((name) => publish(name, 'x') && syncNeedOf(client.outcome)),
      [1, true, false],
    )
    const needOfRepeated = (name: string) => {
      client.release(1)
      return publish(name, 'x', 2) && publish(name, 'x', 2) && syncNeedOf(client.outcome)
    }
    assert.deepEqual(['orders', 'safe'].map(needOfRepeated), [1, true])
  })

  it('reaches only the subscribers of its topic without a permission for the exchange', async (t) => {
    const test = withOrders(t)
    for (const key of ['#', 'orders.#', 'a']) test.subscribe(key, key)
    for (const name of ['orders', 'a']) device(test, 'none', { mayUseExchange: never }).publish(name, name)
    assert.deepEqual(
      [await test.bodies('#'), await test.bodies('a'), await test.bodies('orders.#')],
      [[], [], ['orders']],
    )
  })
})

describe('from topics and the exchange to sessions', () => {
  it('gives new records to the filters that name the topic, with escaped tags', async (t) => {
    const test = withOrders(t)
    await test.fixture.send({ topic: 'orders', body: 'old' })
    const devices = ['orders/#', '$share/g/orders/#', '#', '+/a/#'].map((filter) => device(test, filter))
    for (const TAGS of ['', 'a.b/c', 'c+#', 'c%2B', 'c\n', 'x'.repeat(300)])
      test.fixture.put({ topic: 'orders', body: 'x', properties: { TAGS } })
    const all = ['', '/a/b.c', '/c%2B%23', '/c%252B', `/${'x'.repeat(300)}`].map(
      (rest) => `orders${rest} 1 x`,
    )
    for (const [index, { got }] of devices.entries()) assert.deepEqual(await got(), index < 2 ? all : [])
    assert.equal(sessionsOf(test).totals.unmappedNames, 1)
  })

  it('keeps the feed while a binding or a filter wants it', async (t) => {
    const test = new TestBridge(t)
    const send = (body: string) => test.fixture.send({ topic: 'orders', body })
    const { client, got } = device(test, 'orders')
    test.fixture.topic('orders', 1)
    test.queue('q')
    test.fixture.put({ topic: 'orders', body: 'a' })
    test.host.bindings.remove(test.bind('amq.topic', 'q', 'orders'), OPERATOR)
    await send('b')
    const binding = test.bind('amq.topic', 'q', 'orders')
    client.unsubscribe('orders')
    await send('c')
    test.host.bindings.remove(binding, OPERATOR)
    await send('d')
    client.subscribe('orders', OPTIONS)
    await send('e')
    assert.deepEqual(
      [await got(), await test.bodies('q')],
      [['orders 1 a', 'orders 1 b', 'orders 1 e'], ['c']],
    )
  })

  for (const [limits, expected] of [
    [{}, 'exchange both topic'],
    [{ mayUseExchange: never }, 'both topic'],
    [{ mayUseTopic: never }, 'exchange both'],
    [{ mayUseExchange: never, hasOpenTopics: true }, ''],
  ] as const)
    it(`applies the permissions of the origin: ${Object.keys(limits).join() || 'all'}`, async (t) => {
      const test = new TestBridge(t)
      const { client, got } = device(test, 'orders', limits)
      assert.equal(test.send('amq.topic', 'orders', 'exchange'), 'mayUseExchange' in limits ? 0 : ROUTED)
      test.fixture.topic('orders', 1)
      test.send('amq.topic', 'orders', 'both')
      test.fixture.put({ topic: 'orders', body: 'topic' })
      assert.equal((await got()).join(' ').replaceAll('orders 1 ', ''), expected)
      assert.equal(
        client.subscribe('$share/g/orders/a', OPTIONS),
        'mayUseTopic' in limits ? 'denied' : 'granted',
      )
    })

  it('lets no key pose as a name of the broker', (t) => {
    const test = withOrders(t)
    device(test, '$SYS/#')
    assert.equal(test.publish('amq.topic', '$SYS.broker.version'), 0)
  })
})

describe('a topic with dots in its Kafka name', () => {
  it('gives each message once to the subscribers of either spelling', async (t) => {
    const test = new TestBridge(t)
    test.fixture.topic('shop%orders', 1)
    await test.fixture.send({ topic: 'shop%orders', body: 'old' })
    const devices = ['shop.orders', 'shop%orders'].map((level) => ({ level, ...device(test, `${level}/#`) }))
    const words = ['shop/orders', 'shop%orders']
    for (const word of [...words, 'shop.orders']) test.subscribe(word, `${word}.#`)
    for (const { level, publish } of devices) publish(`${level}/v1.2`, level)
    for (const word of words) test.send('amq.topic', `${word}.v1/2`, `key ${word}`)
    test.fixture.put({ topic: 'shop%orders', body: 'record', properties: { TAGS: 'v1/2' } })
    const bodies = ['key shop%orders', 'key shop/orders', 'record', 'shop%orders', 'shop.orders']
    for (const { got, level } of devices)
      assert.deepEqual(
        (await got()).toSorted(),
        bodies.map((body) => `${level}/v1.2 1 ${body}`),
      )
    for (const word of words)
      assert.deepEqual(
        (await test.messages(word)).map((each) => `${each.key} ${textOf(each)}`).sort(),
        bodies.map((body) => `${word}.v1/2 ${body}`),
      )
    assert.deepEqual(await test.bodies('shop.orders'), [])
    const tags = (await test.fixture.messages('shop%orders')).map(({ properties }) => properties.get('TAGS'))
    assert.deepEqual(tags.slice(1), Array(5).fill('v1/2'))
  })

  it('needs the permission for the topic under either spelling', async (t) => {
    const test = new TestBridge(t)
    const { got } = device(test, 'shop.orders/#', { mayUseTopic: (topic) => topic !== 'shop%orders' })
    test.subscribe('q', 'shop/orders.#', STRANGER)
    test.fixture.topic('shop%orders', 1)
    device(test).publish('shop%orders/a', 'x')
    test.fixture.put({ topic: 'shop%orders', body: 'x' })
    assert.deepEqual([await got(), await test.bodies('q')], [[], []])
  })

  it('feeds a binding of an older release only after a user with the permission has repeated it', async (t) => {
    const test = new TestBridge(t)
    test.fixture.topic('shop%orders', 1)
    test.subscribe('new', 'shop/orders.#')
    // 0.12.0 has checked another name, and stored nothing about it
    t.mock.method(test.broker.feature(bridgeModel), 'checkBinding', () => undefined)
    test.subscribe('old', 'shop/orders.#')
    await test.pass(100)
    await test.crash()
    Object.assign(test.broker.settings, { hasUsers: true })
    for (const body of ['missing', 'denied', 'allowed']) {
      const login = { topicPermission: () => body }
      test.subscribe('old', 'shop/orders.#', Object.assign<object, Actor, object>({}, OPERATOR, { login }))
      await test.fixture.send({ topic: 'shop%orders', body })
      await test.pass(100)
    }
    assert.deepEqual(await test.bodies('old'), ['allowed'])
    assert.deepEqual(await test.bodies('new'), ['missing', 'denied', 'allowed'])
  })

  it('builds no id for a binding while none is barred', (t) => {
    const test = new TestBridge(t)
    test.subscribe('q', 'shop/orders.#')
    for (const key of ['orders.#', 'shop/orders.#']) {
      const binding = {
        ...({ source: 'amq.topic', kind: 'queue', destination: 'q', key } as const),
        get arguments(): never {
          return assert.fail('the id was built')
        },
      }
      assert.equal(test.broker.feature(bridgeModel).isBarred(binding), false)
    }
  })

  it('gives no binding an MQTT name that is too long for a key', async (t) => {
    const test = new TestBridge(t)
    test.fixture.topic('shop%orders', 1)
    test.broker.policies.set('shop%orders', new Map([['ternmq.mqtt.name', 'key']]))
    test.subscribe('q', 'shop/orders.#')
    const { got, publish } = device(test, 'shop.orders/#')
    for (const body of ['short', 'x'.repeat(260)]) {
      publish(`shop%orders/secret/${body}`, body)
      test.fixture.put({ topic: 'shop%orders', body, properties: { KEYS: `shop.orders/secret/${body}` } })
    }
    assert.equal((await got()).length, 4)
    assert.deepEqual(await test.bodies('q'), ['short', 'short'])
  })

  it('keeps a routed message from the feed of its group, unless the other spelling has subscribers', (t) => {
    const isDone = (test: TestBridge, key: string, group = test.broker.settings.brokerName): boolean => {
      const { access, topicFeeds } = test.broker.feature(bridgeModel)
      t.mock.getter(access, 'mark', () => `@${test.broker.settings.brokerName}`)
      return isDoneFor(topicFeeds.markFor('shop%orders', key), group, 'shop%orders')
    }
    const test = new TestBridge(t)
    test.subscribe('q', 'shop/orders.#')
    assert.equal(isDone(test, 'shop/orders.a'), false, 'an older release can still open the store')
    test.broker.store.features.upgrade(12)
    assert.equal(isDone(test, 'shop/orders.a'), true)
    assert.equal(isDone(test, 'shop/orders.a', 'other'), false)
    assert.equal(isDone(test, 'shop%orders.a'), false)
    assert.equal(isDone(atLevel11(t), 'shop/orders.a'), false)
  })

  it('gives either spelling the records of a topic that was created during a takeover', async (t) => {
    const test = new TestBridge(t)
    test.broker.store.features.upgrade(12)
    test.subscribe('q', 'shop/orders.#')
    t.mock.method(test.broker.feature(bridgeModel).topicFeeds, 'update', () => undefined)
    test.fixture.topic('shop%orders', 1)
    await test.fixture.send({ topic: 'shop%orders', body: 'first' })
    await test.pass(100)
    assert.deepEqual(await test.bodies('q'), [])
    await test.crash()
    await test.pass(100)
    assert.deepEqual(await test.bodies('q'), ['first'])
  })

  it('gives no old records to a subscription that an older release has stored', async (t) => {
    const test = atLevel11(t)
    test.fixture.topic('shop%orders', 1)
    const sessions = sessionsOf(test)
    // without the bridge, the filter starts no feed, as in 0.12.0
    sessions.bridge = undefined
    device(test, 'shop.orders').client.end('normal')
    await test.fixture.send({ topic: 'shop%orders', body: 'old' })
    await test.pass(100)
    await test.crash()
    const { got } = device(test, 'shop.orders')
    await test.fixture.send({ topic: 'shop%orders', body: 'new' })
    assert.deepEqual(await got(), ['shop.orders 1 new'])
  })
})

describe('the MQTT settings of a topic', () => {
  const put = (test: TestBridge, body: string, properties: Record<string, string>) =>
    test.fixture.put({ topic: 'orders', body, properties })
  const set = (test: TestBridge, name: string, value: string) =>
    test.broker.policies.set('orders', new Map([[`ternmq.mqtt.${name}`, value]]))

  it('need feature level 12, unless they have their defaults', (t) => {
    const [old, test] = [atLevel11(t), withOrders(t)]
    const check = ({ broker }: TestBridge, name: string, value: string) =>
      checkTopicRules(broker.store.features, undefined, new Map([[`ternmq.mqtt.${name}`, value]]))
    assert.throws(() => check(old, 'name', 'key'), /ternmq.mqtt.name=key needs feature level 12/)
    assert.throws(() => check(old, 'retain', 'all'), /ternmq.mqtt.retain=all needs feature level 12/)
    check(old, 'retain', 'none')
    check(test, 'retain', 'all')
    set(test, 'retain', 'all')
    assert.ok(test.broker.store.features.state.used.includes('topic-rules'))
  })

  it('let a key name a device, but nothing outside the topic', async (t) => {
    const test = withOrders(t)
    const [own, other] = [device(test, 'orders/#'), device(test, 'other/#')]
    for (const key of ['orders', 'orders.#']) test.subscribe(key, key)
    put(test, 'off', { KEYS: 'orders/d1' })
    await test.pass(100)
    set(test, 'name', 'key')
    put(test, 'key', { KEYS: 'orders/d.1', TAGS: 'a' })
    put(test, 'tag', { KEYS: 'other/d1', TAGS: 'a' })
    for (const KEYS of ['other/d1', 'orders/+']) put(test, 'none', { KEYS })
    assert.deepEqual(await own.got(), ['orders 1 off', 'orders/d.1 1 key', 'orders/a 1 tag'])
    assert.deepEqual([await other.got(), await test.bodies('orders')], [[], ['off']])
    assert.deepEqual(
      (await test.messages('orders.#')).map(({ key }) => key),
      ['orders', 'orders.d/1', 'orders.a', 'orders', 'orders'],
    )
    assert.equal(sessionsOf(test).totals.unmappedNames, 4)
  })

  it('retain new records without a subscriber, across a crash, and for readers of the topic only', async (t) => {
    const test = withOrders(t)
    test.hosts.formats.add(FORMAT)
    put(test, 'old', { TAGS: 'old', 'x-retain': 'true' })
    await test.pass(100)
    set(test, 'retain', 'header')
    for (const [TAGS, body] of [
      ['a', '1'],
      ['a', '2'],
    ] as const)
      put(test, body, { TAGS, 'x-retain': 'true' })
    put(test, 'passing', { TAGS: 'c' })
    await test.pass(100)
    await test.crash()
    assert.deepEqual(await device(test, 'orders/#').got(), ['orders/a 1 2'])
    assert.deepEqual(await device(test, '#', { mayUseTopic: never }).got(), [])
    assert.ok(sessionsOf(test).reports.isRetainedRecord('orders/a'))
  })

  it('retain nothing beyond the limit, or while only MQTT is protected', async (t) => {
    const test = withOrders(t)
    const [{ got }, sessions] = [device(test, 'orders/#'), sessionsOf(test)]
    sessions.limits = { ...sessions.limits, retainedMax: 1 }
    set(test, 'retain', 'all')
    for (const TAGS of ['a', 'b']) put(test, 'x', { TAGS })
    await test.pass(100)
    test.broker.feature(bridgeModel).sessions.isGuarded = () => true
    put(test, 'forged', { TAGS: 'a' })
    assert.equal((await got()).length, 3)
    assert.deepEqual(await device(test, 'orders/a').got(), ['orders/a 1 x'])
    assert.deepEqual([sessions.counts.retained, sessions.totals.refused.overLimit], [1, 1])
  })
})

describe('a message that crosses', () => {
  for (const hasTopic of [true, false])
    it(`shares its body, and is once in each destination, ${hasTopic ? 'with' : 'without'} a topic`, async (t) => {
      const test = hasTopic ? withOrders(t) : new TestBridge(t)
      const bodies = [
        'of a device',
        'of a channel',
        'of commit 1',
        'of commit 2',
        ...(hasTopic ? ['of a producer'] : []),
      ]
      test.subscribe('q', 'orders')
      device(test, 'orders').client.end('normal')
      device(test).publish('orders', 'of a device')
      test.send('amq.topic', 'orders', 'of a channel')
      const routes = bodies.slice(2, 4).map((body) => {
        const message = testMessage('amq.topic', ['orders'])
        message.setBody(Buffer.from(body))
        return test.host.publisher.route(message)
      })
      test.host.publisher.storeAll(routes, OPERATOR)
      await test.pass(0)
      if (hasTopic) await test.fixture.send({ topic: 'orders', body: 'of a producer' })
      await test.pass(100)
      await test.crash()
      await test.pass(100)
      // a record that is atomic with its entry is held first
      assert.deepEqual(bodies.map(test.copiesOf, test), hasTopic ? [1, 1, 2, 2, 1] : [1, 1, 1, 1])
      if (hasTopic) assert.deepEqual(await test.fixture.bodies('orders'), bodies)
      test.broker.deletions.deleteTopic('orders')
      await sortEarly(test.fixture)
      assert.deepEqual(await test.bodies('q'), bodies)
      assert.deepEqual(
        await device(test, 'orders').got(),
        bodies.map((body) => `orders 1 ${body}`),
      )
    })

  it('reaches all destinations or none when the store becomes busy', async (t) => {
    const test = new TestBridge(t, { memoryBytes: 2_000_000 })
    test.fixture.topic('orders', 1)
    test.subscribe('q', '#')
    device(test, '#').client.end('normal')
    const [{ publish }, body] = [device(test), 'x'.repeat(20_000)]
    let count = 0
    for (const send of [() => publish('orders', body), () => test.send('amq.topic', 'other', body)]) {
      assert.throws(
        () => {
          for (; count < 300; count++) send()
        },
        { kind: 'busy' },
      )
      await test.pass(11_000)
    }
    assert.deepEqual(
      [test.queue('q').published, test.broker.feature(mqttModel).sessions.reports.session('#')?.backlog],
      [count, count],
    )
  })
})
