import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { runToEnd } from '../../../../base/steps.ts'
import { Queue } from '../../../../broker/queues/model/queue.ts'
import { Unacked } from './unacked.ts'

const shape = { space: '/', lifetime: 'durable', isAutoDelete: false, details: '' } as const
const holder = { queue: new Queue(0, 'q', shape), ownTimeoutMs: 1, settled: () => undefined }
const unused = {
  isRedelivered: false,
  returnCount: 0,
  reject: () => assert.fail(),
  requeue: () => assert.fail(),
  release: () => assert.fail(),
}

describe('Unacked', () => {
  it('settles all earlier deliveries once, also across gaps and after a rollback', () => {
    const [unacked, acked]: [Unacked, number[]] = [new Unacked(() => 1), []]
    for (const tag of [1, 2, 3, 4, 1000, 1001, 1002])
      unacked.add({ tag, holder, sinceTicks: 0, delivery: { ...unused, ack: () => void acked.push(tag) } })
    unacked.settle(2, false, 'ack', false)
    unacked.settle(4, true, 'ack', true)
    unacked.rollBack()
    for (const tag of [3, 1000, 1001]) {
      const steps = unacked.settle(tag, true, 'ack', false)
      if (steps) runToEnd(steps)
      assert.equal(acked.at(-1), tag)
    }
    assert.deepEqual(acked, [2, 1, 3, 4, 1000, 1001])
  })

  it('applies a changed timeout to the deliveries that it has', () => {
    let timeoutMs = 60_000
    const unacked = new Unacked(() => timeoutMs)
    unacked.add({ tag: 1, holder, sinceTicks: 0, delivery: { ...unused, ack: () => undefined } })
    timeoutMs = 3_600_000
    assert.equal(unacked.timedOutHolder(100), undefined)
    timeoutMs = 120_000
    assert.deepEqual([unacked.timedOutHolder(120), unacked.timedOutHolder(121)], [undefined, holder])
  })
})
