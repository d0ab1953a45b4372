import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import fc from 'fast-check'
import { longSearch } from './long-search.ts'

describe('longSearch', () => {
  it('finds what `includes` finds, within its range only', () => {
    const texts = (maxLength: number) =>
      fc.string({ unit: fc.constantFrom('a', 'b'), minLength: 1, maxLength, size: 'max' })
    fc.assert(
      fc.property(texts(7), texts(40), (text, value) => {
        const source = Buffer.from(`${text}${value}${text}`)
        const isFound = longSearch(Buffer.from(text))(source, text.length, text.length + value.length)
        assert.equal(isFound, value.includes(text))
      }),
      { numRuns: 2000 },
    )
  })
})
