import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { RealRandom } from './real/real-random.ts'
import { randomBelow, randomFraction } from './simulated/random-range.ts'
import { SeededRandom } from './simulated/seeded-random.ts'

for (const random of [new RealRandom(), new SeededRandom(1)]) {
  describe(random.constructor.name, () => {
    it('returns 32-bit integers that use all bits', () => {
      let [all, any] = [0xffff_ffff, 0]
      for (let draw = 0; draw < 3000; draw++) {
        const value = random.u32()
        assert.ok(Number.isInteger(value) && value >= 0 && value < 2 ** 32)
        all = (all & value) >>> 0
        any = (any | value) >>> 0
      }
      assert.deepEqual([all, any], [0, 0xffff_ffff])
    })

    it('returns bytes, and numbers within a range', () => {
      assert.equal(random.bytes(100).length, 100)
      assert.equal(random.bytes(0).length, 0)
      const seen = new Set(Array.from({ length: 500 }, () => randomBelow(random, 6)))
      assert.deepEqual([...seen].sort(), [0, 1, 2, 3, 4, 5])
      const part = randomFraction(random)
      assert.ok(part >= 0 && part < 1)
    })

    it('forks', () => {
      assert.ok(random.fork('label').u32() >= 0)
    })
  })
}

describe('SeededRandom', () => {
  const draws = (random: SeededRandom): number[] => Array.from({ length: 5 }, () => random.u32())

  it('returns the same numbers for the same seed, and others for another seed', () => {
    assert.deepEqual(draws(new SeededRandom(7)), draws(new SeededRandom(7)))
    assert.notDeepEqual(draws(new SeededRandom(7)), draws(new SeededRandom(8)))
    assert.deepEqual(new SeededRandom('x').bytes(9), new SeededRandom('x').bytes(9))
  })

  it('makes forks that depend only on their label, not on the numbers drawn before', () => {
    const [one, other] = [new SeededRandom(7), new SeededRandom(7)]
    draws(one)
    assert.deepEqual(draws(one.fork('disk')), draws(other.fork('disk')))
    assert.notDeepEqual(draws(one.fork('disk')), draws(one.fork('net')))
    assert.notDeepEqual(draws(one.fork('a').fork('b')), draws(one.fork('a/1:b')))
  })

  it('keeps its sequence across versions, so that old seeds still reproduce old failures', () => {
    assert.deepEqual(draws(new SeededRandom(1)), [1437514603, 2752549740, 3607064732, 3230571444, 2278690348])
  })
})
