import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SeededRandom } from '../../base/host/simulated/seeded-random.ts'
import { parseHolder } from './group-lineage.ts'

describe('parseHolder', () => {
  const holder = {
    id: 'c',
    replaces: ['a'],
    follows: ['b'],
    replacedBy: '',
    proofs: ['p'],
    members: { n0: 'h:1', n1: '' },
  }
  const text = JSON.stringify(holder)

  it('reads a whole value only', () => {
    assert.deepEqual(parseHolder(text), holder)
    for (let end = 0; end < text.length; end++) assert.equal(parseHolder(text.slice(0, end)), undefined)
  })

  it('returns nothing or a valid holder for a changed value', () => {
    const random = new SeededRandom('holder')
    for (let round = 0; round < 500; round++) {
      const bytes = Buffer.from(text)
      bytes[random.u32() % bytes.length] = random.u32() % 128
      const parsed = parseHolder(bytes.toString())
      assert.deepEqual(parseHolder(JSON.stringify(parsed)), parsed)
    }
  })
})
