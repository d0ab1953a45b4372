// Checks with @platformatic/kafka. It has zstd only on newer versions of Node.js, and no cooperative rebalancing.
import assert from 'node:assert/strict'
import { Admin, Consumer, Producer } from '@platformatic/kafka'
import { eventually } from '../../connectors/runner/eventually.mjs'
import { until } from '../../interop/node/checks.mjs'
import { ca, numbered, runTogether } from './checks.mjs'

const { KAFKA_PLAIN, KAFKA_TLS, KAFKA_SASL, KAFKA_SASL_TLS } = process.env
const [READ_UNCOMMITTED, READ_COMMITTED] = [0, 1]
const TOPIC_RESOURCE = 2

const base = {
  clientId: 'checks',
  bootstrapBrokers: [KAFKA_PLAIN],
  connectTimeout: 30_000,
  timeout: 30_000,
  retries: 20,
  retryDelay: 500,
}
const as = (mechanism, password = 'operator-secret') => ({
  bootstrapBrokers: [KAFKA_SASL],
  sasl: { mechanism, username: 'operator', password },
})
const admin = new Admin(base)

async function create(topic, partitions = 1, access = {}) {
  await new Admin({ ...base, ...access }).createTopics({ topics: [topic], partitions, replicas: 1 })
  await eventually(async () => assert.equal((await offsets(topic, {}, access)).length, partitions))
}

async function offsets(topic, options, access) {
  return (
    await new Consumer({ ...base, groupId: 'none', ...access }).listOffsets({ topics: [topic], ...options })
  ).get(topic)
}

const producerOf = (options) => new Producer({ ...base, ...options })
const messagesOf = (topic, values) =>
  values.map((value) => ({ topic, partition: 0, value: Buffer.from(value) }))

/** A member of a group, with what it has received. */
async function join(topic, options = {}) {
  const consumer = new Consumer({
    ...base,
    groupId: topic,
    heartbeatInterval: 300,
    maxWaitTime: 300,
    ...options,
  })
  const stream = await consumer.consume({ topics: [topic], mode: 'committed', fallbackMode: 'earliest' })
  const messages = []
  let failure
  stream
    .on('data', (message) => messages.push(message))
    .on('error', (error) => {
      failure = error
    })
  const receive = async (count) => {
    await until(() => failure !== undefined || messages.length >= count)
    assert.ifError(failure)
  }
  return {
    ...{ consumer, messages, receive },
    partitions: () => consumer.assignments?.[0]?.partitions ?? [],
    async expect(values) {
      await receive(values.length)
      assert.deepEqual(
        messages.map(({ value }) => String(value)),
        values,
      )
    },
    async close() {
      await stream.close()
      await consumer.close()
    },
  }
}

async function exchange(topic, { access, producing } = {}) {
  await create(topic, 1, access)
  const producer = producerOf({ ...access, ...producing })
  const values = numbered('the same words again '.repeat(20), 600)
  for (let at = 0; at < 600; at += 200) {
    const stored = await producer.send({ messages: messagesOf(topic, values.slice(at, at + 200)) })
    assert.equal(stored.offsets[0].offset, BigInt(at))
  }
  const member = await join(topic, access)
  await member.expect(values)
  assert.deepEqual(
    member.messages.map(({ offset }) => String(offset)),
    numbered('', 600),
  )
  await member.close()
}

const transactional = (transactionalId) => producerOf({ idempotent: true, transactionalId })

async function transact(producer, topic, value) {
  const transaction = await producer.beginTransaction()
  await transaction.send({ messages: messagesOf(topic, [value]) })
  return transaction
}

async function committed(group) {
  const [{ topics }] = await admin.listConsumerGroupOffsets({ groups: [group] })
  return topics[0]?.partitions[0]?.committedOffset
}

/** The client wraps the errors of the broker in several others. */
function hasCause(error, pattern) {
  return (
    pattern.test(`${error.apiId} ${error.code}`) ||
    [error.cause ?? [], error.errors ?? []].flat().some((each) => hasCause(each, pattern))
  )
}

await runTogether({
  'producer-defaults': (name) => exchange(name),
  idempotent: (name) => exchange(name, { producing: { idempotent: true } }),
  gzip: (name) => exchange(name, { producing: { compression: 'gzip' } }),
  snappy: (name) => exchange(name, { producing: { compression: 'snappy' } }),
  lz4: (name) => exchange(name, { producing: { compression: 'lz4' } }),
  tls: (name) => exchange(name, { access: { bootstrapBrokers: [KAFKA_TLS], tls: { ca } } }),
  'sasl-plain': (name) => exchange(name, { access: as('PLAIN') }),
  'sasl-scram-256': (name) => exchange(name, { access: as('SCRAM-SHA-256') }),
  'sasl-tls': (name) =>
    exchange(name, { access: { ...as('SCRAM-SHA-512'), bootstrapBrokers: [KAFKA_SASL_TLS], tls: { ca } } }),

  async 'sasl-wrong-password'() {
    for (const mechanism of ['PLAIN', 'SCRAM-SHA-256']) {
      const refused = new Admin({ ...base, ...as(mechanism, 'wrong'), retries: 0 })
      await assert.rejects(refused.listTopics(), (error) => hasCause(error, /SASL_AUTHENTICATION_FAILED/))
    }
  },

  async records(name) {
    await create(name)
    const binary = Buffer.from([0, 1, 2, 255])
    const sent = [
      {
        key: Buffer.from('k'),
        value: Buffer.from('v'),
        headers: new Map([[Buffer.from('text'), Buffer.from('ü')]]),
        timestamp: 1_700_000_000_000n,
      },
      {
        key: binary,
        value: binary,
        headers: new Map([[Buffer.from('binary'), binary]]),
        timestamp: 1_700_000_000_500n,
      },
    ]
    await producerOf().send({ messages: sent.map((message) => ({ topic: name, ...message })) })
    const member = await join(name)
    await member.receive(2)
    assert.deepEqual(
      member.messages.map(({ key, value, headers, timestamp }) => ({ key, value, headers, timestamp })),
      sent,
    )
  },

  async 'offsets-by-time'(name) {
    await create(name)
    const start = BigInt(Date.now() - 60_000)
    const messages = [100n, 300n, 200n, 900n].map((ms) => ({
      topic: name,
      value: Buffer.from('v'),
      timestamp: start + ms,
    }))
    await producerOf().send({ messages })
    const found = []
    for (const ms of [0n, 200n, 301n, 901n]) found.push(...(await offsets(name, { timestamp: start + ms })))
    assert.deepEqual(found, [0n, 1n, 3n, -1n])
  },

  async 'long-polling'(name) {
    await create(name)
    const member = await join(name, { maxWaitTime: 200_000, requestTimeout: 220_000 })
    const producer = producerOf()
    for (const count of [1, 2, 3]) {
      await producer.send({ messages: messagesOf(name, [`v${count - 1}`]) })
      await member.expect(numbered('v', count))
    }
  },

  async 'group-eager'(name) {
    await create(name, 4)
    const first = await join(name)
    const second = await join(name)
    await until(() => first.partitions().length === 2 && second.partitions().length === 2)
    const messages = numbered('a', 4).map((value, partition) => ({
      topic: name,
      partition,
      value: Buffer.from(value),
    }))
    await producerOf().send({ messages })
    const received = () => new Set([...first.messages, ...second.messages].map(({ value }) => String(value)))
    await until(() => received().size === 4)
    await second.close()
    await until(() => first.partitions().length === 4)
  },

  async 'group-static'(name) {
    await create(name)
    const member = await join(name, { groupInstanceId: 'one' })
    const { members } = (await admin.describeGroups({ groups: [name] })).get(name)
    assert.deepEqual(
      [...members.values()].map(({ groupInstanceId }) => groupInstanceId),
      ['one'],
    )
    await producerOf().send({ messages: messagesOf(name, ['a']) })
    await member.expect(['a'])
  },

  async 'admin-topics'(name) {
    const configs = [{ name: 'retention.ms', value: '3600000' }]
    const replicas = Number(process.env.KAFKA_REPLICAS)
    const [created] = await admin.createTopics({ topics: [name], partitions: 2, replicas, configs })
    assert.deepEqual(
      [created.partitions, created.replicas, created.configuration['retention.ms']],
      [2, replicas, '3600000'],
    )
    await assert.rejects(admin.createTopics({ topics: [name] }), (error) =>
      hasCause(error, /TOPIC_ALREADY_EXISTS/),
    )
    await admin.createPartitions({ topics: [{ name, count: 3, assignments: null }] })
    await eventually(async () => assert.equal((await offsets(name)).length, 3))
    const resources = [
      { resourceType: TOPIC_RESOURCE, resourceName: name, configurationKeys: ['retention.ms'] },
    ]
    const [described] = await admin.describeConfigs({ resources })
    assert.deepEqual(
      described.configs.map(({ value }) => value),
      ['3600000'],
    )
    await admin.deleteTopics({ topics: [name] })
    await eventually(async () => assert.ok(!(await admin.listTopics()).includes(name)))
  },

  async 'admin-delete-records'(name) {
    await create(name)
    await producerOf().send({ messages: messagesOf(name, ['a', 'b', 'c']) })
    const deleted = await admin.deleteRecords({
      topics: [{ name, partitions: [{ partition: 0, offset: 2n }] }],
    })
    assert.equal(deleted[0].partitions[0].lowWatermark, 2n)
    await (await join(name)).expect(['c'])
  },

  async 'admin-groups'(name) {
    await create(name)
    await producerOf().send({ messages: messagesOf(name, ['a', 'b', 'c']) })
    await admin.alterConsumerGroupOffsets({
      groupId: name,
      topics: [{ name, partitionOffsets: [{ partition: 0, offset: 1n }] }],
    })
    const member = await join(name)
    await member.expect(['b', 'c'])
    assert.ok((await admin.listGroups()).has(name))
    await eventually(async () => assert.equal(await committed(name), 3n))
    await member.close()
    await admin.deleteGroups({ groups: [name] })
    assert.ok(!(await admin.listGroups()).has(name))
  },

  async transactions(name) {
    await create(name)
    const producer = transactional(name)
    await (await transact(producer, name, 'a')).commit()
    await (await transact(producer, name, 'no')).abort()
    await (await transact(producer, name, 'b')).commit()
    await (await join(name, { isolationLevel: READ_COMMITTED })).expect(['a', 'b'])
    await (await join(name, { groupId: `${name}-all`, isolationLevel: READ_UNCOMMITTED })).expect([
      'a',
      'no',
      'b',
    ])
  },

  async 'transaction-fencing'(name) {
    await create(name)
    const old = await transact(transactional(name), name, 'old')
    // The client names the producer id 0 when it has none. So Kafka refuses the new producer, and TernMQ the old one
    const commit = (transaction, value) =>
      transaction
        .then((open) => open.commit())
        .then(
          () => [value],
          (error) => (hasCause(error, /PRODUCER_FENCED/) ? [] : Promise.reject(error)),
        )
    const winners = [
      ...(await commit(transact(transactional(name), name, 'new'), 'new')),
      ...(await commit(Promise.resolve(old), 'old')),
    ]
    assert.equal(winners.length, 1)
    await (await join(name, { isolationLevel: READ_COMMITTED })).expect(winners)
  },

  async 'transaction-offsets'(name) {
    await create(name)
    await create(`${name}-output`)
    await producerOf().send({ messages: messagesOf(name, ['a']) })
    const member = await join(name, { autocommit: false })
    await member.expect(['a'])
    const transaction = await transact(transactional(name), `${name}-output`, 'A')
    await transaction.addConsumer(member.consumer)
    await transaction.addOffset(member.messages[0])
    assert.equal(await committed(name), undefined)
    await transaction.commit()
    await eventually(async () => assert.equal(await committed(name), 1n))
  },

  async 'quota-send'(name) {
    await create(name)
    const producer = producerOf({ clientId: name })
    const values = numbered('x'.repeat(20_000), 5)
    for (const value of values) await producer.send({ messages: messagesOf(name, [value]) })
    await (await join(name)).expect(values)
  },
})
