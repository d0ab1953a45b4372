import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { FaultyDisk } from '../../base/host/simulated/faulty-disk.ts'
import { CQ_ENTRY_BYTES } from '../../store/consume-queue/queue-entry.ts'
import { ENTRY_BYTES, LOG_OFFSET_AT } from '../../store/index/index-search.ts'
import { BatchStore, QUEUE_DIR } from '../../store/test-kit/test-batches.ts'
import { sortEarly, TestReclaim } from '../test-kit/test-reclaim.ts'

const PATH = `${QUEUE_DIR}/${'0'.repeat(20)}`
const OPTIONS = { queueFileBytes: 20_000 }

/** Flips a bit in the log offset of an entry. */
function flipped(disk: FaultyDisk, { bit, slot }: { bit: number; slot: number }): FaultyDisk {
  const image = disk.copy().afterProcessKill()
  image.corrupt(PATH, slot * CQ_ENTRY_BYTES + 7 - (bit >> 3), 1 << (bit & 7))
  return image
}

/** Returns a store whose log has lost the first records of its queue. See `BatchStore.add` for their counts. */
async function afterExpiry(counts: readonly number[]): Promise<BatchStore> {
  const first = new TestReclaim(OPTIONS)
  first.topic('T')
  await first.clock.advanceUntilSettled(first.test.close(), 10_000)
  const { settings } = first.store
  const filled = new BatchStore(first.disk.afterProcessKill(), settings)
  await filled.add(counts)
  const end = filled.queue.maxOffset
  const run = new TestReclaim(OPTIONS, { disk: await filled.stop(), nowMs: filled.host.clock.nowMs() })
  run.test.broker.retained.starts.raise('T', new Map([[0, end]]))
  await sortEarly(run.test)
  await run.clock.advanceUntilSettled(run.test.close(), 10_000)
  return new BatchStore(run.disk.afterProcessKill(), settings)
}

const singles = (count: number): number[] => new Array<number>(count).fill(0)
const bitsOf = (value: number): number[] => [...singles(30).keys()].filter((bit) => (value >> bit) & 1)

describe('the start of a queue', () => {
  for (const deadCount of [0, 256])
    it(`stays if a bit flips in the first live entry after ${deadCount} dead ones`, async () => {
      const test = await afterExpiry(singles(deadCount))
      const stored = await test.add(singles(3))
      const disk = await test.stop()
      for (const bit of bitsOf(stored[0]?.physicalOffset ?? assert.fail()).slice(-3)) {
        const image = flipped(disk, { bit, slot: deadCount > 0 ? 2 : 0 })
        await new BatchStore(image, test.store.settings).expect(stored, deadCount + 3, `bit ${bit}`)
      }
    })

  it('stays if a flipped bit moves the last dead batch over live offsets [sweep]', async () => {
    const test = await afterExpiry([...singles(251), 5])
    assert.equal(test.queue.entries.slotOf(255), 1)
    const stored = await test.add([8, 0, 0, 0])
    const disk = await test.stop()
    disk.corrupt(PATH, 35, 4)
    await new BatchStore(disk, test.store.settings).expect(stored, 267)
  })

  // after one offset of the batch, the file continues with plain entries
  for (const [firstCount, counts] of [
    [10, [2, 2, 8]],
    [10, singles(6)],
    [9, singles(1)],
  ] as const)
    it(`stays before ${counts} if that batch begins in a deleted file`, async () => {
      const test = await afterExpiry([firstCount, ...new Array<number>(32).fill(31)])
      assert.equal(test.queue.files.firstOffset, OPTIONS.queueFileBytes)
      const stored = await test.add(counts)
      const { files, maxOffset } = test.queue
      const disk = await test.stop()
      for (const [at, bit] of [
        [15, 1],
        [15, 8],
        [15, 32],
        [39, 1],
      ] as const) {
        const image = disk.copy().afterProcessKill()
        image.corrupt(files.pathOf(OPTIONS.queueFileBytes), at, bit)
        const damaged = new BatchStore(image, test.store.settings)
        await damaged.expect(stored, maxOffset, `bit ${bit}`)
        await new BatchStore(await damaged.stop(), test.store.settings).expect(
          stored,
          maxOffset,
          `again ${bit}`,
        )
      }
    })

  it('follows an offset that has expired on another replica, in a queue with batches [sweep]', async () => {
    const test = await afterExpiry([0, 5])
    assert.ok(test.store.queues.continueAt(test.queue, { queueOffset: 7, lastRecordAt: 0 }))
    await test.add(singles(2))
    assert.equal(new BatchStore(await test.stop(), test.store.settings).queue.logStart, 7)
  })
})

describe('a cut of the log', () => {
  for (const deadCount of [0, 256])
    it(`ends a queue with ${deadCount} dead entries at its last record, if a bit has flipped`, async () => {
      const test = await afterExpiry(singles(deadCount))
      const stored = await test.add(singles(8))
      // the recovery must not read the records of the queue anyway
      const pad = async (count: number): Promise<void> => {
        for (let i = 0; i < count; i++) await test.send({ topic: 'other', body: 'x'.repeat(5000) })
      }
      await pad(2)
      const { log, settings } = test.store
      const endsAt = log.end
      await pad(10)
      const [cutOff] = await test.add(singles(3))
      const disk = await test.stop()
      const highest = bitsOf(cutOff?.physicalOffset ?? assert.fail()).at(-1) ?? assert.fail()
      const flips = [
        [4, 32],
        [7, 32],
        [7, 16],
        [8, highest],
      ] as const
      for (const [index, bit] of flips) {
        const image = flipped(disk, { bit, slot: index + (deadCount > 0 ? 2 : 0) })
        const cut = await new BatchStore(image, { ...settings, endsAt }).stop()
        await new BatchStore(cut, settings).expect(stored, deadCount + 8, `bit ${bit} of entry ${index}`)
      }
    })
})

describe('the first live entry of the key index', () => {
  for (const isPacked of [false, true])
    it(`is restored if a flipped bit makes it seem dead${isPacked ? ' before a packing' : ''}`, async () => {
      const run = new TestReclaim({ index: { slotCount: 50, entryCount: 10_000 }, fileBytes: 0xc000 })
      const { clock, disk, store, test } = run
      const index = store.index ?? assert.fail()
      run.topic('orders')
      await run.send('orders', 100)
      test.put({ topic: 'orders', body: Buffer.alloc(30_000), properties: { UNIQ_KEY: 'first' } })
      await run.send('orders', 2)
      index.endFileAbove(0)
      await clock.advance(61_000)
      await clock.advanceUntilSettled(store.log.files.deleteFirst(), 10_000)
      assert.equal(store.log.minOffset, 0xc000)
      const { nextEntry, path } = index.files[0] ?? assert.fail()
      const entriesAt = (disk.statSync(path)?.sizeBytes ?? assert.fail()) - 10_000 * ENTRY_BYTES
      disk.corrupt(path, entriesAt + (nextEntry - 7) * ENTRY_BYTES + LOG_OFFSET_AT + 6, 0x40)
      const query = {
        topic: 'orders',
        key: 'first',
        isUniqueKey: true,
        countMax: 9,
        beginMs: 0,
        endMs: 2 ** 50,
      }
      const countFound = async (): Promise<number> =>
        (await clock.advanceUntilSettled(test.broker.messages.byKey(query), 10_000)).length
      assert.equal(await countFound(), 0)
      if (isPacked) {
        await clock.advanceUntilSettled(index.pack(store.log.minOffset, 0), 10_000)
        assert.ok(index.entryBytes < 10 * ENTRY_BYTES)
      }
      await clock.advanceUntilSettled(store.scrubber.runPass(), 100_000)
      await clock.advance(31_000)
      assert.equal(await countFound(), 1)
    })
})
