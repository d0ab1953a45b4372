import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { gzipSync } from 'node:zlib'
import { requiredCodec } from '../message/message-body.ts'
import { decompressRecords, decompressRecordsAsync } from './batch-compression.ts'
import type { BatchCompression } from './batch-layout.ts'

const CONTENT = Buffer.from('Kafka and RocketMQ '.repeat(400))

/** In the framing of snappy-java. */
function xerialOf(blocks: readonly Buffer[]): Buffer {
  const framed = blocks.map((block) => {
    const bytes = Buffer.concat([Buffer.alloc(4), requiredCodec('snappy').compress(block)])
    bytes.writeInt32BE(bytes.length - 4)
    return bytes
  })
  return Buffer.concat([Buffer.from('82534e41505059000000000100000001', 'hex'), ...framed])
}

/** A frame that does not state its size, as zstd-jni writes it, with one block of a repeated byte. */
function zstdRunOf(bytes: number): Buffer {
  const frame = Buffer.from('28b52ffd005800000061', 'hex')
  frame.writeUIntLE(bytes * 8 + 3, 6, 3)
  return frame
}

function samples(): [BatchCompression, Buffer][] {
  return [
    ['gzip', gzipSync(CONTENT)],
    ['snappy', xerialOf([CONTENT.subarray(0, 4000), CONTENT.subarray(4000)])],
    ...(['snappy', 'lz4', 'zstd'] as const).map((name): [BatchCompression, Buffer] => [
      name,
      requiredCodec(name).compress(CONTENT),
    ]),
  ]
}

describe('the compression of a batch', () => {
  it('is removed into memory that later batches do not change', () => {
    for (const [compression, bytes] of samples()) {
      const records = decompressRecords(compression, bytes, 2 ** 20)
      decompressRecords('lz4', requiredCodec('lz4').compress(Buffer.alloc(100)), 2 ** 20)
      assert.deepEqual(records, CONTENT)
    }
  })

  it('is removed up to the limit, and not beyond it', async () => {
    const tooLarge = { fault: 'tooLarge' }
    for (const [name, bytes] of samples()) {
      assert.deepEqual(decompressRecords(name, bytes, CONTENT.length), CONTENT, name)
      assert.deepEqual(await decompressRecordsAsync(name, bytes, CONTENT.length), CONTENT, name)
      assert.throws(() => decompressRecords(name, bytes, CONTENT.length - 1), tooLarge, name)
      await assert.rejects(decompressRecordsAsync(name, bytes, CONTENT.length - 1), tooLarge, name)
    }
    assert.deepEqual(decompressRecords('zstd', zstdRunOf(5000), 5000), Buffer.alloc(5000, 'a'))
    assert.throws(() => decompressRecords('zstd', zstdRunOf(5001), 5000), tooLarge)
    const empties = xerialOf(Array.from({ length: 20 }, () => Buffer.alloc(0)))
    assert.throws(() => decompressRecords('snappy', empties, 5000), tooLarge)
  })

  it('may have several frames or streams, which share the limit', () => {
    const tooLarge = { fault: 'tooLarge' }
    const skippable = Buffer.from('532a4d18020000000102', 'hex')
    const half = Buffer.alloc(20_000, 'a')
    const cases = [
      ['gzip', [gzipSync(half)]],
      ['snappy', [xerialOf([half])]],
      ['lz4', [skippable, requiredCodec('lz4').compress(half)]],
      ['zstd', [skippable, requiredCodec('zstd').compress(half)]],
      ['zstd', [zstdRunOf(half.length)]],
    ] as const
    for (const [name, frames] of cases) {
      const bytes = Buffer.concat([...frames, ...frames])
      assert.deepEqual(decompressRecords(name, bytes, 40_000), Buffer.concat([half, half]), name)
      assert.throws(() => decompressRecords(name, bytes, 39_999), tooLarge, name)
    }
    assert.throws(
      () => decompressRecords('zstd', Buffer.concat(Array(9).fill(zstdRunOf(1))), 40_000),
      tooLarge,
    )
  })

  it('never gives the whole content for data that is cut', () => {
    for (const [name, bytes] of samples()) {
      for (let end = 1; end < bytes.length; end++) {
        try {
          assert.ok(decompressRecords(name, bytes.subarray(0, end), 100_000).length < CONTENT.length)
        } catch (error) {
          assert.equal((error as { fault: unknown }).fault, 'invalid', `${name} ${end}: ${error}`)
        }
      }
    }
  })
})
