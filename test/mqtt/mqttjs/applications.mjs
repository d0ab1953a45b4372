// What these applications rely on, done with mqtt.js. The applications themselves do not run here.
import assert from 'node:assert/strict'
import { fields } from './device.mjs'
import { atLevels, numbers, PERSISTENT, RETAIN } from './scene.mjs'

const MIB = 2 ** 20

export const applicationChecks = {
  /** It dispatches by subscription identifier, also retained messages, and sends 500 filters at once. */
  async 'home-assistant'(s) {
    const states = numbers(500).map((id) => `device/${id}/state`)
    const configs = numbers(500).map((id) => `homeassistant/sensor/${id}/power/config`)
    const devices = await s.connect({ protocolVersion: 4 })
    await Promise.all([...states, ...configs].map((topic) => devices.publish(topic, '{}', RETAIN)))
    const home = await s.connect()
    for (const [id, filters, topics] of [
      [2, 'homeassistant/sensor/+/+/config', configs],
      [1, states, states],
    ]) {
      await home.subscribe(filters, { qos: 0, properties: { subscriptionIdentifier: id } })
      const got = fields(await home.only(500), 'topic', 'retain', 'subscriptionIdentifier')
      assert.deepEqual(got.sort(), topics.map((topic) => `${topic} true ${id}`).sort())
    }
  },

  /** A retained will, state that an empty payload deletes, and a Maximum Packet Size. */
  async zigbee2mqtt(s) {
    const watcher = await s.subscriber('state/+')
    const will = { topic: 'state/bridge', payload: 'offline', ...RETAIN }
    const bridge = await s.subscriber('set', { will, properties: { maximumPacketSize: MIB } })
    await bridge.publish('state/bridge', 'online', RETAIN)
    for (const payload of ['on', '']) await bridge.publish('state/lamp', payload, RETAIN)
    await s.publish('set', [Buffer.alloc(MIB), Buffer.alloc(MIB - 100)])
    assert.equal((await bridge.only(1))[0].payload.length, MIB - 100)
    bridge.drop()
    await watcher.gets(['online', 'on', '', 'offline'])
    const late = await s.subscriber('state/+')
    assert.deepEqual(fields(await late.only(1), 'text', 'retain', 'qos'), ['offline true 1'])
  },

  ...atLevels([4, 5], {
    /** Its sequence numbers span topics. */
    async 'sparkplug-order'(s) {
      const hosts = [await s.subscriber('#'), await s.subscriber('#', PERSISTENT)]
      const node = await s.connect()
      const qosOf = (seq) => (seq % 16 === 0 ? 1 : 0)
      await Promise.all(numbers(256).map((seq) => node.publish(`DDATA/${seq % 7}`, seq, { qos: qosOf(seq) })))
      for (const host of hosts) await host.gets(numbers(256))
    },

    /** The death of the old connection must precede the birth of the new one. */
    async 'sparkplug-takeover'(s) {
      const hosts = [await s.subscriber('#'), await s.subscriber('#', PERSISTENT)]
      for (const run of [0, 1, 2]) {
        const node = await s.connect({ id: 'node', will: { topic: 'NDEATH', payload: `death ${run}` } })
        await node.publish('NBIRTH', `birth ${run}`, { qos: 0 })
        for (const host of hosts) await host.gets([...(run > 0 ? [`death ${run - 1}`] : []), `birth ${run}`])
      }
    },
  }),
}
