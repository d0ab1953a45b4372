import assert from 'node:assert/strict'
import { it } from 'node:test'
import { SeededRandom } from '../simulated/seeded-random.ts'
import { lz4Frames } from './lz4-frame.ts'
import { optionalCodec } from './optional-codecs.ts'

const lz4 = optionalCodec('lz4')
const skip = lz4 === undefined
const compressed = (bytes: Buffer): Buffer => lz4?.compress(bytes) ?? bytes
const lz4ContentBytes = (bytes: Buffer): number =>
  [...lz4Frames(bytes)].reduce((sum, { contentBytes }) => sum + contentBytes, 0)

it('lz4Frames returns the size of the content, also of several frames', { skip }, () => {
  const noise = new SeededRandom(1).bytes(70_000)
  const text = Buffer.from(Array.from({ length: 30_000 }, (_, i) => i * i).join())
  const contents = [Buffer.from('a'), Buffer.alloc(5_000_000), noise, text, Buffer.concat([noise, text])]
  for (const content of contents) assert.equal(lz4ContentBytes(compressed(content)), content.length)
  assert.equal(lz4ContentBytes(Buffer.concat(contents.map(compressed))), Buffer.concat(contents).length)
})

it('lz4Frames refuses a frame that is cut at any byte', { skip }, () => {
  const frame = compressed(Buffer.from('RocketMQ '.repeat(60)))
  for (let end = 1; end < frame.length; end++)
    assert.throws(() => lz4ContentBytes(frame.subarray(0, end)), /unexpected end/)
})

it('the LZ4 codec refuses too much content before it decompresses anything', { skip }, () => {
  const frame = compressed(Buffer.alloc(100_000))
  // the package would report the wrong checksum of the header
  frame.writeUInt8(frame.readUInt8(6) ^ 1, 6)
  assert.throws(() => lz4?.decompress(frame, 99_999), /100000 bytes, more than the limit of 99999/)
})
