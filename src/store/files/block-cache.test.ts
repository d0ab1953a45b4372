import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { BlockCache } from './block-cache.ts'

const BYTES = 10

async function loaded(cache: BlockCache, ...keys: number[]): Promise<void> {
  for (const key of keys) await cache.load(key, BYTES, async (target) => target.fill(key).length)
}

describe('BlockCache', () => {
  it('keeps the most recently used blocks and drops the others', async () => {
    const cache = new BlockCache(2 * BYTES)
    await loaded(cache, 1, 2)
    assert.equal(cache.find(1)?.buffer[0], 1)
    await loaded(cache, 3)
    assert.deepEqual([cache.has(1), cache.has(2), cache.has(3)], [true, false, true])
    assert.equal(cache.bytes, 2 * BYTES)
  })

  it('keeps small blocks up to a third of its size while large ones pass through it', () => {
    const [small, large] = [4096, 128 * 1024]
    const cache = new BlockCache(3 * large)
    const keys = Array.from({ length: 40 }, (_, index) => index)
    for (const key of keys) cache.loadSync(key, small, () => small)
    for (const key of keys) cache.loadSync(100 + key, large, () => large)
    assert.deepEqual(
      keys.filter((key) => cache.has(key)),
      keys.slice(8),
    )
    assert.equal(cache.bytes, 3 * large)
  })

  it('does not return the last block found after it was dropped', async () => {
    const cache = new BlockCache(BYTES)
    await loaded(cache, 1)
    assert.ok(cache.find(1))
    await loaded(cache, 2)
    assert.equal(cache.find(1), undefined)
    assert.ok(cache.find(2))
    cache.clear()
    assert.equal(cache.find(2), undefined)
  })

  it('returns the newer bytes of a block that was read again', async () => {
    const cache = new BlockCache(BYTES)
    await cache.load(1, BYTES, async () => 4)
    assert.equal(cache.find(1)?.bytes, 4)
    await cache.load(1, BYTES, async () => 8)
    assert.equal(cache.find(1)?.bytes, 8)
  })

  it('reads a block synchronously', () => {
    const cache = new BlockCache(BYTES)
    const block = cache.loadSync(1, BYTES, (target) => target.fill(7).length)
    assert.deepEqual([block.bytes, block.buffer[BYTES - 1]], [BYTES, 7])
    assert.equal(cache.find(1), block)
  })

  it('keeps the blocks found by a read intact until the next read begins', () => {
    const cache = new BlockCache(BYTES)
    const found = [1, 2, 3].map((key) => cache.loadSync(key, BYTES, (target) => target.fill(key).length))
    assert.deepEqual(
      found.map(({ buffer }) => buffer[0]),
      [1, 2, 3],
    )
  })

  it('reuses the memory of a dropped block of the same size', async () => {
    const cache = new BlockCache(2 * BYTES)
    await cache.load(1, BYTES, async () => BYTES)
    const first = cache.find(1)?.buffer
    await cache.load(2, 2 * BYTES, async () => 2 * BYTES)
    assert.equal(cache.find(1), undefined)
    assert.notEqual(cache.find(2)?.buffer, first)
    cache.begin()
    await cache.load(3, BYTES, async () => BYTES)
    assert.equal(cache.find(3)?.buffer, first)
  })

  it('reads a block once for concurrent loads', async () => {
    const cache = new BlockCache(BYTES)
    let reads = 0
    const read = async (): Promise<number> => ++reads
    await Promise.all([cache.load(1, BYTES, read), cache.load(1, BYTES, read)])
    assert.equal(reads, 1)
  })
})
