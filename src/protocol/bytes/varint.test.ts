import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { putVarint, VarintReader, varintBytes } from './varint.ts'

function readerOf(hex: string): VarintReader {
  return new VarintReader().begin(Buffer.from(hex, 'hex'), 0, hex.length / 2)
}

describe('varints', () => {
  it('are written and read as in Kafka', () => {
    const samples = {
      '00': 0,
      '01': -1,
      '7e': 63,
      '7f': -64,
      '8001': 64,
      feffffff0f: 2 ** 31 - 1,
      ffffffff0f: -(2 ** 31),
    }
    for (const [hex, value] of Object.entries(samples)) {
      const bytes = Buffer.alloc(varintBytes(value))
      assert.equal(putVarint(bytes, 0, value), bytes.length)
      assert.deepEqual(
        [bytes.toString('hex'), readerOf(hex).varint(), readerOf(hex).varlong()],
        [hex, value, value],
      )
    }
    assert.equal(readerOf('ffffffffff3f').varlong(), -(2 ** 40))
  })

  it('are damaged if they are cut or too long, and so is a field', () => {
    for (const hex of ['', '80', '808080808000', '04ff', '03']) {
      const reader = readerOf(hex)
      reader.field(-1)
      assert.deepEqual([reader.isDamaged, reader.at], [true, reader.end], hex)
    }
  })
})
