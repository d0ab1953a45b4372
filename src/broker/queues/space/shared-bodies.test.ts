import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { QUEUES_TOPIC } from '../../../protocol/model/names.ts'
import { LocalRecords } from '../../../store/copy/local-records.ts'
import { queueAt, TestBacklog } from '../../test-kit/test-backlog.ts'
import { messageWith } from '../../test-kit/test-queues.ts'
import { sortEarly, TestReclaim } from '../../test-kit/test-reclaim.ts'

/** Sends each body to a topic, and shares its end with a queue. */
async function shared(count: number, references = 1) {
  const run = new TestReclaim({ fileBytes: 65_536 })
  const { broker } = run.test
  const backlog = new TestBacklog()
  run.topic('orders')
  for (let index = 0; index < count; index++) {
    const body = `body ${index}.`.padEnd(2000 + ((index * 37) % 500), '-')
    const message = messageWith(body)
    broker.queues.shareBody(message, run.test.put({ topic: 'orders', body: `head ${body}` }))
    for (let left = references; left > 0; left--) {
      broker.queues.publish(message, [queueAt(broker, 'idle')])
      backlog.kept.push(body)
    }
    await run.clock.settle()
  }
  const check = (at = run): Promise<void> => backlog.check(at.test.broker, at.clock)
  const copies = (): number => {
    const file = Buffer.alloc(65_536)
    run.store.log.files.readRawSync(file, 0)
    return file.toString('latin1').split('body 0.').length - 1
  }
  return { run, broker, backlog, check, copies }
}

describe('a body that a queue shares with a topic', () => {
  it('is in the log once, and outlives the topic, a crash and its log file', async () => {
    const { broker, check, copies, run } = await shared(300)
    assert.equal(copies(), 1)
    await check()
    broker.deletions.deleteTopic('orders')
    await check()
    await check(run.after('kill'))
    await sortEarly(run.test)
    await check()
    await check(run.after('lost'))
    assert.deepEqual(run.problems, [])
  })

  it('is in the records that another replica gets for its segments', async () => {
    const { backlog, run } = await shared(5)
    const range = { topic: QUEUES_TOPIC, queueId: 0, from: 0, end: 5 }
    const { records } = await new LocalRecords(run.store, true).read(range)
    for (const body of backlog.kept) assert.ok(records.includes(body))
  })

  it('is copied when the references of a file would fill another one', async () => {
    const { check, copies } = await shared(1, 35)
    assert.equal(copies(), 4)
    await check()
  })

  it('is not used for the next body of the same object', async () => {
    const { backlog, broker, check, run } = await shared(0)
    const message = messageWith('')
    for (const body of ['the first body', 'the other body']) {
      message.setBody(Buffer.from(body))
      for (const name of ['busy', 'idle']) broker.queues.publish(message, [queueAt(broker, name)])
      backlog.kept.push(body)
    }
    await run.clock.settle()
    await check()
  })
})
