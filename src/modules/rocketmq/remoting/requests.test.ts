import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { RequestCode } from '../../../protocol/frame/request-code.ts'
import { ALL_CODES, allRequests } from '../../../server/test-kit/test-requests.ts'
import { TestGateway } from './test-kit/test-gateway.ts'

describe('the declarations of requests', () => {
  it('exist for each code, and audit each change that a slave refuses, other than its previews', () => {
    for (const [name, code] of Object.entries(ALL_CODES)) {
      const { atSlave, audit } = allRequests.declarationOf(code) ?? assert.fail(name)
      if (atSlave === 'change' && !name.startsWith('TERN_CHECK_')) assert.notEqual(audit, 'none', name)
    }
  })

  it('are required for a handler', async (t) => {
    const gateway = await TestGateway.open()
    t.after(() => gateway.close())
    for (const code of [RequestCode.ADD_BROKER, 65_000])
      assert.throws(() => gateway.rocketmq.add({ [code]: () => ({}) }), /has no declaration/)
  })
})
