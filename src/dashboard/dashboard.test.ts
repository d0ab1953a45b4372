import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { GUEST } from '../auth/vhost-accounts.ts'
import { SeededRandom } from '../base/host/simulated/seeded-random.ts'
import { VirtualClock } from '../base/host/simulated/virtual-clock.ts'
import { localAuthenticator } from './access/accounts.ts'
import { Dashboard, type DashboardParts } from './dashboard.ts'
import { type Headers, sendJson } from './exchange.ts'
import { isDashboardRoute } from './routes.ts'
import { TestExchange, type TestRequest } from './test-kit/test-exchange.ts'

const NO_USERS = localAuthenticator(false, new SeededRandom(2), () => undefined)
const MINUTE_MS = 60_000
const BASIC = { authorization: `Basic ${Buffer.from('ann:s3cret').toString('base64')}` }

/** Its verbs return their caller. `tail` and `dlq/redrive` run until they are stopped. */
function served(parts: Partial<DashboardParts> = {}) {
  const clock = new VirtualClock(0)
  const user = { exists: true, secret: 's3cret', refusal: undefined as string | undefined }
  const users = {
    principal: () =>
      user.exists ? { ...GUEST, secret: user.secret, refusal: () => user.refusal } : undefined,
  }
  const [logged, forgotten]: [string[], string[]] = [[], []]
  const write = (fields: object, text: string): void => void logged.push(`${text} ${JSON.stringify(fields)}`)
  const files: Headers = { 'index.html': '<p>', 'assets/a.js': 'plain', 'assets/a.js.gz': 'packed' }
  const dashboard = new Dashboard({
    ...{ clock, random: new SeededRandom(1), log: { debug: write, info: write, warn: write, error: write } },
    ...{ isReadOnly: false, idleMinutes: 30, version: '1' },
    rules: {
      addresses: [],
      hosts: [],
      proxies: [],
      isTlsEnforced: false,
      settingNames: { hosts: '', proxies: '', certificate: '' },
    },
    users: localAuthenticator(true, new SeededRandom(2), () => users),
    namesrv: () => ['127.0.0.1:9876'],
    readFile: async (name) => (files[name] === undefined ? undefined : Buffer.from(files[name])),
    runner: {
      async run({ caller, route }, reply, { onChange, signal }) {
        if (route === 'dlq/redrive') onChange()
        if (route === 'tail' || route === 'dlq/redrive')
          await new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)))
        sendJson(reply, 200, caller)
      },
      prepare: () => logged.push('prepared'),
      forget: (owner) => forgotten.push(owner),
    },
    ...parts,
  })
  const ask = async (route: string, request?: TestRequest): Promise<TestExchange> => {
    const exchange = new TestExchange(route.startsWith('/') ? route : `/api/v1/${route}`, request)
    void dashboard.respond(exchange)
    await clock.settle()
    return exchange
  }
  const logIn = async (): Promise<Headers> => {
    const { headers } = await ask('session', { json: { user: 'ann', secret: user.secret } })
    return { cookie: `other=1; ${headers['set-cookie']?.split(';')[0]}` }
  }
  const status = async (headers: Headers): Promise<number> =>
    (await ask('topic/list', { headers })).statusCode
  return { ask, clock, forgotten, logged, logIn, status, user }
}

describe('a session', () => {
  it('signs calls with the key of its user until the logout, which ends its streams and clients', async () => {
    const { ask, forgotten, logged, logIn, status } = served()
    const headers = await logIn()
    const { credentials, owner } = (await ask('topic/list', { headers })).json
    assert.deepEqual(credentials, { accessKey: 'ann', secretKey: 's3cret' })
    const tail = await ask('tail', { headers })
    const other = await ask('tail', { headers: await logIn() })
    const out = await ask('session', { method: 'DELETE', headers })
    assert.match(out.headers['set-cookie'] ?? '', /Max-Age=0/)
    assert.deepEqual(
      [tail.statusCode, other.statusCode, forgotten, await status(headers)],
      [401, 0, [owner], 401],
    )
    assert.match(logged.join(), /logged in .*"ann".*logged out .*"logout"/)
    assert.doesNotMatch(logged.join(), /s3cret/)
  })

  it('has a cookie that scripts and other sites cannot use', async () => {
    const { headers, json } = await served().ask('session', {
      json: { user: 'ann', secret: 's3cret' },
      isTls: true,
    })
    assert.match(headers['set-cookie'] ?? '', /^ternmq-s8082=[\w-]{43}; HttpOnly; SameSite=Strict; Secure$/)
    assert.deepEqual([json.user, json.isLoggedIn], ['ann', true])
  })

  it('ends after 30 idle minutes without a request, and refreshes are no activity', async () => {
    const { clock, forgotten, logIn, status } = served()
    const headers = await logIn()
    for (const given of [headers, { ...headers, 'x-ternmq-refresh': '1' }]) {
      await clock.advance(29 * MINUTE_MS)
      assert.equal(await status(given), 200)
    }
    await clock.advance(MINUTE_MS)
    assert.deepEqual([forgotten.length, clock.timerCount, await status(headers)], [1, 0, 401])
  })

  it('is not idle while a change runs, but while a tail does', async () => {
    const { ask, clock, logIn } = served()
    const redrive = await ask('dlq/redrive', { headers: await logIn(), json: {} })
    const tail = await ask('tail', { headers: await logIn() })
    await clock.advance(40 * MINUTE_MS)
    assert.deepEqual([redrive.statusCode, tail.statusCode], [0, 401])
  })

  for (const change of [{ exists: false }, { secret: 'new' }, { refusal: 'disabled' }])
    it(`ends with its streams, and those of scripts, after ${JSON.stringify(change)}`, async () => {
      const { ask, clock, logIn, status, user } = served()
      const [headers, quiet] = [await logIn(), await logIn()]
      const tails = [await ask('tail', { headers: quiet }), await ask('tail', { headers: BASIC })]
      Object.assign(user, change)
      assert.deepEqual([await status(headers), await status(BASIC)], [401, 401])
      await clock.advance(5000)
      assert.deepEqual(
        tails.map(({ statusCode }) => statusCode),
        [401, 401],
      )
    })

  it('ends when its user opens the 33rd', async () => {
    const { logIn, status } = served()
    const [first, second] = [await logIn(), await logIn()]
    for (let count = 2; count < 33; count++) await logIn()
    assert.deepEqual([await status(first), await status(second)], [401, 200])
  })
})

describe('a call', () => {
  it('uses HTTP Basic for scripts, but neither requests nor accepts it for the page', async () => {
    const { ask, status } = served()
    assert.match((await ask('topic/list')).headers['www-authenticate'] ?? '', /^Basic /)
    const page = await ask('topic/list', { headers: { ...BASIC, 'x-ternmq-page': '1' } })
    assert.deepEqual([page.json.kind, page.headers['www-authenticate']], ['loginRequired', undefined])
    assert.equal(await status(BASIC), 200)
  })

  it('takes no secret and no cookie from another machine without TLS', async () => {
    const { ask, logIn } = served()
    const peer = '192.0.2.7'
    assert.match(String((await ask('session', { peer })).json.loginProblem), /needs TLS/)
    assert.equal(
      (await ask('session', { peer, json: { user: 'ann', secret: 's3cret' } })).json.kind,
      'tlsRequired',
    )
    assert.equal((await ask('topic/list', { peer, headers: BASIC })).json.kind, 'tlsRequired')
    assert.equal((await ask('topic/list', { peer, headers: await logIn() })).statusCode, 401)
  })

  it('is refused while the users are not read yet, and is not signed if there are none', async () => {
    assert.equal(
      await served({ users: localAuthenticator(true, new SeededRandom(2), () => undefined) }).status(BASIC),
      503,
    )
    const { json } = await served({ users: NO_USERS }).ask('topic/list', {
      headers: BASIC,
      peer: '192.0.2.7',
    })
    assert.deepEqual([json.credentials, json.address], [undefined, '192.0.2.7'])
  })

  it('is refused as a form, and with too large a body', async () => {
    const { ask } = served({ users: NO_USERS })
    const json = { body: 'x'.repeat(300_000) }
    assert.equal(
      (await ask('topic/create', { json: {}, headers: { 'content-type': 'text/plain' } })).statusCode,
      415,
    )
    assert.equal((await ask('topic/create', { json })).statusCode, 413)
    assert.equal((await ask('message/send', { json })).statusCode, 200)
  })

  it('is refused while its caller has 24 in progress, until one of their connections closes', async () => {
    const { ask, clock, status } = served({ users: NO_USERS })
    const first = await ask('tail')
    for (let count = 1; count < 24; count++) await ask('tail')
    assert.equal(await status({}), 503)
    assert.equal((await ask('topic/list', { peer: '192.0.2.7' })).statusCode, 200)
    first.close()
    await clock.settle()
    assert.equal(await status({}), 200)
  })
})

describe('the files of the page', () => {
  it('prepare the runner for a browser, but not for a probe', async () => {
    const { ask, logged } = served()
    await ask('/')
    assert.deepEqual(logged, [])
    await ask('/', { headers: { 'sec-fetch-dest': 'document' } })
    assert.deepEqual(logged, ['prepared'])
  })

  it('need no login, allow only own scripts and no frames, and come packed if that is accepted', async () => {
    const { ask } = served()
    const { headers, text } = await ask('/?x')
    assert.deepEqual([text, headers['cache-control']], ['<p>', 'no-cache'])
    assert.match(headers['content-security-policy'] ?? '', /script-src 'self';.*frame-ancestors 'none'/)
    for (const [accepted, content] of [
      ['gzip, br', 'packed'],
      ['br, gzip;q=0.5', 'packed'],
      ['gzip;q=0', 'plain'],
      ['', 'plain'],
    ] as const) {
      const asset = await ask('/assets/a.js', { headers: { 'accept-encoding': accepted } })
      assert.deepEqual(
        [asset.text, asset.headers['content-encoding']],
        [content, content === 'packed' ? 'gzip' : undefined],
      )
      assert.match(asset.headers['cache-control'] ?? '', /immutable/)
    }
    assert.equal((await ask('/assets/b.js')).statusCode, 404)
  })

  it('are in their folder only', () => {
    for (const path of [
      '/assets/../main.js',
      '/assets/..',
      '/assets/%2e%2e%2fmain.js',
      '/assets/a\\..\\b',
      '/main.js',
    ])
      assert.equal(isDashboardRoute('GET', path), false, path)
  })
})
