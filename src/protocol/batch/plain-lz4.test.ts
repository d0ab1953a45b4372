import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import fc from 'fast-check'
import { compressed, inflated } from './batch-compression.ts'
import { inflatePlainLz4, isPortableLz4 } from './plain-lz4.ts'

const target = Buffer.alloc(256 * 1024)

function decoded(frame: Buffer): Buffer | undefined {
  const end = inflatePlainLz4(frame, target)
  return end < 0 ? undefined : target.subarray(0, end)
}

describe('a plain LZ4 frame', () => {
  it('is decoded as the library does it, with any lengths and distances', () => {
    const pattern = fc.oneof(
      ...[20, 600].map((maxLength) => fc.uint8Array({ minLength: 1, maxLength, size: 'max' })),
    )
    const runs = fc.array(fc.tuple(pattern, fc.integer({ min: 1, max: 700 })), { minLength: 1 })
    for (const parts of fc.sample(runs, { seed: 1, numRuns: 60 })) {
      const content = Buffer.concat(parts.map(([bytes, length]) => Buffer.alloc(length, bytes)))
      assert.deepEqual(decoded(compressed('lz4', content)), content)
    }
  })

  it('can have several blocks, as far as they fit', () => {
    const content = Buffer.alloc(64 * 1024, 'abcdefgh')
    const one = compressed('lz4', content)
    const frameOf = (count: number): Buffer =>
      Buffer.concat([
        one.subarray(0, 7),
        ...Array.from({ length: count }, () => one.subarray(7, -4)),
        one.subarray(-4),
      ])
    assert.ok(decoded(frameOf(2))?.equals(Buffer.concat([content, content])))
    assert.equal(decoded(frameOf(5)), undefined)
    assert.deepEqual([frameOf(2), Buffer.concat([one, one])].map(isPortableLz4), [true, false])
  })

  it('is refused if it is cut, and never accepted with another content than the library gives', () => {
    const frame = compressed(
      'lz4',
      Buffer.from(`${'order 1, order 22, '.repeat(30)}${'a'.repeat(40)} the end`),
    )
    for (let at = 0; at < frame.length; at++) {
      assert.equal(decoded(frame.subarray(0, at)), undefined)
      for (const value of [0, 1, 15, 0x80, 0xf0, 0xff]) {
        const changed = Buffer.from(frame).fill(value, at, at + 1)
        const content = decoded(changed)
        if (content) assert.deepEqual(content, inflated('lz4', changed, target.length))
      }
    }
  })
})
