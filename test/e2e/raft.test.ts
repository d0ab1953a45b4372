import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { storedMessages } from '#ternmq/testing/stored-messages.ts'
import type { GroupBroker } from './broker-group.ts'
import { RaftGroup } from './raft-group.ts'

function textsAt({ system }: GroupBroker, topic = 'orders'): string[] {
  return system?.broker
    ? storedMessages(system.broker, topic)
        .map(({ text }) => text)
        .sort()
    : []
}

describe('A Raft group', () => {
  it('continues with all messages when its leader stops, and the leader catches up later', async (t) => {
    const group = await RaftGroup.start(t)
    const producer = (await group.test.client()).producer()
    await producer.send({ topic: 'orders', body: 'a' })
    const first = await group.settled()
    for (const member of group.members) assert.deepEqual(textsAt(member), ['a'])
    await first.stop()
    assert.notEqual(await group.settled(), first)
    await producer.send({ topic: 'orders', body: 'b' })
    await first.start()
    await group.settled()
    for (const member of group.members) assert.deepEqual(textsAt(member), ['a', 'b'])
  })
})
