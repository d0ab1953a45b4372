// `npm run test:addresses`: official clients, dashboard and commands with brokers behind port mappings.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { eventually } from '#ternmq/test/harness/eventually.ts'
import { kafkaUser, TOPIC } from '#ternmq/test/harness/kafka-user.ts'
import { runInNamespaces } from '#ternmq/test/harness/namespaces.ts'
import { exitAfterReport, print, runSuite } from '#ternmq/test/harness/report.ts'
import { Ending } from '#ternmq/test/harness/test-end.ts'
import { buildJava } from './runner/build.mjs'
import { containerNetwork, publish, startClients, startServer, ternmq } from './runner/containers.mjs'

const HELP = `npm run test:addresses
Runs one broker, two shards and a Raft group in network namespaces with mapped ports, and uses them with Java's clients and KafkaJS.
Requires Linux, root, iproute2, JDK 17 and Maven.`

const WAIT_MS_MAX = 60_000
const TOOLS = { ip: '-V', unshare: '-V', nsenter: '-V', java: '-version', mvn: '-v' }

const ending = new Ending()
const [option] = process.argv.slice(2)

// as the first process of its namespace, it takes all others with it when it ends
if (option === '--inside' && process.pid === 1) await runSuite('addresses', runInside).then(exitAfterReport)
else if (option === undefined) process.exitCode = await enter()
else {
  print(HELP)
  process.exitCode = option === '--help' ? 0 : 2
}

async function enter() {
  const missing = Object.keys(TOOLS).filter((tool) => spawnSync(tool, [TOOLS[tool]]).error)
  if (process.getuid?.() !== 0) missing.push('root')
  if (missing.length > 0) {
    print(`missing ${missing.join(', ')}\n${HELP}`)
    return 2
  }
  const logDir = mkdtempSync(join(tmpdir(), 'ternmq-build-'))
  await buildJava(logDir)
  rmSync(logDir, { recursive: true })
  return runInNamespaces(import.meta.url)
}

async function runInside(report) {
  const dir = mkdtempSync(join(tmpdir(), 'ternmq-mapped-'))
  const network = containerNetwork(ending)
  const scene = { dir, network, report, clients: startClients(undefined, dir) }
  await Promise.all([oneContainer(scene), shards(scene), group(scene)])
  await ending.run()
  if (report.hasFailed) print(`# logs: ${dir}`)
  else rmSync(dir, { recursive: true, maxRetries: 5 })
}

async function oneContainer({ clients, dir, network, report }) {
  const machine = await network.add()
  await publish(machine, { 29876: 9876, 20911: 10911, 28081: 8081, 28082: 8082 })
  const server = startServer(ending, machine, dir, {
    TERNMQ_ADVERTISED_ADDRESS: 'localhost:20911',
    TERNMQ_ADVERTISED_GRPC_ADDRESS: 'localhost:28081',
  })
  await checkAll(report, 'container', { starts: () => untilReady(28082) })
  await checkAll(report, 'container', {
    'doctor inside': async () =>
      assert.deepEqual(await addressRows(machine, dir, '127.0.0.1:9876'), ['skipped', 'skipped']),
  })
  await checkAll(report, 'container', {
    'listening port is out of reach': () =>
      assert.rejects(once(connect(10911, machine.host), 'connect'), { code: 'ENETUNREACH' }),
    'remoting: send, consume, viewMessage': async () =>
      assert.equal(await clients('view', '127.0.0.1:29876', await topicAt(28082, 'one')), '127.0.0.1:20911'),
    'gRPC: send, consume': async () => clients('grpc', '127.0.0.1:28081', await topicAt(28082, 'one-grpc')),
    'doctor outside': async () =>
      assert.deepEqual(await addressRows(undefined, dir, '127.0.0.1:29876'), ['yes', 'yes']),
  })
  await server.stop('SIGTERM')
}

async function shards({ dir, network, report }) {
  const machine = await network.add()
  await publish(machine, { 19876: 9876, 21911: 10911, 21921: 10921, 21923: 10923, 18082: 8082, 29092: 9092 })
  const variables = {
    TERNMQ_ADVERTISED_ADDRESS: '127.0.0.1:21911',
    TERNMQ_ADVERTISED_KAFKA_ADDRESS: '127.0.0.1:29092',
    TERNMQ_KAFKA_LISTEN_PORT: '9092',
  }
  const server = startServer(ending, machine, dir, variables, ['--shards', '2'])
  await checkAll(report, 'shards', { start: () => untilReady(18082) })
  await checkAll(report, 'shards', {
    'doctor names a Kafka port that is not published': async () => {
      const rows = await ternmq(undefined, dir, ['doctor', '--read-only', '-n', '127.0.0.1:19876'])
      assert.deepEqual(
        rows.filter(({ isOk }) => !isOk).map(({ what }) => what),
        ['Kafka of broker-a-1'],
      )
    },
  })
  await publish(machine, { 29093: 9093 })
  await checkAll(report, 'shards', {
    'KafkaJS reaches all partitions': async () => {
      const { admin, close } = await kafkaUser('127.0.0.1:29092')
      const [{ brokers }, offsets] = await Promise.all([
        admin.describeCluster(),
        admin.fetchTopicOffsets(TOPIC),
      ]).finally(close)
      assert.deepEqual(
        brokers.map(({ port }) => port),
        [29092, 29093],
      )
      assert.equal(
        offsets.reduce((sum, { high }) => sum + Number(high), 0),
        5,
      )
    },
  })
  await server.stop('SIGTERM')
}

async function group({ clients, dir, network, report }) {
  const members = await startMembers(network, dir)
  const neighbours = startClients(await network.add(), dir)
  await checkAll(report, 'group', { starts: () => Promise.all(members.map(({ http }) => untilReady(http))) })
  const leader = await leaderOf(members)
  const [follower, other] = members.filter((member) => member !== leader)
  const topic = (name) => topicAt(follower.http, name)
  const { host } = follower.machine
  await checkAll(report, 'group', {
    'doctor inside': async () => {
      // 127.0.0.1:10911 and :8081 are the addresses of n0, but lead to n1 here
      assert.deepEqual(await addressRows(members[1].machine, dir, '127.0.0.1:9876'), Array(6).fill('skipped'))
    },
  })
  await checkAll(report, 'group', {
    'remoting: send, consume, viewMessage': async () =>
      assert.equal(await clients('view', follower.namesrv, await topic('group')), leader.address),
    'gRPC at a follower': async () => clients('grpc', follower.grpc, await topic('group-grpc')),
    'remoting from another container': async () => neighbours('send', `${host}:9877`, await topic('near')),
    'gRPC from another container': async () => neighbours('grpc', `${host}:8081`, await topic('near-grpc')),
    'doctor outside': async () =>
      assert.deepEqual(await addressRows(undefined, dir, other.namesrv), Array(6).fill('yes')),
  })
  await leader.server.stop('SIGKILL')
  await checkAll(report, 'group', {
    'after a failover': async () => {
      const next = await leaderOf([follower, other])
      const [stored] = await Promise.all([
        clients('view', other.namesrv, await topic('later')),
        clients('grpc', other.grpc, await topic('later-grpc')),
      ])
      assert.equal(stored, next.address)
    },
  })
  await Promise.all(members.map(({ server }) => server.stop('SIGKILL')))
}

async function startMembers(network, dir) {
  const machines = [await network.add(), await network.add(), await network.add()]
  const start = async (machine, index) => {
    const [namesrv, broker, grpc, http] = [9876, 10911, 8081, 8082].map((port) => port + 10 * index)
    await publish(machine, { [namesrv]: 9876, [broker]: 10911, [grpc]: 8081, [http]: 8082 })
    const member = {
      address: `127.0.0.1:${broker}`,
      grpc: `127.0.0.1:${grpc}`,
      namesrv: `127.0.0.1:${namesrv}`,
    }
    const server = startServer(ending, machine, dir, {
      TERNMQ_ADVERTISED_ADDRESS: member.address,
      TERNMQ_ADVERTISED_GRPC_ADDRESS: member.grpc,
      TERNMQ_BROKER_IP1: machine.host,
      TERNMQ_NAMESRV_ADDR: machines.map(({ host }) => `${host}:9876`).join(';'),
      TERNMQ_NAMESRV_DIRECT_PORT: '9877',
      TERNMQ_ENABLE_DLEGER_COMMIT_LOG: 'true',
      TERNMQ_DLEGER_PEERS: machines.map(({ host }, number) => `n${number}-${host}:40911`).join(';'),
      TERNMQ_DLEGER_SELF_ID: `n${index}`,
      TERNMQ_HA_SECRET: 'secret of this test',
    })
    return { ...member, http, machine, server }
  }
  return Promise.all(machines.map(start))
}

/** Runs checks side by side, and reports each. */
function checkAll(report, suite, checks) {
  return Promise.all(Object.entries(checks).map(([name, check]) => report.check(`${suite} ${name}`, check)))
}

async function call(port, path, input, limitMs = WAIT_MS_MAX) {
  const post = {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(input),
  }
  const response = await fetch(`http://127.0.0.1:${port}${path}`, {
    ...(input && post),
    signal: AbortSignal.timeout(limitMs),
  })
  const text = await response.text()
  assert.ok(response.ok, text)
  return JSON.parse(text)
}

function untilReady(port) {
  // fetch can miss that its first connection is closed at once
  return eventually(() => call(port, '/readyz', undefined, 1000))
}

/** Creates a topic through the dashboard, which must reach the broker for that. */
async function topicAt(port, topic) {
  await call(port, '/api/v1/topic/create', { topic, queues: 1 })
  return topic
}

/** Waits until the NameServers of these members list the same one of them as the master, and the others too. */
function leaderOf(members) {
  return eventually(async () => {
    const lists = await Promise.all(members.map(({ http }) => call(http, '/api/v1/broker/list')))
    const masters = lists.map(({ rows }) => {
      assert.equal(rows.length, members.length)
      return rows.find(({ id }) => id === 0)?.address
    })
    return (
      members.find(({ address }) => masters.every((each) => each === address)) ?? assert.fail('no leader')
    )
  })
}

/** Runs `ternmq doctor`, which must pass. @returns the results of its rows about addresses */
async function addressRows(machine, dir, namesrv) {
  const rows = await ternmq(machine, dir, ['doctor', '-n', namesrv])
  assert.deepEqual(
    rows.filter(({ isOk }) => !isOk),
    [],
  )
  return rows.filter(({ what }) => /^(address|gRPC) of/.test(what)).map(({ ok }) => ok)
}
