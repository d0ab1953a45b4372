import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { DEDUP_KEY } from '../../protocol/message/message-properties.ts'
import { TRACE_QUEUE, tracedRecordsIn } from '../../store/damage/record-traces.ts'
import { FileSorter } from '../../store/retention/file-sorter.ts'
import { testHost } from '../test-kit/broker-fixture.ts'
import { cleanLog, deleteRecords, sortEarly, TestReclaim, withDeadEntries } from '../test-kit/test-reclaim.ts'
import { SegmentOutput } from './compaction/segment-output.ts'

const QUEUE_DIR = '/store/consumequeue/orders/0'

describe('the entries of records that have left the log', () => {
  it('are freed in queue and index files that also have live ones', async () => {
    const { bodies, run } = await withDeadEntries()
    const before = [run.bytesIn(QUEUE_DIR), run.bytesIn('/store/index')] as const
    await cleanLog(run.test)
    assert.ok(run.bytesIn(QUEUE_DIR) < before[0] / 4 && run.bytesIn('/store/index') < before[1] / 4)
    // these continue into the next queue file
    bodies.push(...(await run.send('orders', 150)))
    await run.clock.advance(11_000)
    for (const each of [run, run.after('kill'), run.after('lost')]) {
      assert.deepEqual(await each.test.bodies('orders'), bodies)
      assert.deepEqual([await each.hitsOf('orders', '399'), await each.hitsOf('orders', '400')], [1, 1])
      assert.deepEqual(each.problems, [])
    }
  })

  it('are freed later if the queue file gets entries during the copy', async () => {
    const { bodies, run } = await withDeadEntries()
    run.disk.delay(
      ({ kind, path }) => kind === 'write' && path.startsWith(`${QUEUE_DIR}/packed`) && bodies.length === 5,
      async () => {
        bodies.push('late')
        run.test.put({ topic: 'orders', body: 'late' })
        await new Promise<void>((resolve) => run.clock.after(10, resolve))
        await run.store.log.datasync()
        run.store.queues.writes.flush()
      },
    )
    for (const isFreed of [false, true]) {
      await cleanLog(run.test)
      assert.equal(run.bytesIn(QUEUE_DIR) < 4096, isFreed)
    }
    assert.deepEqual([await run.after('kill').test.bodies('orders'), run.problems], [bodies, []])
  })

  it('do not lead a size limit past live records if they are freed during its search', async () => {
    const run = new TestReclaim({ fileBytes: 65_536, queueFileBytes: 40_000 })
    for (const topic of ['orders', 'junk']) run.topic(topic)
    await run.send('orders', 900)
    await run.clock.advance(120_000)
    const { sizes } = run.test.broker.retention
    const queue = run.store.queues.existing('orders', 0) ?? assert.fail()
    const expected = await run.clock.advanceUntilSettled(sizes.startOffsetForSize(queue, 80_000), 1000)
    let resume = (): void => assert.fail()
    const stop = run.disk.slowDown(
      ({ kind, path }) => kind === 'read' && path.startsWith(QUEUE_DIR),
      () =>
        new Promise((resolve) => {
          resume = resolve
        }),
    )
    const found = sizes.startOffsetForSize(queue, 80_000)
    await run.clock.advance(10)
    stop()
    await run.send('junk', 20, 20_000)
    await sortEarly(run.test)
    assert.equal(queue.entries.packCount, 1)
    resume()
    const start = await run.clock.advanceUntilSettled(found, 1000)
    assert.ok(start <= expected, `${start} is after ${expected}`)
  })

  it('leave files in which the scrubber finds no damage [sweep]', async () => {
    const { run } = await withDeadEntries({ scrub: { bytesPerSecond: 2 ** 30, intervalMs: 3_600_000 } })
    await cleanLog(run.test)
    const read = new Set<string>()
    run.disk.fail(({ kind, path }) => {
      if (kind === 'read') read.add(path)
      return false
    }, 'EIO')
    await run.clock.advance(120_000)
    assert.match([...read].join(), /\/index\//)
    assert.deepEqual([run.bytesIn(QUEUE_DIR) < 4096, run.problems], [true, []])
  })

  it('leave a queue file that is repaired like any other [sweep]', async () => {
    const { bodies, run: first } = await withDeadEntries()
    await cleanLog(first.test)
    const path = `${QUEUE_DIR}/${'0'.repeat(20)}`
    for (const at of [9, 15, 19, 35, first.bytesIn(path) - 50]) {
      const { clock, disk } = first.after('kill')
      disk.corrupt(path, at, 1)
      const run = new TestReclaim({}, { disk, nowMs: clock.nowMs() })
      assert.deepEqual(await run.test.bodies('orders'), bodies, `byte ${at}`)
    }
  })
})

describe('traces', () => {
  it('of deduplication keys end with their messages, or with the window', async () => {
    const run = new TestReclaim({ dedupWindowMs: 30_000 })
    for (const topic of ['kept', 'gone']) run.topic(topic)
    for (let i = 0; i < 20; i++)
      await run.test.send({ topic: i % 2 ? 'kept' : 'gone', properties: { [DEDUP_KEY]: `${i}` } })
    await sortEarly(run.test)
    deleteRecords(run.test, 'gone')
    await cleanLog(run.test)
    const traced = tracedRecordsIn(run.store.segments, { from: 0, end: run.store.log.end })
    assert.deepEqual(
      Array.from(traced, ({ topic }) => topic),
      Array(10).fill('kept'),
    )
    await run.clock.advance(41_000)
    assert.deepEqual([run.store.segments.runsOf(TRACE_QUEUE), run.problems], [[], []])
  })

  it('of delivered timers stay, and are smaller than the timer messages', async () => {
    const run = new TestReclaim()
    run.topic('orders')
    for (let i = 0; i < 10; i++)
      await run.test.send({ topic: 'orders', properties: { TIMER_DELAY_SEC: '1', trace: 'x'.repeat(99) } })
    const timerBytes = run.store.log.end
    await run.clock.advance(2100)
    deleteRecords(run.test, 'orders')
    await sortEarly(run.test)
    await cleanLog(run.test)
    const { log, segments } = run.store
    assert.equal([...tracedRecordsIn(segments, { from: 0, end: log.end })].length, 10)
    assert.ok(segments.runsOf(TRACE_QUEUE).reduce((sum, { bytes }) => sum + bytes, 0) < timerBytes)
  })
})

describe('the space for a sort', () => {
  it('includes the tables of many tiny queues', async () => {
    const { clock, disk, store, test } = new TestReclaim({ fileBytes: 32_768 })
    test.topic('wide', 300)
    for (let queueId = 0; queueId < 300; queueId++) test.put({ topic: 'wide', queueId, body: 'x' })
    await clock.advance(11_000)
    const retentionRules = store.retentionRules ?? assert.fail()
    const job = {
      host: testHost(disk, clock),
      store,
      retentionRules,
      rules: retentionRules.rules(),
      isExpired: false,
    }
    const measured = await clock.advanceUntilSettled(new FileSorter(job).measure(), 1000)
    assert.deepEqual(store.features.state.used, [])
    const [segment = assert.fail()] = await clock.advanceUntilSettled(new FileSorter(job).write(), 1000)
    const written = segment.bytes + segment.layout.directoryBytes
    assert.ok(written > 2 * segment.recordBytes && measured >= written && measured <= written + 8192)
  })
})

describe('the space for a compaction', () => {
  it('includes the tables of many tiny queues', async () => {
    const { clock, disk, store } = new TestReclaim()
    disk.space = () => ({ totalBytes: 100_000, freeBytes: 100_000 })
    const round = { urgency: 'none', hasFilled: () => false, whenDurable: async () => true } as const
    const output = await clock.advanceUntilSettled(SegmentOutput.open(store, round, ''), 1000)
    assert.ok(output.hasRoomFor(30_000))
    for (let queueId = 0; queueId < 300; queueId++) output.writer.beginRun({ topic: 'wide', queueId }, 0)
    assert.ok(!output.hasRoomFor(30_000))
  })
})

describe('a large deleted topic in a store without settings', () => {
  for (const freesDeletedTopics of [true, false]) {
    it(`${freesDeletedTopics ? 'is freed' : 'leaves the format'} with freeDeletedTopics=${freesDeletedTopics}`, async () => {
      const run = new TestReclaim({ retention: { freesDeletedTopics } })
      for (const topic of ['plain', 'gone']) run.topic(topic)
      const bodies = await run.send('plain', 1)
      await run.send('gone', 9, 3000)
      run.test.broker.topics.deleteAll(['gone'])
      assert.equal((await cleanLog(run.test)) > 0, freesDeletedTopics)
      assert.deepEqual(run.store.features.state.used, freesDeletedTopics ? ['segments'] : [])
      assert.deepEqual(await run.test.bodies('plain'), bodies)
    })
  }
})
