import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { WorkSlices } from '../../base/work-slices.ts'
import type { ConsumeQueue } from '../../store/consume-queue/consume-queue.ts'
import { entryBytes } from '../../store/sizes/entry-bytes.ts'
import { cleanLog, sortEarly, TestReclaim } from '../test-kit/test-reclaim.ts'

const PATH = `/store/consumequeue/orders/0/${'0'.repeat(20)}`
const OPTIONS = { queueFileBytes: 20_000 }

/** The queue has 500 entries, none of them in memory. */
async function beforePack(): Promise<{ run: TestReclaim; queue: ConsumeQueue }> {
  const run = new TestReclaim(OPTIONS)
  for (const topic of ['other', 'orders']) run.topic(topic)
  await run.send('other', 2)
  await run.send('orders', 500)
  await run.clock.advance(11_000)
  const queue = run.store.queues.existing('orders', 0) ?? assert.fail()
  assert.ok(queue.release())
  return { run, queue }
}

function bodiesOf({ clock, test }: TestReclaim): Promise<string[]> {
  return clock.advanceUntilSettled(test.bodies('orders'), 1000)
}

async function pack(run: TestReclaim, queue: ConsumeQueue, start = 400): Promise<void> {
  const { packCount } = queue.entries
  run.test.broker.retained.starts.raise('orders', new Map([[0, start]]))
  await cleanLog(run.test)
  assert.equal(queue.entries.packCount, packCount + 1)
}

/** Packs the queue for the second time while a search waits for one of its reads. */
async function acrossPack<Result>(
  { heldRead, start }: { heldRead: number; start: number },
  search: (run: TestReclaim, queue: ConsumeQueue) => Promise<Result>,
): Promise<{ found: Result; later: Result }> {
  const { queue, run } = await beforePack()
  await pack(run, queue, 500)
  await run.send('orders', 400)
  await run.clock.advance(11_000)
  assert.ok(queue.release())
  queue.entries.at(790)
  let resume = (): void => assert.fail()
  let count = 0
  const stop = run.disk.delay(
    ({ kind, path }) => kind === 'read' && path === PATH && ++count >= heldRead,
    () =>
      new Promise((resolve) => {
        resume = resolve
      }),
  )
  const found = search(run, queue)
  await run.clock.advance(10)
  stop()
  await pack(run, queue, start)
  resume()
  return { found: await found, later: await search(run, queue) }
}

describe('a queue file that is packed during a search', () => {
  it('does not return its filler, which points to the records of other topics', async () => {
    const { found } = await acrossPack({ heldRead: 1, start: 900 }, ({ store }, queue) =>
      store.search.entry(queue, 600),
    )
    assert.equal(found, undefined)
  })

  it('still has all sizes of its live records [sweep]', async () => {
    const { found, later } = await acrossPack({ heldRead: 2, start: 800 }, ({ store }, queue) => {
      return entryBytes(store.log.files, queue, { from: 820, end: 900 })
    })
    assert.equal(found, later)
  })
})

describe('the filler of a packed queue file', () => {
  it('hides no message if one of its bits flips [sweep]', async () => {
    const { queue, run: first } = await beforePack()
    await pack(first, queue)
    await first.clock.advance(11_000)
    const { length } = await bodiesOf(first)
    assert.ok(length >= 100)
    // these raise its log offset and its end
    for (const [at, bit] of [
      [3, 1],
      [15, 16],
      [15, 64],
    ] as const) {
      const disk = first.disk.copy().afterProcessKill()
      const file = disk.openSync(PATH, 'write')
      const byte = Buffer.alloc(1)
      file.readSync(byte, at)
      assert.equal(byte.readUInt8() & bit, 0)
      file.writeSync([Buffer.of(byte.readUInt8() | bit)], at)
      file.closeSync()
      const run = new TestReclaim(OPTIONS, { disk, nowMs: first.clock.nowMs() })
      run.store.queues.existing('orders', 0)?.cutAfter(run.store.log.end)
      assert.equal((await bodiesOf(run)).length, length)
      assert.equal((await bodiesOf(run.after('kill'))).length, length)
    }
  })
})

describe('a packed queue file that loses its only page', () => {
  it('is repaired by the scrubber [sweep]', async () => {
    const { queue, run } = await beforePack()
    await pack(run, queue)
    await run.send('orders', 5)
    await run.clock.advance(11_000)
    const entry = queue.logEntry(502)
    assert.ok(entry && queue.release() && run.disk.lose(PATH, 0))
    await run.clock.advanceUntilSettled(run.store.scrubber.runPass(), 60_000)
    assert.deepEqual(queue.logEntry(502), entry)
  })
})

describe('a damaged entry that seems to have expired [sweep]', () => {
  it('hides no earlier message if a lost page has taken its log offset', async () => {
    const first = new TestReclaim(OPTIONS)
    first.topic('orders')
    await sortEarly(first.test)
    const bodies = await first.send('orders', 900)
    await first.clock.advance(11_000)
    // this page ends 8 bytes into entry 614
    assert.ok(first.disk.lose(PATH, 8192))
    const run = first.after('kill')
    assert.equal(run.store.queues.existing('orders', 0)?.logStart, 0)
    await cleanLog(run.test)
    assert.deepEqual(await bodiesOf(run), bodies)
  })

  it('does not expire the packed file before it', async () => {
    const { queue, run } = await beforePack()
    await pack(run, queue)
    await run.send('orders', 510)
    await run.clock.advance(11_000)
    const bodies = (await bodiesOf(run)).slice(-300)
    assert.ok(queue.release())
    queue.files.writeSync(Buffer.alloc(8), OPTIONS.queueFileBytes)
    const deleted = run.store.queues.removal.deleteBefore(run.store.log.minOffset, new WorkSlices(run.clock))
    assert.equal(await run.clock.advanceUntilSettled(deleted, 1000), 0)
    assert.deepEqual((await bodiesOf(run.after('kill'))).slice(-300), bodies)
  })
})

describe('a packed queue without records in the log', () => {
  it('keeps its end if a bit flips in the offset of its last entry [sweep]', async () => {
    const { queue, run } = await beforePack()
    await sortEarly(run.test)
    await run.clock.advance(11_000)
    assert.equal(queue.entries.slotOf(499), 1)
    // these raise and lower it
    for (const bit of [8, 4]) {
      run.disk.corrupt(PATH, 35, bit)
      assert.equal(run.after('kill').store.queues.existing('orders', 0)?.maxOffset, 500)
      run.disk.corrupt(PATH, 35, bit)
    }
  })
})
