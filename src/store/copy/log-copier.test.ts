import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FaultyDisk } from '../../base/host/simulated/faulty-disk.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { BLANK_BYTES } from '../../protocol/message/record-draft.ts'
import { TEST_START_MS, TestStore, testHost } from '../test-kit/test-store.ts'

/** The log of a store with a full file and the beginning of the next one. */
async function log(): Promise<{ bytes: Buffer; recordsEnd: number; fileBytes: number }> {
  const test = new TestStore()
  test.store.open()
  const { end: begin, files } = test.store.log
  let recordsEnd = begin
  while (test.store.log.end <= files.fileBytes) {
    if (test.store.log.end < files.fileBytes) recordsEnd = test.store.log.end
    await test.send({ topic: 'orders', body: 'x'.repeat(300) })
  }
  const bytes = Buffer.alloc(test.store.log.end)
  files.readSync(bytes, 0)
  return { bytes, recordsEnd, fileBytes: files.fileBytes }
}

describe('a copy of a log', () => {
  it('never ends between the last record and the end of a file', async () => {
    const { bytes, fileBytes, recordsEnd } = await log()
    const copy = new TestStore()
    copy.store.open()
    const copier = copy.store.copyLog()
    for (const cut of [
      recordsEnd + 1,
      recordsEnd + BLANK_BYTES,
      recordsEnd + BLANK_BYTES + 1,
      fileBytes - 1,
    ]) {
      copier.append(bytes.subarray(copier.nextOffset, cut))
      assert.equal(copier.nextOffset, cut)
      await copy.host.clock.settle()
      assert.equal(copy.store.log.end, recordsEnd)
      // the connection was lost
      copier.restart()
    }
    for (let at = recordsEnd; at < bytes.length; at += 7) copier.append(bytes.subarray(at, at + 7))
    await copy.host.clock.settle()
    const copied = Buffer.alloc(bytes.length)
    copy.store.log.files.readSync(copied, 0)
    assert.ok(copied.equals(bytes))
    assert.equal((await copy.bodies('orders')).length, copy.store.queues.existing('orders', 0)?.maxOffset)
  })

  it('keeps the ends of queues when a write fails', async () => {
    const { bytes, recordsEnd } = await log()
    const clock = new VirtualClock(TEST_START_MS)
    const disk = new FaultyDisk({ clock })
    const copy = new TestStore(testHost(disk, clock))
    copy.store.open()
    const copier = copy.store.copyLog()
    copier.append(bytes.subarray(0, recordsEnd))
    await copy.host.clock.settle()
    const queue = copy.store.queues.existing('orders', 0)
    const end = queue?.maxOffset
    disk.fail(({ kind, path }) => kind === 'write' && path.includes('/commitlog/'), 'EIO')
    copier.append(bytes.subarray(recordsEnd))
    await copy.host.clock.settle()
    assert.deepEqual([queue?.maxOffset, queue?.nextOffset], [end, end])
  })
})
