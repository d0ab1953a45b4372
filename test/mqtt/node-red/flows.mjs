// Node-RED's runtime with its MQTT nodes, embedded in this process.
import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { installPackages } from '../../interop/runner/build.mjs'
import { fields } from '../mqttjs/device.mjs'

const LEVELS = [3, 4, 5]

export const installNodeRed = (logDir) =>
  installPackages(logDir, fileURLToPath(new URL('.', import.meta.url)))

/** Two inputs with overlapping filters. Each forwards to `out/LEVEL/NAME`. */
function flowOf(s, level) {
  const [z, broker] = [`tab-${level}`, `broker-${level}`]
  const forward = (name, filter) => {
    const [id, common] = [`${name}-${level}`, { z, broker, qos: '2', x: 0, y: 0 }]
    return [
      { ...common, id: `in-${id}`, type: 'mqtt in', topic: s.topic(filter), datatype: 'utf8', wires: [[id]] },
      { ...common, id, type: 'mqtt out', topic: s.topic(`out/${level}/${name}`), wires: [] },
    ]
  }
  const connection = {
    broker: '127.0.0.1',
    port: s.broker.port,
    protocolVersion: `${level}`,
    cleansession: true,
  }
  return [
    { id: z, type: 'tab' },
    { id: broker, type: 'mqtt-broker', ...connection },
    ...forward('room', 'in/kitchen/+'),
    ...forward('kind', 'in/+/heat'),
  ]
}

async function startNodeRed(s, flows) {
  const { default: red } = await import('node-red')
  const flowFile = join(s.broker.dir, 'flows.json')
  await writeFile(flowFile, JSON.stringify(flows))
  red.init({
    userDir: s.broker.dir,
    flowFile,
    nodesIncludes: ['10-mqtt.js'],
    httpAdminRoot: false,
    externalModules: { palette: { allowInstall: false } },
    telemetry: { enabled: false },
    logging: { console: { level: 'fatal' } },
  })
  await red.start()
  s.after(() => red.stop())
}

export const nodeRedChecks = {
  /** At level 5, Node-RED drops a packet with two subscription identifiers. Below, it doubles a second copy. */
  async 'overlapping-inputs'(s) {
    const device = await s.subscriber('out/#')
    const allForward = async (text) => {
      const messages = await device.only(2 * LEVELS.length)
      const expected = LEVELS.flatMap((level) => [`out/${level}/kind ${text}`, `out/${level}/room ${text}`])
      assert.deepEqual(fields(messages, 'topic', 'text').sort(), expected)
      return messages
    }
    for (const topic of ['in/kitchen/light', 'in/hall/heat'])
      await device.publish(topic, 'retained', { retain: true })
    await startNodeRed(
      s,
      LEVELS.flatMap((level) => flowOf(s, level)),
    )
    await allForward('retained')
    await device.publish('in/kitchen/heat', 'both', { qos: 2, properties: { contentType: 'text/plain' } })
    const typed = (await allForward('both')).filter(
      ({ properties }) => properties?.contentType === 'text/plain',
    )
    assert.deepEqual(fields(typed, 'topic').sort(), ['out/5/kind', 'out/5/room'])
    await device.publish('in/kitchen/heat', 'last', { qos: 2 })
    await allForward('last')
  },
}
