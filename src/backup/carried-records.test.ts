import assert from 'node:assert/strict'
import { it } from 'node:test'
import { putMany, queueOf, stateOf, TestRetention } from '../broker/test-kit/test-retention.ts'
import { deleteBelow } from '../store/files/delete-below.ts'
import { TestMachine } from './test-kit/test-backups.ts'

for (const level of [4, 5])
  it(`the carried records in a backup of level ${level} move into segments after a restore`, async () => {
    const machine = new TestMachine()
    const { clock, disk } = machine
    const kept = new TestRetention({ clock, disk })
    const compacted = kept.topic('C', { 'cleanup.policy': 'compact', 'delete.retention.ms': '0' })
    const state = putMany(kept, compacted, 20, 10)
    const all = putMany(kept, kept.topic('F', { 'retention.ms': '-1' }), 40, 5)
    await kept.expire()
    state.push(kept.put(compacted, 'k7', null))
    await clock.settle()
    kept.broker.store.features.upgrade(level)
    await machine.backup()
    await kept.test.close()
    deleteBelow(disk, '/store')
    await machine.restore('/store')
    const next = new TestRetention({ clock, disk, level })
    next.broker.store.features.upgrade(5)
    await next.expire()
    assert.deepEqual([await next.read('F'), await next.read('C')], [all, stateOf(state)])
    assert.equal(queueOf(next.broker, 'F').localStart, 0)
  })
