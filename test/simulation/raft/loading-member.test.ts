import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { queueLoadingProblem } from '#ternmq/monitoring/sync-problem.ts'
import { brokerOn, SortedReplicas } from './sorted-replicas.ts'

describe('a member that still loads its queues', () => {
  for (const index of [1, 2])
    it(`has no problem, and leaves the election to the other follower (n${index})`, async () => {
      const site = new SortedReplicas('group')
      await site.start(site.machines)
      const brokers = site.machines.map(brokerOn)
      const [loading, loaded] = [brokers[index], brokers[3 - index]]
      assert(loading && loaded)
      // a real load takes no simulated time
      Object.defineProperty(loading.queues, 'isLoaded', { value: false })
      await site.clock.advance(500)
      assert.equal(loading.replication?.status().self.problem, '')
      assert.deepEqual([loading, loaded].map(queueLoadingProblem), [
        'this replica is still loading its queues',
        undefined,
      ])
      site.first.retire()
      await site.until(() => !loading.role.isSlave || !loaded.role.isSlave)
      assert.equal(loaded.role.isSlave, false)
    })
})
