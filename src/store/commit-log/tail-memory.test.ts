import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SlabAllocator } from '../../base/slabs.ts'
import { TailMemory } from './tail-memory.ts'

/** Creates a memory with room for two chunks of 1024 bytes, and with `count` full chunks that are not durable. */
function withUnsaved(count: number): TailMemory {
  const tail = new TailMemory(2048)
  for (let index = 0; index < count; index++) tail.begin(1024 * index, 100, 0).used = 1024
  return tail
}

describe('TailMemory', () => {
  it('keeps all chunks that are not durable, and drops the excess once they are', () => {
    const tail = withUnsaved(5)
    assert.equal(tail.bytes, 5 * 1024)
    tail.onSynced(1500)
    assert.deepEqual([tail.bytes, tail.find(1023), tail.find(1024)?.base], [4 * 1024, undefined, 1024])
    tail.onSynced(5 * 1024)
    assert.equal(tail.bytes, 2048)
    assert.equal(tail.find(3 * 1024)?.base, 3 * 1024)
  })

  it('frees the slabs of a burst of large messages, and keeps the newest of these', () => {
    const bytes = 4_000_000
    const freed = new Set<object>()
    const tail = new TailMemory(3 * bytes, new SlabAllocator((slab) => freed.add(slab)))
    for (let index = 0; index < 17; index++) {
      const chunk = tail.begin(index * bytes, bytes, 0)
      chunk.used = chunk.buffer.fill(index).length
    }
    tail.onSynced(16 * bytes)
    assert.equal(freed.size, 0)
    tail.onSynced(17 * bytes)
    assert.deepEqual([freed.size, tail.bytes], [2, 3 * bytes])
    for (const index of [14, 15, 16])
      assert(tail.find(index * bytes)?.buffer.equals(Buffer.alloc(bytes, index)))
  })

  it('reuses all chunks while more bytes wait for a datasync, and only a few after the last one', () => {
    const reusedAfter = (durableEnd: number): number => {
      const tail = withUnsaved(60)
      const before = new Set(tail.between(0, 60 * 1024).map(({ buffer }) => buffer))
      tail.onSynced(durableEnd)
      const later = Array.from({ length: 60 }, (_, index) => tail.begin(1024 * (60 + index), 100, 0))
      return later.filter(({ buffer }) => before.has(buffer)).length
    }
    assert.equal(reusedAfter(50 * 1024), 50)
    assert.equal(reusedAfter(60 * 1024), 16)
  })

  it('does not begin a chunk in the memory that it drops for it, which a copy may be read from', () => {
    const tail = withUnsaved(2)
    const source = tail.find(0)
    const { buffer } = tail.begin(2048, 100, 2048)
    assert.equal(tail.find(0), undefined)
    assert.ok(buffer !== source?.buffer)
  })

  it('keeps the chunk in use, even if it is too large', () => {
    const tail = withUnsaved(1)
    const newest = tail.begin(1024, 10_000, 0)
    newest.used = 10
    tail.onSynced(1034)
    assert.equal(tail.newest, newest)
    assert.equal(tail.bytes, 10_000)
  })
})
