import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type IncomingMessage, request as plainRequest } from 'node:http'
import { request as tlsRequest } from 'node:https'
import { type AddressInfo, connect, createServer } from 'node:net'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'
import { it, type TestContext } from 'node:test'
import { testPem, testPemPath } from '#ternmq/base/host/test-kit/test-pem.ts'
import { environmentName } from '#ternmq/server/config/config.ts'
import { until } from '../harness/eventually.ts'
import { FREE_PORTS, ServerProcess } from '../harness/server-process.ts'
import { testFolder } from '../harness/test-end.ts'
import { basic, GUARDED } from './guarded.ts'

const USERS = Object.fromEntries(
  Object.entries(GUARDED).map(([name, value]) => [environmentName(name), value]),
)

type Headers = Readonly<Record<string, string>>

interface Answer {
  readonly status: number | undefined
  readonly kind?: string
  readonly message?: string
  readonly text?: string
  readonly confirm?: string
  readonly warnings?: readonly string[]
  readonly rows?: readonly Record<string, unknown>[]
}

const ROOT = basic('root', 'root-secret')

/** With node:http, as `fetch` sets neither `Host` nor an authority. */
async function open(
  url: URL,
  json?: object,
  headers: Headers = {},
  method?: string,
): Promise<IncomingMessage> {
  const request = (url.protocol === 'https:' ? tlsRequest : plainRequest)(url, {
    method: method ?? (json ? 'POST' : 'GET'),
    headers: { ...(json && { 'content-type': 'application/json' }), ...headers },
    ca: testPem('ca.pem'),
    agent: false,
  })
  const [response] = await once(request.end(json && JSON.stringify(json)), 'response')
  return response
}

async function started(t: TestContext, args: readonly string[], environment: Headers = {}) {
  const all = ['start', ...FREE_PORTS, '--store-path-root-dir', testFolder(t), ...args]
  const server = new ServerProcess(t, all, { environment })
  const ready = await server.logged('ready', 'namesrv')
  const address = ready.dashboard ?? `http://127.0.0.1:${(ready.http as AddressInfo).port}`
  const urlOf = (route: string): URL => new URL(route, `${address}/api/v1/`)
  const call = async (route: string, json?: object, headers?: Headers, method?: string): Promise<Answer> => {
    const response = await open(urlOf(route), json, headers, method)
    return { ...JSON.parse(await text(response)), status: response.statusCode }
  }
  const lines = async (
    route: string,
    headers: Headers = {},
  ): Promise<() => Promise<Record<string, unknown>>> => {
    const input = await open(urlOf(route), undefined, { ...headers, accept: 'application/x-ndjson' })
    const each = createInterface({ input })[Symbol.asyncIterator]()
    return async () => JSON.parse((await each.next()).value)
  }
  return { call, lines, server, urlOf }
}

it('a server without users serves the verbs on loopback, and only to its own pages', async (t) => {
  const { call, lines, server, urlOf } = await started(t, [])
  const topic = { topic: 'orders' }

  await t.test('a preview changes nothing, and a deletion needs the name', async () => {
    assert.match((await call('topic/create', { ...topic, preview: true })).text ?? '', /^This would create/)
    assert.equal((await call('topic/route?topic=orders')).kind, 'topicNotExist')
    await call('topic/create', topic)
    assert.equal((await call('topic/delete', { ...topic, confirm: 'other' })).status, 400)
    const { confirm } = await call('topic/delete', { ...topic, preview: true })
    assert.equal((await call('topic/delete', { ...topic, confirm })).status, 200)
    assert.equal((await call('topic/delete', { ...topic, confirm })).status, 404)
    assert.equal((await call('topic/delete', { ...topic, confirm, ifExists: true })).status, 200)
    await call('topic/create', { ...topic, queues: 2 })
    await until(async () => (await call('topic/status', topic)).rows?.length === 2)
  })

  await t.test('a message arrives in a tail, in rows and in a download', async () => {
    const next = await lines('tail?topic=orders&from=now-1h&max=1')
    assert.equal((await next()).type, 'alive')
    assert.equal((await call('message/send', { ...topic, body: '=1+1' })).status, 200)
    assert.match(JSON.stringify(await next()), /^\{"type":"row".*"body":"=1\+1"/)
    assert.equal((await call('message/export', topic)).rows?.[0]?.body, '=1+1')
    assert.match(await text(await open(urlOf('message/export.csv?topic=orders'))), /,'=1\+1\b/)
    await until(async () => (await call('client/list')).rows?.length === 0)
  })

  await t.test('settings can be changed from this machine only', async () => {
    const change = { name: 'fileReservedTime', value: 24 }
    assert.equal((await call('broker/set', change, { 'x-forwarded-for': '192.0.2.7' })).kind, 'noPermission')
    assert.equal((await call('broker/set', change)).status, 200)
  })

  await t.test('the server connects to no address outside of the cluster', async (t) => {
    let connections = 0
    const stranger = createServer((socket) => socket.destroy(void connections++)).listen(0, '127.0.0.1')
    t.after(() => stranger.close())
    await once(stranger, 'listening')
    const { port } = stranger.address() as AddressInfo
    const id = `7F000001${port.toString(16).padStart(8, '0').toUpperCase()}0000000000000000`
    assert.equal((await call('broker/status', { broker: `127.0.0.1:${port}` })).status, 400)
    assert.equal((await call('broker/promote', { slave: `127.0.0.1:${port}` })).status, 400)
    await call('message/get', { ...topic, id })
    await call('transaction/resume', { id })
    assert.equal(connections, 0)
    const [{ address } = {}] = (await call('broker/summary')).rows ?? []
    assert.equal((await call('broker/status', { broker: address })).status, 200)
  })

  await t.test('an unknown host reaches the probes only, and another origin nothing', async () => {
    const host = { host: 'evil.test' }
    for (const route of ['/', 'session', 'topic/list'])
      assert.equal((await call(route, undefined, host)).kind, 'unknownHost')
    assert.deepEqual(
      [(await call('/healthz', undefined, host)).status, (await call('/x', undefined, host)).status],
      [200, 404],
    )
    assert.equal((await call('topic/create', topic, { origin: 'http://127.0.0.1:1' })).kind, 'unknownOrigin')
    const { headers } = (await open(urlOf('session'))).resume()
    assert.deepEqual([headers['cache-control'], headers['x-content-type-options']], ['no-store', 'nosniff'])
  })

  await t.test(
    'idle connections do not push a stream out, and a stream does not hold up the stop',
    async () => {
      const next = await lines('tail?topic=orders&from=now-1h&grep=late')
      await next()
      const idle = Array.from({ length: 200 }, () =>
        connect(Number(urlOf('').port), '127.0.0.1')
          .on('error', () => undefined)
          .resume(),
      )
      await Promise.any(idle.map((socket) => once(socket, 'close')))
      for (const socket of idle) socket.destroy()
      await call('message/send', { ...topic, body: 'late' })
      assert.equal((await next()).type, 'row')
      const ended = assert.rejects(next())
      assert.equal((await server.stop('SIGTERM')).code, 0)
      await ended
    },
  )
})

it('a server that enforces TLS serves the API with TLS only, and probes without', async (t) => {
  const files = [
    '--tls-server-cert-path',
    testPemPath('server.pem'),
    '--tls-server-key-path',
    testPemPath('server.key'),
  ]
  const { call, urlOf } = await started(
    t,
    [...files, '--tls-server-mode=enforcing', '--dashboard-mode=readOnly'],
    USERS,
  )
  const plain = `http://${urlOf('').host}`
  assert.equal(urlOf('').protocol, 'https:')
  assert.equal((await call('broker/list', undefined, ROOT)).rows?.length, 1)
  assert.equal((await call('topic/create', { topic: 't' }, ROOT)).kind, 'readOnly')
  assert.equal((await call('broker/list', undefined, basic('inner', 'inner-secret'))).status, 401)
  assert.equal((await call(`${plain}/api/v1/broker/list`, undefined, ROOT)).kind, 'tlsRequired')
  assert.deepEqual([(await call(`${plain}/readyz`)).status, (await call('/readyz')).status], [200, 200])
})

it('with shards, a new user can log in, has only its own rights, and loses its session when disabled [sweep]', async (t) => {
  const { call, lines, server, urlOf } = await started(t, ['--shards', '2'], USERS)
  const created = await call('acl/create-user', { username: 'ann', password: 'ann-secret' }, ROOT)
  assert.match(created.text ?? '', /on broker-a-0, broker-a-1, NameServer /)
  await call(
    'acl/grant',
    { subject: 'User:ann', resources: 'Topic:orders,Group:*,Cluster:*', actions: 'Get,List,Sub' },
    ROOT,
  )
  await call('topic/create', { topic: 'orders', queues: 1 }, ROOT)
  const logIn = async (): Promise<Headers> => {
    const response = await open(urlOf('session'), { user: 'ann', secret: 'ann-secret' })
    return { cookie: response.resume().headers['set-cookie']?.[0]?.split(';')[0] ?? '' }
  }
  const [ann, other] = [await logIn(), await logIn()]
  await until(async () => (await call('topic/status?topic=orders', undefined, ann)).rows?.length === 2)
  assert.match(
    (await call('topic/create', { topic: 'orders' }, ann)).message ?? '',
    /User:ann has no permission/,
  )

  const next = await lines('tail?topic=orders', other)
  await call('session', undefined, other, 'DELETE')
  assert.deepEqual([(await next()).type, (await next()).kind], ['alive', 'loginRequired'])

  await call('acl/update-user', { username: 'ann', status: 'disable' }, ROOT)
  assert.equal((await call('topic/list', undefined, ann)).kind, 'loginRequired')
  await server.logged('logged out', 'reason')
  assert.doesNotMatch((await server.stop('SIGTERM')).stdout, /ann-secret|root-secret/)
})

it('a dashboard that is turned off has no routes [sweep]', async (t) => {
  const { call } = await started(t, ['--dashboard-mode=disabled'])
  for (const route of ['/', 'session']) assert.match((await call(route)).message ?? '', /no such route/)
})

it('users with few rights see no messages of other topics, and learn why a call has failed [sweep]', async (t) => {
  const { call } = await started(t, [], {
    TERNMQ_AUTHENTICATION_ENABLED: 'true',
    TERNMQ_AUTHORIZATION_ENABLED: 'true',
    TERNMQ_INIT_AUTHENTICATION_USER: '{"username":"root","password":"root-secret"}',
  })
  const [support, shop] = [basic('support', 'of-support'), basic('shop', 'of-shop')]
  for (const [username, resources] of [
    ['support', 'Cluster:*'],
    ['shop', 'Topic:orders'],
  ]) {
    await call('acl/create-user', { username, password: `of-${username}` }, ROOT)
    await call('acl/grant', { subject: `User:${username}`, resources, actions: 'Get,List' }, ROOT)
  }
  await call('topic/create', { topic: 'salaries' }, ROOT)
  await call('group/create', { group: 'billing' }, ROOT)
  await call('message/send', { topic: 'salaries', body: 'm', keys: 'k1' }, ROOT)
  for (const route of [
    'broker/summary',
    'topic/summary',
    'group/summary',
    'client/list',
    'cluster/problems',
  ]) {
    const { status, warnings } = await call(route, {}, support)
    assert.deepEqual([status, warnings], [200, []], route)
  }
  for (const user of [support, shop])
    assert.equal((await call('message/find', { topic: 'salaries', key: 'k1' }, user)).status, 403)
  const refused = await call('broker/audit', { user: 'shop' }, ROOT)
  assert.deepEqual(refused.rows?.map(({ outcome }) => outcome).slice(0, 1), ['refused'])

  await call('message/find', { topic: 'salaries', key: 'k1' }, ROOT)
  const searches = async (user: Headers, grep: string) =>
    (await call('broker/audit', { grep }, user)).rows?.length
  assert.deepEqual([await searches(ROOT, 'key=k1'), await searches(support, 'key=k1')], [1, 0])
  assert.equal(await searches(support, 'key=***'), 1)

  assert.equal((await call('acl/create-user', { username: 'shop', password: 'again' }, ROOT)).status, 409)
  assert.equal((await call('acl/update-user', { username: 'nobody', type: 'Super' }, ROOT)).status, 404)
  const preview = await call('message/send', { topic: 'salaries', body: 'm', preview: true }, ROOT)
  assert.match(preview.text ?? '', /^This would send a message: /)
  assert.match((await call('/topics')).message ?? '', /dashboard.*openapi/)
})
