import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { TestProducers } from '../test-kit/test-producers.ts'
import {
  lastOfKeys,
  putMany,
  queueOf,
  readRecords,
  restart,
  type TestRecord,
  TestRetention,
} from '../test-kit/test-retention.ts'

const COMPACT = { 'cleanup.policy': 'compact' }

for (const level of [4, 5])
  describe(`records that outlive their log files at level ${level}`, () => {
    it('are the last one of each key of a compacted topic, with its offset', async () => {
      const kept = new TestRetention({ level })
      const queue = kept.topic('T', COMPACT)
      const plain = kept.topic('plain', { 'max.message.bytes': '1000' })
      putMany(kept, plain, 3, 3)
      const sent = [kept.put(queue, 'once', 'first'), kept.put(queue, undefined, 'no key')]
      for (const keys of [30, 10, 3]) {
        sent.push(...putMany(kept, queue, 100, keys))
        await kept.expire()
        assert.equal(queue.logStart, queue.maxOffset)
        assert.deepEqual(await kept.read('T'), lastOfKeys(sent))
      }
      assert.deepEqual(
        [kept.broker.views.of(queue, 'topic').start, kept.broker.views.of(plain, 'topic').start],
        [0, 3],
      )
      for (const from of [1, 2, 90, 195, 301])
        assert.deepEqual(
          await readRecords(kept.broker, queue, from),
          lastOfKeys(sent).filter(({ offset }) => offset >= from),
        )
      const newer = putMany(kept, queue, 4, 1)
      assert.deepEqual(await kept.read('T'), [...lastOfKeys(sent), ...newer])
      assert.deepEqual(kept.problems, [])
    })

    it('are found with more keys than the memory has room for [sweep]', async () => {
      const kept = new TestRetention({ level, memoryBytes: 4 * 1024 * 1024 })
      const queue = kept.topic('T', COMPACT)
      const sent: TestRecord[] = []
      for (let i = 0; i < 3000; i++) {
        sent.push(kept.put(queue, String(i % 2500).padEnd(60, '.'), 'v'))
        if (i % 100 === 0) await kept.clock.advance(500)
      }
      await kept.fill(1)
      await kept.clean()
      assert.ok(queue.logStart > 2500)
      assert.deepEqual(await kept.read('T'), lastOfKeys(sent))
    })

    it('include a tombstone until delete.retention.ms after its older values were last readable', async () => {
      const kept = new TestRetention({ level })
      const queue = kept.topic('T', { ...COMPACT, 'delete.retention.ms': '100000' })
      const [, stays, tombstone] = [
        kept.put(queue, 'a', '1'),
        kept.put(queue, 'b', ''),
        kept.put(queue, 'a', null),
      ]
      for (let round = 0; round < 4; round++) {
        await kept.expire()
        assert.deepEqual(await kept.read('T'), [stays, tombstone])
      }
      await kept.clock.advance(100_000)
      await kept.expire()
      assert.deepEqual(await kept.read('T'), [stays])
    })

    it('include all that are younger than min.compaction.lag.ms', async () => {
      const kept = new TestRetention({ level })
      const sent = putMany(kept, kept.topic('T', { ...COMPACT, 'min.compaction.lag.ms': '60000' }), 5, 1)
      await kept.expire()
      assert.deepEqual(await kept.read('T'), sent)
      await kept.clock.advance(60_000)
      await kept.expire()
      assert.deepEqual(await kept.read('T'), sent.slice(-1))
    })

    it('are committed ones, which no aborted or open transaction replaces', async () => {
      const kept = new TestRetention({ level, appendsCrc: true })
      const { producers } = kept.broker
      const queue = kept.topic('T', COMPACT)
      await kept.clock.settle()
      const put = (producerId: number, key: string): TestRecord => {
        const batch = { producerId, epoch: 0, firstSequence: 0, count: 1, isTransactional: true }
        producers.check(queue, batch)
        const record = kept.put(queue, key, `of ${producerId}`, `t ${producerId} 0 0 0`)
        producers.recordAppend(queue, batch, record.offset)
        return record
      }
      const end = async (producerId: number, isCommit: boolean): Promise<void> => {
        const writing = producers.writeMarkers([queue], { producerId, epoch: 0, isCommit })
        await kept.clock.settle()
        assert.equal(await writing, 'stored')
      }
      const committed = [put(1, 'a'), kept.put(queue, 'b', 'plain')]
      put(2, 'a')
      await end(1, true)
      await end(2, false)
      await kept.fill(2)
      const open = put(3, 'b')
      await kept.fill(3)
      await kept.clean()
      assert.equal(queue.logStart, open.offset)
      assert.deepEqual(await kept.read('T'), [...committed, open])
      await end(3, false)
      await kept.expire()
      assert.deepEqual(await kept.read('T'), committed)
    })

    it('do not reappear in a new topic of the same name', async () => {
      const kept = new TestRetention({ level })
      const old = kept.topic('T', { 'cleanup.policy': 'compact,delete' })
      putMany(kept, old, 20, 20)
      await kept.expire()
      kept.broker.retained.starts.raise('T', new Map([[0, 5]]))
      kept.broker.deletions.deleteTopic('T')
      const sent = putMany(kept, kept.topic('T', COMPACT), 3, 3)
      assert.deepEqual(await kept.read('T'), sent)
      const next = restart(kept, 'kill')
      assert.deepEqual(await next.read('T'), sent)
      await next.expire()
      assert.deepEqual(await next.read('T'), sent)
    })

    for (const bytes of [10, 3000])
      it(`keep the offsets of replaced records of ${bytes} bytes in range until a later one expires`, async () => {
        const kept = new TestRetention({ level })
        const queue = kept.topic('T', { 'cleanup.policy': 'compact,delete', 'retention.ms': '600000' })
        for (const key of ['early', 'late']) {
          for (let i = 0; i < 5; i++) kept.put(queue, key, 'x'.repeat(bytes))
          await kept.clock.advance(100_000)
        }
        await kept.expire()
        const next = restart(kept, 'kill')
        const starts = []
        for (const ms of [40_000, 400_000, 100_000]) {
          await next.clock.advance(ms)
          starts.push(next.broker.views.of(queueOf(next.broker, 'T'), 'topic').start)
        }
        assert.deepEqual(starts, [0, 5, 10])
      })

    it('keep the offsets of an aborted transaction in range when the record before them expires', async () => {
      const kept = new TestRetention({ level })
      const queue = kept.topic('orders', { 'retention.ms': '600000' })
      const producers = new TestProducers(kept.test)
      kept.put(queue, undefined, 'old')
      await kept.clock.advance(300_000)
      await producers.sendOpen(1, 'aborted')
      await producers.end(1, 'abort')
      await kept.expire()
      const live = kept.put(queue, undefined, 'live')
      await kept.clock.advance(340_000)
      assert.equal(kept.broker.views.of(queue, 'topic').start, 1)
      await kept.expire()
      assert.equal(kept.broker.views.of(queue, 'topic').start, 1)
      assert.deepEqual(await kept.read('orders'), [live])
      await kept.clock.advance(340_000)
      assert.equal(kept.broker.views.of(queue, 'topic').start, 4)
    })

    it('start by retention.ms, in the queue and in retained records', async () => {
      for (const isExpired of [false, true]) {
        const kept = new TestRetention({ level })
        const queue = kept.topic('T', { 'retention.ms': '100000' })
        const compacted = kept.topic('C', { ...COMPACT, 'retention.ms': '1000' })
        const state = putMany(kept, compacted, 2, 2)
        putMany(kept, queue, 30, 1)
        await kept.clock.advance(60_000)
        const younger = putMany(kept, queue, 30, 1)
        if (isExpired) await kept.expire()
        await kept.clock.advance(65_000)
        assert.deepEqual(await kept.read('T'), younger)
        assert.equal(queue.logStart, isExpired ? 60 : 0)
        await kept.clock.advance(60_000)
        assert.equal(kept.broker.views.of(queue, 'topic').start, 60)
        assert.deepEqual(await kept.read('C'), state)
      }
    })

    it('start at the end of a queue whose last messages were lost', async () => {
      const kept = new TestRetention({ level })
      const queue = kept.topic('T', {})
      putMany(kept, queue, 5, 1)
      await kept.clock.settle()
      kept.broker.retained.starts.set('T', new Map([[0, 9]]))
      await kept.clock.settle()
      const next = restart(kept, 'kill')
      const sent = putMany(next, queueOf(next.broker, 'T'), 2, 1)
      assert.deepEqual(await next.read('T'), sent)
    })
  })
