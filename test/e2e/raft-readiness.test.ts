import assert from 'node:assert/strict'
import { describe, it, type TestContext } from 'node:test'
import type { Broker } from '#ternmq/broker/broker.ts'
import { sourceOf } from '#ternmq/monitoring/test-kit/whole-page.ts'
import type { MemberStatus, ReplicationStatus } from '#ternmq/protocol/body/replication-status.ts'
import { startHttp } from '#ternmq/server/http/http.ts'
import { eventually } from '../harness/eventually.ts'
import { RaftGroup } from '../harness/raft-group.ts'

/** Status and reason of /readyz and /readyz/in-sync, for a broker that reports this about its copies. */
async function answersOf(
  t: TestContext,
  status: ReplicationStatus | undefined,
  problem?: string,
  isLoaded = true,
): Promise<string[]> {
  const broker = {
    replication: status && { status: () => status },
    role: { isSlave: !!status },
    queues: { isLoaded },
  } as Broker
  const serving = { ...sourceOf(undefined), broker, problem: async () => problem }
  const http = await startHttp(serving, { host: '127.0.0.1', port: 0 }, 8)
  t.after(() => http.close())
  const ask = async (path: string): Promise<string> => {
    const response = await fetch(`http://127.0.0.1:${http.endpoint.port}${path}`)
    const { reason = '' } = (await response.json()) as { reason?: string }
    return `${response.status} ${reason}`.trim()
  }
  return [await ask('/readyz'), await ask('/readyz/in-sync')]
}

function changed(status: ReplicationStatus, change: Partial<MemberStatus>): ReplicationStatus {
  const raft = status.raft ?? assert.fail()
  const members = raft.members.map((each) => (each.name === raft.name ? { ...each, ...change } : each))
  return { ...status, self: { ...status.self, ...change }, raft: { ...raft, members } }
}

describe('/readyz/in-sync', () => {
  it('succeeds only for a member that votes and has caught up', async (t) => {
    const group = await RaftGroup.start(t)
    const leader = await group.settled()
    // a follower learns that it votes a little after its leader does
    const follower = await eventually(() => {
      const { name, status } = group.follower
      assert.equal(status?.raft?.members.find((each) => each.name === name)?.role, 'FOLLOWER')
      assert.ok(status?.self.isInSync)
      return status
    })
    for (const status of [leader.status, follower, changed(follower, { lagBytes: 4_000_000 })])
      assert.deepEqual(await answersOf(t, status), ['200', '200'])
    for (const role of ['JOINING', 'LEARNER'] as const)
      assert.deepEqual(await answersOf(t, changed(follower, { role })), [
        '200',
        '503 this member copies the log, and does not vote yet',
      ])
    for (const change of [{ lagBytes: 100_000_000 }, { isInSync: false }])
      assert.deepEqual(await answersOf(t, changed(follower, change)), [
        '200',
        '503 this member is behind its leader',
      ])
    assert.deepEqual(await answersOf(t, follower, undefined, false), [
      '200',
      '503 this replica is still loading its queues',
    ])

    const { raft: _, ...slave } = changed(follower, { isInSync: false, problem: 'no master is registered' })
    assert.deepEqual(await answersOf(t, slave), ['200', '503 no master is registered'])
  })

  it('is the same as /readyz for a broker without copies', async (t) => {
    assert.deepEqual(await answersOf(t, undefined), ['200', '200'])
    assert.deepEqual(await answersOf(t, undefined, 'starting'), ['503 starting', '503 starting'])
  })
})
