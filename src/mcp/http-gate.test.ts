import assert from 'node:assert/strict'
import { it } from 'node:test'
import { SeededRandom } from '../base/host/simulated/seeded-random.ts'
import { VirtualClock } from '../base/host/simulated/virtual-clock.ts'
import { SILENT_LOG } from '../base/silent-log.ts'
import { TestExchange } from '../dashboard/test-kit/test-exchange.ts'
import { HttpGate } from './http-gate.ts'

it('HttpGate still requires a login when no server with users responds', async () => {
  const clock = new VirtualClock(0)
  let hasUsers = true
  const gate = new HttpGate({
    host: {
      clock,
      random: new SeededRandom(1),
      log: SILENT_LOG,
    },
    rules: {
      ...{ addresses: [], hosts: [], proxies: [], isTlsEnforced: false },
      settingNames: { hosts: '', proxies: '', certificate: '' },
    },
    isInsecureOpen: false,
    // replaces the search for servers with users
    use: async <Result>() => (hasUsers ? ['192.0.2.1:10911'] : []) as Result,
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
