import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MqError } from '../../../base/errors.ts'
import { bridgeModel } from '../../bridge/model/topic-bridge.ts'
import { mqttModel } from '../model/mqtt-model.ts'
import type { Properties } from './codec/properties.ts'
import { TestMqtt } from './test-kit/test-mqtt.ts'

const WILL = { topic: 'will', payload: 'gone' }
const PERSISTENT = { clientId: 'p', isCleanStart: false, properties: { sessionExpiry: 600 } }
const SYNC = { store: { flushDiskType: 'SYNC_FLUSH' } } as const

describe('the MQTT gateway', () => {
  for (const level of [3, 4, 5] as const)
    it(`passes each QoS at level ${level}, and resends with the same packet id`, async (t) => {
      const mqtt = await TestMqtt.open(t)
      const old = await mqtt.subscriber('a/+', { ...PERSISTENT, level })
      const publisher = await mqtt.connect({ clientId: 'other', level })
      publisher.publish(...[0, 1, 2].map((qos) => ({ topic: `a/${qos}`, qos, packetId: qos })))
      publisher.ack('pubrel', 2)
      await mqtt.expect(publisher, 'puback', 'pubrec', 'pubcomp')
      await mqtt.expect(old, 'publish a/0', 'publish a/1', 'publish a/2')
      old.ack('puback', old.packets.at(-2)?.packetId ?? 0)
      const { packetId = 0 } = old.packets.at(-1) ?? {}
      const client = await mqtt.connect({ ...PERSISTENT, level }, 'publish a/2')
      await mqtt.expect(old, ...(level === 5 ? ['disconnect 0x8e'] : []), 'closed')
      const [connack, resent] = client.packets
      assert.deepEqual(
        [connack?.isResumed, resent?.isDuplicate, resent?.packetId],
        [level > 3, true, packetId],
      )
      client.ack('pubrec', packetId)
      await mqtt.expect(client, 'pubrel')
    })

  it('forwards properties, with the remaining expiry and the subscription identifier', async (t) => {
    const mqtt = await TestMqtt.open(t)
    const client = await mqtt.connect()
    const properties: Properties = {
      contentType: 'é',
      messageExpiry: 10,
      user: [
        ['b', '1'],
        ['a', ''],
        ['b', '2'],
      ],
    }
    client.publish({
      topic: 'a',
      payload: 'x',
      isRetained: true,
      properties: { ...properties, topicAlias: 1 },
    })
    await mqtt.clock.advance(3500)
    client.subscribe('a', 0, { subscriptionId: 2 ** 28 - 1 })
    await mqtt.expect(client, 'suback', 'publish a x')
    assert.deepEqual(client.packets.at(-1)?.properties, {
      ...properties,
      messageExpiry: 7,
      subscriptionId: 2 ** 28 - 1,
    })
    client.publish({ topic: 'a', properties })
    await mqtt.expect(client, 'publish a')
    assert.equal(client.packets.at(-1)?.properties.messageExpiry, 10)
  })

  it('uses aliases in both directions, and defines none in a packet that is too large', async (t) => {
    const mqtt = await TestMqtt.open(t, { mqtt: { mqttSentAliasesMax: 9 } })
    const client = await mqtt.subscriber('+', { properties: { topicAliasMaximum: 1, maximumPacketSize: 64 } })
    const aliased = { topic: '', properties: { topicAlias: 7 } }
    client.publish({ ...aliased, topic: 'a', payload: Buffer.alloc(64) }, aliased, { topic: 'b' }, aliased)
    await mqtt.expect(client, 'publish a', 'publish b', 'publish')
    assert.deepEqual(
      client.packets.slice(2).map(({ properties }) => properties.topicAlias),
      [1, undefined, 1],
    )
    assert.equal(mqtt.test.broker.feature(mqttModel).sessions.totals.dropped.tooLarge, 1)
  })

  it('gives a bridge the retain flag, and not its own messages', async (t) => {
    const mqtt = await TestMqtt.open(t)
    const [bridge, other] = [await mqtt.subscriber('#', { level: 4, isBridge: true }), await mqtt.connect()]
    bridge.publish({ topic: 'own' })
    other.publish({ topic: 'a', payload: 'x', isRetained: true })
    await mqtt.expect(bridge, 'publish a x')
    assert.ok(bridge.packets.at(-1)?.isRetained)
  })

  it('reports what it has chosen in CONNACK', async (t) => {
    const mqtt = await TestMqtt.open(t, {
      mqtt: { mqttKeepAliveSecondsMax: 60, mqttSessionExpirySecondsMax: 5 },
    })
    for (const [keepAliveSeconds, expected] of [
      [0, 60],
      [30, undefined],
      [120, 60],
    ] as const) {
      const { packets } = await mqtt.connect({ keepAliveSeconds, properties: { sessionExpiry: 6 } })
      const { assignedClientId, serverKeepAlive, sessionExpiry } = packets[0]?.properties ?? {}
      assert.deepEqual([assignedClientId?.length, serverKeepAlive, sessionExpiry], [23, expected, 5])
    }
  })

  it('closes silent connections, unless they have no keep-alive', async (t) => {
    const mqtt = await TestMqtt.open(t)
    const [mute, watcher] = [await mqtt.dial(), await mqtt.subscriber('will')]
    const client = await mqtt.connect({ keepAliveSeconds: 10, will: WILL })
    for (let round = 0; round < 10; round++) {
      await mqtt.pass(14)
      client.send('pingreq')
      await mqtt.expect(client, 'pingresp')
    }
    await mqtt.pass(17)
    await mqtt.expect(client, 'disconnect 0x8d', 'closed')
    await mqtt.expect(watcher, 'publish will gone')
    await mqtt.expect(mute, 'closed')
  })

  it('handles all packets of a client that does not wait for CONNACK', async (t) => {
    const mqtt = await TestMqtt.open(t, SYNC)
    const watcher = await mqtt.subscriber('#')
    for (const code of [0, 4]) {
      const client = await mqtt.dial()
      client.connect({ will: WILL })
      client.publish({ topic: 'a' })
      client.send('disconnect', Buffer.of(code))
      client.connection.end()
      await mqtt.expect(watcher, 'publish a', ...(code === 4 ? ['publish will gone'] : []))
    }
    assert.equal(mqtt.gateway.connectionCount, 1)
  })

  it('acknowledges after the sync, also while it drains, and then publishes no will', async (t) => {
    const mqtt = await TestMqtt.open(t, SYNC)
    const [client] = [await mqtt.connect({ will: WILL }), await mqtt.subscriber('#', PERSISTENT)]
    const release = mqtt.holdSyncs()
    client.publish({ topic: 'a', qos: 1 })
    client.send('pingreq')
    await mqtt.expect(client, 'pingresp')
    const drained = mqtt.gateway.drain()
    await mqtt.expect(client)
    release()
    await mqtt.expect(client, 'puback', 'disconnect 0x8b', 'closed')
    await mqtt.clock.advanceUntilSettled(drained, 1000)
    assert.equal(mqtt.test.broker.feature(mqttModel).sessions.totals.wills, 0)
  })

  it('closes a connection instead of acknowledging what is not stored in time', async (t) => {
    const mqtt = await TestMqtt.open(t, SYNC)
    const client = await mqtt.connect()
    t.after(mqtt.holdSyncs())
    client.publish({ topic: 'a', payload: 'x', qos: 1, isRetained: true })
    await mqtt.pass(10)
    await mqtt.expect(client, 'disconnect 0x89', 'closed')
  })

  it('refuses clients at a slave, and lets them wait while the sessions load', async (t) => {
    const mqtt = await TestMqtt.open(t)
    const { queues, role } = mqtt.test.broker
    const [early, refused] = [await mqtt.dial(), await mqtt.dial()]
    const loading = t.mock.getter(queues, 'isServing', () => false)
    early.connect()
    await mqtt.pass(2)
    await mqtt.expect(early)
    loading.mock.restore()
    await mqtt.pass(1)
    await mqtt.expect(early, 'connack')
    Object.assign(role, { isSlave: true })
    refused.connect()
    await mqtt.expect(refused, 'connack 0x9c', 'closed')
  })

  it('warns if it is the only port with a login', async (t) => {
    for (const mqttAllowAnonymous of ['auto', 'false'] as const) {
      const mqtt = await TestMqtt.open(t, { mqtt: { mqttAllowAnonymous } })
      await mqtt.pass(1)
      assert.equal(mqtt.gateway.warning !== undefined, mqttAllowAnonymous === 'false')
    }
  })

  it('ends no connection of MQTT 5 if a topic refuses a message', async (t) => {
    const mqtt = await TestMqtt.open(t)
    t.mock.method(mqtt.test.broker.feature(bridgeModel).sessions, 'onPublish', () => {
      throw new MqError('messageIllegal', 'the body is too large')
    })
    for (const level of [4, 5] as const) {
      const client = await mqtt.connect({ level })
      client.publish({ topic: 'a' }, { topic: 'a', qos: 1 })
      await mqtt.expect(client, level === 5 ? 'puback 0x83' : 'closed')
    }
    assert.equal(mqtt.test.broker.feature(mqttModel).sessions.totals.refused.invalid, 3)
  })

  it('publishes the values of $SYS when they change, and lets no client do so', async (t) => {
    const mqtt = await TestMqtt.open(t)
    const [client, topic] = [await mqtt.connect(), '$SYS/broker/clients/connected']
    await mqtt.pass(1)
    client.publish({ topic, qos: 1 })
    client.subscribe(topic)
    await mqtt.expect(client, 'puback 0x87', 'suback', `publish ${topic} 1`)
    await mqtt.connect()
    await mqtt.pass(30)
    await mqtt.expect(client, `publish ${topic} 2`)
  })

  it('writes once to each socket for a burst [sweep]', async (t) => {
    const mqtt = await TestMqtt.open(t)
    const accept = t.mock.method(mqtt.gateway, 'accept')
    const [publisher] = [
      await mqtt.connect(),
      await mqtt.subscriber('a'),
      await mqtt.subscriber('a', PERSISTENT),
    ]
    const writes = accept.mock.calls.map(({ arguments: [socket] }) => t.mock.method(socket, 'write'))
    publisher.publish(...[1, 2, 3].map((packetId) => ({ topic: 'a', qos: 1, packetId })))
    await mqtt.expect(publisher, 'puback', 'puback', 'puback')
    assert.deepEqual(
      writes.map(({ mock }) => mock.callCount()),
      [1, 1, 1],
    )
  })
})
