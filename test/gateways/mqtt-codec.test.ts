import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { generate, type Packet, parser } from 'mqtt-packet'
import { NEW_BUFFERS } from '#ternmq/base/buffers.ts'
import { randomBelow } from '#ternmq/base/host/simulated/random-range.ts'
import { SeededRandom } from '#ternmq/base/host/simulated/seeded-random.ts'
import { QueueMessage } from '#ternmq/broker/queues/model/queue-message.ts'
import { readConnect, readVersion } from '#ternmq/modules/mqtt/gateway/codec/connect.ts'
import { FieldReader } from '#ternmq/modules/mqtt/gateway/codec/fields.ts'
import { MqttError } from '#ternmq/modules/mqtt/gateway/codec/mqtt-error.ts'
import { PacketSplitter, packet } from '#ternmq/modules/mqtt/gateway/codec/packets.ts'
import { encodeProperties } from '#ternmq/modules/mqtt/gateway/codec/properties.ts'
import { PublishScan } from '#ternmq/modules/mqtt/gateway/codec/publish.ts'
import { PublishWriter } from '#ternmq/modules/mqtt/gateway/codec/publish-writer.ts'
import { readSubscribe } from '#ternmq/modules/mqtt/gateway/codec/subscribe.ts'
import { MqttFormat } from '#ternmq/modules/mqtt/gateway/format/mqtt-format.ts'
import { Output } from '#ternmq/transport/output.ts'
import { DrawnPackets } from './drawn-packets.ts'

function* draws(count: number): Iterable<DrawnPackets> {
  for (let seed = 1; seed <= count; seed++) yield new DrawnPackets(new SeededRandom(seed))
}

function fieldsOf(given: Packet, protocolVersion: number): FieldReader {
  const reader = new FieldReader().set(generate(given, { protocolVersion }), 1)
  reader.varint()
  return reader
}

function parsed(bytes: Buffer, protocolVersion: number): Packet[] {
  const packets: Packet[] = []
  parser({ protocolVersion })
    .on('packet', (each) => packets.push(each))
    .parse(bytes)
  return packets
}

describe('the MQTT codec', () => {
  it('finds the same packets wherever the stream is cut', () => {
    const random = new SeededRandom(1)
    const sent = [0, 0, 1, 127, 128, 0, 16_383, 16_384, 2].map((bytes) => random.bytes(bytes))
    const stream = Buffer.concat(sent.map((fields) => packet(0x30, fields)))
    for (const bytesMax of [1, 2, 3, 5, 200, 40_000]) {
      const [splitter, reader, found] = [new PacketSplitter(NEW_BUFFERS), new FieldReader(), [] as Buffer[]]
      for (let at = 0, end = 0; at < stream.length; at = end) {
        end += 1 + randomBelow(random, bytesMax)
        for (splitter.push(stream.subarray(at, end)); splitter.next(); ) {
          splitter.open(reader)
          found.push(reader.buffer.subarray(reader.at, reader.end))
        }
      }
      assert.deepEqual([found, splitter.restBytes], [sent, 0])
    }
  })

  it('forwards a PUBLISH of mqtt-packet, and knows its size', () => {
    const [scan, writer] = [new PublishScan(), new PublishWriter()]
    for (const draw of draws(300)) {
      const [{ level }, given, output] = [draw, draw.publish(), new Output(NEW_BUFFERS)]
      const reader = fieldsOf(given, level)
      const [header = 0] = reader.buffer
      const { alias = 0, message, packetId } = scan.read(header, reader, level)
      const subscriptionIds = given.retain ? [1, 2 ** 28 - 1] : undefined
      if (subscriptionIds) given.properties = { ...given.properties, subscriptionIdentifier: subscriptionIds }
      const expected = generate(given, { protocolVersion: level })
      Object.assign(writer, {
        header,
        packetId,
        alias,
        subscriptionIds,
        expirySeconds: Math.max(message.ttlMs / 1000, 0),
      })
      assert.ok(!writer.write({ level, output, packetBytesMax: expected.length - 1 }, message))
      assert.ok(writer.write({ level, output, packetBytesMax: expected.length }, message))
      assert.deepEqual(parsed(output.buffer.subarray(0, output.at), level), parsed(expected, level))
    }
  })

  it('reads a CONNECT of mqtt-packet, and refuses one that is cut', () => {
    const read = (reader: FieldReader) => readConnect(reader, readVersion(reader))
    for (const draw of draws(60)) {
      const given = draw.connect()
      const reader = fieldsOf(given, draw.level)
      const { at, buffer } = reader
      const { clientId, isCleanStart, keepAliveSeconds, password, properties, user, will } = read(reader)
      assert.deepEqual(
        [clientId, isCleanStart, keepAliveSeconds, user, password, properties.sessionExpiry],
        [
          given.clientId,
          given.clean,
          given.keepalive,
          given.username,
          given.password,
          given.properties?.sessionExpiryInterval,
        ],
      )
      assert.deepEqual(
        [will?.message.key, will?.message.body, will?.qos, will?.isRetained],
        [given.will?.topic, given.will?.payload, given.will?.qos, given.will?.retain],
      )
      for (let end = at; draw.level > 3 && end < Math.min(buffer.length, 300); end++)
        assert.throws(() => read(reader.set(buffer, at, end)), MqttError)
    }
  })

  it('reads a SUBSCRIBE of mqtt-packet', () => {
    for (const draw of draws(100)) {
      const given = draw.subscribe()
      const [reader, identifier] = [
        fieldsOf(given, draw.level),
        given.properties?.subscriptionIdentifier ?? 0,
      ]
      assert.equal(reader.uint16(), given.messageId)
      assert.deepEqual(
        readSubscribe(reader, { level: draw.level, isBridge: false }),
        given.subscriptions.map(({ nl = false, qos, rap = false, rh = 0, topic }) => ({
          ...{ filter: topic, qos, identifier, isNoLocal: nl, keepsRetain: rap, retainHandling: rh },
        })),
      )
    }
  })

  it('converts only the first user properties, and the properties that follow them', () => {
    const message = new QueueMessage()
    const user = Array.from({ length: 10_050 }, (_, index): [string, string] => [`n${index}`, ''])
    message.setHead(encodeProperties({ user, contentType: 'text/plain' }))
    const { contentType, headers = {} } = new MqttFormat().propertiesOf(message)
    assert.deepEqual([contentType, Object.entries(headers)], ['text/plain', user.slice(0, 10_000)])
  })

  it('leaves out the properties of other protocols that MQTT cannot carry', () => {
    const [format, message] = [new MqttFormat(), new QueueMessage()]
    const kept = { contentType: 'text/plain', correlationId: 'é' }
    const headers = { text: 'é', list: [1, true], lines: 'a\nb', binary: '\ufffd', long: 'é'.repeat(40_000) }
    format.setProperties(message, { ...kept, headers, replyTo: 'a/#', appId: 'shop' })
    assert.deepEqual(format.propertiesOf(message), { ...kept, headers: { text: 'é', list: '[1,true]' } })
  })
})
