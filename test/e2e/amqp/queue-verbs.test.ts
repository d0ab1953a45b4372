import assert from 'node:assert/strict'
import { once } from 'node:events'
import { describe, it, type TestContext } from 'node:test'
import { type ConfirmChannel, connect } from 'amqplib'
import { connectAs } from '#ternmq/client/connect.ts'
import { amqpCalls } from '#ternmq/modules/amqp/admin/calls.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { TestSystem } from '../../harness/test-system.ts'
import { basic, GUARDED, ROOT } from '../guarded.ts'
import { Agent } from '../mcp-agent.ts'
import { Operator } from '../operator.ts'

type Row = Readonly<Record<string, unknown>>

async function start(t: TestContext, given = {}): Promise<{ system: TestSystem; cli: Operator }> {
  const system = await TestSystem.start(t, { settings: { amqpListenPort: '0', ...given } })
  return { system, cli: new Operator(system) }
}

/** Uses the management API. */
async function put(
  system: TestSystem,
  path: string,
  body: Row,
  login = basic('root', ROOT.secretKey),
): Promise<void> {
  const headers = { ...login, 'content-type': 'application/json' }
  const url = `http://${system.addressOf('amqpManagement')}/api/${path}`
  const response = await fetch(url, { method: 'PUT', headers, body: JSON.stringify(body) })
  assert(response.ok, await response.text())
}

/** The broker closes the connection at the end of the test. */
async function channelOf(system: TestSystem, login = 'guest:guest'): Promise<ConfirmChannel> {
  return (await connect(`amqp://${login}@${system.addressOf('amqp')}`)).createConfirmChannel()
}

describe('the commands for queues', () => {
  it('declare and send what AMQP clients find, also after a restart', async (t) => {
    const { cli, system } = await start(t)
    await cli.does(
      'queue create jobs --type quorum --arguments x-max-length=5',
      'exchange create shop --type topic',
      'binding create shop jobs --routing-key paid.*',
      'exchange send shop kite --routing-key paid.jp --headers total=12,zip=007 --message-id m1',
    )
    assert.deepEqual(await cli.sees('exchange create shop --type topic', 'isNew'), ['false'])
    await system.stopBroker()
    await system.startBroker()
    const channel = await channelOf(system)
    await channel.assertQueue('jobs', { maxLength: 5, arguments: { 'x-queue-type': 'quorum' } })
    const { content, properties } = (await channel.get('jobs')) || assert.fail('no message')
    assert.deepEqual(
      [String(content), properties.messageId, properties.headers?.total, properties.headers?.zip],
      ['kite', 'm1', 12, '007'],
    )
    await channel.consume('jobs', () => undefined, { consumerTag: 'worker' })
    assert.deepEqual(await cli.sees('queue show jobs', 'type', 'ready', 'unacked', 'bytes'), ['quorum 0 1 4'])
    assert.deepEqual(await cli.sees('queue consumers jobs', 'consumer', 'user'), ['worker guest'])
    assert.deepEqual(await cli.sees('exchange show amq.default', 'type'), ['direct'])
    assert.deepEqual(await cli.sees('binding list --destination jobs', 'exchange', 'routingKey'), [
      'shop paid.*',
    ])
    assert.deepEqual(await cli.sees('binding list --destination jobs --exchange amq.topic'), [])
    await cli.fails('queue delete jobs --yes --if-unused', /in use/)
    await cli.fails('binding delete shop jobs', /does not exist/)
    await cli.does(
      'binding delete shop jobs --routing-key paid.*',
      'exchange delete shop --yes',
      'queue delete jobs --yes',
    )
    for (const verb of ['delete', 'purge'])
      assert.deepEqual(await cli.sees(`queue ${verb} jobs --yes --if-exists`, 'isMissing'), ['true'])
    assert.deepEqual(await cli.sees('exchange list --contains shop'), [])
  })

  it('browse in pages, and neither consume nor mark a message', async (t) => {
    const { cli, system } = await start(t)
    const channel = await channelOf(system)
    const odd = '-a "队列"\\'
    await channel.assertQueue(odd)
    await channel.assertQueue('jobs')
    const bodies = ['first', 'é'.repeat(400_000), 'é'.repeat(400_000), Buffer.of(0xff), '']
    for (const body of bodies) channel.sendToQueue('jobs', Buffer.from(body))
    await channel.waitForConfirms()
    assert.deepEqual(
      await cli.sees(
        'queue browse jobs --skip 1 --body-bytes 17',
        'position',
        'body',
        'bodyBytes',
        'bodyBase64',
      ),
      ['2 éééééééé... 800000 ', '3 éééééééé... 800000 ', '4 \ufffd 1 /w==', '5  0 '],
    )
    const { error, out } = await cli.run('queue', 'browse', 'jobs', '--max', '1')
    assert.match(out + error, /first.*Rows 1 to 1 of 5\. Next page: --skip 1/s)
    assert.deepEqual(await cli.sees('queue list --sort ready --max 1', 'queue', 'ready'), ['jobs 5'])
    assert.deepEqual(await cli.sees('queue list --sort ready --skip 1', 'queue'), [odd])
    assert.equal((await cli.run('queue', 'browse', '--', odd)).exitCode, 0)
    const { content, fields } = (await channel.get('jobs')) || assert.fail('no message')
    assert.deepEqual([String(content), fields.redelivered], ['first', false])
    await cli.fails('queue purge jobs', /--yes/)
    assert.deepEqual(await cli.sees('queue purge jobs --yes', 'messages'), ['4'])
  })

  it('keep virtual hosts apart, and refuse what AMQP could not carry', async (t) => {
    const { cli } = await start(t, { maxMessageSize: '1024' })
    await cli.does('vhost create shop --queue-type quorum', 'queue create jobs --vhost shop')
    assert.deepEqual(await cli.sees('vhost list', 'vhost', 'queues'), ['/ 0', 'shop 1'])
    assert.deepEqual(await cli.sees('queue list --vhost shop', 'type'), ['quorum'])
    await cli.fails('queue send jobs m', /no queue 'jobs' in vhost '\/', so the message was not stored/)
    await cli.fails(`queue send jobs ${'m'.repeat(1025)} --vhost shop`, /maxMessageSize/)
    await cli.fails('queue create jobs --vhost shop --type classic', /inequivalent/)
    await cli.fails(`queue create ${'é'.repeat(128)}`, /at most 255 bytes/)
    await cli.fails('queue create q --arguments {x', /arguments must be valid JSON/)
    await cli.fails(`queue create q --arguments {"a":${'['.repeat(99)}${']'.repeat(99)}}`, /16 levels/)
    await cli.does(
      'queue create full --arguments x-max-length=1,x-overflow=reject-publish',
      'queue send full m',
    )
    await cli.fails('queue send full m', /a full queue has refused/)
    await cli.does('vhost delete shop --yes')
    await cli.fails('queue list --vhost shop', /shop/)
  })

  it('go to the broker with the port, and store nothing at others', async (t) => {
    const { cli, system } = await start(t, { amqpListenPort: '-1' })
    await cli.fails('queue create jobs', /start it with --amqp-listen-port/)
    await cli.fails('vhost delete / --yes', /start it with --amqp-listen-port/)
    await cli.does('queue list', 'queue delete jobs --yes --if-exists')
    await system.addBroker('broker-b', { amqpListenPort: '0' })
    await cli.does('queue create jobs')
    assert.deepEqual(await cli.sees('queue list --broker broker-b', 'queue'), ['jobs'])
    assert.equal(system.broker?.store.log.end, 0)
  })

  it('report queues without consumers, and check the port', async (t) => {
    const { cli } = await start(t)
    await cli.does(
      'queue create jobs',
      'queue create later --arguments x-message-ttl=600000,x-dead-letter-exchange=',
    )
    await cli.does('queue send jobs m', 'queue send later m')
    const problems = await cli.sees('cluster problems', 'kind', 'command')
    assert.deepEqual(problems, ['noConsumers ternmq queue browse jobs'])
    const checks = async (): Promise<string> =>
      (await cli.sees('doctor --read-only', 'ok', 'what', 'finding')).join('\n')
    assert.match(
      await checks(),
      /yes AMQP of broker-a .* leads to this broker\n(.*\n)*yes queues of broker-a 2 queues with 2 messages.*\nyes .*Warning: Queue jobs/,
    )
    cli.isReaching = false
    assert.match(await checks(), /NO AMQP of broker-a .* does not connect/)
  })

  it('report blocked publishers, and purge meanwhile', async (t) => {
    const { cli, system } = await start(t)
    await cli.does('queue create jobs', 'queue send jobs m', 'broker set brokerPermission 4')
    const connection = await connect(`amqp://${system.addressOf('amqp')}`)
    const channel = await connection.createChannel()
    channel.sendToQueue('jobs', Buffer.from('m'))
    await once(connection, 'blocked')
    assert.equal((await cli.sees('cluster problems', 'kind', 'count'))[0], 'blockedPublishers 1')
    assert((await cli.sees('doctor --read-only', 'ok', 'what')).includes('NO queues of broker-a'))
    await cli.fails('queue send jobs m', /brokerPermission/)
    await cli.does('queue purge jobs --yes')
  })

  it('are tools for agents, with pages and previews [sweep]', async (t) => {
    const { cli, system } = await start(t)
    await cli.does('queue create jobs', 'queue send jobs a', 'queue send jobs b', 'queue send jobs c')
    const agent = await new Agent().start(t, ['mcp', '-n', system.namesrv, '--allow-changes'])
    const { more, rows, total } = await agent.call('queue_browse', { queue: 'jobs', skip: 1, max: 1 })
    assert.deepEqual(rows[0]?.userData, { routingKey: 'jobs', properties: { deliveryMode: 2 }, body: 'b' })
    assert.deepEqual([total, more], [3, 'There are more rows. Call again with skip: 2.'])
    assert.equal((await agent.change('queue_purge', { queue: 'jobs' })).record.messages, 3)
  })

  it('work only locally if the virtual hosts alone have users', async (t) => {
    const { cli, system } = await start(t, { amqpManagementPort: '0' })
    await cli.does('queue create jobs')
    // the address is only stated; nothing connects to it
    const visitor = await connectAs({ via: 'dashboard', address: '192.0.2.7' }, { namesrv: system.namesrv })
    system.clients.push(visitor)
    const request = { code: amqpCalls.TERN_BROWSE_QUEUE.code, extFields: { vhost: '/', queue: 'jobs' } }
    const browse = (): Promise<unknown> =>
      visitor.admin.ask(`127.0.0.1:${system.brokerAddress.port}`, request)
    await browse()
    await put(system, 'users/shop', { password: 'shop-secret', tags: '' }, basic('guest', 'guest'))
    await assert.rejects(browse(), /on the machine of the broker/)
    await cli.does('queue browse jobs')
    assert.match((await cli.sees('doctor --read-only', 'finding')).join(), /Warning: only AMQP/)
  })

  it('name a queue that fills the disk, or has an alert, only to users who may list it', async (t) => {
    const { cli, system } = await start(t, GUARDED)
    cli.credentials = ROOT
    await cli.does(
      'acl create-user watcher --password watcher-secret',
      'acl grant User:watcher Cluster:* Get',
      'queue create payroll',
      `queue send payroll ${'x'.repeat(4096)}`,
    )
    const { broker } = system
    assert(broker)
    t.mock.method(broker.store, 'diskUsedRatio', () => 0.8)
    await broker.retention.holders.update()
    const seenBy = async (credentials: typeof ROOT): Promise<string> => {
      const { admin } = await system.client(credentials)
      const request = { code: RequestCode.GET_BROKER_RUNTIME_INFO }
      return String((await admin.ask(`127.0.0.1:${system.brokerAddress.port}`, request)).body)
    }
    assert.match(await seenBy(ROOT), /ternmq queue purge payroll/)
    // alerts have the second text
    for (const text of [
      await seenBy({ accessKey: 'watcher', secretKey: 'watcher-secret' }),
      broker.retention.holders.text,
    ]) {
      assert.match(text, /queue 4[\d.]* KiB \(name not shown\)/)
      assert.doesNotMatch(text, /payroll/)
    }
    const alerts = ['/payroll', 'gone/payroll'].map((subject) => ({ kind: 'noConsumers', subject }))
    Object.assign(broker.monitors, { alerting: { list: async () => ({ alerts, count: 2 }) } })
    const alertsOf = async (credentials: typeof ROOT): Promise<unknown[]> => {
      const { admin } = await system.client(credentials)
      const { body } = await admin.ask(`127.0.0.1:${system.brokerAddress.port}`, {
        code: RequestCode.TERN_GET_ALERTS,
      })
      const list = JSON.parse(String(body))
      return [list.alerts.length, list.count]
    }
    assert.deepEqual(await alertsOf(ROOT), [2, 2])
    assert.deepEqual(await alertsOf({ accessKey: 'watcher', secretKey: 'watcher-secret' }), [0, 0])
  })

  it('refuse each request of a user without permissions', async (t) => {
    const { cli, system } = await start(t, GUARDED)
    cli.credentials = ROOT
    await cli.does('acl create-user shop --password shop-secret')
    const { admin } = await system.client({ accessKey: 'shop', secretKey: 'shop-secret' })
    const names = `TERN_BROWSE_QUEUE TERN_CREATE_BINDING TERN_CREATE_EXCHANGE TERN_CREATE_QUEUE
      TERN_CREATE_VHOST TERN_DELETE_BINDING TERN_DELETE_EXCHANGE TERN_DELETE_QUEUE
      TERN_DELETE_VHOST TERN_GET_EXCHANGE TERN_GET_QUEUE TERN_GET_QUEUE_TREND
      TERN_LIST_BINDINGS TERN_LIST_EXCHANGES TERN_LIST_DEFINITIONS TERN_PUT_DEFINITION TERN_DELETE_DEFINITION
      TERN_LIST_QUEUES TERN_LIST_QUEUE_CONSUMERS TERN_LIST_VHOSTS TERN_LOCATE_VHOST TERN_MOVE_QUEUE
      TERN_PUBLISH TERN_PURGE_QUEUE TERN_REPORT_QUEUES TERN_SCAN_QUEUE TERN_TRANSFER_QUEUE
      TERN_COUNT_DEAD_LETTERS TERN_DELETE_DEAD_LETTERS TERN_PREVIEW_DEAD_LETTERS TERN_REDRIVE_DEAD_LETTERS`.split(
      /\s+/,
    )
    assert.deepEqual(Object.keys(amqpCalls).sort(), names.sort())
    for (const name of names as (keyof typeof amqpCalls)[]) {
      const response = admin.ask(`127.0.0.1:${system.brokerAddress.port}`, {
        code: amqpCalls[name].code,
        extFields: { vhost: '/' },
      })
      if (name === 'TERN_LOCATE_VHOST') assert.equal(String((await response).body), '{}')
      else if (name === 'TERN_COUNT_DEAD_LETTERS') assert.equal(String((await response).body), '{"items":[]}')
      else if (name === 'TERN_LIST_VHOSTS')
        assert.equal(String((await response).body), '{"items":[],"total":0}')
      else await assert.rejects(response, { code: 'noPermission' }, name)
    }
  })

  it('allow a user only what it may do over AMQP, and write the audit log [sweep]', async (t) => {
    const { cli, system } = await start(t, { ...GUARDED, amqpManagementPort: '0' })
    cli.credentials = ROOT
    await cli.does(
      'vhost create other',
      'queue create secret',
      'queue create in.jobs',
      'queue create own.a',
      'queue send in.jobs m',
    )
    await cli.does(
      'queue send secret hidden --headers pin=hidden',
      'binding create amq.topic secret --routing-key #',
    )
    const channel = await channelOf(system, 'root:root-secret')
    await channel.assertQueue('own.locked', { exclusive: true })
    await channel.consume('own.a', () => undefined)
    await cli.does('acl create-user shop --password shop-secret')
    await put(system, 'permissions/%2F/shop', {
      configure: '^own',
      write: '^own|amq.topic',
      read: '^own|^in|amq.topic',
    })
    await put(system, 'topic-permissions/%2F/shop', { exchange: 'amq.topic', write: '^shop', read: '^shop' })
    await cli.does(
      'acl grant User:shop Cluster:* Get',
      'topic create shopping --config ternmq.protected.name=true',
    )
    cli.credentials = { accessKey: 'shop', secretKey: 'shop-secret' }
    await cli.fails('queue move in.jobs --topic shopping --yes', /Topic:shopping.*Pub/)
    await cli.fails('queue move secret --topic shopping --yes', /queue 'secret'.*refused/)
    const binder = (await channelOf(system, 'shop:shop-secret')).on('error', () => undefined)
    await binder.bindQueue('own.a', 'amq.topic', 'shop.early')
    await binder.unbindQueue('own.a', 'amq.topic', 'shop.early')
    await assert.rejects(binder.bindQueue('own.a', 'amq.topic', 'shopping.#'), /403.*Sub access to topic/)
    await cli.does(
      'queue browse in.jobs',
      'binding create amq.topic own.a --routing-key shop.#',
      'exchange send amq.topic m --routing-key shop.a',
    )
    assert.deepEqual(await cli.sees('vhost list', 'vhost'), ['/'])
    assert.deepEqual(await cli.sees('queue list', 'queue'), ['in.jobs', 'own.a', 'own.locked'])
    assert.deepEqual(await cli.sees('exchange list', 'exchange'), ['amq.topic'])
    assert.deepEqual(await cli.sees('binding list', 'destination'), ['own.a'])
    assert.deepEqual(await cli.sees('queue consumers own.a'), [])
    assert.deepEqual(await cli.sees('cluster problems', 'queueName'), ['in.jobs'])
    for (const command of [
      ...[
        'queue list --vhost other',
        'queue list --vhost missing',
        'queue show secret',
        'queue consumers secret',
      ],
      ...[
        'queue browse secret',
        'queue purge secret --yes',
        'queue delete in.jobs --yes',
        'queue send own.a m',
      ],
      ...['queue create in.new', 'queue create own.b --arguments x-dead-letter-exchange='],
      ...[
        'exchange show amq.direct',
        'exchange delete x --yes',
        'exchange create own.x --arguments alternate-exchange=x',
      ],
      ...[
        'exchange send amq.topic m --routing-key x',
        'exchange send amq.topic m --routing-key shop --headers {"CC":["x"]}',
      ],
      ...[
        'binding create amq.direct own.a',
        'binding create amq.topic own.a --routing-key #',
        'binding delete amq.topic secret --routing-key shop',
      ],
    ])
      await cli.fails(command, /access to .* refused for user 'shop'/)
    for (const verb of ['browse', 'purge --yes', 'delete --yes'])
      await cli.fails(`queue ${verb} own.locked`, /locked queue/)
    for (const verb of ['create', 'delete --yes']) await cli.fails(`vhost ${verb} other`, /tag administrator/)

    const entries = await cli.sees(
      'broker audit --max 100',
      'user',
      'request',
      'subject',
      'outcome',
      'details',
    )
    for (const entry of [
      'shop TERN_BROWSE_QUEUE Vhost:/ Queue:in.jobs ok',
      'shop TERN_PURGE_QUEUE Vhost:/ Queue:secret refused',
      'root TERN_PUBLISH Vhost:/ Exchange:amq.default Queue:secret ok',
      'root TERN_CREATE_BINDING Vhost:/ Exchange:amq.topic ok kind=queue destination=secret bindingKey=#',
    ])
      assert(
        entries.some((each) => each.startsWith(entry)),
        `${entry} in ${entries.join('\n')}`,
      )
    assert.doesNotMatch(entries.join(), /hidden/)
  })
})
