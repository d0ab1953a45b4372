import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import type { TestContext } from 'node:test'
import { BrokerProcess } from '../harness/broker-process.ts'
import { eventually } from '../harness/eventually.ts'
import { ManagementClient } from '../harness/management-client.ts'
import { MAIN } from '../harness/server-process.ts'
import { TestCli } from '../harness/test-cli.ts'
import { testFolder } from '../harness/test-end.ts'
import { SETTINGS } from './group.ts'
import { V0_12 } from './releases.ts'
import { consumed, withChannel } from './samples/amqp.ts'
import type { Scenario } from './scenario.ts'

const QUEUES = { jms: { 'x-jms': 'queue' }, timed: {}, quorum: { 'x-queue-type': 'quorum' }, plain: {} }

export const queueRuleScenarios: readonly Scenario[] = [
  { release: V0_12, name: 'keeps the rules of its queues until cluster upgrade, which lists them', run },
  {
    release: V0_12,
    name: 'keeps the policies that it has imported from a file of RabbitMQ 3',
    run: keepImported,
  },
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

async function keepImported(t: TestContext): Promise<void> {
  const [vhost, amqpDefinitionsFile] = ['/', `${testFolder(t)}/definitions.json`]
  const policies = [
    { vhost, name: 'ha', pattern: '', priority: 1, definition: { 'ha-mode': 'all', 'max-length': 9 } },
    { vhost, name: 'short', pattern: '', definition: { 'max-length': 1 } },
  ]
  const parameters = [
    { name: 'wide', value: { pattern: '', priority: 1, definition: { 'max-length': 9 } } },
    { name: 'narrow', value: { pattern: '', 'apply-to': 'queues', definition: { 'max-length': 1 } } },
  ].map((each) => ({ vhost, component: 'operator_policy', ...each }))
  const queues = [{ vhost, name: 'q', durable: true, arguments: QUEUES.quorum }]
  writeFileSync(
    amqpDefinitionsFile,
    JSON.stringify({ rabbit_version: '3.13.7', parameters, policies, queues }),
  )
  const broker = await BrokerProcess.start(t, { main: V0_12.main, settings: SETTINGS })
  const { kafka: amqpListenPort, spare: amqpManagementPort } = broker.ports
  await broker.restart({
    settings: { amqpDefinitionsFile, amqpListenPort, amqpManagementPort, kafkaListenPort: -1 },
  })
  const [url, api] = [`amqp://${broker.host}:${amqpListenPort}`, new ManagementClient(amqpManagementPort)]
  await eventually(() => api.expect(200, 'guest GET queues/%2F/q'))
  await withChannel(url, async (channel) =>
    [...'123'].map((body) => channel.sendToQueue('q', Buffer.from(body))),
  )
  // shows when the import of this start has ended
  queues.push({ vhost, name: 'later', durable: true, arguments: QUEUES.quorum })
  writeFileSync(
    amqpDefinitionsFile,
    JSON.stringify({ rabbit_version: '3.13.7', parameters, policies, queues }),
  )
  await broker.restart({ main: MAIN })
  await eventually(() => api.expect(200, 'guest GET queues/%2F/later'))
  const shown = await api.expect(200, 'guest GET queues/%2F/q?columns=messages,policy')
  assert.deepEqual(shown, { messages: 3, policy: 'ha' })
}
