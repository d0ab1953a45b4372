import assert from 'node:assert/strict'
import { mosquittoTool } from '#ternmq/test/harness/mosquitto.ts'
import { ServerProcess } from '#ternmq/test/harness/server-process.ts'
import { atLevels, numbers } from '../mqttjs/scene.mjs'

const VERSIONS = { 3: 'mqttv31', 4: 'mqttv311', 5: 'mqttv5' }

/** Runs `mosquitto_TOOL` with a relative topic, and returns its output. */
async function run(s, tool, topic, words, address = ['-h', '127.0.0.1', '-p', s.broker.port]) {
  const args = [...address, '-V', VERSIONS[s.level], '-t', s.topic(topic), ...words.split(' ')]
  const { code, stdout, stderr } = await new ServerProcess(s, args, { argv: [mosquittoTool(tool)] }).ended
  assert.deepEqual({ code, stderr }, { code: 0, stderr: '' })
  return stdout
}

export const commandChecks = {
  ...atLevels([3, 4, 5], {
    /** At QoS 0, the command closes its connection directly after the message. */
    async pub(s) {
      const device = await s.subscriber('a')
      for (const qos of [0, 1, 2]) {
        await run(s, 'pub', 'a', `-q ${qos} -m hello --repeat 2`)
        await device.gets(['hello', 'hello'])
      }
    },

    async sub(s) {
      const session = `-c -i ${s.name} -q 2`
      await run(s, 'sub', '#', `${session} -E`)
      for (const qos of [1, 2]) await s.publish('a', numbers(100), { qos })
      const lines = [1, 2].flatMap((qos) => numbers(100).map((text) => `${qos},${text}\n`))
      assert.equal(await run(s, 'sub', '#', `${session} -C 200 -F %q,%p`), lines.join(''))
    },
  }),

  async 'retained-over-tls'(s) {
    const address = ['-h', 'localhost', '-p', s.broker.tlsPort, '--cafile', s.broker.ca]
    await run(s, 'pub', 'a', '-q 1 -r -m kept -D publish user-property unit C', address)
    assert.equal(await run(s, 'sub', '+', '-C 1 -F %r,%p,%P', address), '1,kept,unit:C\n')
  },

  async rr(s) {
    const { client } = await s.subscriber('request')
    client.on('message', (_, payload, { properties }) =>
      client.publish(properties.responseTopic, `${payload}!`),
    )
    assert.equal(await run(s, 'rr', 'request', `-e ${s.topic('reply')} -m hello`), 'hello!\n')
  },
}
