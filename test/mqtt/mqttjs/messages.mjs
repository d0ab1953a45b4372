import assert from 'node:assert/strict'
import { until } from '#ternmq/test/harness/eventually.ts'
import { fields } from './device.mjs'
import { atLevels, numbers, PERSISTENT } from './scene.mjs'

const TOPICS = ['a', 'a/', 'a/b', 'a//c', 'a/b/c', 'a.b/c', 'A/b', 'a/*', '温度/ü b']
const MATCHES = {
  '#': TOPICS,
  '+': ['a'],
  'a/#': ['a', 'a/', 'a/b', 'a//c', 'a/b/c', 'a/*'],
  'a/+': ['a/', 'a/b', 'a/*'],
  'a/+/c': ['a//c', 'a/b/c'],
  'a.b/c': ['a.b/c'],
  'a/*': ['a/*'],
  '温度/+': ['温度/ü b'],
}

export const messageChecks = {
  ...atLevels([3, 4, 5], {
    async qos(s) {
      const device = await s.connect()
      for (const granted of [0, 1, 2]) {
        await device.subscribe(`${granted}`, { qos: granted })
        for (const qos of [0, 1, 2]) await device.publish(`${granted}`, '', { qos })
        assert.deepEqual(
          fields(await device.only(3), 'qos'),
          [0, 1, 2].map((qos) => `${Math.min(qos, granted)}`),
        )
      }
    },

    async shared(s) {
      const join = (group, options) => s.subscriber(`$share/${group}/${s.topic('+')}`, options)
      await s.publish('job', 'retained messages are not shared', { retain: true })
      const [first, second, other] = [await join('a'), await join('a', PERSISTENT), await join('b')]
      const shares = [[], []]
      for (const [at, { client }] of [first, second].entries())
        client.on('message', (_, payload) => shares[at].push(`${payload}`))
      await s.publish('job', numbers(20))
      await other.gets(numbers(20))
      await until(() => shares.flat().length >= 20)
      assert.deepEqual(shares.flat().sort(), numbers(20).sort())
      assert.ok(shares.every((share) => share.length > 0))
    },
  }),

  async filters(s) {
    const publisher = await s.connect()
    const subscribeAll = () => Promise.all(Object.keys(MATCHES).map((filter) => s.subscriber(filter)))
    const live = await subscribeAll()
    for (const topic of TOPICS) await publisher.publish(topic, topic, { retain: true })
    const late = await subscribeAll()
    for (const [at, topics] of Object.values(MATCHES).entries()) {
      await live[at].gets(topics)
      assert.deepEqual(fields(await late[at].only(topics.length), 'topic').sort(), topics.toSorted())
    }
  },

  async unsubscribe(s) {
    const device = await s.subscriber(['a', 'b'])
    assert.deepEqual((await device.unsubscribe('a')).granted, [0])
    assert.deepEqual((await device.unsubscribe('a')).granted, [0x11])
    for (const topic of 'ab') await device.publish(topic, topic)
    await device.gets(['b'])
  },

  async 'overlap-has-highest-qos'(s) {
    for (const [exact, wide] of [
      [2, 0],
      [0, 2],
    ]) {
      const device = await s.connect({ protocolVersion: 4 })
      await device.subscribe('a', { qos: exact })
      await device.subscribe('#', { qos: wide })
      await device.publish('a', 'once', { qos: 2 })
      assert.equal((await device.gets(['once']))[0].qos, s.traits.overlapHasHighestQos ? 2 : exact)
    }
  },

  async 'overlap-with-identifiers'(s) {
    const live = await s.connect()
    const offline = await s.connect(PERSISTENT)
    for (const device of [live, offline]) {
      await device.subscribe('a', { properties: { subscriptionIdentifier: 1 } })
      await device.subscribe('+', { qos: 1, properties: { subscriptionIdentifier: 268_435_455 } })
    }
    await offline.end()
    await s.publish('a', 'twice', { qos: 2 })
    for (const device of [live, await s.connect(PERSISTENT)])
      assert.deepEqual(fields(await device.only(2), 'subscriptionIdentifier', 'qos').sort(), [
        '1 2',
        '268435455 1',
      ])
  },

  async 'no-local'(s) {
    const device = await s.connect()
    await device.subscribe('a', { nl: true })
    await device.publish('a', 'own')
    await s.publish('a', 'other')
    await device.gets(['other'])
  },

  async properties(s) {
    const properties = {
      payloadFormatIndicator: true,
      contentType: 'text/plain',
      responseTopic: 'reply/here',
      correlationData: Buffer.from([0, 255]),
      userProperties: { __proto__: null, z: ['2', '1'], a: 'ü' },
    }
    const [live, older] = [await s.subscriber('a'), await s.subscriber('a', { protocolVersion: 4 })]
    await (await s.subscriber('a', PERSISTENT)).end()
    await s.publish('a', 'text', { retain: true, properties })
    await older.gets(['text'])
    for (const device of [live, await s.connect(PERSISTENT), await s.subscriber('a')])
      assert.deepEqual((await device.gets(['text']))[0].properties, properties)
  },

  async 'topic-aliases'(s) {
    const device = await s.subscriber('+', { properties: { topicAliasMaximum: 2 } })
    const publisher = await s.connect({ autoAssignTopicAlias: true })
    const topics = [...'aabacdcab']
    for (const topic of topics) await publisher.publish(topic, topic)
    assert.deepEqual(fields(await device.gets(topics), 'topic'), topics)
  },

  async 'slow-subscriber'(s) {
    const devices = [await s.subscriber('a'), await s.subscriber('a', PERSISTENT)]
    for (const { client } of devices) client.stream.pause()
    const publisher = await s.connect({ protocolVersion: 4 })
    const texts = numbers(1500).map((number) => number.padEnd(1000))
    await Promise.all(texts.map((text) => publisher.publish('a', text)))
    for (const device of devices) {
      device.client.stream.resume()
      await device.gets(texts)
    }
  },
}
