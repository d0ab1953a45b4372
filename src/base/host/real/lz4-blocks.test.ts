import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import fc from 'fast-check'
import { isPortableLz4 } from './lz4-frame.ts'
import { isBeyondLimit, optionalCodec } from './optional-codecs.ts'

const { compress, decompress } = optionalCodec('lz4') ?? assert.fail()

const decoded = (frame: Buffer): Buffer => decompress(frame, 256 * 1024)

describe('a plain LZ4 frame', () => {
  it('is decoded block by block, with any lengths and distances', () => {
    const pattern = fc.oneof(
      ...[20, 600].map((maxLength) => fc.uint8Array({ minLength: 1, maxLength, size: 'max' })),
    )
    const runs = fc.array(fc.tuple(pattern, fc.integer({ min: 1, max: 700 })), { minLength: 1 })
    for (const parts of fc.sample(runs, { seed: 1, numRuns: 60 })) {
      const content = Buffer.concat(parts.map(([bytes, length]) => Buffer.alloc(length, bytes)))
      assert.deepEqual(decoded(compress(content)), content)
    }
  })

  it('can have several blocks, as far as they fit', () => {
    const content = Buffer.alloc(64 * 1024, 'abcdefgh')
    const one = compress(content)
    const frameOf = (count: number): Buffer =>
      Buffer.concat([
        one.subarray(0, 7),
        ...Array.from({ length: count }, () => one.subarray(7, -4)),
        one.subarray(-4),
      ])
    assert.ok(decoded(frameOf(2)).equals(Buffer.concat([content, content])))
    assert.throws(() => decoded(frameOf(5)), isBeyondLimit)
    assert.deepEqual([frameOf(2), Buffer.concat([one, one])].map(isPortableLz4), [true, false])
  })

  it('is refused if it is cut, or if a block has too much content', () => {
    const frame = compress(Buffer.from('order 1, order 22, '.repeat(30)))
    for (let end = 1; end < frame.length; end++) assert.throws(() => decoded(frame.subarray(0, end)))
    const large = compress(Buffer.alloc(100_000))
    assert.throws(() => decoded(Buffer.concat([frame.subarray(0, 7), large.subarray(7)])))
  })
})
