import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { isTrusted } from './trust.ts'

describe('isTrusted', () => {
  it('trusts brokers on this machine, and those with a verified certificate', () => {
    const open = { aclEnable: false, authenticationEnabled: false }
    const at = (host: string, isVerified?: boolean): boolean =>
      isTrusted({ remote: { host, port: 5000 }, ...(isVerified !== undefined && { isVerified }) }, open)
    assert.deepEqual([at('127.0.0.1'), at('127.3.0.1'), at('::1')], [true, true, true])
    assert.deepEqual([at('10.0.0.2'), at('10.0.0.2', false), at('10.0.0.2', true)], [false, false, true])
  })

  it('trusts no program on this machine if clients must authenticate', () => {
    const local = { remote: { host: '127.0.0.1', port: 5000 } }
    for (const changed of [{ aclEnable: true }, { authenticationEnabled: true }]) {
      const config = { aclEnable: false, authenticationEnabled: false, ...changed }
      assert.equal(isTrusted(local, config), false)
      assert.equal(isTrusted({ ...local, isVerified: true }, config), true)
    }
  })
})
