import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FrameReader } from './frame.ts'

describe('the first bytes of another protocol', () => {
  it('are named in the error', () => {
    for (const [start, text] of [
      ['\x16\x03\x01\x02\x00\x01\x00\x01', /uses TLS/],
      ['GET /metrics HTTP/1.1', /uses HTTP,/],
      ['PRI * HTTP/2.0', /gRPC/],
      ['\x00\x00\x00\x24\x00\x12\x00\x03', /kafkaListenPort/],
      ['something else', /invalid frame/],
    ] as const) {
      const reader = new FrameReader()
      reader.push(Buffer.from(start, 'latin1'))
      assert.throws(() => reader.next(), text)
    }
  })
})
