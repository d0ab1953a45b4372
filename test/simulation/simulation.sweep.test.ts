import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { clusterSchedules } from './cluster/cluster-schedules.ts'
import { kafkaSchedules } from './kafka/kafka-schedules.ts'
import { raftSchedules } from './raft/raft-schedules.ts'
import { replicationSchedules } from './replication/replication-schedules.ts'
import type { ScheduleKind } from './schedule-kind.ts'
import { type Failure, runSchedules } from './schedules.ts'
import { storeSchedules } from './store/store-schedules.ts'

// Runs a few schedules of `npm run test:faults -- simulation`.
const parts: readonly (readonly [ScheduleKind, number])[] = [
  [storeSchedules, 50],
  [replicationSchedules, 150],
  [clusterSchedules, 4],
  [raftSchedules, 4],
  [kafkaSchedules, 1],
]

describe('Simulated faults', () => {
  for (const [kind, count] of parts) {
    it(`violate no invariant: ${kind.about}`, async (t) => {
      const failures: Failure[] = []
      const failed = (failure: Failure): boolean => failures.push(failure) < 3
      const report = await runSchedules(kind, { from: 0, count, step: 1 }, { failed })
      t.diagnostic(`${report.count} schedules`)
      assert.deepEqual(failures, [])
    })
  }
})
