import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { freePorts } from '../harness/free-ports.ts'
import { ServerProcess } from '../harness/server-process.ts'
import { TestCli } from '../harness/test-cli.ts'
import { TestSystem } from '../harness/test-system.ts'
import { AS_ROOT, GUARDED, ROOT } from './guarded.ts'

interface Response {
  readonly status: number
  readonly cookie: string
  readonly json: {
    readonly kind?: string
    readonly needsLogin?: boolean
    readonly idleMinutes?: number
    readonly rows?: unknown[]
  }
}

/** The environment has the super user, which the dashboard must not use. */
async function serve(t: TestContext, namesrv: string, ...words: string[]) {
  const all = ['dashboard', '-n', namesrv, '--port', '0', ...words]
  const server = new ServerProcess(t, all, { environment: AS_ROOT })
  const url = await server.printed(/http:\S+(?=\n)/)
  const ask = async (route: string, headers = {}, body?: object): Promise<Response> => {
    const response = await fetch(`${url}/api/v1/${route}`, {
      headers: { 'content-type': 'application/json', ...headers },
      ...(body && { method: 'POST', body: JSON.stringify(body) }),
    })
    const [cookie = ''] = response.headers.get('set-cookie')?.split(';') ?? []
    return { status: response.status, cookie, json: (await response.json()) as Response['json'] }
  }
  return { ask, server, url }
}

describe('ternmq dashboard', () => {
  it('lets the users of the cluster log in, each with its rights [sweep]', async (t) => {
    const system = await TestSystem.start(t, { settings: GUARDED })
    const cli = new TestCli(system)
    cli.credentials = ROOT
    for (const topic of ['orders', 'salaries']) await cli.json('topic', 'create', topic, '--queues', '1')
    await cli.json('acl', 'create-user', 'ann', '--password', 'of-ann')
    await cli.json('acl', 'grant', 'User:ann', 'Topic:orders', 'Get', '--with-namesrv')
    const { ask, server } = await serve(t, system.namesrv, '--idle-minutes', '7')
    const { idleMinutes, needsLogin } = (await ask('session')).json
    assert.deepEqual([needsLogin, idleMinutes], [true, 7])
    assert.equal((await ask('session', {}, { user: 'inner', secret: 'inner-secret' })).status, 401)
    assert.equal((await ask('topic/status?topic=orders')).status, 401)
    assert.equal((await ask('session', {}, { user: 'ann', secret: 'wrong' })).status, 401)
    const { cookie } = await ask('session', {}, { user: 'ann', secret: 'of-ann' })
    assert.equal((await ask('topic/status?topic=orders', { cookie })).json.rows?.length, 1)
    assert.equal((await ask('topic/status?topic=salaries', { cookie })).json.kind, 'noPermission')
    assert.match((await server.stop('SIGTERM')).stderr, /logged in.*"ann"/)
  })

  it('serves a cluster without users to this machine, and does not join it', async (t) => {
    const { namesrv } = await TestSystem.start(t)
    const { ask, server, url } = await serve(t, namesrv, '--read-only')
    assert.match(await (await fetch(url)).text(), /<script/)
    for (const path of ['healthz', 'readyz']) assert.equal((await fetch(`${url}/${path}`)).status, 200)
    assert.equal((await fetch(`${url}/metrics`)).status, 404)
    assert.equal((await ask('broker/summary')).json.rows?.length, 1)
    assert.equal((await ask('topic/create', {}, { topic: 'orders' })).json.kind, 'readOnly')
    assert.equal((await ask('broker/summary', { 'x-forwarded-for': '192.0.2.7' })).json.kind, 'noPermission')
    assert.equal((await ask('broker/summary', { origin: 'http://other.example' })).json.kind, 'unknownOrigin')
    assert.equal((await server.stop('SIGTERM')).code, 0)
  })

  it('ends if no NameServer responds', async (t) => {
    const namesrv = `127.0.0.1:${(await freePorts()).namesrv}`
    const { code, stderr } = await new ServerProcess(t, ['dashboard', '-n', namesrv, '--port', '0']).ended
    assert.notEqual(code, 0)
    assert.match(stderr, new RegExp(`${namesrv}.*--namesrv`, 's'))
  })
})
