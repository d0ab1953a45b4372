import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { SeededRandom } from '../../../../base/host/simulated/seeded-random.ts'
import { SessionsFixture, TestLink, topicMessage, willOf } from '../../test-kit/test-sessions.ts'
import type { Sessions } from '../sessions.ts'

function stateOf({ counts, reports }: Sessions): unknown {
  const sessions = [...reports.ids()].sort().map((id) => {
    const { backlog, hasWill, user } = reports.session(id) ?? {}
    return [id, backlog, hasWill, user, new Set(reports.subscriptions(id))]
  })
  return [sessions, { ...counts, connected: 0, memoryBytes: 0 }, new Set(reports.branches('t'))]
}

describe('the stored state of sessions', () => {
  it('is the same after a crash, while the journal is restated between changes', async () => {
    const test = new SessionsFixture({ commitLogFileBytes: 8192 })
    const random = new SeededRandom(1)
    const below = (end: number): number => random.u32() % end
    for (let step = 1; step <= 1200; step++) {
      const request = { user: `u${below(3)}`, isCleanStart: below(8) === 0, will: willOf('gone', 999) }
      const link = new TestLink(test.sessions, `c${below(40)}`, request)
      link.subscribe(`${['', '$share/g/'][below(2)]}t/${below(9)}`, 2, { identifier: below(3) })
      link.client.unsubscribe(`t/${below(9)}`)
      link.client.publish(topicMessage(`t/${below(30)}`, 'x'.repeat(below(3))), 2, true, 1 + below(3))
      link.client.release(1 + below(3))
      link.client.end(below(2) === 0 ? 'normal' : 'lost')
      test.sessions.delete(`c${below(200)}`)
      await test.pass(1)
      if (step % 100 > 0) continue
      await test.stored()
      const before = stateOf(test.sessions)
      await test.restart('kill')
      assert.deepEqual(stateOf(test.sessions), before, `step ${step}`)
    }
    assert.ok((test.engine.exactBases?.spareBase ?? 0) > 0)
  })
})
