import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { rocketmqModel } from '../../../modules/rocketmq/model/rocketmq-model.ts'
import { RETAINED_TOPIC } from '../../../protocol/model/names.ts'
import {
  FILE_BYTES,
  lastOfKeys,
  putMany,
  queueOf,
  restart,
  type TestRecord,
  TestRetention,
} from '../../test-kit/test-retention.ts'

const COMPACT = { 'cleanup.policy': 'compact' }
const FOREVER = { 'retention.ms': '-1' }

describe('records that outlive their log files', () => {
  it('are all records of a topic with a longer retention, in parts that are written as their files expire', async () => {
    const kept = new TestRetention()
    const queue = kept.topic('T', FOREVER)
    // it fills a file, so it does not fit into one message of another topic
    const sent = [kept.put(queue, 'large', 'x'.repeat(FILE_BYTES - 130))]
    for (let round = 0; round < 3; round++) {
      sent.push(...putMany(kept, queue, 70, 5))
      await kept.expire()
      assert.deepEqual(await kept.read('T'), sent)
    }
    const parts = kept.broker.retained.partsOf(queue)
    assert.ok(parts.length > 5 && parts.length < 20, `${parts.length} parts`)
    assert.deepEqual(kept.problems, [])
  })

  it('are not written again and again if all files expire at once', async () => {
    const kept = new TestRetention()
    const sent = putMany(kept, kept.topic('T', COMPACT), 300, 300)
    await kept.expire()
    await kept.clean()
    const { log } = kept.broker.store
    const end = log.end
    for (let round = 0; round < 3; round++) await kept.clean()
    assert.equal(log.end, end)
    assert.deepEqual(await kept.read('T'), sent)
  })

  it('are written once per retention period, and only when their files expire', async () => {
    const kept = new TestRetention({ retention: { fileReservedHours: 0.05 } })
    const queue = kept.topic('T', COMPACT)
    const sent: TestRecord[] = []
    const seals: number[] = []
    // a period has 180 s, and a round 61 s
    for (let round = 0; round < 9; round++) {
      sent.push(...putMany(kept, queue, 10, 4))
      await kept.fill(1)
      await kept.clock.advance(50_000)
      await kept.clean()
      seals.push(queueOf(kept.broker, RETAINED_TOPIC, 1).maxOffset)
    }
    assert.deepEqual(seals, [0, 0, 1, 1, 1, 2, 2, 2, 3])
    assert.deepEqual(lastOfKeys(await kept.read('T')), lastOfKeys(sent))
  })

  it('go when the topic no longer asks for them', async () => {
    const kept = new TestRetention()
    const queue = kept.topic('T', COMPACT)
    putMany(kept, queue, 20, 20)
    await kept.expire()
    kept.broker.policies.delete('T')
    assert.equal(kept.broker.views.of(queue, 'topic').start, 20)
    await kept.expire()
    assert.equal(queueOf(kept.broker, RETAINED_TOPIC, 1).maxOffset, 1)
  })

  it('lose only a damaged block, and say so', async () => {
    const kept = new TestRetention()
    const queue = kept.topic('T', COMPACT)
    const sent = putMany(kept, queue, 40, 40)
    await kept.expire()
    await kept.test.close()
    const at = (kept.broker.retained.partsOf(queue)[0]?.logAt ?? 0) + 200
    const start = at - (at % FILE_BYTES)
    kept.disk.corrupt(`/store/commitlog/${String(start).padStart(20, '0')}`, at - start, 1)
    const next = restart(kept, 'kill')
    const found = await next.read('T')
    assert.ok(found.length >= 30 && found.length < 40, `${found.length} records`)
    assert.deepEqual(found, sent.slice(-found.length))
    assert.match(next.problems.join(), /skipped retained records that are damaged/)
  })

  it('cannot be forged, and are no topic for users', async () => {
    const kept = new TestRetention()
    putMany(kept, kept.topic('T', COMPACT), 3, 3)
    await kept.expire()
    const { retained: records, messages, topics } = kept.broker
    assert.equal(topics.get(RETAINED_TOPIC), undefined)
    assert.throws(() => topics.checkName(RETAINED_TOPIC), /system topic/)
    assert.throws(
      () => kept.broker.feature(rocketmqModel).sends.topicFor(RETAINED_TOPIC, () => assert.fail()),
      {
        kind: 'noPermission',
      },
    )
    assert.equal(messages.topicAt(records.partsOf(queueOf(kept.broker, 'T'))[0]?.logAt ?? 0), 'T')
  })
})

describe('a full disk [sweep]', () => {
  /** Leaves so much of the disk used. */
  function squeeze({ disk }: TestRetention, usedRatio: number): void {
    disk.capacityBytes = 2 ** 30
    const { freeBytes, totalBytes } = disk.space('/store')
    disk.capacityBytes = Math.round((totalBytes - freeBytes) / usedRatio)
  }

  async function crowded(): Promise<TestRetention> {
    const kept = new TestRetention({ retention: { fileReservedHours: 72 } })
    // the store counts a disk with less than 1 MiB as full
    const file = kept.disk.openSync('/other', 'create')
    file.writeSync([Buffer.alloc(12 * 1024 * 1024, 1)], 0)
    file.closeSync()
    await kept.clock.advance(2000)
    return kept
  }

  it('takes other messages, but no retained record, also while it refuses sends', async () => {
    const kept = await crowded()
    const queue = kept.topic('T', COMPACT)
    const sent = putMany(kept, queue, 300, 200)
    await kept.fill(20)
    const { log } = kept.broker.store
    const filled = log.end
    squeeze(kept, 0.91)
    await kept.clock.advance(2000)
    assert.match(kept.broker.refusal ?? '', /diskSpaceWarningLevelRatio/)
    await kept.clock.advance(90_000)
    assert.ok(log.minOffset >= filled - FILE_BYTES)
    assert.throws(() => kept.put(queue, 'k', 'v'), { kind: 'notWritable' })
    assert.deepEqual(await kept.read('T'), lastOfKeys(sent))
    assert.match(
      kept.problems.at(-1) ?? '',
      /the oldest log file has records that a topic must keep.*"topic":"T"/,
    )
    const end = log.end
    await kept.clock.advance(60_000)
    assert.equal(log.end, end)
  })

  it('keeps the files if it has no space for their records', async () => {
    const kept = await crowded()
    const sent = putMany(kept, kept.topic('T', COMPACT), 100, 100)
    await kept.fill(3)
    await kept.clock.advance(11_000)
    squeeze(kept, 0.999)
    // the store frees its reserve
    await kept.clock.advance(1000)
    squeeze(kept, 0.999)
    await kept.clock.advance(30_000)
    assert.equal(kept.broker.store.log.minOffset, 0)
    assert.match(kept.problems.join(), /could not carry retained records forward/)
    squeeze(kept, 0.87)
    await kept.clock.advance(60_000)
    assert.ok(kept.broker.store.log.minOffset > 0)
    assert.deepEqual(await kept.read('T'), sent)
  })
})

describe('retained records after crashes', () => {
  it('survive one at each call to the disk while they are carried forward [sweep]', async () => {
    const first = new TestRetention()
    const [compacted, forever] = [first.topic('C', COMPACT), first.topic('F', FOREVER)]
    const sent = { C: putMany(first, compacted, 30, 15), F: putMany(first, forever, 20, 5) }
    await first.expire()
    sent.C.push(...putMany(first, compacted, 10, 7))
    sent.F.push(...putMany(first, forever, 10, 5))
    await first.fill(4)
    await first.test.close()
    const outcomes = ['kill', 'lost', 'torn 1'] as const
    for (let index = 0, isOver = false; !isOver; index++) {
      const kept = restart(first, 'kill')
      kept.disk.crashAt(kept.disk.opCount + index, index % 2 === 0 ? 0 : 0.5)
      const deleting = kept.broker.store.deleteExpired().catch(() => 0)
      await kept.clock.advance(0)
      isOver = !kept.disk.hasCrashed
      if (isOver) assert.ok((await deleting) >= 4 && index > 20, `${index} calls`)
      const next = restart(kept, outcomes[index % 3] ?? 'kill')
      if (index % 8 === 0) await next.expire()
      assert.deepEqual(lastOfKeys(await next.read('C')), lastOfKeys(sent.C), `call ${index}`)
      assert.deepEqual(await next.read('F'), sent.F, `call ${index}`)
    }
  })

  it('stay in their files if a write fails, or if the broker stops before a Raft group has committed them', async () => {
    const kept = new TestRetention()
    const sent = putMany(kept, kept.topic('T', COMPACT), 60, 40)
    await kept.fill(3)
    const { store } = kept.broker
    const heal = kept.disk.fail(({ kind, path }) => kind === 'write' && path.includes('commitlog'), 'EIO')
    await kept.clean()
    heal()
    assert.match(kept.problems.join(), /could not carry retained records forward/)
    const end = store.log.end
    store.copyRule = { waits: true, stored: () => undefined }
    await kept.clean()
    assert.ok(store.log.end > end)
    assert.equal(store.log.minOffset, 0)
    const closing = kept.test.close()
    await kept.clock.advance(10_000)
    await closing
    const next = restart(kept, 'kill')
    assert.deepEqual(await next.read('T'), sent)
    await next.expire()
    assert.deepEqual(await next.read('T'), lastOfKeys(sent))
  })
})
