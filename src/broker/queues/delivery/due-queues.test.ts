import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SeededRandom } from '../../../base/host/simulated/seeded-random.ts'
import type { Queue } from '../model/queue.ts'
import { QueueState } from '../model/queue-state.ts'
import { DueQueues } from './due-queues.ts'

describe('DueQueues', () => {
  it('returns each queue once, at its earliest time', () => {
    const [random, state, due] = [new SeededRandom(1), new QueueState(), new DueQueues()]
    const model = new Map<Queue, number>()
    for (let nowMs = 0; nowMs < 5000; nowMs++) {
      const [added, removed] = [state.byId(random.u32() % 100), state.byId(random.u32() % 300)]
      const dueMs = nowMs + (random.u32() % 200)
      due.add(added, dueMs)
      model.set(added, Math.min(model.get(added) ?? dueMs, dueMs))
      due.remove(removed)
      model.delete(removed)
      for (let queue = due.popDue(nowMs); queue; queue = due.popDue(nowMs)) {
        assert.equal(model.get(queue), nowMs)
        model.delete(queue)
      }
      assert.ok([...model.values()].every((ms) => ms > nowMs))
    }
  })
})
