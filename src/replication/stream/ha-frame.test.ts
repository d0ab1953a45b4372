import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FRAME_HEAD_BYTES, HaFrameReader, putFrameHead } from './ha-frame.ts'

const LARGE = 1024 * 1024

function controlFrame(kind: number, bytes: number): Buffer {
  const frame = Buffer.alloc(FRAME_HEAD_BYTES + bytes)
  putFrameHead(frame, 0, -kind, bytes)
  return frame
}

function readerInto(sizes: number[]): HaFrameReader {
  return new HaFrameReader({
    log: () => assert.fail('no log was sent'),
    heartbeat: () => assert.fail('no heartbeat was sent'),
    frameEnd: () => assert.fail('no log was sent'),
    control: (_kind, content) => sizes.push(content.length),
  })
}

describe('control frames of a master', () => {
  it('are refused by their head if the first one is large', () => {
    const sizes: number[] = []
    const head = controlFrame(1, LARGE).subarray(0, FRAME_HEAD_BYTES)
    assert.throws(() => readerInto(sizes).consume(head), /the master sent a frame of 1048576 bytes/)
    assert.deepEqual(sizes, [])
  })

  it('can be large after the first one', () => {
    const sizes: number[] = []
    const reader = readerInto(sizes)
    reader.consume(controlFrame(1, 100))
    reader.consume(controlFrame(2, LARGE))
    assert.deepEqual(sizes, [100, LARGE])
  })
})
