import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { deleteBelow } from '../files/delete-below.ts'
import { POSITIONS_FILE } from '../recovery/recovery-positions.ts'
import { TestStore } from '../test-kit/test-store.ts'
import { QUEUE_ENDS_FILE } from './queue-ends.ts'

/** The two names have the same CRC-32. */
const [TOPIC, OTHER] = ['plumless', 'buckeroo']
const DIR = `/store/consumequeue/${TOPIC}`

async function send(test: TestStore, topic: string, count: number): Promise<void> {
  for (let sent = 0; sent < count; sent++) await test.send({ topic, body: 'x'.repeat(200) })
}

/** Lets all messages expire, except those that `sendLast` adds. */
async function expire(test: TestStore, sendLast?: () => Promise<void>): Promise<void> {
  await send(test, 'F', 30)
  await sendLast?.()
  await test.host.clock.advance(11_000)
  test.host.clock.pass(73 * 3_600_000)
  assert.ok(await test.store.deleteExpired())
}

async function expired(count: number): Promise<TestStore> {
  const test = new TestStore()
  test.store.open()
  await send(test, TOPIC, count)
  await expire(test)
  return test
}

async function restart(test: TestStore, change?: () => void): Promise<TestStore> {
  await test.store.close()
  change?.()
  const next = new TestStore(test.host)
  next.store.open()
  return next
}

function endsOf({ store }: TestStore, topic = TOPIC): number[] {
  return store.queues.allOf(topic).map(({ maxOffset }) => maxOffset)
}

describe('a queue whose messages have expired', () => {
  it('is listed for copies after each loss of its folder, before anybody asks for it', async () => {
    let test = await expired(5)
    const { disk } = test.host
    for (const dir of [DIR, DIR, `${DIR}/0`]) {
      test = await restart(test, () => {
        deleteBelow(disk, dir)
        disk.rmdirSync(dir)
      })
      const { ends } = JSON.parse(String(await test.store.expiredQueues.encode()))
      assert.deepEqual(ends, [{ topic: TOPIC, queueId: 0, end: 5 }])
      assert.deepEqual(endsOf(test), [5])
    }
  })

  it('does not share its end with a topic of the same CRC', async () => {
    const test = await expired(5)
    await send(test, OTHER, 1)
    assert.deepEqual(endsOf(test, OTHER), [1])
    test.store.deletions.delete(OTHER)
    assert.deepEqual(endsOf(await restart(test, () => deleteBelow(test.host.disk, `${DIR}/0`))), [5])
  })

  for (const isOlder of [false, true])
    for (const count of [0, 2])
      it(`begins again if ${isOlder ? 'an older' : 'this'} release deletes it and adds ${count} messages`, async () => {
        const test = await expired(5)
        const ends = QUEUE_ENDS_FILE.in(test.host.disk, '/store')
        const positions = POSITIONS_FILE.in(test.host.disk, '/store')
        const before = ends.read() ?? assert.fail()
        test.store.deletions.delete(TOPIC)
        await send(test, TOPIC, count)
        await expire(test)
        // the first start forgets the deletion
        const next = await restart(await restart(test), () => {
          if (!isOlder) return
          const { logStart: _, ...older } = positions.read() ?? assert.fail()
          positions.replaceSync(older)
          ends.replaceSync(before)
        })
        await send(next, TOPIC, 1)
        assert.deepEqual(endsOf(next), [count + 1])
      })

  it('keeps a full file until the next entry has expired, so that no start searches the log', async () => {
    const test = await expired(20)
    await expire(test, () => send(test, TOPIC, 1))
    const queue = test.store.queues.existing(TOPIC, 0) ?? assert.fail()
    assert.deepEqual([queue.localStart, queue.files.fileCount], [20, 2])
    await expire(test)
    assert.deepEqual([queue.localStart, queue.files.fileCount], [21, 1])
  })

  it('is not continued while a message waits for its confirmation', async () => {
    const { queues } = (await expired(5)).store
    const queue = queues.existing(TOPIC, 0) ?? assert.fail()
    queue.nextOffset++
    assert.equal(queues.continueAt(queue, { queueOffset: 9, lastRecordAt: 0 }), false)
  })
})
