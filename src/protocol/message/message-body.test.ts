import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { optionalCodec } from '../../base/host/real/optional-codecs.ts'
import { COMPRESSION_FLAGS, compressBody, decompressBody } from './message-body.ts'

/** Zstandard requires Node.js 22.15 or a package. */
const here = (['zlib', 'lz4', 'zstd'] as const).filter((name) => name !== 'zstd' || optionalCodec('zstd'))

const TEXT = 'RocketMQ '.repeat(60)

/** Compressed texts from the compressors of rocketmq-common 5.5.0. */
const byJava = {
  zlib: '785e0bca4fce4e2df10d54081a658c32501900f515bce9',
  lz4: '04224d18607073140000009f526f636b65744d51200900fffc5065744d512000000000',
  zstd: '28b52ffd005884000048526f636b65744d5120010010589523010000',
}

describe('message body', () => {
  for (const compression of here) {
    it(`decompresses what it has compressed with ${compression}`, () => {
      const body = Buffer.alloc(10_000, 'abc')
      const compressed = compressBody(body, compression)
      assert(compressed.length < 500)
      assert.deepEqual(decompressBody(compressed, COMPRESSION_FLAGS[compression], body.length), body)
    })

    it(`decompresses bodies of Java clients with ${compression}`, () => {
      const bytes = Buffer.from(byJava[compression], 'hex')
      assert.equal(decompressBody(bytes, COMPRESSION_FLAGS[compression], 1000).toString(), TEXT)
    })

    it(`rejects bodies above the limit and invalid ${compression} data`, () => {
      const flag = COMPRESSION_FLAGS[compression]
      const bomb = compressBody(Buffer.alloc(10_000_000), compression)
      assert.throws(() => decompressBody(bomb, flag, 1_000_000), { kind: 'badRecord' })
      assert.throws(() => decompressBody(Buffer.from('plain'), flag, 100), { kind: 'badRecord' })
      assert.throws(() => decompressBody(bomb.subarray(0, 50), flag, 20_000_000), { kind: 'badRecord' })
    })
  }

  it('names the missing package for an unavailable codec', { skip: here.includes('zstd') }, () => {
    assert.throws(() => compressBody(Buffer.alloc(10_000), 'zstd'), {
      kind: 'notSupported',
      message: 'zstd compression requires Node.js 22.15 or the package @bokuweb/zstd-wasm',
    })
  })
})
