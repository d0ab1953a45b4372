// Checks of the commands for an incident. They are a part of cli.mjs.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createConnection } from 'node:net'
import { until } from './checks.mjs'

const NEEDS_TERNMQ = /TernMQ/

/** The checks with the clients of cli.mjs. */
export function incidentChecks(context) {
  return Object.fromEntries(Object.entries(checks).map(([name, check]) => [name, () => check(context)]))
}

const checks = {
  async 'skip-resend-purge'({ cli, consume, isTernmq, newTopic, send }) {
    const [topic, group] = [await newTopic('cli-incident', 1), 'cli-incident']
    const bodies = async () => (await cli.value('message', 'print', topic)).map(({ body }) => body).join('')
    const committed = async () => (await cli.value('offset', 'show', group, topic))[0].committed
    const first = ['--queue', '0', '--offset', '0']
    await send(topic, ['a', 'b'])
    await consume(group, topic, 2)
    await cli.value('offset', 'reset', group, topic, ...first)
    await until(async () => (await committed()) === 0)
    await cli.value('message', 'skip', group, topic, ...first)
    await until(async () => (await committed()) === 1)
    await cli.value('message', 'resend', topic, ...first)
    await until(async () => (await bodies()) === 'aba')
    if (isTernmq) await cli.value('topic', 'purge', topic, '--yes')
    else assert.match(await cli.fail('topic', 'purge', topic, '--yes'), NEEDS_TERNMQ)
    assert.equal(await bodies(), isTernmq ? '' : 'aba')
  },

  async 'close-connection'({ broker, cli, isTernmq }) {
    const { hostname, port } = new URL(`tcp://${broker}`)
    const socket = createConnection(Number(port), hostname).resume()
    // a reset is as good as a close
    socket.on('error', () => socket.destroy())
    await once(socket, 'connect')
    const words = ['client', 'close', `${socket.localAddress}:${socket.localPort}`]
    if (isTernmq) {
      await until(async () => (await cli.run(...words)).exitCode === 0)
      await until(() => socket.destroyed)
    } else assert.match(await cli.fail(...words), NEEDS_TERNMQ)
    socket.destroy()
  },

  async history({ cli, isTernmq, newTopic }) {
    const name = await newTopic('cli-history', 1)
    await cli.value('group', 'create', name)
    if (isTernmq) await cli.value('queue', 'create', name)
    for (const words of [['broker'], ['topic', name], ['group', name], ['queue', name]]) {
      const command = words.toSpliced(1, 0, 'history')
      if (isTernmq) assert.ok(Array.isArray(await cli.value(...command)))
      else assert.match(await cli.fail(...command), NEEDS_TERNMQ)
    }
    if (isTernmq) await cli.value('queue', 'delete', name, '--yes')
  },
}
