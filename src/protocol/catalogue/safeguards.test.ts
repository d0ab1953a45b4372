import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { safeguardsOf, weakerSafeguards } from './safeguards.ts'

describe('safeguards', () => {
  it('finds only weaker values of settings that both sides report', () => {
    for (const [name, weakValue, safeValue] of [
      ['fileReservedTime', 72, 100],
      ['cleanFileForciblyEnable', true, false],
      ['flushDiskType', 'ASYNC_FLUSH', 'SYNC_FLUSH'],
      ['raftAckFrom', 'PAGE_CACHE', 'DISK'],
      ['authenticationEnabled', false, true],
      ['authorizationEnabled', false, true],
      ['aclEnable', false, true],
      ['mqttAllowAnonymous', true, 'auto'],
      ['mqttCertificateUser', 'none', 'CN'],
      ['tlsServerMode', 'permissive', 'enforcing'],
      ['tlsServerNeedClientAuth', 'optional', 'require'],
    ] as const) {
      const [weak, safe] = [safeguardsOf({ [name]: weakValue }), safeguardsOf({ [name]: safeValue })]
      assert.deepEqual(weakerSafeguards(weak, safe), [name])
      for (const wanted of [weak, safe, {}]) assert.deepEqual(weakerSafeguards(safe, wanted), [])
      assert.deepEqual(weakerSafeguards({}, safe), [])
    }
  })

  it('reports no other settings', () => {
    assert.deepEqual(safeguardsOf({ haSecret: 'secret', aclEnable: true }), { aclEnable: 'true' })
  })
})
