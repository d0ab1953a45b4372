import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { putRecord, queueOf } from '#ternmq/broker/test-kit/test-retention.ts'
import { type GroupBroker, groupOf } from '../harness/broker-group.ts'
import { until } from '../harness/eventually.ts'
import { RaftGroup } from '../harness/raft-group.ts'
import { TestSystem } from '../harness/test-system.ts'

const WARNING = /could not read the next message for a copy/

function failRead(): never {
  throw Object.assign(new Error('EIO: i/o error, read'), { code: 'EIO' })
}

describe('the status of a broker that cannot read what a copy lacks', () => {
  it('shows that member of a Raft group as not in sync, and the cause is logged', async (t) => {
    const group = await RaftGroup.start(t, 3)
    const leader = await group.settled()
    const broker = leader.broker ?? assert.fail()
    const { follower } = group
    await follower.stop()
    putRecord(broker, queueOf(broker, 'orders'), { key: undefined, value: 'one' })
    await until(() => queueOf(broker, 'orders').maxOffset === 1)
    t.mock.method(broker.store, 'recordAt', failRead)
    const member = leader.status?.raft?.members.find(({ name }) => name === follower.name)
    assert.deepEqual([member?.isInSync, (member?.lagBytes ?? 0) > 0], [false, true])
    assert.match(leader.log.join(), WARNING)
  })

  it('shows that slave as not in sync until the disk works again', async (t) => {
    const [master, slave] = (await groupOf(t, await TestSystem.start(t), 2)) as [GroupBroker, GroupBroker]
    for (const each of [master, slave]) await each.start()
    const isInSync = (): boolean | undefined => master.status?.slaves[0]?.isInSync
    await until(() => isInSync() === true)
    const store = master.system?.broker?.store ?? assert.fail()
    const read = t.mock.method(store, 'storedMsOf', failRead)
    // as with a message on its way to the slave
    store.storedEnd++
    assert.equal(isInSync(), false)
    assert.match(master.log.join(), WARNING)
    read.mock.restore()
    assert.equal(isInSync(), true)
    store.storedEnd--
  })
})
