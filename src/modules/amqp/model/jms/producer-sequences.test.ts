import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { TestHosts } from '../../test-kit/test-hosts.ts'
import { amqpModel } from '../amqp-model.ts'

describe('ProducerMarks', () => {
  it('forgets idle producers before an older one that still sends', async (t) => {
    const test = new TestHosts(t)
    const { queues } = test.fixture.broker
    const { jms } = test.fixture.broker.feature(amqpModel)
    test.queue('q')
    // for speed
    queues.define = () => undefined
    for (let round = 0; round < 3; round++) {
      if (round < 2) jms.marks.set('live', round)
      for (let at = 0; at < 34_000; at++) jms.marks.set(`${round} ${at}`, 0)
      test.publish('', 'q')
      await test.pass(10)
    }
    assert.deepEqual([jms.marks.isDuplicate('live', 1), jms.marks.isDuplicate('0 0', 0)], [true, false])
  })

  it('merges the oldest gaps of a producer, and forgets all with it', (t) => {
    const { marks } = new TestHosts(t).fixture.broker.feature(amqpModel).jms
    for (let last = 0; last < 200; last += 2) marks.skip('p:1', last, last + 2)
    const skipped = (): number[] => [1, 2, 197, 198, 199, 200].filter((each) => marks.hasSkipped('p:1', each))
    assert.deepEqual(skipped(), [1, 2, 197, 199])
    marks.delete('p:1')
    assert.deepEqual(skipped(), [])
  })
})
