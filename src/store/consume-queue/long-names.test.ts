import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { FaultyDisk } from '../../base/host/simulated/faulty-disk.ts'
import { VirtualClock } from '../../base/host/simulated/virtual-clock.ts'
import { ROCKETMQ_RELEASE } from '../../base/release.ts'
import { StoreInspector } from '../store-inspector.ts'
import { TEST_START_MS, TestStore, testHost } from '../test-kit/test-store.ts'

const LONGEST = `%RETRY%${'g'.repeat(255)}+${'t'.repeat(249)}`
const FIRST = 't'.repeat(249)
const TOPICS = [FIRST, FIRST.toUpperCase(), LONGEST, LONGEST.toUpperCase(), `%DLQ%${'|'.repeat(251)}`]

function opened(disk: FaultyDisk): TestStore {
  const test = new TestStore(testHost(disk, new VirtualClock(TEST_START_MS)))
  test.store.open()
  return test
}

async function assertOpens(disk: FaultyDisk, topics: readonly string[]): Promise<TestStore> {
  const test = opened(disk)
  test.store.queues.writes.flush()
  assert.deepEqual(test.store.queues.folders.topicsOnDisk().toSorted(), topics.toSorted())
  for (const topic of topics) assert.deepEqual(await test.bodies(topic), [topic])
  assert.ok(disk.listSync('/store/consumequeue').every(({ length }) => length <= 255))
  return test
}

describe('topics whose names are too long for a folder', () => {
  for (const letterCase of ['exact', 'ignored', 'small'] as const)
    it(`keep their messages through a kill, a lost inventory and a deletion, with letter case '${letterCase}'`, async () => {
      const first = new FaultyDisk({ clock: new VirtualClock(TEST_START_MS), letterCase })
      const test = opened(first)
      for (const topic of TOPICS) await test.send({ topic, body: topic })
      assert.deepEqual(test.store.features.state.used, ['long-names'])
      test.store.queues.writes.flush()
      const disk = first.afterProcessKill()
      await (await assertOpens(disk, TOPICS)).store.close()
      for (const name of disk.listSync('/store/ternmq'))
        if (/^queues(\.|$)/.test(name)) disk.unlinkSync(`/store/ternmq/${name}`)
      const rebuilt = await assertOpens(disk, TOPICS)
      for (const topic of [FIRST, LONGEST]) rebuilt.store.deleteTopic(topic)
      await rebuilt.store.close()
      const rest = TOPICS.filter((topic) => topic !== FIRST && topic !== LONGEST)
      await (await assertOpens(disk, rest)).store.close()
      const { queues } = new StoreInspector({ disk }, '/store').inspect()
      assert.deepEqual(
        queues.map(({ topic, wrongEntries }) => `${topic} ${wrongEntries}`).toSorted(),
        rest.map((topic) => `${topic} 0`).toSorted(),
      )
    })

  it('are refused below feature level 4, without harm to other topics', async () => {
    const test = opened(new FaultyDisk({ clock: new VirtualClock(TEST_START_MS) }))
    test.store.features.admit(ROCKETMQ_RELEASE)
    assert.throws(() => test.append({ topic: LONGEST, body: 'refused' }), /ternmq cluster upgrade/)
    await test.send({ topic: `%RETRY%${'g'.repeat(248)}`, body: 'fits' })
    test.store.features.upgrade(4)
    await test.send({ topic: LONGEST, body: 'taken' })
    assert.deepEqual(await test.bodies(LONGEST), ['taken'])
    assert.equal(test.store.queues.folders.unreadable.count, 0)
    await test.store.close()
  })
})

describe('a name that no folder can have', () => {
  it('has no queue, and is not looked up on the disk', (t) => {
    const disk = new FaultyDisk({ clock: new VirtualClock(TEST_START_MS) })
    const { store } = opened(disk)
    const stat = t.mock.method(disk, 'statSync')
    for (const topic of ['a\0b', '..', '../a']) assert.equal(store.queues.existing(topic, 0), undefined)
    assert.equal(stat.mock.callCount(), 0)
  })
})
