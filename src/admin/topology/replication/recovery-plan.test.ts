import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { NO_REPLICA, type StoreSummary } from '../../../protocol/body/replication-status.ts'
import { planRecovery, type Survivor } from './recovery-plan.ts'

function survivor(
  name: string,
  logEnd: number,
  store: Partial<StoreSummary> = {},
  reachableCount = 2,
): Survivor {
  const counts = { voterCount: 5, reachableCount, electionCount: 0, recentElectionCount: 0 }
  return {
    address: `${name}:10911`,
    self: { ...NO_REPLICA, logEnd },
    raft: { ...counts, group: 'g', name, term: 9, leader: '', members: [] },
    store: { groupId: 'a', lastTerm: 2, lastIndex: 10, newestMs: 1, isDamaged: false, ...store },
  }
}

describe('planRecovery', () => {
  const first = survivor('n0', 500)

  it('prefers the higher term to the longer log of a deposed leader', () => {
    const stores = [survivor('n0', 9000, { lastIndex: 90 }), survivor('n1', 500, { lastTerm: 3 })]
    assert.equal(planRecovery(stores, undefined).chosen, stores[1])
    assert.deepEqual(planRecovery(stores, 'n0').passedOver, [stores[1]])
  })

  it('leaves the choice to the operator if the best store is not certain', () => {
    for (const store of [
      { groupId: 'b' },
      { groupId: '', lastTerm: 0, lastIndex: 0 },
      { lastIndex: 11, isDamaged: true },
    ]) {
      const stores = [first, survivor('n1', 900, store)]
      assert.throws(() => planRecovery(stores, undefined), /--from: .*n1 at n1:10911/)
      assert.equal(planRecovery(stores, 'n1:10911').chosen, stores[1])
    }
  })

  it('refuses empty stores, an election and an unknown member', () => {
    const empty = survivor('n1', 0, { groupId: '', lastTerm: 0, lastIndex: 0 })
    assert.equal(planRecovery([empty, first], undefined).chosen, first)
    assert.throws(() => planRecovery([empty], undefined), /empty stores/)
    assert.throws(() => planRecovery([survivor('n0', 500, {}, 3)], undefined), /majority of the group runs/)
    assert.throws(() => planRecovery([first], 'n7'), /must name one running member/)
  })
})
