import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { testHost } from '../../store/test-kit/test-store.ts'
import { TestGroup } from '../test-kit/test-group.ts'
import { MASTER, ReplicaCalls } from './replica-calls.ts'

describe('ReplicaCalls', () => {
  it('work in both directions of a stream, between reports', async () => {
    const group = new TestGroup()
    const { master, test } = await group.master({ copiesNeeded: 2 })
    const { slave } = group.slave()
    await group.clock.advance(2000)
    for (const { calls } of [master, slave]) calls.serve('echo', (request) => request)
    for (let round = 0; round < 30; round++) {
      const request = group.random.bytes(group.random.u32() % 3000)
      const both = Promise.all([
        slave.calls.call(MASTER, 'echo', request),
        master.calls.call('10.0.0.2:10911', 'echo', request),
      ])
      assert.equal((await test.send({ topic: 'orders' })).outcome, 'stored')
      assert.deepEqual(await group.clock.advanceUntilSettled(both, 5000), [request, request])
    }
  })

  it('fail for another group, an unknown name, silence and a lost connection', async () => {
    const host = testHost()
    let group = 'other'
    const sides: ReplicaCalls[] = [() => 'one', () => group].map((groupOf, index) => {
      const send = (peer: string, message: Buffer): boolean => {
        sides[1 - index]?.handleMessage(peer, message)
        return true
      }
      return new ReplicaCalls(host, { group: groupOf, peers: () => ['peer'], send })
    })
    const [caller, callee] = sides as [ReplicaCalls, ReplicaCalls]
    const call = (name: string): Promise<Buffer> => caller.call('peer', name, Buffer.alloc(0))
    callee.serve('hang', () => new Promise(() => undefined))
    await assert.rejects(call('hang'), /not of this group/)
    group = 'one'
    await assert.rejects(call('other'), /does not know/)
    await Promise.all([assert.rejects(call('hang'), { kind: 'timeout' }), host.clock.advance(10_000)])
    await Promise.all([assert.rejects(call('hang'), { kind: 'connectionLost' }), caller.disconnected('peer')])
  })
})
