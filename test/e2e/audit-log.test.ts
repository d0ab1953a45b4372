import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { type GroupBroker, groupOf } from '../harness/broker-group.ts'
import { until } from '../harness/eventually.ts'
import { RaftGroup } from '../harness/raft-group.ts'
import { TestCli } from '../harness/test-cli.ts'
import { TestSystem, untilTopic } from '../harness/test-system.ts'
import { GUARDED, ROOT } from './guarded.ts'

type Row = Readonly<Record<string, string | number | boolean | undefined>>

/** The oldest entry first. */
async function lines(cli: TestCli, columns: readonly string[], ...flags: string[]): Promise<string[]> {
  const rows = await cli.json<Row[]>('broker', 'audit', ...flags)
  return rows.reverse().map((row) => columns.map((name) => row[name] ?? '-').join(' | '))
}

describe('broker audit (TERN_GET_AUDIT_LOG)', () => {
  it('has the changes, sends and reads of tools without users, also after a restart, and no work of applications', async (t) => {
    const system = await TestSystem.start(t)
    const cli = new TestCli(system)
    const client = await system.client()
    const brokerName = system.broker?.settings.brokerName ?? ''
    await cli.json('topic', 'create', 'orders', '--queues', '1')
    await untilTopic(client, 'orders')
    await client.producer({ group: 'thirteen-long' }).send({ topic: 'orders', body: 'of an application' })
    let consumed = 0
    const consumer = client.consumer({ group: 'billing', topic: 'orders', from: 'earliest' })
    void consumer.run(() => void consumed++)
    await until(() => consumed === 1)
    await consumer.close()
    await cli.json('group', 'progress', 'billing')
    // the page asks for these every few seconds
    await client.producer().send({ topic: 'orders', body: 'unread' })
    for (const noun of ['broker', 'topic', 'group', 'delay']) await cli.json(noun, 'summary')
    for (const name of ['queues', 'members']) await cli.run('group', name, 'billing')
    await cli.run('cluster', 'problems')
    await cli.json('client', 'list')
    await cli.json('offset', 'reset', 'billing', 'orders', '--to', 'earliest', '--preview')
    assert.deepEqual(await lines(cli, ['user', 'address', 'via', 'request', 'subject', 'outcome']), [
      '- | 127.0.0.1 | ternmq | UPDATE_AND_CREATE_TOPIC | Topic:orders | ok',
    ])

    await cli.json('message', 'send', 'orders', 'confidential')
    for (const offset of ['0', '1']) await cli.json('message', 'at', 'orders', brokerName, '0', offset)
    await cli.run('broker', 'set', 'haSecret', 'confidential')
    await cli.run('broker', 'set', 'fileReservedTime', 'never')
    await system.stopBroker()
    await system.startBroker()
    await cli.json('topic', 'delete', 'orders', '--yes')
    const columns = ['request', 'subject', 'outcome', 'count']
    assert.deepEqual((await lines(cli, columns, '--broker', brokerName)).slice(1, 6), [
      'SEND_MESSAGE_V2 | Topic:orders | ok | 1',
      'PULL_MESSAGE | Topic:orders Group:TOOLS_CONSUMER | ok | 2',
      'UPDATE_BROKER_CONFIG |  | refused | 1',
      'UPDATE_BROKER_CONFIG |  | failed | 1',
      'DELETE_TOPIC_IN_BROKER | Topic:orders | ok | 1',
    ])
    assert.deepEqual(await lines(cli, ['details'], '--request', 'broker_config'), [
      '(haSecret can only be set at the start) haSecret=***',
      '(badSetting) fileReservedTime=never',
    ])
    assert.deepEqual(await lines(cli, ['broker', 'subject'], '--request', 'in_namesrv'), [
      'NameServer | Topic:orders',
    ])
    assert.deepEqual(await lines(cli, ['details'], '--request', 'pull'), ['queueId=0 queueOffset=0'])
    assert.deepEqual(await lines(cli, ['outcome'], '--kind', 'refusals'), ['refused', 'failed'])
    assert.deepEqual(await lines(cli, columns, '--grep', 'confidential'), [])
    assert.match((await cli.run('broker', 'audit', '--max', '1')).out, /There are more entries/)
  })

  it('names the topic and the group of an undo', async (t) => {
    const system = await TestSystem.start(t)
    const cli = new TestCli(system)
    const client = await system.client()
    await cli.json('topic', 'create', 'orders', '--queues', '1')
    await untilTopic(client, 'orders')
    await client.producer().send({ topic: 'orders', body: 'one' })
    await cli.json('group', 'create', 'billing')
    for (const to of ['earliest', 'latest'])
      await cli.json('offset', 'reset', 'billing', 'orders', '--to', to)
    await cli.json('offset', 'undo', '2')
    assert.deepEqual(await lines(cli, ['subject', 'outcome'], '--request', 'undo'), [
      'Topic:orders Group:billing | ok',
    ])
  })

  it('distinguishes mqadmin from applications by its requests, and names the topics of a long list', async (t) => {
    const system = await TestSystem.start(t)
    const client = await system.client()
    const { host, port } = system.brokerAddress
    const ask = (code: number, extFields: Record<string, string>, body = Buffer.alloc(0)) =>
      client.admin.ask(`${host}:${port}`, { code, extFields, body })
    await client.producer({ group: String(Date.now()) }).send({ topic: 'orders', body: 'a' })
    await new TestCli(system).json('group', 'create', 'billing')
    const commit = { consumerGroup: 'billing', topic: 'orders', queueId: '0', commitOffset: '0' }
    await ask(RequestCode.UPDATE_CONSUMER_OFFSET, commit)
    await ask(RequestCode.GET_CONSUME_STATS, { consumerGroup: 'billing' })
    await ask(RequestCode.UPDATE_CONSUMER_OFFSET, commit)
    const topicConfigList = Array.from({ length: 300 }, (_, index) => ({
      ...{ topicName: `t${index}`, readQueueNums: 1, writeQueueNums: 1, perm: 6 },
    }))
    await ask(RequestCode.UPDATE_AND_CREATE_TOPIC_LIST, {}, Buffer.from(JSON.stringify({ topicConfigList })))
    assert.deepEqual((await lines(new TestCli(system), ['request', 'subject', 'count'])).sort(), [
      'SEND_MESSAGE_V2 | Topic:orders | 1',
      'UPDATE_AND_CREATE_SUBSCRIPTIONGROUP | Group:billing | 1',
      `UPDATE_AND_CREATE_TOPIC_LIST | ${topicConfigList.map(({ topicName }) => `Topic:${topicName}`).join(' ')} | 1`,
      'UPDATE_CONSUMER_OFFSET | Topic:orders Group:billing | 1',
    ])
  })

  it('names users, hides their secrets, and needs a right', async (t) => {
    const system = await TestSystem.start(t, { settings: { ...GUARDED, superUsersReadSecrets: 'true' } })
    const [root, shop] = [new TestCli(system), new TestCli(system)]
    const broker = ['--broker', `127.0.0.1:${system.brokerAddress.port}`]
    root.credentials = ROOT
    await root.json('acl', 'create-user', 'shop', '--password', 'confidential', ...broker)
    await root.json('acl', 'grant', 'User:shop', 'Topic:orders', 'Pub', ...broker)
    await root.json('acl', 'users', '--username', 'shop')
    for (const credentials of [
      { accessKey: 'confidential', secretKey: 'shop' },
      { accessKey: 'shop', secretKey: 'confidential' },
    ]) {
      shop.credentials = credentials
      await shop.run('broker', 'set', 'fileReservedTime', '1', ...broker)
    }
    assert.match((await shop.run('broker', 'audit', ...broker)).error, /User:shop has no permission/)
    assert.deepEqual(await lines(root, ['user', 'request', 'subject', 'outcome', 'details']), [
      'root | AUTH_CREATE_USER | User:shop | ok | userType=Normal password=***',
      'root | AUTH_CREATE_ACL | User:shop | ok | User:shop: Allow Pub on Topic:orders',
      'root | AUTH_GET_USER | User:shop | ok | secretOf=shop',
      // the command asks the NameServer at which address this machine reaches the broker
      '- | GET_BROKER_CLUSTER_INFO |  | refused | (check signature failed)',
      '- | UPDATE_BROKER_CONFIG |  | refused | (check signature failed) fileReservedTime=1',
      'shop | UPDATE_BROKER_CONFIG |  | refused | (User:shop has no permission to access Cluster:DefaultCluster from 127.0.0.1: it needs Update) fileReservedTime=1',
    ])
  })
})

describe('a user whom only the NameServer accepts', () => {
  it('gets a refusal, and no empty audit log or broker that seems to be down', async (t) => {
    const system = await TestSystem.start(t)
    await system.startSlave({ ...GUARDED, brokerName: 'guarded', brokerRole: 'ASYNC_MASTER', brokerId: '0' })
    const cli = new TestCli(system)
    cli.credentials = ROOT
    await until(async () => (await cli.run('broker', 'list')).out.includes('guarded'))
    await cli.json('acl', 'create-user', 'ann', '--password', 'of-ann', '--broker', 'guarded')
    cli.credentials = { accessKey: 'ann', secretKey: 'of-ann' }
    const rows = await cli.json<Row[]>('broker', 'replication')
    const { isInSync, problem } = rows.find(({ broker }) => broker === 'guarded') ?? {}
    assert.match(`${isInSync} ${problem}`, /^undefined refuses this user/)
    await system.stopBroker()
    await until(async () => (await cli.run('broker', 'replication')).exitCode !== 0)
    for (const name of ['audit', 'replication'])
      assert.match((await cli.run('broker', name)).error, /ann has no permission/)
  })
})

describe('acl test (TERN_TEST_PERMISSION)', () => {
  it('returns the decision of a broker with its policy', async (t) => {
    const cli = new TestCli(await TestSystem.start(t, { settings: GUARDED }))
    cli.credentials = ROOT
    const test = async (...words: string[]) => {
      const [row] = await cli.json<Row[]>('acl', 'test', ...words)
      return `${row?.isAllowed}: ${row?.policy ?? row?.reason}`
    }
    const grant = (...words: string[]) => cli.json('acl', 'grant', 'User:shop', ...words)
    assert.equal(await test('shop', 'Topic:orders', 'Pub'), 'false: there is no user shop')
    await cli.json('acl', 'create-user', 'shop', '--password', 'shop-secret')
    assert.equal(await test('shop', 'Topic:orders', 'Pub'), 'false: shop has no policies')
    await grant('Topic:ord*,Group:billing', 'Pub,Sub')
    await grant('Topic:orders', 'Pub', '--decision', 'Deny', '--source-ips', '10.0.0.0/8')
    assert.equal(await test('shop', 'Topic:orders', 'pub'), 'true: Allow Pub,Sub on Topic:ord*')
    assert.equal(
      await test('shop', 'Topic:orders', 'Pub', '--source-ip', '10.1.2.3'),
      'false: Deny Pub on Topic:orders from 10.0.0.0/8',
    )
    assert.equal(await test('shop', 'Topic:%RETRY%billing', 'Sub'), 'true: Allow Pub,Sub on Group:billing')
    assert.match(await test('shop', 'Topic:orders', 'Delete'), /^false: no policy of shop .* from 127.0.0.1/)
    assert.equal(await test('root', 'Cluster:any', 'Update'), 'true: root is a super user')
    await cli.json('acl', 'update-user', 'shop', '--status', 'disable')
    assert.equal(await test('shop', 'Topic:orders', 'Pub'), 'false: User:shop is disabled')
    await assert.rejects(test('shop', 'Topic:*', 'Pub'), /must be a single one/)
    await assert.rejects(test('shop', 'Topic:a', 'Pub', '--source-ip', 'here'), /not an IP address/)
  })
})

describe('broker leaders (TERN_GET_LEADER_CHANGES)', () => {
  const changes = async (cli: TestCli) =>
    (await cli.json<Row[]>('broker', 'leaders')).map(({ before, leader }) => `${before ?? '-'} > ${leader}`)

  it('shows each term of a Raft group once, also after restarts', async (t) => {
    const group = await RaftGroup.start(t)
    const [first, next] = [await group.settled(), group.follower]
    await group.transfer(next)
    await first.stop()
    await group.startAll()
    assert.deepEqual(await changes(group.cli), [`${first.name} > ${next.name}`, `- > ${first.name}`])
  })

  it('shows a slave that has become the master, and its audit log has the command', async (t) => {
    const system = await TestSystem.start(t)
    const [master, slave] = (await groupOf(t, system, 2)) as [GroupBroker, GroupBroker]
    await master.start()
    await slave.start()
    await until(() => master.status?.slaves[0]?.isInSync === true)
    const cli = new TestCli(system)
    assert.deepEqual(await changes(cli), [])
    await cli.json('broker', 'promote', slave.address, '--force')
    assert.deepEqual(await changes(cli), [`${master.address} > ${slave.address}`])
    assert.ok((await lines(cli, ['brokerAddress'], '--request', 'PROMOTE')).includes(slave.address))
  })
})
