// Kafka's console tools for users, ACLs, quotas and log sizes, at a broker with users.
import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { eventually } from '../../connectors/runner/eventually.mjs'
import { inSuite } from '../runner/build.mjs'
import { scenarioSuite } from '../runner/scenarios.mjs'

const TOOLS = 'org.apache.kafka.tools'
const CONFIGS = 'kafka.admin.ConfigCommand'
const OPERATOR = `security.protocol=SASL_PLAINTEXT
sasl.mechanism=PLAIN
sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="operator" password="operator-secret";
`

/** @returns a function that runs a tool as the super user, and returns its output */
function tool(scenario, main) {
  return async (words) => {
    await writeFile(join(scenario.dir, 'operator.conf'), OPERATOR)
    const line = `--bootstrap-server ${scenario.cluster.sasl} --command-config operator.conf ${words}`
    return (await scenario.run(main, line.split(' '))).join('\n')
  }
}

/** Passes a connected KafkaJS client of a kind to `use`. */
async function asUser(
  { cluster },
  { kind = 'admin', mechanism = 'scram-sha-512', username, password = `${username}-secret`, options },
  use = () => undefined,
) {
  const { Kafka, logLevel } = createRequire(inSuite('node/package.json'))('kafkajs')
  const kafka = new Kafka({
    ...{ brokers: [cluster.sasl], sasl: { mechanism, username, password }, logLevel: logLevel.NOTHING },
    ...{ connectionTimeout: 30_000, authenticationTimeout: 30_000 },
  })
  const client = kafka[kind](options)
  try {
    await client.connect()
    return await use(client)
  } finally {
    await client.disconnect()
  }
}

function send(scenario, username, topic, value = 'v') {
  return asUser(scenario, { kind: 'producer', username }, (producer) =>
    producer.send({ topic, messages: [{ partition: 0, value }] }),
  )
}

function create(scenario, ...names) {
  const replicationFactor = scenario.cluster.layout.replicas ?? 1
  const topics = names.map((topic) => ({ topic, numPartitions: 2, replicationFactor }))
  return asUser(scenario, { username: 'operator' }, (admin) =>
    admin.createTopics({ topics, waitForLeaders: false }),
  )
}

/** Returns `TOPIC orders LITERAL ALLOW READ` for each ACL that kafka-acls has printed. */
function aclsIn(output) {
  return output
    .split('ResourcePattern')
    .slice(1)
    .flatMap((part) => {
      const resource = /resourceType=(\w+), name=(.*?), patternType=(\w+)/.exec(part).slice(1).join(' ')
      return [...part.matchAll(/operation=(\w+), permissionType=(\w+)/g)].map(
        ([, operation, permission]) => `${resource} ${permission} ${operation}`,
      )
    })
    .sort()
}

const checks = {
  async 'kafka-acls'(scenario) {
    const acls = tool(scenario, `${TOOLS}.AclCommand`)
    const listed = async () => aclsIn(await acls('--list --principal User:shop'))
    const isRefused = (topic) =>
      eventually(() => assert.rejects(send(scenario, 'shop', topic), /Not authorized/))
    await tool(scenario, CONFIGS)('--alter --user shop --add-config SCRAM-SHA-512=[password=shop-secret]')
    await create(scenario, 'shop.orders', 'shop.prices')
    await isRefused('shop.orders')

    const producer =
      '--allow-principal User:shop --producer --idempotent --topic shop. --transactional-id shop --resource-pattern-type prefixed'
    await acls(`--add ${producer}`)
    await eventually(() => send(scenario, 'shop', 'shop.prices', 'first'))
    await acls('--add --allow-principal User:shop --consumer --topic shop.prices --group shop.web')
    await acls('--add --deny-principal User:shop --operation Write --topic shop.prices')
    await isRefused('shop.prices')
    await send(scenario, 'shop', 'shop.orders')
    await asUser(
      scenario,
      { kind: 'consumer', username: 'shop', options: { groupId: 'shop.web', maxWaitTimeInMs: 100 } },
      async (consumer) => {
        const values = []
        await consumer.subscribe({ topic: 'shop.prices', fromBeginning: true })
        await consumer.run({ eachMessage: async ({ message }) => values.push(String(message.value)) })
        await eventually(() => assert.equal(values[0], 'first'))
      },
    )

    await acls(`--remove --force ${producer}`)
    await isRefused('shop.orders')
    assert.deepEqual(await listed(), [
      'GROUP shop.web LITERAL ALLOW READ',
      'TOPIC shop.prices LITERAL ALLOW DESCRIBE',
      'TOPIC shop.prices LITERAL ALLOW READ',
      'TOPIC shop.prices LITERAL DENY WRITE',
    ])
    await acls('--remove --force --topic shop.prices --group shop.web')
    assert.deepEqual(await listed(), [])
  },

  async 'kafka-configs-users'(scenario) {
    const configs = tool(scenario, CONFIGS)
    const carol = { username: 'carol', mechanism: 'scram-sha-256' }
    await configs('--alter --user carol --add-config SCRAM-SHA-256=[iterations=8192,password=carol-secret]')
    await eventually(() => asUser(scenario, carol))
    await assert.rejects(asUser(scenario, { ...carol, password: 'wrong' }), /authentication failed/i)
    await configs('--alter --user carol --add-config producer_byte_rate=1024,consumer_byte_rate=2048')
    await configs('--alter --user carol --delete-config producer_byte_rate')
    const described = await configs('--describe --entity-type users')
    assert.match(described, /user-principal 'carol' are consumer_byte_rate=2048.0$/m)
    assert.match(described, /user-principal 'carol' are SCRAM-SHA-256=iterations=8192$/m)
    await configs('--alter --user carol --delete-config SCRAM-SHA-256')
    await eventually(() => assert.rejects(asUser(scenario, carol), /authentication failed/i))
  },

  async 'kafka-log-dirs'(scenario) {
    await create(scenario, 'sized.topic')
    await eventually(() => send(scenario, 'operator', 'sized.topic', 'v'.repeat(10_000)))
    const output = await tool(scenario, `${TOOLS}.LogDirsCommand`)('--describe --topic-list sized.topic')
    const dirs = JSON.parse(output.slice(output.indexOf('{'))).brokers.flatMap(({ logDirs }) => logDirs)
    const { shards = 1, replicas = 1 } = scenario.cluster.layout
    assert.deepEqual(
      dirs.map(({ error }) => error),
      Array(shards * replicas).fill(null),
    )
    const kilobytes = dirs
      .flatMap(({ partitions }) => partitions)
      .map(({ partition, size }) => `${partition} ${Math.floor(size / 1000)}`)
    assert.deepEqual(
      kilobytes.sort(),
      ['sized.topic-0 10', 'sized.topic-1 0'].flatMap((each) => Array(replicas).fill(each)),
    )
  },

  async 'reassignments-and-elections'(scenario) {
    await create(scenario, 'placed')
    assert.match(
      await tool(scenario, `${TOOLS}.reassign.ReassignPartitionsCommand`)('--list'),
      /No partition reassignments found/,
    )
    const elect = tool(scenario, `${TOOLS}.LeaderElectionCommand`)
    assert.match(await elect('--election-type preferred --topic placed --partition 0'), /already elected/)
  },
}

export const adminToolsSuite = scenarioSuite({
  name: 'admin-tools',
  checks,
  short: ['kafka-log-dirs'],
  hasUsers: true,
})
