import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import fc from 'fast-check'
import { decodePlainLz4, isPortableLz4 } from './lz4-frame.ts'
import { isOutputTooLarge, optionalCodec } from './optional-codecs.ts'

const { compress, decompress } = optionalCodec('lz4') ?? assert.fail()

const target = Buffer.alloc(256 * 1024)

/** Decodes in both ways, which must agree. */
function decoded(frame: Buffer): Buffer {
  const size = decodePlainLz4(frame, target)
  const content = decompress(frame, target.length)
  assert.ok(size !== undefined && content.equals(target.subarray(0, size)))
  return content
}

function assertRefused(frame: Buffer, isExpected: (error: unknown) => boolean = () => true): void {
  assert.equal(decodePlainLz4(frame, target), undefined)
  assert.throws(() => decompress(frame, target.length), isExpected)
}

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
    assertRefused(frameOf(5), isOutputTooLarge)
    assert.deepEqual(
      [frameOf(2), Buffer.concat([one, one])].map((bytes) => isPortableLz4(bytes, content)),
      [true, false],
    )
  })

  it('is refused if it is cut, or if a block has too much content', () => {
    const frame = compress(Buffer.from('order 1, order 22, '.repeat(30)))
    for (let end = 1; end < frame.length; end++) assertRefused(frame.subarray(0, end))
    const large = compress(Buffer.alloc(100_000))
    assertRefused(Buffer.concat([frame.subarray(0, 7), large.subarray(7)]))
  })

  it('cannot refer to the content of an earlier one', () => {
    const header = compress(Buffer.from('a')).subarray(0, 7)
    // one literal, a match at this distance, and five literals
    const frameOf = (distance: number): Buffer =>
      Buffer.from([...header, 10, 0, 0, 0, 0x14, 97, distance, 0, 0x50, 1, 2, 3, 4, 5, 0, 0, 0, 0])
    assert.equal(decoded(frameOf(1)).length, 14)
    for (const distance of [0, 2]) assertRefused(frameOf(distance))
  })
})
