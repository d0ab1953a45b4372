import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { until } from '../harness/eventually.ts'
import { RaftGroup } from '../harness/raft-group.ts'

const topic = 'orders'

describe('a Raft group', () => {
  for (const raftAckFrom of ['DISK', 'PAGE_CACHE'])
    it(`keeps confirmed messages when its leader is killed, and when all members are (${raftAckFrom})`, async (t) => {
      const group = await RaftGroup.start(t, 3, { raftAckFrom })
      const producer = (await group.topic()).producer()
      await producer.send({ topic, body: 'a' })
      await group.crashLeader()
      const { queueOffset } = await (await group.test.client()).producer().send({ topic, body: 'b' })
      assert.equal(queueOffset, 1)
      await Promise.all(group.members.map((member) => member.crash()))
      await group.startAll()
      await group.expectTexts(['a', 'b'])
    })

  it('neither confirms nor shows what a leader without a majority has taken [sweep]', async (t) => {
    const group = await RaftGroup.start(t)
    const old = await group.settled()
    const client = await group.topic()
    const producer = client.producer({ retries: 0, timeoutMs: 20_000 })
    await producer.send({ topic, body: 'a' })
    const seen: string[] = []
    const reader = await group.clientVia(old)
    void reader.consumer({ group: 'g', topic, from: 'earliest' }).run(({ text }) => void seen.push(text))
    await until(() => seen.length === 1)
    const { store } = old.broker ?? assert.fail()
    group.isolate(old)
    const results = Promise.allSettled([
      producer.send({ topic, body: 'lost' }),
      producer.send({ topic, body: 'lost without waiting', waitStored: false }),
      client.admin.createTopic({ topic: 'lost', queueCount: 1 }),
    ])
    await until(() => store.log.end > store.confirmedEnd)
    assert.deepEqual(old.texts(), ['a'])
    assert.deepEqual(
      (await results).map(({ status }) => status),
      ['rejected', 'rejected', 'rejected'],
    )
    await until(() => group.leader !== undefined && group.leader !== old)
    const next = await group.clientVia(group.leader ?? assert.fail())
    await until(
      async () =>
        (await next.admin.clusterInfo()).brokerAddrTable.get('group')?.brokerAddrs.get(0) ===
        group.leader?.address,
    )
    assert.equal((await next.producer().send({ topic, body: 'b' })).queueOffset, 1)
    group.heal()
    await group.expectTexts(['a', 'b'])
    await until(() => seen.includes('b'))
    assert.deepEqual(seen, ['a', 'b'])
    for (const { broker } of group.members) assert.equal(broker?.topics.get('lost'), undefined)
  })

  it('says why it refuses requests without a majority, and continues when one is back [sweep]', async (t) => {
    const group = await RaftGroup.start(t)
    const last = await group.settled()
    const client = await group.topic()
    const producer = client.producer({ retries: 0, timeoutMs: 20_000 })
    await producer.send({ topic, body: 'a' })
    const { follower } = group
    await Promise.all(group.followers.map((member) => member.crash()))
    await until(() => /no majority: 1 of 3 voters/.test(last.system?.refusal ?? ''))
    await assert.rejects(producer.send({ topic, body: 'refused' }), /no majority/)
    assert.equal(last.status?.raft?.leader, '')
    await follower.start()
    await group.settled()
    await (await group.test.client()).producer().send({ topic, body: 'b' })
    await group.expectTexts(['a', 'b'])
  })
})
