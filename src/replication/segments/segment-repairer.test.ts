import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { EXTRAS, ExtrasFlag } from '../../protocol/message/record-extras.ts'
import { recordsIn } from '../../protocol/message/record-scan.ts'
import { TestStore } from '../../store/test-kit/test-store.ts'
import { CopyLimit } from '../copy-limit.ts'
import { TestGroup } from '../test-kit/test-group.ts'
import { SegmentRepairer } from './segment-repairer.ts'

const QUEUE = { topic: 'state', queueId: 0 }

/** A master and its slave. Only the master has compacted a key and its tombstone away. */
async function pair(
  bytesPerSecond = (): number => 0,
): Promise<{ group: TestGroup; source: TestStore; copy: TestStore; stop: () => void }> {
  const group = new TestGroup()
  const { master, test: source } = await group.master()
  const { slave, test: copy } = group.slave()
  for (const body of ['a=1', 'b=1', '', 'c=1']) {
    const properties = { KEYS: body[0] ?? 'a', ...(!body && { [EXTRAS]: String(ExtrasFlag.NULL_VALUE) }) }
    await source.send({ ...QUEUE, body, properties })
  }
  await group.clock.advance(3000)
  for (const { store } of [source, copy]) store.damage.hasReplicas = () => true
  const rules = { isCompacted: () => true, othersThan: () => undefined, waitsForAbsent: () => true }
  new SegmentRepairer({
    ...rules,
    host: source.host,
    store: source.store,
    calls: master.calls,
    isMaster: true,
  }).start()
  const copyLimit = new CopyLimit(group.clock, bytesPerSecond)
  new SegmentRepairer({ ...rules, copyLimit, host: copy.host, store: copy.store, calls: slave.calls }).start()
  await group.clock.advanceUntilSettled(Promise.all([seal(source, [1, 3]), seal(copy, [0, 1, 2, 3])]), 5000)
  return { group, source, copy, stop: () => slave.stop() }
}

async function seal({ store }: TestStore, offsets: readonly number[]): Promise<void> {
  const queue = store.queues.existing(QUEUE.topic, 0) ?? assert.fail()
  const writer = store.segments.writer({ logEnd: store.log.end, blockBytes: 1 })
  writer.beginRun(QUEUE, 0)
  for (const offset of offsets)
    for (const record of recordsIn(store.recordOf(queue, offset) ?? assert.fail())) writer.add(record)
  await store.segments.commit({ add: await writer.finish() })
}

function damage({ store: { segments } }: TestStore, from: number): void {
  segments.damage.add(segments.runsOf(QUEUE)[0] ?? assert.fail(), { from, end: from + 1 })
}

describe('the segments of a replica', () => {
  it('do not get a deleted key back from the repair of its tombstone', async () => {
    const { copy, group } = await pair()
    damage(copy, 2)
    await group.clock.advance(2000)
    assert.equal(copy.store.damage.problem, undefined)
    assert.deepEqual(await copy.bodies(QUEUE.topic, 0), ['b=1', 'c=1'])
  })

  // the offsets that each has lost. The value of the deleted key is at 0, and its tombstone at 2
  for (const [compacted, dirty, expected] of [
    [[0], [3], ['a=1', 'b=1', '', 'c=1']],
    [[1], [2], ['b=1', 'c=1']],
    [[2], [1], ['b=1', '', 'c=1']],
    // the block of b is only marked as damaged, and readers try lost blocks again
    [[1], [1, 2], ['b=1', 'c=1']],
  ] as const)
    it(`keep a key deleted if they lack ${dirty}, and the source ${compacted}`, async () => {
      const { copy, group, source } = await pair()
      // the source does not repair itself
      source.store.damage.hasReplicas = () => false
      for (const offset of compacted) damage(source, offset)
      for (const offset of dirty) damage(copy, offset)
      await group.clock.advance(3000)
      assert.equal(copy.store.damage.problem, undefined)
      assert.deepEqual(await copy.bodies(QUEUE.topic, 0), expected)
    })

  it('are repaired at once, but first copied within the rate limit', async () => {
    let rate = 1
    const { copy, group } = await pair(() => rate)
    const { sorted } = copy.store.damage
    damage(copy, 1)
    await group.clock.advance(3000)
    assert.equal(copy.store.damage.problem, undefined)
    sorted.isIncomplete = true
    copy.store.segments.damage.onWaiting()
    await group.clock.advance(5000)
    assert.equal(sorted.isIncomplete, true)
    rate = 0
    await group.clock.advance(1000)
    assert.equal(sorted.isIncomplete, false)
  })

  it('are repaired after a pause if the disk was full', async (t) => {
    const { copy, group } = await pair()
    const full = Object.assign(new Error('no space'), { code: 'ENOSPC' })
    const { mock } = t.mock.method(copy.store.segments, 'commit', () => Promise.reject(full))
    damage(copy, 1)
    await group.clock.advance(5000)
    assert.equal(mock.callCount(), 1)
    mock.restore()
    await group.clock.advance(11_000)
    assert.equal(copy.store.damage.problem, undefined)
  })

  it('hold a master that needs a damaged part, until no replica has it', async () => {
    const { copy, group, source } = await pair()
    for (const test of [source, copy]) damage(test, 1)
    source.store.damage.requireRepair()
    assert(source.store.damage.blocksMasterRole)
    await group.clock.advance(3000)
    assert(!source.store.damage.blocksMasterRole)
    assert.deepEqual(await source.bodies(QUEUE.topic, 0), ['c=1'])
  })

  it('lose what depends on a part of the log that is cut off', async () => {
    const { copy, group, stop } = await pair()
    const { lastRecordAt: endsAt, settings } = copy.store
    stop()
    await group.close(copy)
    const cut = new TestStore(copy.host, { ...settings, endsAt })
    cut.store.open()
    assert.deepEqual(await cut.bodies(QUEUE.topic, 0), ['a=1', 'b=1', ''])
  })
})
