import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import fc from 'fast-check'
import { runToEnd } from '../../base/steps.ts'
import { crc32Of } from '../../protocol/bytes/crc32.ts'
import { silentLog, testHost } from '../test-kit/test-store.ts'
import { QUEUE_ENDS_FILE, type QueueEnd, QueueEnds, type QueueLength } from './queue-ends.ts'

const TOPICS = ['orders', 'payments', 'jobs']
const SAME_CRC = ['plumless', 'buckeroo']
const QUEUE_IDS = [0, 1, 300]

/** @param saves queues, each with an offset at which the log was cut before */
function expectedEnd(
  saves: readonly (readonly [QueueLength, number])[],
  topic: string,
  id: number,
): QueueEnd | undefined {
  let end: QueueEnd | undefined
  for (const [{ lastRecordAt, maxOffset, ...queue }, logEnd] of saves) {
    if (end && end.lastRecordAt >= logEnd) end = undefined
    if (queue.topic === topic && queue.queueId === id) end = { queueOffset: maxOffset, lastRecordAt }
  }
  return end
}

describe('QueueEnds', () => {
  it('has the newest end of each queue whose last record was not cut off', () => {
    const queue = fc.record({
      topic: fc.constantFrom(...TOPICS, ...SAME_CRC),
      queueId: fc.constantFrom(...QUEUE_IDS),
      maxOffset: fc.nat(),
      lastRecordAt: fc.nat(9),
    })
    fc.assert(
      fc.property(fc.array(fc.tuple(queue, fc.nat(20))), (saves) => {
        const { disk } = testHost()
        const ends = new QueueEnds(disk, '/queue-ends')
        for (const [each, logEnd] of saves) {
          ends.forgetFrom(logEnd)
          ends.saveLost(each, silentLog)
        }
        const loaded = new QueueEnds(disk, '/queue-ends')
        loaded.load(silentLog, { topics: [], deletedTopics: new Map() })
        for (const topic of [...TOPICS, ...SAME_CRC])
          for (const id of QUEUE_IDS) assert.deepEqual(loaded.of(topic, id), expectedEnd(saves, topic, id))
      }),
    )
  })

  it('drops a topic that is deleted while its ends are being added', () => {
    const ends = new QueueEnds(testHost().disk, '/queue-ends')
    const queue = { queueId: 0, maxOffset: 5, lastRecordAt: 10 }
    const queues = Array.from({ length: 600 }, (_, at) => ({ ...queue, topic: `t${at}` }))
    const steps = ends.add(queues)
    assert.equal(steps.next().done, false)
    ends.forgetTopic('t0', 100)
    runToEnd(steps)
    assert.deepEqual([ends.of('t0', 0), ends.of('t1', 0)?.queueOffset], [undefined, 5])
  })

  it('reads the row of an older release if only one topic has its CRC', () => {
    const { disk } = testHost()
    const row = Buffer.alloc(24)
    row.writeUInt32BE(crc32Of(Buffer.from('plumless')))
    row.writeBigInt64BE(5n, 8)
    QUEUE_ENDS_FILE.at(disk, '/queue-ends').replaceSync(row)
    const endsWith = (topics: string[]): unknown[] => {
      const ends = new QueueEnds(disk, '/queue-ends')
      ends.load(silentLog, { topics, deletedTopics: new Map() })
      return SAME_CRC.map((topic) => ends.of(topic, 0)?.queueOffset)
    }
    assert.deepEqual(endsWith(['plumless']), [5, undefined])
    assert.deepEqual(endsWith(SAME_CRC), [undefined, undefined])
  })

  it('sorts many queues between the known ones', () => {
    const ends = new QueueEnds(testHost().disk, '/queue-ends')
    const queues = Array.from({ length: 300 }, (_, at) => ({
      topic: `t${at % 70}`,
      queueId: 300 - at,
      lastRecordAt: at,
    }))
    for (const step of [2, 3]) {
      const some = queues.filter((_, at) => at % step === 0).map((each) => ({ ...each, maxOffset: step }))
      runToEnd(ends.add(some))
    }
    assert.deepEqual(
      queues.map(({ queueId, topic }) => ends.of(topic, queueId)?.queueOffset),
      queues.map((_, at) => [3, 2].find((step) => at % step === 0)),
    )
  })

  it('keeps an end that is saved between any two steps', () => {
    const endOf = (topic: string): QueueLength => ({ topic, queueId: 0, maxOffset: 1, lastRecordAt: 0 })
    const queues = TOPICS.flatMap((topic) =>
      Array.from({ length: 100 }, (_, queueId) => ({ ...endOf(topic), queueId })),
    )
    for (let count = 1; count <= 2 * TOPICS.length; count++) {
      const ends = new QueueEnds(testHost().disk, '/queue-ends')
      const steps = ends.add(queues)
      for (let done = 0; done < count; done++) assert.equal(steps.next().done, false)
      ends.saveLost(endOf('lost'), silentLog)
      runToEnd(steps)
      assert.ok([...TOPICS, 'lost'].every((topic) => ends.of(topic, 0)))
    }
  })
})
