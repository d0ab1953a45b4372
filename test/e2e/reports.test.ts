import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { describe, it, type TestContext } from 'node:test'
import { RealNet } from '#ternmq/base/host/real/real-net.ts'
import type { Broker } from '#ternmq/broker/broker.ts'
import { ClientError, type ConsumerOptions, Reject } from '#ternmq/client/index.ts'
import { TestGrpcClient } from '#ternmq/modules/rocketmq/grpc/test-kit/test-client.ts'
import { messagesIn, receiveRequest } from '#ternmq/modules/rocketmq/grpc/test-kit/test-grpc.ts'
import { lagsOf } from '#ternmq/monitoring/consumer-lags.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { ResponseCode } from '#ternmq/protocol/frame/response-code.ts'
import { topicConfig } from '#ternmq/protocol/model/topic-config.ts'
import { until } from '../harness/eventually.ts'
import { RaftGroup } from '../harness/raft-group.ts'
import { FREE_PORTS, ServerProcess } from '../harness/server-process.ts'
import { TestCli } from '../harness/test-cli.ts'
import { testFolder } from '../harness/test-end.ts'
import { FaultLog, TestSystem } from '../harness/test-system.ts'
import { FastClock } from './fast-clock.ts'
import { GUARDED, ROOT } from './guarded.ts'
import { StaticCluster } from './static-cluster.ts'

type Row = Record<string, unknown>

const OWN_CODES: readonly number[] = [
  RequestCode.TERN_REPORT_TOPICS,
  RequestCode.TERN_REPORT_GROUPS,
  RequestCode.TERN_COUNT_PARKED,
]

/** Compares the fields that are expected. */
function assertRows(rows: readonly Row[], expected: readonly Row[]): void {
  const cut = rows.map((row, index) =>
    Object.fromEntries(Object.keys(expected[index] ?? row).map((name) => [name, row[name] ?? undefined])),
  )
  assert.deepEqual(cut, expected)
}

/** A broker with the topic `orders` of two queues. `other` sees only the requests of RocketMQ. */
async function setUp(t: TestContext, settings: Record<string, string> = {}) {
  const clock = new FastClock()
  const system = await TestSystem.start(t, { clock, settings })
  const [cli, other] = [new TestCli(system), new TestCli(system)]
  other.clock = clock
  other.onRequest = ({ code }) => {
    const responseCode = ResponseCode.REQUEST_CODE_NOT_SUPPORTED
    if (OWN_CODES.includes(code)) throw new ClientError('notSupported', 'unknown request', { responseCode })
  }
  const client = await system.client()
  // hundreds of sends begin at once, and each timeout includes the wait for the others
  const producer = client.producer({ timeoutMs: 60_000 })
  const create = async (queueCount: number): Promise<void> => {
    await cli.json('topic', 'create', 'orders', '--queues', '2')
    await until(async () => (await client.admin.queues('orders').catch(() => [])).length === queueCount)
  }
  await create(2)
  /** Sends so many messages to each queue. */
  const send = async (count: number, tag = 'A'): Promise<void> => {
    const sends = (await client.admin.queues('orders')).flatMap((queue) =>
      Array.from({ length: count }, () => producer.send({ topic: 'orders', body: 'x', tag }, { queue })),
    )
    await Promise.all(sends)
  }
  const join = async (
    name: string,
    options: Partial<ConsumerOptions>,
    handle: () => unknown = () => undefined,
  ) => {
    const member = await system.client({ instanceName: name })
    const consumer = member.consumer({ group: 'billing', topic: 'orders', from: 'earliest', ...options })
    void consumer.run(async () => void (await handle()))
    return consumer
  }
  const rows = (...words: string[]): Promise<Row[]> => cli.json<Row[]>(...words)
  const summary = async (group = 'billing'): Promise<Row> =>
    (await rows('group', 'summary')).find((row) => row.group === group) ?? {}
  const problems = async (of = cli): Promise<Row[]> =>
    (await of.json<Row[]>('cluster', 'problems')).filter(({ kind }) => kind !== 'disk')
  return { cli, client, clock, create, join, other, problems, rows, send, summary, system }
}

describe('summaries', () => {
  it('count the lag of several brokers, and that of a slave only without its master [sweep]', async (t) => {
    const { cli, clock, create, other, problems, rows, send, system } = await setUp(t)
    const [slave] = await Promise.all([system.startSlave(), system.addBroker('broker-b')])
    await until(async () => (await rows('broker', 'list')).length === 3)
    await create(4)
    await send(5)
    await cli.json('group', 'create', 'billing')
    await cli.json('group', 'create', 'unused')
    await cli.json('offset', 'reset', 'billing', 'orders', '--to', '0')
    system.broker?.offsets.of('billing', 'orders').commit(0, 3)
    clock.aheadMs = 30_000
    const counts = [system.broker?.topics.count, system.broker?.groups.count]
    for (const each of [cli, other]) {
      const [billing, unused] = await each.json<Row[]>('group', 'summary')
      assertRows(
        [billing ?? {}, unused ?? {}],
        [
          { group: 'billing', state: 'noMembers', members: 0, lag: 17, retryLag: 0, deadLetters: 0 },
          { group: 'unused', state: 'idle', lag: undefined, lagSeconds: undefined, topicList: [] },
        ],
      )
      assert.ok(Number(billing?.lagSeconds) >= 30)
      const groupList = [{ group: 'billing', lag: 17 }]
      const topic = {
        topic: 'orders',
        queues: 4,
        readQueues: 2,
        perm: 'RW',
        messages: 20,
        lag: 17,
        groupList,
      }
      assertRows(await each.json('topic', 'summary'), [topic])
      assertRows(await each.json('topic', 'summary', '--topic', 'orders'), [topic])
      const queues = await each.json<Row[]>('group', 'queues', 'billing')
      assert.deepEqual(
        queues.map(({ broker, committed, lag }) => `${broker} ${committed} ${lag}`),
        ['broker-a 3 2', 'broker-a 0 5', 'broker-b 0 5', 'broker-b 0 5'],
      )
      assertRows(
        (await problems(each)).filter(({ group }) => group),
        [
          {
            kind: 'noMembers',
            group: 'billing',
            topic: 'orders',
            count: 17,
            command: 'ternmq group queues billing',
          },
        ],
      )
      assert.match((await each.run('group', 'queues', 'typo')).error, /group typo does not exist/)
      assert.match((await each.run('topic', 'summary', '--topic', 'typo')).error, /typo/)
    }
    assert.deepEqual([system.broker?.topics.count, system.broker?.groups.count], counts)
    assert.match((await cli.run('check', 'lag', 'billing')).out, /17 messages behind/)
    assertRows(await rows('broker', 'summary'), [
      { broker: 'broker-a', id: 0, product: 'TernMQ', isUp: true, inTotal: 10 },
      { broker: 'broker-a', id: 1, role: 'SLAVE', isUp: true, inTotal: undefined },
      { broker: 'broker-b', id: 0, isUp: true, inTotal: 10, problem: undefined },
    ])
    await until(() => slave.broker.queries.max({ topic: 'orders', queueId: 1 }) === 5)
    await until(() => slave.broker.topics.get('orders') !== undefined)
    await system.stopBroker()
    await until(async () => (await rows('broker', 'list')).length === 2)
    assertRows(await rows('topic', 'summary'), [{ messages: 20 }])
    assertRows((await problems()).slice(0, 1), [
      { kind: 'noMaster', severity: 'critical', broker: 'broker-a' },
    ])
    assert.match(
      String((await problems())[0]?.finding),
      new RegExp(`ternmq broker promote \\S+:${slave.port}$`),
    )
  })

  it('find the member that hangs, and its group once that has lasted a minute', async (t) => {
    const { cli, clock, join, other, problems, rows, send, summary } = await setUp(t)
    let release = (): void => undefined
    const released = new Promise<void>((resolve) => {
      release = resolve
    })
    const consumers = [await join('a-quick', {}), await join('b-hanging', {}, () => released)]
    try {
      await until(async () => {
        const members = await other.json<Row[]>('group', 'members', 'billing').catch(() => [])
        return members.map(({ queues }) => queues).join() === '1,1'
      })
      await send(6)
      await until(async () => {
        await Promise.all(consumers.map((consumer) => consumer.commit()))
        return (await summary()).lag === 6
      })
      clock.aheadMs = 20_000
      for (const each of [cli, other]) {
        const members = await each.json<Row[]>('group', 'members', 'billing')
        const subscriptionList = [{ topic: 'orders', filter: '*' }]
        assertRows(members, [
          { queues: 1, lag: 0, isSlow: false, protocol: 'remoting', subscriptionList, contradictionList: [] },
          { queues: 1, lag: 6, isSlow: true },
        ])
        const queues = (await each.json<Row[]>('group', 'queues', 'billing')).filter(
          (row) => row.topic === 'orders',
        )
        assertRows(
          queues,
          members.map(({ client, lag }) => ({ member: client, lag })),
        )
        assertRows(await problems(each), [{ kind: 'slowMember', client: members[1]?.client, count: 6 }])
        const listed = (await each.json<Row[]>('client', 'list')).filter(({ kind }) => kind === 'consumer')
        assertRows(
          listed,
          members.map(({ client }) => ({ client, group: 'billing', brokers: 'broker-a' })),
        )
      }
      assert.equal((await summary()).state, 'behind')
      clock.aheadMs = 65_000
      assertRows(await problems(), [{ kind: 'stuck', topic: 'orders', count: 6 }, { kind: 'slowMember' }])
      const stuck = { kind: 'stuck', broker: 'broker-a', queue: 1 }
      assertRows((await problems()).slice(0, 1), [{ ...stuck, severity: 'critical' }])
      await send(1)
      await until(async () => {
        await consumers[0]?.commit()
        return (await summary()).lag === 7
      })
      assertRows((await problems()).slice(0, 1), [{ ...stuck, severity: 'warning' }])
      // progress ends it, although the unread messages are as old as before
      await cli.json('offset', 'reset', 'billing', 'orders', '--queue', '1', '--offset', '1')
      assertRows(await rows('group', 'summary'), [{ state: 'behind', lag: 6 }])
    } finally {
      release()
    }
  })

  it('show the members that contradict each other', async (t) => {
    const { cli, join, other, problems, summary } = await setUp(t)
    await join('one', { filter: 'B || A' })
    await join('two', { filter: 'C' })
    await until(async () => (await summary()).members === 2)
    assert.equal((await summary()).hasContradiction, true)
    for (const each of [cli, other])
      assertRows(
        await each.json('group', 'members', 'billing'),
        ['A || B', 'C'].map((filter) => ({
          subscriptionList: [{ topic: 'orders', filter }],
          contradictionList: ['orders'],
        })),
      )
    assertRows(await problems(), [{ kind: 'contradiction', command: 'ternmq group members billing' }])
  })

  it('show no lag for a group that broadcasts, and count no message that a filter has rejected', async (t) => {
    const { join, rows, send, summary, system } = await setUp(t)
    await join('all', { group: 'news', mode: 'broadcast' })
    const filtering = await join('some', { filter: 'B' })
    await until(async () => (await summary()).members === 1 && (await summary('news')).members === 1)
    await until(async () => (await rows('group', 'members', 'billing'))[0]?.queues === 2)
    await filtering.commit()
    await send(3)
    assertRows(
      [await summary(), await summary('news')],
      [
        { state: 'ok', lag: 0 },
        { state: 'ok', lag: undefined, isBroadcasting: true, topicList: [{ topic: 'orders' }] },
      ],
    )
    assert.ok((await lagsOf(system.broker as Broker)).every(({ behind }) => behind === 0))
  })

  it('count popped messages, and those that wait for their retry', async (t) => {
    const { cli, client, send, summary, system } = await setUp(t)
    await send(4)
    await cli.json('group', 'create', 'billing')
    const pop = (invisibleTime: number) => {
      const fields = { consumerGroup: 'billing', topic: 'orders', queueId: 0, maxMsgNums: 2, invisibleTime }
      const all = { ...fields, pollTime: 0, bornTime: Date.now(), initMode: 0 }
      const extFields = Object.fromEntries(Object.entries(all).map(([name, value]) => [name, String(value)]))
      return client.admin.ask(`127.0.0.1:${system.brokerAddress.port}`, {
        code: RequestCode.POP_MESSAGE,
        extFields,
      })
    }
    await pop(600_000)
    assertRows([await summary()], [{ lag: 6, inFlight: 2, retryLag: 0 }])
    assertRows(await cli.json('group', 'queues', 'billing'), [{ inFlight: 2 }, { inFlight: 0 }])
    await pop(100)
    await until(async () => (await summary()).retryLag === 2)
    const { lag, topicList } = await summary()
    assert.equal(lag, 4)
    assertRows(topicList as Row[], [{ topic: 'orders', lag: 4 }])
    const lags = await lagsOf(system.broker as Broker)
    assert.equal(lags.find(({ labels }) => labels.is_retry === 'false')?.behind, 4)
  })

  it('show a group that holds its messages for long as behind', async (t) => {
    const { cli, client, clock, rows, send, summary } = await setUp(t)
    await cli.json('group', 'create', 'billing')
    await cli.json('offset', 'reset', 'billing', 'orders', '--to', '0')
    await send(1)
    const consumer = client.pop({ group: 'billing', topic: 'orders', invisibleMs: 600_000 })
    await until(async () => {
      await consumer.pull({ waitMs: 0 })
      return (await summary()).inFlight === 2
    })
    clock.aheadMs = 20_000
    assertRows([await summary()], [{ state: 'behind', lag: 0, inFlight: 2 }])
    assert.ok(Number((await summary()).inFlightSeconds) >= 20)
    const own = { language: 'NODE_JS', version: 'ternmq/client' }
    assertRows(await rows('group', 'members', 'billing'), [
      { ...own, isPopping: true, lag: undefined, inFlight: 2, isSlow: false },
    ])
    const listed = await rows('client', 'list')
    assertRows(listed, [
      { ...own, kind: 'consumer' },
      { ...own, kind: 'producer' },
    ])
    await consumer.close()
  })

  for (const orderly of ['false', 'true'])
    it(`name the member that pops and keeps its messages (orderly: ${orderly})`, async (t) => {
      const { cli, clock, rows, send, system } = await setUp(t, { grpcServerPort: '0' })
      await cli.json('group', 'create', 'billing', '--orderly', orderly)
      await cli.json('offset', 'reset', 'billing', 'orders', '--to', '0')
      await send(1)
      const [group, topic] = [{ name: 'billing' }, { name: 'orders' }]
      const receiveAs = async (clientId: string) => {
        const socket = await new RealNet(new FaultLog()).connect(system.grpcAddress ?? assert.fail(), 30_000)
        const grpc = new TestGrpcClient(socket, { 'x-mq-client-id': clientId })
        t.after(() => grpc.destroy())
        await grpc.ask('Heartbeat', { group, clientType: 3 })
        const request = receiveRequest('billing', 'orders', {
          batchSize: 1,
          invisibleDuration: { seconds: 600 },
        })
        const [message] = messagesIn(await grpc.post('ReceiveMessage', request).ended)
        return () => grpc.ask('AckMessage', { group, topic, entries: [{ ...message?.systemProperties }] })
      }
      const [ackQuick, ackSlow] = [await receiveAs('quick'), await receiveAs('slow')]
      clock.aheadMs = 20_000
      const alike = { inFlight: 1, isSlow: false }
      assertRows(await rows('group', 'members', 'billing'), [alike, alike])
      await ackQuick()
      const members = await rows('group', 'members', 'billing')
      assertRows(members, [
        { client: 'quick', inFlight: 0, inFlightSeconds: 0, isSlow: false },
        { client: 'slow', inFlight: 1, isSlow: true },
      ])
      assert.ok(Number(members[1]?.inFlightSeconds) >= 20)
      const problems = (await rows('cluster', 'problems')).filter(({ kind }) => kind === 'slowMember')
      assertRows(problems, [{ client: 'slow', count: 1 }])
      await ackSlow()
      assertRows(await rows('group', 'members', 'billing'), [{ isSlow: false }, { isSlow: false }])
    })

  it('leave the messages of a reset unknown for a broadcast', async (t) => {
    const { cli, join, rows, send, summary } = await setUp(t)
    await send(2)
    await cli.json('group', 'create', 'billing')
    const reset = ['offset', 'reset', 'billing', 'orders', '--to', 'earliest']
    const unknown = [0, 1].map(() => ({ before: undefined, now: 0, messages: undefined }))
    await join('one', { mode: 'broadcast' })
    await until(async () => (await summary()).isBroadcasting === true)
    for (const words of [[...reset, '--preview'], reset, reset]) {
      assertRows(await rows(...words), unknown)
      const { out, error } = await cli.run(...words)
      assert.match(out + error, /Group billing broadcasts/)
      assert.doesNotMatch(out + error, /To undo/)
    }
  })

  it('count the dead letters that were not sent again, also after a restart', async (t) => {
    const { cli, client, join, other, problems, send, summary, system } = await setUp(t)
    await send(3)
    const consumer = await join('one', {}, () => Promise.reject(new Reject('no')))
    await until(async () => (await summary()).deadLettersOpen === 6)
    await consumer.close()
    await until(async () => (await client.admin.queues('%DLQ%billing').catch(() => [])).length > 0)
    await cli.json('dlq', 'redrive', 'billing', '--max', '1')
    assertRows([await summary()], [{ deadLetters: 6, deadLettersOpen: 5, retryLag: 1 }])
    await until(async () => (await summary()).state === 'noMembers')
    assertRows(await problems(), [
      { kind: 'noMembers', count: 1 },
      { kind: 'deadLetters', count: 5 },
    ])
    assertRows(await other.json('group', 'summary'), [{ deadLetters: 6, deadLettersOpen: undefined }])
    await system.stopBroker()
    await system.startBroker()
    await until(async () => (await summary().catch((): Row => ({}))).deadLettersOpen !== undefined)
    assert.equal((await summary()).deadLettersOpen, 5)
    await cli.json('dlq', 'redrive', 'billing', '--target', 'origin')
    assertRows([await summary()], [{ deadLetters: 6, deadLettersOpen: 0, lag: 6 }])
    await cli.json('group', 'create', 'billing', '--enable', 'false')
    assertRows(await problems(), [
      { kind: 'groupDisabled', command: 'ternmq group create billing --enable true' },
    ])
  })

  it('count no expired messages', async (t) => {
    const settings = { mappedFileSizeCommitLog: '65536', fileReservedTime: '0' }
    const { cli, other, send, system } = await setUp(t, settings)
    await cli.json('group', 'create', 'billing')
    await send(1)
    await cli.json('offset', 'reset', 'billing', 'orders', '--to', 'earliest')
    await send(400)
    // only files before a checkpoint expire
    await system.stopBroker()
    await system.startBroker()
    await until(async () => {
      await system.broker?.files.deleteExpiredLog()
      await system.broker?.files.deleteExpiredQueues()
      return Number(system.broker?.queries.min({ topic: 'orders', queueId: 0 })) > 0
    })
    for (const each of [cli, other])
      await until(async () => {
        const [{ lag, messages } = {}] = await cli.json<Row[]>('topic', 'summary')
        const [group] = await each.json<Row[]>('group', 'summary')
        return Number(messages) < 802 && lag === messages && group?.lag === messages
      })
  })

  it('count the lag in all segments of a static topic', async (t) => {
    const cluster = await StaticCluster.start(t, 2)
    const { cli } = cluster
    await cli.json('group', 'create', 'billing')
    await cluster.send(0, 'a', 'b', 'c')
    await cli.json('offset', 'reset', 'billing', 'orders', '--to', 'earliest')
    await cluster.moveTo('broker-b')
    await cluster.send(0, 'd', 'e')
    await until(async () => (await cli.json<Row[]>('group', 'summary'))[0]?.lag === 5)
    assertRows(await cli.json('topic', 'summary'), [{ queues: 2, isStatic: true, messages: 5, lag: 5 }])
  })

  it('come in pages, and count parked transactions until they are resumed [sweep]', async (t) => {
    const settings = { transactionCheckMax: '1', transactionCheckInterval: '100', transactionTimeOut: '100' }
    const { cli, client, problems, rows, system } = await setUp(t, settings)
    const names = Array.from({ length: 1500 }, (_, index) => `topic-${1000 + index}`)
    system.broker?.topics.putAll(names.map((name) => topicConfig(name, {})))
    let pages = 0
    cli.onRequest = ({ code }) => {
      pages += Number(code === RequestCode.TERN_REPORT_TOPICS)
    }
    const listed = (await rows('topic', 'summary')).map(({ topic }) => topic)
    assert.deepEqual(listed, ['orders', ...names])
    assert.ok(pages > 1)
    await cli.json('group', 'create', 'wide')
    for (const name of names.slice(0, 70)) system.broker?.offsets.of('wide', name).commit(0, 0)
    const queueCount = 70 * topicConfig('any', {}).readQueueNums
    assert.ok(queueCount > 500)
    assert.equal((await rows('group', 'queues', 'wide')).length, queueCount)
    let outcome: 'unknown' | 'commit' = 'unknown'
    const transactions = client.transactionProducer({ group: 'payer', check: () => outcome })
    for (const body of ['a', 'b']) await transactions.send({ topic: 'orders', body }, () => 'unknown')
    await until(async () => (await problems())[0]?.count === 2)
    outcome = 'commit'
    const [parked] = await rows('transaction', 'parked')
    await cli.json('transaction', 'resume', String(parked?.offsetId))
    await until(async () => (await problems())[0]?.count === 1)
    assertRows(await problems(), [{ kind: 'parkedTransactions', broker: 'broker-a' }])
  })

  it('leave out a broker that does not respond [sweep]', async (t) => {
    const { cli, client, problems, rows } = await setUp(t)
    const silent = createServer((socket) => socket.on('error', () => undefined).resume())
    await once(silent.listen(0, '127.0.0.1'), 'listening')
    t.after(() => void silent.close())
    const address = `127.0.0.1:${(silent.address() as AddressInfo).port}`
    const names = { clusterName: 'DefaultCluster', brokerName: 'broker-b', brokerId: '0' }
    const extFields = { ...names, brokerAddr: address, haServerAddr: address, compressed: 'false' }
    const body = Buffer.from('{"filterServerList":[],"topicConfigSerializeWrapper":{"topicConfigTable":{}}}')
    await client.admin.askNamesrv({ code: RequestCode.REGISTER_BROKER, extFields, body })
    const [found, brokers, topics, check] = await Promise.all([
      problems(),
      rows('broker', 'summary'),
      cli.run('topic', 'summary'),
      cli
        .json('group', 'create', 'billing', '--broker', 'broker-a')
        .then(() => cli.run('check', 'lag', 'billing')),
    ])
    assertRows(found, [
      { kind: 'noMaster', broker: 'broker-b', command: 'ternmq doctor' },
      { kind: 'brokerDown', severity: 'critical', address },
    ])
    assertRows(brokers, [{ isUp: true }, { isUp: false, product: undefined, inTotal: undefined }])
    assert.match(topics.out, /orders/)
    assert.match(topics.error, /broker-b at \S+ is left out: no response/)
    assert.match(check.out + check.error, /UNKNOWN.*broker-b/)
  })

  it('warn of a rescued backlog that the members do not subscribe to [sweep]', async (t) => {
    const { cli, join, problems, send, summary } = await setUp(t)
    await cli.json('group', 'create', 'billing')
    await cli.json('offset', 'reset', 'billing', 'orders', '--to', '0')
    await send(3)
    await cli.json('group', 'rescue', 'billing', 'orders', '--queues', '2')
    await join('one', {})
    await until(async () => (await summary()).members === 1)
    assertRows(await problems(), [{ kind: 'unsubscribed', topic: 'orders-rescue', count: 6 }])
    assert.match((await cli.run('group', 'rescue', 'billing', 'orders', '--dry-run')).error, /are connected/)
    await cli.json('offset', 'skip', 'billing', 'orders-rescue', '--yes')
    assertRows(await problems(), [])
  })

  it('name a broker that is closed, with the command that opens it', async (t) => {
    const { cli, client, problems } = await setUp(t)
    await cli.json('broker', 'set', 'brokerPermission', '4')
    const found = await problems()
    assertRows(found, [{ kind: 'brokerClosed' }])
    assert.match(`${found[0]?.finding}`, /is closed for producers: /)
    const permission = async () => (await client.admin.route('orders')).queueDatas[0]?.perm
    await until(async () => (await permission()) === 4, { withinMs: 10_000 })
    await cli.json(...`${found[0]?.command}`.split(' ').slice(1))
    await until(async () => (await permission()) === 6, { withinMs: 10_000 })
    assertRows(await problems(), [])
  })

  it('name a NameServer that is down', async (t) => {
    const { problems, system } = await setUp(t)
    const stop = await system.addNamesrv()
    const cli = new TestCli(system)
    await until(async () => (await problems(cli).catch(() => [{}])).length === 0)
    await stop()
    assertRows(await problems(cli), [{ kind: 'namesrvDown', address: system.namesrv.split(';')[1] }])
    const { error, exitCode, out } = await cli.run('namesrv', 'config')
    assert.deepEqual([exitCode, /listenPort/.test(out), /is left out/.test(error)], [1, true, true])
  })

  it('show a user with few rights only its topic and its group [sweep]', async (t) => {
    const server = new ServerProcess(
      t,
      [
        ...['start', ...FREE_PORTS, '--store-path-root-dir', testFolder(t)],
        ...['--authentication-enabled', 'true', '--authorization-enabled', 'true'],
      ],
      { environment: { TERNMQ_INIT_AUTHENTICATION_USER: GUARDED.initAuthenticationUser } },
    )
    const { namesrv } = (await server.logged('ready')) as Record<string, { port: number }>
    const cli = new TestCli({ namesrv: `127.0.0.1:${namesrv?.port}` })
    cli.credentials = ROOT
    await cli.json('topic', 'create', 'orders', '--queues', '1')
    await until(async () => (await cli.run('topic', 'route', 'orders')).exitCode === 0)
    await cli.json('message', 'send', 'orders', 'x')
    for (const group of ['billing', 'secret']) {
      await cli.json('group', 'create', group)
      await cli.json('offset', 'reset', group, 'orders', '--to', 'earliest')
    }
    await cli.json('acl', 'create-user', 'team', '--password', 'team-secret')
    await cli.json('acl', 'grant', 'User:team', 'Topic:orders,Group:billing', 'Get')
    cli.credentials = { accessKey: 'team', secretKey: 'team-secret' }
    const groupList = [{ group: 'billing', lag: 1 }, { group: 'secret' }]
    assertRows(await cli.json('topic', 'summary', '--topic', 'orders'), [{ messages: 1, groupList }])
    assertRows(await cli.json('group', 'summary', '--group', 'billing'), [{ lag: 1 }])
    assertRows(await cli.json('group', 'queues', 'billing'), [{ lag: 1 }])
    assertRows(await cli.json('group', 'members', 'billing'), [])
    cli.credentials = ROOT
    await cli.json('acl', 'grant', 'User:team', 'Topic:orders,Group:TOOLS_CONSUMER', 'Get,Sub')
    await cli.json('group', 'create', 'billing', '--enable', 'false')
    cli.credentials = { accessKey: 'team', secretKey: 'team-secret' }
    const explain = ['message', 'explain', 'orders', '--queue', '0', '--offset', '0']
    assertRows(await cli.json(...explain), [{ state: 'disabled' }, { group: 'secret', state: 'unknown' }])
    assertRows(await cli.json(...explain, '--group', 'billing'), [{ state: 'disabled' }])
    assertRows(await cli.json('group', 'summary'), [{ group: 'billing', lag: 1 }])
    assertRows(await cli.json('topic', 'summary'), [{ topic: 'orders', groupList: groupList.slice(0, 1) }])
    assertRows(await cli.json('client', 'list'), [])
    for (const words of ['group queues secret', 'cluster problems'])
      assert.match((await cli.run(...words.split(' '))).error, /no permission/, words)
  })

  it('show the members of a Raft group, also one that is down [sweep]', async (t) => {
    const group = await RaftGroup.start(t)
    const { cli } = group
    await (await group.topic()).producer().send({ topic: 'orders', body: 'x' })
    await group.follower.stop()
    await until(async () => (await cli.json<Row[]>('broker', 'summary')).some(({ role }) => role === 'DOWN'))
    const brokers = await cli.json<Row[]>('broker', 'summary')
    assert.deepEqual(brokers.map(({ inTotal, isUp, role }) => `${role} ${isUp} ${inTotal}`).sort(), [
      'DOWN false undefined',
      'FOLLOWER true undefined',
      'LEADER true 1',
    ])
    assertRows(await cli.json('topic', 'summary'), [{ messages: 1 }])
    const found = await cli.json<Row[]>('cluster', 'problems')
    assertRows(
      found.filter(({ kind }) => kind === 'brokerDown'),
      [{ severity: 'warning' }],
    )
  })
})
