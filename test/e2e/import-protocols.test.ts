// What an import from TernMQ means for streams, bindings, devices and the limits of users.
import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { type ConfirmChannel, type ConsumeMessage, connect } from 'amqplib'
import { connectAsync } from 'mqtt'
import { IMPORTED, importMarkText, NO_OWN } from '#ternmq/protocol/message/import-mark.ts'
import { eventually, until } from '../harness/eventually.ts'
import { TestSystem, untilTopic } from '../harness/test-system.ts'
import { GUARDED, ROOT } from './guarded.ts'
import { Operator } from './operator.ts'

async function start(t: TestContext, settings: object = GUARDED) {
  const system = await TestSystem.start(t, {
    settings: { ...settings, amqpListenPort: '0', mqttListenPort: '0' },
  })
  const cli = new Operator(system)
  if ('authenticationEnabled' in settings) Object.assign(cli, { credentials: ROOT, sourceCredentials: ROOT })
  const channelOf = async (login: string): Promise<ConfirmChannel> =>
    (await connect(`amqp://${login}@${system.addressOf('amqp')}`))
      .on('error', () => undefined)
      .createConfirmChannel()
  return { system, cli, channelOf, importing: `import ${system.namesrv}` }
}

/** Reads the stream `audit` up to the message `last`. */
async function readStream(channel: ConfirmChannel): Promise<unknown[][]> {
  const got: ConsumeMessage[] = []
  await channel.prefetch(100)
  await channel.consume('audit', (message) => message && got.push(message), {
    arguments: { 'x-stream-offset': 'first' },
  })
  await until(() => String(got.at(-1)?.content) === 'last')
  return got.map(({ content, fields, properties }) => [
    String(content),
    fields.exchange,
    fields.routingKey,
    properties,
  ])
}

describe('an import from TernMQ', () => {
  it('copies the messages of a stream exactly, so that a Deny still withholds them', async (t) => {
    const [source, target] = [await start(t), await start(t)]
    const define = (cli: Operator): Promise<void> =>
      cli.does(
        'exchange create hr --type topic',
        'queue create audit --type stream',
        'binding create amq.topic audit --routing-key #',
        'binding create hr audit --routing-key #',
      )
    for (const { cli } of [source, target]) await cli.does('acl create-user ann --password ann-secret')
    await define(source.cli)
    await source.cli.does(
      'topic create payroll --queues 1',
      'acl grant User:ann Queue:audit Sub',
      'acl grant User:ann Topic:payroll,Exchange:hr Sub --decision Deny',
    )
    const channel = await source.channelOf('root:root-secret')
    const headers = { count: 7, table: { isOk: true }, bytes: Buffer.of(255, 0) }
    channel.publish('amq.topic', 'payroll.june', Buffer.from('salary'))
    channel.publish('hr', 'review', Buffer.from('review'), { headers: { large: Buffer.alloc(40_000, 1) } })
    channel.publish('amq.topic', 'news', Buffer.from('last'), { headers, priority: 2, timestamp: 17 })
    await channel.waitForConfirms()
    await target.cli.fails(source.importing, /not complete: messages of stream audit/)
    await define(target.cli)
    await target.cli.does(source.importing)
    for (const [login, count] of [
      ['root:root-secret', 3],
      ['ann:ann-secret', 1],
    ] as const) {
      const copied = await readStream(await target.channelOf(login))
      assert.deepEqual(copied, await readStream(await source.channelOf(login)))
      assert.equal(copied.length, count)
    }
  })

  it("copies all queues of a stream's topic, to which 0.12.0 could add some", async (t) => {
    const [source, target] = [await start(t, {}), await start(t, {})]
    await source.cli.does('topic create amq%stream%audit --queues 2')
    for (const { cli } of [source, target]) await cli.does('queue create audit --type stream')
    await source.cli.does(
      'message send amq%stream%audit other --queue 1',
      'message send amq%stream%audit last --queue 0',
    )
    assert.deepEqual(await target.cli.sees(source.importing, 'state', 'messages'), ['complete 2'])
    assert.deepEqual(await target.cli.sees(source.importing, 'state', 'messages'), ['complete 0'])
    assert.deepEqual(await target.cli.sees('topic status amq%stream%audit', 'maxOffset'), ['1', '1'])
    assert.equal((await readStream(await target.channelOf('guest:guest'))).length, 1)
  })

  it('gives history to no binding, session or retained message, unlike a message with a forged mark', async (t) => {
    const [source, target] = [await start(t, {}), await start(t, {})]
    for (const { cli } of [source, target]) await cli.does('topic create orders --queues 1')
    await source.cli.does(
      'message send orders old',
      'exchange send amq.topic old --routing-key orders.paid',
      'mqtt send orders/door old',
    )
    await target.cli.does(
      'topic create orders --queues 1 --config ternmq.mqtt.retain=all',
      'queue create billing',
      'binding create amq.topic billing --routing-key orders.#',
    )
    const device = await connectAsync(`mqtt://${target.system.addressOf('mqtt')}`, { reconnectPeriod: 0 })
    t.after(() => device.end(true))
    const got: string[] = []
    await device.on('message', (_, body) => got.push(String(body))).subscribeAsync('orders/#', { qos: 1 })
    assert.deepEqual(await target.cli.sees(source.importing, 'state', 'messages'), ['complete 3'])

    const place = { topic: 'orders', queueId: 0, queueOffset: 3 }
    const mark = importMarkText({ ...place, brokerName: 'broker-a', storedMs: 1, firstOwn: NO_OWN }, place)
    const client = await target.system.client()
    await untilTopic(client, 'orders')
    await client
      .producer()
      .send({ topic: 'orders', tag: 'new', body: 'new', properties: { [IMPORTED]: mark } })
    await eventually(async () =>
      assert.deepEqual(await target.cli.sees('queue browse billing', 'body'), ['new']),
    )
    await eventually(() => assert.deepEqual(got, ['new']))
    assert.deepEqual(await target.cli.sees('retained list', 'topicName'), ['orders/new'])
  })

  it('fails for a user with fewer limits at the target, and allows it nothing [sweep]', async (t) => {
    const [source, target] = [await start(t), await start(t)]
    await source.cli.does(
      'topic create payroll --queues 1',
      'acl grant Role:nopay Topic:payroll Sub --decision Deny',
      'acl create-user ann --password ann-secret --roles nopay',
      'acl grant User:ann Topic:* Sub',
      'acl grant User:ann Topic:keys Sub --decision Deny',
    )
    const rights = (): Promise<string[]> => target.cli.sees('acl list --subject User:ann', 'resource')
    await target.cli.fails(source.importing, /not complete: user ann/)
    await target.cli.does('acl create-user ann --password ann-secret')
    await target.cli.fails(source.importing, /not complete: user ann/)
    assert.match((await target.cli.run(...source.importing.split(' '))).out, /with the roles nopay, but/)
    assert.deepEqual(await rights(), ['Topic:keys'])
    await target.cli.does('acl update-user ann --roles nopay', source.importing)
    assert.deepEqual((await rights()).sort(), ['Role:nopay', 'Topic:*', 'Topic:keys'])

    await source.cli.does('acl update-user ann --status disable')
    await target.cli.fails(source.importing, /not complete: user ann/)
    await source.cli.does(
      'acl update-user ann --status enable',
      'acl grant User:ann Topic:* Sub --decision Deny',
    )
    await target.cli.fails(source.importing, /not complete: permission User:ann Topic:\*/)
    await target.cli.does(`${source.importing} --skip-users`)
  })

  it('copies roles, and fails if other limits of the users stay behind [sweep]', async (t) => {
    const source = await start(t, { ...GUARDED, superUsersReadSecrets: 'true' })
    const target = await start(t)
    const apply = async ({ cli }: typeof source, text: string): Promise<void> => {
      cli.files.set('file.yaml', text)
      await cli.does('apply file.yaml')
    }
    await apply(
      source,
      'users: { ann: { password: ann-secret, roles: [viewer] } }\ndeviceRules: { user pump: [deny a] }',
    )
    await source.cli.does('topic create news --queues 1')
    const ofTopics = `${source.importing} --topics news`
    await target.cli.does(ofTopics)
    assert.deepEqual(await target.cli.sees('acl users --filter ann', 'roles'), ['viewer'])
    for (const limit of [
      'deviceRules: { user ann: [deny keys] }',
      'vhosts: { /: { topic_permissions: { ann: [{ exchange: amq.topic, write: ^a, read: ^a }] } } }',
    ]) {
      await apply(source, limit)
      await target.cli.fails(ofTopics, /not complete: definition/)
      assert.equal(
        JSON.parse((await target.cli.run(...source.importing.split(' '), '--json')).out).state,
        'failed',
      )
      await apply(target, limit)
      await target.cli.does(ofTopics)
    }
    const open = await start(t, { ...GUARDED, authorizationEnabled: 'false' })
    await open.cli.fails(ofTopics, /not complete: broker broker-a/)
  })
})
