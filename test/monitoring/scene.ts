import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Client } from '#ternmq/client/index.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { BrokerProcess } from '../harness/broker-process.ts'
import { startCluster } from '../harness/cluster.ts'
import { freePorts } from '../harness/free-ports.ts'
import type { ServerProcess } from '../harness/server-process.ts'
import type { TestEnd } from '../harness/test-end.ts'
import { eventually, PATIENCE_MS } from './check.ts'

export const TOKEN = 'secret-of-the-collector'

const COMMON_CONF = `messageDelayLevel=1s 1s 1s 1s
dedupWindowMs=3600000
metricsLabel=zone:north
metricsGrpcExporterHeader=authorization:Bearer ${TOKEN}
metricGrpcExporterIntervalInMills=1000
`

type Queues = Awaited<ReturnType<Client['admin']['queues']>>

export interface SceneBroker {
  /** `host:port` of its `/metrics`. */
  readonly target: string
  /** The shards share that of their supervisor. */
  readonly process: ServerProcess
}

/**
 * One cluster: the shards broker-a-0 and broker-a-1 with a bucket, broker-m with a slave, and the Raft group broker-r.
 * - `orders` has 8 queues, 2 on each broker, with 10 messages each.
 * - `billing` is connected and has read all. One message has failed twice, and is a dead letter.
 * - `reports` has read 4 messages of each queue.
 * - `archive` has fetched one, and committed none, of the 100,001 messages of `bulk`.
 * - `invoices` has a committed message and a due one. Another timer is waiting.
 * - `ticks` has a queue on each broker, which `clock` reads.
 */
export interface Scene {
  readonly brokers: readonly SceneBroker[]
  /** Sends a message to each queue of `ticks`. Rates are those of the last minute, and a new leader has none. */
  readonly tick: () => Promise<void>
  /**
   * Does some work while the group `ahead` has a lag of -1. Brokers refuse offsets beyond their stored messages,
   * so it commits one that the suspended slave has not confirmed.
   */
  whileAhead<Result>(work: () => Promise<Result>): Promise<Result>
}

/** @param collectors the shards export to the first, the slave to the second */
export async function startScene(
  ending: TestEnd,
  dir: string,
  collectors: { readonly grpc: string; readonly http: string },
): Promise<Scene> {
  const file = join(dir, 'broker.conf')
  writeFileSync(file, COMMON_CONF)
  const bucket = join(dir, 'bucket')
  mkdirSync(bucket)
  const args = ['-c', file]
  const nameServer = await BrokerProcess.create(ending, {
    args,
    ports: await freePorts({ brokerCount: 2 }),
    settings: {
      shards: 2,
      tieredStoreUrl: pathToFileURL(bucket).href,
      httpPort: 0,
      metricsExporterType: 'OTLP_GRPC',
      metricsGrpcExporterTarget: collectors.grpc,
    },
  })
  const shards = nameServer.spawn()
  // lets the supervisor wait for its shards
  ending.after(() => shards.stop('SIGTERM'))
  await shards.logged('ready', 'clients')
  const ofMaster = { inSyncReplicas: 2, slaveTimeout: PATIENCE_MS }
  const ofSlave = {
    metricsExporterType: 'OTLP_HTTP',
    metricsGrpcExporterTarget: collectors.http,
    metricsInDelta: true,
  }
  const common = { t: ending, nameServer, args }
  const pair = await startCluster({
    ...common,
    shape: 'master-slave',
    settings: { brokerName: 'broker-m' },
    each: (index) => ({ settings: index === 0 ? ofMaster : ofSlave }),
  })
  const group = await startCluster({
    ...common,
    shape: 'raft',
    settings: {
      brokerName: 'broker-r',
      dLegerGroup: 'broker-r',
      raftLingerMs: 0,
      metricsExporterType: 'PROM',
      metricsPromExporterPort: 0,
    },
  })
  // PROM must also work without the HTTP port, which `startCluster` needs for its wait
  await group.broker().restart({ settings: { httpPort: undefined } })
  const [master, slave] = [pair.broker(0).process, pair.broker(1).process]
  const members = group.brokers.map(({ process }) => process)
  const client = await group.client()
  const slaveInSync = (): Promise<void> =>
    eventually(async () => {
      const page = await fetch(`http://${brokersOf(master)[0]?.target}/metrics`)
      assert.ok(
        /^ternmq_slave_in_sync.* 1$/m.test(await page.text()),
        `no slave:\n${slave.stdout}${slave.stderr}`,
      )
    })
  await slaveInSync()
  const tick = await startTicks(client)
  await makeTraffic(client)
  const brokers = await eventually(() => {
    const found = [shards, master, slave, ...members].flatMap(brokersOf)
    assert.equal(found.length, 7)
    return found
  })
  return {
    brokers,
    tick,
    whileAhead: (work) => slaveInSync().then(() => whileAhead(client, slave, work)),
  }
}

/** Finds the ports in the log. Members are scraped at that of PROM. */
function brokersOf(process: ServerProcess): SceneBroker[] {
  const lines = process.log()
  const ofProm = lines.flatMap(({ metrics }) => metrics ?? [])
  const endpoints = ofProm.length > 0 ? ofProm : lines.flatMap(({ broker, http }) => (broker && http) ?? [])
  return (endpoints as { host: string; port: number }[]).map(({ host, port }) => ({
    target: `${host}:${port}`,
    process,
  }))
}

/** Creates a topic on all four brokers. */
function createEverywhere({ admin }: Client, topic: string, queueCount: number): Promise<Queues> {
  return eventually(async () => {
    await admin.createTopic({ topic, queueCount })
    const found = await admin.queues(topic)
    assert.equal(found.length, 4 * queueCount)
    return found
  })
}

async function startTicks(client: Client): Promise<Scene['tick']> {
  const queues = await createEverywhere(client, 'ticks', 1)
  const producer = client.producer()
  void client.consumer({ group: 'clock', topic: 'ticks', from: 'earliest' }).run(() => undefined)
  const tick = async (): Promise<void> => {
    for (const queue of queues) await producer.send({ topic: 'ticks', body: 'tick' }, { queue })
  }
  await eventually(tick)
  return tick
}

/** On a busy machine, sends are repeated after a timeout or an election. The key prevents a second copy. */
function once(
  topic: string,
  body: string,
): { topic: string; body: string; properties: Record<string, string> } {
  return { topic, body, properties: { TERN_DEDUP_KEY: randomUUID() } }
}

async function makeTraffic(client: Client): Promise<void> {
  const { admin } = client
  const queues = await createEverywhere(client, 'orders', 2)
  // its retry and dead letter are counted exactly, so it must not be in the Raft group
  const poisoned = queues.find(({ brokerName }) => brokerName === 'broker-a-0')
  const places = { bulk: 'broker-a-1', invoices: 'broker-a-1', held: 'broker-m' }
  for (const [topic, brokerName] of Object.entries(places)) {
    await eventually(() => admin.createTopic({ topic, queueCount: 1, brokerName }))
    await eventually(() => admin.queues(topic))
  }
  const producer = client.producer({ timeoutMs: PATIENCE_MS })
  for (const queue of queues) {
    const bodyOf = (index: number): string => (queue === poisoned && index === 0 ? 'poison' : 'order')
    const messages = Array.from({ length: 10 }, (_, index) => once('orders', bodyOf(index)))
    await eventually(() => producer.sendBatch(messages, { queue }))
  }
  const consumer = client.consumer({ group: 'billing', topic: 'orders', from: 'earliest', retriesMax: 1 })
  void consumer.run(({ text }) => assert.notEqual(text, 'poison'))
  for (const length of [...new Array<number>(20).fill(5000), 1]) {
    const messages = Array.from({ length }, () => once('bulk', 'x'))
    await eventually(() => producer.sendBatch(messages))
  }
  for (const delayMs of [1, 3_600_000]) await producer.send({ ...once('invoices', 'timed'), delayMs })
  const shop = client.transactionProducer({ group: 'shop', check: () => 'commit', timeoutMs: PATIENCE_MS })
  await shop.send(once('invoices', 'paid'), () => 'commit')
  await eventually(() => commit(client, 'reports', 'orders', 4))
  await producer.send(once('held', 'first'))
  await eventually(() => fetchFirst(client, 'archive', 'bulk'))
  await eventually(() => fetchFirst(client, 'ahead', 'held'))
  await eventually(async () => {
    const [letters = assert.fail()] = await admin.queues('%DLQ%billing')
    assert.ok((await admin.maxOffset(letters)) > 0, 'there is no dead letter')
  })
}

async function whileAhead<Result>(
  client: Client,
  slave: ServerProcess,
  work: () => Promise<Result>,
): Promise<Result> {
  const [queue = assert.fail()] = await eventually(() => client.admin.queues('held'))
  const end = await eventually(() => client.admin.maxOffset(queue))
  slave.signal('SIGSTOP')
  const sent = client.producer().send(once('held', 'waits'), { timeoutMs: 2 * PATIENCE_MS })
  try {
    await eventually(() => commit(client, 'ahead', 'held', end + 1))
    return await work()
  } finally {
    slave.signal('SIGCONT')
    await sent
  }
}

/** Fetches one message of a topic with one queue. A board of the exporter lists only groups that have done so. */
async function fetchFirst(client: Client, consumerGroup: string, topic: string): Promise<void> {
  await commit(client, consumerGroup, topic, 0)
  const [broker] = (await client.admin.route(topic)).brokerDatas
  const extFields = {
    ...{ consumerGroup, topic, queueId: '0', queueOffset: '0', maxMsgNums: '1', commitOffset: '0' },
    ...{ sysFlag: '4', subscription: '*', subVersion: '0', suspendTimeoutMillis: '0' },
  }
  await client.admin.ask(broker?.brokerAddrs.get(0) ?? '', { code: RequestCode.PULL_MESSAGE, extFields })
}

/** Sets the offset of a group in each queue of a topic. */
async function commit(
  { admin }: Client,
  consumerGroup: string,
  topic: string,
  offset: number,
): Promise<void> {
  const { brokerDatas } = await admin.route(topic)
  for (const { brokerName, queueId } of await admin.queues(topic)) {
    const address = brokerDatas.find((each) => each.brokerName === brokerName)?.brokerAddrs.get(0) ?? ''
    const body = Buffer.from(JSON.stringify({ groupName: consumerGroup }))
    await admin.ask(address, { code: RequestCode.UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, body })
    const extFields = { consumerGroup, topic, queueId: String(queueId), commitOffset: String(offset) }
    await admin.ask(address, { code: RequestCode.UPDATE_CONSUMER_OFFSET, extFields })
  }
}
