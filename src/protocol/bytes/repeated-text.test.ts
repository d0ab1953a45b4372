import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import fc from 'fast-check'
import { DecodedTextCache } from './repeated-text.ts'

describe('RepeatedTexts', () => {
  it('returns what the bytes say, whatever was read before', () => {
    const texts = new DecodedTextCache()
    const bytes = fc.array(fc.constantFrom(0x61, 0x62, 0xc3, 0xa9, 0xe9), { maxLength: 3 })
    fc.assert(
      fc.property(bytes, fc.nat(1), (content, slot) => {
        const buffer = Buffer.from([0x61, ...content, 0x61])
        assert.equal(texts.at(slot, buffer, 1, buffer.length - 1), Buffer.from(content).toString())
      }),
      { numRuns: 3000 },
    )
  })

  it('does not take a Latin-1 byte for the character that it has read before', () => {
    const texts = new DecodedTextCache()
    assert.equal(texts.at(0, Buffer.from('é'), 0, 2), 'é')
    assert.equal(texts.at(0, Buffer.from([0xe9]), 0, 1), '\ufffd')
  })
})
