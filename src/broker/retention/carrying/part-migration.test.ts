import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { recordsIn } from '../../../protocol/message/record-scan.ts'
import { RETAINED_TOPIC } from '../../../protocol/model/names.ts'
import { deleteBelow } from '../../../store/files/delete-below.ts'
import { SEGMENTS } from '../../../store/segments/segment-files.ts'
import {
  putMany,
  queueOf,
  restart,
  stateOf,
  type TestRecord,
  TestRetention,
} from '../../test-kit/test-retention.ts'

/** A broker at level 4 with parts of a compacted topic, and of one that keeps all. */
async function carried(): Promise<{ kept: TestRetention; state: TestRecord[]; all: TestRecord[] }> {
  const kept = new TestRetention()
  const compacted = kept.topic('C', { 'cleanup.policy': 'compact', 'delete.retention.ms': '0' })
  const state = putMany(kept, compacted, 20, 10)
  const all = putMany(kept, kept.topic('F', { 'retention.ms': '-1' }), 40, 5)
  await kept.expire()
  state.push(...putMany(kept, compacted, 5, 3), kept.put(compacted, 'k7', null))
  await kept.clock.settle()
  return { kept, state, all }
}

describe('carried records at level 5', () => {
  it('move into segments by themselves, and are not carried again', async () => {
    const { all, kept, state } = await carried()
    const { broker } = kept
    const [queue, seals] = [queueOf(broker, 'F'), queueOf(broker, RETAINED_TOPIC, 1)]
    const sealCount = seals.maxOffset
    broker.store.features.upgrade(5)
    await kept.clock.advance(11_000)
    assert.deepEqual([queue.localStart, broker.retained.partsOf(queue)], [0, []])
    // a reader that has chosen the parts before the move
    const [first] = recordsIn((await broker.retained.load(queue, { from: 3, end: 40 })).records)
    assert.equal(first?.queueOffset, 3)
    await kept.expire()
    assert.deepEqual([await kept.read('F'), await kept.read('C')], [all, stateOf(state)])
    assert.deepEqual([seals.maxOffset, kept.problems], [sealCount, []])
  })

  it('prevent the upgrade while the disk has no space for their copy', async () => {
    const { broker, clock } = (await carried()).kept
    const check = () => clock.advanceUntilSettled(broker.retention.migration.requireRoom(), 1000)
    await check()
    broker.store.diskSpace = () => ({ totalBytes: 1_000_000, freeBytes: 101_000 })
    await assert.rejects(check(), /needs 1 MiB .* has 0 MiB/)
  })

  it('move at a slave that has never seen their queue, once its master has used segments', async () => {
    const { all, kept } = await carried()
    await kept.test.close()
    deleteBelow(kept.disk, '/store/consumequeue/F')
    const slave = new TestRetention({ disk: kept.disk, clock: kept.clock, isSlave: true, level: 5 })
    const { features, segments } = slave.broker.store
    await slave.clock.advance(11_000)
    assert.ok(segments.isEmpty)
    features.use(SEGMENTS)
    await slave.clock.advance(11_000)
    assert.deepEqual([queueOf(slave.broker, 'F').localStart, await slave.read('F')], [0, all])
  })

  it('stay readable in their files while segments cannot be written', async () => {
    const { all, kept } = await carried()
    kept.broker.store.features.upgrade(5)
    const heal = kept.disk.fail(({ kind, path }) => kind === 'write' && path.includes('/segments/'), 'EIO')
    await kept.fill(3)
    await kept.clean()
    assert.match(kept.problems.join(), /could not move carried records/)
    assert.deepEqual(await kept.read('F'), all)
    heal()
    await kept.expire()
    assert.deepEqual(await kept.read('F'), all)
  })

  it('survive a crash at each call to the disk while they are moved and compacted [sweep]', async () => {
    const { all, kept: first, state } = await carried()
    await first.fill(1)
    first.broker.store.features.upgrade(5)
    await first.test.close()
    const outcomes = ['kill', 'lost', 'torn 1'] as const
    for (let index = 0, isOver = false; !isOver; index++) {
      const kept = restart(first, 'kill')
      kept.disk.crashAt(kept.disk.opCount + index, index % 2 === 0 ? 0 : 0.5)
      // the second round removes the tombstone
      for (let round = 0; round < 2; round++) void kept.broker.store.deleteExpired().catch(() => 0)
      await kept.clock.advance(100)
      isOver = !kept.disk.hasCrashed
      const next = restart(kept, outcomes[index % 3] ?? 'kill')
      if (index % 16 === 0) await next.expire()
      const found = await next.read('C')
      assert.deepEqual(isOver ? found : stateOf(found), stateOf(state), `call ${index}`)
      assert.deepEqual(await next.read('F'), all, `call ${index}`)
    }
  })
})
