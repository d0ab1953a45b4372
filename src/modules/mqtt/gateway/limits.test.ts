import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { mqttModel } from '../model/mqtt-model.ts'
import { connectPacket, publishPacket } from './test-kit/client-packets.ts'
import type { TestMqttClient } from './test-kit/test-client.ts'
import { TestMqtt } from './test-kit/test-mqtt.ts'

const MIB = 2 ** 20
const LARGE = Buffer.alloc(MIB / 2, 'abcdefg')
const PERSISTENT = { clientId: 'p', properties: { sessionExpiry: 600 } }

const hex = (text: string): Buffer => Buffer.from(text.replaceAll(' ', ''), 'hex')

const BAD_PACKETS: Readonly<Record<string, readonly [code: string, packet: Buffer]>> = {
  'type 0': ['0x81', hex('00 00')],
  'a length of five bytes': ['0x81', hex('30 80808080')],
  'QoS 3': ['0x81', publishPacket(5, { topic: 'a', qos: 3 })],
  'DUP at QoS 0': ['0x81', publishPacket(5, { topic: 'a', isDuplicate: true })],
  'U+0000': ['0x81', publishPacket(5, { topic: 'a\0' })],
  'a surrogate': ['0x81', hex('30 06 0003 eda080 00')],
  'a property of another packet': ['0x81', publishPacket(5, { topic: 'a', properties: { willDelay: 1 } })],
  'PUBREL without its flag': ['0x81', hex('60 02 0001')],
  'a ping with fields': ['0x81', hex('c0 01 00')],
  'reserved options': ['0x81', hex('82 07 0001 00 0001 61 40')],
  'a misplaced wildcard': ['0x81', hex('82 08 0001 00 0002 2361 00')],
  'a second CONNECT': ['0x82', connectPacket({})],
  AUTH: ['0x82', hex('f0 00')],
  'packet id 0': ['0x82', publishPacket(5, { topic: 'a', qos: 1, packetId: 0 })],
  'a repeated property': ['0x82', hex('30 08 0001 61 04 0100 0100')],
  'no filter': ['0x82', hex('82 03 0001 00')],
  'subscription identifier 0': ['0x82', hex('82 09 0001 02 0b00 0001 61 00')],
  'no topic': ['0x82', publishPacket(5, { topic: '' })],
  'an unknown alias': ['0x82', publishPacket(5, { topic: '', properties: { topicAlias: 1 } })],
  'a late session expiry': ['0x82', hex('e0 07 00 05 11 00000001')],
  'a wildcard in a topic': ['0x90', publishPacket(5, { topic: 'a/+' })],
  'alias 0': ['0x94', publishPacket(5, { topic: 'a', properties: { topicAlias: 0 } })],
  'an alias above the limit': ['0x94', publishPacket(5, { topic: 'a', properties: { topicAlias: 65 } })],
  'the length of a large packet': ['0x95', hex('30 ffffff7f')],
}

describe('bad input of an MQTT client', () => {
  it('ends its connection with the specified code, and publishes its will', async (t) => {
    const mqtt = await TestMqtt.open(t)
    const watcher = await mqtt.subscriber('#')
    for (const [what, [code, packet]] of Object.entries(BAD_PACKETS)) {
      const client = await mqtt.connect({ will: { topic: 'will' } })
      client.connection.write(Buffer.concat([packet, publishPacket(5, { topic: 'later' })]))
      await mqtt.expect(watcher, 'publish will')
      assert.deepEqual([what, ...client.take()], [what, `disconnect ${code}`, 'closed'])
    }
    assert.deepEqual([mqtt.errors, mqtt.counters.closed.topicAliasInvalid], [[], 2])
  })

  it('is refused in CONNECT in the form of its version', async (t) => {
    const mqtt = await TestMqtt.open(t)
    for (const [packet, ...replies] of [
      [hex('c0 00')],
      [hex('10 0c 0004 4d515454 04 03 0000 0000')],
      [hex('10 0d 0004 4d515454 05 03 0000 00 0000'), 'connack 0x81'],
      [hex('10 0c 0004 4d515454 06 02 0000 0000'), 'connack 0x1'],
      [connectPacket({ level: 3 }), 'connack 0x2'],
      [connectPacket({ level: 4, isCleanStart: false }), 'connack 0x2'],
      [connectPacket({ properties: { receiveMaximum: 0 } }), 'connack 0x82'],
      [connectPacket({ clientId: 'x'.repeat(1025) }), 'connack 0x85'],
      [connectPacket({ properties: { authenticationMethod: 'GS2-KRB5' } }), 'connack 0x8c'],
      [connectPacket({ will: { topic: '#' } }), 'connack 0x90'],
    ] as const) {
      const client = await mqtt.dial()
      client.connection.write(packet)
      await mqtt.expect(client, ...replies, 'closed')
    }
  })

  it('exceeds Receive Maximum only with unreleased messages', async (t) => {
    const mqtt = await TestMqtt.open(t, { mqtt: { mqttReceiveMax: 1 } })
    const client = await mqtt.connect()
    client.publish(...[1, 1, 2].map((qos, index) => ({ topic: 'a', qos, packetId: index + 1 })))
    client.ack('pubrel', 3)
    client.publish(...[4, 5].map((packetId) => ({ topic: 'a', qos: 2, packetId })))
    await mqtt.expect(
      client,
      'puback 0x10',
      'puback 0x10',
      'pubrec',
      'pubcomp',
      'pubrec',
      'disconnect 0x93',
      'closed',
    )
  })

  it('gets no positive acknowledgement beyond a limit', async (t) => {
    const mqtt = await TestMqtt.open(t, { mqtt: { mqttRetainedMax: 0 } })
    for (const level of [4, 5] as const) {
      const client = await mqtt.connect({ level })
      client.publish({ topic: 'a', payload: 'x', qos: 1, isRetained: true })
      await mqtt.expect(client, level === 5 ? 'puback 0x97' : 'closed')
    }
  })
})

describe('backpressure for MQTT clients', () => {
  it('lets large messages of many publishers and subscribers take turns [sweep]', async (t) => {
    const mqtt = await TestMqtt.open(t, { memory: { bufferBytes: 8 * MIB } })
    const clients: TestMqttClient[] = []
    while (clients.length < 24) clients.push(await mqtt.subscriber('0'))
    const packets = clients.map((_, index) => publishPacket(5, { topic: `${index}`, payload: LARGE, qos: 1 }))
    for (let at = 0; at < LARGE.length; at += 50_000) {
      for (const [index, packet] of packets.entries())
        clients[index]?.connection.write(packet.subarray(at, at + 50_000))
      await mqtt.clock.advance(5)
    }
    await mqtt.pass(2)
    assert.ok(
      clients.every(
        ({ packets }) => packets.length === 4 && packets.some(({ payload }) => LARGE.equals(payload)),
      ),
    )
    assert.deepEqual([mqtt.budget.memory.waitedCount > 0, mqtt.budget.memory.evictedCount], [true, 0])
  })

  it('closes nobody for a fan-out that is larger than the memory [sweep]', async (t) => {
    const mqtt = await TestMqtt.open(t, { memory: { bufferBytes: 4 * MIB } })
    const clients: TestMqttClient[] = []
    while (clients.length < 150) clients.push(await mqtt.subscriber('a'))
    for (const bytes of [10_000, 40_000, 200_000]) {
      clients[0]?.publish({ topic: 'a', payload: Buffer.alloc(bytes) })
      await mqtt.pass(1)
      assert.equal(
        clients.filter(({ packets }) => packets.at(-1)?.payload.length === bytes).length,
        150,
        `${bytes} bytes`,
      )
    }
    assert.equal(mqtt.budget.memory.evictedCount, 0)
  })

  it('keeps the messages for a subscriber that does not read on the disk [sweep]', async (t) => {
    const mqtt = await TestMqtt.open(t)
    const [slow, publisher] = [await mqtt.subscriber('#'), await mqtt.connect()]
    const topics = Array.from({ length: 20 }, (_, index) => `${index}`)
    slow.connection.pause()
    publisher.publish(...topics.map((topic) => ({ topic, payload: LARGE, qos: 1 })))
    await mqtt.pass(2)
    assert.ok(mqtt.budget.memory.usedBytes < 2 * MIB)
    slow.connection.resume()
    await mqtt.pass(2)
    assert.deepEqual(
      slow.packets.slice(2).map(({ topic }) => topic),
      topics,
    )
  })

  it('reads acknowledgements and pings while a publish waits for disk space', async (t) => {
    const mqtt = await TestMqtt.open(t, { mqtt: { mqttInFlightMax: 1 } })
    const [client, other] = [await mqtt.subscriber('#', PERSISTENT), await mqtt.connect()]
    other.publish({ topic: 'a', qos: 1 }, { topic: 'b', qos: 1 })
    await mqtt.expect(client, 'publish a')
    const free = await mqtt.fillDisk()
    for (const each of [client, other]) each.publish({ topic: 'c', qos: 1 })
    other.connection.end()
    client.send('pingreq')
    client.ack('puback', client.packets.at(-1)?.packetId ?? 0)
    await mqtt.pass(1)
    await mqtt.expect(client, 'pingresp', 'publish b')
    assert.deepEqual(
      [mqtt.counters.waiting, mqtt.counters.discarded, mqtt.gateway.connectionCount],
      [1, 1, 1],
    )
    await free()
    await mqtt.expect(client, 'puback')
    assert.equal(mqtt.counters.waiting, 0)
  })

  it('survives values of $SYS that a full disk cannot queue [sweep]', async (t) => {
    const mqtt = await TestMqtt.open(t, { mqtt: { mqttInFlightMax: 1 } })
    const client = await mqtt.subscriber('a', PERSISTENT)
    client.subscribe('$SYS/#')
    client.publish({ topic: 'a', qos: 1 }, { topic: 'a', qos: 1 })
    await mqtt.pass(1)
    await mqtt.fillDisk()
    await mqtt.pass(11)
    assert.deepEqual([client.isClosed, mqtt.errors.filter((line) => !/disk/.test(String(line)))], [false, []])
  })

  for (const direction of ['send', 'pull'])
    it(`keeps the order behind a ${direction} quota, also after the publisher has left`, async (t) => {
      const mqtt = await TestMqtt.open(t)
      mqtt.test.broker.quotas.setRules(`${direction} client:* 2/s`)
      const [watcher, client] = [await mqtt.subscriber('#'), await mqtt.connect({ will: { topic: 'will' } })]
      const topics = [...'abcdefghij']
      client.publish(...topics.map((topic) => ({ topic })))
      client.send('disconnect')
      client.connection.end()
      await mqtt.pass(1)
      assert.ok(watcher.packets.length < topics.length)
      await mqtt.pass(6)
      await mqtt.expect(watcher, ...topics.map((topic) => `publish ${topic}`))
      assert.equal(mqtt.gateway.connectionCount, 1)
    })

  it('counts properties and names for a send quota', async (t) => {
    const long = 'x'.repeat(8192)
    for (const message of [{ topic: 'a', properties: { contentType: long } }, { topic: long }]) {
      const mqtt = await TestMqtt.open(t)
      mqtt.test.broker.quotas.setRules('send client:* 1KiB/s')
      const client = await mqtt.connect()
      client.publish(message, message)
      await mqtt.pass(1)
      assert.equal(mqtt.test.broker.feature(mqttModel).sessions.totals.received, 1)
    }
  })
})

describe('a shared subscription', () => {
  it('drains into a persistent session while the disk is full', async (t) => {
    const mqtt = await TestMqtt.open(t)
    const worker = await mqtt.subscriber('$share/g/a', PERSISTENT)
    worker.send('disconnect')
    const publisher = await mqtt.connect()
    publisher.publish({ topic: 'a', qos: 1 })
    await mqtt.expect(publisher, 'puback')
    await mqtt.fillDisk()
    await mqtt.connect({ ...PERSISTENT, isCleanStart: false }, 'publish a')
  })
})
