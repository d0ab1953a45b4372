import { randomBytes } from 'node:crypto'
import { pathToFileURL } from 'node:url'
import { connect } from 'amqplib'
import kafkajs from 'kafkajs'
import { RealNet } from '#ternmq/base/host/real/real-net.ts'
import { connect as connectClient } from '#ternmq/client/index.ts'
import { DESTINATION_INFO } from '#ternmq/modules/amqp/openwire/codec/commands.ts'
import { TestOpenWireClient } from '#ternmq/modules/amqp/openwire/test-kit/test-client.ts'
import { ConsumerGroupHeartbeat } from '#ternmq/modules/kafka/gateway/consumer-groups/consumer-api.ts'
import { OffsetCommit } from '#ternmq/modules/kafka/gateway/groups/offset-commit.ts'
import { ShareGroupHeartbeat } from '#ternmq/modules/kafka/gateway/share/member-calls.ts'
import { TestKafkaClient } from '#ternmq/modules/kafka/test-kit/test-client.ts'
import { environmentName } from '#ternmq/server/config/config.ts'
import { GUARDED, ROOT } from '../e2e/guarded.ts'
import { dial } from '../gateways/drivers/driver.ts'
import { stomp } from '../gateways/drivers/stomp.ts'
import type { BrokerProcess } from '../harness/broker-process.ts'
import { eventually, until } from '../harness/eventually.ts'
import { ManagementClient } from '../harness/management-client.ts'
import { TestCli } from '../harness/test-cli.ts'
import { FaultLog } from '../harness/test-system.ts'
import { PATIENT } from './group.ts'
import { formatOf } from './levels.ts'
import { BY_STORE_TIME, kafkaAt, listedPorts, withAdmin } from './samples/kafka.ts'

const TOPIC = 'events'
const MEMBER = { groupId: 'workers', memberId: 'one', names: [TOPIC] }

/** The other features have level 4. */
export const LEVELS: Readonly<Record<string, number>> = {
  'whole-batches': 5,
  segments: 5,
  queues: 6,
  'host-users': 6,
  catalogue: 7,
  'kafka-cluster': 8,
  'share-groups': 8,
  'consumer-protocol': 8,
  tiered: 9,
  jms: 10,
  'held-records': 11,
  'temporary-names': 11,
  'undecided-runs': 12,
  'queue-rules': 12,
  'topic-rules': 12,
  'local-topics': 12,
  'wide-offsets': 12,
  'unified-rights': 12,
  'deleted-letters': 12,
}

/** Features whose first use is in `rollbacks.ts` and `owners.ts`. */
export const OWN_TESTS = ['hashed-users', 'separate-retries']

/** What first uses a feature. */
export const FIRST_USES: Record<string, (broker: BrokerProcess) => Promise<unknown>> = {
  'whole-batches': async (broker) => {
    const topics = [{ topic: TOPIC, configEntries: [BY_STORE_TIME] }]
    await withAdmin(broker, (admin) => admin.createTopics({ topics }))
    await produce(broker, Date.now())
  },
  segments: async (broker) => {
    const cli = new TestCli(broker)
    await cli.json('topic', 'create', TOPIC, '--queues', '1', '--config', 'cleanup.policy=compact')
    await using client = await connectClient({ namesrv: broker.namesrv })
    for (const body of ['old', 'new'])
      await client.producer(PATIENT).send({ topic: TOPIC, body, keys: 'key' })
    await eventually(async () => {
      await cli.json('broker', 'clean-log')
      return formatOf(broker).used.includes('segments')
    })
  },
  queues: async (broker) => {
    await broker.restart({ settings: { amqpListenPort: broker.ports.spare } })
    const connection = await connect(`amqp://${broker.host}:${broker.ports.spare}`)
    await (await connection.createChannel()).assertQueue('work')
    await connection.close()
    await broker.restart({ settings: { amqpListenPort: undefined } })
  },
  'host-users': async (broker) => {
    await broker.restart({ settings: { amqpManagementPort: broker.ports.spare } })
    await new ManagementClient(broker.ports.spare).expect(201, 'guest PUT users/ann', {
      password: 'ann',
      tags: '',
    })
    await broker.restart({ settings: { amqpManagementPort: undefined } })
  },
  catalogue: async (broker) => {
    await broker.restart({ settings: { kafkaListenPort: -1 } })
    await foundCatalogue(broker)
  },
  'kafka-cluster': async (broker) => {
    await foundCatalogue(broker)
    // a new group serves Kafka clients when it has entered
    await listedPorts(broker)
  },
  'share-groups': (broker) => withClient(broker, (client) => client.ask(ShareGroupHeartbeat, MEMBER)),
  'consumer-protocol': (broker) =>
    withClient(broker, (client) =>
      client.ask(ConsumerGroupHeartbeat, { ...MEMBER, rebalanceTimeoutMs: 1000 }),
    ),
  tiered: async (broker) => {
    await broker.restart({ settings: { tieredStoreUrl: pathToFileURL(`${broker.dir}-bucket`).href } })
    await broker.restart({ settings: { tieredStoreUrl: undefined } })
  },
  jms: (broker) => sendByStomp(broker, 'work'),
  'held-records': async (broker) => {
    await new TestCli(broker).json('topic', 'create', TOPIC)
    await sendByStomp(broker, TOPIC)
  },
  'temporary-names': async (broker) => {
    const { spare } = broker.ports
    await broker.restart({ settings: { amqpManagementPort: spare } })
    const api = new ManagementClient(spare)
    await api.expect(201, 'guest PUT users/ann', { password: 'ann', tags: '' })
    await api.expect(201, 'guest PUT permissions/%2F/ann', { configure: '.*', read: '.*', write: '.*' })
    await broker.restart({ settings: { amqpManagementPort: undefined, openwireListenPort: spare } })
    const client = new TestOpenWireClient(await dial(`${broker.host}:${spare}`), 'a')
    client.greet()
    client.logIn({ user: 'ann', password: 'ann' })
    client.command(DESTINATION_INFO, {
      destinations: [{ kind: 'tempQueue', name: 'ID:a:1' }],
      needsResponse: true,
    })
    await until(() => client.events.filter((event) => event === 'ok').length === 2)
    client.connection.destroy()
    await broker.restart({ settings: { openwireListenPort: undefined } })
  },
  'undecided-runs': async (broker) => {
    const cli = new TestCli(broker)
    await cli.json('topic', 'create', TOPIC, '--queues', '1')
    await cli.json('topic', 'create', 'brief', '--queues', '1', '--config', 'retention.ms=1')
    const producer = kafkaAt(broker).producer({ transactionalId: 'idle', transactionTimeout: 600_000 })
    await producer.connect()
    await (await producer.transaction()).send({ topic: TOPIC, messages: [{ value: 'open' }] })
    await producer.disconnect()
    await using client = await connectClient({ namesrv: broker.namesrv })
    const filler = client.producer(PATIENT)
    await eventually(async () => {
      for (let count = 0; count < 8; count++) await filler.send({ topic: 'brief', body: randomBytes(50_000) })
      await cli.json('broker', 'clean-log')
      return formatOf(broker).used.includes('undecided-runs')
    })
  },
  'queue-rules': async (broker) => {
    await broker.restart({ settings: { amqpManagementPort: broker.ports.spare } })
    const api = new ManagementClient(broker.ports.spare)
    const message = { routing_key: 'work', payload: '', payload_encoding: 'string', properties: {} }
    await api.expect(201, 'guest PUT queues/%2F/work', { durable: true })
    await api.expect(200, 'guest POST exchanges/%2F/amq.default/publish', message)
    await api.expect(201, 'guest PUT policies/%2F/p', { pattern: '', definition: { 'message-ttl': 1 } })
    await broker.restart({ settings: { amqpManagementPort: undefined } })
  },
  'topic-rules': (broker) =>
    new TestCli(broker).json('topic', 'create', TOPIC, '--config', 'ternmq.retention.by.record.time=true'),
  'local-topics': (broker) =>
    new TestCli(broker).json('topic', 'create', TOPIC, '--config', 'remote.storage.enable=false'),
  'unified-rights': async (broker) => {
    const variables = Object.entries(GUARDED).map(([name, value]) => [environmentName(name), value])
    await broker.restart({ environment: Object.fromEntries(variables) })
    const cli = new TestCli(broker)
    cli.credentials = ROOT
    await cli.json('acl', 'grant', 'Role:shop', 'Queue:jobs', 'Pub')
  },
  'deleted-letters': async (broker) => {
    const cli = new TestCli(broker)
    await cli.json('topic', 'create', '%DLQ%billing')
    await eventually(() => cli.json('message', 'send', '%DLQ%billing', 'letter'))
    await cli.json('dlq', 'delete', 'billing', '--max', '1', '--yes')
  },
  'wide-offsets': async (broker) => {
    await produceSingly(broker, Date.now())
    const topics = [{ name: TOPIC, partitions: [{ partition: 0, offset: 2n ** 60n }] }]
    await withClient(broker, (client) => client.ask(OffsetCommit, { groupId: 'wide', topics }))
  },
  'long-names': (broker) => new TestCli(broker).json('topic', 'create', 'x'.repeat(249)),
  'client-pull-quotas': (broker) =>
    new TestCli(broker).json('broker', 'set', 'quotas', 'pull client:* 1MiB/s'),
  'early-times': (broker) => produceSingly(broker, Date.UTC(1969, 6, 20)),
  'time-type-ranges': async (broker) => {
    await produceSingly(broker, Date.now())
    const admin = kafkaAt(broker).admin()
    const configEntries = [{ name: 'message.timestamp.type', value: 'LogAppendTime' }]
    const resources = [{ type: kafkajs.ConfigResourceTypes.TOPIC, name: TOPIC, configEntries }]
    await admin.alterConfigs({ resources, validateOnly: false }).finally(() => admin.disconnect())
  },
}

async function sendByStomp(broker: BrokerProcess, topic: string): Promise<void> {
  await broker.restart({ settings: { stompListenPort: broker.ports.spare } })
  const client = await stomp.connect(`${broker.host}:${broker.ports.spare}`)
  await client.send(topic, 'first').finally(() => client.close())
  await broker.restart({ settings: { stompListenPort: undefined } })
}

async function withClient(
  { host, ports }: BrokerProcess,
  use: (client: TestKafkaClient) => Promise<unknown>,
): Promise<void> {
  const client = new TestKafkaClient(
    await new RealNet(new FaultLog()).connect({ host, port: ports.kafka }, 10_000),
  )
  await use(client).finally(() => client.close())
}

function foundCatalogue(broker: BrokerProcess): Promise<unknown> {
  return new TestCli(broker).json('cluster', 'upgrade', '--keeper', 'group', '--yes')
}

/** A topic that the producer creates would use `whole-batches` and `topic-rules` too. */
async function produceSingly(broker: BrokerProcess, timeMs: number): Promise<void> {
  await new TestCli(broker).json('topic', 'create', TOPIC)
  await produce(broker, timeMs)
}

async function produce(broker: BrokerProcess, timeMs: number): Promise<void> {
  const producer = kafkaAt(broker).producer()
  await producer.connect()
  await producer
    .send({ topic: TOPIC, messages: [{ value: 'event', timestamp: String(timeMs) }] })
    .finally(() => producer.disconnect())
}
