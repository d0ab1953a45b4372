import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ModuleFixture } from '../../../modules/test-kit/module-fixture.ts'
import { silentChannel } from '../../test-kit/broker-fixture.ts'

describe('notices of a changed group', () => {
  for (const role of ['broker', 'Raft leader'])
    it(`are few at a ${role} if many members join or leave, and each gets one after the last change`, async (t) => {
      const test = ModuleFixture.open({ settings: { isSlave: role === 'Raft leader' } })
      t.after(() => test.close())
      if (role === 'Raft leader') test.broker.lifecycle.lead()
      test.topic('orders')
      const { clients } = test.broker
      /** Size of the group that each member has seen last. */
      const seen = new Map<number, number | undefined>()
      let count = 0
      test.channelOf = (id) => ({
        ...silentChannel,
        groupChanged: () => {
          count++
          seen.set(id, clients.consumerGroup('g')?.clientIds.length)
        },
      })
      for (let id = 1; id <= 300; id++) {
        test.consume('g', ['orders'], id)
        await test.clock.advance(2)
        if (id <= 16) assert.equal(seen.get(1), id, 'a small group is notified at once')
      }
      await test.clock.advance(600)
      assert.deepEqual([seen.size, new Set(seen.values())], [300, new Set([300])])
      for (let id = 300; id > 1; id--) {
        clients.connectionClosed(id)
        await test.clock.advance(2)
      }
      await test.clock.advance(600)
      assert.equal(seen.get(1), 1)
      assert.ok(count < 2000, `${count} notices`)
    })
})
