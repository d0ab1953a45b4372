import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { connectAsync, type IClientOptions, type MqttClient } from 'mqtt'
import { connectAs } from '#ternmq/client/connect.ts'
import type { Client } from '#ternmq/client/index.ts'
import { sessionCalls } from '#ternmq/modules/mqtt/admin/calls.ts'
import type { TailPart } from '#ternmq/modules/mqtt/model/types/admin-reports.ts'
import { until } from '../../harness/eventually.ts'
import { TestSystem } from '../../harness/test-system.ts'
import { GUARDED, ROOT } from '../guarded.ts'
import { Agent } from '../mcp-agent.ts'
import { Operator } from '../operator.ts'

type Name = keyof typeof sessionCalls

const SHOP = { accessKey: 'shop', secretKey: 'shop-secret' }

interface Site {
  readonly system: TestSystem
  readonly cli: Operator
  /** With a persistent session. The broker closes the connection at the end of the test. */
  device(clientId: string, options?: IClientOptions): Promise<MqttClient>
  ask(client: Client, name: Name, fields?: Record<string, string>): Promise<TailPart>
}

async function start(t: TestContext, given = {}): Promise<Site> {
  const settings = { mqttListenPort: '0', mqttSysIntervalSeconds: '0', ...given }
  const system = await TestSystem.start(t, { settings })
  return {
    system,
    cli: new Operator(system),
    device: (clientId, options) =>
      connectAsync(`mqtt://${system.addressOf('mqtt')}`, {
        clientId,
        clean: false,
        reconnectPeriod: 0,
        ...options,
      }),
    async ask({ admin }, name, fields) {
      const request = { code: sessionCalls[name].code, extFields: { topicFilter: '#', ...fields } }
      return JSON.parse(String((await admin.ask(`127.0.0.1:${system.brokerAddress.port}`, request)).body))
    },
  }
}

/** Resolves when the broker has begun the tail of a command, and that tail is not `other`. */
function tailOf(cli: Operator, other?: string): Promise<string> {
  return new Promise((resolve) => {
    cli.onRequest = ({ extFields: { tail } = {} }) => {
      if (tail && tail !== other) resolve(String(tail))
    }
  })
}

describe('the commands for MQTT', () => {
  it('list, disconnect and delete sessions, and report their drops', async (t) => {
    const { cli, device, system } = await start(t, { mqttBacklogMax: '2' })
    const lamp = await device('lamp', { will: { topic: 'state', payload: 'gone', retain: true } })
    await lamp.subscribeAsync(['set/+', 'all'], { qos: 1 })
    const door = await device('door', { protocolVersion: 5 })
    await door.subscribeAsync('$share/workers/jobs')
    for (const expected of ['true', 'false'])
      assert.deepEqual(await cli.sees('session disconnect lamp', 'wasConnected'), [expected])
    assert.deepEqual(await cli.sees('retained list state', 'body'), ['gone'])
    await cli.does('mqtt send set/a on', 'mqtt send all off', 'mqtt send all unseen --qos 0')
    assert.deepEqual(await cli.sees('cluster problems'), [])
    await cli.does('mqtt send all lost')
    assert.deepEqual(await cli.sees('cluster problems', 'kind', 'count'), ['droppedMessages 1'])
    assert.match((await cli.sees('doctor --read-only', 'finding')).join(), /Warning: .* 1 at a full backlog/)
    assert.match((await cli.sees('mqtt status', 'sessions', 'drops')).join(), /^2 backlog=1,/)
    assert.deepEqual(
      await cli.sees('session list --sort dropped', 'session', 'state', 'subscriptions', 'backlog', 'bytes'),
      ['lamp offline 2 2 5', 'door connected 1 0 0'],
    )
    for (const option of ['--skip 1', '--state offline', '--contains am'])
      assert.deepEqual(await cli.sees(`session list ${option}`, 'session'), ['lamp'])
    assert.deepEqual(await cli.sees('session list --owner shop'), [])
    assert.deepEqual(await cli.sees('session subscriptions lamp', 'filter', 'qos'), ['all 1', 'set/+ 1'])
    assert.deepEqual(await cli.sees('session shared', 'filter', 'connected'), ['$share/workers/jobs 1'])
    assert.deepEqual(await cli.sees('session show door', 'transport', 'expirySeconds'), ['tcp 0'])

    await cli.fails('session delete lamp', /--yes/)
    assert.deepEqual(await cli.sees('session delete lamp --yes', 'messages'), ['2'])
    const notice = new Promise((resolve) => door.once('disconnect', ({ reasonCode }) => resolve(reasonCode)))
    await cli.does('session delete door --yes', 'session delete door --yes --if-exists')
    assert.equal(await notice, 0x98)
    await system.stopBroker()
    await system.startBroker()
    await until(() => system.broker?.queues.isServing === true)
    for (const verb of ['show', 'subscriptions', 'disconnect', 'delete --yes'])
      await cli.fails(`session ${verb} lamp`, /does not exist/)
  })

  it('show and delete retained messages, also at empty levels', async (t) => {
    const { cli, device, system } = await start(t)
    const sensor = await device('sensor', { protocolVersion: 5 })
    const properties = { userProperties: { unit: 'C' } }
    for (const name of ['home', 'home/a/t', 'home/b/t', 'home//t', '/top', 'shed'])
      await sensor.publishAsync(name, name, { qos: 1, retain: true, properties })
    const tree = (rest: string): Promise<string[]> => cli.sees(`retained tree${rest}`, 'branch', 'messages')
    assert.deepEqual(await tree(''), ['/ 1', 'home/ 4', 'shed 1'])
    assert.deepEqual(await tree(' /'), ['/top 1'])
    assert.deepEqual(await tree(' home --max 2'), ['home// 1', 'home/a/ 1'])
    assert.deepEqual(await tree(' home//'), ['home//t 1'])
    assert.deepEqual(await cli.sees('retained list home/+/t --skip 1', 'body', 'qos'), [
      'home/a/t 1',
      'home/b/t 1',
    ])
    const agent = await new Agent().start(t, ['mcp', '-n', system.namesrv])
    const { rows } = await agent.call('retained_list', { topicFilter: 'shed' })
    assert.deepEqual(rows[0]?.userData, {
      topicName: 'shed',
      properties: { headers: { unit: 'C' } },
      body: 'shed',
    })
    assert.deepEqual(await cli.sees('retained delete home/+/t --yes', 'messages'), ['3'])
    assert.deepEqual(await tree(''), ['/ 1', 'home 1', 'shed 1'])
    await cli.fails('retained delete home/+/t --yes', /No retained message matches/)
    for (const command of ['retained list a#', 'retained delete #/a --yes', 'mqtt tail $share/g/a'])
      await cli.fails(command, /filter must/)
    for (const name of ['a/+', '$SYS/broker/uptime']) await cli.fails(`mqtt send ${name} m`, /name must/)
    await cli.fails(`mqtt tail ${'/'.repeat(500)}`, /128 levels/)
  })

  it('tail across a restart, and print the texts of devices as text', async (t) => {
    const { cli, device, system } = await start(t)
    const watcher = new Operator(system)
    t.after(() => watcher.interruption.abort())
    watcher.isTerminal = true
    const running = watcher.run('mqtt', 'tail', 'home/#', '--max', '1')
    const second = tailOf(watcher, await tailOf(watcher))
    await system.stopBroker()
    await system.startBroker()
    await second
    const odd = await device('a\u202eb')
    await odd.subscribeAsync('a\u202eb')
    for (const name of ['shed', 'home/\u202e'])
      await odd.publishAsync(name, '\x1b[2J\nx', { qos: 1, retain: true })
    const { error, out } = await running
    assert.match(error, /interrupted/)
    assert.match(out, /^.* home\/.*x\n$/)
    cli.isTerminal = true
    const outputs = [out]
    for (const command of [
      'session list',
      'session subscriptions a\u202eb',
      'retained list',
      'retained tree home',
    ])
      outputs.push((await cli.run(...command.split(' '))).out)
    for (const text of outputs)
      assert(/202e/i.test(text) && !text.includes('\u202e') && !text.includes('\x1b[2J'), text)
  })

  it('limit tails, end abandoned ones, and count what they leave out', async (t) => {
    const { ask, device, system } = await start(t)
    const [client, sensor] = [await system.client(), await device('sensor')]
    const poll = (fields = {}): Promise<TailPart> => ask(client, 'TERN_TAIL_FILTER', fields)
    const { tail } = await poll()
    for (let count = 0; count < 1004; count++) sensor.publish('a', 'm')
    await sensor.publishAsync('a', 'm', { qos: 1 })
    const { items, leftOut } = await poll({ tail, stop: 'true' })
    assert.deepEqual([items.length, leftOut], [1000, 5])
    for (let count = 0; count < 32; count++) await poll()
    await assert.rejects(poll(), /32 tails/)
    const { clock } = system.broker?.host ?? assert.fail()
    const monoMs = clock.monoMs.bind(clock)
    clock.monoMs = () => monoMs() + 16_000
    await sensor.publishAsync('a', 'm', { qos: 1 })
    const next = await poll()
    await sensor.publishAsync('a', 'm', { qos: 1 })
    assert.equal((await poll({ tail: next.tail })).items.length, 1)
  })

  for (const guard of [
    'device set-password lamp --password secret',
    'device add-rule read a --all --enforce',
  ])
    it(`work only locally at a port without users after ${guard}`, async (t) => {
      const { ask, cli, system } = await start(t)
      // the address is only stated; nothing connects to it
      const visitor = await connectAs({ via: 'dashboard', address: '192.0.2.7' }, { namesrv: system.namesrv })
      system.clients.push(visitor)
      const { tail } = await ask(visitor, 'TERN_TAIL_FILTER')
      await cli.does(guard, 'mqtt send secret m --retain')
      const local: Name[] = [
        'TERN_LIST_SESSIONS',
        'TERN_GET_SESSION',
        'TERN_LIST_SESSION_FILTERS',
        'TERN_LIST_SHARED_FILTERS',
        'TERN_DISCONNECT_SESSION',
        'TERN_DELETE_SESSION',
        'TERN_LIST_RETAINED_BRANCHES',
        'TERN_LIST_RETAINED',
        'TERN_DELETE_RETAINED',
        'TERN_TAIL_FILTER',
        'TERN_PUBLISH_TO_SESSIONS',
      ]
      assert.deepEqual(Object.keys(sessionCalls), ['TERN_REPORT_SESSIONS', ...local])
      for (const name of local)
        await assert.rejects(ask(visitor, name, { tail }), /on the machine of the broker/, name)
      assert.deepEqual(await cli.sees('retained list', 'body'), ['m'])
    })

  it("show the names of a topic's retained records only to its readers", async (t) => {
    const { cli, system } = await start(t, GUARDED)
    const shop = new Operator(system)
    cli.credentials = ROOT
    shop.credentials = SHOP
    await cli.does(
      'acl create-user shop --password shop-secret',
      'device add-rule read a/# --username shop --enforce',
      'topic create a --queues 1 --config ternmq.mqtt.retain=all',
      'mqtt send a/own m --retain',
    )
    await (await system.client(ROOT)).producer().send({ topic: 'a', tag: 'record', body: 'm' })
    await until(async () => (await cli.sees('retained list', 'topicName')).length === 2)
    assert.deepEqual(await shop.sees('retained tree a', 'branch'), ['a/own'])
    await cli.does('acl grant User:shop Topic:a Sub')
    assert.deepEqual(await shop.sees('retained tree a', 'branch'), ['a/own', 'a/record'])
  })

  it('allow a user only what it may do over MQTT, and write the audit log', async (t) => {
    const { ask, cli, device, system } = await start(t, GUARDED)
    const shop = new Operator(system)
    cli.credentials = ROOT
    shop.credentials = SHOP
    await cli.does('acl create-user shop --password shop-secret', 'mqtt send a hidden --retain')
    await device('lamp', { username: 'root', password: ROOT.secretKey })
    assert.deepEqual([await shop.sees('retained list'), await shop.sees('retained tree')], [[], []])
    for (const verb of ['list', 'shared', 'show lamp', 'subscriptions lamp'])
      await shop.fails(`session ${verb}`, /Cluster.*Get/)
    await cli.does(
      'acl grant User:shop Cluster:* Get',
      'device add-rule readwrite a/own --username shop --enforce',
      'device add-rule read a/news --username shop',
    )
    assert.deepEqual(await shop.sees('session list --owner root', 'session'), ['lamp'])
    for (const verb of ['disconnect', 'delete --yes'])
      await shop.fails(`session ${verb} lamp`, /Cluster.*Update/)

    const client = await system.client(SHOP)
    const tails = [
      await ask(client, 'TERN_TAIL_FILTER'),
      await ask(await system.client(ROOT), 'TERN_TAIL_FILTER'),
    ]
    await cli.does('mqtt send a/secret hidden --retain', 'mqtt send a/news m --retain')
    const parts = await Promise.all(tails.map(({ tail }) => ask(client, 'TERN_TAIL_FILTER', { tail })))
    assert.deepEqual(
      parts.map(({ items }) => items.map(({ topicName }) => topicName)),
      [['a/news'], []],
    )
    await shop.does('mqtt send a/own m --retain')
    await shop.fails('mqtt send a/news m', /may not publish/)
    assert.deepEqual(await shop.sees('retained tree', 'branch', 'messages', 'bodyBytes'), ['a/ 2 '])
    assert.deepEqual(await shop.sees('retained list', 'topicName'), ['a/news', 'a/own'])
    await shop.fails('retained delete # --yes', /may not delete 1 /)
    assert.deepEqual(await cli.sees('retained list', 'topicName'), ['a', 'a/news', 'a/secret'])

    await cli.does('device set-password shop --password other')
    await shop.fails('retained list', /same name/)

    const entries = (
      await cli.sees('broker audit --max 100', 'user', 'request', 'subject', 'outcome', 'details')
    ).join('\n')
    for (const entry of [
      'shop TERN_TAIL_FILTER Mqtt:# ok',
      'shop TERN_LIST_RETAINED Mqtt:# ok',
      'shop TERN_DELETE_SESSION Session:lamp refused',
      'root TERN_PUBLISH_TO_SESSIONS Mqtt:a/secret ok qos=1 retain=true',
    ])
      assert(entries.includes(entry), `${entry} in ${entries}`)
    assert.doesNotMatch(entries, /hidden/)
  })
})
