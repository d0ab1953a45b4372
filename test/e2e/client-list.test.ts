import assert from 'node:assert/strict'
import { once } from 'node:events'
import { createConnection } from 'node:net'
import { describe, it } from 'node:test'
import { connect } from 'amqplib'
import { generate } from 'mqtt-packet'
import { endpointOf } from '#ternmq/base/written/address.ts'
import { ConsumerGroupHeartbeat } from '#ternmq/modules/kafka/gateway/consumer-groups/consumer-api.ts'
import { encodeSubscription } from '#ternmq/modules/kafka/gateway/groups/consumer-protocol.ts'
import { JoinGroup, SyncGroup } from '#ternmq/modules/kafka/gateway/groups/member-calls.ts'
import { PRODUCE } from '#ternmq/modules/kafka/gateway/produce/produce-api.ts'
import { SaslAuthenticate, SaslHandshake } from '#ternmq/modules/kafka/gateway/sasl/sasl-api.ts'
import { ShareGroupHeartbeat } from '#ternmq/modules/kafka/gateway/share/member-calls.ts'
import { batchOf, produceOf } from '#ternmq/modules/kafka/test-kit/test-batches.ts'
import { TestKafkaClient } from '#ternmq/modules/kafka/test-kit/test-client.ts'
import { ClientType } from '#ternmq/modules/rocketmq/grpc/codec/generated/definition.ts'
import { signedBy, TestGrpcClient } from '#ternmq/modules/rocketmq/grpc/test-kit/test-client.ts'
import { LISTED_DEVICES_MAX } from '#ternmq/protocol/model/listed-client.ts'
import { dial } from '../gateways/drivers/driver.ts'
import { eventually } from '../harness/eventually.ts'
import { TestSystem } from '../harness/test-system.ts'
import { GUARDED, ROOT } from './guarded.ts'
import { Operator } from './operator.ts'

describe('the client list', () => {
  it('has the users of RocketMQ clients and Kafka members, for those who may see them [sweep]', async (t) => {
    const settings = {
      ...GUARDED,
      grpcServerPort: '0',
      kafkaListenPort: '0',
      kafkaInitialRebalanceDelayMs: '0',
    }
    const system = await TestSystem.start(t, { settings })
    const cli = new Operator(system)
    cli.credentials = ROOT
    await cli.does(
      'topic create orders --queues 1',
      'acl create-user watcher --password watcher-secret',
      'acl grant User:watcher Cluster:* Get',
    )
    const client = await system.client(ROOT)
    await client.producer({ group: 'sends' }).send({ topic: 'orders', body: 'x' })
    void client.consumer({ group: 'pulls', topic: 'orders' }).run(() => undefined)

    const grpc = new TestGrpcClient(
      await dial(system.addressOf('grpc')),
      signedBy(ROOT.accessKey, ROOT.secretKey),
    )
    t.after(() => grpc.destroy())
    await grpc.ask('Heartbeat', { group: { name: 'pops' }, clientType: ClientType.SIMPLE_CONSUMER })

    const kafka = new TestKafkaClient(await dial(system.addressOf('kafka')))
    await kafka.ask(SaslHandshake, { mechanism: 'PLAIN' })
    await kafka.ask(SaslAuthenticate, { authBytes: Buffer.from(`\0${ROOT.accessKey}\0${ROOT.secretKey}`) })
    const protocols = [{ name: 'range', metadata: encodeSubscription(['orders']) }]
    const join = { groupId: 'classic', sessionTimeoutMs: 60_000, protocolType: 'consumer', protocols }
    const { generation, memberId } = await kafka.ask(JoinGroup, join, 0)
    await kafka.ask(SyncGroup, { groupId: 'classic', generation, memberId })
    const member = { memberId: 'random', names: ['orders'] }
    await kafka.ask(ConsumerGroupHeartbeat, {
      groupId: 'consumer',
      ...member,
      rebalanceTimeoutMs: 60_000,
      owned: [],
    })
    await kafka.ask(ShareGroupHeartbeat, { groupId: 'share', ...member })

    const all = [
      'grpc pops',
      'kafka classic',
      'kafka consumer',
      'kafka share',
      'remoting pulls',
      'remoting sends',
    ]
    const found = async (flags = ''): Promise<string[]> =>
      (await cli.sees(`client list${flags}`, 'protocol', 'group', 'user')).sort()
    await eventually(async () =>
      assert.deepEqual(
        await found(' --contains ROOT'),
        all.map((each) => `${each} root`),
      ),
    )
    assert.deepEqual(await cli.sees('client list --contains random', 'client'), [
      'test-random',
      'test-random',
    ])
    cli.credentials = { accessKey: 'watcher', secretKey: 'watcher-secret' }
    assert.deepEqual([await found(), await found(' --contains root')], [all.map((each) => `${each} `), []])
  })

  it('searches all that it shows of a client, and nothing that it hides [sweep]', async (t) => {
    const settings = { ...GUARDED, amqpListenPort: '0', stompListenPort: '0' }
    const system = await TestSystem.start(t, { settings })
    const cli = new Operator(system)
    cli.credentials = ROOT
    await cli.does(
      'queue create invoices',
      'acl create-user watcher --password watcher-secret',
      'acl grant User:watcher Cluster:* Get',
    )
    const connection = await connect(`amqp://root:root-secret@${system.addressOf('amqp')}`)
    await (await connection.on('error', () => undefined).createChannel()).consume('invoices', () => undefined)
    const socket = createConnection(endpointOf(system.addressOf('stomp')))
    t.after(() => socket.destroy())
    socket.write('CONNECT\naccept-version:1.2\nlogin:root\npasscode:root-secret\n\n\0')
    await once(socket, 'data')
    const found = async (text: string): Promise<string> => {
      const rows = await cli.json<{ protocol: string }[]>('client', 'list', '--contains', text)
      return rows
        .map(({ protocol }) => protocol)
        .sort()
        .join()
    }
    const [version = ''] = await cli.sees('client list --contains amqp', 'version')
    const shown = ['consumer', 'NODE_JS', 'node.js', version]
    for (const text of [...shown, 'Invoices', 'queue invoices']) assert.equal(await found(text), 'amqp', text)
    assert.equal(await found('root@'), 'amqp,stomp')

    cli.credentials = { accessKey: 'watcher', secretKey: 'watcher-secret' }
    assert.deepEqual(await cli.sees('client list', 'client'), await cli.sees('client list', 'address'))
    for (const text of shown) assert.equal(await found(text), 'amqp', text)
    for (const text of ['root', 'invoices']) assert.equal(await found(text), '', text)
  })

  it('has the clients that top, doctor and the summary of brokers count', async (t) => {
    const ports = ['kafka', 'amqp', 'mqtt', 'stomp'].map((protocol) => [`${protocol}ListenPort`, '0'])
    const system = await TestSystem.start(t, { settings: Object.fromEntries(ports) })
    const cli = new Operator(system)
    await cli.does('topic create orders --queues 1', 'queue create jobs')
    void (await system.client()).consumer({ group: 'pulls', topic: 'orders' }).run(() => undefined)
    const kafka = new TestKafkaClient(await dial(system.addressOf('kafka')))
    await kafka.ask(PRODUCE, produceOf('orders', [batchOf(['m'])]))
    const amqp = await connect(`amqp://${system.addressOf('amqp')}`)
    const channel = await amqp.on('error', () => undefined).createConfirmChannel()
    await channel.consume('jobs', () => undefined)
    channel.sendToQueue('jobs', Buffer.from('m'))
    await channel.waitForConfirms()
    for (const [protocol, hello] of [
      ['mqtt', generate({ cmd: 'connect', clientId: 'pump' })],
      ['mqtt', generate({ cmd: 'connect', clientId: 'lamp' })],
      ['stomp', 'CONNECT\naccept-version:1.2\n\n\0'],
    ] as const) {
      const socket = createConnection(endpointOf(system.addressOf(protocol)))
      t.after(() => socket.destroy())
      socket.on('error', () => undefined).write(hello)
      await once(socket, 'data')
    }
    await eventually(async () => assert.equal(new Set(await cli.sees('client list', 'client')).size, 6))
    assert.deepEqual(await cli.sees('broker summary', 'connections'), ['6'])
    for (const command of ['top --interval-seconds 1 --times 1', 'doctor --read-only --json']) {
      const { out } = await cli.run(...command.split(' '))
      for (const count of ['2 mqtt', '1 remoting', '1 kafka', '1 amqp (Node.js)', '1 stomp'])
        assert(out.includes(count), out)
    }
  })

  it('finds a Kafka group by its own name and by its alias', async (t) => {
    const system = await TestSystem.start(t, { settings: { kafkaListenPort: '0' } })
    const [cli, kafka] = [new Operator(system), new TestKafkaClient(await dial(system.addressOf('kafka')))]
    for (const [memberId, groupId] of Object.entries({ a: 'billing.v2', b: 'Büro:billing' }))
      await kafka.ask(ShareGroupHeartbeat, { groupId, memberId, names: ['orders'] })
    for (const [text, client] of Object.entries({ 'Billing.V2': 'a', 'billing%v2': 'a', 'üro:b': 'b' }))
      assert.deepEqual(await cli.sees(`client list --contains ${text}`, 'client'), [`test-${client}`], text)
  })

  it('says when it leaves devices out, and finds each of them [sweep]', async (t) => {
    const system = await TestSystem.start(t, { settings: { mqttListenPort: '0' } })
    const cli = new Operator(system)
    const long = `${'x'.repeat(300)}-end`
    const ids = [...Array.from({ length: LISTED_DEVICES_MAX }, (_, index) => `pump-${index}`), 'pump', long]
    for (const clientId of ids) {
      const socket = createConnection(endpointOf(system.addressOf('mqtt')))
      t.after(() => socket.destroy())
      socket.write(generate({ cmd: 'connect', clientId }))
      await once(socket, 'data')
    }
    const search = async (text: string): Promise<[string[], boolean]> => {
      const { error, out } = await cli.run('client', 'list', '--json', ...(text ? ['--contains', text] : []))
      const rows: { client: string }[] = JSON.parse(out)
      return [rows.map(({ client }) => client), /only 1000 MQTT clients/.test(error)]
    }
    assert.deepEqual(await search(''), [ids.slice(0, LISTED_DEVICES_MAX).sort(), true])
    assert.deepEqual(await search('PUMP-'), [ids.slice(0, LISTED_DEVICES_MAX).sort(), false])
    const [withPump, isCut] = await search('pump')
    assert.deepEqual([withPump.includes('pump'), isCut], [true, true])
    assert.deepEqual(await search('x-end'), [[long.slice(0, 255)], false])
    const [address = ''] = await cli.sees('session show pump', 'address')
    assert.deepEqual(await search(address), [['pump'], false])
  })
})
