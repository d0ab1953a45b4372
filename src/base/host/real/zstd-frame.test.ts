import assert from 'node:assert/strict'
import { it } from 'node:test'
import { zstdFrames } from './zstd-frame.ts'

const frames = {
  'a stream of RocketMQ': '28b52ffd005884000048526f636b65744d5120010010589523010000',
  'one segment with a checksum': '28b52ffd2401090000615b6e8ca9',
  'a repeated byte': '28b52ffd200a53000061',
}

it('a frame of Zstandard is cut if any byte is missing at its end', () => {
  for (const [name, hex] of Object.entries(frames)) {
    const frame = Buffer.from(hex, 'hex')
    assert.deepEqual([...zstdFrames(frame)], [frame], name)
    for (let end = 0; end < frame.length; end++)
      assert.throws(() => [...zstdFrames(frame.subarray(0, end))], /unexpected end/, `${name}, ${end}`)
  }
})
