import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { createTestBroker } from 'ternmq/testing'
import { RealNet } from '#ternmq/base/host/real/real-net.ts'
import { testPem, testPemPath } from '#ternmq/base/host/test-kit/test-pem.ts'
import { endpointOf } from '#ternmq/base/written/address.ts'
import type { ResponseOf } from '#ternmq/modules/kafka/gateway/codec/api.ts'
import { ErrorCode } from '#ternmq/modules/kafka/gateway/codec/error-code.ts'
import { PRODUCE } from '#ternmq/modules/kafka/gateway/produce/produce-api.ts'
import { IncrementalAlterConfigs } from '#ternmq/modules/kafka/gateway/topics/alter-configs.ts'
import { CreateTopics } from '#ternmq/modules/kafka/gateway/topics/create-topics.ts'
import { DeleteTopics } from '#ternmq/modules/kafka/gateway/topics/delete-topics.ts'
import { Metadata } from '#ternmq/modules/kafka/gateway/topics/metadata.ts'
import { batchOf, produceOf } from '#ternmq/modules/kafka/test-kit/test-batches.ts'
import { TestKafkaClient } from '#ternmq/modules/kafka/test-kit/test-client.ts'
import { metricsPage } from '#ternmq/monitoring/test-kit/whole-page.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { decodeKafkaNodes } from '#ternmq/protocol/peer/kafka-nodes.ts'
import type { System } from '#ternmq/server/system/system.ts'
import { GroupBroker, groupOf } from '../../harness/broker-group.ts'
import { until } from '../../harness/eventually.ts'
import { freePorts } from '../../harness/free-ports.ts'
import { RaftGroup } from '../../harness/raft-group.ts'
import { TestCli } from '../../harness/test-cli.ts'
import { FaultLog, TestSystem } from '../../harness/test-system.ts'

const KAFKA = { kafkaListenPort: '0' }
const WAIT_MS_MAX = 30_000

interface Running {
  readonly system: System | undefined
}

interface Row {
  readonly ok: string
  readonly what: string
  readonly finding: string
  readonly todo: string
}

function addressOf({ system }: Running): string {
  return system?.listeners?.port('kafka').address || assert.fail('it has no port for Kafka clients')
}

async function clientOf(t: TestContext, to: Running | string): Promise<TestKafkaClient> {
  const at = endpointOf(typeof to === 'string' ? to : addressOf(to))
  const client = new TestKafkaClient(await new RealNet(new FaultLog()).connect(at, WAIT_MS_MAX))
  t.after(() => client.close())
  return client
}

/** Asks on a new connection. Undefined if the broker closes it, as it does when its role changes. */
async function metadataAt(
  t: TestContext,
  to: Running | string,
  name = 'orders',
): Promise<ResponseOf<typeof Metadata> | undefined> {
  const client = await clientOf(t, to)
  const response = await client.ask(Metadata, { topics: [{ name }] }).catch(() => undefined)
  client.close()
  return response
}

/** Waits until a broker names this leader of `orders`, and exactly these brokers in sync. @returns their ids */
async function untilLed(t: TestContext, at: Running, leader: Running, inSync: Running[]): Promise<number[]> {
  let ids: number[] = []
  await until(
    async () => {
      const { brokers = [], topics = [] } = (await metadataAt(t, at)) ?? {}
      const idOf = (each: Running): number =>
        brokers.find(({ host, port }) => `${host}:${port}` === addressOf(each))?.id ?? Number.NaN
      const partition = topics[0]?.partitions[0]
      ids = inSync.map(idOf)
      return (
        partition?.leaderId === idOf(leader) &&
        partition.inSyncReplicas.toSorted().join() === ids.toSorted().join()
      )
    },
    { withinMs: WAIT_MS_MAX },
  )
  return ids
}

/** Sends a record to `orders` with acks=all. @returns the error code and the offset */
async function produceAt(t: TestContext, to: Running): Promise<(number | undefined)[]> {
  const { topics } = await (await clientOf(t, to)).ask(PRODUCE, produceOf('orders', [batchOf(['a'])]))
  const result = topics[0]?.partitions[0]
  return [result?.errorCode, result?.baseOffset]
}

/** A NameServer, and brokers of one name that have not started. */
async function brokersOf(t: TestContext, count: number): Promise<[TestSystem, GroupBroker, GroupBroker]> {
  const test = await TestSystem.start(t)
  await test.stopBroker()
  const [first, second] = await groupOf(t, test, count)
  return [test, first as GroupBroker, second as GroupBroker]
}

async function kafkaRows(cli: TestCli): Promise<Row[]> {
  const rows: Row[] = JSON.parse((await cli.run('doctor', '--read-only', '--json')).out)
  return rows.filter(({ what }) => what.includes('Kafka'))
}

describe('the port for Kafka clients of a single broker', () => {
  it('is off until it is set, and the start fails if it is taken', async (t) => {
    const [test, broker, other] = await brokersOf(t, 2)
    await other.start(KAFKA)
    const { port } = endpointOf(addressOf(other))
    await assert.rejects(broker.start({ kafkaListenPort: String(port) }), /in use.*--kafka-listen-port/)
    const forSlaves = String(Number(broker.settings.listenPort) + 1)
    await assert.rejects(broker.start({ kafkaListenPort: forSlaves }), /is the port for slaves/)
    await broker.start()
    assert.equal(broker.system?.listeners?.port('kafka').endpoint, undefined)
    const { admin } = await test.client()
    const { body } = await admin.ask(broker.address, { code: RequestCode.TERN_GET_KAFKA_NODES })
    assert.deepEqual(decodeKafkaNodes(body).nodes, [])
  })

  it('gives clients the advertised address, which the doctor tests', async (t) => {
    const [test, broker] = await brokersOf(t, 1)
    await broker.start(KAFKA)
    const cli = new TestCli(test)
    assert.match((await kafkaRows(cli))[0]?.finding ?? '', /connects from here and leads to this broker/)
    await broker.stop()
    await broker.start({ ...KAFKA, advertisedKafkaAddress: test.namesrv })
    const { brokers } =
      (await metadataAt(t, `127.0.0.1:${broker.system?.listeners?.port('kafka').endpoint?.port}`)) ?? {}
    assert.deepEqual(
      brokers?.map(({ host, port }) => ({ host, port })),
      [endpointOf(test.namesrv)],
    )
    const [row] = await kafkaRows(cli)
    assert.match(
      `${row?.ok} ${row?.finding}: ${row?.todo}`,
      /^NO .*does not lead to.*advertisedKafkaAddress=/,
    )
  })

  it('counts calls and errors, and writes changes to the audit log without refused values', async (t) => {
    const [test, broker] = await brokersOf(t, 1)
    await broker.start(KAFKA)
    const client = await clientOf(t, broker)
    const configs = [{ name: 'cleanup.policy', value: 'compact' }]
    await client.ask(CreateTopics, { topics: [{ name: 'a.b', partitionCount: 3, configs }] })
    await client.ask(CreateTopics, { topics: [{ name: 'trial' }], validateOnly: true })
    const secret = [{ name: 'ssl.key.password', value: 'hunter2' }]
    await client.ask(IncrementalAlterConfigs, { resources: [{ type: 2, name: 'a.b', configs: secret }] })
    await client.ask(DeleteTopics, { topics: [{ name: 'a.b' }] })
    await client.ask(Metadata, { topics: [{ name: 'a.b' }], mayCreate: false })
    const { text } = await metricsPage(broker.system?.broker)
    assert.match(text, /^ternmq_kafka_connections\{.*\} 1$/m)
    assert.match(text, /^ternmq_kafka_requests_total\{.*kafka_call="CreateTopics".*\} 2$/m)
    assert.match(
      text,
      /^ternmq_kafka_errors_total\{.*kafka_call="Metadata",kafka_error="UNKNOWN_TOPIC_OR_PARTITION".*\} 1$/m,
    )
    const entries = await new TestCli(test).json<Record<string, string>[]>(
      'broker',
      'audit',
      '--request',
      'kafka',
    )
    assert.deepEqual(entries.map((each) => [each.request, each.subject, each.outcome, each.details]).sort(), [
      ['KAFKA_CREATE_TOPICS', 'Topic:a%b', 'ok', 'partitions=3 cleanup.policy=compact'],
      ['KAFKA_DELETE_TOPICS', 'Topic:a%b', 'ok', ''],
      ['KAFKA_INCREMENTAL_ALTER_CONFIGS', 'Topic:a%b', 'failed', '(INVALID_CONFIG)'],
    ])
  })

  it('gets no plain connection from a doctor with TLS', async (t) => {
    const ports = await freePorts()
    const broker = new GroupBroker({
      ...{ listenPort: String(ports.broker), namesrvPort: String(ports.namesrv), storePathRootDir: '/store' },
      ...{ tlsServerCertPath: testPemPath('server.pem'), tlsServerKeyPath: testPemPath('server.key') },
      ...{ tlsServerMode: 'enforcing', tlsEnable: 'true', tlsClientTrustCertPath: testPemPath('ca.pem') },
    })
    t.after(() => broker.stop())
    await broker.start(KAFKA)
    const cli = new TestCli({ namesrv: `127.0.0.1:${ports.namesrv}` })
    cli.tls = { ca: testPem('ca.pem') }
    assert.match((await kafkaRows(cli))[0]?.finding ?? '', /leads to this broker/)
    assert.doesNotMatch(broker.log.join(), /connection without TLS/)
  })

  it('is an option of the test broker', async (t) => {
    const broker = await createTestBroker({ kafka: true, topics: ['orders'] })
    t.after(() => broker.close())
    const { topics } = (await metadataAt(t, broker.kafkaBrokers[0] ?? '')) ?? {}
    assert.equal(topics?.[0]?.partitions.length, 4)
  })
})

describe('Kafka clients beside a broker of another name [sweep]', () => {
  it('can neither use nor create its topics, and a change of their own topic does not spread it', async (t) => {
    const test = await TestSystem.start(t)
    const other = test.broker ?? assert.fail('there is no broker')
    const [broker] = (await groupOf(t, test, 1)) as [GroupBroker]
    await broker.start(KAFKA)
    const cli = new TestCli(test)
    const errorOf = async (name: string): Promise<number | undefined> =>
      (await metadataAt(t, broker, name))?.topics[0]?.errorCode
    const { admin } = await test.client()
    const untilOn = (topic: string, count: number): Promise<void> =>
      until(async () => (await admin.route(topic).catch(() => undefined))?.queueDatas.length === count)
    await cli.json('topic', 'create', 'both')
    await cli.json('topic', 'create', 'theirs', '--broker', other.settings.brokerName)
    await Promise.all([untilOn('both', 2), untilOn('theirs', 1)])
    assert.equal(await errorOf('both'), ErrorCode.INVALID_TOPIC_EXCEPTION)
    const { topics } = await (await clientOf(t, broker)).ask(CreateTopics, { topics: [{ name: 'theirs' }] })
    assert.match(topics[0]?.errorMessage ?? '', /has queues on other brokers/)
    assert.equal(await errorOf('theirs'), ErrorCode.INVALID_TOPIC_EXCEPTION)
    assert.equal(broker.system?.broker?.topics.get('theirs'), undefined)
    const refused = (await kafkaRows(cli)).filter(({ ok }) => ok === 'NO').map(({ what }) => what)
    assert.deepEqual(refused, ['topic both for Kafka clients', 'topic theirs for Kafka clients'])
    const advice = (await kafkaRows(cli)).find(({ what }) => what.includes('theirs'))?.todo ?? ''
    assert.match(advice, /ternmq cluster upgrade/)
    assert.doesNotMatch(advice, /delete/)

    assert.equal(await errorOf('ours'), ErrorCode.NONE)
    assert.match((await cli.run('topic', 'create', 'ours', '--queues', '2')).out, /stays on group alone/)
    assert.equal(other.topics.get('ours'), undefined)
    const spread = await cli.run('topic', 'create', 'ours', '--cluster', other.settings.brokerClusterName)
    assert.match(spread.out, /Kafka clients can no longer use it/)
    assert.ok(other.topics.get('ours'))
  })

  it('are sent to its port by the doctor, who also finds a route without a topic', async (t) => {
    const [test, broker, other] = await brokersOf(t, 2)
    await broker.start(KAFKA)
    await other.start({ ...KAFKA, brokerName: 'other', brokerId: '0', brokerRole: 'ASYNC_MASTER' })
    const cli = new TestCli(test)
    const { admin } = await test.client()
    const advice = async () => (await kafkaRows(cli)).find(({ ok }) => ok === 'NO')?.todo ?? ''
    await cli.json('topic', 'create', 'orders', '--broker', 'other')
    await until(async () => (await admin.route('orders').catch(() => undefined)) !== undefined)
    await metadataAt(t, broker)
    assert.match(await advice(), /^connect its Kafka clients to the kafkaListenPort of other(?!.*delete)/)
    const extFields = { topic: 'orders' }
    const { body } = await admin.ask(test.namesrv, { code: RequestCode.GET_ROUTEINFO_BY_TOPIC, extFields })
    assert.match((await cli.run('topic', 'delete', 'orders', '--yes')).out, /Deleted topic orders on other\./)
    // as RocketMQ's NameServer leaves it. The broker's report of the deletion may still come
    await until(
      async () => {
        await admin.ask(test.namesrv, { code: RequestCode.REGISTER_TOPIC_IN_NAMESRV, extFields, body })
        return (await advice()).endsWith('Remove it with ternmq topic delete orders')
      },
      { withinMs: WAIT_MS_MAX },
    )
    assert.match((await cli.run('topic', 'delete', 'orders', '--yes')).out, /^Removed the route/)
    assert.equal(await advice(), '')
  })

  it('can use a topic after its deletion at the other broker', async (t) => {
    const test = await TestSystem.start(t)
    const [broker] = (await groupOf(t, test, 1)) as [GroupBroker]
    await broker.start(KAFKA)
    const cli = new TestCli(test)
    const { admin } = await test.client()
    const routed = async () =>
      (await admin.route('orders').catch(() => undefined))?.queueDatas.map(({ brokerName }) => brokerName)
    const errorOf = async () => (await metadataAt(t, broker))?.topics[0]?.errorCode
    await cli.json('topic', 'create', 'orders', '--order', 'true')
    await until(async () => (await routed())?.length === 2)
    assert.equal(await errorOf(), ErrorCode.INVALID_TOPIC_EXCEPTION)
    const other = test.broker?.settings.brokerName ?? ''
    const { out } = await cli.run('topic', 'delete', 'orders', '--broker', other, '--yes')
    assert.match(out, /ternmq topic order orders --method put --value group:8/)
    assert.deepEqual([await routed(), test.broker?.topics.get('orders')], [['group'], undefined])
    await until(async () => (await errorOf()) === ErrorCode.NONE, { withinMs: WAIT_MS_MAX })

    await cli.json('topic', 'delete', 'orders', '--broker', broker.address, '--yes')
    assert.equal(await routed(), undefined)
    assert.doesNotMatch((await cli.run('topic', 'order', 'orders')).out, /group:8/)
  })
})

describe('Kafka clients of a master and its slave', () => {
  it('learn both from each, and their ids stay when the slave comes and when they swap their roles [sweep]', async (t) => {
    const [test, master, slave] = await brokersOf(t, 2)
    await master.start(KAFKA)
    const [aloneId] = await untilLed(t, master, master, [master])
    await slave.start(KAFKA)
    const ids = await untilLed(t, master, master, [master, slave])
    assert.equal(ids[0], aloneId)
    assert.deepEqual(await untilLed(t, slave, master, [master, slave]), ids)
    const ofMaster = await clientOf(t, master)
    await new TestCli(test).json('broker', 'promote', slave.address, '--force')
    assert.deepEqual(await untilLed(t, master, slave, [master, slave]), ids)
    assert.equal(ofMaster.isClosed, true)
  })

  it('get a slave that is down as an offline replica, and tools do not get it as a broker [sweep]', async (t) => {
    const [, master, slave] = await brokersOf(t, 2)
    await master.start(KAFKA)
    await slave.start(KAFKA)
    const [masterId, slaveId] = await untilLed(t, master, master, [master, slave])
    await slave.stop()
    await until(
      async () => {
        const partition = (await metadataAt(t, master))?.topics[0]?.partitions[0]
        return partition?.offlineReplicas[0] === slaveId
      },
      { withinMs: WAIT_MS_MAX },
    )
    const { brokers } = await (await clientOf(t, master)).ask(Metadata, { topics: [], mayCreate: true })
    assert.deepEqual(
      brokers.map(({ id }) => id),
      [masterId],
    )
  })

  it('get the running slave in the first response of a restarted master [sweep]', async (t) => {
    const [, master, slave] = await brokersOf(t, 2)
    await master.start(KAFKA)
    await slave.start(KAFKA)
    await untilLed(t, master, master, [master, slave])
    await produceAt(t, master)
    await until(() => (slave.status?.self.logEnd ?? 0) > 0, { withinMs: WAIT_MS_MAX })
    await master.stop()
    await master.start(KAFKA)
    const { brokers = [] } = (await metadataAt(t, master)) ?? {}
    assert.deepEqual(
      brokers.map(({ host, port }) => `${host}:${port}`),
      [master, slave].map(addressOf),
    )
  })

  it('are refused before the write while a SYNC_MASTER has too few slaves', async (t) => {
    const [, master, slave] = await brokersOf(t, 2)
    const sync = { brokerRole: 'SYNC_MASTER', inSyncReplicas: '2', slaveTimeout: String(WAIT_MS_MAX) }
    await master.start({ ...KAFKA, ...sync })
    await untilLed(t, master, master, [master])
    assert.deepEqual(await produceAt(t, master), [ErrorCode.NOT_ENOUGH_REPLICAS, -1])
    await slave.start(KAFKA)
    await untilLed(t, master, master, [master, slave])
    assert.deepEqual(await produceAt(t, master), [ErrorCode.NONE, 0])
  })

  it('get no broker from a new slave that the master does not list yet', async (t) => {
    const [, master, slave] = await brokersOf(t, 2)
    await master.start(KAFKA)
    await slave.start(KAFKA)
    await until(
      async () => {
        const ofSlave = await metadataAt(t, slave)
        if (!ofSlave || ofSlave.controllerId < 0) return false
        const { brokers = [] } = (await metadataAt(t, master)) ?? {}
        for (const { port } of ofSlave.brokers) assert.ok(brokers.some((each) => each.port === port))
        return ofSlave.brokers.length === 2
      },
      { withinMs: WAIT_MS_MAX },
    )
  })
})

describe('Kafka clients of a Raft group', () => {
  it('learn the leader and the members in sync from each member, after a hand-over and after a crash [sweep]', async (t) => {
    const group = await RaftGroup.start(t, 3, KAFKA)
    const [first, second, third] = [await group.settled(), ...group.followers]
    assert.ok(second && third)
    await untilLed(t, first, first, group.members)
    assert.deepEqual(await untilLed(t, third, first, group.members), [0, 1, 2])
    const ofFirst = await clientOf(t, first)
    await ofFirst.ask(Metadata, {})
    await group.transfer(second)
    await untilLed(t, first, second, group.members)
    assert.equal(ofFirst.isClosed, true)
    await group.settled()
    const next = await group.crashLeader()
    await untilLed(t, third, next, [first, third])
  })

  it('get a member that is down as an offline replica, and tools do not get it as a broker [sweep]', async (t) => {
    const group = await RaftGroup.start(t, 3, KAFKA)
    const first = await group.settled()
    const ids = await untilLed(t, first, first, group.members)
    const downId = ids[group.members.indexOf(first)]
    const next = await group.crashLeader()
    const running = group.members.filter((each) => each !== first)
    for (const member of running) {
      const runningIds = await untilLed(t, member, next, running)
      const client = await clientOf(t, member)
      const [partition] =
        (await client.ask(Metadata, { topics: [{ name: 'orders' }] })).topics[0]?.partitions ?? []
      const replicas = [partition?.leaderId, ...ids.filter((id) => id !== partition?.leaderId)]
      assert.deepEqual([partition?.replicas, partition?.offlineReplicas], [replicas, [downId]])
      const { brokers } = await client.ask(Metadata, { topics: [], mayCreate: true })
      assert.deepEqual(
        brokers.map(({ id }) => id),
        runningIds,
      )
    }
  })

  it('get no confirmation from a leader that is cut off, and are sent to the others [sweep]', async (t) => {
    const group = await RaftGroup.start(t, 3, KAFKA)
    const leader = await group.settled()
    const client = await clientOf(t, leader)
    await client.ask(Metadata, {})
    group.isolate(leader)
    await assert.rejects(client.ask(CreateTopics, { topics: [{ name: 'lost' }] }), /closed/)
    const later = await clientOf(t, leader)
    const { brokers, controllerId } = await later.ask(Metadata, {})
    assert.deepEqual([brokers.length, controllerId], [3, -1])
    await until(() => later.isClosed, { withinMs: WAIT_MS_MAX })
    group.heal()
  })
})
