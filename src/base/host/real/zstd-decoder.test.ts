import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SeededRandom } from '../simulated/seeded-random.ts'
import { type OptionalCodec, optionalCodec } from './optional-codecs.ts'
import { ZstdDecoder } from './zstd-decoder.ts'

// Node.js 20 has no zstd, so there these tests cover the package.
const codec = optionalCodec('zstd') as Required<OptionalCodec>

/** Like the frames of Java's clients, this one does not state its size. */
const STREAMED = Buffer.from('28b52ffd005884000048526f636b65744d5120010010589523010000', 'hex')

function attempt<Result>(work: () => Result): Result | undefined {
  try {
    return work()
  } catch {
    // Damaged data has no content.
    return undefined
  }
}

describe('decompressing zstd into a given buffer', () => {
  it('gives what the general way gives or nothing, also after damaged frames', () => {
    const [random, target] = [new SeededRandom(1), Buffer.alloc(64 * 1024)]
    for (let round = 0; round < 400; round++) {
      const text = Array.from({ length: random.u32() % 500 }, () => `order ${random.u32() % 99}`).join()
      const frame = Buffer.from(round % 8 < 2 ? STREAMED : codec.compress(Buffer.from(text)))
      const isChanged = round % 2 === 1
      if (isChanged) frame[4 + (random.u32() % (frame.length - 4))] = random.u32() % 256
      const size = attempt(() => codec.decompressInto(frame, target))
      if (isChanged && size === undefined) continue
      assert.notEqual(size, undefined, `round ${round}`)
      assert.deepEqual(target.subarray(0, size), codec.decompress(frame, 1 << 20), `round ${round}`)
    }
  })

  it('gives nothing for too much content or for two frames, and then continues', () => {
    const content = codec.decompress(STREAMED, 1 << 20)
    const target = Buffer.alloc(4 * content.length)
    assert.equal(codec.decompressInto(STREAMED, target.subarray(0, content.length - 1)), undefined)
    assert.equal(codec.decompressInto(Buffer.concat([STREAMED, STREAMED]), target), undefined)
    assert.deepEqual(target.subarray(0, codec.decompressInto(STREAMED, target)), content)
  })

  it('gives nothing if the streams of Node.js lack the fields', () => {
    const decoder = new ZstdDecoder(() => ({ destroyed: false, on() {}, destroy() {} }))
    assert.equal(decoder.decompressInto(STREAMED, Buffer.alloc(1024)), undefined)
  })
})
