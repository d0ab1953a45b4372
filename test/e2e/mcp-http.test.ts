import assert from 'node:assert/strict'
import { request as httpRequest, type IncomingHttpHeaders } from 'node:http'
import { request as httpsRequest } from 'node:https'
import { text } from 'node:stream/consumers'
import { describe, it, type TestContext } from 'node:test'
import { type ClientOptions, StreamableHTTPClientTransport } from '@modelcontextprotocol/client'
import { testPem, testPemPath } from '#ternmq/base/host/test-kit/test-pem.ts'
import { ServerProcess } from '../harness/server-process.ts'
import { TestCli } from '../harness/test-cli.ts'
import { TestSystem } from '../harness/test-system.ts'
import { AS_ROOT, basic, GUARDED, ROOT } from './guarded.ts'
import { Agent } from './mcp-agent.ts'

type Headers = Readonly<Record<string, string>>

const LIST = JSON.stringify({ jsonrpc: '2.0', id: 1, method: 'tools/list' })
const KNOWN = { host: 'mcp.example' }
const TLS = [
  '--tls-server-cert-path',
  testPemPath('server.pem'),
  '--tls-server-key-path',
  testPemPath('server.key'),
]

const asRoot = basic(ROOT.accessKey, ROOT.secretKey)

async function serve(
  t: TestContext,
  system: TestSystem,
  ...words: string[]
): Promise<[string, ServerProcess]> {
  const all = ['mcp', '-n', system.namesrv, '--port', '0', '--hosts', KNOWN.host, ...words]
  const server = new ServerProcess(t, all, { environment: AS_ROOT })
  return [await server.printed(/127\.0\.0\.1:\d+\/mcp/), server]
}

function connect(t: TestContext, place: string, headers: Headers, options?: ClientOptions): Promise<Agent> {
  const transport = new StreamableHTTPClientTransport(new URL(`http://${place}`), {
    requestInit: { headers },
  })
  return new Agent(options).connect(t, transport)
}

/** @returns the status, followed by the kind of a refusal */
function post(
  url: string,
  given: Headers,
  body = LIST,
): Promise<{ outcome: string; headers: IncomingHttpHeaders }> {
  const headers = {
    'content-type': 'application/json',
    accept: 'application/json, text/event-stream',
    ...given,
  }
  const options = { method: 'POST', headers, agent: false, ca: testPem('ca.pem'), servername: 'localhost' }
  return new Promise((resolve, reject) => {
    const request = (url.startsWith('https') ? httpsRequest : httpRequest)(url, options, async (response) => {
      const kind = /"kind":"(\w+)"}$/.exec(await text(response))?.[1] ?? ''
      resolve({ outcome: `${response.statusCode} ${kind}`.trim(), headers: response.headers })
    })
    request.on('error', reject).end(body)
  })
}

const outcomeOf = async (...args: Parameters<typeof post>): Promise<string> => (await post(...args)).outcome

describe('ternmq mcp --port', () => {
  it('with users [sweep]', async (t) => {
    const system = await TestSystem.start(t, { settings: GUARDED })
    const cli = new TestCli(system)
    cli.credentials = ROOT
    for (const topic of ['orders', 'salaries']) await cli.json('topic', 'create', topic, '--queues', '1')
    await cli.json('acl', 'create-user', 'ann', '--password', 'of-ann')
    await cli.json('acl', 'grant', 'User:ann', 'Topic:orders', 'Get')
    const [place, server] = await serve(t, system, '--allow-changes', '--tls-proxies', '127.0.0.1', ...TLS)
    const url = `http://${place}`

    await t.test('needs a login, although its environment has a user', async () => {
      const { headers, outcome } = await post(url, {})
      assert.equal(outcome, '401 loginRequired')
      assert.match(headers['www-authenticate'] ?? '', /^Basic/)
      assert.equal(await outcomeOf(url, basic('root', 'wrong')), '401 loginRequired')
      assert.equal(await outcomeOf(url, basic('inner', 'inner-secret')), '401 loginRequired')
      assert.equal(await outcomeOf(`https://${place}`, asRoot), '200')
    })

    await t.test('refuses unknown hosts and origins, lists of calls, and large bodies', async () => {
      assert.equal(await outcomeOf(url, { ...asRoot, host: 'other.example' }), '403 unknownHost')
      assert.equal(await outcomeOf(url, { ...asRoot, origin: 'http://other.example' }), '403 unknownOrigin')
      assert.equal(await outcomeOf(url, { ...asRoot, 'content-type': 'text/plain' }), '415 wrongContentType')
      assert.equal(await outcomeOf(url, asRoot, `[${LIST}]`), '400 invalidParameter')
      assert.equal(await outcomeOf(url, { ...asRoot, 'content-length': '2000000' }), '413 bodyTooLarge')
    })

    await t.test('gives each caller its own rights and tokens', async () => {
      const ann = await connect(t, place, basic('ann', 'of-ann'))
      const root = await connect(t, place, asRoot, { versionNegotiation: { mode: { pin: '2026-07-28' } } })
      assert.equal((await ann.call('topic_status', { topic: 'orders' })).total, 1)
      assert.match(await ann.refusal('topic_status', { topic: 'salaries' }), /ann has no permission/)
      const message = { topic: 'orders', body: 'hello' }
      const { previewToken } = await root.call('message_send', message)
      assert.match(await ann.refusal('message_send', { ...message, previewToken }), /another user/)
      await root.call('message_send', { ...message, previewToken })
      assert.equal((await root.call('message_browse', { topic: 'orders' })).rows.length, 1)
      await cli.json('acl', 'update-user', 'ann', '--status', 'disable', '--broker', system.namesrv)
      assert.equal(await outcomeOf(url, basic('ann', 'of-ann')), '401 loginRequired')
    })

    await t.test('slows failed logins of one address behind a proxy', async () => {
      const from = (address: string): Headers => ({ ...KNOWN, 'x-forwarded-for': address })
      const guesses = Array.from({ length: 12 }, (_, i) => ({
        ...from('192.0.2.1'),
        ...basic('bob', `${i}`),
      }))
      const outcomes = await Promise.all(guesses.map((headers) => outcomeOf(url, headers)))
      assert.deepEqual([...new Set(outcomes)].sort(), ['401 loginRequired', '429 tooManyLogins'])
      assert.equal(await outcomeOf(url, { ...from('192.0.2.2'), ...asRoot }), '200')
    })

    const { code, stderr } = await server.stop('SIGTERM')
    assert.equal(code, 0)
    assert.match(stderr, /login failed/)
    assert.doesNotMatch(stderr, /of-ann|root-secret/)
  })

  it('without users serves only this machine [sweep]', async (t) => {
    const system = await TestSystem.start(t)
    const [place, server] = await serve(t, system)
    const agent = await connect(t, place, {})
    assert.equal((await agent.call('broker_summary')).rows[0]?.isUp, true)
    await assert.rejects(agent.call('topic_create', { topic: 'orders' }), /not found/)
    assert.equal(await outcomeOf(`http://${place}`, KNOWN), '403 noPermission')
    assert.equal((await server.stop('SIGINT')).code, 0)
  })

  it('asks the brokers about logins if the NameServer has no users, and needs TLS beyond loopback', async (t) => {
    const system = await TestSystem.start(t)
    await system.startSlave({ ...GUARDED, brokerName: 'guarded', brokerRole: 'ASYNC_MASTER', brokerId: '0' })
    const [place] = await serve(t, system, ...TLS)
    assert.equal(await outcomeOf(`http://${place}`, {}), '401 loginRequired')
    assert.equal(await outcomeOf(`http://${place}`, basic('root', 'wrong')), '401 loginRequired')
    assert.equal(await outcomeOf(`http://${place}`, asRoot), '200')
    assert.equal(await outcomeOf(`http://${place}`, { ...asRoot, ...KNOWN }), '403 tlsRequired')
    assert.equal(await outcomeOf(`https://${place}`, { ...asRoot, ...KNOWN }), '200')
  })

  it('refuses flags that cannot work [sweep]', async (t) => {
    const cases = [
      [['--hosts', 'mcp.example'], /--hosts is for HTTP\. Add --port/],
      [['--port', '0', '--bind-address', '0.0.0.0'], /needs TLS/],
    ] as const
    for (const [words, reason] of cases) {
      const { code, stderr } = await new ServerProcess(t, ['mcp', ...words]).ended
      assert.match(stderr, reason)
      assert.equal(code, 2)
    }
  })
})
