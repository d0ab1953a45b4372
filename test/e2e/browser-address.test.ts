import assert from 'node:assert/strict'
import { request } from 'node:http'
import { json } from 'node:stream/consumers'
import { describe, it, type TestContext } from 'node:test'
import { FREE_PORTS, ServerProcess } from '../harness/server-process.ts'
import { TestCli } from '../harness/test-cli.ts'
import { testFolder } from '../harness/test-end.ts'
import { GUARDED, ROOT } from './guarded.ts'

interface Answer {
  readonly rows?: readonly Readonly<Record<string, string>>[]
  readonly message?: string
}

/** Other systems have only one loopback address. */
const skip = process.platform !== 'linux'

async function start(t: TestContext, dir: string, flags: readonly string[] = []) {
  const environment = {
    TERNMQ_AUTHENTICATION_ENABLED: 'true',
    TERNMQ_AUTHORIZATION_ENABLED: 'true',
    TERNMQ_INIT_AUTHENTICATION_USER: GUARDED.initAuthenticationUser,
    ...(flags.length > 0 && {
      TERNMQ_INNER_CLIENT_AUTHENTICATION_CREDENTIALS: GUARDED.innerClientAuthenticationCredentials,
    }),
  }
  const args = ['start', ...FREE_PORTS, '--store-path-root-dir', dir, ...flags]
  const server = new ServerProcess(t, args, { environment })
  const { clients, http } = await server.logged('ready', 'clients')
  const call = (user: string, localAddress: string, route: string, options: object): Promise<Answer> =>
    new Promise((resolve, reject) => {
      const url = `http://127.0.0.1:${(http as { port: number }).port}/api/v1/${route}`
      const headers = { 'content-type': 'application/json' }
      const how = { method: 'POST', agent: false, auth: `${user}:${user}-secret`, headers, localAddress }
      request(url, how, (response) => resolve(json(response) as Promise<Answer>))
        .on('error', reject)
        .end(JSON.stringify(options))
    })
  const namesrv = String(clients).replace('NAMESRV_ADDR=', '')
  const cli = new TestCli({ namesrv })
  cli.credentials = ROOT
  /** Adds a user who may do everything from one address. */
  const addUser = async (name: string, from: string): Promise<void> => {
    await cli.json('acl', 'create-user', name, '--password', `${name}-secret`)
    await cli.json('acl', 'grant', `User:${name}`, '*', 'All', '--source-ips', from)
  }
  const creations = async (): Promise<string[]> => {
    const { rows = [] } = await call('root', '127.0.0.1', 'broker/audit', { request: 'CREATE_TOPIC' })
    return rows
      .map(({ address, broker, outcome, user, via }) => `${broker} ${user} ${address} ${via} ${outcome}`)
      .sort()
  }
  return { server, call, addUser, creations }
}

describe('the address of a user of the dashboard', { skip }, () => {
  it('decides policies and is in the audit log, which survives kill -9', async (t) => {
    const dir = testFolder(t)
    const { addUser, call, server } = await start(t, dir)
    await addUser('office', '127.0.0.2')
    await addUser('local', '127.0.0.1')
    const create = async (user: string, from: string) =>
      (await call(user, from, 'topic/create', { topic: 'orders' })).message ?? 'ok'
    assert.match(await create('local', '127.0.0.2'), /no permission .* from 127\.0\.0\.2/)
    assert.match(await create('office', '127.0.0.1'), /no permission .* from 127\.0\.0\.1/)
    assert.equal(await create('office', '127.0.0.2'), 'ok')
    server.signal('SIGKILL')
    assert.match(
      (await server.ended).stdout,
      /"user":"office","request":"UPDATE_AND_CREATE_TOPIC".*"msg":"audit"/,
    )
    assert.deepEqual(await (await start(t, dir)).creations(), ['broker-a office 127.0.0.2 dashboard ok'])
  })

  it('reaches the processes of all shards [sweep]', async (t) => {
    const { addUser, call, creations, server } = await start(t, testFolder(t), ['--shards', '2'])
    await addUser('office', '127.0.0.2')
    // without a broker, one shard would pass the change to the catalogue
    for (const broker of ['broker-a-0', 'broker-a-1'])
      assert.equal(
        (await call('office', '127.0.0.2', 'topic/create', { topic: broker.slice(7), broker })).message,
        undefined,
      )
    assert.deepEqual(await creations(), [
      'broker-a-0 office 127.0.0.2 dashboard ok',
      'broker-a-1 office 127.0.0.2 dashboard ok',
    ])
    await server.stop('SIGTERM')
  })
})
