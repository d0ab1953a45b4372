import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { BrokerProcess } from '../harness/broker-process.ts'
import { eventually } from '../harness/eventually.ts'
import { ManagementClient } from '../harness/management-client.ts'
import { MAIN } from '../harness/server-process.ts'
import { TestCli } from '../harness/test-cli.ts'
import { SETTINGS } from './group.ts'
import { V0_12 } from './releases.ts'
import { consumed, withChannel } from './samples/amqp.ts'
import type { Scenario } from './scenario.ts'

const QUEUES = { jms: { 'x-jms': 'queue' }, timed: {}, quorum: { 'x-queue-type': 'quorum' }, plain: {} }

export const queueRuleScenarios: readonly Scenario[] = [
  { release: V0_12, name: 'keeps the rules of its queues until cluster upgrade, which lists them', run },
]

async function run(t: TestContext): Promise<void> {
  const broker = await BrokerProcess.start(t, { main: V0_12.main, settings: SETTINGS })
  const { kafka: amqpListenPort, spare: amqpManagementPort } = broker.ports
  await broker.restart({ settings: { amqpListenPort, amqpManagementPort, kafkaListenPort: -1 } })
  const [url, api] = [`amqp://${broker.host}:${amqpListenPort}`, new ManagementClient(amqpManagementPort)]
  const setTtl = (status: number, ttlMs: number): Promise<unknown> =>
    api.expect(status, 'guest PUT policies/%2F/p', { pattern: 'timed', definition: { 'message-ttl': ttlMs } })
  await setTtl(201, 3_600_000)
  // it would begin to match with the upgrade
  const definition = { 'jms-delivery-limit': 5, 'message-ttl': 1 }
  await api.expect(201, 'guest PUT policies/%2F/keys', { pattern: 'quorum', definition })
  await withChannel(url, async (channel) => {
    for (const [queue, table] of Object.entries(QUEUES)) {
      await channel.assertQueue(queue, { arguments: table })
      for (const priority of [1, 9, 5]) channel.sendToQueue(queue, Buffer.from(`${priority}`), { priority })
    }
  })

  await broker.restart({ main: MAIN })
  await withChannel(url, async (channel) => {
    const message = await channel.get('jms')
    assert.equal(message && String(message.content), '9')
  })
  const cli = new TestCli(broker)
  assert.match((await cli.run('cluster', 'upgrade', '--yes')).out, /would begin to apply to queue 'quorum'/)
  await api.expect(204, 'guest PUT policies/%2F/keys', {
    pattern: 'quorum',
    definition: { 'jms-delivery-limit': 5 },
  })
  const { out } = await cli.run('cluster', 'upgrade', '--dry-run')
  assert.deepEqual(out.match(/queue '\w+'/g), ["queue 'jms'", "queue 'quorum'", "queue 'timed'"])
  await cli.json('cluster', 'upgrade', '--yes')
  await setTtl(204, 1)
  for (const [queue, restarts] of [
    ['jms', false],
    ['quorum', false],
    ['timed', true],
  ] as const) {
    if (restarts) await broker.kill().then(() => broker.start())
    await withChannel(url, async (channel) => {
      const bodies = await consumed(channel, queue)
      await eventually(async () => assert.equal(bodies.join(''), queue === 'quorum' ? '951' : '195'))
    })
  }
}
