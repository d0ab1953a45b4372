import assert from 'node:assert/strict'
import { once } from 'node:events'
import { describe, it, type TestContext } from 'node:test'
import { connect, credentials } from 'amqplib'
import { connectAsync } from 'mqtt'
import { testPem, testPemPath } from '#ternmq/base/host/test-kit/test-pem.ts'
import { amqpModel } from '#ternmq/modules/amqp/model/amqp-model.ts'
import { mqttModel } from '#ternmq/modules/mqtt/model/mqtt-model.ts'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { writeSparse } from '#ternmq/store/test-kit/test-archive.ts'
import { addressAt } from '../../gateways/sites.ts'
import { eventually } from '../../harness/eventually.ts'
import { JoinedCluster } from '../../harness/joined-cluster.ts'
import { ManagementClient } from '../../harness/management-client.ts'
import { DEFINITIONS } from '../amqp-site.ts'

type Row = Record<string, unknown>

/** The keeper a, b with the host shop, and c with the only ports. */
async function start(t: TestContext, settings: Record<string, string> = {}, bSize = 1) {
  const cluster = await JoinedCluster.start(t, { a: 1, b: bSize })
  await cluster.add('c', 1, {
    amqpListenPort: '0',
    amqpManagementPort: '0',
    mqttListenPort: '0',
    ...settings,
  })
  const at = (protocol: string) => addressAt(cluster.leader('c').system, protocol)
  const cli = <Result>(line: string) => cluster.cli.json<Result>(...line.split(' '))
  await cli('vhost create shop --broker b')
  const open = async (options?: object) => {
    const connection = await connect(`amqp${options ? 's' : ''}://${at('amqp')}/shop`, options)
    const closed = new Promise((resolve) => connection.on('error', resolve).on('close', resolve))
    return { channel: await connection.createConfirmChannel(), closed }
  }
  return { cluster, at, cli, open, api: new ManagementClient(Number(at('amqpManagement').split(':')[1])) }
}

describe('virtual hosts on other groups', { concurrency: true }, () => {
  it('serve AMQP without the keeper, across a leader crash, and confirm all that they store at a stop', async (t) => {
    const { cluster, open } = await start(t, {}, 3)
    await cluster.stop('a')
    const first = await open()
    await first.channel.assertQueue('q')
    const body = Buffer.alloc(600_000, 'abc')
    first.channel.sendToQueue('q', body, { persistent: true })
    await first.channel.waitForConfirms()
    await cluster.leader('b').crash()
    await first.closed
    const { channel, closed } = await open().catch(() => open())
    assert.deepEqual(((await channel.get('q', { noAck: true })) || undefined)?.content, body)
    let confirmed = 0
    for (let count = 0; count < 500; count++)
      channel.sendToQueue('q', Buffer.from('x'), {}, (error) => error || confirmed++)
    await cluster.stop('c')
    assert.match(String(await closed), /320.*shutdown/)
    const { queues } = cluster.broker('b').feature(amqpModel).vhosts.get('shop')
    assert.deepEqual(
      [...queues.all()].map((queue) => queues.statusOf(queue).ready),
      [confirmed],
    )
  })

  it('close with 320 when a follower or a leader on the way stops [sweep]', async (t) => {
    const cluster = await JoinedCluster.start(t, { a: 3, b: 3 }, { amqpListenPort: '0' })
    const follower = cluster.members('b').find((member) => member !== cluster.leader('b'))
    const leader = cluster.leader('b')
    for (const [entry, stopped] of [
      [follower, follower],
      [leader, cluster.leader('a')],
      [leader, leader],
    ]) {
      const connection = await connect(`amqp://${addressAt(entry?.system, 'amqp')}`)
      await (await connection.createChannel()).assertQueue('q')
      const [[error]] = await Promise.all([once(connection, 'close'), stopped?.stop()])
      assert.match(String(error), /320.*shutdown/)
    }
  })

  it('are reached through a follower whose leader has no port [sweep]', async (t) => {
    const cluster = await JoinedCluster.start(t, { a: 1, b: 3 })
    const follower = cluster.members('b').find((member) => member !== cluster.leader('b'))
    await follower?.stop()
    await follower?.start({ amqpListenPort: '0' })
    await cluster.settled()
    await (await connect(`amqp://${addressAt(follower?.system, 'amqp')}`)).close()
  })

  it('are refused as the target of a move [sweep]', async (t) => {
    const { cli } = await start(t)
    await cli('queue create a')
    await cli('queue create a --vhost shop')
    await assert.rejects(
      cli('queue move a --to-queue a --to-vhost shop --yes'),
      /shop is on broker group b, but a move stays within/,
    )
  })

  it('keep MQTT sessions with / [sweep]', async (t) => {
    const { at, cli, cluster } = await start(t)
    assert.match((await cluster.cli.run('vhost', 'create', '/', '--broker', 'b')).out, /is now on b/)
    const device = await connectAsync(`mqtt://${at('mqtt')}`, {
      clientId: 'd',
      clean: false,
      reconnectPeriod: 0,
    })
    await device.subscribeAsync('t', { qos: 1 })
    const received = new Promise((resolve) => device.on('message', (_, body) => resolve(String(body))))
    await device.publishAsync('t', 'x', { qos: 1 })
    assert.equal(await received, 'x')
    await device.endAsync()
    assert.equal(cluster.broker('b').feature(mqttModel).sessions.counts.sessions, 1)
    assert.equal((await cli<Row[]>('session list')).length, 1)
    await assert.rejects(cli('vhost create / --broker a'), /has queues, sessions/)
  })

  it('are in the lists of the API and the commands, which name a group that is down [sweep]', async (t) => {
    const { api, cli, cluster, open } = await start(t)
    const queues = ['/', 'own', 'shop'].map((vhost) => ({ vhost, name: 'q', durable: true }))
    await api.expect(204, 'guest POST definitions', { vhosts: [{ name: 'own' }], queues })
    assert.deepEqual(await api.expect(200, 'guest GET queues?columns=vhost,name,durable'), queues)
    assert.equal((await api.expect<{ queues: Row[] }>(200, 'guest GET definitions')).queues.length, 3)
    assert.equal(
      (await api.expect<{ object_totals: Row }>(200, 'guest GET overview')).object_totals.queues,
      3,
    )
    await api.expect(201, 'guest PUT queues/shop/r {}')
    assert.equal((await cli<Row[]>('queue list --vhost shop')).length, 2)
    const hosts = async () =>
      (await cli<Row[]>('vhost list')).map((row) => `${row.vhost} ${row.broker} ${row.queues ?? '?'}`)
    assert.deepEqual(await hosts(), ['/ a 1', 'own c 1', 'shop b 2'])
    await assert.rejects(cli('vhost delete shop --broker a --yes'), /does not exist/)

    await cluster.stop('b')
    const [listed, refused] = await Promise.all([
      api.expect<Row[]>(200, 'guest GET vhosts'),
      api.expect<Row>(503, 'guest GET queues'),
      assert.rejects(open(), /ConnectionClose|506/),
    ])
    assert.deepEqual(listed[2]?.cluster_state, { 'ternmq@b': 'nodedown' })
    assert.match(String(refused.reason), /group b is not available/)
    await assert.rejects(cli('queue list --vhost shop'), /group b, which has no running master/)
    await api.expect(204, 'guest DELETE vhosts/shop')
    await cli('vhost create shop --broker b')
    assert.equal((await hosts())[2], 'shop b ?')
    await cluster.start('b')
    await cluster.settled()
    assert.equal((await hosts())[2], 'shop b 0')
  })

  it("apply the client's address, certificate and permissions [sweep]", async (t) => {
    const { api, at, open } = await start(t, {
      ...{ tlsServerCertPath: testPemPath('server.pem'), tlsServerKeyPath: testPemPath('server.key') },
      ...{ tlsServerTrustCertPath: testPemPath('ca.pem'), tlsServerNeedClientAuth: 'optional' },
    })
    const user = 'CN=TernMQ test client'
    await api.expect(201, `guest PUT users/${encodeURI(user)} {"password":"unused","tags":""}`)
    await api.expect(
      201,
      `guest PUT permissions/shop/${encodeURI(user)} {"configure":"^q$","write":"","read":""}`,
    )
    const { channel, closed } = await open({
      ...{ ca: testPem('ca.pem'), cert: testPem('client.pem'), key: testPem('client.key') },
      ...{ servername: 'localhost', credentials: credentials.external() },
    })
    await channel.assertQueue('q')
    await Promise.all([once(channel, 'error'), assert.rejects(channel.assertQueue('r'), /403/)])
    const [row] = await api.expect<Row[]>(200, 'guest GET connections')
    assert.deepEqual(
      [row?.node, row?.user, row?.ssl, `${row?.host}:${row?.port}`],
      ['ternmq@b', user, true, at('amqp')],
    )
    await api.expect(204, `guest DELETE connections/${encodeURIComponent(String(row?.name))}`)
    assert.match(String(await closed), /320/)
  })

  it('come from amqpDefinitionsFile once, after a new group has joined [sweep]', async (t) => {
    const cluster = await JoinedCluster.start(t, { a: 1 })
    await cluster.prepare('b', 1, { amqpListenPort: '0', amqpDefinitionsFile: '/definitions.json' })
    const member = cluster.members('b')[0] ?? assert.fail()
    writeSparse(member.disk, '/definitions.json', DEFINITIONS)
    await cluster.start('b')
    await eventually(() => assert.ok(member.log.includes('definitions imported')))
    const { vhostDirectory } = cluster.broker('a').feature(amqpModel)
    assert.equal(vhostDirectory.otherGroupOf('shop'), 'b')
    await cluster.stop('b')
    await vhostDirectory.delete('shop')
    await cluster.start('b')
    await cluster.settled()
    assert.equal(vhostDirectory.has('shop'), false)
  })

  it('take clients only from a broker [sweep]', async (t) => {
    const cluster = await JoinedCluster.start(t, { a: 1, b: 1 }, { haSecret: 'the secret of the test' })
    const { admin } = await cluster.client()
    const ask = (code: number) =>
      admin.ask(cluster.leader('b').address, {
        code,
        extFields: { ticket: '0' },
        body: Buffer.from('{"client":"{}"}'),
      })
    await assert.rejects(ask(RequestCode.TERN_ORDER_RELAY), /same haSecret/)
    await assert.rejects(ask(RequestCode.TERN_RELAY_CLIENT), /must be one-way/)
    await cluster.add('c', 1, { amqpListenPort: '0' })
    await (await connect(`amqp://${addressAt(cluster.leader('c').system, 'amqp')}`)).close()
  })
})
