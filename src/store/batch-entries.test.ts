import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { MessageSysFlag } from '../protocol/message/sys-flag.ts'
import { ANY_TAG, CQ_ENTRY_BYTES } from './consume-queue/queue-entry.ts'
import { restoreEntry } from './damage/restore-entry.ts'
import { deleteBelow } from './files/delete-below.ts'
import { GROUP_ENTRIES } from './files/entry-checksums.ts'
import { offsetName } from './files/file-sequence.ts'
import { entryBytes } from './sizes/entry-bytes.ts'
import { StoreInspector } from './store-inspector.ts'
import { BatchStore, endAfter, MIXED, QUEUE_DIR, withoutQueues } from './test-kit/test-batches.ts'
import { testHost } from './test-kit/test-store.ts'
import { overwrite } from './test-kit/test-tagged.ts'

const LARGE_FILES = { commitLogFileBytes: 1024 * 1024, consumeQueueFileBytes: 20_000 * CQ_ENTRY_BYTES }
const SMALL_LOG = { commitLogFileBytes: 1024 }

describe('A queue with batches', () => {
  it('finds the entry of each offset, in memory and in its files', async () => {
    const test = new BatchStore()
    const stored = await test.add(MIXED)
    test.expectEntries(stored)
    const again = new BatchStore(await test.stop())
    again.expectEntries(stored.toReversed())
    const { search } = again.store
    assert.deepEqual(await search.entry(again.queue, 300), again.queue.entrySync(300))
    const end = endAfter(stored)
    assert.equal(await entryBytes(again.store.log.files, again.queue, { from: 0, end }), again.store.log.end)
    const { queues } = new StoreInspector(testHost(await again.stop()), '/store').inspect()
    const counts = { messages: end, minOffset: 0, maxOffset: end - 1, holes: 0, wrongEntries: 0 }
    assert.deepEqual(queues, [{ topic: 'T', queueId: 0, ...counts }])
  })

  it('has one entry for each batch, and reads them in blocks [sweep]', async (t) => {
    const counts = Array.from({ length: 2000 }, (_, n) => 1 + (n % 5))
    const { disk, stored } = await BatchStore.stopped(counts, LARGE_FILES)
    const test = new BatchStore(disk, LARGE_FILES)
    assert.equal(test.queue.localStart, 0)
    const reads = [t.mock.method(test.queue.files, 'read'), t.mock.method(test.queue.files, 'readSync')]
    await test.expect(stored, 6000)
    const readCount = reads.reduce((sum, read) => sum + read.mock.callCount(), 0)
    assert(readCount <= 3 * (counts.length / GROUP_ENTRIES), 'three reads for each block')
    assert.equal(test.disk.dataEndSync(`${QUEUE_DIR}/${offsetName(0)}`, 0), 2000 * CQ_ENTRY_BYTES)
  })

  it('takes a record for a batch only with the flag and a valid count', async () => {
    const test = new BatchStore()
    await test.send({ topic: 'T', properties: { INNER_NUM: '4' } })
    const sysFlag = MessageSysFlag.INNER_BATCH
    for (const INNER_NUM of ['', '0', '-3', '2x', '99999999999'])
      await test.send({ topic: 'T', sysFlag, properties: { INNER_NUM } })
    await test.send({ topic: 'T', sysFlag, properties: { MY_INNER_NUM: '4' } })
    assert.throws(() => test.append({ topic: 'T', count: 500 }), { kind: 'messageIllegal' })
    assert.deepEqual([test.queue.nextOffset, new BatchStore(test.disk).queue.maxOffset], [7, 7])
  })

  it('takes back the offsets of a failed write', async () => {
    const test = new BatchStore()
    await test.add([5])
    test.disk.fail(({ kind, path }) => kind === 'write' && path.includes('/commitlog/'), 'EIO')
    assert.deepEqual(await test.add([7, 0, 3]), [])
    assert.equal(test.queue.nextOffset, 5)
  })

  it('is the same in a copy of the log', async () => {
    const [source, copy] = [new BatchStore(), new BatchStore()]
    const stored = await source.add(MIXED)
    const bytes = Buffer.alloc(source.store.log.end)
    source.store.log.files.readSync(bytes, 0)
    copy.store.copyLog().append(bytes)
    await copy.host.clock.settle()
    await copy.expect(stored, endAfter(stored))
  })

  it('continues after a cut of the log [sweep]', async () => {
    const { disk, stored } = await BatchStore.stopped()
    for (const kept of [2, 3, 31, 32, 71]) {
      const test = new BatchStore(disk, { endsAt: stored[kept]?.physicalOffset ?? 0 })
      assert.equal(test.queue.maxOffset, stored[kept]?.queueOffset)
      const all = [...stored.slice(0, kept), ...(await test.add([0, 9, 0]))]
      await new BatchStore(await test.stop()).expect(all, endAfter(all), `${kept}`)
    }
  })

  it('deletes expired files, and keeps its offsets in a rebuild', async () => {
    const test = new BatchStore(undefined, SMALL_LOG)
    const stored = await test.add([...MIXED, 90, 90, 0])
    await test.host.clock.advance(30_000)
    test.host.clock.pass(73 * 3_600_000)
    await test.host.clock.advance(1)
    await test.finish(test.store.deleteExpired())
    const kept = stored.filter(({ physicalOffset }) => physicalOffset >= test.store.log.minOffset)
    assert(test.queue.files.firstOffset > 0)
    await test.expect(kept, endAfter(stored))
    await new BatchStore(withoutQueues(await test.stop()), SMALL_LOG).expect(kept, endAfter(stored))
  })

  it('is built from the log in a RocketMQ store with BatchCQ topics', async () => {
    const test = new BatchStore(undefined, SMALL_LOG)
    const stored = await test.add([4, 0, 6])
    for (let n = 0; n < 5; n++) await test.send({ topic: 'other', body: 'x'.repeat(800) })
    const disk = await test.stop()
    for (const dir of ['/store/ternmq', '/store/consumequeue/T']) deleteBelow(disk, dir)
    disk.mkdirSync('/store/batchconsumequeue/T/0')
    await new BatchStore(disk, SMALL_LOG).expect(stored, 11)

    // after their expiry, only RocketMQ's entry shows the end
    const entries = Buffer.alloc(3 * 46)
    entries.writeInt32BE(120, 8)
    entries.writeBigInt64BE(5n, 28)
    entries.writeInt16BE(6, 36)
    const expired = disk.afterProcessKill()
    overwrite(expired, `/store/batchconsumequeue/T/0/${offsetName(0)}`, 0, entries)
    expired.unlinkSync(`/store/commitlog/${offsetName(0)}`)
    await new BatchStore(await new BatchStore(expired, SMALL_LOG).stop(), SMALL_LOG).expect([], 11)
  })

  it('keeps its offsets in a rebuild after the batches of a Java master have expired', async () => {
    const test = new BatchStore(undefined, SMALL_LOG)
    for (let n = 0; n < 3; n++) await test.send({ topic: 'T', count: 800, body: 'x'.repeat(800) })
    await test.send({ topic: 'T', body: 'last'.repeat(100) })
    await test.host.clock.advance(30_000)
    test.host.clock.pass(73 * 3_600_000)
    await test.host.clock.advance(1)
    await test.finish(test.store.deleteExpired())
    assert.deepEqual([test.queue.localStart, test.store.features.state.used], [2400, []])
    const next = new BatchStore(withoutQueues(await test.stop()), { ...SMALL_LOG, isRebuild: true })
    assert(next.store.queues.hasBatches)
    await next.expect([{ queueOffset: 2400, count: 1, physicalOffset: 3072 }], 2401)
  })

  it('is repaired on a full disk, and saved when there is space', async () => {
    const { disk, stored } = await BatchStore.stopped(Array(30).fill(60), LARGE_FILES)
    const path = `${QUEUE_DIR}/${offsetName(0)}`
    overwrite(disk, path, 3 * CQ_ENTRY_BYTES, Buffer.alloc(2 * CQ_ENTRY_BYTES))
    const test = new BatchStore(disk, LARGE_FILES)
    const { freeBytes, totalBytes } = test.disk.space('/store')
    test.disk.capacityBytes = totalBytes - freeBytes
    await test.expect(stored, 1800)
    assert.equal(test.disk.dataEndSync(path, 0), 30 * CQ_ENTRY_BYTES)
    test.disk.capacityBytes = totalBytes
    await new BatchStore(test.disk.copy(), LARGE_FILES).expect(stored, 1800)
    await test.host.clock.advance(2000)
    stored.push(...(await test.add([5, 0])))
    new BatchStore(await test.stop(), LARGE_FILES).expectEntries(stored)
  })

  it('loads dropped entries from the log after a failed sync', async () => {
    const test = new BatchStore()
    const stored = await test.add(MIXED)
    await test.host.clock.advance(600)
    test.queue.flush()
    test.queue.tail.keepLast(3)
    assert(test.queue.syncedOffset < test.queue.tail.from)
    test.store.queues.writes.rewriteUnsynced(test.queue)
    assert.equal(test.queue.tail.from, 0)
    new BatchStore(await test.stop()).expectEntries(stored)
  })

  it('replaces placeholders and wrong counts with the entries of repaired batches', async () => {
    for (const isFlushed of [false, true]) {
      const test = new BatchStore()
      const stored = await test.add(MIXED)
      const { queue, store } = test
      const entries = stored.flatMap(({ queueOffset }) => queue.entrySync(queueOffset) ?? [])
      const rebuilt = entries.filter((_, index) => index < 20 || index > 40)
      for (const [index, { bytes, count, physicalOffset, queueOffset, tagsCode }] of rebuilt.entries())
        if (index === 19) queue.appendAgain(queueOffset, physicalOffset, bytes, ANY_TAG, 9)
        else queue.appendAgain(queueOffset, physicalOffset, bytes, tagsCode, count)
      if (isFlushed) await test.host.clock.advance(30_000)
      for (const entry of entries) restoreEntry(store.queues, queue, entry)
      test.expectEntries(stored)
      new BatchStore(await test.stop()).expectEntries(stored)
    }
  })
})
