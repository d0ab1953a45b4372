// Compares the management API with RabbitMQ's, and moves definitions and messages between the two brokers.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { connect } from 'amqplib'
import { eventually } from '#ternmq/test/harness/eventually.ts'
import { apiSteps, ManagementClient } from '#ternmq/test/harness/management-client.ts'
import { installRabbitmq, installRabbitmq3, RABBITMQ_3_VERSION } from '#ternmq/test/harness/rabbitmq.ts'
import { TestCli } from '#ternmq/test/harness/test-cli.ts'
import { withBroker } from '../runner/brokers.mjs'
import { importKeepsMeaning } from './meaning.mjs'
import { monitoring } from './monitoring.mjs'

const DEFINITIONS = readFileSync(new URL('../../fixtures/definitions.json', import.meta.url))

/** Fields that name the product, have a salt, or that RabbitMQ adds only after some seconds. */
const OWN_FIELDS =
  /^(node|cluster_state|protocols|product_\w+|\w+_version|password_hash|messages\w*|message_(bytes\w*|stats)|consumers|\w*policy\w*)$/

/** Each product has its own entries in these. */
const OWN_LISTS = /definitions|feature|global-parameters|extensions|federation/

/** They run in this order on the same brokers. */
const checks = {
  monitoring: (tested, reference) => monitoring(reference, tested),
  responses,
  take,
  'import-4': (tested, reference) => importKeepsMeaning(tested, reference, 4),
  'import-3': (tested, _, dir) =>
    withBroker({ kind: 'rabbitmq', dir, setup: 'monitored', version: RABBITMQ_3_VERSION }, (source) =>
      importKeepsMeaning(tested, withClient(source), 3),
    ),
}

export const managementSuite = {
  name: 'management',
  needs: [installRabbitmq, installRabbitmq3],
  isTernmqOnly: true,
  names: () => Object.keys(checks),
  run: ({ dir, kind, checks: wanted, report }) =>
    withBroker({ kind: 'rabbitmq', dir, setup: 'monitored' }, (reference) =>
      withBroker({ kind, dir, setup: 'monitored' }, async (tested) => {
        const sides = [tested, reference].map(withClient)
        for (const [name, check] of Object.entries(checks))
          if (wanted.length === 0 || wanted.includes(name))
            await report.check(`management ${name}`, () => check(...sides, dir))
      }),
    ),
}

function withClient(broker) {
  return { ...broker, api: new ManagementClient(broker.managementPort) }
}

async function responses(tested, reference) {
  const wrong = []
  for (const { line, rabbitmq, ternmq } of apiSteps()) {
    const [own, other] = await Promise.all([tested, reference].map(({ api }) => api.send(line)))
    if (own.status !== ternmq || other.status !== rabbitmq)
      wrong.push(`${line}: ${own.status}/${other.status}`)
    else if (ternmq < 400 && !OWN_LISTS.test(line)) wrong.push(...differences(own, other, line))
  }
  assert.deepEqual(wrong, [])
}

/** RabbitMQ has more fields, and another hash for the arguments of a binding. */
function differences(own, other, path) {
  if (own instanceof Object && other instanceof Object) {
    const names = Object.getOwnPropertyNames(own).filter((name) => !OWN_FIELDS.test(name))
    return names.flatMap((name) => differences(own[name], other[name], `${path} .${name}`))
  }
  const [a, b] = [own, other].map((value) => JSON.stringify(value)?.replace(/~[\w-]+/, '~'))
  return a === b ? [] : [`${path}: ${a}, but RabbitMQ has ${b}`]
}

async function take(tested, reference) {
  const count = 1500
  await reference.api.expect(204, 'guest POST definitions', DEFINITIONS)
  const dead = await withChannel(reference, async (channel) => {
    const headers = { bytes: Buffer.from([255]), nested: { list: [1.5, true] } }
    for (let at = 0; at <= count; at++)
      channel.publish('events', `order.${at}`, Buffer.alloc(at === 7 ? 300_000 : at % 9, at), {
        headers,
        userId: 'admin',
        persistent: true,
      })
    await channel.waitForConfirms()
    channel.reject(await channel.get('orders'), false)
    return (await received(channel, 'dead', 1))[0]
  })
  const cli = Object.assign(new TestCli(), { sourceCredentials: { accessKey: 'admin', secretKey: 'admin' } })
  await reference.api.send('guest DELETE vhosts/w')
  const move = () => cli.run('import', reference.api.url, '--api', tested.api.url, '--take')
  assert.match((await move()).out, /Not taken: messages of queue 'orders'.* ternmq-take /)
  const policy = {
    pattern: '.*',
    priority: 1000,
    'apply-to': 'quorum_queues',
    definition: { 'delivery-limit': -1 },
  }
  await reference.api.expect(201, 'admin PUT operator-policies/shop/ternmq-take', policy)
  // RabbitMQ shows a policy with its next statistics
  await eventually(
    async () =>
      (await reference.api.expect(200, 'admin GET queues/shop/orders')).operator_policy === 'ternmq-take',
  )
  const { error, out } = await move()
  assert.equal(error, '', out)
  await reference.api.expect(204, 'admin DELETE operator-policies/shop/ternmq-take')
  await tested.killAndStart()
  await withChannel(tested, async (channel) => {
    assert.equal((await channel.checkQueue('orders')).messageCount, count)
    for (const [index, { content, fields }] of (await received(channel, 'orders', count)).entries()) {
      const at = index + 1
      assert.deepEqual(
        [fields.exchange, fields.routingKey, content],
        ['events', `order.${at}`, Buffer.alloc(at === 7 ? 300_000 : at % 9, at)],
      )
    }
    assert.deepEqual((await channel.get('dead')).properties, dead.properties)
  })
  await withChannel(reference, async (channel) =>
    assert.deepEqual([await channel.get('orders'), await channel.get('dead')], [false, false]),
  )
  // the way back
  const before = await reference.api.expect(200, 'admin GET definitions/shop')
  await reference.api.expect(204, 'admin DELETE vhosts/shop')
  await reference.api.expect(
    204,
    'admin POST definitions',
    await tested.api.expect(200, 'admin GET definitions'),
  )
  assert.deepEqual(await reference.api.expect(200, 'admin GET definitions/shop'), before)
}

async function withChannel({ port }, use) {
  const connection = await connect(`amqp://admin:admin@127.0.0.1:${port}/shop`)
  return use(await connection.createConfirmChannel()).finally(() => connection.close())
}

function received(channel, queue, count) {
  const messages = []
  return new Promise((resolve) =>
    channel.consume(queue, (message) => messages.push(message) === count && resolve(messages)),
  )
}
