import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MemoryDisk } from '../../base/host/simulated/memory-disk.ts'
import { SeededRandom } from '../../base/host/simulated/seeded-random.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import type { Disk } from '../../base/host.ts'
import { IndexFile } from './index-file.ts'

const START_MS = 1_000_000
const storedMsOf = (physicalOffset: number): number => START_MS + Math.floor(physicalOffset / 10)
const storedMsAt = async (physicalOffset: number): Promise<number> => storedMsOf(physicalOffset)

/** An index of ten messages per millisecond. The offset of a message is its place in `hashes`. */
function indexOf(hashes: readonly number[]): { file: IndexFile; reads: { count: number } } {
  const disk: Disk = new MemoryDisk({ clock: new VirtualClock(0) })
  const reads = { count: 0 }
  const open = disk.openSync.bind(disk)
  disk.openSync = (path, mode) => {
    const file = open(path, mode)
    file.read = async (target, position) => {
      reads.count++
      return file.readSync(target, position)
    }
    return file
  }
  const file = IndexFile.create(disk, '/index', { slotCount: 7, entryCount: hashes.length + 1 }, undefined)
  for (const [offset, hash] of hashes.entries()) file.put(hash, offset, storedMsOf(offset))
  return { file, reads }
}

describe('a search in an index file', () => {
  it('finds a frequent key in an earlier period with few reads, also in the middle of a second', async () => {
    const { file, reads } = indexOf(Array.from({ length: 400_000 }, (_, offset) => (offset < 100 ? 1 : 2)))
    for (const [endMs, expected] of [
      [5, []],
      [10, [109, 108, 107]],
      [1500, [15_009, 15_008, 15_007]],
    ] as const) {
      reads.count = 0
      const hits = await file.select(2, { beginMs: 0, endMs: START_MS + endMs, storedMsAt }, 3)
      assert.deepEqual(
        hits.map(({ physicalOffset }) => physicalOffset),
        expected,
      )
      assert.ok(reads.count < 90, `${reads.count} reads`)
    }
  })

  it('agrees with a look at all entries, for frequent and rare keys that share slots [sweep]', async () => {
    const random = new SeededRandom(1)
    const hashes = Array.from({ length: 40_000 }, (_, offset) => {
      const chance = random.u32() % 1000
      if (chance === 0) return random.u32() % 14
      return offset > 30_000 ? 3 : 7 * (chance % 2)
    })
    const { file } = indexOf(hashes)
    for (let round = 0; round < 140; round++) {
      const hash = round % 14
      const beginMs = START_MS + (random.u32() % 4) * 1000
      const endMs = beginMs + (random.u32() % 2500)
      const hits = await file.select(hash, { beginMs, endMs, storedMsAt }, 20)
      const isMeant = (at: number): boolean =>
        hashes[at] === hash && storedMsOf(at) >= beginMs && storedMsOf(at) <= endMs
      assert.deepEqual(
        hits.map(({ physicalOffset }) => physicalOffset),
        [...hashes.keys()].filter(isMeant).slice(-20).reverse(),
      )
    }
  })
})
