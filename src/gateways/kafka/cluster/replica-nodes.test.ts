import assert from 'node:assert/strict'
import { it } from 'node:test'
import { VirtualClock } from '../../../base/host/simulated/virtual-clock.ts'
import { silentLog } from '../../../store/test-kit/test-store.ts'
import { ReplicaNodes } from './replica-nodes.ts'

for (const isSlave of [false, true])
  it(`the nodes of a ${isSlave ? 'slave' : 'master'} are asked for again after a disk error`, async () => {
    const clock = new VirtualClock(0)
    let readCount = 0
    const nodes = new ReplicaNodes({
      clock,
      former: new Map(),
      log: silentLog,
      own: { host: '10.0.0.1', port: 9092 },
      isSlave,
      slavesAtStart: [],
      status: () => {
        readCount++
        throw new Error('EIO: i/o error, read')
      },
      gateway: { waitsFor: undefined, invoke: () => assert.fail('no other broker is known') },
    })
    for (let round = 0; round < 2; round++) {
      nodes.tick()
      await clock.settle()
    }
    assert.equal(readCount, 2)
    assert.equal(nodes.list().nodes.length, 1)
  })
