import assert from 'node:assert/strict'
import { test } from 'node:test'
import { PieceCache } from './piece-cache.ts'

const KIB = 1024

test('pieces of one response count its memory once, and until the last of them is evicted', () => {
  const cache = new PieceCache(150 * KIB)
  const kept = () => ['a 0', 'a 1', 'b 0', 'c 0'].filter((key) => cache.has(key))
  const response = Buffer.alloc(100 * KIB)
  cache.set('a 0', response.subarray(0, 99 * KIB))
  cache.set('a 1', response.subarray(99 * KIB))
  cache.set('b 0', Buffer.alloc(40 * KIB))
  assert.deepEqual(kept(), ['a 0', 'a 1', 'b 0'])
  cache.set('c 0', Buffer.alloc(40 * KIB))
  assert.deepEqual(kept(), ['b 0', 'c 0'])
})
