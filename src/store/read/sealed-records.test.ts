import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import type { FaultyDisk } from '../../base/host/simulated/faulty-disk.ts'
import { recordsIn, storedLogOffsetOf } from '../../protocol/message/record-scan.ts'
import { AwaitsRepair } from '../commit-log/log-damage.ts'
import type { ConsumeQueue } from '../consume-queue/consume-queue.ts'
import { QUEUE_ENDS_FILE } from '../consume-queue/queue-ends.ts'
import { INVENTORY_FILE } from '../consume-queue/queue-inventory.ts'
import { deleteBelow } from '../files/delete-below.ts'
import { emptyStoreDisk } from '../test-kit/test-segments.ts'
import { type StoredMessage, TestStore, testHost, testSettings } from '../test-kit/test-store.ts'

const COUNT = 30

/** An open store whose queue T/0 can move into segments. */
class SealingStore extends TestStore {
  readonly disk: FaultyDisk

  constructor(disk = emptyStoreDisk(), acceptsHole = false) {
    super(testHost(disk), testSettings({ acceptsHole }))
    this.disk = disk
    this.store.open()
  }

  get queue(): ConsumeQueue {
    return this.store.queues.existing('T', 0) ?? assert.fail('no queue')
  }

  settled<Value>(work: Promise<Value>): Promise<Value> {
    return this.host.clock.advanceUntilSettled(work, 60_000)
  }

  async fill(topic = 'T'): Promise<StoredMessage[]> {
    for (let index = 0; index < COUNT; index++) {
      await this.send({ topic, body: `m${index}`.padEnd(100), properties: { TAGS: `t${index % 2}` } })
      await this.host.clock.advance(1)
    }
    await this.host.clock.advance(11_000)
    return this.records(topic)
  }

  /** Writes the offsets before `end` into a segment, except each third. */
  async seal(end = COUNT): Promise<StoredMessage[]> {
    const { queue, store } = this
    const kept = (await this.records('T')).filter(
      ({ queueOffset }) => queueOffset % 3 < 2 || queueOffset >= end,
    )
    const writer = store.segments.writer({ logEnd: store.log.end, blockBytes: 700 })
    for (const { queueOffset } of kept.filter((each) => each.queueOffset < end))
      for (const record of recordsIn(store.recordOf(queue, queueOffset) ?? assert.fail())) writer.add(record)
    writer.endRun(queue, end)
    await store.segments.commit({ add: await writer.finish() })
    return kept
  }

  /** Deletes the log that has the messages so far. */
  async expireLog(): Promise<void> {
    const { end } = this.store.log
    await this.fill('Other')
    this.host.clock.pass(73 * 3_600_000)
    await this.settled(this.store.deleteExpired())
    assert(this.store.log.minOffset >= end)
  }

  async restarted(change: (disk: FaultyDisk) => void = () => undefined): Promise<SealingStore> {
    await this.settled(this.store.close())
    change(this.disk)
    return new SealingStore(this.disk)
  }

  async assertHas(all: readonly StoredMessage[], kept: readonly StoredMessage[]): Promise<void> {
    const { queue, store } = this
    assert.deepEqual(await this.records('T'), kept)
    for (const { physicalOffset, queueOffset, storedMs } of all) {
      const next = kept.find((each) => each.queueOffset >= queueOffset)
      const record = store.recordOf(queue, queueOffset)
      const position = next?.queueOffset === queueOffset ? physicalOffset : undefined
      assert.equal(record && storedLogOffsetOf(record), position)
      assert.equal(queue.entrySync(queueOffset)?.physicalOffset, position)
      assert.deepEqual(await store.search.entry(queue, queueOffset), queue.entrySync(queueOffset))
      assert.equal(await store.search.storedMsAt(queue, queueOffset), next?.storedMs)
      assert.equal(await store.search.positionFrom(queue, queueOffset), next?.physicalOffset)
      assert.equal(await store.search.offsetByTime(queue, storedMs, 'LOWER'), next?.queueOffset ?? COUNT)
      assert.equal(
        queue.firstWhere((entry) => entry.physicalOffset >= physicalOffset),
        next?.queueOffset ?? COUNT,
      )
      if (!record) continue
      assert.deepEqual(store.recordAt(physicalOffset), record)
      assert.deepEqual(await store.search.recordAt(physicalOffset), record)
      assert.deepEqual(await store.loadRecord(physicalOffset, record.length), record)
      assert.equal(await store.search.storedMs(physicalOffset), storedMs)
    }
  }
}

describe('MessageStore with segments', () => {
  it('reads them instead of the log, and continues in the log', async () => {
    const test = new SealingStore()
    const all = await test.fill()
    const entry = test.queue.entrySync(4)
    const kept = await test.seal(18)
    await test.settled(test.store.scrubber.runPass())
    await test.assertHas(all, kept)
    assert.deepEqual([test.queue.entrySync(4), test.store.scrubber.status.failure], [entry, undefined])
  })

  it('finds their records without the log, and continues a queue that has lost all other files', async () => {
    const test = new SealingStore()
    const [all, kept] = [await test.fill(), await test.seal()]
    await test.expireLog()
    await test.assertHas(all, kept)
    assert.deepEqual([test.queue.localStart, test.queue.logStart], [0, COUNT])
    const next = await test.restarted((disk) => {
      deleteBelow(disk, '/store/consumequeue')
      for (const file of [QUEUE_ENDS_FILE, INVENTORY_FILE]) file.deleteIn(disk, '/store')
    })
    await next.assertHas(all, kept)
    assert.equal((await next.send({ topic: 'T' })).queueOffset, COUNT)
  })

  it('starts without a segment or a manifest only if that is accepted', async () => {
    const test = new SealingStore()
    await test.fill()
    const kept = await test.seal()
    await test.expireLog()
    await test.settled(test.store.close())
    const [files, runs, manifest] = ['commitlog/segments', 'ternmq/segment-runs', 'ternmq/segment-manifest']
    for (const lost of [[manifest], [manifest, runs], [files], [files, runs]]) {
      const disk = test.disk.copy()
      for (const dir of lost) deleteBelow(disk, `/store/${dir}`)
      assert.throws(() => new SealingStore(disk), /--accept-hole/)
      const next = await new SealingStore(disk, true).restarted()
      assert.deepEqual(await next.records('T'), lost.includes(files) ? [] : kept)
      assert.equal(next.queue.maxOffset, COUNT)
    }
  })

  it('does not let a rebuilt manifest hide the log', async () => {
    const test = new SealingStore()
    const all = await test.fill()
    await test.seal()
    await test.settled(test.store.close())
    deleteBelow(test.disk, '/store/ternmq/segment-manifest')
    assert.deepEqual(await new SealingStore(test.disk, true).records('T'), all)
  })

  it('does not show the log again before a raised start', async () => {
    let test = new SealingStore()
    await test.fill()
    const kept = await test.seal(18)
    for (const offset of [7, 20]) {
      await test.store.segments.commit({ starts: [{ topic: 'T', queueId: 0, offset }] })
      test = await test.restarted()
      assert.deepEqual(
        await test.records('T'),
        kept.filter(({ queueOffset }) => queueOffset >= offset),
      )
      assert.equal(test.store.recordOf(test.queue, offset - 1), undefined)
    }
    assert(test.store.segments.isEmpty)
  })

  it('never gives the runs of a deleted topic to its successor', async () => {
    const test = new SealingStore()
    await test.fill()
    await test.seal()
    test.store.deleteTopic('T')
    await test.expireLog()
    const next = await (await test.restarted()).restarted()
    assert.equal(next.store.recordAt(0), undefined)
    assert.equal((await next.send({ topic: 'T', body: 'new' })).queueOffset, 0)
    assert.deepEqual(await next.bodies('T'), ['new'])
    await next.store.segments.commit({})
    assert(next.store.segments.isEmpty)
  })

  it('lets readers wait at a block that the scrubber has found damaged, and skips it when it is lost [sweep]', async () => {
    const test = new SealingStore()
    const { damage, scrubber, search, segments } = test.store
    await test.fill()
    const kept = await test.seal()
    await test.expireLog()
    damage.hasReplicas = () => true
    test.disk.corrupt(`/store/commitlog/segments/${segments.all[0]?.name}`, 100, 1)
    await test.settled(scrubber.runPass())
    const range = { topic: 'T', queueId: 0, from: 0, end: 4 }
    assert.deepEqual(segments.damage.waiting, [range])
    await assert.rejects(test.settled(test.records('T')), AwaitsRepair)
    assert.throws(() => test.store.recordAt(0), AwaitsRepair)
    assert.deepEqual(
      [await search.positionFrom(test.queue, 0), await search.storedMs(0)],
      [undefined, undefined],
    )
    const reading = test.records('T')
    await test.host.clock.advance(100)
    segments.damage.markLost(range)
    assert.deepEqual(await test.settled(reading), kept.slice(3))
  })
})
