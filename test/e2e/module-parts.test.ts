// Virtual hosts and devices in the files of export and apply, and what an import says of them.
import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { connect } from 'amqplib'
import { connectAsync } from 'mqtt'
import { eventually } from '../harness/eventually.ts'
import { TestCli } from '../harness/test-cli.ts'
import { TestSystem } from '../harness/test-system.ts'
import { GUARDED, ROOT } from './guarded.ts'

const FILE = `
users:
  ann: { password: ann-secret, roles: [reader] }
rights:
  Role:reader: { Topic:news: { actions: [Sub] } }
vhosts:
  shop:
    description: "<b>Shop</b>"
    limits: { max-queues: 50 }
    policies:
      short: { pattern: ^jobs, apply-to: queues, definition: { max-length: 2 } }
    exchanges:
      events: { type: headers }
    queues:
      jobs: { arguments: { x-message-ttl: 60000, x-queue-type: quorum } }
      __proto__: {}
    bindings:
      - { source: events, destination: jobs, arguments: { zip: "007", size: 7 } }
    permissions:
      ann: { configure: "", write: .*, read: ^jobs$ }
    topic_permissions:
      ann: [{ exchange: amq.topic, write: ^a, read: ^b }]
userTags:
  ann: [monitoring]
devices:
  pump.2: { password: pump-secret }
deviceRules:
  all: ["readwrite devices/%u/#"]
  user pump.2: ["deny devices/pump.2/key", "read #"]
`

async function start(t: TestContext, settings: object = GUARDED) {
  const system = await TestSystem.start(t, {
    settings: { ...settings, amqpListenPort: '0', mqttListenPort: '0' },
  })
  const cli = new TestCli(system)
  if (settings === GUARDED) cli.credentials = ROOT
  const run = (line: string, file?: string) => {
    if (file !== undefined) cli.files.set('file.yaml', file)
    return cli.run(...line.split(' '))
  }
  const ok = async (line: string, file?: string): Promise<string> => {
    const { error, exitCode, out } = await run(line, file)
    assert.deepEqual([exitCode, error], [0, ''], out + error)
    return out
  }
  const channelOf = async (login: string, vhost = '') => {
    const connection = await connect(`amqp://${login}@${system.addressOf('amqp')}/${vhost}`)
    return (await connection.on('error', () => undefined).createConfirmChannel()).on('error', () => undefined)
  }
  return { channelOf, ok, run, system }
}

describe('a cluster file with virtual hosts and devices', () => {
  it('gives clients what it describes, and its export gives another broker the same', async (t) => {
    const [first, second] = [await start(t), await start(t)]
    await first.ok('apply file.yaml', FILE)
    assert.match(await first.ok('diff file.yaml'), /No differences/)
    const exported = await first.ok('export')
    assert.doesNotMatch(exported, /secret/)
    assert.match((await second.run('apply file.yaml', exported)).error, /file.yaml:\d+.*add a password/)
    const passwords = exported
      .replace('  ann:\n', '  ann:\n    password: ann-secret\n')
      .replace('pump.2: {}', 'pump.2: { password: pump-secret }')
    await second.ok('apply file.yaml', `\ufeff${passwords.replaceAll('\n', '\r\n')}`)
    assert.equal(await second.ok('export'), exported)
    const channel = await second.channelOf('ann:ann-secret', 'shop')
    for (const zip of ['007', 7, '007', '007'])
      channel.publish('events', '', Buffer.from('x'), { headers: { zip, size: 7 } })
    await channel.waitForConfirms()
    assert.ok(await channel.get('jobs'))
    await assert.rejects(channel.get('__proto__'), /ACCESS_REFUSED/)
    const options = {
      username: 'pump.2',
      password: 'pump-secret',
      protocolVersion: 5 as const,
      reconnectPeriod: 0,
    }
    const device = await connectAsync(`mqtt://${second.system.addressOf('mqtt')}`, options)
    t.after(() => device.endAsync(true))
    await device.publishAsync('devices/pump.2/level', '1', { qos: 1 })
    await assert.rejects(device.publishAsync('devices/pump.2/key', '1', { qos: 1 }))
  })

  it('prunes only the parts that it has, and names the messages that go', async (t) => {
    const { channelOf, ok } = await start(t)
    await ok('apply file.yaml', FILE)
    const channel = await channelOf(`root:${ROOT.secretKey}`, 'shop')
    channel.sendToQueue('jobs', Buffer.from('x'))
    await channel.waitForConfirms()
    await channel.assertQueue('own', { exclusive: true })
    assert.match(await ok('diff file.yaml --prune', 'topics: {}'), /No differences/)
    const empty = 'vhosts: { shop: {} }\nuserTags: {}\ndevices: {}\ndeviceRules: {}'
    assert.match(await ok('diff file.yaml', empty), /No differences/)
    assert.match(await ok('diff file.yaml --prune'), /1 message of queue jobs in shop/)
    await ok('apply file.yaml --prune --yes')
    assert.doesNotMatch(await ok('export'), /jobs|events|short|pump|monitoring|permissions/)
    await channel.checkQueue('own')
    await ok('apply file.yaml --prune --yes', 'vhosts: {}')
    assert.doesNotMatch(await ok('export'), /vhosts/)
  })

  it('keeps the messages of streams and binary arguments of bindings through --prune', async (t) => {
    const { channelOf, ok } = await start(t, {})
    await ok('apply file.yaml', 'vhosts: { /: { queues: { log: { type: stream } } } }')
    await ok('message send Queue:log m')
    assert.match(await ok('diff file.yaml --prune'), /No differences/)
    await (await channelOf('guest:guest')).bindQueue('log', 'amq.headers', '', { id: Buffer.of(255, 0) })
    assert.match(await ok('diff file.yaml --prune', await ok('export')), /No differences/)
  })

  it('refuses further queues for the topic of a stream, which would not read them', async (t) => {
    const { ok, run } = await start(t, {})
    await ok('queue create log --type stream')
    const file = 'topics: { amq%stream%log: { readQueues: 3, writeQueues: 3 } }'
    assert.match((await run('apply file.yaml', file)).error, /file.yaml:1.*reads only one queue/)
    assert.match((await run('topic create amq%stream%log --queues 3')).error, /reads only one queue/)
  })

  it('creates the topic of a stream only on the broker that reads it [sweep]', async (t) => {
    const [first, { ok, run, system }] = [await start(t, {}), await start(t, {})]
    await first.ok('queue create log --type stream')
    await system.addBroker('broker-b')
    await eventually(async () => assert.match((await run('broker list')).out, /broker-b/))
    assert.equal((await run('apply file.yaml', await first.ok('export'))).exitCode, 0)
    assert.match(await ok('export --broker broker-a'), /amq.stream.log/)
    assert.doesNotMatch(await ok('export --broker broker-b'), /amq.stream.log/)
  })

  it('gives the topic of a new stream its settings in one apply to several brokers [sweep]', async (t) => {
    const { ok, run, system } = await start(t, {})
    await system.addBroker('broker-b')
    await eventually(async () => assert.match((await run('broker list')).out, /broker-b/))
    const topics = `
topics:
  amq%stream%app%log: { readQueues: 1, writeQueues: 1, kafka: { max.message.bytes: 5000 } }
groups:
  audit: { unreadable: [amq%stream%app%log] }
`
    await ok('apply file.yaml', `${topics}vhosts: { /: { queues: { app.log: { type: stream } } } }`)
    assert.match(await ok('diff file.yaml'), /No differences/)
    assert.match(await ok('diff file.yaml', topics), /No differences/)
    const exported = await ok('export --broker broker-a')
    assert.match(exported, /max.message.bytes: \W?5000/)
    assert.match(exported, /unreadable:\W+amq%stream/)
    assert.match(exported, /retention.ms: \W?-1/, 'the stream still keeps its messages')
    assert.doesNotMatch(await ok('export --broker broker-b'), /amq.stream/)
  })

  it('spares what the broker has created, and counts the delayed messages that --prune deletes', async (t) => {
    const [{ channelOf, ok, run, system }, target] = [await start(t, {}), await start(t, {})]
    const channel = await channelOf('guest:guest')
    const consumer = 'Consumer.A.VirtualTopic.X'
    for (const queue of ['ActiveMQ.DLQ', 'jms.durable.a', consumer]) await channel.assertQueue(queue)
    await channel.bindQueue(consumer, 'amq.topic', 'VirtualTopic.X')
    const file = `vhosts: { /: { queues: { ${consumer}: {} } } }`
    assert.match(await ok('diff file.yaml --prune', file), /No differences/)
    await channel.assertExchange('later', 'x-delayed-message', { arguments: { 'x-delayed-type': 'direct' } })
    channel.publish('later', '', Buffer.from('x'), { headers: { 'x-delay': 3_600_000 } })
    await channel.waitForConfirms()
    await eventually(async () =>
      assert.match(await ok('diff file.yaml --prune'), /1 message of exchange later/),
    )
    const { error, exitCode } = await run('apply file.yaml --prune')
    assert.match(
      error.replace(/\s+/g, ' '),
      /kinds: exchange\. Pending: 1 message of exchange later\. Add --yes/,
    )
    assert.equal(exitCode, 2)
    assert.match((await target.run(`import ${system.namesrv}`)).error, /not complete.*in queues \(1 on/)
  })

  it('can change the password of the user who applies it', async (t) => {
    const { ok, run } = await start(t)
    await ok(
      'apply file.yaml --set-passwords',
      'users: { root: { password: a-new-secret } }\nvhosts: { shop: {} }',
    )
    assert.equal((await run('export')).exitCode, 1)
  })

  it('prunes nothing in a virtual host that is protected from deletion', async (t) => {
    const { ok, run } = await start(t)
    await ok('apply file.yaml', 'vhosts: { shop: { protected_from_deletion: true, queues: { jobs: {} } } }')
    assert.match(
      (await run('apply file.yaml --prune --yes', 'vhosts: {}')).error,
      /lacks shop, which is protected/,
    )
    assert.match(await ok('export'), /jobs/)
  })

  it('is refused with the line of a mistake, before anything changes', async (t) => {
    const { ok, run } = await start(t)
    await ok('apply file.yaml', FILE)
    for (const [part, problem] of [
      ['vhosts: { shop: { queues: { jobs: { type: classic } } } }', /another value of type/],
      ['vhosts: { shop: { queus: {} } }', /Did you mean queues/],
      ['vhosts: { shop: { permissions: { root: { read: .* } } } }', /needs configure/],
      ['deviceRules:\n  all:\n    - deny #', /in quotes if that begins with #/],
      ['deviceRules: { pump: [read a] }', /must be all, anonymous, or user/],
    ] as const) {
      const { error } = await run('apply file.yaml', `groups: { new: {} }\n${part}`)
      assert.match(error, /file.yaml:\d/)
      assert.match(error, problem)
    }
    assert.doesNotMatch(await ok('export'), /new:/)
  })
})

it('an import from TernMQ fails while queues, sessions or definitions stay behind', async (t) => {
  const [source, target] = [await start(t, {}), await start(t, {})]
  const command = `import ${source.system.namesrv}`
  await source.ok('topic create news --queues 1')
  await target.ok(command)
  await source.ok('queue create jobs')
  await source.ok('exchange send amq.default x --routing-key jobs')
  await source.ok('mqtt send state on --retain')
  const { error, exitCode, out } = await target.run(command)
  assert.equal(exitCode, 1)
  assert.match(error, /not complete.*in queues \(1 on.*1 retained.*vhosts/)
  assert.doesNotMatch(out, /has all messages/)
  await target.ok(`${command} --topics news`)
  await target.ok('apply file.yaml', await source.ok('export'))
  await source.ok('queue purge jobs --yes')
  await source.ok('retained delete state --yes')
  assert.match(await target.ok(command), /has all messages/)
  for (const { ok } of [source, target])
    await ok('apply file.yaml', 'vhosts: { shop: { queues: { log: { type: stream } } } }')
  await source.ok('message send Queue:shop/log m')
  assert.match((await target.run(command)).error, /not complete.*in queues \(1 on/)
})
