import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { decodeEnvelope, decodeOffsets, encodeEnvelope, encodeOffsets } from './envelope.ts'

const head = { term: 2 ** 33, position: { index: 2 ** 35, term: 7 }, bytes: Buffer.from('engine') }
const message = { ...head, to: 1, entryCount: 1, kind: 'append' } as const

describe('the envelope of a message between members', () => {
  it('has its kind, its positions and what is beside it', () => {
    for (const kind of ['append', 'snapshot', 'vote', 'timeoutNow', 'other'] as const) {
      const parts = encodeEnvelope({ ...message, kind }, 2 ** 41, [Buffer.from('be'), Buffer.from('side')])
      assert.deepEqual(decodeEnvelope(Buffer.concat(parts)), {
        ...head,
        kind,
        logFrom: 2 ** 41,
        beside: Buffer.from('beside'),
      })
    }
  })

  it('is refused if it is cut at any byte, or has an unknown kind or a negative size', () => {
    const bytes = Buffer.concat(encodeEnvelope(message, 0, []))
    const bad = [...bytes.keys()].map((end) => bytes.subarray(0, end))
    bad.push(Buffer.from(bytes).fill(5, 0, 1), Buffer.from(bytes).fill(0xff, 33, 37))
    for (const each of bad) assert.throws(() => decodeEnvelope(each), { kind: 'badFrame' })
  })
})

describe('the offsets of a request for the log', () => {
  it('are read with what follows, unless they are cut', () => {
    const bytes = Buffer.concat([encodeOffsets(2 ** 40, 3), Buffer.from('log')])
    assert.deepEqual(decodeOffsets(bytes), [2 ** 40, 3, Buffer.from('log')])
    for (let end = 0; end < 16; end++)
      assert.throws(() => decodeOffsets(bytes.subarray(0, end)), { kind: 'badFrame' })
  })
})
