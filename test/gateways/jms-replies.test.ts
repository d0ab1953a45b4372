import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import type { Connection } from '#ternmq/base/host.ts'
import { AmqpGateway } from '#ternmq/modules/amqp/amqp091/amqp-gateway.ts'
import { amqpSettings } from '#ternmq/modules/amqp/amqp091/settings.ts'
import {
  openingFrames,
  publishFrames,
  TestAmqpClient,
} from '#ternmq/modules/amqp/amqp091/test-kit/test-client.ts'
import { amqpFormats } from '#ternmq/modules/amqp/formats.ts'
import { amqpModel } from '#ternmq/modules/amqp/model/amqp-model.ts'
import { REPLY_QUEUE } from '#ternmq/modules/amqp/model/direct-replies.ts'
import { stompSettings } from '#ternmq/modules/amqp/stomp/settings.ts'
import { StompGateway } from '#ternmq/modules/amqp/stomp/stomp-gateway.ts'
import { TestStompClient } from '#ternmq/modules/amqp/stomp/test-kit/test-client.ts'
import type { Gateway } from '#ternmq/modules/contract/gateway.ts'
import { fallbacksOf, TestGateway } from '#ternmq/modules/contract/test-kit/test-gateway.ts'
import { MqttCounters } from '#ternmq/modules/mqtt/gateway/counters.ts'
import { mqttState } from '#ternmq/modules/mqtt/gateway/format/mqtt-state.ts'
import { MqttGateway } from '#ternmq/modules/mqtt/gateway/mqtt-gateway.ts'
import { mqttSettings } from '#ternmq/modules/mqtt/gateway/settings.ts'
import { TestMqttClient } from '#ternmq/modules/mqtt/gateway/test-kit/test-client.ts'

/** A STOMP gateway, and one of another protocol. */
class TwoGateways extends TestGateway {
  readonly gateway = new StompGateway(this.context, this.accounts, fallbacksOf(stompSettings))

  static async open(t: TestContext, destination: string): Promise<[TwoGateways, TestStompClient]> {
    const site = await new TwoGateways({
      features: [amqpFormats, mqttState],
    }).listen(t)
    const client = new TestStompClient(await site.socket())
    client.send('CONNECT', { 'accept-version': '1.2' })
    await site.expect(client, 'CONNECTED')
    client.send('SUBSCRIBE', { id: 's', destination })
    await site.expect(client)
    return [site, client]
  }

  async amqp(t: TestContext): Promise<TestAmqpClient> {
    const parts = { accounts: this.accounts, settings: fallbacksOf(amqpSettings) }
    const client = new TestAmqpClient(
      await this.#dial(
        t,
        new AmqpGateway(this.context, parts, () => Promise.reject(new Error('no client uses AMQP 1.0'))),
      ),
    )
    client.write(...openingFrames())
    await this.expect(client, 'connection.start', 'connection.tune', 'connection.open-ok', 'channel.open-ok')
    return client
  }

  async mqtt(t: TestContext): Promise<TestMqttClient> {
    const parts = {
      accounts: this.accounts,
      counters: new MqttCounters(),
      settings: fallbacksOf(mqttSettings),
    }
    const client = new TestMqttClient(await this.#dial(t, new MqttGateway(this.context, parts)))
    client.connect()
    await this.expect(client, 'connack')
    return client
  }

  #dial(t: TestContext, gateway: Gateway): Promise<Connection> {
    const [{ net }, address] = [this.test.host, { host: '10.0.0.1', port: 1 }]
    t.after(() => gateway.abort())
    const listening = net.listen(address, (connection) => gateway.accept(connection))
    return this.clock.advanceUntilSettled(
      listening.then(() => net.connect(address, 1000)),
      1000,
    )
  }
}

describe('a STOMP client', () => {
  it('answers direct reply-to: at once, in a transaction, and after a delay', async (t) => {
    const [site, client] = await TwoGateways.open(t, '/queue/q')
    const requester = await site.amqp(t)
    requester.send('basic.consume', { queue: REPLY_QUEUE, noAck: true, nowait: true })
    requester.write(publishFrames(1, 'q', 'request', { replyTo: REPLY_QUEUE }))
    await site.expect(client, 'request')
    const address = client.headersOf('request')['reply-to'] ?? ''
    client.publish(address, ['c'], { AMQ_SCHEDULED_DELAY: 500 })
    client.send('BEGIN', { transaction: 't' })
    client.publish(address, ['b'], { transaction: 't' })
    client.publish(address, ['a'])
    client.send('COMMIT', { transaction: 't' })
    await site.pass(2)
    assert.deepEqual([requester.bodies.join(), client.take()], ['a,b,c', []])
  })

  it('gets the reply of an AMQP 0-9-1 client in its temporary queue', async (t) => {
    const [site, client] = await TwoGateways.open(t, '/temp-queue/r')
    const [responder, { queues }] = [await site.amqp(t), site.test.broker]
    const { vhosts } = site.test.broker.feature(amqpModel)
    client.publish('/queue/q', ['request'], { 'reply-to': '/temp-queue/r' })
    await site.expect(client)
    queues.getOne(queues.find('/', 'q') ?? assert.fail(), {
      deliver(stored) {
        const message = vhosts.formats.toDefaultFormat(stored)
        responder.publish(vhosts.formats.of(message.format).propertiesOf(message).replyTo ?? '', 'reply')
      },
      empty: () => assert.fail(),
    })
    await site.expect(client, 'reply')
  })

  it('gets the reply of an MQTT client in a topic', async (t) => {
    const [site, client] = await TwoGateways.open(t, '/topic/replies.me')
    const device = await site.mqtt(t)
    device.subscribe('a/b')
    await site.expect(device, 'suback')
    client.publish('/topic/a.b', ['request'], { 'reply-to': '/topic/replies.me', JMSXGroupID: 'g' })
    await site.expect(device, 'publish a/b request')
    const { responseTopic = '', user } = device.packets.at(-1)?.properties ?? {}
    assert.deepEqual(user, [['JMSXGroupID', 'g']])
    device.publish({ topic: responseTopic, payload: 'reply' })
    await site.expect(client, 'reply')
  })
})
