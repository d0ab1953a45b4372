import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { TestKafkaCluster } from '../../test-kit/test-kafka-cluster.ts'
import { ShareGroupHeartbeat } from '../share/member-calls.ts'
import { CreateTopics } from '../topics/create-topics.ts'
import { RENEWAL_MS } from './member-list-publisher.ts'
import { OWNER_BATCH } from './owner-requests.ts'

describe('the notices about members', () => {
  it('are renewed rarely at broker groups without their topics', async (t) => {
    const cluster = await TestKafkaCluster.open(t, [...'abcde'])
    const assignments = [{ partition: 0, brokerIds: [1] }]
    await cluster.at('a').ask(CreateTopics, { topics: [{ name: 'T', partitionCount: -1, assignments }] })
    await cluster.clock.advance(5000)
    const ids = Array.from({ length: 50 }, (_, index) => `g${index}`)
    const groupId = ids.find((id) => cluster.stateOf('a').slots.isServed(id)) ?? assert.fail()
    await cluster.at('a').ask(ShareGroupHeartbeat, { groupId, memberId: 'ann', epoch: 0, names: ['T'] })
    await cluster.clock.advance(2 * RENEWAL_MS)
    const called: string[] = []
    cluster.intercept = ({ code, to, way }) =>
      code === OWNER_BATCH.code && way === 'request' && called.push(to)
    await cluster.clock.advance(8 * RENEWAL_MS)
    assert.equal(called.sort().join(''), 'bbbbbbbbccddee')
    assert.throws(() => cluster.at('e').test.broker.deletions.deleteGroup(groupId, true), /has Kafka members/)
  })
})
