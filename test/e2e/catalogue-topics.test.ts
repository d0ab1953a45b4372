import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import kafkajs from 'kafkajs'
import { Cluster } from '#ternmq/admin/cluster/cluster.ts'
import { RealNet } from '#ternmq/base/host/real/real-net.ts'
import { TestGrpcClient } from '#ternmq/modules/rocketmq/grpc/test-kit/test-client.ts'
import { CLUSTER } from '#ternmq/protocol/catalogue/cluster.ts'
import { TOPICS } from '#ternmq/protocol/catalogue/topics.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { RemotingClient } from '#ternmq/remoting/remoting-client.ts'
import { RequestDispatcher } from '#ternmq/remoting/request-dispatcher.ts'
import { storedMessages } from '#ternmq/testing/stored-messages.ts'
import { eventually, until } from '../harness/eventually.ts'
import { JoinedCluster } from '../harness/joined-cluster.ts'
import { FaultLog } from '../harness/test-system.ts'

/** The write queues of a topic in the tables of some groups. */
function queuesOf(cluster: JoinedCluster, topic: string, groups: string): number[] {
  return [...groups].map((group) => cluster.broker(group).topics.get(topic)?.config.writeQueueNums ?? 0)
}

describe('topics in a catalogue', () => {
  it('are changed by commands and files, also at groups that are down or new', async (t) => {
    const cluster = await JoinedCluster.start(t, { a: 1, b: 1 })
    const { cli } = cluster
    const run = async (line: string): Promise<string> => {
      const { error, exitCode, out } = await cli.run(...line.split(' '))
      assert.equal(exitCode, 0, error)
      return `${error}\n${out}`
    }
    await run('topic create gone --broker b')
    await cluster.stop('b')
    const { revision } = cluster.broker('a').catalogue.position
    assert.match(await run('topic create T --queues 4 --order true'), /b is down.*Created topic T on a, b/s)
    assert.equal(cluster.broker('a').catalogue.position.revision, revision + 1)
    assert.match(await run('topic order T'), /a:4;b:4/)
    cli.isTerminal = true
    assert.match((await cli.run('topic', 'delete', 'T')).error, /b is down. Its messages are not counted/)
    assert.match(await run('topic delete gone --yes'), /b is down.*Deleted topic gone on b/s)
    assert.match(await run('group create g --retry-max 3'), /b is down/)
    await cluster.start('b')
    await cluster.add('c')
    assert.deepEqual(queuesOf(cluster, 'gone', 'abc'), [0, 0, 0])
    assert.equal(cluster.broker('c').groups.get('g')?.retryMaxTimes, 3)

    await run('topic create T --broker b --queues 6')
    assert.match(await run('topic create T --config retention.ms=7200000'), /Changed topic T on a, b\./)
    assert.doesNotMatch(await run('topic perm T 4'), /^c /m)
    assert.deepEqual(queuesOf(cluster, 'T', 'abc'), [4, 6, 0])
    await run('topic create T --queues 4')
    assert.deepEqual(queuesOf(cluster, 'T', 'abc'), [4, 4, 0])

    const file = {
      topics: { T: { readQueues: 2, writeQueues: 2 }, U: { readQueues: 1, writeQueues: 1 } },
      groups: { g: { unreadable: ['T'], modes: { T: { mode: 'POP' } } } },
    }
    cli.files.set('file.json', JSON.stringify(file))
    await run('apply file.json')
    assert.match(await run('diff file.json'), /No differences/)
    assert.doesNotMatch(await run('export'), /differ/)
    assert.deepEqual(
      [queuesOf(cluster, 'T', 'abc'), queuesOf(cluster, 'U', 'abc')],
      [
        [2, 2, 0],
        [1, 1, 1],
      ],
    )
    await (await cluster.client()).admin.createTopic({ topic: 'T', queueCount: 3 })
    assert.deepEqual(queuesOf(cluster, 'T', 'abc'), [3, 3, 0])
    await run('topic create T --spread')
    await run('topic delete T --broker a --yes')
    assert.deepEqual(queuesOf(cluster, 'T', 'abc'), [0, 3, 3])
    assert.equal(cluster.broker('c').policies.of('T').retentionMs, 7_200_000)
    await run('group delete g --yes')
    assert.equal(cluster.broker('c').groups.get('g'), undefined)
  })

  it('are deleted at a group that is down only if the tool means the whole topic', async (t) => {
    const cluster = await JoinedCluster.start(t, { a: 1, b: 1 })
    const [{ admin }, { address, system }, { namesrv }] = [
      await cluster.client(),
      cluster.leader('a'),
      cluster.test,
    ]
    const { host, turn } = system?.clientParts ?? assert.fail()
    const java = new RemotingClient({ ...host, turn, dispatcher: new RequestDispatcher(host.log) })
    t.after(() => java.close())
    const atBroker = (topic: string) => ({ code: RequestCode.DELETE_TOPIC_IN_BROKER, extFields: { topic } })
    const atNamesrv = (topic: string) => ({ ...atBroker(topic), code: RequestCode.DELETE_TOPIC_IN_NAMESRV })
    const kept = ['one', 'older', 'unlisted']
    for (const topic of [...kept, 'whole']) await admin.createTopic({ topic })
    await admin.createTopic({ topic: 'away', brokerName: 'b' })
    await cluster.stop('b')

    await java.invoke(address, atBroker('one'), 30_000)
    await admin.ask(address, atBroker('older'))
    await admin.ask(namesrv, atNamesrv('older'))
    for (const topic of ['whole', 'away']) {
      await java.invoke(address, atBroker(topic), 30_000)
      await java.invoke(namesrv, atNamesrv(topic), 30_000)
      await until(() => !cluster.broker('a').catalogue.get(TOPICS, topic))
    }
    await java.invoke(address, atBroker('unlisted'), 30_000)
    const extFields = { brokerName: 'a', brokerAddr: address, brokerId: '0', clusterName: 'DefaultCluster' }
    await admin.ask(namesrv, { code: RequestCode.UNREGISTER_BROKER, extFields })
    await cluster.start('b')
    await cluster.settled()
    assert.deepEqual(
      [...kept, 'whole', 'away'].filter((topic) => cluster.broker('b').topics.get(topic)),
      kept,
    )
  })

  it('count as used by Kafka clients if that was before the adoption [sweep]', async (t) => {
    const cluster = await JoinedCluster.start(t, {}, { kafkaListenPort: '0' })
    await cluster.prepare('a')
    await cluster.start('a')
    const { cli } = cluster
    for (const topic of ['other', 'plain', 'idempotent', 'read']) await cli.json('topic', 'create', topic)
    await cli.json('message', 'send', 'other', 'x')
    const brokers = () => [cluster.leader('a').system?.listeners?.port('kafka').address ?? '']
    const kafka = new kafkajs.Kafka({ brokers, logLevel: kafkajs.logLevel.NOTHING })
    const produce = async (topic: string): Promise<void> => {
      const producer = kafka.producer({ idempotent: topic === 'idempotent' })
      await producer.connect()
      await producer.send({ topic, messages: [{ value: 'x' }] })
      await producer.disconnect()
    }
    await produce('idempotent')
    const admin = kafka.admin()
    await admin.connect()
    await admin.createTopics({ topics: [{ topic: 'batch' }] })
    await admin.setOffsets({ groupId: 'g', topic: 'read', partitions: [{ partition: 0, offset: '0' }] })
    await admin.disconnect()
    await cluster.stop('a')
    await cluster.start('a')
    await produce('plain')
    await cli.json('cluster', 'upgrade', '--keeper', 'a', '--yes')
    assert.deepEqual((await cluster.broker('a').definitions.pinnedTopics()).sort(), [
      'batch',
      'idempotent',
      'plain',
      'read',
    ])
  })

  it('have no complete status while a broker group is in no route [sweep]', async (t) => {
    const cluster = await JoinedCluster.start(t, { a: 1, b: 1 }, { kafkaListenPort: '0' })
    const { cli } = cluster
    await cli.json('topic', 'create', 'orders', '--queues', '1')
    await eventually(async () => assert.match((await cli.run('topic', 'status', 'orders')).out, /^b +0 +1 /m))
    const { readableBrokersOf } = Cluster.prototype
    t.mock.method(Cluster.prototype, 'readableBrokersOf', async function (this: Cluster, topic: string) {
      return (await readableBrokersOf.call(this, topic)).filter(({ brokerName }) => brokerName !== 'b')
    })
    await eventually(() =>
      cli.run('topic', 'status', 'orders').then(({ error, exitCode }) => {
        assert.match(error, /not complete: it lacks b\./)
        assert.equal(exitCode, 1)
      }),
    )
  })

  it('have a key in the same partition for Kafka clients and the command line [sweep]', async (t) => {
    const cluster = await JoinedCluster.start(t, { a: 1, b: 1 }, { kafkaListenPort: '0' })
    const { cli } = cluster
    await until(() =>
      [...'ab'].every((group) => cluster.broker(group).definitions.pinningGroups().length === 2),
    )
    await cli.json('topic', 'create', 'a.b', '--broker', 'b', '--queues', '2')
    const spread = await cli.run('topic', 'create', 'a.b', '--spread')
    assert.doesNotMatch(spread.out + spread.error, /Kafka clients/)
    await eventually(async () => assert.match((await cli.run('topic', 'status', 'a.b')).out, /^a +1 +3 /m))
    const brokers = [cluster.leader('a').system?.listeners?.port('kafka').address ?? '']
    const producer = new kafkajs.Kafka({ brokers, logLevel: kafkajs.logLevel.NOTHING }).producer()
    t.after(() => producer.disconnect())
    await producer.connect()
    const counts = [0, 0, 0, 0]
    for (const key of 'abcdef') {
      await cli.json('message', 'send', 'a.b', 'x', '--keys', key)
      const [sent] = await producer.send({ topic: 'a.b', messages: [{ key, value: 'x' }] })
      const { baseOffset, partition } = sent ?? assert.fail()
      assert.equal(Number(baseOffset) - 1, counts[partition])
      counts[partition] = Number(baseOffset) + 1
    }
    assert.match((await cli.run('topic', 'create', 'a.b', '--queues', '1')).error, /would lose partition/)
    assert.match(
      (await cli.run('topic', 'delete', 'a.b', '--broker', 'a', '--yes')).error,
      /would lose partition/,
    )
  })

  it('do not reach a program below the level of the catalogue [sweep]', async (t) => {
    const cluster = await JoinedCluster.start(t, { a: 1 })
    await cluster
      .broker('a')
      .catalogue.change((draft) =>
        draft.set(CLUSTER, '', { ...(draft.get(CLUSTER, '') ?? assert.fail()), level: 99 }),
      )
    await cluster.prepare('b')
    await cluster.start('b')
    await eventually(() =>
      assert.match(cluster.leader('b').system?.registrationProblem ?? '', /feature level 99/),
    )
  })

  it('are created by the clients of each protocol, and work while the keeper is down [sweep]', async (t) => {
    const cluster = await JoinedCluster.start(
      t,
      { a: 1, b: 3 },
      { grpcServerPort: '0', kafkaListenPort: '0' },
    )
    const [client, leader, broker] = [await cluster.client(), cluster.leader('b'), cluster.broker('b')]
    const ports = leader.system?.listeners ?? assert.fail()
    const send = (topic: string, text: string): Promise<unknown> =>
      client.admin.ask(leader.address, {
        code: RequestCode.SEND_MESSAGE_V2,
        extFields: { a: 'p', b: topic, c: 'TBW102', d: '4', e: '0', f: '0', g: '1', h: '0' },
        body: Buffer.from(text),
      })
    const [texts, sent]: [string[], Promise<unknown>[]] = [[], []]
    // before, while and after the topic appears
    for (let left = 20; left > 0 && texts.length < 5000; left -= broker.topics.get('sent') ? 1 : 0) {
      sent.push(send('sent', `${texts.length}`))
      texts.push(`${texts.length}`)
      await new Promise(setImmediate)
    }
    await Promise.all(sent)
    assert.deepEqual(
      storedMessages(broker, 'sent').map(({ text }) => text),
      texts,
    )

    const grpc = new TestGrpcClient(
      await new RealNet(new FaultLog()).connect(ports.port('grpc').advertised ?? assert.fail(), 30_000),
    )
    const { messageQueues } = await grpc.ask('QueryRoute', { topic: { name: 'routed' } })
    grpc.destroy()
    assert.equal(messageQueues.filter(({ id }) => id === 0).length, 2)

    const kafka = new kafkajs.Kafka({
      brokers: [ports.port('kafka').address ?? ''],
      logLevel: kafkajs.logLevel.NOTHING,
    })
    const [admin, producer] = [kafka.admin(), kafka.producer()]
    t.after(() => Promise.all([admin.disconnect(), producer.disconnect()]))
    await Promise.all([admin.connect(), producer.connect()])
    const produce = (topic: string): Promise<unknown> => producer.send({ topic, messages: [{ value: 'x' }] })
    await admin.createTopics({ topics: [{ topic: 'made' }, { topic: 'gone' }] })
    await admin.createPartitions({ topicPartitions: [{ topic: 'made', count: 5 }] })
    const configEntries = [{ name: 'cleanup.policy', value: 'compact' }]
    await admin.alterConfigs({ validateOnly: false, resources: [{ type: 2, name: 'made', configEntries }] })
    await produce('auto')
    await admin.deleteTopics({ topics: ['gone'] })
    const entries = new Map(cluster.broker('a').catalogue.all(TOPICS))
    assert.deepEqual([...entries.keys()].sort(), ['auto', 'made', 'routed', 'sent'])
    assert.deepEqual(entries.get('made')?.configs, {
      'cleanup.policy': 'compact',
      'ternmq.retention.by.record.time': 'true',
    })
    assert.deepEqual(queuesOf(cluster, 'made', 'ab'), [3, 2])

    await client.admin.createTopic({ topic: 'later', brokerName: 'b' })
    await producer.send({ topic: 'sent', messages: [{ value: 'x', partition: 4 }] })
    await cluster.stop('a')
    // KafkaJS rejects all metadata if a partition of one of its topics has no leader
    const fresh = kafka.producer()
    t.after(() => fresh.disconnect())
    await fresh.connect()
    await fresh.send({ topic: 'later', messages: [{ value: 'x' }] })
    await Promise.all([assert.rejects(send('new', 'x'), /catalogue/), send('sent', 'x')])
    const used = ['auto', 'later', 'made', 'sent'].filter((topic) => broker.topics.get(topic))
    assert.deepEqual((await broker.definitions.pinnedTopics()).sort(), used)
  })
})
