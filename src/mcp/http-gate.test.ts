import assert from 'node:assert/strict'
import { it } from 'node:test'
import { SeededRandom } from '../base/host/simulated/seeded-random.ts'
import { VirtualClock } from '../base/host/simulated/virtual-clock.ts'
import { ClientError } from '../client/client-error.ts'
import type { Client } from '../client/index.ts'
import { TestExchange } from '../dashboard/test-exchange.ts'
import { ResponseCode } from '../protocol/frame/response-code.ts'
import { HttpGate } from './http-gate.ts'

it('HttpGate admits nobody without a login after the servers with users have gone', async () => {
  const clock = new VirtualClock(0)
  const ignore = (): void => undefined
  const refusal = new ClientError('noPermission', 'not signed', { responseCode: ResponseCode.NO_PERMISSION })
  const guarded = { admin: { askNamesrv: () => Promise.reject(refusal) } } as unknown as Client
  let hasUsers = true
  const gate = new HttpGate({
    host: {
      clock,
      random: new SeededRandom(1),
      log: { debug: ignore, info: ignore, warn: ignore, error: ignore },
    },
    rules: {
      ...{ addresses: [], hosts: [], proxies: [], isTlsEnforced: false },
      settingNames: { hosts: '', proxies: '', certificate: '' },
    },
    isInsecureOpen: false,
    // later, no server with users is found
    use: async (_, work) => (hasUsers ? work(guarded) : ([] as never)),
  })
  const statusOf = async (headers = {}): Promise<number> => {
    const exchange = new TestExchange('/mcp', { method: 'POST', headers })
    await gate.admit(exchange)
    return exchange.statusCode
  }
  assert.equal(await statusOf(), 401)
  hasUsers = false
  await clock.advance(6000)
  assert.equal(await statusOf(), 401)
  assert.equal(await statusOf({ authorization: `Basic ${btoa('root:wrong')}` }), 503)
})
