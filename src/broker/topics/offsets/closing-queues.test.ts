import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import { runToEnd } from '../../../base/steps.ts'
import { OffsetReset } from '../../../modules/rocketmq/model/admin/offset-reset.ts'
import { TopicAdmin } from '../../../modules/rocketmq/model/admin/topic-admin.ts'
import { ModuleFixture } from '../../../modules/test-kit/module-fixture.ts'
import { topicConfig } from '../../../protocol/model/topic-config.ts'

const queueNums = (count: number) => ({ readQueueNums: count, writeQueueNums: count })

/** Opens a broker whose topic `grow` had four queues with one message each, and now has two. */
async function shrunk(t: TestContext | undefined, groups: Record<string, number[]> = {}) {
  const test = ModuleFixture.open()
  t?.after(() => test.close())
  const admin = new TopicAdmin(test.broker)
  runToEnd(admin.putting([topicConfig('grow', queueNums(4))]))
  for (let queueId = 0; queueId < 4; queueId++)
    await test.send({ topic: 'grow', queueId, body: `${queueId}` })
  const commit = (group: string, offsets: number[]): void => {
    for (const [queueId, offset] of offsets.entries())
      test.broker.offsets.of(group, 'grow').commit(queueId, offset)
  }
  for (const [group, offsets] of Object.entries(groups)) commit(group, offsets)
  const announced: number[] = []
  const topic = test.broker.topics.require('grow')
  test.broker.topics.follow(() => announced.push(topic.readQueueNums))
  runToEnd(admin.putting([topicConfig('grow', queueNums(2))]))
  return { test, topic, announced, commit, admin }
}

describe('a topic whose number of queues was reduced', () => {
  it('keeps the other queues open until all groups have read them, and notifies NameServers of both changes', async (t) => {
    const { test, topic, announced, commit, admin } = await shrunk(t, {
      fast: [1, 1, 1, 1],
      slow: [1, 1, 1, 0],
    })
    assert.equal(topic.config.readQueueNums, 2, 'tools show the configured number')
    assert.equal(topic.readQueueNums, 4)
    assert.equal((await admin.stats('grow')).offsetTable.size, 4)
    await test.clock.advance(10_000)
    assert.equal(topic.readQueueNums, 4)
    commit('slow', [1, 1, 1, 1])
    await test.clock.advance(10_000)
    assert.equal(topic.readQueueNums, 2)
    assert.deepEqual(announced, [4, 2])
  })

  it('keeps them open while no group has read them', async (t) => {
    const { test, topic, commit } = await shrunk(t)
    await test.clock.advance(60_000)
    assert.equal(topic.readQueueNums, 4)
    commit('first', [1, 1, 1, 1])
    await test.clock.advance(10_000)
    assert.equal(topic.readQueueNums, 2)
  })

  it('is unchanged if the disk cannot read its queues [sweep]', async () => {
    for (const path of ['/store/consumequeue/grow', '/store/consumequeue/grow/3']) {
      const { test } = await shrunk(undefined)
      await test.close()
      test.host.disk.renameSync(path, '/gone')
      test.host.disk.openSync(path, 'create').closeSync()
      const next = ModuleFixture.open({ host: test.host })
      await next.clock.advance(25_000)
      assert.equal(next.broker.topics.require('grow').readQueueNums, 2)
      assert.equal(next.broker.store.queues.folders.unreadable.count, 1)
      await next.close()
    }
  })

  it('closes them at once if all messages are read', async (t) => {
    const { topic, announced } = await shrunk(t, { only: [0, 0, 1, 1] })
    assert.equal(topic.readQueueNums, 2)
    assert.deepEqual(announced, [2])
  })

  it('restores open and closed queues after a restart, even if a newer group has not read the closed ones', async (t) => {
    for (const [offsets, open] of [
      [[1, 1, 0, 0], 4],
      [[1, 1, 1, 1], 2],
    ] as const) {
      const { test } = await shrunk(undefined, { only: [...offsets] })
      test.broker.offsets.of('late', 'grow').commit(0, 1)
      // the offsets of a turn are written at its end
      await test.clock.settle()
      await test.close()
      const again = ModuleFixture.open({ host: test.host })
      t.after(() => again.close())
      assert.equal(again.broker.topics.require('grow').readQueueNums, open)
    }
  })

  it('restores them later if the disk fails at the start', async (t) => {
    const { test } = await shrunk(undefined, { only: [1, 1, 0, 0] })
    await test.clock.settle()
    await test.close()
    const again = ModuleFixture.make({ host: test.host })
    t.after(() => again.close())
    runToEnd(again.broker.lifecycle.openingStore())
    const failing = t.mock.method(again.broker.store.queues.folders, 'namesOnDisk', () => assert.fail('EIO'))
    again.broker.lifecycle.begin()
    failing.mock.restore()
    await again.clock.advance(10_000)
    assert.equal(again.broker.topics.require('grow').readQueueNums, 4)
  })

  it('reopens them for a group whose offset an admin has reset, until it has read them', async (t) => {
    const { test, topic, announced, commit } = await shrunk(t, { only: [1, 1, 1, 1] })
    test.broker.groups.getOrCreate('late')
    const resets = new OffsetReset(test.broker)
    const reset = async (timestampMs: number, queueId = -1): Promise<number[]> => {
      const request = {
        group: 'late',
        topic: 'grow',
        timestampMs,
        isForced: true,
        queueId,
        offset: undefined,
      }
      const table = await resets.plan(request)
      runToEnd(resets.applying(request, table))
      return [...table.keys()].map((queue) => queue.queueId)
    }
    assert.deepEqual(await reset(-1), [0, 1], 'there is nothing to read at the end')
    assert.equal(topic.readQueueNums, 2)
    assert.deepEqual(await reset(0), [0, 1, 2, 3])
    assert.equal(topic.readQueueNums, 4)
    assert.deepEqual(announced, [2, 4])
    await test.clock.advance(10_000)
    assert.equal(topic.readQueueNums, 4)
    commit('late', [1, 1, 1, 1])
    await test.clock.advance(10_000)
    assert.equal(topic.readQueueNums, 2)
    // skip the messages, which closes the queues, then undo the skip
    await reset(0)
    await reset(-1)
    await test.clock.advance(10_000)
    assert.equal(topic.readQueueNums, 2)
    runToEnd(resets.undoing(test.broker.offsetChanges.list()[0]?.id ?? 0))
    assert.equal(topic.readQueueNums, 4)
  })
})
