import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { sourceOf } from '../../monitoring/test-kit/whole-page.ts'
import { startHttp } from './http.ts'
import type { HttpRouteState } from './routes.ts'

async function served(t: TestContext, state: Partial<HttpRouteState> = {}): Promise<string> {
  const serving = { ...sourceOf(undefined), problem: async () => undefined, ...state }
  const http = await startHttp(serving, { host: '127.0.0.1', port: 0 }, 8)
  t.after(() => http.close())
  return `http://127.0.0.1:${http.endpoint.port}`
}

describe('/metrics', () => {
  it('has the length of a short page in its header', async (t) => {
    const url = `${await served(t)}/metrics`
    const response = await fetch(url)
    assert.equal(Number(response.headers.get('content-length')), (await response.text()).length)
    assert.ok(Number((await fetch(url, { method: 'HEAD' })).headers.get('content-length')) > 0)
  })

  it('refuses an unknown style, and names the known one', async (t) => {
    const url = `${await served(t)}/metrics`
    for (const query of ['style=other', 'style=', 'style=exporter&style=x']) {
      const response = await fetch(`${url}?${query}`)
      assert.equal(response.status, 400)
      assert.match(await response.text(), /style must be exporter/)
    }
    const response = await fetch(`${url}?style=exporter`)
    assert.deepEqual([response.status, await response.text()], [200, ''])
  })

  it('responds with status 500 and the reason if a metric cannot be read', async (t) => {
    const url = `${await served(t)}/metrics`
    t.mock.method(process, 'cpuUsage', () => assert.fail('broken'))
    const response = await fetch(url)
    assert.deepEqual(
      [response.status, await response.json()],
      [500, { statusCode: 500, error: 'Internal Server Error', message: 'broken' }],
    )
  })
})

describe('/readyz/in-sync', () => {
  it('waits for the other brokers of the machine, unlike /readyz', async (t) => {
    let problem: string | undefined = 'shard 1: is behind'
    const url = await served(t, { childCatchUpProblem: async () => problem })
    const response = await fetch(`${url}/readyz/in-sync`)
    assert.equal(response.status, 503)
    assert.match(await response.text(), /shard 1: is behind/)
    assert.equal((await fetch(`${url}/readyz`)).status, 200)
    problem = undefined
    assert.equal((await fetch(`${url}/readyz/in-sync`)).status, 200)
  })
})
