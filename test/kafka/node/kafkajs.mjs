// Checks with kafkajs. It has gzip only, and neither static members nor cooperative rebalancing.
import assert from 'node:assert/strict'
import kafkajs from 'kafkajs'
import { eventually } from '../../connectors/runner/eventually.mjs'
import { until } from '../../interop/node/checks.mjs'
import { ca, numbered, runTogether } from './checks.mjs'

const { CompressionTypes, ConfigResourceTypes, Kafka, logLevel, Partitioners } = kafkajs
const { KAFKA_PLAIN, KAFKA_TLS, KAFKA_SASL, KAFKA_SASL_TLS } = process.env

const client = (options) =>
  new Kafka({
    brokers: [KAFKA_PLAIN],
    logLevel: logLevel.WARN,
    connectionTimeout: 30_000,
    retry: { retries: 10 },
    ...options,
  })
const as = (mechanism, password = 'operator-secret') => ({
  brokers: [KAFKA_SASL],
  sasl: { mechanism, username: 'operator', password },
})
const plain = client()

/** Each check has its own: one that knows a deleted topic fails in all further calls. */
const newAdmin = () => connected(plain.admin())

async function connected(made) {
  await made.connect()
  return made
}

async function create(topic, numPartitions = 1, kafka = plain) {
  const creator = await connected(kafka.admin())
  assert.ok(
    await creator.createTopics({
      topics: [{ topic, numPartitions, replicationFactor: 1 }],
      waitForLeaders: false,
    }),
  )
  await eventually(async () => assert.equal((await creator.fetchTopicOffsets(topic)).length, numPartitions))
}

const producerOf = (options, kafka = plain) =>
  connected(kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner, ...options }))
const messagesOf = (values) => values.map((value) => ({ value }))

/** A member of a group, with what it has received. */
async function join(topic, options = {}, kafka = plain) {
  const consumer = await connected(
    kafka.consumer({ groupId: topic, heartbeatInterval: 300, maxWaitTimeInMs: 300, ...options }),
  )
  const member = {
    ...{ consumer, messages: [], partitions: [] },
    async expect(values) {
      await until(() => member.messages.length >= values.length)
      assert.deepEqual(
        member.messages.map(({ value }) => value?.toString() ?? null),
        values,
      )
    },
  }
  consumer.on(consumer.events.GROUP_JOIN, ({ payload }) => {
    member.partitions = payload.memberAssignment[topic] ?? []
  })
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => member.messages.push(message) })
  return member
}

async function exchange(topic, { access, producing, sending } = {}) {
  const kafka = client(access)
  await create(topic, 1, kafka)
  const producer = await producerOf(producing, kafka)
  const values = numbered('the same words again '.repeat(5), 600)
  for (let at = 0; at < 600; at += 200) {
    const stored = await producer.send({
      topic,
      messages: messagesOf(values.slice(at, at + 200)),
      ...sending,
    })
    if (sending?.acks !== 0) assert.equal(stored[0].baseOffset, String(at))
  }
  const member = await join(topic, {}, kafka)
  await member.expect(values)
  assert.deepEqual(
    member.messages.map(({ offset }) => offset),
    numbered('', 600),
  )
  await member.consumer.disconnect()
}

async function transact(producer, topic, value) {
  const transaction = await producer.transaction()
  await transaction.send({ topic, messages: [{ value }] })
  return transaction
}

async function committed(groupId) {
  const admin = await newAdmin()
  return (await admin.fetchOffsets({ groupId, topics: [groupId] }))[0].partitions[0].offset
}

await runTogether({
  async 'transaction-timeout'(name) {
    await create(name)
    const open = await transact(
      await producerOf({ transactionalId: name, transactionTimeout: 8000 }),
      name,
      'forgotten',
    )
    await (await producerOf()).send({ topic: name, messages: [{ value: 'after' }] })
    await (await join(name)).expect(['after'])
    await assert.rejects(open.commit())
  },

  'producer-defaults': (name) => exchange(name),
  idempotent: (name) => exchange(name, { producing: { idempotent: true } }),
  gzip: (name) => exchange(name, { sending: { compression: CompressionTypes.GZIP } }),
  'acks-0': (name) => exchange(name, { sending: { acks: 0 } }),
  tls: (name) => exchange(name, { access: { brokers: [KAFKA_TLS], ssl: { ca } } }),
  'sasl-plain': (name) => exchange(name, { access: as('plain') }),
  'sasl-scram-256': (name) => exchange(name, { access: as('scram-sha-256') }),
  'sasl-tls': (name) =>
    exchange(name, { access: { ...as('scram-sha-512'), brokers: [KAFKA_SASL_TLS], ssl: { ca } } }),

  async 'sasl-wrong-password'() {
    for (const mechanism of ['plain', 'scram-sha-256'])
      await assert.rejects(client(as(mechanism, 'wrong')).admin().connect(), {
        name: 'KafkaJSSASLAuthenticationError',
      })
  },

  async records(name) {
    await create(name)
    const [binary, empty] = [Buffer.from([0, 1, 2, 255]), Buffer.alloc(0)]
    const messages = [
      {
        key: Buffer.from('k'),
        value: Buffer.from('v'),
        headers: { text: Buffer.from('ü') },
        timestamp: '1700000000000',
      },
      { key: null, value: null, headers: {}, timestamp: '1' },
      {
        key: binary,
        value: binary,
        headers: { twice: [binary, Buffer.from('2')], empty },
        timestamp: '1600000000000',
      },
      { key: empty, value: empty, headers: {}, timestamp: '1700000000001' },
    ]
    await (await producerOf()).send({ topic: name, messages })
    const member = await join(name)
    await until(() => member.messages.length >= messages.length)
    assert.deepEqual(
      member.messages.map(({ key, value, headers, timestamp }) => ({ key, value, headers, timestamp })),
      messages,
    )
  },

  async 'offsets-by-time'(name) {
    const admin = await newAdmin()
    await create(name)
    const base = Date.now() - 60_000
    const messages = [100, 300, 200, 900].map((ms) => ({ value: 'v', timestamp: String(base + ms) }))
    await (await producerOf()).send({ topic: name, messages })
    const found = []
    for (const ms of [0, 200, 301, 901])
      found.push((await admin.fetchTopicOffsetsByTimestamp(name, base + ms))[0].offset)
    assert.deepEqual(found, ['0', '1', '3', '4'])
  },

  async 'long-polling'(name) {
    await create(name)
    const member = await join(
      name,
      { maxWaitTimeInMs: 200_000, sessionTimeout: 300_000 },
      client({ requestTimeout: 220_000 }),
    )
    const producer = await producerOf()
    for (const count of [1, 2, 3]) {
      await producer.send({ topic: name, messages: [{ value: `v${count - 1}` }] })
      await member.expect(numbered('v', count))
    }
  },

  async 'group-eager'(name) {
    await create(name, 4)
    const producer = await producerOf()
    const send = (stem) =>
      producer.send({
        topic: name,
        messages: numbered(stem, 4).map((value, partition) => ({ value, partition })),
      })
    const first = await join(name)
    const second = await join(name)
    await until(() => first.partitions.length === 2 && second.partitions.length === 2)
    await send('a')
    await until(() => first.messages.length === 2 && second.messages.length === 2)
    await second.consumer.disconnect()
    await until(() => first.partitions.length === 4)
    await send('b')
    await until(() => first.messages.length >= 6)
    const values = [...first.messages, ...second.messages].map(({ value }) => String(value))
    assert.deepEqual(values.sort(), [...numbered('a', 4), ...numbered('b', 4)])
  },

  async 'admin-topics'(name) {
    const admin = await newAdmin()
    const configEntries = [{ name: 'retention.ms', value: '3600000' }]
    const topics = [{ topic: name, numPartitions: 2, replicationFactor: 1, configEntries }]
    assert.equal(await admin.createTopics({ topics, waitForLeaders: false }), true)
    assert.equal(await admin.createTopics({ topics, waitForLeaders: false }), false)
    await admin.createPartitions({ topicPartitions: [{ topic: name, count: 3 }] })
    await eventually(async () => assert.equal((await admin.fetchTopicOffsets(name)).length, 3))
    const resource = { type: ConfigResourceTypes.TOPIC, name }
    const retention = async () =>
      (
        await admin.describeConfigs({ resources: [{ ...resource, configNames: ['retention.ms'] }] })
      ).resources[0].configEntries.map(({ configValue }) => configValue)
    assert.deepEqual(await retention(), ['3600000'])
    await admin.alterConfigs({
      resources: [{ ...resource, configEntries: [{ name: 'retention.ms', value: '7200000' }] }],
    })
    await eventually(async () => assert.deepEqual(await retention(), ['7200000']))
    const deleting = await newAdmin()
    await deleting.deleteTopics({ topics: [name] })
    await eventually(async () => assert.ok(!(await deleting.listTopics()).includes(name)))
  },

  async 'admin-delete-records'(name) {
    const admin = await newAdmin()
    await create(name)
    await (await producerOf()).send({ topic: name, messages: messagesOf(['a', 'b', 'c']) })
    // the deletion does not load the topic's metadata by itself
    await admin.fetchTopicOffsets(name)
    await admin.deleteTopicRecords({ topic: name, partitions: [{ partition: 0, offset: '2' }] })
    assert.deepEqual(await admin.fetchTopicOffsets(name), [
      { partition: 0, offset: '3', high: '3', low: '2' },
    ])
    await (await join(name)).expect(['c'])
  },

  async 'admin-groups'(name) {
    const admin = await newAdmin()
    await create(name)
    await (await producerOf()).send({ topic: name, messages: messagesOf(['a', 'b', 'c']) })
    await admin.setOffsets({ groupId: name, topic: name, partitions: [{ partition: 0, offset: '1' }] })
    const member = await join(name)
    await member.expect(['b', 'c'])
    const [{ state, protocol, members }] = (await admin.describeGroups([name])).groups
    assert.deepEqual([state, protocol, members.length], ['Stable', 'RoundRobinAssigner', 1])
    const isListed = async () => (await admin.listGroups()).groups.some(({ groupId }) => groupId === name)
    assert.ok(await isListed())
    await member.consumer.disconnect()
    assert.equal(await committed(name), '3')
    await admin.deleteGroups([name])
    assert.ok(!(await isListed()))
  },

  async transactions(name) {
    await create(name)
    const producer = await producerOf({ transactionalId: name })
    await (await transact(producer, name, 'a')).commit()
    await (await transact(producer, name, 'no')).abort()
    await (await transact(producer, name, 'b')).commit()
    const member = await join(name)
    await member.expect(['a', 'b'])
    assert.deepEqual(
      member.messages.map(({ offset }) => offset),
      ['0', '4'],
    )
    await (await join(name, { groupId: `${name}-all`, readUncommitted: true })).expect(['a', 'no', 'b'])
  },

  async 'transaction-fencing'(name) {
    await create(name)
    const old = await transact(await producerOf({ transactionalId: name }), name, 'old')
    await (await transact(await producerOf({ transactionalId: name }), name, 'new')).commit()
    await assert.rejects(old.commit(), { type: 'INVALID_PRODUCER_EPOCH' })
    await (await join(name)).expect(['new'])
  },

  async 'transaction-offsets'(name) {
    await create(name)
    const producer = await producerOf({ transactionalId: name })
    for (const [offset, end] of [
      ['1', 'commit'],
      ['2', 'abort'],
    ]) {
      const transaction = await transact(producer, name, 'v')
      await transaction.sendOffsets({
        consumerGroupId: name,
        topics: [{ topic: name, partitions: [{ partition: 0, offset }] }],
      })
      await transaction[end]()
      await eventually(async () => assert.equal(await committed(name), '1'))
    }
  },

  async 'quota-send'(name) {
    await create(name)
    const producer = await producerOf({}, client({ clientId: name }))
    const values = numbered('x'.repeat(20_000), 5)
    for (const value of values) await producer.send({ topic: name, messages: [{ value }] })
    await (await join(name)).expect(values)
  },
})
