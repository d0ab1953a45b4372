import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { RequestCode } from '#ternmq/protocol/frame/request-code.ts'
import { storedMessages } from '#ternmq/testing/stored-messages.ts'
import { until } from '../harness/eventually.ts'
import { RaftGroup } from '../harness/raft-group.ts'
import { RaftTool } from './raft-tool.ts'

const topic = 'orders'

/** In a record whose born host has an IPv4 address. */
const BORN_PORT_AT = 52

describe('a follower in a Raft group', () => {
  it('passes on sends in their order and with the address of the client, and waiting pulls', async (t) => {
    const group = await RaftGroup.start(t)
    const [tool, leader, { follower }] = [new RaftTool(t), await group.settled(), group]
    await group.topic()
    const seen: string[] = []
    const consumer = (await group.clientVia(follower)).consumer({
      group: 'g',
      topic,
      from: 'earliest',
      ordered: true,
    })
    void consumer.run(({ text }) => void seen.push(text))
    const bodies = Array.from({ length: 50 }, (_, index) => `${index} ${'x'.repeat(index * 500)}`)
    const port = await tool.portAt(follower)
    assert.deepEqual(await Promise.all(bodies.map((body) => tool.send(follower, body))), [...bodies.keys()])
    await until(() => seen.length >= bodies.length)
    assert.deepEqual(seen, bodies)
    const [stored] = storedMessages(leader.broker ?? assert.fail(), topic)
    const record = leader.broker?.store.recordAt(stored?.commitLogOffset ?? -1)
    assert.equal(record?.readInt32BE(BORN_PORT_AT), port)
  })

  it('brings checks of transactions and replies back to their producers [sweep]', async (t) => {
    const group = await RaftGroup.start(t, 3, { transactionTimeOut: '1', transactionCheckInterval: '100' })
    await group.topic()
    await group.topic('questions')
    const [one, other] = await Promise.all(group.followers.map((member) => group.clientVia(member)))
    assert.ok(one && other)
    await one
      .transactionProducer({ group: 'shop', check: () => 'commit' })
      .send({ topic, body: 'checked' }, () => 'unknown')
    await until(() => group.leader?.texts().includes('checked') === true)
    const replies = other.producer({ group: 'answers' })
    void other.consumer({ group: 'desk', topic: 'questions', from: 'earliest' }).run(async (message) => {
      await replies.reply(message, { body: `${message.text}!` })
    })
    const reply = await one.producer().request({ topic: 'questions', body: 'a' }, { timeoutMs: 20_000 })
    assert.equal(reply.text, 'a!')
  })

  it('drops a commit that has waited while its consumer could send the leader a newer one [sweep]', async (t) => {
    const group = await RaftGroup.start(t)
    const [tool, leader, { follower }] = [new RaftTool(t), await group.settled(), group]
    await group.topic()
    for (const body of ['a', 'b']) await tool.send(leader, body)
    group.isolate(follower)
    await tool.commitOneway(follower, 'g', 1)
    await tool.commit(leader, 'g', 2)
    await setTimeout(200)
    group.heal()
    await until(() => tool.send(follower, 'c').then(Boolean, () => false))
    assert.equal(group.leader?.broker?.offsets.find('g', 'orders')?.get(0), 2)
  })

  it('loses its connections for clients when it is cut off from the leader [sweep]', async (t) => {
    const group = await RaftGroup.start(t)
    const [tool, leader, { follower }] = [new RaftTool(t), await group.settled(), group]
    await tool.heartbeat(follower, 'a')
    assert.deepEqual(await tool.consumers(leader), ['a'])
    group.isolate(follower)
    await until(async () => (await tool.consumers(leader)).length === 0, { withinMs: 20_000 })
  })

  it('lets the leader count a consumer once, until its last connection is closed [sweep]', async (t) => {
    const group = await RaftGroup.start(t)
    const leader = await group.settled()
    const [everywhere, relayed, observer] = [new RaftTool(t), new RaftTool(t), new RaftTool(t)]
    for (const member of group.members) await everywhere.heartbeat(member, 'a')
    for (const member of group.members) assert.deepEqual(await observer.consumers(member), ['a'])
    await relayed.heartbeat(group.follower, 'a')
    await everywhere.heartbeat(leader, 'b')
    await everywhere.close()
    await until(async () => !(await observer.consumers(leader)).includes('b'))
    assert.deepEqual(await observer.consumers(leader), ['a'])
    await relayed.close()
    await until(async () => (await observer.consumers(leader)).length === 0)
  })

  it('tells the next leader about its consumers, also if they are many [sweep]', async (t) => {
    const group = await RaftGroup.startSteady(t)
    const [via, next] = [group.member(1), group.member(2)]
    const ids = Array.from({ length: 120 }, (_, index) => `client-${index}`).sort()
    const tools = ids.map(() => new RaftTool(t))
    for (let at = 0; at < ids.length; at += 20)
      await Promise.all(ids.slice(at, at + 20).map((id, index) => tools[at + index]?.heartbeat(via, id)))
    await group.transfer(next)
    const observer = new RaftTool(t)
    await until(async () => (await observer.consumers(next)).length === ids.length)
    assert.deepEqual(await observer.consumers(next), ids)
  })

  it('tells the next leader about a consumer whose client has closed a producer, but not about a closed one [sweep]', async (t) => {
    const group = await RaftGroup.start(t)
    const [via, next] = [group.member(1), group.member(2)]
    const [stays, leaves] = [new RaftTool(t), new RaftTool(t)]
    await stays.heartbeat(via, 'stays')
    await stays.ask(via, RequestCode.UNREGISTER_CLIENT, { clientID: 'stays', producerGroup: 'shop' })
    // the next leader needs several turns for this one
    await leaves.heartbeat(
      via,
      'leaves',
      Array.from({ length: 2000 }, (_, index) => `t${index}`),
    )
    await leaves.ask(via, RequestCode.UNREGISTER_CLIENT, { clientID: 'leaves', consumerGroup: 'g' })
    await group.transfer(next)
    await until(() => via.status?.masterAddress === next.address)
    // each request follows what the member has replayed for its connection
    await leaves.consumers(via)
    assert.deepEqual(await stays.consumers(via), ['stays'])
  })
})
