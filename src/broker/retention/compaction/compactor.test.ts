import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { POP_SPAN_MAX } from '../../../modules/rocketmq/model/bodies/batch-ack.ts'
import { CommittedRecords } from '../../../modules/rocketmq/model/import/committed-records.ts'
import { rocketmqModel } from '../../../modules/rocketmq/model/rocketmq-model.ts'
import { TestPops } from '../../../modules/rocketmq/test-kit/test-pops.ts'
import { LocalRecords } from '../../../store/copy/local-records.ts'
import { TestReclaim } from '../../test-kit/test-reclaim.ts'
import {
  lastOfKeys,
  putMany,
  putRecord,
  queueOf,
  readRecords,
  restart,
  type TestRecord,
  TestRetention,
} from '../../test-kit/test-retention.ts'

const COMPACT = { 'cleanup.policy': 'compact' }
const EAGER = { ...COMPACT, 'segment.ms': '1' }
const USUAL = { level: 5, retention: { fileReservedHours: 72 } }

function filesOf({ broker }: TestRetention): string[] {
  return broker.store.segments.all.map(({ name }) => name)
}

describe('compaction', () => {
  it('leaves new records alone by default', async () => {
    const kept = new TestRetention(USUAL)
    const sent = putMany(kept, kept.topic('T', COMPACT), 20, 2)
    await kept.clock.advance(60_000)
    assert.deepEqual([await kept.read('T'), filesOf(kept)], [sent, []])
  })

  it('waits for the dirty ratio, or for max.compaction.lag.ms', async () => {
    const kept = new TestRetention(USUAL)
    const queue = kept.topic('T', { ...EAGER, 'max.compaction.lag.ms': '100000' })
    const sent = putMany(kept, queue, 30, 20)
    await kept.clock.advance(11_000)
    const files = filesOf(kept)
    for (let round = 0; round < 8; round++) {
      sent.push(...putMany(kept, queue, 2, 2))
      await kept.clock.advance(10_000)
    }
    assert.deepEqual([filesOf(kept), (await kept.read('T')).length], [files, 36])
    await kept.clock.advance(31_000)
    assert.deepEqual(await kept.read('T'), lastOfKeys(sent))
  })

  it('waits while another replica copies the queue', async () => {
    const kept = new TestRetention(USUAL)
    const queue = kept.topic('T', EAGER)
    const sent = putMany(kept, queue, 4, 2)
    await kept.clock.advance(11_000)
    sent.push(...putMany(kept, queue, 4, 2))
    const source = new LocalRecords(kept.broker.store, true)
    const pageAt = (from: number) =>
      kept.clock.advanceUntilSettled(source.read({ topic: 'T', queueId: 0, from, end: 8 }), 1000)
    const { next, version } = await pageAt(0)
    await kept.clock.advance(21_000)
    assert.equal((await pageAt(next)).version, version)
    await kept.clock.advance(21_000)
    assert.deepEqual(await kept.read('T'), lastOfKeys(sent))
  })

  it('gives each tombstone of an idle topic its own time, also after a restart', async () => {
    let kept = new TestRetention(USUAL)
    const queue = kept.topic('T', {
      ...COMPACT,
      'max.compaction.lag.ms': '1',
      'delete.retention.ms': '100000',
    })
    putMany(kept, queue, 2, 2)
    const tombstones: TestRecord[] = []
    for (const key of ['k0', 'k1']) {
      tombstones.push(kept.put(queue, key, null))
      await kept.clock.advance(50_000)
    }
    kept = restart(kept, 'lost')
    for (const [index, ms] of [0, 25_000, 50_000].entries()) {
      await kept.clock.advance(ms)
      assert.deepEqual(await kept.read('T'), tombstones.slice(index))
    }
    const files = filesOf(kept)
    await kept.clock.advance(120_000)
    assert.deepEqual([filesOf(kept), queueOf(kept.broker, 'T').localStart], [files, 0])
  })

  it('lets small queues share files, also if they become due one by one [sweep]', async () => {
    const kept = new TestRetention(USUAL)
    const queues = Array.from({ length: 20 }, (_, index) => kept.topic(`T${index}`, EAGER))
    for (const queue of queues) putMany(kept, queue, 1, 1)
    await kept.clock.advance(11_000)
    assert.equal(filesOf(kept).length, 1)
    for (const queue of queues) {
      putMany(kept, queue, 2, 1)
      await kept.clock.advance(10_000)
    }
    assert.ok(filesOf(kept).length < 8)
    for (const { topic } of queues)
      assert.deepEqual(await kept.read(topic), [{ offset: 2, key: 'k0', value: 'v2' }])
  })

  it('writes a large run again only if it loses a record', async () => {
    const kept = new TestRetention(USUAL)
    const queue = kept.topic('T', COMPACT)
    const sent = Array.from({ length: 20 }, (_, index) => kept.put(queue, `k${index}`, 'x'.repeat(3900)))
    await kept.clean()
    const [file = ''] = filesOf(kept)
    for (const key of ['new', 'k7']) {
      sent.push(kept.put(queue, key, 'v'))
      await kept.clean()
      assert.deepEqual(
        [await kept.read('T'), filesOf(kept).includes(file)],
        [lastOfKeys(sent), key === 'new'],
      )
    }
  })

  it('waits for the group, and gives up if the topic changes meanwhile', async () => {
    const kept = new TestRetention(USUAL)
    const sent = putMany(kept, kept.topic('T', EAGER), 5, 1)
    await kept.clock.settle()
    for (const isCommitted of [false, true]) {
      const whenCommitted = async (): Promise<boolean> => {
        if (isCommitted) kept.broker.policies.delete('T')
        return isCommitted
      }
      kept.broker.store.copyRule = { waits: false, stored: () => undefined, whenCommitted }
      await kept.clock.advance(21_000)
      assert.deepEqual(await kept.read('T'), sent)
    }
    assert.equal(kept.broker.policies.of('T').isCompacted, false)
  })

  it('keeps the sequence of a producer whose last record it has dropped', async () => {
    const kept = new TestRetention(USUAL)
    const queue = kept.topic('T', EAGER)
    const batch = { producerId: 1, epoch: 0, count: 1, isTransactional: false }
    await kept.clock.advance(9000)
    for (const [firstSequence, key] of ['a', 'b'].entries()) {
      kept.broker.producers.check(queue, { ...batch, firstSequence })
      const { offset } = kept.put(queue, key, 'v', `p 1 0 ${firstSequence} 0`)
      kept.broker.producers.recordAppend(queue, { ...batch, firstSequence }, offset)
    }
    kept.put(queue, 'b', 'other')
    await kept.clock.advance(2000)
    const next = restart(kept, 'kill')
    assert.equal((await next.read('T')).length, 2)
    const kinds = [1, 2].map(
      (firstSequence) =>
        next.broker.producers.check(queueOf(next.broker, 'T'), { ...batch, firstSequence }).kind,
    )
    assert.deepEqual(kinds, ['duplicate', 'new'])
  })

  it('leaves gaps that an import does not take for losses', async () => {
    const kept = new TestRetention(USUAL)
    const queue = kept.topic('T', EAGER)
    putMany(kept, queue, 20, 2)
    await kept.clock.advance(11_000)
    putMany(kept, queue, 2, 2)
    await kept.clock.settle()
    for (let offset = 0; offset < 22; ) {
      const reading = new CommittedRecords(kept.broker).read(queue, offset, 100)
      const { first, next } = await kept.clock.advanceUntilSettled(reading, 1000)
      assert.ok(first === offset && next > offset)
      offset = next
    }
  })

  it('ends the retries of a popped message that it has dropped, without an alarm', async () => {
    const kept = new TestRetention(USUAL)
    putMany(kept, kept.topic('orders', EAGER), 4, 2)
    await kept.clock.settle()
    const pops = new TestPops(kept.test, { invisibleMs: 20_000 })
    assert.equal((await pops.bodies()).length, 4)
    await kept.clock.advance(25_000)
    assert.deepEqual([await pops.bodies(), kept.broker.counters.skipped], [['v2', 'v3'], 0])
  })

  it('leaves no gap within a pop that a batch ack cannot span', async () => {
    const kept = new TestRetention(USUAL)
    const { store } = kept.broker
    const { pops } = kept.broker.feature(rocketmqModel)
    const queue = kept.topic('orders', EAGER)
    const end = 2 * POP_SPAN_MAX
    await store.expiredQueues.continueAt([{ topic: 'orders', queueId: 0, end }])
    putMany(kept, queue, 2, 2)
    await kept.clock.settle()
    const writer = store.segments.writer({ logEnd: store.confirmedEnd })
    writer.beginRun(queue, 0)
    writer.endRun(queue, end)
    await store.segments.commit({ add: await writer.finish() })
    await kept.clock.advance(11_000)
    assert.deepEqual([queue.localStart, queue.sealedEnd, (await kept.read('orders')).length], [0, end + 2, 2])
    const { queues } = pops.pop(pops.popper.begin(new TestPops(kept.test).request), () => undefined)
    assert.deepEqual([queues[0]?.startOffset, queues[0]?.queueOffsets[0]], [end, end])
  })

  it('gives way when the disk fills, but not twice in a row', async () => {
    const kept = new TestRetention(USUAL)
    const sent = putMany(kept, kept.topic('T', COMPACT), 600, 1)
    await kept.clock.advance(11_000)
    const round = { urgency: 'asked', hasFilled: () => true, whenDurable: async () => true } as const
    const { producers } = kept.broker
    const transactionOutcomeOf = producers.transactionOutcomeOf.bind(producers)
    producers.transactionOutcomeOf = (queue, record) => {
      if (record.queueOffset === 0) kept.put(queueOf(kept.broker, 'filler'), undefined, 'x'.repeat(1000))
      return transactionOutcomeOf(queue, record)
    }
    for (const left of [sent, lastOfKeys(sent)]) {
      await kept.clock.advanceUntilSettled(kept.broker.retention.rules.compact(round), 5000)
      assert.equal((await kept.read('T')).length, left.length)
    }
  })

  it('frees a filling disk before a message of another topic is deleted [sweep]', async () => {
    const full = new TestReclaim({ fileBytes: 256 * 1024 })
    const { broker } = full.test
    full.topic('plain')
    full.topic('T', COMPACT)
    await full.send('plain', 3)
    const queue = queueOf(broker, 'T')
    const sent: TestRecord[] = []
    // the live records take more than half of the disk
    for (let index = 0; index < 400; index++) {
      sent.push(putRecord(broker, queue, { key: `k${index % 145}`, value: 'x'.repeat(60_000) }))
      await full.clock.advance(500)
    }
    assert.equal((await readRecords(broker, queueOf(broker, 'plain'))).length, 3)
    assert.deepEqual(lastOfKeys(await readRecords(broker, queue)), lastOfKeys(sent))
  })
})
