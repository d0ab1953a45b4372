// A Mosquitto at the edge connects to the broker. Below MQTT 5 it sets the high bit of the protocol level.
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { Mosquitto } from '#ternmq/test/harness/mosquitto.ts'
import { fields } from '../mqttjs/device.mjs'
import { atLevels, numbers, PERSISTENT, RETAIN } from '../mqttjs/scene.mjs'

const VERSIONS = { 3: 'mqttv31', 4: 'mqttv311', 5: 'mqttv50' }

function startEdge(s) {
  const lines = [
    'connection center',
    `address 127.0.0.1:${s.broker.port}`,
    `remote_clientid ${s.name}`,
    `bridge_protocol_version ${VERSIONS[s.level]}`,
    `topic ${s.topic('#')} both 2`,
  ]
  return Mosquitto.start(s, { dir: join(s.broker.dir, s.name), settings: { persistence: true }, lines })
}

export const bridgeChecks = atLevels([3, 4, 5], {
  async bridge(s) {
    const stateTopic = `$SYS/broker/connection/${s.name}/state`
    const [state, center] = [await s.subscriber(stateTopic), await s.subscriber('live')]
    await center.publish('ready', 'subscribed', RETAIN)
    const edge = await startEdge(s)
    const { port } = edge
    await state.gets(['1'])
    await (await s.subscriber('ready', { port })).gets(['subscribed'])

    // a message that returned over the bridge would arrive before the next one
    const local = await s.subscriber('live', { port })
    for (const [at, sender] of [local, center, local, center].entries()) {
      await sender.publish('live', `${at}`, { qos: 2, ...RETAIN })
      for (const device of [local, center]) await device.gets([`${at}`])
    }
    const late = await s.subscriber('live', { port })
    assert.deepEqual(fields(await late.only(1), 'text', 'retain'), ['3 true'])

    await (await s.subscriber('backlog', { ...PERSISTENT, port })).end()
    await edge.stop()
    await state.gets(['0'])
    await (await s.subscriber(stateTopic)).gets(['0'])
    // with MQTT 5, this version's bridge asks for no session expiry, so its session has ended
    if (s.level === 5) return
    // with 20 unfinished messages of QoS 2, the bridge acknowledges and drops further ones, also of QoS 1
    for (const qos of [2, 1]) await s.publish('backlog', numbers(100), { qos })
    await edge.start()
    await state.gets(['1'])
    const backlog = await (await s.connect({ ...PERSISTENT, port })).only(200)
    for (const qos of [2, 1])
      assert.deepEqual(
        fields(
          backlog.filter((each) => each.qos === qos),
          'text',
        ),
        numbers(100),
      )
  },
})
