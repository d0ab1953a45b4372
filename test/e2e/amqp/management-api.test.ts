import assert from 'node:assert/strict'
import { once } from 'node:events'
import { connect } from 'node:net'
import { text } from 'node:stream/consumers'
import { describe, it } from 'node:test'
import { connect as connectTls } from 'node:tls'
import { testPem, testPemPath } from '#ternmq/base/host/test-kit/test-pem.ts'
import { eventually } from '../../harness/eventually.ts'
import { apiSteps, ManagementClient } from '../../harness/management-client.ts'
import { RaftGroup } from '../../harness/raft-group.ts'
import type { RaftMember } from '../../harness/raft-member.ts'
import { TestCli } from '../../harness/test-cli.ts'
import { amqpSite, DEFINITIONS } from '../amqp-site.ts'

const head = (line: string, more = ''): string =>
  `${line} HTTP/1.1\r\nHost: h\r\nAuthorization: Basic ${btoa('guest:guest')}\r\n${more}\r\n`

describe('the management API', () => {
  it('responds with the status codes of RabbitMQ, and audits changes without passwords', async (t) => {
    const { api, system } = await amqpSite(t)
    for (const { line, ternmq } of apiSteps()) await api.expect(ternmq, line)
    await api.expect(201, 'guest PUT users/eve {"password":"hidden","tags":"a"}')
    const { out } = await new TestCli(system).run('broker', 'audit', '--json')
    assert.match(out, /User:eve/)
    assert.doesNotMatch(out, /hidden/)
  })

  it('keeps a host protected after a restart and in an export, also from the command line', async (t) => {
    const [{ api, system }, other] = [await amqpSite(t), await amqpSite(t)]
    await api.expect(201, 'guest PUT vhosts/v')
    await api.expect(204, 'guest POST vhosts/v/deletion/protection')
    await system.stopBroker()
    await system.startBroker()
    await eventually(() => api.expect(412, 'guest DELETE vhosts/v'))
    assert.match((await new TestCli(system).run('vhost', 'delete', 'v', '--yes')).error, /protected/)
    await other.api.send('guest POST definitions', await api.expect(200, 'guest GET definitions'))
    await other.api.expect(412, 'guest DELETE vhosts/v')
  })

  it('takes a host without its flags below their feature level', async (t) => {
    const { api, system } = await amqpSite(t)
    const { features } = system.broker?.store ?? assert.fail()
    t.mock.method(features, 'allows', ({ level }: { level: number }) => level < 12)
    await api.expect(201, 'guest PUT vhosts/v {"tracing":true}')
    assert.match(JSON.stringify(await api.expect(400, 'guest POST vhosts/v/deletion/protection')), /upgrade/)
    const vhosts = [{ name: 'v', metadata: { protected_from_deletion: true } }]
    assert.match(JSON.stringify(await api.expect(200, 'guest POST definitions', { vhosts })), /upgrade/)
    await api.expect(204, 'guest DELETE vhosts/v')
  })

  it('names the fields and parameters that have no effect', async (t) => {
    const { api, system } = await amqpSite(t)
    const logged: string[] = []
    t.mock.method(system.log, 'warn', ({ request }: { request?: string }) => request && logged.push(request))
    for (const name of ['a', 'b'])
      await api.expect(201, `guest PUT queues/%2F/${name}`, {
        name,
        node: 'n',
        exclusive: false,
        durable: true,
      })
    await api.expect(200, 'guest GET queues?lengths_age=60&sort=name')
    await api.expect(200, 'guest POST exchanges/%2F/amq.direct/publish', {
      ...{ routing_key: 'k', payload: '', payload_encoding: 'string' },
      properties: { ttl: 5, expiration: '5', headers: { own: 1 } },
    })
    assert.deepEqual(logged, [
      'the field node of PUT /api/queues',
      'the parameter lengths_age of the management API',
      'the field properties.ttl of POST /api/exchanges/publish',
    ])
    const policies = [{ name: 'p', pattern: '', apply_to: 'streams', definition: { 'max-length': 1 } }]
    assert.match(
      JSON.stringify(await api.expect(200, 'guest POST definitions/%2F', { policies })),
      /policy 'p'.*no effect: apply_to/,
    )
  })

  it('refuses a header whose name AMQP cannot encode', async (t) => {
    const { api } = await amqpSite(t)
    for (const [status, length] of [
      [200, 255],
      [400, 256],
    ] as const)
      await api.expect(status, 'guest POST exchanges/%2F/amq.direct/publish', {
        ...{ routing_key: 'k', payload: '', payload_encoding: 'string' },
        properties: { headers: { outer: { ['h'.repeat(length)]: 1 } } },
      })
  })

  it('counts messages, and lists and closes only the connections that a user may', async (t) => {
    const { api, channel } = await amqpSite(t)
    await api.expect(200, 'guest POST definitions', DEFINITIONS)
    await api.expect(204, 'admin PUT users/app {"password":"app","tags":"management"}')
    const client = await channel('admin', 'shop')
    for (const body of ['a', 'b', 'c']) client.sendToQueue('orders', Buffer.from(body))
    await client.waitForConfirms()
    await client.prefetch(1)
    await new Promise((resolve) => client.consume('orders', resolve))
    assert.deepEqual(
      await api.expect(
        200,
        'app GET queues?sort=messages&sort_reverse=true&columns=messages_ready,message_stats.publish',
      ),
      [
        { messages_ready: 2, message_stats: { publish: 3 } },
        { messages_ready: 0, message_stats: { publish: 0 } },
      ],
    )
    assert.deepEqual(await api.expect(200, 'app GET connections'), [])
    const [listed] = await api.expect<{ name: string }[]>(200, 'old GET connections')
    const [path, closed] = [`connections/${encodeURIComponent(listed?.name ?? '')}`, once(client, 'close')]
    await api.expect(404, `app DELETE ${path}`)
    await api.expect(401, `old DELETE ${path}`)
    await api.expect(204, `admin DELETE ${path}`)
    await closed
  })

  it('returns the messages that a get has removed, also if that cannot be stored', async (t) => {
    const { api, channel, system } = await amqpSite(t)
    const client = await channel()
    await client.assertQueue('q')
    client.sendToQueue('q', Buffer.from('a'))
    await client.waitForConfirms()
    assert.ok(system.broker)
    t.mock.method(system.broker.queues, 'whenStored', (done: (isStored: boolean) => void) => done(false))
    const body = { count: 1, ackmode: 'ack_requeue_false', encoding: 'auto' }
    assert.equal((await api.expect<object[]>(200, 'guest POST queues/%2F/q/get', body)).length, 1)
  })

  it('returns fewer messages while memory is scarce, and frees it with the response', async (t) => {
    const { api, channel, system } = await amqpSite(t, { memoryBytesMax: '256Mi' })
    const { memory } = system.broker ?? assert.fail()
    const client = await channel()
    await client.assertQueue('q')
    for (let n = 0; n < 20; n++) client.sendToQueue('q', Buffer.alloc(500_000))
    await client.waitForConfirms()
    const body = { count: 20, ackmode: 'ack_requeue_true', encoding: 'base64' }
    const count = async () => (await api.expect<object[]>(200, 'guest POST queues/%2F/q/get', body)).length
    const otherBytes = memory.limitBytes * 0.8
    memory.count('deliveries', otherBytes)
    const fewer = await count()
    assert.ok(fewer > 0 && fewer < 10, `${fewer} messages`)
    memory.count('deliveries', otherBytes)
    assert.match(JSON.stringify(await api.expect(503, 'guest POST queues/%2F/q/get', body)), /memoryBytesMax/)
    memory.count('deliveries', -2 * otherBytes)
    assert.equal(await count(), 20)
    await eventually(() => assert.equal(memory.usage().deliveries, 0))
  })

  it('lets large bodies wait for memory, and returns long payloads unchanged', async (t) => {
    const { api, channel, system } = await amqpSite(t, { memoryBytesMax: '256Mi' })
    await (await channel()).assertQueue('q')
    const payload = `\uFEFF${'"ä€😀\n'.repeat(100_000)}!`
    const message = { properties: {}, routing_key: 'q', payload, payload_encoding: 'string' }
    const publish = () => api.expect(200, 'guest POST exchanges/%2F/amq.default/publish', message)
    const connectionMemory = system.connectionMemory ?? assert.fail()
    connectionMemory.count(connectionMemory.limitBytes * 0.74)
    const published = Promise.all(Array.from({ length: 4 }, publish))
    await eventually(() => assert.equal(connectionMemory.waitedCount, 4))
    connectionMemory.count(-connectionMemory.limitBytes * 0.74)
    await published
    const payloadsOf = async (encoding: string) => {
      const body = { count: 2, ackmode: 'ack_requeue_false', encoding }
      const rows = await api.expect<{ payload: string }[]>(200, 'guest POST queues/%2F/q/get', body)
      return rows.map(
        (row) => Buffer.from(row.payload, encoding === 'auto' ? 'utf8' : 'base64').toString() === payload,
      )
    }
    assert.deepEqual(
      [...(await payloadsOf('auto')), ...(await payloadsOf('base64'))],
      [true, true, true, true],
    )
  })

  it('serves pipelined, chunked and long messages in order, and refuses bad ones, also with TLS', async (t) => {
    const { api } = await amqpSite(t, {
      tlsServerCertPath: testPemPath('server.pem'),
      tlsServerKeyPath: testPemPath('server.key'),
    })
    const port = Number(new URL(api.url).port)
    const queues = Array.from({ length: 400 }, (_, index) => ({
      vhost: '/',
      name: `q${index}`,
      durable: true,
    }))
    await api.expect(204, 'guest POST definitions', { queues })
    assert.equal((await api.expect<object[]>(200, 'guest GET queues')).length, queues.length)
    const requests: [number, string][] = [
      [
        204,
        `${head('PUT /api/queues/%2F/q0', 'Transfer-Encoding: chunked\r\n')}10\r\n{"durable":true}\r\n0\r\n\r\n`,
      ],
      [413, head('PUT /api/queues/%2F/q', 'Content-Length: 1100000\r\n') + ' '.repeat(1_100_000)],
      [
        413,
        `${head('PUT /api/queues/%2F/q', 'Transfer-Encoding: chunked\r\n')}140000\r\n${' '.repeat(0x140000)}\r\n0\r\n\r\n`,
      ],
      [400, `${head('PUT /api/queues/%2F/q', 'Content-Length: 5005\r\n')}{"a":${'['.repeat(5000)}`],
      [200, head('GET /api/queues')],
      [200, head('HEAD /api/overview')],
      [400, head('GET /api/queues/%ff')],
      [403, head('DELETE /api/vhosts/%2F', 'Origin: http://other.test\r\n')],
      [503, head('GET /api/health/checks/certificate-expiration/999/years', 'Connection: close\r\n')],
    ]
    for (const socket of [
      connect(port, '127.0.0.1'),
      connectTls(port, '127.0.0.1', { ca: testPem('ca.pem'), servername: 'localhost' }),
    ]) {
      socket.write(requests.map(([, request]) => request).join(''))
      assert.deepEqual(
        (await text(socket)).match(/(?<=HTTP\/1\.1 )\d+/g)?.map(Number),
        requests.map(([status]) => status),
      )
    }
    const other = connect(port, '127.0.0.1')
    other.write('AMQP\0\0\x09\x01')
    assert.match(await text(other), /^HTTP\/1.1 400/)
  })

  it('works at a follower, and the next leader has the users [sweep]', async (t) => {
    const group = await RaftGroup.start(t, 3, { amqpManagementPort: '0' })
    const apiOf = ({ system }: RaftMember) =>
      new ManagementClient(system?.listeners?.port('amqpManagement').endpoint?.port ?? 0)
    await apiOf(group.follower).expect(200, 'guest POST definitions', DEFINITIONS)
    await apiOf(group.follower).expect(204, 'admin DELETE users/guest')
    await eventually(() =>
      apiOf(group.follower).expect(200, 'admin GET health/checks/node-is-quorum-critical'),
    )
    await group.crashLeader()
    await eventually(() => apiOf(group.follower).expect(200, 'admin GET queues/shop/orders'))
    await apiOf(group.follower).expect(401, 'guest GET whoami')
    await eventually(() =>
      apiOf(group.follower).expect(503, 'admin GET health/checks/node-is-quorum-critical'),
    )
  })

  it('gives an administrator no user of the other protocols', async (t) => {
    const { api, system } = await amqpSite(t, {
      authenticationEnabled: 'true',
      authorizationEnabled: 'true',
      initAuthenticationUser: '{"username":"root","password":"root"}',
      innerClientAuthenticationCredentials: '{"accessKey":"inner","secretKey":"secret"}',
    })
    await api.expect(401, 'guest GET whoami')
    await api.expect(204, 'root POST definitions', DEFINITIONS)
    const cli = Object.assign(new TestCli(system), { credentials: { accessKey: 'root', secretKey: 'root' } })
    await cli.json(
      'acl',
      'grant',
      'User:app',
      'Topic:orders',
      'Pub',
      '--broker',
      `127.0.0.1:${system.broker?.settings.advertised.port}`,
    )
    for (const name of ['root', 'inner', 'app'])
      await api.expect(401, `admin PUT users/${name} {"password":"mine","tags":""}`)
    await api.expect(401, 'admin DELETE users/root')
    assert.deepEqual(await api.expect(200, 'admin GET users/app?columns=password_hash'), {
      password_hash: '',
    })
    await api.expect(204, 'admin POST definitions', DEFINITIONS)
    await api.expect(204, 'root PUT users/app {"password":"new","tags":""}')
    cli.credentials = { accessKey: 'admin', secretKey: 'admin' }
    assert.notEqual((await cli.run('topic', 'list')).exitCode, 0)
  })
})
