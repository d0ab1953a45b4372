import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import amqp from 'amqplib'
import { eventually } from '#ternmq/test/harness/eventually.ts'
import { call, closeText } from './methods.mjs'
import { pem } from './scene.mjs'
import { frame, method, text, uint, Wire } from './wire.mjs'

const CAPABILITIES = [
  ...['publisher_confirms', 'exchange_exchange_bindings', 'basic.nack', 'consumer_cancel_notify'],
  ...['connection.blocked', 'consumer_priorities', 'authentication_failure_close', 'per_consumer_qos'],
  'direct_reply_to',
]

const PUBLISH = method(1, 60, 40, uint(2, 0), text(1, ''), text(1, 'nowhere'), uint(1, 0))

export const connectionChecks = {
  async heartbeats(s) {
    const lively = await s.connect(`${s.broker.url}?heartbeat=2`)
    const silent = new Wire(s.broker.port)
    await silent.open({ heartbeatS: 2 })
    assert.equal((await silent.next()).length, 0)
    await silent.closed
    await roundTrip(s, lively)
  },

  async 'server-properties'(s) {
    const { product, version, capabilities } = s.connection.connection.serverProperties
    assert.equal(product, s.traits.product)
    assert.match(version, /^4\.2\.\d+$/)
    for (const name of CAPABILITIES) assert.equal(capabilities[name], true, name)
    assert.deepEqual(await new Wire(s.broker.port).open(), {
      channelMax: 2047,
      frameMax: 131_072,
      heartbeatS: 60,
    })
  },

  async 'unknown-header'(s) {
    const wire = new Wire(s.broker.port, Buffer.from('AMQP\0\0\x07\x07'))
    await wire.closed
    assert.equal(`${wire.input}`, s.traits.offeredHeader)
  },

  async mechanisms(s) {
    const anonymous = { mechanism: 'ANONYMOUS', response: () => Buffer.alloc(0) }
    for (const credentials of [amqp.credentials.amqplain('guest', 'guest'), anonymous])
      await roundTrip(s, await s.connect(s.broker.url, { credentials }))
  },

  async 'wrong-password'(s) {
    const refused = s.connect(s.broker.url, { credentials: amqp.credentials.plain('guest', 'wrong') })
    await assert.rejects(
      refused,
      /403 .*ACCESS_REFUSED - Login was refused using authentication mechanism PLAIN/,
    )
  },

  async 'virtual-hosts'(s) {
    const url = `${s.broker.url}/other`
    await assert.rejects(s.connect(url), /ConnectionClose|530/)
    await s.broker.api('PUT', 'vhosts/other', {})
    const [other, queue] = [await s.connect(url), await s.queue()]
    const refusal = await s.refusal((channel) => channel.checkQueue(queue), other)
    assert.equal(refusal, `404 50.10 NOT_FOUND - no queue '${queue}' in vhost 'other'`)
  },

  async 'closed-by-operator'(s) {
    const connection = await s.connect(s.broker.url, { clientProperties: { connection_name: s.name } })
    const isIt = (each) => each.client_properties?.connection_name === s.name
    const { name } = await eventually(
      async () => (await s.broker.api('GET', 'connections')).find(isIt) ?? false,
    )
    const [[error]] = await Promise.all([
      once(connection, 'close'),
      s.broker.api('DELETE', `connections/${encodeURIComponent(name)}`),
    ])
    assert.match(closeText(error), /^320 CONNECTION_FORCED - /)
  },

  async 'smallest-frames'(s) {
    await roundTrip(s, await s.connect(`${s.broker.url}?frameMax=${s.traits.frameBytesMin}`))
    await assert.rejects(s.connect(`${s.broker.url}?frameMax=${s.traits.frameBytesMin - 1}`))
  },

  async tls(s) {
    await roundTrip(s, await s.connect(s.broker.tlsUrl, { ca: pem('ca.pem') }))
  },

  async 'update-secret'(s) {
    await s.connection.updateSecret(Buffer.from('guest'), 'renewed')
    await roundTrip(s, s.connection)
  },

  async 'channel-flow'(s) {
    assert.deepEqual(await call(s.channel, 20, 20, { active: true }), { active: true })
  },

  async 'many-channels'(s) {
    const queue = await s.queue()
    for (let round = 0; round < 2; round++) {
      const channels = await Promise.all(Array.from({ length: 100 }, () => s.newChannel()))
      for (const channel of channels) channel.sendToQueue(queue, Buffer.from('a'))
      await Promise.all(channels.map((channel) => channel.close()))
    }
    await s.counts(queue, 200)
  },

  'frame-with-wrong-end': closesWith(501, Buffer.concat([PUBLISH.subarray(0, -1), uint(1, 0)])),
  'frame-of-unknown-type': closesWith(501, frame(7, 1)),
  'frame-too-large': closesWith(501, frame(3, 1, Buffer.alloc(9000))),
  'frame-without-method': closesWith(505, frame(3, 1, Buffer.from('body'))),
  'frame-instead-of-content': closesWith(505, PUBLISH, PUBLISH),
  'channel-not-open': closesWith(504, method(2, 90, 10)),
  'channel-opened-twice': closesWith(504, method(1, 20, 10, text(1, ''))),
}

async function roundTrip(s, connection) {
  const [queue, channel, body] = [await s.queue(), await s.newChannel(connection), randomBytes(300_000)]
  channel.sendToQueue(queue, body)
  assert.ok(body.equals((await s.next(queue, channel)).content))
}

function closesWith(code, ...frames) {
  return async (s) => {
    const wire = new Wire(s.broker.port)
    await wire.open()
    const close = await wire.next(...frames)
    assert.deepEqual(
      [0, 2, 4].map((at) => close.readUInt16BE(at)),
      [10, 50, code],
    )
    wire.socket.destroy()
  }
}
