import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FIRST_LEVEL } from '../model/group-features.ts'
import { requiredSafeguards, safeguardsOf, weakerSafeguards } from './safeguards.ts'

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

  it('compares cleanFileForciblyEnable=auto by its effect at the level of the group', () => {
    const values = [true, 'auto', false]
    const accepted = (level: number, own: unknown): unknown[] => {
      const wanted = requiredSafeguards({ cleanFileForciblyEnable: own }, { ...FIRST_LEVEL, level })
      return values.filter(
        (each) => weakerSafeguards(safeguardsOf({ cleanFileForciblyEnable: each }), wanted).length === 0,
      )
    }
    assert.deepEqual(
      values.map((own) => accepted(11, own)),
      [values, values, [false]],
    )
    assert.deepEqual(
      values.map((own) => accepted(12, own)),
      [values, ['auto', false], ['auto', false]],
    )
  })

  it('reports no other settings', () => {
    assert.deepEqual(safeguardsOf({ haSecret: 'secret', aclEnable: true }), { aclEnable: 'true' })
  })
})
