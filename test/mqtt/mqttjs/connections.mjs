import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { generate } from 'mqtt-packet'
import { fields } from './device.mjs'
import { atLevels, PERSISTENT } from './scene.mjs'

const willOf = (payload, willDelayInterval = 0) => ({
  topic: 'will',
  payload,
  properties: { willDelayInterval },
})

async function echoes(s, options) {
  const device = await s.subscriber('echo', options)
  const payload = randomBytes(300_000)
  await device.publish('echo', payload)
  assert.ok(payload.equals((await device.only(1))[0].payload))
}

export const connectionChecks = {
  async 'keep-alive'(s) {
    const watcher = await s.subscriber('will')
    await s.wire({ keepalive: 2, will: willOf('silent') })
    await watcher.gets(['silent'])
  },

  async 'will-delay'(s) {
    const watcher = await s.subscriber('will')
    const first = await s.connect({ ...PERSISTENT, will: willOf('returns in time', 500) })
    await first.end({ reasonCode: 4 })
    const second = await s.connect({ ...PERSISTENT, will: willOf('stays away', 1) })
    second.drop()
    await watcher.gets(['stays away'])
  },

  async 'flags-3'(s) {
    s.level = 3
    const connect = generate({ cmd: 'connect', protocolId: 'MQIsdp', protocolVersion: 3, clientId: s.name })
    const wire = await s.wire({}, connect.fill(0x1b, 0, 1))
    assert.equal(wire.connack.returnCode, 0)
    wire.socket.write(Buffer.of(0x60, 2, 0, 1))
    await wire.next('pubcomp')
  },

  async 'flags-4'(s) {
    s.level = 4
    const connect = generate({ cmd: 'connect', clientId: s.name })
    await assert.rejects(s.wire({}, connect.fill(0x12, 0, 1)), { actual: 'close' })
  },

  async 'emqx-prefixes'(s) {
    const [queue, delayed] = [`$queue/${s.topic('a')}`, `$delayed/1/${s.topic('a')}`]
    const device = await s.subscriber([queue, delayed])
    for (const topic of ['a', queue, delayed]) await device.publish(topic, topic)
    await device.gets([queue, delayed])
  },

  ...atLevels([3, 4, 5], {
    tls: (s) =>
      echoes(s, {
        protocol: 'mqtts',
        host: 'localhost',
        port: s.broker.tlsPort,
        ca: readFileSync(s.broker.ca),
      }),
    websocket: (s) => echoes(s, { protocol: 'ws', port: s.broker.wsPort, path: '/any/path' }),

    async will(s) {
      const watcher = await s.subscriber('will')
      await (await s.connect({ will: willOf('disconnected') })).end()
      const device = await s.connect({ will: { ...willOf('lost'), qos: 2 } })
      device.drop()
      assert.deepEqual(fields(await watcher.only(1), 'text', 'qos', 'retain'), ['lost 2 false'])
    },

    async takeover(s) {
      const old = await s.subscriber('a', PERSISTENT)
      const newest = await s.connect(PERSISTENT)
      assert.equal(await old.closed, s.level === 5 ? 0x8e : undefined)
      await s.publish('a', 'for the newest')
      await newest.gets(['for the newest'])
    },
  }),

  async 'disconnect-with-will'(s) {
    const watcher = await s.subscriber('will')
    const device = await s.connect({ will: { ...willOf('bye'), properties: { contentType: 'text/plain' } } })
    await device.end({ reasonCode: 4 })
    assert.deepEqual(fields(await watcher.only(1), 'text', 'contentType'), ['bye text/plain'])
  },

  async 'assigned-id'(s) {
    const first = await s.wire({ clientId: '', properties: PERSISTENT.properties })
    await first.subscribe(s.topic('a'), 1)
    const second = await s.wire({
      ...PERSISTENT,
      clientId: first.connack.properties.assignedClientIdentifier,
    })
    assert.equal(second.connack.sessionPresent, true)
  },

  async 'empty-id'(s) {
    assert.equal((await s.wire({ protocolVersion: 4, clientId: '' })).connack.returnCode, 0)
    // the codec refuses to write a persistent session without an id
    const refused = await s.wire({ protocolVersion: 4 }, Buffer.from('\x10\x0c\0\x04MQTT\x04\0\0\x3c\0\0'))
    assert.equal(refused.connack.returnCode, 2)
    await refused.next('close')
  },

  async 'authentication-method'(s) {
    await assert.rejects(s.connect({ properties: { authenticationMethod: 'unknown' } }), { code: 0x8c })
  },

  async 'malformed-packet'(s) {
    const watcher = await s.subscriber('will')
    const wire = await s.wire({ will: willOf('closed') })
    // PUBLISH with QoS 3
    wire.socket.write('\x36\x06\0\x01a\0\x01\0')
    assert.equal((await wire.next('disconnect')).reasonCode, 0x81)
    await wire.next('close')
    await watcher.gets(['closed'])
  },

  async 'sys-topics'(s) {
    const values = {
      version: /\d\.\d/,
      uptime: /^\d+ seconds$/,
      'clients/connected': /^\d+$/,
      'messages/received': /^\d+$/,
    }
    for (const [name, form] of Object.entries(values))
      assert.match((await (await s.subscriber(`$SYS/broker/${name}`)).inbox.next()).text, form)
    const device = await s.connect()
    await device.client.subscribeAsync('+/broker/#')
    await device.gets([])
  },
}
