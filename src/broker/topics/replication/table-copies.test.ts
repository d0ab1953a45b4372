import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { rocketmqModel } from '../../../modules/rocketmq/model/rocketmq-model.ts'
import { ModuleFixture } from '../../../modules/test-kit/module-fixture.ts'
import { testHost } from '../../test-kit/broker-fixture.ts'

const queue = { topic: 'orders', queueId: 0 }

/** A slave of a master with the topic "orders" and the group "g". */
async function openSlave() {
  const host = testHost()
  const before = ModuleFixture.open({ host })
  before.topic('orders', 1)
  before.broker.groups.getOrCreate('g')
  await before.close()
  const open = (isSlave = true): ModuleFixture => ModuleFixture.open({ host, settings: { isSlave } })
  return { open, slave: open() }
}

describe('TableCopies', () => {
  it('keeps offsets that clients have committed at a slave until the master has them', async () => {
    const { open, slave } = await openSlave()
    slave.broker.feature(rocketmqModel).members.commit(1, 'g', queue, 5)
    await slave.clock.settle()
    slave.broker.feature(rocketmqModel).members.commit(1, 'g', queue, 7)
    await slave.clock.settle()
    await slave.close()
    const again = open()
    const { tableCopies } = again.broker
    const commits = tableCopies.ownCommits()
    assert.deepEqual(commits, [{ group: 'g', topic: 'orders', queueId: 0, offset: 7, resetCount: 0 }])
    again.broker.feature(rocketmqModel).members.commit(1, 'g', queue, 8)
    await again.clock.settle()
    tableCopies.ownCommitsSent(commits)
    assert.deepEqual(
      tableCopies.ownCommits().map(({ offset }) => offset),
      [8],
    )
    tableCopies.ownCommitsSent(tableCopies.ownCommits())
    await again.close()
    const last = open()
    assert.deepEqual(last.broker.tableCopies.ownCommits(), [])
    await last.close()
  })

  it('has no such offsets after the slave has become the master, which knows them itself', async () => {
    const { open, slave } = await openSlave()
    slave.broker.feature(rocketmqModel).members.commit(1, 'g', queue, 0)
    await slave.clock.settle()
    await slave.close()
    const master = open(false)
    assert.deepEqual(master.broker.tableCopies.ownCommits(), [])
    assert.equal(master.broker.offsets.find('g', 'orders')?.get(0), 0)
    await master.close()
  })

  it('ignores offsets of a slave from before the offsets of their group were deleted, also after a restart', async () => {
    const { open, slave } = await openSlave()
    await slave.close()
    const master = open(false)
    for (let i = 0; i < 5; i++) await master.send(queue)
    master.broker.offsets.reset('g', 'orders', 0, 1)
    const commit = {
      group: 'g',
      ...queue,
      offset: 4,
      resetCount: master.broker.offsets.resetCountOf('g', 'orders'),
    }
    master.broker.deletions.deleteGroup('g', true)
    await master.close()
    const again = open(false)
    const { offsets, tableCopies } = again.broker
    tableCopies.takeCommits([commit])
    assert.equal(offsets.find('g', 'orders')?.get(0), undefined)
    assert.equal(again.broker.groups.get('g'), undefined, 'the group stays deleted')
    tableCopies.takeCommits([{ ...commit, group: 'other', resetCount: 0 }])
    assert.equal(offsets.find('other', 'orders')?.get(0), 4)
    tableCopies.takeCommits([{ ...commit, resetCount: offsets.resetCountOf('g', 'orders') }])
    assert.equal(offsets.find('g', 'orders')?.get(0), 4)
    await again.close()
  })

  it('does not create a deleted group again for its commits at a slave, and keeps its own offsets', async () => {
    const master = ModuleFixture.open()
    const { groups, offsets, tableCopies } = master.broker
    master.topic('orders', 1)
    for (let i = 0; i < 5; i++) await master.send({ topic: 'orders', queueId: 0 })
    groups.getOrCreate('g')
    offsets.of('g', 'orders').commit(0, 1)
    master.broker.deletions.deleteGroup('g', false)
    tableCopies.takeCommits([{ group: 'g', topic: 'orders', queueId: 0, offset: 4, resetCount: 0 }])
    assert.deepEqual([groups.get('g'), offsets.find('g', 'orders')?.get(0)], [undefined, 1])
    await master.close()
  })

  it('takes over offsets of a slave unless they are older, beyond the end of the queue or before a reset', async () => {
    const master = ModuleFixture.open()
    master.topic('orders', 4)
    for (const queueId of [0, 1, 2, 3])
      for (let i = 0; i < 5; i++) await master.send({ topic: 'orders', queueId })
    const offsets = master.broker.offsets.of('g', 'orders')
    offsets.commit(0, 2)
    offsets.commit(1, 4)
    master.broker.offsets.reset('g', 'orders', 3, 1)
    const commit = { group: 'g', topic: 'orders' }
    master.broker.tableCopies.takeCommits([
      { ...commit, queueId: 0, offset: 3 },
      { ...commit, queueId: 1, offset: 3 },
      { ...commit, queueId: 2, offset: 6 },
      { ...commit, queueId: 3, offset: 5 },
    ])
    assert.deepEqual(
      [0, 1, 2, 3].map((queueId) => offsets.get(queueId)),
      [3, 4, undefined, 1],
    )
    assert.ok(master.broker.groups.get('g'), 'a group that has consumed only at the slave')
    await master.close()
  })
})
