import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SeededRandom } from '../../base/host/simulated/seeded-random.ts'
import { RETAINED_TOPIC } from '../../protocol/model/names.ts'
import { TestProducers } from '../test-kit/test-producers.ts'
import {
  FILE_BYTES,
  lastOfKeys,
  putMany,
  queueOf,
  readRecords,
  restart,
  type TestRecord,
  TestRetention,
} from '../test-kit/test-retention.ts'

const COMPACT = { 'cleanup.policy': 'compact' }
const FOREVER = { 'retention.ms': '-1' }

describe('records that outlive their log files', () => {
  it('are the last one of each key of a compacted topic, with its offset', async () => {
    const kept = new TestRetention()
    const queue = kept.topic('T', COMPACT)
    const plain = kept.topic('plain', { 'max.message.bytes': '1000' })
    putMany(kept, plain, 3, 3)
    const sent = [kept.put(queue, 'once', 'first'), kept.put(queue, undefined, 'no key')]
    for (const keys of [30, 10, 3]) {
      sent.push(...putMany(kept, queue, 100, keys))
      await kept.expire()
      assert.equal(queue.localStart, queue.maxOffset)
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

  it('are found with more keys than the memory has room for', async () => {
    const kept = new TestRetention({ memoryBytes: 4 * 1024 * 1024 })
    const queue = kept.topic('T', COMPACT)
    const sent: TestRecord[] = []
    for (let i = 0; i < 3000; i++) {
      sent.push(kept.put(queue, String(i % 2500).padEnd(60, '.'), 'v'))
      if (i % 100 === 0) await kept.clock.advance(500)
    }
    await kept.fill(1)
    await kept.clean()
    assert.ok(queue.localStart > 2500)
    assert.deepEqual(await kept.read('T'), lastOfKeys(sent))
  })

  it('include a tombstone until delete.retention.ms after its older values were last readable', async () => {
    const kept = new TestRetention()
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
    const kept = new TestRetention()
    const sent = putMany(kept, kept.topic('T', { ...COMPACT, 'min.compaction.lag.ms': '60000' }), 5, 1)
    await kept.expire()
    assert.deepEqual(await kept.read('T'), sent)
    await kept.clock.advance(60_000)
    await kept.expire()
    assert.deepEqual(await kept.read('T'), sent.slice(-1))
  })

  it('are committed ones, which no aborted or open transaction replaces', async () => {
    const kept = new TestRetention({ appendsCrc: true })
    const { producers } = kept.broker
    const queue = kept.topic('T', COMPACT)
    await kept.clock.settle()
    const put = (producerId: number, key: string): TestRecord => {
      const batch = { producerId, epoch: 0, firstSequence: 0, count: 1, isTransactional: true }
      producers.check(queue, batch)
      const record = kept.put(queue, key, `of ${producerId}`, `t ${producerId} 0 0 0`)
      producers.note(queue, batch, record.offset)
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
    assert.equal(queue.localStart, open.offset)
    assert.deepEqual(await kept.read('T'), [...committed, open])
    await end(3, false)
    await kept.expire()
    assert.deepEqual(await kept.read('T'), committed)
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

  it('do not reappear in a new topic of the same name', async () => {
    const kept = new TestRetention()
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
      const kept = new TestRetention()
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
    const kept = new TestRetention()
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
    assert.throws(() => kept.broker.sends.topicFor(RETAINED_TOPIC, () => assert.fail()), {
      kind: 'noPermission',
    })
    assert.equal(messages.topicAt(records.partsOf(queueOf(kept.broker, 'T'))[0]?.logAt ?? 0), 'T')
  })
})

describe('a full disk', () => {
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

describe('start offsets', () => {
  it('follow retention.ms, in the queue and in retained records', async () => {
    for (const isExpired of [false, true]) {
      const kept = new TestRetention()
      const queue = kept.topic('T', { 'retention.ms': '100000' })
      const compacted = kept.topic('C', { ...COMPACT, 'retention.ms': '1000' })
      const state = putMany(kept, compacted, 2, 2)
      putMany(kept, queue, 30, 1)
      await kept.clock.advance(60_000)
      const younger = putMany(kept, queue, 30, 1)
      if (isExpired) await kept.expire()
      await kept.clock.advance(65_000)
      assert.deepEqual(await kept.read('T'), younger)
      assert.equal(queue.localStart, isExpired ? 60 : 0)
      await kept.clock.advance(60_000)
      assert.equal(kept.broker.views.of(queue, 'topic').start, 60)
      assert.deepEqual(await kept.read('C'), state)
    }
  })

  it('go back to the end of a queue whose last messages were lost', async () => {
    const kept = new TestRetention()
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

  it('agree with a model under random operations [sweep]', async () => {
    for (let seed = 1; seed <= 2; seed++) await new Model(seed).run(30)
  })
})

const MODEL_CONFIGS = { C: { 'cleanup.policy': 'compact,delete', 'delete.retention.ms': '0' }, F: FOREVER }

interface ModelQueue {
  readonly topic: keyof typeof MODEL_CONFIGS
  readonly queueId: number
  start: number
  sent: TestRecord[]
}

/** Sends, deletes records and topics, lets files expire and crashes. */
class Model {
  readonly #seed: number
  readonly #random: SeededRandom
  readonly #queues: ModelQueue[] = []
  #kept = new TestRetention()

  constructor(seed: number) {
    this.#seed = seed
    this.#random = new SeededRandom(seed)
    for (const topic of ['C', 'F'] as const) {
      this.#kept.topic(topic, MODEL_CONFIGS[topic])
      for (const queueId of [0, 1]) this.#queues.push({ topic, queueId, start: 0, sent: [] })
    }
  }

  async run(steps: number): Promise<void> {
    for (let step = 0; step < steps; step++) {
      await this.#change(this.#queues[this.#below(this.#queues.length)] as ModelQueue)
      if (this.#below(3) === 0) {
        await this.#kept.clock.advance(6000)
        this.#kept = restart(this.#kept, this.#below(2) === 0 ? 'kill' : `torn ${step}`)
      }
      for (const queue of this.#queues) await this.#check(queue, `seed ${this.#seed}, step ${step}`)
    }
    assert.ok(queueOf(this.#kept.broker, RETAINED_TOPIC, 1).maxOffset > 10)
  }

  #below(end: number): number {
    return this.#random.u32() % end
  }

  async #change(model: ModelQueue): Promise<void> {
    const kept = this.#kept
    const { queueId, sent, topic } = model
    for (let count = this.#below(25); count > 0; count--) {
      const bytes = this.#below(20) === 0 ? 2500 : this.#below(40)
      const value = this.#below(6) === 0 ? null : 'v'.repeat(bytes)
      sent.push(kept.put(queueOf(kept.broker, topic, queueId), `k${this.#below(20)}`, value))
    }
    await kept.fill(this.#below(5))
    const choice = this.#below(12)
    if (choice === 0) {
      model.start += this.#below(sent.length - model.start + 1)
      kept.broker.retained.starts.raise(topic, new Map([[queueId, model.start]]))
    } else if (choice === 1) await this.#recreate(topic)
    else if (choice < 9) await kept.clean()
  }

  async #recreate(topic: ModelQueue['topic']): Promise<void> {
    this.#kept.broker.deletions.deleteTopic(topic)
    this.#kept.topic(topic, MODEL_CONFIGS[topic])
    for (const each of this.#queues) if (each.topic === topic) Object.assign(each, { start: 0, sent: [] })
    // the simulated disk never writes by itself, so only a checkpoint makes the removal of files durable
    await this.#kept.clock.advance(11_000)
  }

  async #check({ queueId, sent: all, start, topic }: ModelQueue, where: string): Promise<void> {
    const { broker } = this.#kept
    const [found, sent] = [await this.#kept.read(topic, queueId), all.slice(start)]
    const offsets = new Set(found.map(({ offset }) => offset))
    assert.equal(broker.views.of(queueOf(broker, topic, queueId), 'topic').start, start, where)
    assert.deepEqual(found, topic === 'F' ? sent : sent.filter(({ offset }) => offsets.has(offset)), where)
    assert.deepEqual(stateOf(found), stateOf(sent), where)
  }
}

function stateOf(records: readonly TestRecord[]): TestRecord[] {
  return lastOfKeys(records).filter(({ value }) => value !== null)
}
