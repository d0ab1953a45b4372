import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { asOlderSettings } from '#ternmq/broker/test-kit/older-settings.ts'
import { kafkaState } from '#ternmq/modules/kafka/model/kafka-state.ts'
import { metricsPage } from '#ternmq/monitoring/test-kit/whole-page.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { until } from '../harness/eventually.ts'
import { RaftGroup } from '../harness/raft-group.ts'
import { FREE_PORTS, ServerProcess } from '../harness/server-process.ts'
import { TestCli } from '../harness/test-cli.ts'
import { testFolder } from '../harness/test-end.ts'
import { TestSystem, type TestSystemOptions, untilTopic } from '../harness/test-system.ts'
import { FastClock } from './fast-clock.ts'
import { GUARDED, ROOT } from './guarded.ts'

interface Finding {
  readonly isOk: boolean
  readonly what: string
  readonly finding: string
  readonly todo: string
}

async function findings(cli: TestCli, what: RegExp, ...flags: string[]): Promise<Finding[]> {
  const { error, out } = await cli.run('doctor', '--json', ...flags)
  assert.notEqual(out, '', error)
  return (JSON.parse(out) as Finding[]).filter((row) => what.test(row.what))
}

async function setUp(t: TestContext, options: TestSystemOptions = {}) {
  const system = await TestSystem.start(t, options)
  const cli = new TestCli(system)
  await cli.run('topic', 'create', 'orders', '--queues', '2')
  await untilTopic(await system.client(), 'orders')
  let count = 0
  const join = async (filter: string, instanceName = `member-${count}`) => {
    const client = await system.client({ instanceName })
    const consumer = client.consumer({ group: 'g', topic: 'orders', filter })
    void consumer.run(() => undefined)
    count++
    await until(() => system.broker?.clients.consumerGroup('g')?.clients.length === count)
    return consumer
  }
  return { cli, join, system }
}

describe("doctor's test message", () => {
  it('goes to each master, and leaves no topic behind', async (t) => {
    const { cli, system } = await setUp(t)
    await system.addBroker('broker-b')
    await until(async () => (await cli.json<unknown[]>('broker', 'list')).length === 2)
    for (let run = 0; run < 2; run++) {
      const rows = await findings(cli, /^test message/)
      assert.deepEqual(
        rows.map(({ finding, what }) => `${what} ${finding.replace(/[\d.]+/, 'N')}`),
        ['a', 'b'].map((name) => `test message of broker-${name} was sent and received in N ms`),
      )
      assert.doesNotMatch((await cli.run('topic', 'list')).out, /DOCTOR/)
      assert.equal(system.broker?.topics.get('TERNMQ_DOCTOR'), undefined)
    }
  })

  it('keeps a topic that was there, and is not sent with --read-only', async (t) => {
    const { cli, system } = await setUp(t)
    await cli.run('topic', 'create', 'TERNMQ_DOCTOR', '--queues', '1')
    await untilTopic(await system.client(), 'TERNMQ_DOCTOR')
    assert.deepEqual(await findings(cli, /^test message/, '--read-only'), [])
    assert.equal((await findings(cli, /^test message/))[0]?.isOk, true)
    assert.equal(system.broker?.topics.get('TERNMQ_DOCTOR')?.puts.count, 1)
  })

  it('is not misled by a route that a NameServer has kept', async (t) => {
    const { cli, system } = await setUp(t)
    const client = await system.client()
    const queueDatas = [
      { brokerName: 'broker-a', perm: 6, readQueueNums: 1, writeQueueNums: 1, topicSysFlag: 0 },
    ]
    await client.admin.askNamesrv({
      code: RequestCode.REGISTER_TOPIC_IN_NAMESRV,
      extFields: { topic: 'TERNMQ_DOCTOR' },
      body: Buffer.from(JSON.stringify({ brokerDatas: [], queueDatas })),
    })
    await untilTopic(client, 'TERNMQ_DOCTOR')
    assert.match((await findings(cli, /^test message/))[0]?.finding ?? '', /^was sent and received/)
    assert.equal(system.broker?.topics.get('TERNMQ_DOCTOR'), undefined)
  })

  it('fails for a broker that accepts no messages', async (t) => {
    const cli = new TestCli(await TestSystem.start(t, { settings: { brokerPermission: '4' } }))
    const [row] = await findings(cli, /^test message/)
    assert.match(`${row?.finding}; ${row?.todo}`, /does not let clients send.*brokerPermission 6/)
  })

  it('comes with no advice about replicas for a user who may not see them [sweep]', async (t) => {
    const { cli } = await RaftGroup.start(t, 3, { ...GUARDED, haSecret: 'the secret of the replicas' })
    cli.credentials = ROOT
    await cli.json('acl', 'create-user', 'nobody', '--password', 'of-nobody')
    cli.credentials = { accessKey: 'nobody', secretKey: 'of-nobody' }
    const rows = await findings(cli, /^(broker|slave) /, '--read-only')
    assert.deepEqual(
      rows.map(({ what }) => what.split(' ')[0]),
      ['broker', 'broker', 'broker'],
    )
  })

  it('is no failure for a user who may only look [sweep]', async (t) => {
    const server = new ServerProcess(
      t,
      [
        ...['start', ...FREE_PORTS, '--store-path-root-dir', testFolder(t)],
        ...['--authentication-enabled', 'true', '--authorization-enabled', 'true'],
      ],
      { environment: { TERNMQ_INIT_AUTHENTICATION_USER: '{"username":"root","password":"root-secret"}' } },
    )
    const { namesrv } = (await server.logged('ready')) as Record<string, { port: number }>
    const cli = new TestCli({ namesrv: `127.0.0.1:${namesrv?.port}` })
    cli.credentials = { accessKey: 'root', secretKey: 'root-secret' }
    await cli.json('acl', 'create-user', 'watcher', '--password', 'watcher-secret')
    await cli.json('acl', 'grant', 'User:watcher', 'Cluster:*,Topic:*,Group:*', 'Get,List')
    cli.credentials = { accessKey: 'watcher', secretKey: 'watcher-secret' }
    const rows = await findings(cli, /^test message|^consumer groups/)
    assert.deepEqual(
      rows.map(({ isOk }) => isOk),
      [true, true],
    )
    assert.match(String(rows[0]?.finding), /^not tested, because the broker does not allow to create topic/)
  })
})

describe('members that contradict each other', () => {
  it('are shown by doctor, group clients and a metric [sweep]', async (t) => {
    const { cli, join, system } = await setUp(t)
    await join('A')
    const other = await join('B\u001b[2J')
    const [row] = await findings(cli, /group g$/)
    assert.match(String(row?.finding), /member-0.* filters orders by "A", but .*member-1.* filters it by "B/)
    const members = await cli.json<{ subscribed: string; contradiction: string }[]>('group', 'clients', 'g')
    assert.deepEqual(
      members.map(({ contradiction, subscribed }) => `${contradiction} ${subscribed}`),
      ['filter orders(A)', 'filter orders(B\u001b[2J)'],
    )
    const { out } = await cli.run('group', 'clients', 'g')
    assert.match(out, /The members contradict each other/)
    assert(!out.includes('\u001b'))
    const gauge = /^ternmq_consumer_group_contradiction\{.*consumer_group="g".*kind="filter".*\} 1$/m
    assert.match((await metricsPage(system.broker)).text, gauge)
    await other.close()
    await until(async () => (await findings(cli, /group g$/, '--read-only')).length === 0)
    assert.doesNotMatch((await metricsPage(system.broker)).text, gauge)
  })

  it('include two processes with one client id', async (t) => {
    const { cli, join } = await setUp(t)
    await join('*', 'same')
    await join('*', 'same')
    assert.match(String((await findings(cli, /group g$/))[0]?.finding), /have the same client id, \S*same/)
    assert.equal((await cli.json<unknown[]>('group', 'clients', 'g')).length, 2)
  })

  it('do not include one client that reaches the leader of a Raft group through two members [sweep]', async (t) => {
    const group = await RaftGroup.start(t)
    const leader = await group.settled()
    await group.topic()
    const start = async (member: typeof leader) =>
      void (await group.clientVia(member, { instanceName: 'one' }))
        .consumer({ group: 'g', topic: 'orders' })
        .run(() => undefined)
    const members = () => leader.broker?.clients.consumerGroup('g')
    await start(group.follower)
    await until(() => members()?.clients[0]?.isRelayed === true)
    await start(leader)
    await until(() => members()?.clients[0]?.isRelayed === false)
    assert.deepEqual(members()?.contradictions(Date.now()), [])
  })
})

describe('doctor [sweep]', () => {
  it('finds more members than queues, unless the group pops', async (t) => {
    const { cli, join } = await setUp(t)
    await join('*')
    await join('*')
    assert.deepEqual(await findings(cli, /group g$/), [])
    await join('*')
    const [row] = await findings(cli, /group g$/)
    assert.equal(row?.finding, 'are 3, but topic orders has 2 queues. So 1 member cannot get messages')
    await cli.json('group', 'mode', 'g', 'orders', 'POP')
    assert.deepEqual(await findings(cli, /group g$/), [])
  })

  it('finds a backlog that grows without consumers, and one that will expire', async (t) => {
    const clock = new FastClock()
    const { cli, system } = await setUp(t, { clock, settings: { fileReservedTime: '72' } })
    cli.clock = clock
    await cli.json('group', 'create', 'g')
    await cli.json('offset', 'reset', 'g', 'orders', '--to', 'now')
    assert.deepEqual(await findings(cli, /group g$/), [])
    for (const body of ['one', 'two']) await cli.json('message', 'send', 'orders', body)
    const texts = async () => (await findings(cli, /group g$/)).map(({ finding }) => finding).join('\n')
    assert.match(
      await texts(),
      /^grows, and no consumer is connected: 2 unread messages of orders on broker-a/,
    )
    clock.aheadMs = 3_600_000
    assert.equal(await texts(), '')
    clock.aheadMs = 50 * 3_600_000
    assert.equal(
      await texts(),
      'will expire unread: 2 messages of orders on broker-a. The oldest is 50 h old, and can be deleted in 22 h',
    )
    const keep = (name: string, value: string) =>
      system.broker?.policies.set('orders', new Map([[name, value]]))
    keep('retention.ms', '-1')
    assert.equal(await texts(), '')
    asOlderSettings(system.broker ?? assert.fail())
    assert.match(await texts(), /deleted in 22 h$/, 'an older setting applies only to Kafka consumers')
    system.broker?.feature(kafkaState).kafkaGroups.adopt('g')
    assert.equal(await texts(), '')
    keep('cleanup.policy', 'compact')
    assert.equal(await texts(), '')
    keep('retention.ms', String(60 * 3_600_000))
    assert.match(await texts(), /deleted in 10 h$/)
  })
})
