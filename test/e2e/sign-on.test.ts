// The dashboard's logins without a stored password: at a real OpenID provider, with a bearer token, and with a hash.
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { it, type TestContext } from 'node:test'
import type { Endpoint } from '#ternmq/base/host.ts'
import { environmentName } from '#ternmq/server/config/config.ts'
import { eventually, until } from '../harness/eventually.ts'
import { CLIENT, startProvider } from '../harness/openid-provider.ts'
import { FREE_PORTS, ServerProcess } from '../harness/server-process.ts'
import { testFolder } from '../harness/test-end.ts'
import { TestIssuer } from '../harness/test-issuer.ts'
import { basic, GUARDED, ROOT } from './guarded.ts'

async function startServer(t: TestContext, identityFile: string) {
  const settings = Object.entries({ ...GUARDED, identityFile, amqpManagementPort: '0' })
  const environment = Object.fromEntries(settings.map(([name, value]) => [environmentName(name), value]))
  const args = ['start', ...FREE_PORTS, '--store-path-root-dir', join(testFolder(t), 'store')]
  const ready = await new ServerProcess(t, args, { environment }).logged('ready', 'namesrv')
  const urlOf = (port: string): string => `http://127.0.0.1:${(ready[port] as Endpoint).port}/api/`
  return { api: `${urlOf('http')}v1/`, management: urlOf('amqpManagement') }
}

function call(
  url: string,
  headers: object,
  body?: object,
  method = body ? 'POST' : 'GET',
): Promise<Response> {
  return fetch(url, {
    method,
    headers: { ...headers, 'content-type': 'application/json' },
    body: JSON.stringify(body),
  })
}

/** Keeps cookies, and follows no redirect by itself. */
class Browser {
  readonly #cookies = new Map<string, string>()

  async open(url: string, body?: string, type = 'application/json'): Promise<Response> {
    const headers = { cookie: [...this.#cookies.values()].join('; '), 'content-type': type }
    const response = await fetch(url, { headers, redirect: 'manual', ...(body && { method: 'POST', body }) })
    for (const [cookie = ''] of response.headers.getSetCookie().map((each) => each.split(';')))
      this.#cookies.set(cookie.split('=')[0] ?? '', cookie)
    return response
  }

  /** Fills in the provider's forms. @returns the address to which it sends the browser back */
  async logInAtProvider(api: string, login: string): Promise<string> {
    const callback = `${api}sign-on`
    let { url } = (await (await this.open(callback, JSON.stringify({ callback }))).json()) as { url: string }
    for (let left = 10; !url.startsWith(callback); left--) {
      let response = await this.open(url)
      const prompt = /name="prompt" value="(\w+)"/.exec(await response.text())?.[1]
      if (prompt)
        response = await this.open(
          url,
          `prompt=${prompt}&login=${login}&password=x`,
          'application/x-www-form-urlencoded',
        )
      url = new URL((left > 0 && response.headers.get('location')) || assert.fail(url), url).href
    }
    return url
  }
}

it('a person logs in at the provider, is named in the audit log, and is logged out if a renewal fails [sweep]', async (t) => {
  const [provider, folder] = [await startProvider(t, 4), testFolder(t)]
  const issuer = { url: provider.url, audience: 'ternmq', roles: { 'mq-ops': 'admin' } }
  writeFileSync(join(folder, 'secret'), `${CLIENT.client_secret}\n`)
  const dashboard = { clientId: CLIENT.client_id, secretFile: 'secret' }
  writeFileSync(join(folder, 'id.yaml'), JSON.stringify({ issuers: [{ ...issuer, dashboard }] }))
  const { api } = await startServer(t, join(folder, 'id.yaml'))
  provider.serve(`${api}sign-on`)
  const [olga, stranger] = [new Browser(), new Browser()]
  const callback = await olga.logInAtProvider(api, 'olga')
  const own = await stranger.logInAtProvider(api, 'sam')
  const placeOf = async (browser: Browser, url: string) => (await browser.open(url)).headers.get('location')
  assert.match(
    String(await placeOf(stranger, callback)),
    /failed/,
    'a code counts only in the browser that asked for it',
  )
  assert.deepEqual([await placeOf(olga, callback), await placeOf(stranger, own)], ['../../', '../../'])
  const create = (browser: Browser) => browser.open(`${api}topic/create`, JSON.stringify({ topic: 'orders' }))
  assert.deepEqual([(await create(stranger)).status, (await create(olga)).status], [403, 200])
  const { tokens } = provider.counts
  await until(() => provider.counts.tokens >= tokens + 2)
  assert.match(await (await olga.open(`${api}broker/audit`)).text(), /"user":"olga"[^}]*Topic:orders/)
  provider.stop()
  await eventually(async () => (await olga.open(`${api}topic/list`)).status === 401)
  assert.equal((await call(`${api}topic/list`, basic(ROOT.accessKey, ROOT.secretKey))).status, 200)
})

it("the API takes bearer tokens, and RabbitMQ's hash only with a role or a policy [sweep]", async (t) => {
  const issuer = await TestIssuer.start(t)
  const { api, management } = await startServer(t, issuer.identityFile)
  const bearer = async (claims: object) => ({ authorization: `Bearer ${await issuer.token({ ...claims })}` })
  const admin = await bearer({ roles: ['mq-ops'] })
  const refused = await call(`${api}topic/list`, await bearer({ exp: 1 }))
  assert.deepEqual([refused.status, /expired/.test(await refused.text())], [401, true])
  assert.ok((await call(`${management}users/rita`, admin, { password: 'secret', tags: '' }, 'PUT')).ok)
  const statusOf = async (route: string, body?: object) =>
    (await call(api + route, basic('rita', 'secret'), body)).status
  assert.equal(await statusOf('topic/list'), 401)
  assert.ok((await call(`${api}acl/update-user`, admin, { username: 'rita', roles: 'viewer' })).ok)
  assert.deepEqual(
    [await statusOf('acl/users'), await statusOf('topic/create', { topic: 'orders' })],
    [200, 403],
  )
})
