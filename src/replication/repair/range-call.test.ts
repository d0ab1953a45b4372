import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { RangeSet } from '../../store/files/range-set.ts'
import {
  decodeRangeRequest,
  decodeRangeResponse,
  encodeRangeRequest,
  encodeRangeResponse,
} from './range-call.ts'

describe('the call for a range', () => {
  const range = { from: 10, end: 20 }
  const excerpt = {
    from: 10,
    end: 18,
    bytes: Buffer.from('abXXefgh'),
    bad: new RangeSet([{ from: 12, end: 14 }]),
  }
  const content = encodeRangeResponse({ excerpt, isFinal: true, logStart: 0 })

  it('carries only intact bytes', () => {
    const { bad, bytes } = decodeRangeResponse(content, range).excerpt
    assert.equal(bytes.toString(), 'ab\0\0efgh\0\0')
    assert.equal(bad.size, 4)
  })

  it('refuses a response that is cut or changed, and an impossible request', () => {
    for (let end = 0; end < content.length; end++)
      assert.throws(() => decodeRangeResponse(content.subarray(0, end), range), { kind: 'badBody' })
    assert.throws(() => decodeRangeResponse(Buffer.from(content).fill('x', content.length - 1), range), {
      kind: 'badBody',
    })
    for (const end of [-1, 10, 2 ** 30])
      assert.throws(() => decodeRangeRequest(encodeRangeRequest({ from: 10, end }, true)), {
        kind: 'badBody',
      })
  })
})
